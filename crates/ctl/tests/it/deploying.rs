//! Tests of the commands that deploy.

pub(crate) mod builds;
pub(crate) mod deployment;
mod directories;
pub(crate) mod files;
pub(crate) mod init;
pub(crate) mod locks;
pub(crate) mod migrate;
pub(crate) mod plan;
