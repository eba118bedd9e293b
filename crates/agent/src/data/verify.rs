//! Verifying a snapshot: restoring it into a temporary instance without a network, and checking that.
//!
//! The agent does all of it, including the cleanup, so a leader change has no effect. The IDs of the instance and its
//! volume mark them as temporary, which lets the next agent process remove what a crash has left.

use super::command::Tail;
use super::restore::{Progress, Source, restore_command};
use super::{Data, compress};
use crate::docker::{Connectivity, Docker, StartListener};
use crate::probe::{OfflineProbe, Prober};
use agent_core::{Container, OperationResult};
use model::VerificationOutcome::{Failed, Passed, Readable, Skipped};
use model::protocol::{Assignment, VerifyRequest, attach_secrets};
use model::{
    AppSpec, DataSnapshot, HealthCheck, InstanceId, Resources, SnapshotName, Verification, VerificationOutcome,
};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

/// The interval between health checks, and between checks of the free disk space.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// How long an app without health checks must keep running.
const UPTIME_MIN: Duration = Duration::from_secs(5);

/// A restore reports progress until it has read nothing for half an hour. It fails this long after the last report.
const STALL_TIMEOUT: Duration = Duration::from_mins(5);

/// The interval between searches for the containers and volumes of interrupted verifications.
const SWEEP_INTERVAL: Duration = Duration::from_secs(10);

/// How long a stopping agent waits for the cleanup.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

/// A verification leaves a twentieth of the disk to apps, but at most this many bytes.
const DISK_RESERVE_MAX: u64 = 1 << 30;

/// The number of log lines that an error includes.
const LOG_LINES: usize = 5;

/// One run of a verification.
struct Run<'a> {
    data: &'a Data,
    docker: &'a Docker,
    request: &'a VerifyRequest,
    snapshot: &'a DataSnapshot,
    cancelled: &'a CancellationToken,
    /// When the restore command last made progress. `None` outside of that command.
    progress: watch::Sender<Option<Instant>>,
}

impl Data {
    /// Starts a verification in the background, so that it continues if the caller disconnects.
    pub(super) fn start_verification(&self, docker: Docker, mut request: VerifyRequest) -> Result<(), String> {
        let is_temporary = |it: &Assignment| it.instance.is_verification() && it.reservation == Some(it.instance);
        if !request.assignment.as_ref().is_none_or(is_temporary) {
            return Err("the request names an instance or a volume that is not temporary".to_owned());
        }
        attach_secrets(request.assignment.as_mut_slice(), std::mem::take(&mut request.secrets));
        let cancelled = self.inner.verifications.begin(&request)?;
        let data = self.clone();
        tokio::spawn(async move {
            let started = Instant::now();
            let verify =
                async { data.in_store_of(&request.snapshot).await?.verify(&docker, &request, &cancelled).await };
            let unsaved = Box::pin(verify).await.err().map(|reason| {
                tracing::warn!(snapshot = %request.snapshot, reason, "verification skipped");
                finished(&request, started, Skipped(reason))
            });
            data.inner.verifications.finish(unsaved);
        });
        Ok(())
    }

    /// Verifies a snapshot and stores the result. Returns why there is none.
    async fn verify(
        &self,
        docker: &Docker,
        request: &VerifyRequest,
        cancelled: &CancellationToken,
    ) -> Result<(), String> {
        let started = Instant::now();
        let snapshot = self.store()?.find(&request.snapshot).await?;
        self.require_access(&snapshot).await?;
        let run =
            Run { data: self, docker, request, snapshot: &snapshot, cancelled, progress: watch::Sender::new(None) };
        let outcome = Box::pin(run.supervise()).await;
        let result = finished(request, started, self.inner.verifications.interruption().unwrap_or(outcome));
        if let Some(assignment) = &request.assignment {
            self.remove_temporary(docker, assignment.instance).await;
        }
        if let Skipped(reason) = result.outcome {
            return Err(reason);
        }
        let (status, reason) = (result.outcome.name(), result.outcome.reason());
        tracing::info!(snapshot = %request.snapshot, status, reason, ms = result.duration_ms, "verification finished");
        self.store()?.save_verification(&snapshot, &result).await?;
        if matches!(result.outcome, Failed(_)) {
            let data = self.clone();
            tokio::spawn(async move {
                if let Err(error) = data.record_shared_damage(&snapshot, result.node).await {
                    tracing::warn!(snapshot = %snapshot.id(), error, "cannot check the snapshots that share its data");
                }
            });
        }
        Ok(())
    }

    /// Ends a running verification if the node's instances, which use `assigned`, need its resources.
    pub(crate) fn make_room(&self, assigned: impl FnOnce() -> Resources) {
        self.inner.verifications.make_room(assigned);
    }

