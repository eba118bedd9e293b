//! Commands that work on hosts over SSH.

mod acme;
pub(crate) mod add;
mod cloud_init;
mod consul_options;
mod context;
pub(crate) mod create;
mod first_server;
pub(crate) mod install;
pub(crate) mod replace;
pub(crate) mod restore;
pub(crate) mod retire;
pub(crate) mod upgrade;
