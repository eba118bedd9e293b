//! The leader's exchange with a replica: a command in its container takes a role, and prints the replica's state.
//!
//! `crates/appfile/services/scripts/postgres-replica.sh` is the other side.

use super::secrets::plaintext;
use crate::{InstanceId, Plaintext};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How a replica's container starts. Without one, it runs on its own, as in a backup verification.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReplicaStart {
    /// It creates the database if its volume is empty.
    New,
    /// It waits for a role, unless its volume has one.
    Member,
}

impl ReplicaStart {
    /// Returns the environment variable that tells the container, with its value.
    pub const fn variable(self) -> (&'static str, &'static str) {
        ("EKIDEN_REPLICA", if matches!(self, Self::New) { "new" } else { "member" })
    }
}

/// Runs the replica command in an instance. The response is its output, or an error message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaQuery {
    pub instance: InstanceId,
    /// A line for `/bin/sh -c`.
    pub command: String,
    pub arguments: Vec<String>,
    /// The service's newest password, for the command's standard input.
    #[serde(with = "plaintext::one")]
    pub password: Option<Plaintext>,
}

/// What a replica must do. It stores the role in its volume, and keeps it until it gets one of a later generation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplicaRole {
    pub generation: u64,
    pub duty: Duty,
    pub epoch: u64,
    /// The identifier of the database, or 0 if it is not known yet.
    pub system: u64,
    /// Its name as a standby, from [`replica_name`].
    pub name: String,
    /// The names of the standbys that a primary waits for.
    pub awaited: Vec<String>,
    /// The names of the standbys for which a primary keeps WAL.
    pub standbys: Vec<String>,
    /// The most WAL to keep for standbys that are behind, in MiB.
    pub wal_mib: u64,
    /// The host name that leads to the primary.
    pub host: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Duty {
    Primary,
    Standby,
    /// Shut down cleanly, so that the standbys receive everything.
    #[default]
    Stopped,
}

/// A replica's state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplicaReport {
    /// The role that its volume has.
    pub role: Option<ReplicaRole>,
    /// The role is in full effect.
    pub is_applied: bool,
    /// For a primary whose role is in effect: every commit after this position waits for the standbys of the role.
    pub barrier: Option<u64>,
    /// What it is busy with or waiting for.
    pub activity: Option<String>,
    /// It is copying the whole database.
    pub is_copying: bool,
    /// The state of its server, if that accepts connections.
    pub server: Option<ServerReport>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServerReport {
    pub system: u64,
    pub is_writable: bool,
    /// The end of the WAL on its disk.
    pub position: u64,
    /// For a standby: the primary has sent something within the last seconds.
    pub hears_primary: bool,
    /// For a primary: the standbys that stream from it, by name.
    pub standbys: BTreeMap<String, StandbyReport>,
}

/// A standby as its primary sees it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StandbyReport {
    /// Commits wait for it.
    pub is_awaited: bool,
    /// The end of the WAL on its disk.
    pub flushed: u64,
    /// The end of the WAL that its queries see.
    pub replayed: u64,
}

/// Returns a standby's name. It contains the epoch, so no standby can confirm a commit to the primary of an earlier one.
pub fn replica_name(epoch: u64, volume: InstanceId) -> String {
    format!("ekiden_{epoch}_{}", volume.to_string().replace('-', ""))
}

/// Stands for an empty list, so that every field is one word.
const EMPTY: &str = "-";

impl Duty {
    const fn name(self) -> &'static str {
        match self {
            Self::Primary => "primary",
            Self::Standby => "standby",
            Self::Stopped => "stopped",
        }
    }
}

impl ReplicaRole {
    /// Returns the role as the replica command's arguments.
    pub fn words(&self) -> [String; 9] {
        let list = |names: &[String]| if names.is_empty() { EMPTY.to_owned() } else { names.join(",") };
        [
            self.generation.to_string(),
            self.duty.name().to_owned(),
            self.epoch.to_string(),
            self.system.to_string(),
            self.name.clone(),
            list(&self.awaited),
            list(&self.standbys),
            self.wal_mib.to_string(),
            self.host.clone(),
        ]
    }