    /// Ends the verification of a snapshot if it is running, and waits for its cleanup.
    pub(super) async fn cancel_verification(&self, snapshot: &SnapshotName) {
        while self.inner.verifications.is_verifying(snapshot) {
            self.inner.verifications.interrupt(Skipped("it was cancelled".to_owned()));
            sleep(Duration::from_millis(50)).await;
        }
    }

    /// Ends a running verification, and waits briefly for its cleanup.
    pub(crate) async fn stop_verification(&self) {
        self.inner.verifications.interrupt(Skipped("the agent was stopped".to_owned()));
        let deadline = Instant::now() + SHUTDOWN_TIMEOUT;
        while self.inner.verifications.is_running() && Instant::now() < deadline {
            sleep(Duration::from_millis(50)).await;
        }
    }

    /// Removes the containers and volumes of verifications that are not running.
    pub(crate) async fn sweep_verifications_forever(self, docker: Docker) {
        loop {
            let mut found = self.on_disk(|dirs| Ok(dirs.verification_volumes())).await.unwrap_or_default();
            found.extend(docker.take_listed_verifications());
            for instance in found.into_iter().filter(|it| !self.inner.verifications.uses(*it)) {
                self.remove_temporary(&docker, instance).await;
            }
            sleep(SWEEP_INTERVAL).await;
        }
    }

    /// Removes a temporary instance, and then its volume. After an error, the next sweep tries again.
    async fn remove_temporary(&self, docker: &Docker, instance: InstanceId) {
        let removed = async {
            docker.force_remove(instance).await.map_err(|it| it.to_string())?;
            self.on_disk(move |dirs| dirs.destroy_verification(instance)).await
        };
        if let Err(error) = removed.await {
            tracing::warn!(%instance, error, "cannot remove the temporary instance of a verification; will retry");
        }
    }
}

fn finished(request: &VerifyRequest, started: Instant, outcome: VerificationOutcome) -> Verification {
    Verification { duration_ms: started.elapsed().as_millis() as u64, outcome, ..request.verification() }
}

