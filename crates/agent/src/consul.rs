//! Keeps the node's Consul agent in sync with its healthy instances. [`model::catalog`] decides what to register, and
//! `docs/how-to/consul.md` describes the rules.
//!
//! Nothing blocks on Consul: failed updates are retried with backoff. In the steady state Consul is polled but not
//! written.

use crate::metrics::Metrics;
use agent_core::Input;
use link::causes::with_causes;
use model::catalog::{DesiredServices, META_REWRITE, Owner, Service, ServiceDiff, Writer, diff, other_writers};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep_until};

/// The resync interval, within which outside changes to our registrations are repaired.
const RESYNC_INTERVAL: Duration = Duration::from_secs(15);

/// The first retry delay. It doubles up to [`RETRY_DELAY_MAX`].
const RETRY_DELAY: Duration = Duration::from_millis(250);

/// The longest retry delay, which bounds how long a recovery goes unnoticed.
const RETRY_DELAY_MAX: Duration = Duration::from_secs(5);

/// After this many failed writes, Consul is assumed to be down and the rest wait for the next attempt.
const MAX_FAILURES: usize = 3;

/// The burst size and sustained rate of writes, so that the agent cannot overload Consul.
const WRITES_BURST: f64 = 100.0;
const WRITES_PER_SECOND: f64 = 50.0;

/// A failed Consul request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Error(String);

impl Error {
    /// Creates an error with this message.
    pub fn new(message: impl Into<String>) -> Self {
        Self(message.into())
    }
}

/// The Consul operations that the agent uses. Implemented by [`Consul`] and by test fakes.
pub trait Registry: Send + Sync + 'static {
    /// Lists all services of the Consul agent, including those that others registered.
    fn list(&self) -> impl Future<Output = Result<Vec<Service>, Error>> + Send;
    /// Lists this node's services in the Consul servers' catalog. Returns `None` if the catalog is not visible.
    fn catalog(&self) -> impl Future<Output = Result<Option<Vec<Service>>, Error>> + Send;
    /// Creates or replaces a registration.
    fn register(&self, service: &Service) -> impl Future<Output = Result<(), Error>> + Send;
    /// Deletes a registration. Succeeds if it does not exist.
    fn deregister(&self, id: &str) -> impl Future<Output = Result<(), Error>> + Send;
}

/// The desired registrations at one point in time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncRequest {
    /// Increases with each request.
    pub revision: u64,
    /// The assignment generation that it is based on.
    pub generation: u64,
    /// The owner of the registrations.
    pub owner: Owner,
    /// The services to register.
    pub desired: DesiredServices,
}

/// Keeps the registry in sync with the latest request until the channel closes. Reports each success or failure.
pub(crate) async fn sync_loop<R: Registry>(
    registry: R,
    mut orders: watch::Receiver<Option<SyncRequest>>,
    responses: mpsc::UnboundedSender<Input>,
    metrics: Metrics,
) {
    let mut tokens = TokenBucket::new();
    let mut failures = 0u32;
    let mut written = BTreeSet::new();
    loop {
        let order = orders.borrow_and_update().clone();
        let mut next = Instant::now() + RESYNC_INTERVAL;
        if let Some(order) = order {
            let reconciled = match list_services(&registry, &metrics).await {
                Ok(registered) => {
                    let writers: BTreeSet<Writer> = other_writers(&registered, &order.owner);
                    if written != writers {
                        written.clone_from(&writers);
                        let _ = responses.send(Input::ConsulWriters { writers });
                    }
                    reconcile(&registry, &registered, &order, &mut tokens, &orders, &metrics).await
                }
                Err(error) => Err(error),
            };
            match reconciled {
                Ok(true) => {
                    if failures > 0 {
                        tracing::info!("Consul is available again");
                    }
                    failures = 0;
                    let _ = responses.send(Input::Published { revision: order.revision });
                }
                // Superseded by a newer request.
                Ok(false) => continue,
                Err(error) => {
                    if failures == 0 {
                        tracing::warn!(%error, "cannot update Consul; retrying");
                    }
                    let _ = responses.send(Input::PublishFailed { reason: error.to_string() });
                    next = Instant::now() + RETRY_DELAY.saturating_mul(1 << failures.min(10)).min(RETRY_DELAY_MAX);
                    failures = failures.saturating_add(1);
                }
            }
        }
        tokio::select! {
            changed = orders.changed() => if changed.is_err() { return },
            () = sleep_until(next) => {}
        }
    }
}

