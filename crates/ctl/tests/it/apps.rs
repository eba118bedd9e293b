//! Tests of apps and their resources.

pub(crate) mod app;
pub(crate) mod certificates;
mod config;
pub(crate) mod cost;
mod data;
pub(crate) mod group;
pub(crate) mod pod;
pub(crate) mod policies;
pub(crate) mod queue;
pub(crate) mod routes;
mod run;
pub(crate) mod secrets;
pub(crate) mod services;
mod task;
