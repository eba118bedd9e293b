//! Explains to users why an app or deployment is waiting. Computed on demand.

use crate::scheduling::launch_hold::{LaunchHold, describe_missing};
use crate::scheduling::place::{PlacementRules, Reason};
use crate::scheduling::pull_first;
use crate::scheduling::replacement_throttle;
use crate::scheduling::rollout;
use crate::scheduling::status;
use crate::state::State;
use model::{App, AppId, ClusterTime, Deployment, Goal, Health, Instance, NodeId, Pause, Timestamp};
use std::collections::BTreeMap;

/// An app with missing instances, and the reasons.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Waiting {
    pub app: AppId,
    /// The number of missing instances.
    pub count: u32,
    /// When its current status began.
    pub since: Timestamp,
    /// The end of the launch backoff.
    pub backoff_until: Option<ClusterTime>,
    /// For each placement filter in order: the nodes that it rejected and the nodes that reached it.
    pub reasons: Vec<(Reason, u32, u32)>,
    /// The number of nodes that reject the instance.
    pub n_declining: u32,
    /// A sample of the rejecting nodes for each reason, with details.
    pub nodes: Vec<(NodeId, Reason, String)>,
}

/// Maximum nodes listed per reason. Without a limit, every waiting app would list every node.
pub const NODES_LISTED: usize = 20;

/// Maximum number of sentences in a deployment's explanation.
pub const SENTENCES: usize = 20;

/// Maximum size of quoted text, such as a Docker error.
const QUOTE_BYTES: usize = 512;

/// Maximum size of a stored failure reason.
const REASON_BYTES: usize = 4096;

/// Returns the apps with missing instances.
pub fn waiting(state: &State, now: ClusterTime) -> Vec<Waiting> {
    state.apps().filter_map(|it| app(state, it, now)).collect()
}

/// Explains why an app is missing instances, if it is.
pub fn app(state: &State, app: &App, now: ClusterTime) -> Option<Waiting> {
    let count = rollout::missing(state, app, now);
    // An instance that a backup keeps running still has the volume, port or memory that its replacement needs.
    (count > 0 && !state.deployment_waits_on(app)).then(|| rejections(state, app, count, now))
}

/// Explains why nodes would reject `count` more instances of an app.
pub fn rejections(state: &State, app: &App, count: u32, now: ClusterTime) -> Waiting {
    let after_stops = pull_first::after_held_stops(state, app, now);
    let planned = after_stops.as_ref().unwrap_or(state);
    let rules = PlacementRules::of(planned, app, now);
    let (mut nodes, mut declined) = (Vec::new(), BTreeMap::<Reason, u32>::new());
    for node in planned.nodes() {
        let Some(reason) = rules.rejection(node) else { continue };
        let n = declined.entry(reason).or_default();
        *n += 1;
        if *n as usize <= NODES_LISTED {
            nodes.push((node.id().clone(), reason, truncate_quote(&rules.detail(node, reason))));
        }
    }
    let mut asked = state.n_nodes() as u32;
    let mut reasons = Vec::new();
    for reason in Reason::FUNNEL {
        let declined = declined.get(&reason).copied().unwrap_or(0);
        reasons.push((reason, declined, asked));
        asked -= declined;
    }
    let n_declining = declined.values().sum();
    let since = status::of(state, app, now).since;
    let backoff_until = Some(app.backoff.until).filter(|it| *it > now);
    Waiting { app: app.id.clone(), count, since, backoff_until, reasons, n_declining, nodes }
}

