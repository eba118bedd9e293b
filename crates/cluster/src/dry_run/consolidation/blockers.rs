//! The reasons for keeping a node, or for freeing none at present.

use crate::scheduling::place::PlacementFilter;
use crate::scheduling::rollout::{self, MigrationLimits};
use crate::state::State;
use model::{
    App, AppId, ClusterTime, DeploymentId, Member, Node, NodeId, NodeStatus, PathId, Reservation, RetentionReason,
    RunSpec, Volume, VolumeMode,
};

pub use model::CONSOLIDATION_REASON as CORDON_REASON;

/// Why a node stays.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Blocker {
    /// The options exclude it.
    Requested,
    /// It is lost, degraded or cordoned for another reason.
    Unavailable,
    /// The server with this ID has the node's address.
    Server(u64),
    /// Its gateway receives public traffic.
    Edge,
    /// It holds a persistent volume of this app.
    Volume(AppId),
    /// This app writes to this host path, whose data would be left behind.
    HostPath(AppId, String),
    /// This job is running on it.
    Job(AppId),
    /// It has orphaned containers.
    Orphans,
    /// This app is locked or pinned.
    Locked(AppId),
    /// This app stops all its instances before their replacements start.
    Downtime(AppId),
    /// Without the node, an instance has nowhere to run.
    Placement(Box<Shortfall>),
    /// Without the node, the loss of this other node would leave an instance waiting.
    Failover(NodeId, Box<Shortfall>),
    /// Fewer than two nodes would remain.
    TooFewNodes,
    /// The search reached its work limit first.
    Limit,
}

/// An instance that no remaining node accepts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shortfall {
    pub app: AppId,
    /// A remaining node and why it rejects the instance. It is one that only lacks capacity, if there is any.
    pub example: Option<(NodeId, PlacementFilter)>,
    /// Whether a remaining node would accept it if it were emptier.
    pub lacks_capacity: bool,
}

/// Why no node can be freed at present.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Postponed {
    /// This deployment is in progress.
    Deployment(DeploymentId),
    /// This app is missing instances.
    Waiting(AppId),
    /// Instances are about to leave this node, which is lost, draining or being rebalanced.
    Moving(NodeId),
}

/// Returns whether a consolidation has cordoned a node. One that is lost has probably been shut down since.
pub fn is_marked(node: &Node) -> bool {
    node.status == NodeStatus::Ready && node.cordon.as_ref().is_some_and(|it| it.reason == CORDON_REASON)
}

impl Postponed {
    pub(super) fn of(state: &State, now: ClusterTime) -> Option<Self> {
        if let Some(deployment) = state.active_deployments().next() {
            return Some(Self::Deployment(deployment.id));
        }
        state.apps().find_map(|app| {
            if rollout::missing(state, app, now) > 0 {
                return Some(Self::Waiting(app.id.clone()));
            }
            let kinds = state.kinds(&app.id).filter(|(_, _, one)| one.is_desired() && !one.has_local_volume());
            let leaving = kinds.filter(|(_, _, one)| state.must_move(one) || state.is_unreachable(one));
            let mut nodes = leaving.flat_map(|(_, members, _)| members.per_node().keys());
            nodes.find(|it| !state.node(it).is_some_and(|it| is_marked(it))).cloned().map(Self::Moving)
        })
    }
}

impl Blocker {
    /// Returns what keeps a node regardless of the other nodes' capacity.
    pub(super) fn of(state: &State, node: &Node, move_volumes: bool) -> Option<Self> {
        if !node.is_schedulable() && !is_marked(node) {
            return Some(Self::Unavailable);
        }
        if let Some((id, _)) = state.members().iter().find(|(_, server)| runs_on(server, node)) {
            return Some(Self::Server(*id));
        }
        if state.gateway(node.description.agent).is_some_and(model::gateway::GatewayInfo::is_edge) {
            return Some(Self::Edge);
        }
        let is_copied = |volume: &Reservation| {
            volume.is_attached() || volume.retention().is_some_and(|kept| kept.reason == RetentionReason::Moved)
        };
        let mut volumes = node.reservations.iter().filter_map(|id| state.reservation(*id));
        if let Some(volume) = volumes.find(|volume| !(volume.pending_removal || (move_volumes && is_copied(volume)))) {
            return Some(Self::Volume(volume.app.clone()));
        }
        if !node.orphans.is_empty() {
            return Some(Self::Orphans);
        }
        let instances = state.instances_on(node).filter(|it| it.is_desired());
        instances.filter_map(|it| state.app(&it.app)).find_map(|app| Self::of_app(state, app))
    }

    /// Returns the instance that would have no node, if that is the reason.
    pub(super) const fn shortfall(&self) -> Option<&Shortfall> {
        if let Self::Placement(it) | Self::Failover(_, it) = self { Some(it) } else { None }
    }

    fn of_app(state: &State, app: &App) -> Option<Self> {
        let version = app.target_version().unwrap_or(&app.current);
        if app.is_job() {
            Some(Self::Job(app.id.clone()))
        } else if let Some(path) = writable_host_path(&version.spec.run) {
            Some(Self::HostPath(app.id.clone(), path.to_owned()))
        } else if state.locks_over(&PathId::from(&app.id)).next().is_some() {
            Some(Self::Locked(app.id.clone()))
        } else if MigrationLimits::of(app, version).min_healthy == 0 && !version.spec.has_local_volume() {
            Some(Self::Downtime(app.id.clone()))
        } else {
            None
        }
    }
}

/// Returns whether a server advertises the node's address or name. The state has no other link between the two.
fn runs_on(server: &Member, node: &Node) -> bool {
    [&server.link, &server.http].into_iter().filter_map(|it| it.rsplit_once(':')).any(|(host, _)| {
        let host = host.trim_matches(['[', ']']);
        host.eq_ignore_ascii_case(&node.description.address) || host.eq_ignore_ascii_case(node.id().as_str())
    })
}

/// Returns a host path outside the sandbox to which the containers can write.
fn writable_host_path(run: &RunSpec) -> Option<&str> {
    let of_app = run.volumes.iter().filter_map(|it| match it {
        Volume::Host(it) if it.mode == VolumeMode::Rw => Some(it.host_path.as_str()),
        _ => None,
    });
    let of_pod = run.pod.iter().flat_map(|pod| {
        let mounts = pod.containers.iter().flat_map(|it| &it.mounts).filter(|it| !it.read_only);
        mounts.filter_map(|mount| pod.volumes.iter().find(|it| it.name == mount.volume)?.host_path.as_deref())
    });
    of_app.chain(of_pod).find(|it| it.starts_with('/'))
}