async fn list_services<R: Registry>(registry: &R, metrics: &Metrics) -> Result<Vec<Service>, Error> {
    let registered = registry.list().await;
    metrics.consul("list", registered.is_ok());
    registered
}

/// Updates the registry and verifies the result in the catalog. Returns `false` if a newer request arrived.
///
/// A Consul agent accepts a registration even when it cannot sync it, as when its servers have no leader or confuse it
/// with an earlier node of the same name. Rewriting the missing entries triggers another sync.
async fn reconcile<R: Registry>(
    registry: &R,
    registered: &[Service],
    order: &SyncRequest,
    tokens: &mut TokenBucket,
    orders: &watch::Receiver<Option<SyncRequest>>,
    metrics: &Metrics,
) -> Result<bool, Error> {
    // Leave entries from a newer writer alone, even if they are not in the catalog yet.
    let SyncRequest { desired, owner, generation, .. } = order;
    let is_newer = |it: &&Service| it.rev() > if it.is_owned_by(owner) { *generation } else { desired.gone.as_of };
    let newer: BTreeSet<&str> = registered.iter().filter(is_newer).map(|it| it.id.as_str()).collect();
    let mut difference = diff(desired, registered, owner, *generation);
    for _ in 0..2 {
        if !write(registry, &difference, tokens, orders, metrics).await? {
            return Ok(false);
        }
        let known = registry.catalog().await;
        metrics.consul("catalog", known.is_ok());
        // Without catalog access, trust the Consul agent.
        let Some(known) = known? else { return Ok(true) };
        difference = diff(desired, &known, owner, *generation);
        difference.register.retain(|it| !newer.contains(it.id.as_str()));
        difference.deregister.retain(|it| !newer.contains(it.as_str()));
        if difference.is_empty() {
            return Ok(true);
        }
        // A Consul agent syncs a deletion only for an entry that it has, so register the entry again first.
        let forgotten = known.into_iter().filter(|it| difference.deregister.contains(&it.id));
        difference.register.extend(forgotten);
        for it in &mut difference.register {
            it.meta.insert(META_REWRITE.to_owned(), tokens.written.to_string());
        }
    }
    let ServiceDiff { register, deregister } = difference;
    let (what, names) = if deregister.is_empty() {
        ("do not list", register.iter().map(|it| it.id.as_str()).collect())
    } else {
        ("still list", deregister.iter().map(String::as_str).collect::<Vec<_>>())
    };
    let (n, first) = (names.len(), names.first().copied().unwrap_or_default());
    Err(Error::new(format!(
        "the Consul agent accepted the update, but the Consul servers {what} {first}{}; see the Consul agent's log",
        if n > 1 { format!(" and {} more", n - 1) } else { String::new() },
    )))
}

/// Applies the difference. Returns `false` if a newer request arrived. One rejected entry does not block the others.
async fn write<R: Registry>(
    registry: &R,
    difference: &ServiceDiff,
    tokens: &mut TokenBucket,
    orders: &watch::Receiver<Option<SyncRequest>>,
    metrics: &Metrics,
) -> Result<bool, Error> {
    let register = difference.register.iter().map(Write::Register);
    let deregister = difference.deregister.iter().map(|it| Write::Deregister(it));
    let mut errors = Vec::new();
    for write in register.chain(deregister) {
        if orders.has_changed().unwrap_or(false) {
            return Ok(false);
        }
        tokens.take().await;
        let result = match write {
            Write::Register(service) => registry.register(service).await,
            Write::Deregister(id) => registry.deregister(id).await,
        };
        write.record(&result, metrics);
        errors.extend(result.err());
        if errors.len() >= MAX_FAILURES {
            break;
        }
    }
    errors.into_iter().next().map_or(Ok(true), Err)
}

