//! Dry runs of a node drain, using the real planner on a copy of the state.

use crate::command::{Command, Principal, Rejected};
use crate::dry_run::simulator::DryRun;
use crate::dry_run::suggestion::{self, Suggestion};
use crate::scheduling::explain::{self, Waiting};
use crate::state::State;
use model::{AppId, ClusterTime, CordonOptions, Instance, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of plans in a dry run. Each moved instance takes several.
const PLANS_MAX: usize = 2_000;

/// The predicted effect of draining a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DrainPreview {
    /// The number of replacements per app and destination node.
    pub moves: BTreeMap<AppId, BTreeMap<NodeId, u32>>,
    /// The instances that cannot move.
    pub stays: Vec<Unmovable>,
}

/// Instances of an app that cannot move.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unmovable {
    pub app: AppId,
    /// The number of instances.
    pub n: u32,
    /// The reason.
    pub why: UnmovableReason,
}

/// Why instances cannot move.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UnmovableReason {
    /// Their volumes are on the node.
    Volume,
    /// They belong to a job and will finish on their own.
    Job,
    /// No other node accepts a replacement. Contains the reasons per node and the smallest app changes that would help.
    NoCapacity(Box<Waiting>, Vec<Suggestion>),
}

/// Predicts the effect of draining a node, or the remaining work if it is already draining.
///
/// # Errors
///
/// Fails if the node does not exist.
pub fn preview_drain(state: &State, node: &NodeId, now: ClusterTime) -> Result<DrainPreview, Rejected> {
    let is_there = |it: &&std::sync::Arc<Instance>| it.is_desired();
    let there = state.node(node).ok_or_else(|| Rejected::NoNode { node: node.clone() })?;
    let apps: BTreeSet<AppId> = state.instances_on(there).filter(is_there).map(|it| it.app.clone()).collect();
    let mut dry_run = DryRun::of(state, now);
    for app in &apps {
        dry_run.track(app.clone());
    }
    let options = Some(CordonOptions { drains: true, ..CordonOptions::default() });
    dry_run.submit(Principal::Leader, Command::Cordon { node: node.clone(), options })?;
    dry_run.run(PLANS_MAX);
    let moves = apps.iter().map(|it| (it.clone(), dry_run.tally(it).launched)).filter(|(_, to)| !to.is_empty());
    let (then, now) = (&dry_run.state, dry_run.now());
    let mut left: BTreeMap<&AppId, u32> = BTreeMap::new();
    for instance in then.node(node).into_iter().flat_map(|it| then.instances_on(it)).filter(is_there) {
        *left.entry(&instance.app).or_default() += 1;
    }
    let stays = left.into_iter().filter_map(|(id, n)| {
        let app = then.live_app(id)?;
        let why = if app.target_version().unwrap_or(&app.current).spec.has_local_volume() {
            UnmovableReason::Volume
        } else if app.is_job() {
            UnmovableReason::Job
        } else {
            UnmovableReason::NoCapacity(
                Box::new(explain::rejections(then, app, n, now)),
                suggestion::for_missing(then, app, n, now),
            )
        };
        Some(Unmovable { app: id.clone(), n, why })
    });
    Ok(DrainPreview { stays: stays.collect(), moves: moves.collect() })
}
