//! Finds the instances to try for one call, one after another, and waits briefly when there is none.

use crate::proxy::balance::{App, Backend, Choice};
use crate::proxy::call::{Call, Failure, Hop, Port};
use crate::proxy::canary::Probe;
use crate::proxy::load::Lease;
use crate::proxy::shared::Shared;
use crate::proxy::signal::{instant, now_ms};
use crate::proxy::view::{Target, View};
use model::gateway::Route;
use std::borrow::Cow;
use std::sync::Arc;

/// The pause before instances that have failed are tried again.
const PAUSE_MS: u64 = 100;
/// How long after the first failure further instances are tried, when each takes long to fail.
const RETRY_MS: u64 = 10_000;
/// How long a connection to a replicated service waits for a primary, which covers a failover.
const FAILOVER_WAIT_MS: u64 = 15_000;
/// How often a request may reach apps without a response. It may be the request that crashes them.
const SENT_MAX: u32 = 3;
/// How often a request is repeated at once because its connection was closing.
const RECONNECTS_MAX: u32 = 4;

/// The progress of one call.
pub(super) struct Search<'a> {
    shared: &'a Shared,
    target: &'a Target,
    pub(super) call: Cow<'a, Call>,
    pub(super) app: Cow<'a, Arc<App>>,
    tried: Vec<u64>,
    sent: u32,
    reconnects: u32,
    /// When the first attempt failed or found no instance.
    since_ms: Option<u64>,
    failure: Failure,
    /// The call has waited for its app to wake.
    was_held: bool,
}

impl<'a> Search<'a> {
    pub(super) fn new(shared: &'a Shared, target: &'a Target, call: &'a Call) -> Self {
        let (app, call, failure) = (Cow::Borrowed(&target.app), Cow::Borrowed(call), Failure::NoInstance);
        Self {
            shared,
            target,
            call,
            app,
            tried: Vec::new(),
            sent: 0,
            reconnects: 0,
            since_ms: None,
            failure,
            was_held: false,
        }
    }

    /// Returns the next instance to try, or the failure to report.
    pub(super) async fn next(&mut self) -> Result<(Choice, Lease), Failure> {
        if self.since_ms.is_none()
            && let Some(found) = self.lease()
        {
            return Ok(found);
        }
        Box::pin(self.look_again()).await
    }

    pub(super) fn backend(&self, choice: Choice) -> &Backend {
        &self.app.backends[choice.index]
    }

    /// Starts `probe` if this attempt counts towards the verdict on a canary release.
    pub(super) fn measure(&self, choice: Choice, probe: &Probe) {
        if choice.is_assigned
            && self.since_ms.is_none()
            && let Some(weights) = &self.app.weights
        {
            probe.start(&weights.counters, self.backend(choice).version);
        }
    }

    /// Records a failed attempt. Returns the failure if the call must not be tried again.
    pub(super) fn record(&mut self, choice: Choice, failure: Failure, is_idempotent: bool) -> Result<(), Failure> {
        let Backend { load, key, .. } = &self.app.backends[choice.index];
        let is_ejected = match failure {
            Failure::NoInstance | Failure::Unreachable | Failure::Handshake => load.eject(self.call.port),
            Failure::Broken | Failure::Malformed(_) => load.record_broken(self.call.port),
            _ => false,
        };
        self.shared.metrics.ejections.inc_by(is_ejected.into());
        self.reconnects += 1;
        if !matches!(failure, Failure::Stale | Failure::Unprocessed) || self.reconnects > RECONNECTS_MAX {
            self.tried.push(*key);
        }
        self.sent += u32::from(!failure.is_unsent());
        self.since_ms.get_or_insert_with(now_ms);
        // Once an app may have the request, a later refusal must not be reported as if none had.
        if self.failure.is_unsent() {
            self.failure = failure;
        }
        // The first gateway counts the attempts, so the second only replaces a stale connection.
        let may_repeat =
            is_idempotent && self.sent < SENT_MAX && (self.call.hop == Hop::First || failure == Failure::Stale);
        // During a canary release, the first gateway must see each fault in order to count it.
        let must_report = self.app.weights.is_some()
            && self.call.hop == Hop::Second { is_last_resort: false }
            && failure.is_fault_of_instance();
        if (failure.is_unsent() || may_repeat) && !must_report { Ok(()) } else { Err(failure) }
    }

    /// Returns the failure to report if the search ends here.
    pub(super) const fn failure(&self) -> Failure {
        self.failure
    }

    fn lease(&self) -> Option<(Choice, Lease)> {
        loop {
            // A lease fails only if the instance has just drained, and then it is not chosen again.
            let choice = self.app.choose(&self.call, &self.tried)?;
            if let Some(lease) = self.backend(choice).load.lease() {
                let Some(sleep) = &self.app.sleep else { return Some((choice, lease)) };
                return Some((choice, sleep.admit(&self.call, self.backend(choice), lease)?));
            }
        }
    }

    /// Takes the app from the current view, following a route that has moved to another app. Returns whether it exists.
    fn refresh(&mut self, view: &View) -> bool {
        let successor = view.successor(self.target);
        let Some(target) = successor.or_else(|| view.service(self.app.id.as_str())) else { return false };
        match &target.route {
            Some(Route::Http(route)) => self.call.to_mut().port = Port::Declared(route.port),
            Some(Route::Tcp(route)) => self.call.to_mut().port = Port::Declared(route.port),
            None => {}
        }
        self.app = Cow::Owned(Arc::clone(&target.app));
        true
    }

    async fn look_again(&mut self) -> Result<(Choice, Lease), Failure> {
        let shared = self.shared;
        let is_retry = self.since_ms.is_some();
        let since_ms = *self.since_ms.get_or_insert_with(now_ms);
        let mut held = None;
        while now_ms() < self.wait_until(since_ms) + RETRY_MS {
            let changed = shared.view_changed.notified();
            if !self.refresh(&shared.view.load()) {
                break;
            }
            if let Some(found) = self.lease() {
                shared.metrics.retries.inc_by(is_retry.into());
                return Ok(found);
            }
            let wait_until = match &self.app.sleep {
                _ if self.call.hop != Hop::First => break,
                Some(sleep) if !sleep.is_awake() => {
                    if held.is_none() {
                        held = Some(sleep.hold(&shared.waker, &self.call)?);
                    }
                    self.was_held = true;
                    sleep.wait_until(&shared.waker, since_ms, shared.config.limits.wake_timeout)?
                }
                _ if now_ms() >= self.wait_until(since_ms) => break,
                _ => self.wait_until(since_ms),
            };
            let until = if self.tried.is_empty() { wait_until } else { wait_until.min(now_ms() + PAUSE_MS) };
            if tokio::time::timeout_at(instant(until), changed).await.is_err() {
                self.tried.clear();
            }
        }
        Err(self.failure)
    }

    /// Returns until when the call waits for an instance. A woken one without health checks may not listen yet.
    fn wait_until(&self, since_ms: u64) -> u64 {
        let limits = &self.shared.config.limits;
        let wait = if self.was_held && self.app.sleep.is_some() { limits.wake_timeout } else { limits.endpoint_wait };
        let wait_ms = wait.as_millis() as u64;
        since_ms + if self.app.epoch.is_some() { wait_ms.max(FAILOVER_WAIT_MS) } else { wait_ms }
    }
}
