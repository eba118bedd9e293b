//! The disk space that volumes use, as agents measure it.

use crate::InstanceId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The response to [`super::AgentQuery::VolumeUsage`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeUsage {
    /// The space that each measured reservation's volumes use.
    pub used_bytes: BTreeMap<InstanceId, u64>,
    /// The size of the file system that holds them, without the blocks that are reserved for root.
    pub disk_bytes: u64,
    /// The free space on that file system.
    pub disk_free_bytes: u64,
}
