//! Commands that change persistent volumes.

pub(crate) mod imports;
pub(crate) mod volume_restore;
pub(crate) mod volumes;
