//! Commands that create, pause and roll back deployments.

pub(crate) mod deploy;
pub(crate) mod groups;
pub(crate) mod handover;
pub(crate) mod order;
pub(crate) mod pause;
pub(crate) mod tree;
pub(crate) mod undo;
pub(crate) mod versions;