/// Explains what a deployment is waiting for. Empty once it has ended.
pub fn deployment(state: &State, deployment: &Deployment, now: ClusterTime) -> Vec<String> {
    let open = deployment.changes.iter().filter(|(_, it)| !it.settled && deployment.is_active());
    if deployment.observes_until.is_some() && deployment.is_active() {
        return vec!["a later change has taken over; checking that the new instances stay healthy".to_owned()];
    }
    if let Some(Pause { by, at, .. }) = &deployment.paused {
        let apps = open.filter_map(|(id, _)| state.app(id));
        let missing = apps.filter_map(|it| Some(sentence(state, it, &self::app(state, it, now)?, now)));
        let paused = format!("paused by {by} at {at}; it does nothing until it is resumed");
        return std::iter::once(paused).chain(missing.take(SENTENCES)).collect();
    }
    let (turn, later): (Vec<_>, Vec<_>) = open.partition(|(_, it)| it.step <= deployment.step);
    let n_turn = turn.len();
    let mut sentences = Vec::new();
    for (n, app) in turn.into_iter().enumerate() {
        if sentences.len() >= SENTENCES {
            sentences.push(format!("and {} more apps", n_turn - n));
            break;
        }
        sentences.extend(state.app(app.0).into_iter().flat_map(|it| self::sentences(state, it, now)));
    }
    let (pruned, dependent): (Vec<_>, Vec<_>) = later.into_iter().partition(|(_, change)| change.to.is_none());
    for (reason, held) in
        [("not started until dependencies are ready", dependent), ("kept until the others are healthy", pruned)]
    {
        if !held.is_empty() {
            let mut apps: Vec<String> = held.iter().take(NODES_LISTED).map(|(app, _)| app.to_string()).collect();
            apps.extend(held.len().checked_sub(NODES_LISTED + 1).map(|it| format!("{} more", it + 1)));
            sentences.push(format!("{reason}: {}", apps.join(", ")));
        }
    }
    sentences
}

/// Explains why no node accepts a missing instance. Returns `None` if one would.
pub fn placement_failure(state: &State, app: &App, now: ClusterTime) -> Option<String> {
    let waiting = self::app(state, app, now)?;
    let nobody = waiting.n_declining as usize == state.n_nodes() && waiting.backoff_until.is_none();
    nobody.then(|| truncate(&sentence(state, app, &waiting, now), REASON_BYTES))
}

/// Returns the failure reason for a deployment that exceeded its progress deadline.
pub fn overdue(state: &State, deployment: &Deployment, now: ClusterTime) -> String {
    let seconds = deployment.deadline_ms / 1000;
    let sentences = self::deployment(state, deployment, now);
    truncate(&format!("no progress for {seconds} s; {}", sentences.join("; ")), REASON_BYTES)
}

/// Truncates quoted text.
fn truncate_quote(text: &str) -> String {
    truncate(text, QUOTE_BYTES)
}

fn truncate(text: &str, bytes: usize) -> String {
    if text.len() <= bytes {
        return text.to_owned();
    }
    format!("{}…", &text[..text.floor_char_boundary(bytes)])
}

/// Explains what an app is waiting for.
pub fn sentences(state: &State, app: &App, now: ClusterTime) -> Vec<String> {
    let id = &app.id;
    let mut sentences = Vec::new();
    let own = state
        .operations_of(id)
        .filter(|operation| operation.deployment().is_some() && operation.deployment() == app.deployment);
    for operation in own.filter(|operation| operation.kind != model::OperationKind::Release) {
        let is_canary = operation.kind == model::OperationKind::Canary;
        let conflicts = operation.waiting_for.iter().filter(|conflict| is_canary || conflict.subject.app() == Some(id));
        sentences.extend(conflicts.map(|conflict| format!("{id}: waiting for {conflict}")));
    }
    for job in app.awaited_jobs().into_iter().flatten().filter(|_| app.deployment.is_none()) {
        sentences.push(format!(
            "{id}: the new version has not started, because job {job} has not succeeded; check `ekiden logs {job}`, then \
             deploy again or run `ekiden rollback {id}`"
        ));
    }
    if let Some(waiting) = self::app(state, app, now).filter(|_| !pull_first::awaits_pull(state, app, now)) {
        sentences.push(sentence(state, app, &waiting, now));
    }
    sentences.extend(pull_first::sentences(state, app, now));
    sentences.extend(canary_sentences(state, app, now));
    sentences.extend(crate::scheduling::replica_status::sentences(state, app));
    let mut groups: BTreeMap<String, (u32, &Instance)> = BTreeMap::new();
    for instance in state.instances_of(app) {
        if let Some(wait) = self::instance(state, app, instance, now) {
            groups.entry(wait).or_insert((0, instance)).0 += 1;
        }
    }
    let n_groups = groups.len();
    for (wait, (n, first)) in groups.into_iter().take(SENTENCES) {
        let singular = if n == 1 { instance_wait(state, app, first, now, SINGULAR) } else { None };
        sentences.push(format!("{id}: {n} {} {}", noun(n), singular.unwrap_or(wait)));
    }
    sentences.extend(n_groups.checked_sub(SENTENCES + 1).map(|n| format!("{id}: and {} other reasons", n + 1)));
    if let Some(failure) = &app.last_failure
        && failure.at.max(failure.version) >= app.current.version
        && state.node(&failure.node).is_some()
    {
        sentences.push(format!("{id}: last failure on {}: {}", failure.node, truncate_quote(&failure.message())));
    }
    sentences
}

