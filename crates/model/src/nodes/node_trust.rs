//! Start failure records, which steer placement away from faulty nodes.
//!
//! A failed start alone says little, since the app may be broken. It counts against a node only if the app then starts
//! on another one. An app that failed on a node prefers other nodes for a while. If several apps fail there with no
//! successful start in between, the node gets a cooldown. It is then tried with one instance at a time, and each
//! failure extends the cooldown.

use crate::{AppId, ClusterTime, InstanceId, NodeId, Version};
use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};
use std::fmt;

/// Distinct apps that must fail on a node before its cooldown. Two might share a cause of their own.
pub const MIN_FAILED_APPS: usize = 3;

/// The first cooldown, long enough for most transient problems, such as a daemon restart.
const COOLDOWN_MS: u64 = 15_000;

/// The maximum cooldown, so that a repaired node returns soon. A trial costs only one failed launch.
const COOLDOWN_MAX_MS: u64 = 120_000;

/// The half-life of failure counts.
const HALF_LIFE_MS: u64 = 600_000;

/// Maximum stored size of an agent's error message.
const MESSAGE_BYTES: usize = 512;

/// Maximum nodes that an app avoids. Those with the latest failures are kept.
const AVOIDED_NODES_MAX: usize = 64;

/// The likely cause of a failed start.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum StartFailureCause {
    /// The image could not be pulled.
    Image,
    /// Another process uses a host port.
    Port,
    /// The disk is full.
    Disk,
    /// The start timed out.
    Time,
    /// Docker rejected it for another reason.
    Refused,
}

impl StartFailureCause {
    /// Classifies an agent's error message by its prefix. The result is stored in the replicated state, so the prefixes
    /// must not change, here or in the agent.
    pub fn of(words: &str) -> Self {
        let begins = |it: &[&str]| it.iter().any(|it| words.starts_with(it));
        if begins(&["cannot pull image ", "image ", "container image "]) {
            Self::Image
        } else if begins(&["a host port is taken"]) {
            Self::Port
        } else if begins(&["Docker's disk is full"]) {
            Self::Disk
        } else {
            Self::Refused
        }
    }

    /// Returns the name used in tables and metrics.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Image => "image",
            Self::Port => "port",
            Self::Disk => "disk",
            Self::Time => "time",
            Self::Refused => "refused",
        }
    }
}

impl fmt::Display for StartFailureCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Image => "images could not be pulled",
            Self::Port => "host ports were in use by other processes",
            Self::Disk => "the disk was full",
            Self::Time => "starts timed out",
            Self::Refused => "Docker returned an error",
        })
    }
}

/// The failures with one cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailureCount {
    /// The decayed count as of the last failure.
    pub n: u32,
    /// The time of the last failure.
    pub at: ClusterTime,
    /// Its error message.
    pub words: String,
}

impl FailureCount {
    /// Returns the decayed count.
    pub fn decayed(&self, now: ClusterTime) -> u32 {
        self.n.checked_shr((now.since_ms(self.at) / HALF_LIFE_MS).min(32) as u32).unwrap_or(0)
    }
}

/// A node's record of start failures.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartFailures {
    /// The failures by cause.
    pub failures: OrdMap<StartFailureCause, FailureCount>,
    /// The apps that failed here and started elsewhere since the last successful start here.
    pub witnesses: OrdSet<AppId>,
    /// The number of cooldowns since the last successful start. 0 means that the node is trusted.
    #[serde(rename = "rests")]
    pub cooldowns: u32,
    /// The end of the last cooldown.
    #[serde(rename = "rests_until")]
    pub cooldown_until: ClusterTime,
    /// The trial instance placed after the cooldown.
    pub trial: Option<InstanceId>,
}

/// Whether a node accepts new instances, given its start failures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trust {
    /// It accepts them.
    Full,
    /// It is in cooldown until this time.
    Cooldown(ClusterTime),
    /// It accepts a single trial instance.
    Trial {
        /// The trial instance is already placed.
        taken: bool,
    },
}

impl StartFailures {
    /// Returns the decayed total of failures.
    pub fn decayed_total(&self, now: ClusterTime) -> u32 {
        self.failures.values().map(|it| it.decayed(now)).fold(0, u32::saturating_add)
    }

    /// Returns whether the node accepts new instances.
    pub fn trust(&self, now: ClusterTime) -> Trust {
        match self.cooldowns {
            0 => Trust::Full,
            _ if now < self.cooldown_until => Trust::Cooldown(self.cooldown_until),
            _ => Trust::Trial { taken: self.trial.is_some() },
        }
    }

    /// Returns why the node is not trusted, if it is not.
    pub fn reason(&self) -> Option<String> {
        if self.cooldowns == 0 {
            return None;
        }
        let last = self.failures.iter().max_by_key(|(_, it)| it.at);
        let last = last.map(|(cause, it)| format!("; last: {cause}: {}", it.words)).unwrap_or_default();
        let n = self.witnesses.len();
        Some(format!("{n} apps failed to start here but started on other nodes{last}"))
    }

