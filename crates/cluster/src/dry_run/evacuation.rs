//! Dry runs of a node drain, using the real planner on a copy of the state.

use crate::command::{Command, Principal, Rejected};
use crate::dry_run::rehearsal::Rehearsal;
use crate::dry_run::remedy::{self, Remedy};
use crate::scheduling::explain::{self, Waiting};
use crate::state::State;
use model::{AppId, CordonTerms, Instance, Moment, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of plans in a dry run. Each moved instance takes several.
const PLANS_MAX: usize = 2_000;

/// The predicted effect of draining a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Evacuation {
    /// The number of replacements per app and destination node.
    pub moves: BTreeMap<AppId, BTreeMap<NodeId, u32>>,
    /// The instances that cannot move.
    pub stays: Vec<Stay>,
}

/// Instances of an app that cannot move.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stay {
    /// The app.
    pub app: AppId,
    /// The number of instances.
    pub n: u32,
    /// The reason.
    pub why: Why,
}

/// Why instances cannot move.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Why {
    /// Their volumes are on the node.
    Volume,
    /// They belong to a job and will finish on their own.
    Job,
    /// No other node accepts a replacement. Contains the reasons per node and the smallest app changes that would help.
    NoPlace(Box<Waiting>, Vec<Remedy>),
}

/// Predicts the effect of draining a node, or the remaining work if it is already draining.
///
/// # Errors
///
/// Fails if the node does not exist.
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
