//! Decides whether an app's missing instances are a fault or a part of planned work, and finds their cause.

use super::{GATEWAY_SILENT_MS, Input, with_reason};
use crate::{Kind, Problem, Severity, Subject};
use cluster::State;
use cluster::scheduling::status::StatusKind;
use model::{App, AppId, Canary, NodeId, ReplicationPhase};
use std::collections::BTreeSet;
use wire::v3::AppSummary;

/// The hold for a shortfall that nothing explains, such as an instance that a user has killed.
pub(super) const UNEXPLAINED_HOLD_S: u64 = 15;

/// The hold while planned work restarts instances.
pub(super) const RESTART_HOLD_S: u64 = 60;

/// The hold for additional instances, which may have to pull an image or copy a database.
pub(super) const GROWTH_HOLD_S: u64 = 600;

/// Events this close together count as one incident.
const INCIDENT_MS: u64 = 60_000;

/// The problems of one app that explain those of the apps that depend on it.
const OUTAGES: [Kind; 7] = [
    Kind::DataMissing,
    Kind::DataUnreachable,
    Kind::PrimaryMissing,
    Kind::VolumeUnwritable,
    Kind::DatabaseRefusing,
    Kind::DatabaseReadOnly,
    Kind::AppDown,
];

pub(super) fn problems(input: Input<'_>, app: &App, summary: &AppSummary, status: StatusKind) -> Vec<Problem> {
    let (state, id) = (input.state, &app.id);
    let (serving, wanted) = (summary.instances.healthy, app.desired_count());
    let described = with_reason(&format!("{id} is {}", status.name()), summary.how.reason.as_deref());
    let since = wire::time::parse(&summary.how.since).filter(|_| status != StatusKind::Deploying);
    let is_making_room = is_moving_data(app) || (app.deployment.is_some() && !state.tally(app).stopping.is_empty());
    let launch_hold_s = if status == StatusKind::Waiting && is_making_room { RESTART_HOLD_S } else { 0 };
    let mut problems = Vec::new();
    match status {
        StatusKind::CrashLooping => problems.push(Problem::new(Kind::AppCrashLooping, id, &described)),
        // A drain stops the replica on its node.
        StatusKind::Waiting if app.is_replicated() && serving > 0 && has_cordoned_volume(state, app) => {}
        StatusKind::Delayed | StatusKind::Waiting => {
            problems.push(Problem::new(Kind::AppWaiting, id, &described).hold_s(launch_hold_s));
        }
        StatusKind::Lost if app.is_job() => problems.push(Problem::new(Kind::AppDegraded, id, &described)),
        _ => {}
    }
    let is_covered = app.is_job() || (serving > 0 && (app.is_replicated() || !problems.is_empty()));
    if serving < wanted
        && !is_covered
        && let Some(hold_s) =
            if status.is_queued() { Some(launch_hold_s) } else { shortfall_hold_s(state, app, serving) }
    {
        let problem = match serving {
            0 => outage(input, app, "has no healthy instance"),
            _ => Problem::new(Kind::AppDegraded, id, format!("{id} is degraded: {serving} of {wanted} are healthy")),
        };
        // An app that waits for capacity has usually never run.
        let problem = if status == StatusKind::Waiting { problem.severity(Severity::Warning) } else { problem };
        problems.push(problem.hold_s(hold_s));
    }
    problems.into_iter().map(|problem| with_causes(state, app, problem.since(since))).collect()
}

/// Reports an app as down, unless its requests still go to a node that has lost only its agent.
pub(super) fn outage(Input { state, seen, .. }: Input<'_>, app: &App, predicate: &str) -> Problem {
    let (id, endpoints) = (&app.id, cluster::routing_table::endpoints(state, app));
    let routed = endpoints.iter().filter_map(|endpoint| state.instance(endpoint.instance)).filter(|instance| {
        let roles = app.replication.as_ref();
        roles
            .is_none_or(|roles| roles.phase == ReplicationPhase::Serving && Some(roles.primary) == instance.reservation)
    });
    let without_agent = routed.filter_map(|instance| state.node(&instance.node)).find(|node| {
        let agent = &node.description.agent;
        node.is_lost()
            && seen.gateways.connected.contains_key(agent)
            && seen.outcomes.gateways.get(agent).is_some_and(|report| report.age_ms <= GATEWAY_SILENT_MS)
    });
    let Some(node) = without_agent else { return Problem::new(Kind::AppDown, id, format!("{id} {predicate}")) };
    let message =
        format!("{id} could not be checked: the agent on {} is silent, but its gateway still routes to it", node.id());
    Problem::new(Kind::AppUnchecked, id, message).caused_by_loss_of(node.id())
}

