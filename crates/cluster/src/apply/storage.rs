//! Commands that change persistent volumes.

mod copied_data;
pub(crate) mod imports;
mod removed_copies;
pub(crate) mod volume_restore;
pub(crate) mod volumes;