impl Run<'_> {
    /// Runs the verification, and interrupts it if it stalls or the disk fills up.
    async fn supervise(&self) -> VerificationOutcome {
        let Some((assignment, spec)) = self.request.assignment.as_ref().and_then(|it| Some((it, it.spec.as_ref()?)))
        else {
            let limitation = self.request.limitation.clone().unwrap_or_default();
            return self.read().await.map_or_else(Failed, |()| Readable(limitation));
        };
        if let Some(reason) = self.disk_shortage(self.snapshot.bytes).await {
            return Skipped(reason);
        }
        let watch = async {
            loop {
                sleep(POLL_INTERVAL).await;
                let is_stalled = self.progress.borrow().is_some_and(|at| at.elapsed() > STALL_TIMEOUT);
                let stalled = is_stalled.then(|| Failed("the restore command makes no progress".to_owned()));
                if let Some(outcome) = self.disk_shortage(0).await.map(Skipped).or(stalled) {
                    self.data.inner.verifications.interrupt(outcome);
                }
            }
        };
        tokio::select! {
            result = Box::pin(self.restore_and_check(assignment, spec)) => result.err().unwrap_or(Passed),
            never = watch => never,
        }
    }

    /// Returns an error if writing this many bytes would leave too little of the disk to apps.
    async fn disk_shortage(&self, bytes: u64) -> Option<String> {
        let dirs = self.data.inner.dirs.clone();
        let space = tokio::task::spawn_blocking(move || dirs.disk_space()).await.ok()?.ok()?;
        let needed = bytes.saturating_add((space.total_bytes / 20).min(DISK_RESERVE_MAX));
        (space.free_bytes < needed).then(|| {
            let (node, needed, free) = (&self.request.node, needed >> 20, space.free_bytes >> 20);
            format!(
                "the restored data does not fit: it needs {needed} MiB of free disk, and node {node} has {free} MiB"
            )
        })
    }

    /// Reads the whole snapshot, which checks its checksum.
    async fn read(&self) -> Result<(), String> {
        if let Some(stored) = self.snapshot.restic() {
            return Box::pin(self.data.check(stored, self.cancelled)).await.map_err(|error| error.to_string());
        }
        let from = Source::new(self.data.store()?.read(self.snapshot).await?, self.cancelled.clone());
        let read = self.data.inner.pool.run(move || compress::read_chunks(from, |_| true)).await;
        read.map_err(|it| it.to_string())?.map_err(|it| it.to_string())
    }

    /// Returns every outcome except [`Passed`] as an error.
    async fn restore_and_check(&self, assignment: &Assignment, spec: &AppSpec) -> Result<(), VerificationOutcome> {
        let instance = assignment.instance;
        let command = restore_command(self.snapshot, spec).map_err(Failed)?;
        if command.is_none() {
            self.data.unpack_volumes(instance, self.snapshot, spec, &|_| {}, self.cancelled).await.map_err(Failed)?;
        }
        self.start(assignment).await?;
        let work = async {
            if let Some(line) = &command
                && let Err(problem) = self.load_dump(instance, line).await
            {
                let causes = [Some(problem), self.exit_message(instance).await?, self.request.limitation.clone()];
                return Err(Failed(causes.into_iter().flatten().collect::<Vec<_>>().join("; ")));
            }
            for check in &spec.policy.health_checks {
                self.wait_until_passes(assignment, spec, check).await?;
            }
            if spec.policy.health_checks.is_empty() {
                sleep(UPTIME_MIN).await;
            }
            self.require_running(instance).await
        };
        let result = self.cancelled.run_until_cancelled(Box::pin(work)).await;
        result.unwrap_or_else(|| Err(Skipped("it was cancelled".to_owned())))
    }

    async fn start(&self, assignment: &Assignment) -> Result<(), VerificationOutcome> {
        let listener = StartListener { progress: Box::new(drop), slow: Box::new(|| {}), network: Box::new(drop) };
        let cluster = assignment.instance.cluster();
        let start = self.docker.start(cluster, assignment, Connectivity::Offline, &listener, self.cancelled.clone());
        let cause = match Box::pin(start).await {
            OperationResult::Succeeded(_) => return Ok(()),
            OperationResult::Cancelled => "cancelled".to_owned(),
            OperationResult::Unavailable { message }
            | OperationResult::Rejected { message, .. }
            | OperationResult::DiskFull { message, .. } => message,
        };
        Err(Skipped(format!("cannot start the temporary instance on node {}: {cause}", self.request.node)))
    }

    async fn load_dump(&self, instance: InstanceId, line: &str) -> Result<(), String> {
        let last_progress = self.progress.clone();
        let progress: Arc<Progress> = Arc::new(move |_| _ = last_progress.send_replace(Some(Instant::now())));
        let loaded = Box::pin(self.data.load_dump(self.docker, instance, self.snapshot, line, &*progress)).await;
        self.progress.send_replace(None);
        loaded
    }

    /// Waits as long as the cluster would before it replaces an instance that fails this check.
    async fn wait_until_passes(
        &self,
        assignment: &Assignment,
        spec: &AppSpec,
        check: &HealthCheck,
    ) -> Result<(), VerificationOutcome> {
        let failures_ms = check.interval_ms.saturating_mul(u64::from(check.max_failures.max(1)));
        let (limit, started) = (Duration::from_millis(check.grace_ms.saturating_add(failures_ms)), Instant::now());
        let prober = Prober::new();
        loop {
            let cause = match prober.probe_offline(self.docker, assignment, spec, check).await {
                OfflineProbe::Passed => return Ok(()),
                OfflineProbe::Failed(cause) => cause,
                OfflineProbe::Impossible(cause) => {
                    sleep(UPTIME_MIN).await;
                    self.require_running(assignment.instance).await?;
                    return Err(Readable(format!("the app started, but its health check cannot run: {cause}")));
                }
            };
            self.require_running(assignment.instance).await?;
            if started.elapsed() >= limit {
                return Err(self.unhealthy(format!("the restored instance failed its check: {cause}")));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn require_running(&self, instance: InstanceId) -> Result<(), VerificationOutcome> {
        self.exit_message(instance).await?.map_or(Ok(()), |exit| Err(self.unhealthy(exit)))
    }

    /// Describes how the instance exited. Returns `None` while it runs.
    async fn exit_message(&self, instance: InstanceId) -> Result<Option<String>, VerificationOutcome> {
        let exit = match self.docker.inspect(instance).await.map_err(|error| Skipped(error.to_string()))? {
            Container::Running { .. } => return Ok(None),
            Container::Exited(exit) => exit,
            Container::Absent | Container::Created => return Err(Skipped("its container was removed".to_owned())),
        };
        let problem = match exit.code {
            _ if exit.out_of_memory => "the restored instance ran out of memory".to_owned(),
            Some(code) => format!("the restored instance exited with code {code}"),
            None => "the restored instance exited".to_owned(),
        };
        let post_mortem = self.docker.post_mortem(instance).await;
        let containers = post_mortem.ok().flatten().map(|it| it.containers).unwrap_or_default();
        let lines: Vec<_> = containers.into_iter().filter_map(|it| it.lines.ok()).flatten().collect();
        let mut tail = Tail::default();
        for line in &lines[lines.len().saturating_sub(LOG_LINES)..] {
            tail.push(format!("{}\n", line.text).as_bytes());
        }
        Ok(Some(tail.append_to(&problem)))
    }

    /// Returns the outcome for an instance that is not healthy. Isolation may be the cause, instead of the data.
    fn unhealthy(&self, problem: String) -> VerificationOutcome {
        match &self.request.limitation {
            Some(limitation) => Readable(format!("{limitation}, and {problem}")),
            None => Failed(problem),
        }
    }
}
