//! Keeps the addresses of the working edges in DNS: the I/O shell around [`cluster::edge_dns`].

mod cloudflare;
mod failure;
mod provider;

pub use failure::Failure;

use crate::runner::{RunsOn, Task};
use cluster::edge_dns::{self, Addresses, EdgeTracker, Targets};
use cluster::{ClusterTime, Command, DefaultsChange, EdgeDnsChange, EdgeDnsProvider, Plaintext, Principal, State};
use control::{ControlPlane, Freshness};
use provider::Provider;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// How often unchanged records are read again, in case someone else has changed them.
const RECHECK_MS: u64 = 60_000;

/// The pause after a failure. It stays far below Cloudflare's limit of 1,200 requests in five minutes.
const RETRY_MS: u64 = 10_000;

/// This server's means of changing the records, and the result of its last attempt. Clones share that.
#[derive(Clone, Debug, Default)]
pub struct EdgeRecords {
    hook: Option<acme::Hook>,
    failure: Arc<Mutex<Option<(Zone, Failure)>>>,
}

/// Which records to change, and how.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Zone {
    provider: EdgeDnsProvider,
    names: Vec<String>,
}

pub struct EdgeDnsTask {
    control: Arc<dyn ControlPlane>,
    records: EdgeRecords,
    tracker: EdgeTracker,
    last: Option<Attempt>,
}

struct Attempt {
    zone: Zone,
    targets: Targets,
    /// When to repeat it even if nothing has changed.
    repeat_at: Option<ClusterTime>,
}

impl EdgeRecords {
    /// Uses the hook of this server's ACME client, if it has one.
    pub fn new(acme: Option<&acme::Client>) -> Self {
        let hook = match acme.and_then(|client| client.config().dns.as_ref()).map(|dns| &dns.provider) {
            Some(acme::DnsProvider::Hook(hook)) => Some(hook.clone()),
            Some(acme::DnsProvider::Rfc2136(_)) | None => None,
        };
        Self { hook, failure: Arc::default() }
    }

    /// Returns why the last attempt with the current settings failed, if it did.
    pub fn error(&self, state: &State) -> Option<String> {
        let (zone, failure) = self.lock().clone()?;
        (Some(zone) == Zone::of(state)).then(|| failure.to_string())
    }

    /// Tests a provider and its credentials without changing a record.
    ///
    /// # Errors
    /// Returns the first failure.
    pub async fn test(
        &self,
        provider: &EdgeDnsProvider,
        secret: Option<&Plaintext>,
        names: &[String],
    ) -> Result<(), Failure> {
        let provider = Provider::new(provider, secret, self.hook.as_ref())?;
        for name in names {
            provider.test(name).await?;
        }
        Ok(())
    }

    fn record(&self, zone: &Zone, failure: Option<Failure>) {
        let new = failure.map(|failure| (zone.clone(), failure));
        let mut last = self.lock();
        if let Some((_, error)) = new.as_ref().filter(|_| *last != new) {
            tracing::warn!(%error, "cannot update the edges' DNS records");
        }
        *last = new;
    }

    fn lock(&self) -> MutexGuard<'_, Option<(Zone, Failure)>> {
        self.failure.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Zone {
    fn of(state: &State) -> Option<Self> {
        let defaults = state.node_defaults();
        Some(Self { provider: defaults.edge_dns.provider.clone()?, names: edge_dns::names(state, defaults) })
    }
}

impl EdgeDnsTask {
    pub fn new(control: Arc<dyn ControlPlane>, records: EdgeRecords) -> Self {
        Self { control, records, tracker: EdgeTracker::default(), last: None }
    }

    /// Updates every name, even after one has failed. Returns the first failure.
    async fn apply(&self, zone: &Zone, secret: Option<Plaintext>, targets: &Targets) -> Result<(), Failure> {
        let provider = Provider::new(&zone.provider, secret.as_ref(), self.records.hook.as_ref())?;
        let mut result = Ok(());
        for name in &zone.names {
            result = result.and(provider.update(name, targets).await);
        }
        result
    }

    /// Returns whether the state now has these managed addresses.
    async fn store(&self, stored: &Addresses, managed: &Addresses) -> bool {
        if stored == managed {
            return true;
        }
        let change = DefaultsChange { edge_dns: vec![EdgeDnsChange::Managed(managed.clone())], ..Default::default() };
        let result =
            self.control.submit(Principal::Leader, Command::SetNodeDefaults { change: Box::new(change) }).await;
        result.inspect_err(|error| tracing::debug!(%error, "cannot store the edges' addresses")).is_ok()
    }
}

impl Task for EdgeDnsTask {
    const RUNS_ON: RunsOn = RunsOn::Leader;
    const INTERVAL: Duration = Duration::from_secs(1);

    async fn run(&mut self) {
        let Ok(state) = self.control.view(Freshness::Local).await else { return };
        // A restored state may not know the edges that serve now.
        let Some(zone) = Zone::of(&state).filter(|_| !state.is_restoring()) else { return self.reset() };
        let (connected, now) = (self.control.gateway_activity().connected.into_keys().collect(), self.control.moment());
        let targets = self.tracker.targets(&state, &connected, now);
        let settings = state.node_defaults().edge_dns.clone();
        drop(state);
        let is_done = |last: &Attempt| {
            last.zone == zone && last.targets == targets && last.repeat_at.is_none_or(|time| now < time)
        };
        if self.last.as_ref().is_some_and(is_done) {
            return;
        }
        // A leader that is cut off sees most edges as dead. A linearizable read needs a majority.
        if !self
            .control
            .view(Freshness::Linearizable)
            .await
            .is_ok_and(|state| state.node_defaults().edge_dns == settings)
        {
            return;
        }
        // Edges must leave DNS even while the log accepts no entries.
        let known = targets.managed(false);
        let is_stored = self.store(&settings.managed, &known).await;
        let secret = settings.secret().and_then(|sealed| self.control.decrypt_dns_secret(sealed));
        let result = Box::pin(self.apply(&zone, secret, &targets)).await;
        let is_complete = result.is_ok() && is_stored && self.store(&known, &targets.managed(true)).await;
        self.records.record(&zone, result.err());
        // A hook cannot list records, so repeating it would only repeat its changes.
        let recheck_ms = (zone.provider != EdgeDnsProvider::Hook).then_some(RECHECK_MS);
        let pause_ms = if is_complete { recheck_ms } else { Some(RETRY_MS) };
        self.last = Some(Attempt { zone, targets, repeat_at: pause_ms.map(|ms| self.control.moment().plus_ms(ms)) });
    }

    fn reset(&mut self) {
        (self.tracker, self.last) = (EdgeTracker::default(), None);
        *self.records.lock() = None;
    }
}
