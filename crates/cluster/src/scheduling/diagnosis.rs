//! Names the mistake that makes an app fail, and decides whether waiting longer can help. Computed on demand; nothing
//! that is stored may depend on it.

use crate::scheduling::failing::{self, Symptom};
use crate::state::State;
use model::{App, ClosedPort, ClusterTime, Failure, Health, Instance, StartFailureCause, TerminationKind};
use std::net::SocketAddr;

/// How long a crash loop, an unreachable registry or a wrong port must last to count as certain.
const PERSISTENT_MS: u64 = 20_000;

/// How long a crash loop must last if the app fails to connect to something that may be starting.
const DEPENDENCY_MS: u64 = 90_000;

/// The number of consecutive failures that make a loop.
const LOOP_FAILURES: u32 = 3;

/// The most apps that are examined as possible dependencies.
const NEIGHBORS_MAX: usize = 100;

/// What runtimes and database clients log when a server is not up yet, in lower case.
const CONNECTION_ERRORS: &[&str] = &[
    "connect",
    "econnre",
    "enotfound",
    "eai_again",
    "name resolution",
    "not known",
    "no such host",
    "unknownhost",
    "bad address",
    "starting up",
    "not ready",
    "timed out",
    "unavailable",
];

/// What registries respond when an image does not exist or is private, in lower case.
const IMAGE_REJECTIONS: &[&str] = &[
    "not found",
    "manifest unknown",
    "does not exist",
    "denied",
    "unauthorized",
    "no basic auth",
    "invalid reference",
    "no matching manifest",
    "is not on this node",
];

/// Why an app fails.
#[derive(Clone, Debug)]
pub struct Diagnosis<'a> {
    /// The mistake.
    pub fault: Fault<'a>,
    /// Whether no instance of this version is expected to become healthy without a change.
    pub is_certain: bool,
}

