//! An instance's active requests, failures and drain, shared by all workers.

use super::call::Port;
use super::signal::{Flag, now_ms};
use std::sync::Arc;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize};
use std::time::Duration;
use tokio::sync::Notify;

/// The first ejection. Each further failure in a row doubles it, up to eight times this.
const EJECTION_MS: u64 = 1_000;
/// How many requests in a row may break before an instance that accepts connections is ejected.
const BROKEN_MAX: u32 = 3;

/// What the gateway has observed of one instance.
#[derive(Debug, Default)]
pub(crate) struct Load {
    /// Requests and WebSockets, which a drain waits for.
    requests: AtomicUsize,
    /// Plain TCP connections, which a drain leaves to the app.
    streams: AtomicUsize,
    /// Of both, those that keep the app's environment awake, and those that do not even keep the app awake.
    external: AtomicUsize,
    probes: AtomicUsize,
    broken: AtomicU32,
    ejections: AtomicU32,
    /// The index of the port that failed last. A closed debug port does not eject the others.
    ejected_port: AtomicUsize,
    ejected_until_ms: AtomicU64,
    is_closed: AtomicBool,
    idle: Notify,
    /// How its requests end, if it runs on this node.
    pub(crate) outcomes: super::outcomes::Tally,
    /// The drain has begun.
    pub(crate) draining: Flag,
    /// The drain is over, so remaining responses must end.
    pub(crate) drained: Flag,
}

/// One active request or connection.
#[derive(Debug)]
pub(crate) struct Lease {
    pub(crate) load: Arc<Load>,
    is_stream: bool,
    kind: Kind,
}

/// How a lease counts toward the use of an app that can sleep.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Plain,
    External,
    Probe,
}

impl Load {
    pub(crate) fn active(&self) -> usize {
        self.requests.load(Relaxed) + self.streams.load(Relaxed)
    }

    pub(crate) fn has_external(&self) -> bool {
        self.external.load(Relaxed) > 0
    }

    /// Returns whether anything but probes is in progress.
    pub(crate) fn is_used(&self) -> bool {
        self.active() > self.probes.load(Relaxed)
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.is_closed.load(SeqCst)
    }

    /// Counts a request, unless the instance has drained.
    pub(crate) fn lease(self: &Arc<Self>) -> Option<Lease> {
        // Counting before checking pairs with `drain`, which closes before it reads the count.
        self.requests.fetch_add(1, SeqCst);
        Some(Lease { load: Arc::clone(self), is_stream: false, kind: Kind::Plain }).filter(|_| !self.is_closed())
    }

    pub(crate) fn is_ejected(&self, port: Port) -> bool {
        let until = self.ejected_until_ms.load(Relaxed);
        until != 0 && port == Port::Declared(self.ejected_port.load(Relaxed)) && now_ms() < until
    }

    /// Makes other instances preferable for a while. Returns whether this starts an ejection.
    pub(crate) fn eject(&self, port: Port) -> bool {
        let Port::Declared(index) = port else { return false };
        if self.is_ejected(port) {
            return false;
        }
        let earlier = self.ejections.fetch_add(1, Relaxed);
        self.ejected_port.store(index, Relaxed);
        self.ejected_until_ms.store(now_ms() + (EJECTION_MS << earlier.min(3)), Relaxed);
        true
    }

    /// Records a request that got no response. Returns whether this starts an ejection.
    pub(crate) fn record_broken(&self, port: Port) -> bool {
        self.broken.fetch_add(1, Relaxed) >= BROKEN_MAX - 1 && self.eject(port)
    }

    pub(crate) fn record_success(&self, port: Port) {
        if self.broken.load(Relaxed) != 0 {
            self.broken.store(0, Relaxed);
        }
        if self.ejections.load(Relaxed) != 0 && port == Port::Declared(self.ejected_port.load(Relaxed)) {
            self.ejections.store(0, Relaxed);
            self.ejected_until_ms.store(0, Relaxed);
        }
    }

    /// Waits until no request is active or `timeout` has passed. No lease is granted afterwards.
    pub(crate) async fn drain(&self, timeout: Duration) {
        self.draining.set();
        let finish = async {
            self.wait_idle().await;
            self.is_closed.store(true, SeqCst);
            self.wait_idle().await;
        };
        let _ = tokio::time::timeout(timeout, finish).await;
        self.is_closed.store(true, SeqCst);
        self.drained.set();
    }

    async fn wait_idle(&self) {
        let idle = self.idle.notified();
        if self.requests.load(SeqCst) != 0 {
            idle.await;
        }
    }

    fn end_request(&self) {
        if self.requests.fetch_sub(1, SeqCst) == 1 && self.draining.is_set() {
            self.idle.notify_waiters();
        }
    }
}

impl Lease {
    pub(crate) fn into_external(mut self) -> Self {
        self.load.external.fetch_add(1, Relaxed);
        self.kind = Kind::External;
        self
    }

    pub(crate) fn into_probe(mut self) -> Self {
        self.load.probes.fetch_add(1, Relaxed);
        self.kind = Kind::Probe;
        self
    }

    /// Stops a drain from waiting for this lease.
    pub(crate) fn into_stream(mut self) -> Self {
        if !std::mem::replace(&mut self.is_stream, true) {
            self.load.streams.fetch_add(1, Relaxed);
            self.load.end_request();
        }
        self
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        if self.is_stream {
            self.load.streams.fetch_sub(1, Relaxed);
        } else {
            self.load.end_request();
        }
        if self.kind != Kind::Plain {
            let count = if self.kind == Kind::External { &self.load.external } else { &self.load.probes };
            count.fetch_sub(1, Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::poll;
    use std::pin::pin;

    #[tokio::test]
    async fn drain_waits_for_requests_but_not_for_streams() {
        let load = Arc::<Load>::default();
        let (request, _stream) = (load.lease().unwrap(), load.lease().unwrap().into_stream());
        let mut drain = pin!(load.drain(Duration::from_hours(1)));
        assert!(poll!(&mut drain).is_pending());
        let late = load.lease().unwrap();
        drop(request);
        assert!(poll!(&mut drain).is_pending());
        drop(late);
        assert!(poll!(&mut drain).is_ready());
        assert!(load.lease().is_none());
        assert_eq!(load.active(), 1);
    }

    #[test]
    fn ejection_is_per_port_and_ends_with_a_success() {
        let (load, port) = (Load::default(), Port::Declared(1));
        assert!(!load.eject(Port::Number(22)));
        assert_eq!([(); 3].map(|()| load.record_broken(port)), [false, false, true]);
        assert!(!load.is_ejected(Port::Declared(0)));
        load.record_success(port);
        assert!(!load.is_ejected(port));
        assert!(!load.record_broken(port));
    }
}