#[derive(Clone, Copy)]
enum Write<'a> {
    Register(&'a Service),
    Deregister(&'a str),
}

impl Write<'_> {
    fn record(self, result: &Result<(), Error>, metrics: &Metrics) {
        let operation = match self {
            Self::Register(_) => "register",
            Self::Deregister(_) => "deregister",
        };
        metrics.consul(operation, result.is_ok());
        match (self, result) {
            (Self::Register(it), Ok(())) => {
                tracing::info!(id = it.id, name = it.name, port = it.port, "registered with Consul");
            }
            (Self::Deregister(id), Ok(())) => tracing::info!(id, "deregistered from Consul"),
            (Self::Register(Service { id, .. }), Err(error)) => tracing::debug!(id, %error, "could not register"),
            (Self::Deregister(id), Err(error)) => tracing::debug!(id, %error, "could not deregister"),
        }
    }
}

/// A token bucket that limits the write rate.
struct TokenBucket {
    left: f64,
    /// Total tokens taken.
    written: u64,
    filled: Instant,
}

impl TokenBucket {
    fn new() -> Self {
        Self { left: WRITES_BURST, written: 0, filled: Instant::now() }
    }

    /// Waits until the next write is allowed.
    async fn take(&mut self) {
        let now = Instant::now();
        let gained = now.duration_since(self.filled).as_secs_f64() * WRITES_PER_SECOND;
        self.left = (self.left + gained).min(WRITES_BURST) - 1.0;
        self.filled = now;
        self.written += 1;
        if self.left < 0.0 {
            tokio::time::sleep(Duration::from_secs_f64(-self.left / WRITES_PER_SECOND)).await;
        }
    }
}

/// A client for a real Consul agent.
pub struct Consul(consul_agent::Client);

impl Consul {
    /// Creates a client without connecting.
    ///
    /// # Errors
    /// Fails if the CA file is unusable.
    pub fn new(config: &consul_agent::Config) -> Result<Self, Error> {
        Ok(Self(consul_agent::Client::new(config)?))
    }
}

impl Registry for Consul {
    async fn list(&self) -> Result<Vec<Service>, Error> {
        Ok(self.0.services().await?.into_iter().map(|(id, it)| service(id, it)).collect())
    }

    async fn catalog(&self) -> Result<Option<Vec<Service>>, Error> {
        let node = self.0.node().await?;
        // A node with any service is in the catalog, so a missing node means that the token lacks `node:read`.
        let services = self.0.services_of(&node).await?;
        Ok(services.map(|all| all.into_iter().map(|(id, it)| service(id, it)).collect()))
    }

    async fn register(&self, service: &Service) -> Result<(), Error> {
        let Service { id, name, tags, address, port, meta } = service.clone();
        Ok(self.0.register(&id, consul_agent::Service { name, tags, address, port, meta }).await?)
    }

    async fn deregister(&self, id: &str) -> Result<(), Error> {
        Ok(self.0.deregister(id).await?)
    }
}

impl From<consul_agent::Error> for Error {
    fn from(error: consul_agent::Error) -> Self {
        Self(with_causes(&error))
    }
}

fn service(id: String, found: consul_agent::Service) -> Service {
    let consul_agent::Service { name, mut tags, address, port, meta } = found;
    tags.sort();
    Service { id, name, tags, address, port, meta }
}

#[cfg(test)]
#[path = "consul_tests.rs"]
mod tests;
