//! Groups, which organize apps in a tree.

use crate::{AppSpec, AppVersion, PathId, Version};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// An explicitly created group. Groups implied by app paths have no record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Group {
    /// Its path.
    pub id: PathId,
    /// Its definition by version, with `None` for a removal. The last is current.
    pub versions: OrdMap<Version, Option<GroupSpec>>,
}

/// A group's definition.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupSpec {
    /// Apps or groups that a deployment updates before this group's apps.
    pub dependencies: Vec<PathId>,
}

impl Group {
    /// Returns the current definition, or `None` if it was removed.
    pub fn current(&self) -> Option<&GroupSpec> {
        self.versions.get_max().and_then(|(_, it)| it.as_ref())
    }

    /// Returns the definition at a tree version.
    pub fn at(&self, version: Version) -> Option<&GroupSpec> {
        self.versions.get_prev(&version).and_then(|(_, it)| it.as_ref())
    }
}

/// A deleted app, retained while a tree version contains it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tombstone {
    /// The tree version that removed it.
    pub removed: Version,
    /// Its definitions.
    pub versions: OrdMap<Version, Arc<AppVersion>>,
}

/// A requested change to a group. Omitted fields stay unchanged. A given list is complete, so unlisted apps or groups
/// are removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupUpdate {
    /// The group.
    pub id: PathId,
    /// Its direct apps.
    pub apps: Option<Vec<AppSpec>>,
    /// Its direct subgroups.
    pub groups: Option<Vec<GroupUpdate>>,
    pub dependencies: Option<Vec<PathId>>,
}
