//! Commands that manage apps and their resources.

pub(crate) mod app;
pub(crate) mod cert;
pub(crate) mod config;
pub(crate) mod data;
pub(crate) mod delay;
pub(crate) mod group;
pub(crate) mod image;
pub(crate) mod job;
pub(crate) mod pod;
pub(crate) mod policy;
pub(crate) mod queue;
pub(crate) mod route;
pub(crate) mod run;
pub(crate) mod secret;
pub(crate) mod service;
pub(crate) mod task;
pub(crate) mod volume;
