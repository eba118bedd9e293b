//! Accounts for one request or plain TCP connection in the metrics and the access log.

use crate::proxy::access_log::{self, Entry, text};
use crate::proxy::canary::Probe;
use crate::proxy::headers::REQUEST_ID;
use crate::proxy::metrics::Rejection;
use crate::proxy::outbound::exchange::Served;
use crate::proxy::view::Target;
use crate::proxy::worker::Worker;
use http::Version;
use http::header::{HOST, USER_AGENT};
use http::request::Parts;
use model::gateway::Route;
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

/// The status in the access log when the client leaves before the response.
const CLIENT_CLOSED: u16 = 499;

/// A request or connection in progress. Dropping it writes its log entry.
pub(super) struct Record {
    worker: Rc<Worker>,
    started: Instant,
    target: Option<Arc<Target>>,
    pub(super) entry: Option<Box<Entry>>,
    pub(super) probe: Probe,
}

impl Record {
    pub(super) fn new(worker: &Rc<Worker>) -> Self {
        Self { worker: Rc::clone(worker), started: Instant::now(), target: None, entry: None, probe: Probe::default() }
    }

    /// Attributes it to a route or service address.
    pub(super) fn set_target(&mut self, target: &Arc<Target>) {
        target.stats.active.fetch_add(1, Relaxed);
        self.target = Some(Arc::clone(target));
    }

    pub(super) fn count_response(&mut self, status: u16, served: Option<Served>) {
        if let Some(target) = &self.target {
            target.stats.count_response(&target.app, served.map(|it| it.version), status, self.started.elapsed());
        }
        if let Some(request) = self.entry.as_mut().and_then(|it| it.request.as_mut()) {
            request.status = status;
        }
        self.log_instance(served);
    }

    /// Counts a response that a route option made.
    pub(super) fn count_refusal(&mut self, status: u16, rejection: Option<Rejection>) {
        match &self.target {
            // Planned downtime must not look like errors.
            Some(_) if rejection == Some(Rejection::Maintenance) => {}
            Some(target) if status >= 500 => {
                target.stats.outcomes.count_failure(model::outcomes::RequestFault::Authentication);
                return self.count_response(status, None);
            }
            Some(target) => target.stats.count_refusal(&target.app, status, self.started.elapsed()),
            None => {}
        }
        if let Some(request) = self.entry.as_mut().and_then(|it| it.request.as_mut()) {
            request.status = status;
        }
    }

    pub(super) fn route(&self) -> Option<&Route> {
        self.target.as_ref()?.route.as_ref()
    }

    pub(super) fn count_connection(&mut self, served: Option<Served>) {
        if let Some(target) = &self.target {
            target.stats.count_connection(&target.app, served.map(|it| it.version));
        }
        self.log_instance(served);
    }

    pub(super) fn log_bytes(&mut self, count: u64) {
        if let Some(entry) = &mut self.entry {
            entry.bytes += count;
        }
    }

    pub(super) fn log_error(&mut self, error: &'static str) {
        self.probe.record_error();
        if let Some(entry) = &mut self.entry {
            entry.error = Some(error);
        }
    }

    fn log_instance(&mut self, served: Option<Served>) {
        if let (Some(entry), Some(served)) = (&mut self.entry, served) {
            (entry.instance, entry.version) = (Some(served.instance), Some(served.version.to_string()));
        }
    }
}

impl Drop for Record {
    fn drop(&mut self) {
        if let Some(target) = &self.target {
            target.stats.active.fetch_sub(1, Relaxed);
        }
        if let (Some(mut entry), Some(logger)) = (self.entry.take(), &self.worker.shared.logger) {
            entry.duration_ms = self.started.elapsed().as_micros() as f64 / 1e3;
            (entry.app, entry.route) = self.target.as_ref().map(|it| (it.app.id.clone(), it.name.clone())).unzip();
            logger.write(entry);
        }
    }
}

/// Returns the log entry of a request that has no response yet.
pub(super) fn log_entry(head: &Parts, client: IpAddr) -> Box<Entry> {
    let header = |name: &http::HeaderName| head.headers.get(name).map(|it| text(it.as_bytes())).unwrap_or_default();
    let request = access_log::Request {
        method: text(head.method.as_str().as_bytes()),
        host: header(&HOST),
        path: text(head.uri.path().as_bytes()),
        status: CLIENT_CLOSED,
        id: header(&REQUEST_ID),
        user_agent: header(&USER_AGENT),
    };
    let protocol = match head.version {
        Version::HTTP_2 => "HTTP/2",
        Version::HTTP_10 => "HTTP/1.0",
        _ => "HTTP/1.1",
    };
    Entry::new(client, protocol, Some(request))
}
