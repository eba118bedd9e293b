//! Reasons not to launch a missing instance, although a node may have capacity for it.

use crate::state::State;
use crate::state::shared_volumes::SharerWait;
use model::{App, AppId, MissingCause, MissingVolume, Network, NodeId, NodeStatus, PathId, Volume};

/// Why an app's launches wait.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LaunchHold {
    /// The cluster was restored from a backup, and the agents are still reporting what they run.
    ClusterRestore,
    /// The node of one of its volumes has not reported since the restore.
    NodeUnreported(NodeId),
    /// This many containers that are newer than the backup run in place of its instances.
    Orphans(u32),
    /// Its previous instance has not stopped yet, and only one may write at a time.
    PreviousWriter,
    /// It starts after this app, which the same deployment step has not started yet.
    NotStarted(AppId),
    /// It depends on this app, which is still waking.
    NotAwake(AppId),
    /// It cannot mount the volume of another app yet.
    SharedVolume(SharerWait),
    /// Another operation has a claim that it needs.
    Operation(model::operation::Conflict),
    /// The cluster is a restore drill, which runs at most this many instances of the app.
    Drill(u32),
}

impl LaunchHold {
    /// Returns why the app's launches wait, if they do.
    pub fn of(state: &State, app: &App) -> Option<Self> {
        if state.is_restoring() {
            return Some(Self::ClusterRestore);
        }
        let is_drill = state.node_defaults().is_drill;
        if is_drill && has_outside_effects(app) {
            return Some(Self::Drill(0));
        }
        let is_resident = app.target_version().is_some_and(|it| it.spec.is_resident());
        // A deploy is how a user replaces orphans that cannot be adopted.
        if is_resident || app.deployment.is_none() {
            let n = state.unsaved_orphans(&app.id).count() as u32;
            if n > 0 {
                return Some(Self::Orphans(n));
            }
        }
        if let Some(conflict) = state.launch_blocker(app) {
            return Some(Self::Operation(conflict));
        }
        if let Some(other) = awaited_start(state, app) {
            return Some(Self::NotStarted(other));
        }
        if (app.is_waking() || app.deployment.is_some())
            && let Some(other) = state.waking_dependencies(app).first()
        {
            return Some(Self::NotAwake(other.id.clone()));
        }
        if let Err(wait) = state.owners_for(app) {
            return Some(Self::SharedVolume(wait));
        }
        if !is_resident {
            // One spare host has to fit the whole cluster.
            return is_drill.then_some(Self::Drill(1));
        }
        if let Some(volume) = state.active_volumes(app).find(|it| it.holder.is_none() && state.is_unreported(&it.node))
        {
            return Some(Self::NodeUnreported(volume.node.clone()));
        }
        let is_ready = |node: &NodeId| state.node(node).is_some_and(|it| it.status == NodeStatus::Ready);
        let is_stopping =
            || state.instances_of(app).any(|it| !it.is_desired() && !it.has_ended() && is_ready(&it.node));
        (app.desired_count() == 1 && is_stopping()).then_some(Self::PreviousWriter)
    }

    /// Returns how many of `launches` may go ahead. `missing` is the number of instances that the app lacks.
    pub(crate) fn allowed(&self, app: &App, launches: u32, missing: u32) -> u32 {
        match self {
            Self::Orphans(n) if !app.current.spec.is_resident() => launches.min(missing.saturating_sub(*n)),
            Self::Drill(limit) => launches.min(limit.saturating_sub(app.instances.len() as u32)),
            _ => 0,
        }
    }