/// A kind of mistake, with its evidence.
#[derive(Clone, Debug)]
pub enum Fault<'a> {
    /// The image cannot be pulled. `is_rejected` means that its registry responded.
    Image { failure: &'a Failure, is_rejected: bool },
    /// The command does not exist or cannot be executed.
    Command(&'a Failure),
    /// The container cannot start for another reason.
    Start(&'a Failure),
    /// The kernel kills the process at its memory limit.
    OutOfMemory(&'a Failure),
    /// The process exits.
    Exit(&'a Failure),
    /// The checked port is closed. The process listens on `instead`, which may be the number of its host port.
    Port { closed: ClosedPort, instead: Option<SocketAddr>, is_host_port: bool },
    /// A health check fails with this cause.
    Check(&'a str),
}

/// Diagnoses an app that is failing. Placement failures are left to [`super::explain`].
pub fn of<'a>(state: &'a State, app: &'a App, now: ClusterTime) -> Option<Diagnosis<'a>> {
    let last_failure = app.last_failure.as_deref().filter(|it| it.code.is_none() && state.node(&it.node).is_some());
    if app.is_job() && app.runs.as_ref().is_some_and(|it| it.has_failed()) {
        let failure = last_failure.filter(|it| it.version >= app.current.run)?;
        return Some(Diagnosis { fault: fault_of(app, failure)?, is_certain: true });
    }
    let (fault, is_certain) = match failing::symptom(state, app, now)? {
        Symptom::Unplaced => return None,
        Symptom::Checks(instance, cause) => {
            let fault = check_fault(app, cause, &instance.ports);
            let is_certain = match &fault {
                Fault::Port { instead: Some(address), .. } => has_settled_on(state, app, instance, *address, now),
                _ => false,
            };
            (fault, is_certain)
        }
        Symptom::Exits => {
            let fault = fault_of(app, last_failure?)?;
            // A job's own retry limit decides when it has failed.
            let is_bounded = app.is_job() && matches!(fault, Fault::Exit(_) | Fault::OutOfMemory(_));
            let is_certain = !is_bounded && keeps_failing(state, app, &fault, now);
            (fault, is_certain)
        }
    };
    Some(Diagnosis { fault, is_certain: is_certain && !has_stable_instance(state, app, now) })
}

/// Returns whether a failure means that the command does not exist or cannot be executed.
pub fn is_bad_command(failure: &Failure) -> bool {
    match failure.kind {
        TerminationKind::NotStarted => ["exec: \"", "exec format error"].iter().any(|it| failure.text.contains(it)),
        TerminationKind::Failed => {
            // The runtime logs this line if the kernel rejects the file or its interpreter.
            let is_rejection = |line: &str| {
                line.starts_with("exec ")
                    && (line.ends_with(": exec format error") || line.ends_with(": no such file or directory"))
            };
            let last_line = failure.evidence.as_ref().and_then(|it| it.lines.last());
            matches!(failure.exit_code, Some(126 | 127)) || last_line.is_some_and(|it| is_rejection(&it.text))
        }
        _ => false,
    }
}

fn fault_of<'a>(app: &App, failure: &'a Failure) -> Option<Fault<'a>> {
    Some(match failure.kind {
        _ if is_bad_command(failure) => Fault::Command(failure),
        TerminationKind::NotStarted if StartFailureCause::of(&failure.text) == StartFailureCause::Image => {
            Fault::Image { failure, is_rejected: mentions(&failure.text, IMAGE_REJECTIONS) }
        }
        TerminationKind::NotStarted => Fault::Start(failure),
        TerminationKind::OutOfMemory => Fault::OutOfMemory(failure),
        TerminationKind::Failed | TerminationKind::Finished => Fault::Exit(failure),
        TerminationKind::Unhealthy => {
            check_fault(app, failure.text.split_once("Reason: ").map_or(&failure.text, |it| it.1), &[])
        }
        TerminationKind::Killed | TerminationKind::Vanished => return None,
    })
}

fn check_fault<'a>(app: &App, cause: &'a str, host_ports: &[u16]) -> Fault<'a> {
    let Some(closed) = ClosedPort::find_in(cause) else { return Fault::Check(cause) };
    let instead = failing::misplaced_listener(&app.target_version().unwrap_or(&app.current).spec.run, &closed);
    Fault::Port { closed, instead, is_host_port: instead.is_some_and(|it| host_ports.contains(&it.port())) }
}

/// Returns whether an instance that listens at the wrong address has had the time to open the right one.
fn has_settled_on(state: &State, app: &App, instance: &Instance, address: SocketAddr, now: ClusterTime) -> bool {
    if matches!(instance.health, Health::Unhealthy | Health::Failed) {
        return true;
    }
    // During the grace period, an agent reports a failure only when its cause changes.
    let changed_at = instance.checks.iter().filter_map(|it| it.last_failure).max().or(instance.started_at);
    let unchanged_ms = changed_at.map_or(0, |it| state.clock(now).since_ms(it));
    // A database listens on loopback while it initializes its volume.
    let may_be_initializing = app.current.spec.is_resident() && address.ip().is_loopback();
    !may_be_initializing && unchanged_ms >= PERSISTENT_MS.max(failing::startup_allowance_ms(state, app))
}

/// Returns whether instances have failed often and long enough to rule out a transient cause.
fn keeps_failing(state: &State, app: &App, fault: &Fault<'_>, now: ClusterTime) -> bool {
    let streak = app.status_history.failing(now);
    let pulls = app.target_pulls().into_iter().flat_map(|it| it.values()).filter(|it| it.error(now).is_some());
    let failed_pulls = pulls.map(|it| it.failures).max().unwrap_or(0);
    let is_repeated = streak.is_some_and(|it| it.again);
    let is_loop = is_repeated && app.backoff.failures >= LOOP_FAILURES;
    let deployment = app.deployment.and_then(|it| state.deployment(it));
    // Progress of another app may be what this one was waiting for.
    let began = streak.map(|it| deployment.map_or(it.moment, |deployment| deployment.progress_at.max(it.moment)));
    let lasted_ms = began.map_or(0, |it| app.backoff.failed_at.since_ms(it));
    match fault {
        Fault::Image { is_rejected: true, .. } => is_repeated || failed_pulls >= 2,
        // The fifth pull follows the first by 15 s.
        Fault::Image { .. } => (is_loop && lasted_ms >= PERSISTENT_MS) || failed_pulls >= 5,
        Fault::Command(_) => is_repeated,
        Fault::OutOfMemory(_) => is_loop,
        Fault::Exit(failure) => {
            // The log lines arrive shortly after the failure.
            let may_need_server = failure
                .evidence
                .as_ref()
                .is_none_or(|it| it.lines.iter().any(|line| mentions(&line.text, CONNECTION_ERRORS)));
            let needed_ms = if may_need_server { DEPENDENCY_MS } else { PERSISTENT_MS };
            is_loop && lasted_ms >= needed_ms && !has_starting_neighbor(state, app, now)
        }
        Fault::Port { instead, .. } => instead.is_some(),
        Fault::Start(_) | Fault::Check(_) => false,
    }
}

/// Returns whether another app of the same deployment is starting and not failing.
fn has_starting_neighbor(state: &State, app: &App, now: ClusterTime) -> bool {
    let Some(deployment) = app.deployment.and_then(|it| state.deployment(it)) else { return false };
    let open = deployment.changes.iter().filter(|(id, it)| !it.settled && it.step == deployment.step && **id != app.id);
    let mut others = open.take(NEIGHBORS_MAX).filter_map(|(id, _)| state.live_app(id));
    others.any(|other| failing::symptom(state, other, now).is_none())
}

/// Returns whether an instance of the target version works. One without checks must have outlived the failed ones.
fn has_stable_instance(state: &State, app: &App, now: ClusterTime) -> bool {
    let calm_ms = app.status_history.failing(now).map_or(0, |it| it.calm_ms());
    let mut current = state.instances_of(app).filter(|it| it.is_desired() && app.is_current(it));
    current.any(|it| app.healthy_since(it).is_some_and(|since| app.has_checks() || now.since_ms(since) >= calm_ms))
}

fn mentions(text: &str, phrases: &[&str]) -> bool {
    let text = text.to_ascii_lowercase();
    phrases.iter().any(|it| text.contains(it))
}
