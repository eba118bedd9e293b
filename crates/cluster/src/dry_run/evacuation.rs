//! What would become of the instances of a node that is drained: the real plans, played on a copy of the cluster.

use crate::command::{Command, Principal, Rejected};
use crate::dry_run::rehearsal::Rehearsal;
use crate::dry_run::remedy::{self, Remedy};
use crate::scheduling::explain::{self, Waiting};
use crate::state::State;
use model::{AppId, CordonTerms, Instance, Moment, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// A rehearsal ends after so many plans: one instance after the other takes some for each.
const PLANS_MAX: usize = 2_000;

/// What becomes of a node's instances, app by app.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Evacuation {
    /// Where successors of those that go are started, and how many.
    pub moves: BTreeMap<AppId, BTreeMap<NodeId, u32>>,
    /// What stays.
    pub stays: Vec<Stay>,
}

/// Instances of an app that cannot go.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stay {
    /// Which app.
    pub app: AppId,
    /// So many.
    pub n: u32,
    /// Why.
    pub why: Why,
}

/// Why instances cannot go.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Why {
    /// Their volumes are on the node.
    Volume,
    /// It is a job, and ends by itself.
    Job,
    /// No other node takes a successor: why not, node by node, and the smallest changes of the app that would help.
    NoPlace(Box<Waiting>, Vec<Remedy>),
}

/// Says what draining a node would do to what is on it now; of one that is drained already, what is left to be done.
///
/// # Errors
/// There is no such node.
pub fn evacuate(state: &State, node: &NodeId, now: Moment) -> Result<Evacuation, Rejected> {
    let is_there = |it: &&std::sync::Arc<Instance>| it.is_wanted();
    let there = state.node(node).ok_or_else(|| Rejected::NoNode { node: node.clone() })?;
    let apps: BTreeSet<AppId> = state.instances_on(there).filter(is_there).map(|it| it.app.clone()).collect();
    let mut rehearsal = Rehearsal::of(state, now);
    for app in &apps {
        rehearsal.follow(app.clone());
    }
    let terms = Some(CordonTerms { drains: true, ..CordonTerms::default() });
    rehearsal.ask(Principal::Leader, Command::Cordon { node: node.clone(), terms })?;
    rehearsal.run(PLANS_MAX);
    let moves = apps.iter().map(|it| (it.clone(), rehearsal.tally(it).launched)).filter(|(_, to)| !to.is_empty());
    let (then, now) = (&rehearsal.state, rehearsal.now());
    let mut left: BTreeMap<&AppId, u32> = BTreeMap::new();
    for instance in then.node(node).into_iter().flat_map(|it| then.instances_on(it)).filter(is_there) {
        *left.entry(&instance.app).or_default() += 1;
    }
    let stays = left.into_iter().filter_map(|(id, n)| {
        let app = then.live_app(id)?;
        let why = if app.aim().unwrap_or(&app.current).spec.is_resident() {
            Why::Volume
        } else if app.is_job() {
            Why::Job
        } else {
            Why::NoPlace(Box::new(explain::refused(then, app, n, now)), remedy::that_place(then, app, n, now))
        };
        Some(Stay { app: id.clone(), n, why })
    });
    Ok(Evacuation { stays: stays.collect(), moves: moves.collect() })
}