    /// Records a failed start.
    pub fn record_failure(&mut self, cause: StartFailureCause, words: &str, now: ClusterTime) {
        let n = self.failures.get(&cause).map_or(0, |it| it.decayed(now)).saturating_add(1);
        let words = words[..words.floor_char_boundary(MESSAGE_BYTES)].to_owned();
        self.failures.insert(cause, FailureCount { n, at: now, words });
    }

    /// Records a successful start, which restores trust and halves the failure counts.
    pub fn record_start(&mut self, now: ClusterTime) {
        let left = |(cause, it): (&StartFailureCause, &FailureCount)| {
            let n = it.decayed(now) / 2;
            (n > 0).then(|| (*cause, FailureCount { n, ..it.clone() }))
        };
        let failures = self.failures.iter().filter_map(left).collect();
        *self = Self { failures, ..Self::default() };
    }

    /// Starts a cooldown, longer than the previous one.
    pub fn start_cooldown(&mut self, now: ClusterTime) {
        self.cooldowns += 1;
        self.cooldown_until = now.plus_ms(cooldown_ms(self.cooldowns));
        self.trial = None;
    }
}

/// An app's record of failures on one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AvoidedNode {
    /// The run version that failed.
    pub run: Version,
    /// Consecutive failures there.
    pub failures: u32,
    /// The time of the last failure.
    pub at: ClusterTime,
    /// Other nodes are preferred until this time.
    pub until: ClusterTime,
    /// The failure has already been counted against the node, or should not be.
    #[serde(rename = "told")]
    pub reported: bool,
}

/// The nodes on which an app failed to start or never became healthy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AvoidedNodes(pub OrdMap<NodeId, AvoidedNode>);

impl AvoidedNodes {
    /// Returns the app's failure count on a node that it currently avoids, or else 0.
    pub fn failures_on(&self, node: &NodeId, now: ClusterTime) -> u32 {
        self.0.get(node).filter(|it| now < it.until).map_or(0, |it| it.failures)
    }

    /// Returns whether it currently avoids any other node.
    pub fn avoids_other_than(&self, node: &NodeId, now: ClusterTime) -> bool {
        self.0.iter().any(|(it, avoided_nodes)| it != node && now < avoided_nodes.until)
    }

    /// Follows a node rename.
    pub fn renamed(&mut self, from: &NodeId, to: &NodeId) {
        if let Some(avoided_nodes) = self.0.remove(from) {
            self.0.insert(to.clone(), avoided_nodes);
        }
    }

    /// Records a failed start on a node.
    pub fn record_failure(&mut self, node: &NodeId, run: Version, now: ClusterTime) {
        // Drop old records.
        self.0 = self.0.iter().filter(|(_, it)| now.since_ms(it.until) < HALF_LIFE_MS).map(owned).collect();
        let before = self.0.get(node).filter(|it| it.run == run).map_or(0, |it| it.failures);
        let failures = before.saturating_add(1);
        let until = now.plus_ms(cooldown_ms(failures));
        self.0.insert(node.clone(), AvoidedNode { run, failures, at: now, until, reported: false });
        while self.0.len() > AVOIDED_NODES_MAX {
            let Some(oldest) = self.0.iter().min_by_key(|(_, it)| it.at).map(|(it, _)| it.clone()) else { return };
            self.0.remove(&oldest);
        }
    }

    /// Records that an instance started but never became healthy. This does not count against the node, since a bad
    /// version starts elsewhere too.
    pub fn record_never_healthy(&mut self, node: &NodeId, run: Version, at: ClusterTime) {
        self.record_failure(node, run, at);
        if let Some(it) = self.0.get_mut(node) {
            it.reported = true;
        }
    }

    /// Records a successful start. Returns the nodes on which the same version failed, each only once. If it had failed
    /// on this node too, the nodes are not the cause and all records are cleared.
    pub fn record_start(&mut self, node: &NodeId, run: Version, n_nodes: usize) -> Vec<NodeId> {
        if self.0.remove(node).is_some() {
            self.0.clear();
            return Vec::new();
        }
        let same = self.0.iter().filter(|(_, it)| it.run == run);
        // A failure on most nodes is the app's fault.
        if same.clone().count() * 2 > n_nodes {
            return Vec::new();
        }
        let reported: Vec<NodeId> = same.filter(|(_, it)| !it.reported).map(|(it, _)| it.clone()).collect();
        for node in &reported {
            if let Some(it) = self.0.get_mut(node) {
                it.reported = true;
            }
        }
        reported
    }
}

fn owned((node, avoided_nodes): (&NodeId, &AvoidedNode)) -> (NodeId, AvoidedNode) {
    (node.clone(), avoided_nodes.clone())
}

/// Returns the length of the `n`th cooldown.
fn cooldown_ms(n: u32) -> u64 {
    let doubled = COOLDOWN_MS.checked_shl(n.saturating_sub(1).min(16)).unwrap_or(COOLDOWN_MAX_MS);
    doubled.min(COOLDOWN_MAX_MS)
}
