//! The state that all workers share.

use super::access_log::Logger;
use super::config::ProxyConfig;
use super::logouts::EndedSessions;
use super::metrics::{Class, Metrics, Rejection};
use super::passwords::Passwords;
use super::signal::Flag;
use super::view::View;
use super::warning::Warning;
use arc_swap::{ArcSwap, ArcSwapOption};
use identity::Identity;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, OnceLock};
use tokio::sync::Notify;
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// The state that all workers share.
pub(crate) struct Shared {
    pub(crate) config: ProxyConfig,
    pub(crate) view: Arc<ArcSwap<View>>,
    pub(crate) view_changed: Notify,
    pub(crate) waker: super::sleep::Waker,
    pub(crate) identity: Arc<ArcSwapOption<Identity>>,
    pub(crate) tls: TlsAcceptor,
    /// For URLs outside the cluster. Created on first use, since it reads the system's CAs.
    pub(crate) external_tls: OnceLock<Result<TlsConnector, String>>,
    pub(crate) passwords: Passwords,
    pub(crate) logouts: EndedSessions,
    /// An allow list has taken a proxy for the client.
    pub(crate) untrusted_proxy: Warning,
    /// Forward authentication has used a private address that no admin has listed.
    pub(crate) private_auth_url: Warning,
    pub(crate) metrics: Metrics,
    pub(crate) logger: Option<Logger>,
    pub(crate) connections: Connections,
    /// The shutdown has begun: connections close when that costs their clients nothing.
    pub(crate) stopping: Flag,
    /// The shutdown's time is running out: HTTP/2 and WebSocket clients are told to reconnect.
    pub(crate) going_away: Flag,
    /// The workers exit.
    pub(crate) stopped: Flag,
}

/// Counts open incoming connections.
pub(crate) struct Connections {
    by_class: [AtomicUsize; 3],
    by_worker: Box<[AtomicUsize]>,
    closed: Notify,
}

/// One open incoming connection.
pub(crate) struct Permit {
    shared: Arc<Shared>,
    class: Class,
    /// The worker that serves it.
    pub(crate) worker: usize,
}

impl Connections {
    pub(crate) fn new(workers: usize) -> Self {
        let by_worker = (0..workers).map(|_| AtomicUsize::new(0)).collect();
        Self { by_class: Default::default(), by_worker, closed: Notify::new() }
    }

    /// Returns when no connection is open. Works only during the shutdown.
    pub(crate) async fn wait_closed(&self) {
        loop {
            let closed = self.closed.notified();
            if self.by_class.iter().all(|it| it.load(SeqCst) == 0) {
                return;
            }
            closed.await;
        }
    }
}

impl Shared {
    /// Assigns a connection to the worker that has the fewest, unless its class is at the limit.
    pub(crate) fn admit(self: &Arc<Self>, class: Class) -> Option<Permit> {
        let Connections { by_class, by_worker, .. } = &self.connections;
        let below_limit = |open| (open < self.config.limits.max_connections).then_some(open + 1);
        if by_class[class as usize].fetch_update(SeqCst, SeqCst, below_limit).is_err() {
            self.metrics.reject(Rejection::ConnectionLimit);
            return None;
        }
        let worker = (0..by_worker.len()).min_by_key(|it| by_worker[*it].load(SeqCst)).unwrap_or_default();
        by_worker[worker].fetch_add(1, SeqCst);
        self.metrics.connections(class).inc();
        Some(Permit { shared: Arc::clone(self), class, worker })
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let connections = &self.shared.connections;
        connections.by_worker[self.worker].fetch_sub(1, SeqCst);
        let was_last = connections.by_class[self.class as usize].fetch_sub(1, SeqCst) == 1;
        self.shared.metrics.connections(self.class).dec();
        if was_last && self.shared.stopping.is_set() {
            connections.closed.notify_waiters();
        }
    }
}
