//! Reports the apps whose requests keep failing, and links each to what may have caused that.

use super::{Input, NAMED_MAX, PLANNED_HOLD_S, is_interrupted_by_plan, some_of, with_dependencies};
use crate::{Action, Findings, Fix, Kind, Problem, Severity, Subject};
use cluster::State;
use model::outcomes::{RequestFailure, RequestFault};
use model::{App, AppId, ClusterTime, InstanceId, Node, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// The problems of an app that fail its own requests, and those of the apps that depend on it.
const APP_CAUSES: [Kind; 8] = [
    Kind::VolumeUnwritable,
    Kind::DatabaseRefusing,
    Kind::DatabaseReadOnly,
    Kind::DataMissing,
    Kind::DataUnreachable,
    Kind::PrimaryMissing,
    Kind::AppCrashLooping,
    Kind::AppDown,
];

/// How long after an app has come back its callers may still fail, for example on their pools' old connections.
const RECONNECT_MS: u64 = 10_000;

/// A deploy is a suspect for this long.
const RECENT_DEPLOY_MS: u64 = 60 * 60 * 1000;

/// A gateway's report.
struct Failing<'a> {
    node: &'a NodeId,
    failure: &'a RequestFailure,
    /// When the latest request failed.
    last: ClusterTime,
}

/// `unreachable` are the nodes whose gateways other gateways cannot reach.
pub(super) fn check(input: Input<'_>, unreachable: &BTreeSet<&NodeId>, found: &mut Findings) {
    let state = input.state;
    for (id, reports) in reports_by_app(input) {
        // The callers of a stopped app are meant to fail.
        let Some(app) = state.live_app(id).filter(|app| !app.is_stopped()) else { continue };
        let has_fault = |fault| reports.iter().any(|report| report.failure.fault == fault);
        let needed = with_dependencies(state, app);
        // Other apps are replaced without a gap.
        let has_gaps = |other: &&&App| {
            !other.reservations.is_empty() || (other.id == app.id && has_fault(RequestFault::NoInstance))
        };
        let back_at = needed.iter().filter(has_gaps).filter_map(|other| serving_since(state, other)).max();
        if back_at.is_some_and(|time| reports.iter().all(|report| report.last < time.plus_ms(RECONNECT_MS))) {
            continue;
        }
        let mut problem = describe(input, app, &reports);
        if needed.iter().filter(has_gaps).any(|other| is_interrupted_by_plan(state, other)) {
            problem = problem.hold_s(PLANNED_HOLD_S);
        }
        for other in &needed {
            problem = APP_CAUSES.into_iter().fold(problem, |problem, kind| problem.caused_by(kind, &other.id));
        }
        // A request that the app has received shows that the way to the app works.
        let is_reached = reports.iter().all(|report| report.failure.fault == RequestFault::ErrorStatus);
        let called = needed.iter().skip(is_reached.into()).flat_map(|other| state.instances_of(other));
        for node in called.map(|instance| &instance.node).collect::<BTreeSet<_>>() {
            if unreachable.contains(node) {
                problem = problem.caused_by(Kind::GatewaysUnreachable, Subject::Cluster);
            }
            problem = problem.caused_by_loss_of(node).caused_by(Kind::GatewayDown, node);
        }
        found.add(
            needed[1..].iter().fold(problem, |problem, other| problem.caused_by(Kind::RequestsFailing, &other.id)),
        );
    }
}

