//! Commands that create app files and deploy them.

pub(crate) mod apply;
pub(crate) mod build;
pub(crate) mod convert;
pub(crate) mod deploy;
pub(crate) mod deployment;
pub(crate) mod drift;
pub(crate) mod init;
pub(crate) mod lock;
pub(crate) mod locks;
pub(crate) mod pin;
pub(crate) mod plan;
pub(crate) mod rollback;
pub(crate) mod unlock;
pub(crate) mod unpin;
pub(crate) mod validate;
