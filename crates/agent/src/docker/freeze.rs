//! Pauses containers while their volumes are read, and resumes them whatever fails meanwhile.
//!
//! If a pause freezes a command that runc is still starting, Docker's unpause waits for that start forever. The agent
//! therefore starts its own commands only between pauses, and kills the start of any other, such as an image's
//! `HEALTHCHECK`, that blocks Docker.

use super::{Docker, Error, LABEL_AGENT, LIST_DEADLINE, READ_DEADLINE, WRITE_DEADLINE};
use crate::processes;
use bollard::exec::{StartExecOptions, StartExecResults};
use bollard::query_parameters::{InspectContainerOptions, ListContainersOptions};
use futures::future::join_all;
use model::InstanceId;
use model::catalog::format_agent_id;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::process::Stdio;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::io::AsyncWriteExt as _;
use tokio::process::{ChildStdin, Command};
use tokio::sync::{OwnedRwLockReadGuard, OwnedRwLockWriteGuard, RwLock};
use tokio::time::{Instant, sleep, timeout};

/// The longest time for which a container is paused.
pub(crate) const PAUSE_MAX: Duration = Duration::from_secs(30);

const RETRY_DELAY: Duration = Duration::from_millis(200);

/// A pause or unpause that takes longer may be waiting for a frozen command.
const BLOCKED_AFTER: Duration = Duration::from_secs(1);

/// How long a stopping agent tries to resume containers. Their watchdogs continue after that.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(3);

/// Resumes container `$3` on daemon `$2` unless the agent writes a line within `$1` seconds. The input ends early if the
/// agent dies, possibly before Docker has finished pausing.
const WATCHDOG: &str = r#"trap '' HUP INT TERM
[ -n "$(timeout -s KILL "$1" head -n 1)" ] && exit
for _ in 1 2 3; do docker --host "$2" unpause "$3" && exit; sleep 1; done"#;
const WATCHDOG_TIMEOUT: Duration = PAUSE_MAX.saturating_add(Duration::from_secs(10));

#[derive(Debug, Default)]
pub(super) struct PauseLog {
    /// Paused instances (`None`) and recently resumed ones, with the time of resumption.
    resumed: Mutex<BTreeMap<InstanceId, Option<Instant>>>,
    /// A pause has its instance's lock exclusively, and starting commands share it.
    locks: Mutex<BTreeMap<InstanceId, Arc<RwLock<()>>>>,
}

impl PauseLog {
    /// Records a pause, and prunes instances that resumed long ago.
    fn begin(&self, instance: InstanceId) {
        let mut resumed = self.resumed();
        resumed.retain(|_, time| time.is_none_or(|time| time.elapsed() < WRITE_DEADLINE));
        resumed.insert(instance, None);
    }

    fn resumed(&self) -> MutexGuard<'_, BTreeMap<InstanceId, Option<Instant>>> {
        self.resumed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn lock_of(&self, instance: InstanceId) -> Arc<RwLock<()>> {
        let mut locks = self.locks.lock().unwrap_or_else(PoisonError::into_inner);
        locks.retain(|_, lock| Arc::strong_count(lock) > 1);
        Arc::clone(locks.entry(instance).or_default())
    }
}

/// Keeps an instance from being paused while a command starts in it.
pub(super) type StartPermit = OwnedRwLockReadGuard<()>;

#[derive(Debug, thiserror::Error)]
#[error("a container was resumed or stopped while its volumes were being read")]
pub(crate) struct ResumedEarly;

/// Containers that were paused together.
#[must_use]
pub(crate) struct PausedContainers<'a>(Vec<PausedContainer<'a>>);

impl PausedContainers<'_> {
    /// Resumes them all, retrying until that succeeds. Fails if one had not stayed paused.
    pub(crate) async fn resume(self) -> Result<(), ResumedEarly> {
        let resumptions: Vec<_> = self.0.into_iter().map(PausedContainer::resume).collect();
        join_all(resumptions).await.into_iter().collect()
    }
}

/// A paused container. If it is dropped, its watchdog resumes it.
#[must_use]
struct PausedContainer<'a> {
    docker: &'a Docker,
    instance: InstanceId,
    id: String,
    watchdog: Option<ChildStdin>,
    _lock: OwnedRwLockWriteGuard<()>,
}

impl PausedContainer<'_> {
    async fn resume(mut self) -> Result<(), ResumedEarly> {
        let mut result = self.docker.thaw(&self.id).await;
        let was_running = matches!(result, Ok(false));
        while let Err(error) = result {
            tracing::warn!(instance = %self.instance, %error, "cannot unpause container; retrying");
            sleep(RETRY_DELAY).await;
            result = self.docker.thaw(&self.id).await;
        }
        if let Some(watchdog) = &mut self.watchdog {
            let _ = watchdog.write_all(b"resumed\n").await;
        }
        if was_running { Err(ResumedEarly) } else { Ok(()) }
    }
}

impl Drop for PausedContainer<'_> {
    fn drop(&mut self) {
        self.docker.inner.paused.resumed().insert(self.instance, Some(Instant::now()));
    }
}

