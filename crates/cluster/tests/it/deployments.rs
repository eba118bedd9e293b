//! Tests of deployments.

pub(crate) mod deploying;
pub(crate) mod groups;
pub(crate) mod handovers;
pub(crate) mod living;
pub(crate) mod locks;
pub(crate) mod ordering;
pub(crate) mod orders;
pub(crate) mod pausing;
pub(crate) mod rollbacks;
pub(crate) mod versions;
