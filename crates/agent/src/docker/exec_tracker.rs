//! Runs commands such as COMMAND health checks in containers, and ensures that none of their processes are left behind.

use super::check_output::CheckOutput;
use super::freeze::StartPermit;
use super::names::member_name;
use super::{Docker, Error, READ_DEADLINE};
use crate::processes;
use agent_core::ProbeOutcome;
use bollard::exec::{CreateExecOptions, StartExecResults};
use futures::StreamExt;
use model::{InstanceId, Redactor};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::timeout;

/// Maximum zombie processes per instance, which accumulate if the container's PID 1 does not reap children. They count
/// toward its process limit, so no more commands run beyond this.
const ZOMBIES_MAX: usize = 256;

/// The hint about zombie processes.
pub(super) const ZOMBIE_HINT: &str = "the container's PID 1 does not reap child processes, so commands leave zombies behind: set the app's Docker \
         parameter 'init' to 'true'";

/// How often to look for processes left by an earlier agent process or by a late Docker response.
const CLEANUP_INTERVAL: Duration = Duration::from_secs(30);

/// Tracks running commands by a tag in their environment.
#[derive(Debug)]
pub(super) struct ExecTracker {
    /// The prefix of all tags from this agent, across restarts.
    agent: String,
    /// The prefix of the tags from this process.
    process: String,
    state: Mutex<TrackerState>,
}

#[derive(Debug, Default)]
struct TrackerState {
    issued: u64,
    active_tags: BTreeSet<String>,
    /// Exec IDs of timed-out commands that the agent cannot kill, by instance, container and command line.
    unkillable: BTreeMap<(InstanceId, String, Vec<String>), String>,
    /// Zombie processes by instance.
    zombies: BTreeMap<InstanceId, BTreeSet<processes::ProcessKey>>,
}

impl TrackerState {
    /// Records new zombies and prunes those that were reaped.
    fn record_zombies(&mut self, instance: InstanceId, unreaped: BTreeSet<processes::ProcessKey>) {
        self.zombies.entry(instance).or_default().extend(unreaped);
        self.zombies.retain(|_, it| {
            it.retain(|it| processes::is_unreaped(*it));
            !it.is_empty()
        });
    }
}

/// A tag that stays active until this guard is dropped.
pub(super) struct TagGuard<'a> {
    inside: &'a ExecTracker,
    pub(super) tag: String,
}

impl Drop for TagGuard<'_> {
    fn drop(&mut self) {
        self.inside.lock().active_tags.remove(&self.tag);
    }
}

impl ExecTracker {
    pub(super) fn new(agent: u64) -> Self {
        let began = std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos();
        let agent = format!("{agent:016x}-");
        Self { process: format!("{agent}{:x}-{began:x}-", std::process::id()), agent, state: Mutex::default() }
    }

