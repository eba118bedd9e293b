//! Commands that change persistent volumes.

mod adopted_volumes;
mod after_restore;
mod copied_data;
pub(crate) mod imports;
mod missing_volumes;
mod moves;
mod removed_copies;
mod replica_volumes;
mod replicas;
mod resizing;
mod retained_moves;
mod sharers;
mod sharing_rules;
mod surviving_sharers;
pub(crate) mod volume_restore;
pub(crate) mod volumes;
