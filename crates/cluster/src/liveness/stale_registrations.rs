//! Stale Consul registrations of lost nodes, whose agents can no longer remove them.

use crate::state::State;
use model::catalog::{META_AGENT, META_APP, META_CLUSTER, META_INSTANCE, format_agent_id};
use model::{AppId, Goal, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// Returns whether the registration with this metadata is stale: its node is lost or removed, and its instance is no
/// longer desired.
pub fn is_stale(state: &State, meta: &BTreeMap<String, String>) -> bool {
    let is_ours = meta.get(META_CLUSTER).is_some_and(|it| *it == state.cluster().to_string());
    let agent = meta.get(META_AGENT);
    let is_away = || {
        let mut there = state.nodes().filter(|it| !it.is_lost());
        agent.is_some_and(|agent| !there.any(|it| format_agent_id(it.description.agent) == *agent))
    };
    let is_wanted = || {
        let instance = meta.get(META_INSTANCE).and_then(|it| it.parse().ok());
        instance.and_then(|it| state.instance(it)).is_some_and(|it| it.goal == Goal::Run)
    };
    is_ours && is_away() && !is_wanted()
}

/// Returns whether the registration's app is fully healthy elsewhere. Deleting it is then safe even if Consul has not
/// noticed that the node is down.
pub fn is_replaced(state: &State, meta: &BTreeMap<String, String>) -> bool {
    let app = meta.get(META_APP).and_then(|it| AppId::parse(it).ok());
    app.and_then(|it| state.app(&it)).is_none_or(|it| state.is_fully_healthy(it))
}

/// Returns, for each lost node, the number of abandoned instances and of their apps that are not fully healthy. A
/// change means that there may be registrations to delete.
pub fn lost_node_counts(state: &State) -> Vec<(NodeId, usize, usize)> {
    let lost = state.nodes().filter(|it| it.is_lost());
    let count = lost.map(|node| {
        let given_up = state.instances_on(node).filter(|it| it.goal != Goal::Run);
        let (mut n, mut apps) = (0, BTreeSet::new());
        given_up.for_each(|it| {
            n += 1;
            apps.insert(&it.app);
        });
        let is_missed = |it: &&AppId| state.app(it).is_some_and(|it| !state.is_fully_healthy(it));
        (node.id().clone(), n, apps.into_iter().filter(is_missed).count())
    });
    count.collect()
}