    pub(super) fn new_tag(&self) -> TagGuard<'_> {
        let mut under_way = self.lock();
        under_way.issued += 1;
        let tag = format!("{}{}", self.process, under_way.issued);
        under_way.active_tags.insert(tag.clone());
        TagGuard { inside: self, tag }
    }

    /// Returns whether an instance has too many zombies to run another command.
    pub(super) fn has_too_many_zombies(&self, instance: InstanceId) -> bool {
        let mut under_way = self.lock();
        if under_way.zombies.get(&instance).is_none_or(|it| it.len() < ZOMBIES_MAX) {
            return false;
        }
        under_way.record_zombies(instance, BTreeSet::new());
        under_way.zombies.get(&instance).is_some_and(|it| it.len() >= ZOMBIES_MAX)
    }

    fn lock(&self) -> MutexGuard<'_, TrackerState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Docker {
    /// Runs a program in a container and maps its exit code to a check outcome. Docker's own failures do not
    /// count against the instance. Kills all of the command's processes before returning.
    pub(crate) async fn run_check_command(
        &self,
        instance: InstanceId,
        container: &str,
        command: &[String],
        deadline: Duration,
        redactor: Option<&Redactor>,
    ) -> ProbeOutcome {
        let key = (instance, container.to_owned(), command.to_vec());
        let left = self.inner.inside.lock().unkillable.get(&key).cloned();
        if let Some(exec) = left {
            let before = self.call("exec", READ_DEADLINE, |it| it.inspect_exec(&exec)).await;
            if before.is_ok_and(|it| it.running == Some(true)) {
                let message = "the previous command is still running and cannot be killed from the agent's host";
                return ProbeOutcome::Failure(message.to_owned());
            }
            self.inner.inside.lock().unkillable.remove(&key);
        }
        if self.inner.inside.has_too_many_zombies(instance) {
            let message = format!("the command was not run: {ZOMBIES_MAX} zombie processes remain; {ZOMBIE_HINT}");
            return ProbeOutcome::Failure(message);
        }
        let marked = self.inner.inside.new_tag();
        let config = CreateExecOptions {
            cmd: Some(command.to_vec()),
            env: Some(vec![format!("{}={}", processes::TAG_VAR, marked.tag)]),
            attach_stdout: Some(true),
            attach_stderr: Some(true),
            ..CreateExecOptions::default()
        };
        let Some(permit) = self.try_start_permit(instance) else { return ProbeOutcome::Ignored };
        let Ok(exec) = self.create_exec_in(instance, container, config).await else { return ProbeOutcome::Ignored };
        let mut output = CheckOutput::default();
        let ended = timeout(deadline, self.run_exec(&exec, permit, &mut output)).await;
        let seen = self.call("exec", READ_DEADLINE, |it| it.inspect_exec(&exec)).await.ok();
        let pid = seen.as_ref().and_then(|it| i32::try_from(it.pid?).ok()).filter(|it| *it > 0);
        let mark = &marked.tag;
        let is_here = pid.is_none_or(|it| processes::has_tag(it, mark));
        let is_clean = self.kill_tagged(instance, mark, pid).await;
        let outcome = match ended {
            Ok(Ok(())) => match seen.and_then(|it| it.exit_code) {
                Some(0) => ProbeOutcome::Success,
                Some(code) => ProbeOutcome::Failure(output.describe_exit(code, redactor)),
                None => ProbeOutcome::Ignored,
            },
            Ok(Err(Error::Refused { message, .. })) => ProbeOutcome::Failure(message),
            Ok(Err(Error::Unavailable(_))) => ProbeOutcome::Ignored,
            Err(_) => {
                if !is_here {
                    self.inner.inside.lock().unkillable.insert(key, exec);
                }
                let message = format!("the command timed out after {} ms", deadline.as_millis());
                let message = output.append_to(message, redactor);
                ProbeOutcome::Failure(if is_clean { message } else { format!("{message}; {ZOMBIE_HINT}") })
            }
        };
        drop(marked);
        outcome
    }

    /// Creates an exec in a container, even if that was renamed, and returns the exec ID.
    pub(super) async fn create_exec_in(
        &self,
        instance: InstanceId,
        container: &str,
        config: CreateExecOptions<String>,
    ) -> Result<String, Error> {
        let first = self.inner.names.get(instance);
        let name = if container.is_empty() { first } else { member_name(&first, container) };
        // A name without the instance id was chosen by a user, and may have passed to another container.
        let made = if name.contains(&instance.to_string()) {
            self.call("exec", READ_DEADLINE, |it| it.create_exec(&name, config.clone())).await
        } else {
            Err(Error::Refused { status: 404, message: format!("No such container: {name}") })
        };
        let made = match made {
            Err(Error::Refused { status: 404, message }) => {
                let Some(name) = self.container_name(instance, container).await else {
                    return Err(Error::Refused { status: 404, message });
                };
                self.call("exec", READ_DEADLINE, |it| it.create_exec(&name, config)).await
            }
            made => made,
        };
        Ok(made?.id)
    }

    /// Kills all processes with this tag. Returns false if they remain as zombies.
    pub(super) async fn kill_tagged(&self, instance: InstanceId, mark: &str, pid: Option<i32>) -> bool {
        let unreaped = match processes::kill_tagged(|it| it == mark, pid).await {
            Ok(ended) => processes::unreaped(&ended).await,
            Err(n) => {
                tracing::warn!(%instance, processes = n, "cannot kill processes that a command left in its container");
                BTreeSet::new()
            }
        };
        let is_clean = unreaped.is_empty();
        if !is_clean {
            self.inner.inside.lock().record_zombies(instance, unreaped);
        }
        is_clean
    }

    /// Starts an exec and waits for it to exit, keeping its output.
    async fn run_exec(&self, exec: &str, permit: StartPermit, kept: &mut CheckOutput) -> Result<(), Error> {
        if let StartExecResults::Attached { mut output, .. } = self.start_exec(exec, None, permit).await? {
            while let Some(some) = output.next().await {
                let bytes = some.map(bollard::container::LogOutput::into_bytes).unwrap_or_default();
                kept.push(&bytes);
            }
        }
        Ok(())
    }

    /// Periodically kills processes whose tag belongs to this agent but is no longer active. Never returns.
    pub(crate) async fn kill_leftovers_forever(&self) {
        let inside = &self.inner.inside;
        loop {
            let under_way = inside.lock().active_tags.clone();
            let newest = inside.lock().issued;
            // Ignore tags issued after this snapshot.
            let is_left = |mark: &str| {
                let given = mark.strip_prefix(&inside.process).and_then(|it| it.parse::<u64>().ok());
                mark.starts_with(&inside.agent)
                    && !under_way.contains(mark)
                    && given.is_none_or(|given| given <= newest)
            };
            match processes::kill_tagged(is_left, None).await {
                Ok(ended) if ended.is_empty() => {}
                Ok(ended) => {
                    tracing::info!(processes = ended.len(), "killed processes left in containers by earlier checks");
                }
                Err(n) => tracing::warn!(processes = n, "cannot kill processes left in containers by earlier checks"),
            }
            tokio::time::sleep(CLEANUP_INTERVAL).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tag_is_active_until_guard_is_dropped() {
        let inside = ExecTracker::new(7);
        let (first, second) = (inside.new_tag(), inside.new_tag());
        assert!(first.tag.starts_with("0000000000000007-") && first.tag != second.tag);
        drop(first);
        assert_eq!(inside.lock().active_tags.iter().collect::<Vec<_>>(), [&second.tag]);
    }
}
