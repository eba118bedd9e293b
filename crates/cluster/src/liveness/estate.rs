//! What lost nodes left in Consul, where their own agents can delete it no more.

use crate::state::State;
use model::catalog::{META_AGENT, META_APP, META_CLUSTER, META_INSTANCE, agent_text};
use model::{AppId, Goal, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// Whether an entry was left behind by an agent that can delete it no more: its node is lost or forgotten, and its instance
/// is not waited for any longer. `meta` is the entry's.
pub fn is_left_behind(state: &State, meta: &BTreeMap<String, String>) -> bool {
    let is_ours = meta.get(META_CLUSTER).is_some_and(|it| *it == state.cluster().to_string());
    let agent = meta.get(META_AGENT);
    let is_away = || {
        let mut there = state.nodes().filter(|it| !it.is_lost());
        agent.is_some_and(|agent| !there.any(|it| agent_text(it.description.agent) == *agent))
    };
    let is_wanted = || {
        let instance = meta.get(META_INSTANCE).and_then(|it| it.parse().ok());
        instance.and_then(|it| state.instance(it)).is_some_and(|it| it.goal == Goal::Run)
    };
    is_ours && is_away() && !is_wanted()
}

/// Whether as many instances of an entry's app serve elsewhere as shall: it is missed by nobody, also where Consul does not
/// know yet that its node is dead. `meta` is the entry's.
pub fn is_made_up_for(state: &State, meta: &BTreeMap<String, String>) -> bool {
    let app = meta.get(META_APP).and_then(|it| AppId::parse(it).ok());
    app.and_then(|it| state.app(&it)).is_none_or(|it| state.is_whole(it))
}

/// What lost nodes leave behind, as far as the state tells it: with each how many of its instances were given up, and how many
/// of their apps do not serve elsewhere as they shall. When this changes there may be something to delete.
pub fn left_behind(state: &State) -> Vec<(NodeId, usize, usize)> {
    let lost = state.nodes().filter(|it| it.is_lost());
    let count = lost.map(|node| {
        let given_up = state.instances_on(node).filter(|it| it.goal != Goal::Run);
        let (mut n, mut apps) = (0, BTreeSet::new());
        given_up.for_each(|it| {
            n += 1;
            apps.insert(&it.app);
        });
        let is_missed = |it: &&AppId| state.app(it).is_some_and(|it| !state.is_whole(it));
        (node.id().clone(), n, apps.into_iter().filter(is_missed).count())
    });
    count.collect()
}