impl Docker {
    /// Pauses the containers of those apps' instances that still run. After an error, none is paused.
    pub(crate) async fn freeze(&self, instances: &BTreeSet<InstanceId>) -> Result<PausedContainers<'_>, Error> {
        // Two volumes can have a writer in common. Taking all locks first, and in order, means that their snapshots
        // neither deadlock nor keep a container paused while they wait for each other.
        let mut requests = Vec::new();
        for instance in instances {
            requests.push(self.freeze_one(*instance, self.inner.paused.lock_of(*instance).write_owned().await));
        }
        let (mut paused, mut failure) = (PausedContainers(Vec::new()), None);
        for result in join_all(requests).await {
            match result {
                Ok(container) => paused.0.extend(container),
                Err(error) => failure = Some(error),
            }
        }
        let Some(error) = failure else { return Ok(paused) };
        let _ = paused.resume().await;
        Err(error)
    }

    async fn freeze_one(
        &self,
        instance: InstanceId,
        lock: OwnedRwLockWriteGuard<()>,
    ) -> Result<Option<PausedContainer<'_>>, Error> {
        let Some((id, _)) = self.main_pid(instance, "").await? else { return Ok(None) };
        // From here on, the results of checks do not count.
        self.inner.paused.begin(instance);
        let paused = PausedContainer { docker: self, instance, watchdog: self.start_watchdog(&id), id, _lock: lock };
        let pause = self.call("pause", WRITE_DEADLINE, |client| client.pause_container(&paused.id));
        if let Err(error) = unblocking(&paused.id, pause).await {
            // The daemon may have paused it despite the error.
            let _ = paused.resume().await;
            // A job may have finished just now.
            return if self.main_pid(instance, "").await?.is_some() { Err(error) } else { Ok(None) };
        }
        Ok(Some(paused))
    }

    /// Returns whether an instance was paused at any time since `begun`, which invalidates a check result.
    pub(crate) fn was_paused_since(&self, instance: InstanceId, begun: Instant) -> bool {
        self.inner.paused.resumed().get(&instance).is_some_and(|time| time.is_none_or(|time| time >= begun))
    }

    /// Waits until a snapshot has resumed the instance.
    pub(super) async fn start_permit(&self, instance: InstanceId) -> StartPermit {
        self.inner.paused.lock_of(instance).read_owned().await
    }

    /// Returns `None` while a snapshot pauses the instance.
    pub(super) fn try_start_permit(&self, instance: InstanceId) -> Option<StartPermit> {
        self.inner.paused.lock_of(instance).try_read_owned().ok()
    }

    /// Starts a command, and keeps the permit until it has a process. Docker responds before that.
    pub(super) async fn start_exec(
        &self,
        exec: &str,
        options: Option<StartExecOptions>,
        permit: StartPermit,
    ) -> Result<StartExecResults, Error> {
        let started = self.call("exec", READ_DEADLINE, |client| client.start_exec(exec, options)).await?;
        let (docker, exec) = (self.clone(), exec.to_owned());
        tokio::spawn(timeout(READ_DEADLINE, async move {
            let _permit = permit;
            loop {
                sleep(RETRY_DELAY).await;
                let seen = docker.call("exec", READ_DEADLINE, |client| client.inspect_exec(&exec)).await;
                if !seen.is_ok_and(|seen| seen.pid.unwrap_or(0) == 0 && seen.exit_code.is_none()) {
                    return;
                }
            }
        }));
        Ok(started)
    }

    /// Resumes the containers that this process has paused, because it is about to exit. Their snapshots fail.
    pub(crate) async fn end_pauses(&self) {
        if self.inner.paused.resumed().values().any(Option::is_none) {
            let _ = timeout(SHUTDOWN_TIMEOUT, self.thaw_all()).await;
        }
    }

    /// Unpauses all containers of this agent.
    pub(crate) async fn thaw_all(&self) -> Result<(), Error> {
        let of_ours = format!("{LABEL_AGENT}={}", format_agent_id(self.inner.place.agent));
        let filters =
            HashMap::from([("label".to_owned(), vec![of_ours]), ("status".to_owned(), vec!["paused".to_owned()])]);
        let options = ListContainersOptions { filters: Some(filters), ..Default::default() };
        let paused = self.call("list", LIST_DEADLINE, |client| client.list_containers(Some(options))).await?;
        let mut result = Ok(());
        for container in paused {
            if let Some(id) = container.id {
                result = result.and(self.thaw(&id).await.map(drop));
            }
        }
        result
    }

    /// Unpauses a container, and returns whether it was paused.
    async fn thaw(&self, id: &str) -> Result<bool, Error> {
        match unblocking(id, self.call("unpause", WRITE_DEADLINE, |client| client.unpause_container(id))).await {
            // Docker uses one status for a container that is running and for a failure of the runtime.
            Err(refusal @ Error::Refused { .. }) => match self.is_paused(id).await {
                Ok(false) | Err(Error::Refused { status: 404, .. }) => Ok(false),
                _ => Err(refusal),
            },
            result => result.map(|()| true),
        }
    }

    async fn is_paused(&self, id: &str) -> Result<bool, Error> {
        let options = None::<InspectContainerOptions>;
        let seen = self.call("inspect", READ_DEADLINE, |client| client.inspect_container(id, options)).await?;
        Ok(seen.state.and_then(|state| state.paused) == Some(true))
    }

    fn start_watchdog(&self, id: &str) -> Option<ChildStdin> {
        let mut command = Command::new("sh");
        command.args(["-c", WATCHDOG, "sh", &WATCHDOG_TIMEOUT.as_secs().to_string(), &self.inner.host, id]);
        command.process_group(0).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        command.spawn().inspect_err(|error| tracing::warn!(%error, "cannot start the watchdog of a pause")).ok()?.stdin
    }
}

/// Waits for a request about a container, and kills the starts of commands that may be blocking it.
async fn unblocking<T>(id: &str, request: impl Future<Output = T>) -> T {
    let mut request = Box::pin(request);
    loop {
        if let Ok(result) = timeout(BLOCKED_AFTER, &mut request).await {
            return result;
        }
        let container = id.to_owned();
        // Reading a command line blocks while its process waits for a disk, so nothing waits for this.
        tokio::task::spawn_blocking(move || {
            if processes::kill_starting_execs(&container) > 0 {
                tracing::warn!(container, "killed a command that was starting while its container was paused");
            }
        });
    }
}
