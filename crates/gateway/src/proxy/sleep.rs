//! Apps that can sleep: tracks their use, and holds the calls that find them asleep.

use super::balance::{App, Backend, Place};
use super::call::{Call, Caller, Failure, Hop, NotAwake};
use super::load::Lease;
use super::signal::now_ms;
use http::header::{ACCEPT, USER_AGENT};
use http::request::Parts;
use http::{HeaderName, Method};
use model::SleepPhase;
use model::gateway::{Sleeper, Usage, WakeProblem};
use std::sync::Arc;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::time::Duration;
use tokio::sync::Notify;

/// How many calls may be held for one app, separately for external and internal ones.
const HELD_PER_APP_MAX: usize = 1_000;
/// How many calls may be held in total.
const HELD_MAX: usize = 10_000;
/// How long a call waits for a leader, which covers an election.
const LEADER_WAIT_MS: u64 = 5_000;
/// With a known problem, a call is held for this fraction of the timeout. A second start often succeeds.
const PROBLEM_DIVISOR: u64 = 6;
/// How often a held call checks for the leader.
const RECHECK_MS: u64 = 1_000;

/// Parts of the `User-Agent` of load balancers' health checks and of uptime monitors.
const PROBE_AGENTS: [&str; 10] = [
    "ELB-HealthChecker",
    "GoogleHC",
    "kube-probe",
    "Consul Health Check",
    "Envoy/HC",
    "Amazon-Route53-Health-Check",
    "Blackbox",
    "UptimeRobot",
    "Uptime-Kuma",
    "Pingdom",
];

/// An app that can sleep.
pub(crate) struct Sleep {
    entry: Arc<Sleeper>,
    uses: Arc<Uses>,
}

/// What all sleeping apps share.
pub(crate) struct Waker {
    /// Notified when the leader must hear of a held call.
    pub(crate) demand: Notify,
    /// When the gateway lost the leader, or 0 while it has one.
    leader_lost_ms: AtomicU64,
    held: AtomicUsize,
}

/// A call's place in the queue of a sleeping app.
pub(crate) struct Held<'a> {
    waker: &'a Waker,
    uses: Arc<Uses>,
    is_internal: bool,
}

#[derive(Default)]
struct Uses {
    external: Use,
    internal: Use,
}

#[derive(Default)]
struct Use {
    /// When a call last began or was seen in progress, or 0.
    last_ms: AtomicU64,
    held: AtomicUsize,
}

impl Sleep {
    /// Returns the state for a new table entry, which continues the `previous` one.
    pub(crate) fn new(entry: &Arc<Sleeper>, previous: Option<&Self>) -> Self {
        Self { entry: Arc::clone(entry), uses: previous.map(|it| Arc::clone(&it.uses)).unwrap_or_default() }
    }

    pub(crate) fn is_awake(&self) -> bool {
        self.entry.phase.is_none()
    }

    /// Returns whether a request only checks the app's health. A browser that opens the same path does not.
    pub(crate) fn is_probe(&self, head: &Parts) -> bool {
        let header = |name: HeaderName| head.headers.get(name).and_then(|it| it.to_str().ok()).unwrap_or_default();
        let has_path = || self.entry.probe_paths.iter().any(|it| it == head.uri.path());
        let agent = header(USER_AGENT);
        (head.method == Method::GET || head.method == Method::HEAD)
            && ((has_path() && !header(ACCEPT).contains("text/html"))
                || PROBE_AGENTS.iter().any(|it| agent.contains(it)))
    }

    /// Counts a call as use of the app. Returns `None` if it must wait, because the instance is about to stop.
    pub(crate) fn admit(&self, call: &Call, backend: &Backend, lease: Lease) -> Option<Lease> {
        if call.hop != Hop::First {
            return Some(lease);
        }
        let is_internal = self.is_internal(call);
        let is_draining =
            backend.load.draining.is_set() || matches!(backend.place, Place::Local { is_draining: true, .. });
        match self.entry.phase {
            // The requests that the environment is finishing still need their database.
            Some(SleepPhase::Asleep) if !is_internal || is_draining => return None,
            Some(SleepPhase::Waking) if is_draining => return None,
            _ => {}
        }
        if call.is_probe {
            return Some(lease.into_probe());
        }
        self.uses.of(is_internal).last_ms.store(now_ms(), Relaxed);
        Some(if is_internal { lease } else { lease.into_external() })
    }

