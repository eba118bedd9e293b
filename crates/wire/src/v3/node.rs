//! Nodes: what they offer, what is wrong with them, and how they are emptied.

use super::{Breaker, Orphan, Suggestion};
use crate::v2::{Number, Task};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Answer of `GET /v3/nodes`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct NodeList {
    /// The nodes, by name.
    pub nodes: Vec<Node>,
    /// Whether silent nodes are given up.
    #[serde(default)]
    pub breaker: Breaker,
}

/// A machine that runs instances.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Node {
    /// Its name.
    pub name: String,
    /// Where its instances' ports are reached.
    pub address: String,
    /// `ready`, `cordoned` or `draining` by somebody's wish, `degraded`, `silent` where it is not given up because most are,
    /// or `lost`.
    pub status: String,
    /// Why it is cordoned, drained or degraded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// When it was given up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost_since: Option<String>,
    /// Who has closed it for new instances; absent: nobody has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cordon: Option<Cordon>,
    /// What it offers.
    pub capacity: Resources,
    /// What its instances and orphans hold.
    pub used: Resources,
    /// The range of host ports it offers.
    pub ports: PortRange,
    /// How many host ports its instances and orphans hold.
    pub used_ports: u32,
    /// What constraints may name.
    pub attributes: BTreeMap<String, String>,
    /// Versions of its agent and its Docker engine.
    pub versions: BTreeMap<String, String>,
    /// How many instances it has; also ended ones whose containers were not yet confirmed removed.
    pub n_instances: u32,
    /// Containers on its engine that no assignment covers; absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub orphans: Vec<Orphan>,
    /// What is wrong with it, as far as that is seen; absent if nothing is, or it is lost.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<NodeCondition>,
    /// Its instances; for `GET /v3/nodes/{node}` only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tasks: Option<Vec<Task>>,
}

/// Something that is wrong with a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NodeCondition {
    /// `docker-away`, `disk-pressure`, `agent-stuck` or `starts-fail`, for which nothing new starts there, or `consul-away`, or `clock-wrong`.
    pub name: String,
    /// Since when, as far as that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<String>,
    /// What it is, in a sentence.
    pub message: String,
}

/// Somebody has closed a node for new instances.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Cordon {
    /// Whether its instances move to other nodes.
    pub drain: bool,
    /// Who has closed it.
    pub by: String,
    /// Why; empty: nobody said.
    pub reason: String,
    /// Since when.
    pub since: String,
    /// When it opens by itself; absent: when somebody opens it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
}

/// Body of `PUT /v3/nodes/{node}/cordon`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(example = CordonRequest::example())]
pub struct CordonRequest {
    /// Whether its instances are to move to other nodes; they stay unless this is true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drain: Option<bool>,
    /// Why.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// For how long, such as `90m`, a week at most; absent: until somebody opens it.
    #[serde(default, rename = "for", skip_serializing_if = "Option::is_none")]
    pub lasts: Option<String>,
}

impl CordonRequest {
    fn example() -> Self {
        let text = |it: &str| Some(it.to_owned());
        Self { drain: Some(true), reason: text("kernel update"), lasts: text("2h") }
    }
}

/// Answer of `GET /v3/nodes/{node}/drain`: what draining the node would do now, or has left to do.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Drain {
    /// What goes, by app.
    pub moves: Vec<Move>,
    /// What cannot go, by app.
    pub stays: Vec<Stay>,
}

/// Where the instances of an app go.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Move {
    /// Which app or pod.
    pub app: String,
    /// How many are started on which node.
    pub to: BTreeMap<String, u32>,
}

/// Instances of an app that cannot go.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Stay {
    /// Which app or pod.
    pub app: String,
    /// How many.
    pub instances: u32,
    /// Why, in a sentence.
    pub why: String,
    /// Changes of the definition with which they can, the smallest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub suggestions: Vec<Suggestion>,
}

/// An amount of resources, in the units of app definitions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Resources {
    /// Cores.
    pub cpus: Number,
    /// MiB of memory.
    pub mem: Number,
    /// MiB of disk.
    pub disk: Number,
}

/// A range of ports, both ends included.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PortRange {
    /// The lowest.
    pub first: u16,
    /// The highest.
    pub last: u16,
}