fn reports_by_app(Input { state, seen, now }: Input<'_>) -> BTreeMap<&AppId, Vec<Failing<'_>>> {
    let mut by_app: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for node in state.nodes() {
        let Some(report) = seen.outcomes.gateways.get(&node.description.agent) else { continue };
        for failure in report.current().into_iter().flat_map(|outcomes| &outcomes.requests) {
            // An instance that is stopping or unhealthy gets no more requests.
            let serves = |id| {
                let known = state.instance(id).zip(state.app(&failure.app));
                known.is_some_and(|(instance, app)| {
                    instance.app == app.id && instance.is_desired() && app.is_instance_healthy(instance)
                })
            };
            if failure.instance.is_none_or(serves) && !have_callers_left(state, node, failure) {
                let last = ClusterTime(now.0.saturating_sub(report.age_ms).saturating_sub(failure.quiet_ms));
                by_app.entry(&failure.app).or_default().push(Failing { node: node.id(), failure, last });
            }
        }
    }
    by_app
}

/// Returns whether calls to a service address have stopped because the apps that depend on it have left the node. No
/// later call through that gateway would then show a recovery.
fn have_callers_left(state: &State, node: &Node, failure: &RequestFailure) -> bool {
    let is_caller =
        |app: &App| app.current.spec.policy.dependencies.iter().any(|path| path.covers(failure.app.as_str()));
    let mut on_node = state.instances_on(node).filter(|instance| instance.is_desired());
    failure.route.is_empty()
        && failure.instance.is_none()
        && failure.quiet_ms >= RECONNECT_MS
        && !on_node.any(|instance| state.app(&instance.app).is_some_and(|app| is_caller(app)))
        && state.apps().any(|app| is_caller(app))
}

/// Returns since when the app has had a healthy instance, if it has one.
fn serving_since(state: &State, app: &App) -> Option<ClusterTime> {
    state.instances_of(app).filter_map(|instance| app.healthy_since(instance)).min()
}

fn describe(Input { state, now, .. }: Input<'_>, app: &App, reports: &[Failing<'_>]) -> Problem {
    let id = &app.id;
    let (of_instances, of_routes): (Vec<_>, Vec<_>) =
        reports.iter().partition(|report| report.failure.instance.is_some());
    // If every instance fails, none of them is to blame.
    let is_partial = of_instances.len() < app.desired_count() as usize;
    let instances = of_instances.iter().filter(|_| is_partial || of_routes.is_empty());
    let instances: Vec<(InstanceId, &Failing<'_>)> =
        instances.filter_map(|report| Some((report.failure.instance?, *report))).take(NAMED_MAX).collect();
    let mut routes: BTreeMap<&str, Vec<&Failing<'_>>> = BTreeMap::new();
    for report in &of_routes {
        routes.entry(&report.failure.route).or_default().push(report);
    }

    let mut parts = Vec::new();
    for (instance, report) in &instances {
        parts.push(share(report.failure, &format!("instance {instance} on {}", report.node)));
    }
    for (route, reports) in routes.iter().take(NAMED_MAX) {
        let name = if route.is_empty() { "its service address" } else { route };
        let place = format!("{name} through {}", some_of(reports.iter().map(|report| report.node)));
        let worst = reports.iter().map(|report| report.failure).max_by_key(|failure| failure.percent);
        parts.extend(worst.map(|failure| share(failure, &place)));
    }
    let is_severe = of_routes.iter().any(|report| report.failure.percent >= 50);
    let mut problem = Problem::new(Kind::RequestsFailing, id, format!("requests to {id} fail: {}", parts.join("; ")))
        .severity(if is_severe { Severity::Critical } else { Severity::Warning })
        .fix(Fix::inspect(format!("ekiden logs {id}")));

    let configured = app.current.configured;
    let has_earlier = app.versions.get_min().is_some_and(|(oldest, _)| *oldest < configured);
    if has_earlier && app.reservations.is_empty() && state.clock(now).since_ms(configured) < RECENT_DEPLOY_MS {
        problem = problem.fix(Fix::run("if this began with the last deploy, run", Action::RollBackApp(id.clone())));
    }
    for (instance, _) in instances.iter().filter(|_| is_partial && !app.is_replicated()) {
        problem = problem.fix(Fix::run("to replace that instance, run", Action::ReplaceInstance(*instance)));
    }
    problem.fix(Fix::run("if the app is stuck, run", Action::RestartApp(id.clone())))
}

fn share(failure: &RequestFailure, place: &str) -> String {
    let outcome = match failure.fault {
        RequestFault::ErrorStatus => "get a 5xx status from the app",
        RequestFault::NoInstance => "find no healthy instance",
        RequestFault::Unreachable => "cannot connect to the app",
        RequestFault::NoResponse => "get no response in time",
        RequestFault::Authentication => "fail because the route's authentication is unavailable",
        RequestFault::Broken => "end without a valid response",
    };
    format!("{}% of those to {place} {outcome}", failure.percent)
}
