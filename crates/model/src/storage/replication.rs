//! Replicated services: one primary, and standbys on other nodes (`docs/explanation/design/database-failover.md`).
//!
//! Each replica is one of the app's volumes, so it keeps its role when its instance is replaced.

use crate::{App, AppSpec, ClusterTime, Instance, InstanceId, Reservation, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The most replicas of a service. PostgreSQL has ten WAL senders by default, and copying a new standby takes two.
pub const REPLICAS_MAX: u32 = 5;

/// The roles of a replicated service's volumes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replication {
    /// The index of the log entry that chose the primary. A standby connects only to the primary of its own epoch.
    pub epoch: u64,
    /// The index of the log entry that last changed this record. Replicas reject the roles of earlier generations.
    pub generation: u64,
    pub primary: InstanceId,
    pub phase: ReplicationPhase,
    /// All other volumes.
    pub standbys: BTreeSet<InstanceId>,
    /// The standbys that have every acknowledged commit. The primary waits for each of them.
    pub synchronous: BTreeSet<InstanceId>,
    /// The standbys that the primary is told to wait for too, but that may still lack earlier commits.
    pub joining: BTreeSet<InstanceId>,
    /// Identifies the database, once its primary has reported.
    pub system: Option<u64>,
    /// The primary's volume is new, so its instance may create the database.
    pub is_new: bool,
    /// The last change of the primary.
    pub promotion: Option<Promotion>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReplicationPhase {
    /// The primary is chosen, and has not reported yet that it accepts writes.
    Promoting,
    Serving,
    /// The primary is shutting down, so that this standby can take over.
    Demoting {
        to: InstanceId,
    },
    /// The cluster was restored from a backup, and the roles may have changed since. No replica is given a role.
    Unconfirmed,
}

/// A change of the primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Promotion {
    pub cause: PromotionCause,
    pub at: Timestamp,
    pub moment: ClusterTime,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PromotionCause {
    Failover,
    Switchover,
    /// A user chose a replica that may lack acknowledged commits.
    Forced,
}

/// The leader's change to a [`Replication`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReplicationStep {
    /// The primary accepts writes for this database.
    Serve { system: u64 },
    /// Tells the primary to wait for a standby.
    Join(InstanceId),
    /// The primary waits for this standby, which has all earlier commits.
    Synchronize(InstanceId),
    /// Lets the primary stop waiting for a standby.
    Leave(InstanceId),
    /// Begins a switchover to a synchronous standby.
    Demote { to: InstanceId },
    /// Abandons a switchover.
    Resume,
    /// Makes a synchronous standby the primary.
    Promote(InstanceId),
    /// The replicas have shown that this one is the primary of a restored cluster.
    Confirm(InstanceId),
    /// Retains the volume of a standby, so that another node gets a new one.
    Replace(InstanceId),
    /// A standby is still copying the database, which counts as progress of the app's deployment.
    Copying,
}

impl PromotionCause {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Failover => "failover",
            Self::Switchover => "switchover",
            Self::Forced => "forced",
        }
    }
}

impl Replication {
    /// Returns the primary, and then the standbys.
    pub fn replicas(&self) -> impl Iterator<Item = InstanceId> {
        std::iter::once(self.primary).chain(self.standbys.iter().copied())
    }

    /// Returns the standbys that the primary must wait for.
    pub fn awaited(&self) -> impl Iterator<Item = InstanceId> {
        self.synchronous.union(&self.joining).copied()
    }

    /// Returns whether the primary serves, and `n_replicas` have every acknowledged commit.
    pub fn is_complete(&self, n_replicas: u32) -> bool {
        self.phase == ReplicationPhase::Serving
            && self.system.is_some()
            && self.synchronous.len() + 1 >= n_replicas as usize
    }
}

impl AppSpec {
    /// Returns whether its instances are the replicas of one database.
    pub fn is_replicated(&self) -> bool {
        self.policy.settings.replica_command.is_set() && self.is_resident()
    }

    /// Returns whether its instances may use a volume. Without replicas, a standby's data would pass for the newest.
    pub fn can_run_on(&self, volume: &Reservation) -> bool {
        self.is_resident() && (!volume.is_standby || self.is_replicated())
    }
}

impl App {
    /// Returns whether the version that its instances converge to is replicated.
    pub fn is_replicated(&self) -> bool {
        self.target_version().unwrap_or(&self.current).spec.is_replicated()
    }

    /// Returns the command that gives an instance its role. An instance from before the service was replicated has none.
    pub fn replica_command(&self, instance: &Instance) -> Option<&str> {
        let mut same_run = self.versions.values().rev().filter(|version| version.run == instance.run);
        same_run.find_map(|version| version.spec.policy.settings.replica_command.text())
    }
}