pub(super) fn is_moving_data(app: &App) -> bool {
    app.running_import().is_some() || app.running_move().is_some()
}

fn has_cordoned_volume(state: &State, app: &App) -> bool {
    state.active_volumes(app).any(|volume| state.node(&volume.node).is_some_and(|node| node.cordon.is_some()))
}

/// Returns how long an app may have only `serving` healthy instances, or `None` if its deployment intends that.
fn shortfall_hold_s(state: &State, app: &App, serving: u32) -> Option<u64> {
    let tally = state.tally(app);
    let Some(change) = state.change_of(app) else {
        let has_failed = app.last_failure.as_ref().is_some_and(|failure| failure.at >= app.status_history.since);
        return Some(match serving {
            _ if has_failed || tally.new.unhealthy + tally.old.unhealthy > 0 => 0,
            _ if app.is_waking() || is_moving_data(app) || app.current.spec.is_sharer() => RESTART_HOLD_S,
            1.. if app.autoscale().is_some() => GROWTH_HOLD_S,
            _ => UNEXPLAINED_HOLD_S,
        });
    };
    let previous = change.from.and_then(|version| app.versions.get(&version));
    let n_before = previous.map_or(0, |version| app.instance_count_of(version));
    let awaits_verdict = state.running_canary(app).and_then(Canary::observed_since).is_some();
    let is_replacing = change.replaces && !change.settled && app.held.is_none() && !awaits_verdict;
    match serving {
        // While an app is held at its earlier version, the tally counts that version as new.
        _ if tally.old.unhealthy > 0 || (app.held.is_some() && tally.new.unhealthy > 0) => Some(0),
        0 if n_before == 0 => Some(GROWTH_HOLD_S),
        _ if serving >= n_before => None,
        _ if !is_replacing => Some(UNEXPLAINED_HOLD_S),
        1.. if serving >= app.limits(&app.current).0 => None,
        _ => Some(RESTART_HOLD_S),
    }
}

/// Adds the possible causes of an app's missing instances, the most specific first.
pub(super) fn with_causes(state: &State, app: &App, mut problem: Problem) -> Problem {
    let (id, spec) = (&app.id, &app.current.spec);
    for kind in [Kind::DataMissing, Kind::DataUnreachable, Kind::PrimaryMissing] {
        problem = problem.caused_by(kind, id);
    }
    for node in suspect_nodes(state, app) {
        problem = problem.caused_by_loss_of(node);
        problem = problem.caused_by(Kind::DockerUnavailable, node).caused_by(Kind::DiskPressure, node);
    }
    let dependencies = spec.policy.dependencies.iter().filter_map(|path| AppId::parse(path.as_str()).ok());
    for other in dependencies.chain(spec.volume_owners()) {
        problem = OUTAGES.into_iter().fold(problem, |problem, kind| problem.caused_by(kind, &other));
    }
    if problem.kind != Kind::AppCrashLooping {
        problem = problem.caused_by(Kind::ClusterRestoring, Subject::Cluster);
    }
    let own = [Kind::AppCrashLooping, Kind::AppWaiting, Kind::AppUpdateFailing];
    own.into_iter().fold(problem, |problem, kind| problem.caused_by(kind, id))
}

/// Returns the nodes of the app's volumes and unhealthy instances, and those that it lost as its shortfall began.
fn suspect_nodes<'a>(state: &'a State, app: &'a App) -> BTreeSet<&'a NodeId> {
    let was_just_lost = |node: &NodeId| {
        let lost_at = state.node(node).and_then(|node| node.lost_at());
        lost_at.is_some_and(|at| at.0.abs_diff(app.status_history.moment.0) < INCIDENT_MS)
    };
    let suspects = state.instances_of(app).filter(|instance| {
        if instance.is_desired() {
            state.is_unreachable(instance) || !app.is_instance_healthy(instance)
        } else {
            was_just_lost(&instance.node)
        }
    });
    suspects.map(|instance| &instance.node).chain(state.active_volumes(app).map(|volume| &volume.node)).collect()
}
