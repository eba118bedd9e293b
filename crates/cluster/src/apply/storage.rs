//! Commands that change persistent volumes.

mod adopted_volumes;
mod after_restore;
mod copied_data;
pub(crate) mod imports;
mod missing_volumes;
mod removed_copies;
pub(crate) mod volume_restore;
pub(crate) mod volumes;