/// Explains what an app's canary waits for.
fn canary_sentences(state: &State, app: &App, now: ClusterTime) -> Vec<String> {
    let (Some(deployment), Some(canary)) = (app.deployment, rollout::canary::of(state, app)) else { return Vec::new() };
    let mut sentence = format!("{}: {}", app.id, canary.summary());
    if canary.lacks_traffic() {
        let advice = if canary.verdicts.last().is_some_and(|it| it.new.has_more_errors_than(&it.old)) {
            "it has more errors so far; to return to the old version, run `ekiden deployment cancel"
        } else {
            "to continue without a verdict, run `ekiden deployment promote"
        };
        sentence = format!("{sentence}; {advice} {deployment}`");
    }
    let n = rollout::canary::Pool::of(state, app, canary, false, now).missing();
    let old = (n > 0).then(|| format!("{}: needs {n} more {} of the old version", app.id, noun(n)));
    std::iter::once(sentence).chain(old).collect()
}

fn sentence(state: &State, app: &App, waiting: &Waiting, now: ClusterTime) -> String {
    let Waiting { app: id, count, backoff_until, reasons, n_declining, nodes, .. } = waiting;
    let needs = format!("{id}: needs {count} more {}", noun(*count));
    if let Some(hold) = LaunchHold::of(state, app) {
        return format!("{needs}; {}", hold.describe());
    }
    if let Some(volume) = app.missing.first().filter(|_| state.awaits_data(app)) {
        return format!(
            "{needs}; it does not start on an empty volume, because {} (see `ekiden status {id}`)",
            describe_missing(volume)
        );
    }
    if let Some(current) = app.finishing_move() {
        return format!("{needs}; the last changes of its volume are being copied to {}", current.to);
    }
    if let Some(until) = backoff_until {
        let seconds = until.since_ms(now).div_ceil(1000);
        let n = app.backoff.failures;
        let failures = if n == 1 { "failure" } else { "failures" };
        return format!("{needs}; backing off for another {seconds} s after {n} {failures}");
    }
    if state.n_nodes() == 0 {
        return format!("{needs}; the cluster has no nodes: start an agent");
    }
    if *n_declining as usize == state.n_nodes() {
        let mut holders = state.active_volumes(app).filter_map(|volume| state.instance(volume.holder?));
        if holders.any(|holder| !holder.is_desired() && !state.is_unreachable(holder)) {
            return format!("{needs}; waiting for its previous instance to release its volume");
        }
        let shared = state.owners_for(app).into_iter().flatten().find_map(|owner| owner.volume);
        if let Some((volume, node)) = shared.and_then(|volume| Some((volume, state.node(&volume.node)?))) {
            let rules = PlacementRules::of(state, app, now);
            let detail = rules.rejection(node).map(|reason| rules.detail(node, reason)).unwrap_or_default();
            let (owner, node) = (&volume.app, node.id());
            return format!(
                "{id}: {count} to launch; it shares the volume of {owner}, so it must run on {node}: {detail}"
            );
        }
        let why: Vec<_> = reasons.iter().filter(|it| it.1 > 0).map(|(reason, n, _)| reason.describe(*n)).collect();
        let example =
            nodes.iter().next_back().map(|(node, _, detail)| format!("; {node}: {detail}")).unwrap_or_default();
        let hint = rollout::own_port_conflict(state, app).map_or_else(String::new, |port| {
            format!(
                "; its own old instance holds host port {port}: set `update: {{ minHealthy: 0 }}` and deploy again, to stop \
                 the old instance first"
            )
        });
        return format!("{needs}; no eligible node: {}{example}{hint}", why.join(", "));
    }
    if rollout::decide(state, app, now).launch == 0 {
        return format!("{needs}; the update strategy allows no more until other instances become healthy or stop");
    }
    format!("{id}: launching {count} {}", noun(*count))
}

const fn noun(instances: u32) -> &'static str {
    if instances == 1 { "instance" } else { "instances" }
}