    /// Takes a place in the queue, and has the leader wake the app.
    pub(crate) fn hold<'a>(&self, waker: &'a Waker, call: &Call) -> Result<Held<'a>, Failure> {
        if call.is_probe {
            return Err(Failure::NotAwake(NotAwake::Probe));
        }
        let is_internal = self.is_internal(call);
        let own = self.uses.of(is_internal);
        let (for_app, in_total) = (own.held.fetch_add(1, SeqCst), waker.held.fetch_add(1, SeqCst));
        let held = Held { waker, uses: Arc::clone(&self.uses), is_internal };
        own.last_ms.store(now_ms(), SeqCst);
        if for_app == 0 {
            waker.demand.notify_one();
        }
        if for_app < HELD_PER_APP_MAX && in_total < HELD_MAX {
            Ok(held)
        } else {
            Err(Failure::NotAwake(NotAwake::QueueFull))
        }
    }

    /// Returns when a call that has been held since `since_ms` must look again, or why it must give up.
    pub(crate) fn wait_until(&self, waker: &Waker, since_ms: u64, timeout: Duration) -> Result<u64, Failure> {
        let (now, timeout_ms, lost_ms) = (now_ms(), timeout.as_millis() as u64, waker.leader_lost_ms.load(Relaxed));
        let (deadline, reason) = match self.entry.problem {
            // Instances that are already starting need no leader.
            _ if lost_ms != 0 && self.entry.phase == Some(SleepPhase::Asleep) => {
                ((lost_ms + LEADER_WAIT_MS).min(since_ms + timeout_ms), NotAwake::NoLeader)
            }
            _ if lost_ms != 0 => (since_ms + timeout_ms, NotAwake::NoLeader),
            Some(WakeProblem::NoCapacity) => (since_ms + timeout_ms / PROBLEM_DIVISOR, NotAwake::NoCapacity),
            Some(WakeProblem::Failing) => (since_ms + timeout_ms / PROBLEM_DIVISOR, NotAwake::Failing),
            None => (since_ms + timeout_ms, NotAwake::TimedOut),
        };
        if now < deadline { Ok(deadline.min(now + RECHECK_MS)) } else { Err(Failure::NotAwake(reason)) }
    }

    /// Counts traffic that another process has served, and has the leader wake the app if it is asleep.
    pub(crate) fn record_use(&self, waker: &Waker, has_route: bool) {
        let is_asleep = self.entry.phase == Some(SleepPhase::Asleep);
        // The caller is unknown, and may be a neighbor that is stopping.
        let is_internal = is_asleep && !has_route && self.entry.environment.is_some();
        self.uses.of(is_internal).last_ms.store(now_ms(), SeqCst);
        if is_asleep {
            waker.demand.notify_one();
        }
    }

    /// Adds the app to `usage` if it has been used since `since_ms`.
    pub(crate) fn report(&self, app: &App, since_ms: u64, usage: &mut Usage) {
        let loads = || app.backends.iter().map(|it| &it.load);
        let was_used = |own: &Use, is_open: bool| {
            if is_open || own.held.load(SeqCst) > 0 {
                own.last_ms.store(now_ms(), SeqCst);
            }
            own.last_ms.load(SeqCst) >= since_ms.max(1)
        };
        if was_used(&self.uses.external, loads().any(|it| it.has_external())) {
            usage.external.insert(app.id.clone());
        } else if was_used(&self.uses.internal, loads().any(|it| it.is_used())) {
            usage.internal.insert(app.id.clone());
        }
    }

    fn is_internal(&self, call: &Call) -> bool {
        let Caller::Service(Some(caller)) = &call.caller else { return false };
        self.entry.environment.as_ref().is_some_and(|it| it.contains(caller.as_str()))
    }
}

impl Waker {
    pub(crate) fn new() -> Self {
        Self { demand: Notify::new(), leader_lost_ms: now_ms().into(), held: AtomicUsize::new(0) }
    }

    pub(crate) fn has_leader(&self) -> bool {
        self.leader_lost_ms.load(Relaxed) == 0
    }

    pub(crate) fn set_leader(&self, has_leader: bool) {
        self.leader_lost_ms.store(if has_leader { 0 } else { now_ms() }, Relaxed);
    }
}

impl Uses {
    const fn of(&self, is_internal: bool) -> &Use {
        if is_internal { &self.internal } else { &self.external }
    }
}

impl Drop for Held<'_> {
    fn drop(&mut self) {
        self.uses.of(self.is_internal).held.fetch_sub(1, SeqCst);
        self.waker.held.fetch_sub(1, SeqCst);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proxy::call::Port;

    #[test]
    fn queue_is_bounded_and_a_call_that_leaves_frees_its_place() {
        let (sleep, waker) = (Sleep::new(&Arc::default(), None), Waker::new());
        let (port, caller, hop) = (Port::Declared(0), Caller::Public, Hop::First);
        let call = Call { port, caller, prefer: None, hop, is_tcp: false, is_probe: false };
        let mut held: Vec<_> = (0..HELD_PER_APP_MAX).map(|_| sleep.hold(&waker, &call).unwrap()).collect();
        assert_eq!(sleep.hold(&waker, &call).err(), Some(Failure::NotAwake(NotAwake::QueueFull)));
        held.pop();
        assert!(sleep.hold(&waker, &call).is_ok());
        held.clear();
        assert_eq!(waker.held.load(SeqCst), 0);
    }
}
