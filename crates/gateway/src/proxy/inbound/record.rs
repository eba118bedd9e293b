//! Accounts for one request or plain TCP connection in the metrics and the access log.

use crate::proxy::access_log::Entry;
use crate::proxy::outbound::exchange::Served;
use crate::proxy::view::Target;
use crate::proxy::worker::Worker;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

/// A request or connection in progress. Dropping it writes its log entry.
pub(super) struct Record {
    worker: Rc<Worker>,
    started: Instant,
    target: Option<Arc<Target>>,
    pub(super) entry: Option<Box<Entry>>,
}

impl Record {
    pub(super) fn new(worker: &Rc<Worker>) -> Self {
        Self { worker: Rc::clone(worker), started: Instant::now(), target: None, entry: None }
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
