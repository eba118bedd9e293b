//! Point-in-time recovery for PostgreSQL: archiving base backups and WAL, and restoring a moment from them.
//!
//! A replication slot, instead of `archive_command`, makes the server keep WAL until the agent has stored it. Turning
//! that on needs no restart, and a slot on each standby keeps what a failed primary had not archived. The agent works
//! from its saved assignments, so archiving continues without the servers.

mod archive;
mod archiver;
mod catalog;
mod recovery;
mod retention;
mod server;

pub(super) use recovery::recover_command;

use super::Data;
use crate::docker::Docker;
use crate::metrics::Metrics;
use archiver::{Archiver, Flush, Target};
use model::protocol::DataResponse;
use model::{AppId, AppSpec, ArchiverStatus, InstanceId, PathId};
use server::Server;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::AbortHandle;

/// How long a flush is awaited. The server waits ten seconds for the response.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(8);

/// The task of each running PostgreSQL instance.
#[derive(Debug, Default)]
pub(super) struct Archivers(Mutex<BTreeMap<InstanceId, Task>>);

#[derive(Debug)]
struct Task {
    handle: AbortHandle,
    /// `None` if continuous backups are off. The task then only removes the slot, which would fill the disk.
    archiving: Option<Archiving>,
}

#[derive(Debug)]
struct Archiving {
    target: Target,
    flushes: mpsc::Sender<Flush>,
    status: watch::Receiver<ArchiverStatus>,
}

impl Drop for Task {
    fn drop(&mut self) {
        self.handle.abort();
    }
}

impl Archivers {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<InstanceId, Task>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn statuses(&self) -> Vec<ArchiverStatus> {
        let tasks = self.lock();
        tasks.values().filter_map(|task| Some(task.archiving.as_ref()?.status.borrow().clone())).collect()
    }
}

impl Data {
    /// Starts and stops archivers so that they match the running instances, and exports their status.
    pub(crate) fn update_archivers<'a>(
        &self,
        docker: &Docker,
        metrics: &Metrics,
        running: impl Iterator<Item = (InstanceId, &'a AppSpec)>,
    ) {
        let mut tasks = self.inner.archivers.lock();
        let mut previous = std::mem::take(&mut *tasks);
        for (instance, spec) in running.filter(|(_, spec)| spec.is_postgres()) {
            let target = Target::of(spec);
            let is_current = |task: &Task| task.archiving.as_ref().map(|old| &old.target) == target.as_ref();
            let current = previous.get(&instance).is_some_and(is_current).then(|| previous.remove(&instance)).flatten();
            let start = || self.start_task(Server { docker: docker.clone(), instance }, target.clone());
            tasks.insert(instance, current.unwrap_or_else(start));
        }
        drop(tasks);
        let stopped = previous.values().filter_map(|task| task.archiving.as_ref());
        stopped.for_each(|archiving| metrics.forget_archiver(&archiving.target.app));
        self.inner.archivers.statuses().iter().for_each(|status| metrics.archiver(status));
    }

    pub(crate) fn stop_archivers(&self) {
        self.inner.archivers.lock().clear();
    }

    pub(super) fn archiver_statuses(&self) -> Vec<DataResponse> {
        self.inner.archivers.statuses().into_iter().map(DataResponse::Archiver).collect()
    }

    /// Archives an app's latest commits now. If that takes long, its window just ends earlier.
    pub(super) async fn flush_wal(&self, app: &PathId) {
        let flushed = self.request_flushes(&app.as_app());
        let _ = tokio::time::timeout(FLUSH_TIMEOUT, futures::future::join_all(flushed)).await;
    }

    fn request_flushes(&self, app: &AppId) -> Vec<oneshot::Receiver<()>> {
        let tasks = self.inner.archivers.lock();
        let of_app = tasks.values().filter_map(|task| task.archiving.as_ref()).filter(|own| own.target.app == *app);
        let request = |archiving: &Archiving| {
            let (done, flushed) = oneshot::channel();
            archiving.flushes.try_send(done).ok().map(|()| flushed)
        };
        of_app.filter_map(request).collect()
    }

    fn start_task(&self, server: Server, target: Option<Target>) -> Task {
        let Some(target) = target else {
            return Task { handle: tokio::spawn(archiver::remove_slot(server)).abort_handle(), archiving: None };
        };
        let (flushes, requests) = mpsc::channel(archiver::FLUSHES_MAX);
        let archiver = Archiver::new(self.in_current_store(), server, target.clone());
        let archiving = Some(Archiving { target, flushes, status: archiver.subscribe() });
        Task { handle: tokio::spawn(archiver.run(requests)).abort_handle(), archiving }
    }
}