    /// Returns the reason that follows the status `waiting`, or `None` if the wait is part of normal operation.
    pub(crate) const fn label(&self) -> Option<&'static str> {
        match self {
            Self::ClusterRestore | Self::NodeUnreported(_) => Some("cluster restore"),
            Self::Orphans(_) => Some("orphans"),
            Self::SharedVolume(_) => Some("shared volume"),
            Self::Drill(0) => Some("drill"),
            Self::PreviousWriter | Self::NotStarted(_) | Self::NotAwake(_) | Self::Operation(_) | Self::Drill(_) => {
                None
            }
        }
    }

    pub(crate) fn describe(&self) -> String {
        match self {
            Self::ClusterRestore => "the restored cluster is waiting for its agents to report what they run".to_owned(),
            Self::NodeUnreported(node) => {
                format!("its volume is on node {node}, which has not reported since the cluster was restored")
            }
            Self::Orphans(_) => {
                "containers that are newer than the cluster's backup run in its place; see `ekiden node orphan list`"
                    .to_owned()
            }
            Self::Operation(conflict) => format!("waiting for {conflict}"),
            Self::SharedVolume(wait) => wait.to_string(),
            Self::Drill(0) => "a restore drill runs nothing that could have an effect outside its host".to_owned(),
            Self::Drill(_) => "a restore drill runs one instance of each app".to_owned(),
            Self::PreviousWriter => "waiting for its previous instance to stop".to_owned(),
            Self::NotStarted(other) => format!("waiting for {other} to start"),
            Self::NotAwake(other) => format!("waiting for {other} to wake"),
        }
    }
}

/// Returns whether an app is a job, or could bypass the rule that keeps a drill's containers off the network. A release
/// command must run, or a backup from before its migration would never let the app start.
fn has_outside_effects(app: &App) -> bool {
    let is_outside = |volume: &Volume| match volume {
        Volume::Host(host) => host.host_path.starts_with('/'),
        Volume::External(_) => true,
        Volume::Persistent(_) | Volume::Secret(_) | Volume::Shared(_) => false,
    };
    (app.is_job() && app.id.release_owner().is_none())
        || app.target_version().into_iter().chain([&app.current]).any(|version| {
            let run = &version.spec.run;
            run.network == Network::Host || run.volumes.iter().any(is_outside)
        })
}

/// Returns an app in `startsAfter` that has no running instance and is being deployed together with `app`.
fn awaited_start(state: &State, app: &App) -> Option<AppId> {
    let names = app.current.spec.policy.settings.starts_after.text()?;
    // Its sharers wait for it to load the snapshot.
    let must_load = app.current.spec.policy.settings.data_snapshot.is_set() && !state.has_loaded_volume(app);
    if must_load && state.sharers_of(&app.id).next().is_some() {
        return None;
    }
    let step = state.change_of(app).filter(|it| !it.settled && app.held.is_none())?.step;
    let group = app.id.group();
    let others = names.split(',').filter_map(|name| PathId::parse_in(&group, name.trim()).ok());
    let mut others = others.filter_map(|path| state.live_app(&path.as_app()));
    let is_starting = |other: &App| {
        other.id != app.id
            && other.deployment == app.deployment
            && state.change_of(other).is_some_and(|it| it.step == step && !it.settled)
            && other.desired_count() > 0
            && !state.instances_of(other).any(|it| it.is_running())
    };
    others.find(|other| is_starting(other)).map(|other| other.id.clone())
}

/// Explains why an app does not have a volume.
pub fn describe_missing(volume: &MissingVolume) -> String {
    let node = &volume.node;
    match &volume.cause {
        MissingCause::NodeRemoved => format!("its volume was on node {node}, which was removed"),
        MissingCause::HostsLost => format!("its volume was on node {node}, and the cluster was rebuilt on new hosts"),
        MissingCause::Redefined => "it was removed and created again, and its data is still retained".to_owned(),
        MissingCause::Renamed { from } => format!("it takes the place of {from}, which has the data"),
        MissingCause::Moved { to } => format!("its volume was given to {to}"),
        MissingCause::Unconfirmed => {
            format!("the restored cluster cannot tell whether its volume on node {node} is the one that it used last")
        }
        MissingCause::Newer => format!("it has used a volume on node {node} since the cluster's backup was taken"),
    }
}