    fn parse(words: &[&str]) -> Option<Self> {
        let [generation, duty, epoch, system, name, awaited, standbys, wal_mib, host] = *words else { return None };
        let list = |text: &str| text.split(',').filter(|name| *name != EMPTY).map(str::to_owned).collect();
        Some(Self {
            generation: generation.parse().ok()?,
            duty: [Duty::Primary, Duty::Standby, Duty::Stopped].into_iter().find(|known| known.name() == duty)?,
            epoch: epoch.parse().ok()?,
            system: system.parse().ok()?,
            name: name.to_owned(),
            awaited: list(awaited),
            standbys: list(standbys),
            wal_mib: wal_mib.parse().ok()?,
            host: host.to_owned(),
        })
    }
}

impl ReplicaReport {
    /// Parses the replica command's output. Returns `None` unless it is complete. Unknown lines are skipped.
    pub fn parse(output: &str) -> Option<Self> {
        let mut report = Self::default();
        for line in output.lines() {
            let words: Vec<&str> = line.split_whitespace().collect();
            match words[..] {
                ["role", ref role @ ..] => report.role = Some(ReplicaRole::parse(role)?),
                ["applied"] => report.is_applied = true,
                ["applied", barrier] => (report.is_applied, report.barrier) = (true, Some(barrier.parse().ok()?)),
                ["activity", ref text @ ..] => report.activity = Some(text.join(" ")).filter(|text| !text.is_empty()),
                ["copying"] => report.is_copying = true,
                ["server", system, is_writable, position, hears_primary] => {
                    report.server = Some(ServerReport {
                        system: system.parse().ok()?,
                        is_writable: is_writable == "t",
                        position: position.parse().ok()?,
                        hears_primary: hears_primary == "t",
                        standbys: BTreeMap::new(),
                    });
                }
                ["standby", name, is_awaited, flushed, replayed] => {
                    let (flushed, replayed) = (flushed.parse().ok()?, replayed.parse().ok()?);
                    let standby = StandbyReport { is_awaited: is_awaited == "t", flushed, replayed };
                    report.server.as_mut()?.standbys.insert(name.to_owned(), standby);
                }
                ["end"] => return Some(report),
                _ => {}
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ClusterId;

    #[test]
    fn parses_only_complete_reports() {
        let name = replica_name(7, InstanceId::derive(ClusterId(1), 2, 0));
        let role = ReplicaRole {
            generation: 9,
            duty: Duty::Primary,
            name: "own".to_owned(),
            standbys: vec![name.clone(), "other".to_owned()],
            host: "db.ekiden.internal".to_owned(),
            ..ReplicaRole::default()
        };
        let output = format!(
            "role {}\napplied 40\nnew line\nserver 5 t 64 f\nstandby {name} t 48 32\nend",
            role.words().join(" ")
        );
        let standbys = [(name, StandbyReport { is_awaited: true, flushed: 48, replayed: 32 })].into();
        let server = ServerReport { system: 5, is_writable: true, position: 64, hears_primary: false, standbys };
        let (role, server) = (Some(role), Some(server));
        let expect = ReplicaReport { role, is_applied: true, barrier: Some(40), server, ..ReplicaReport::default() };
        assert_eq!(ReplicaReport::parse(&output), Some(expect));
        for length in 0..output.len() {
            assert_eq!(ReplicaReport::parse(&output[..length]), None, "{length}");
        }
    }

    #[test]
    fn names_are_valid_replication_slots() {
        let name = replica_name(u64::MAX, InstanceId::derive(ClusterId(u64::MAX), 2, 0));
        assert!(
            name.len() <= 63 && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_')),
            "{name}"
        );
    }
}