/// The words that must agree with the number of instances.
#[derive(Clone, Copy)]
struct Grammar {
    are: &'static str,
    have: &'static str,
    fail: &'static str,
    their: &'static str,
}

const SINGULAR: Grammar = Grammar { are: "is", have: "has", fail: "fails", their: "its" };
const PLURAL: Grammar = Grammar { are: "are", have: "have", fail: "fail", their: "their" };

/// Explains why an instance is delaying its deployment, if it is, in a phrase that follows a plural subject.
pub fn instance(state: &State, app: &App, instance: &Instance, now: ClusterTime) -> Option<String> {
    instance_wait(state, app, instance, now, PLURAL)
}

fn instance_wait(state: &State, app: &App, instance: &Instance, now: ClusterTime, grammar: Grammar) -> Option<String> {
    let Grammar { are, have, fail, their } = grammar;
    if instance.has_ended() {
        return None;
    }
    if state.is_unreachable(instance) {
        return (instance.goal == Goal::Run).then(|| format!("{are} on {}, which is lost", instance.node));
    }
    if instance.goal != Goal::Run {
        return Some(format!("{are} stopping"));
    }
    if app.is_rolling_out() && !app.is_current(instance) {
        return state.running_canary(app).is_none().then(|| format!("{are} waiting to be replaced"));
    }
    if !instance.is_running() {
        let colon = if instance.message.is_empty() { "" } else { ": " };
        return Some(format!("{are} starting on {}{colon}{}", instance.node, truncate_quote(&instance.message)));
    }
    if let Some(cause) = &instance.readiness.closed_port {
        return Some(format!("{are} not ready: {}", truncate_quote(cause)));
    }
    if app.is_instance_healthy(instance) {
        let fails_new_checks = instance.trial.is_some() && !app.has_current_health(instance);
        return if app.is_rolling_out() || fails_new_checks {
            healthy_instance_wait(state, app, instance, now, grammar)
        } else {
            None
        };
    }
    let cause = instance.checks.iter().filter(|it| !it.alive).find_map(|it| it.last_failure_cause.clone());
    Some(match (cause, instance.health) {
        (None, _) => format!("{have} not passed {their} health checks yet"),
        (Some(cause), Health::Unknown) => {
            format!("{have} not passed {their} health checks yet: {}", truncate_quote(&cause))
        }
        (Some(cause), _) => match replacement_throttle::throttle_reason(state, app, instance) {
            Some(why) => format!("{fail} {their} health checks; {why}: {}", truncate_quote(&cause)),
            None => format!("{fail} {their} health checks: {}", truncate_quote(&cause)),
        },
    })
}

/// Explains why a healthy instance is delaying its deployment, if it is.
fn healthy_instance_wait(
    state: &State,
    app: &App,
    instance: &Instance,
    now: ClusterTime,
    grammar: Grammar,
) -> Option<String> {
    let Grammar { are, have, their, .. } = grammar;
    let trial = instance.trial.as_ref().map(|it| format!(": {}", truncate_quote(it))).unwrap_or_default();
    if app.has_outdated_checks(instance) {
        return Some(format!("{are} waiting for another instance to pass the new health checks first"));
    }
    if !app.has_current_health(instance) {
        return Some(format!("{have} not passed {their} new health checks yet{trial}"));
    }
    if !app.is_ready(instance) {
        return Some(match &instance.readiness.response {
            None => format!("{have} not passed {their} readiness check yet"),
            Some(response) => format!("{are} not ready: {their} readiness check returns {}", response.status),
        });
    }
    if let Some(reason) = state.discovery_error(app, instance) {
        let node = &instance.node;
        return Some(format!("{are} healthy on {node}, but not registered in Consul yet: {}", truncate_quote(reason)));
    }
    let live_ms = app.policy_version(instance).map_or(0, |it| state.min_healthy_time_ms(&it.spec.policy));
    let has_lived = app.healthy_since(instance).is_some_and(|it| it.plus_ms(live_ms) <= now.max(state.moment()));
    (!has_lived).then(|| format!("{are} healthy, and must stay healthy for {}", seconds(live_ms)))
}

fn seconds(ms: u64) -> String {
    if ms.is_multiple_of(1000) { format!("{} s", ms / 1000) } else { format!("{ms} ms") }
}
