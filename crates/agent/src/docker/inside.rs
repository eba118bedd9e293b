//! Runs commands such as COMMAND health checks in containers, and ensures that none of their processes are left behind.

use super::names::member_name;
use super::{Docker, Error, READ_DEADLINE};
use crate::processes;
use agent_core::Outcome;
use bollard::exec::{CreateExecOptions, StartExecResults};
use futures::StreamExt;
use model::InstanceId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::timeout;

/// Bytes of a command's output to keep. Docker's own errors arrive there too.
const MAX_OUTPUT: usize = 500;

/// Maximum zombie processes per instance, which accumulate if the container's PID 1 does not reap children. They count
/// toward its process limit, so no more commands run beyond this.
const UNREAPED_MAX: usize = 256;

/// The hint about zombie processes.
pub(super) const UNREAPED: &str = "the container's PID 1 does not reap child processes, so commands leave zombies behind: set the app's Docker \
         parameter 'init' to 'true'";

/// How often to look for processes left by an earlier agent process or by a late Docker response.
const TIDY_EVERY: Duration = Duration::from_secs(30);

/// Tracks running commands by a tag in their environment.
#[derive(Debug)]
pub(super) struct Inside {
    /// The prefix of all tags from this agent, across restarts.
    agent: String,
    /// The prefix of the tags from this process.
    process: String,
    under_way: Mutex<UnderWay>,
}

#[derive(Debug, Default)]
struct UnderWay {
    given: u64,
    marks: BTreeSet<String>,
    /// Exec IDs of timed-out commands that the agent cannot kill, by instance, container and command line.
    left: BTreeMap<(InstanceId, String, String), String>,
    /// Zombie processes by instance.
    unreaped: BTreeMap<InstanceId, BTreeSet<processes::Name>>,
}

impl UnderWay {
    /// Records new zombies and prunes those that were reaped.
    fn stays(&mut self, instance: InstanceId, unreaped: BTreeSet<processes::Name>) {
        self.unreaped.entry(instance).or_default().extend(unreaped);
        self.unreaped.retain(|_, it| {
            it.retain(|it| processes::is_unreaped(*it));
            !it.is_empty()
        });
    }
}

/// A tag that stays active until this guard is dropped.
pub(super) struct Marked<'a> {
    inside: &'a Inside,
    pub(super) mark: String,
}

impl Drop for Marked<'_> {
    fn drop(&mut self) {
        self.inside.lock().marks.remove(&self.mark);
    }
}

impl Inside {
    pub(super) fn new(agent: u64) -> Self {
        let began = std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos();
        let agent = format!("{agent:016x}-");
        Self { process: format!("{agent}{:x}-{began:x}-", std::process::id()), agent, under_way: Mutex::default() }
    }

    pub(super) fn mark(&self) -> Marked<'_> {
        let mut under_way = self.lock();
        under_way.given += 1;
        let mark = format!("{}{}", self.process, under_way.given);
        under_way.marks.insert(mark.clone());
        Marked { inside: self, mark }
    }

    /// Returns whether an instance has too many zombies to run another command.
    pub(super) fn has_no_room(&self, instance: InstanceId) -> bool {
        let mut under_way = self.lock();
        if under_way.unreaped.get(&instance).is_none_or(|it| it.len() < UNREAPED_MAX) {
            return false;
        }
        under_way.stays(instance, BTreeSet::new());
        under_way.unreaped.get(&instance).is_some_and(|it| it.len() >= UNREAPED_MAX)
    }

    fn lock(&self) -> MutexGuard<'_, UnderWay> {
        self.under_way.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Docker {
    /// Runs a shell command in a container and maps its exit code to a check outcome. Docker's own failures do not
    /// count against the instance. Kills all of the command's processes before returning.
    pub(crate) async fn run_inside(
        &self,
        instance: InstanceId,
        container: &str,
        command: &str,
        deadline: Duration,
    ) -> Outcome {
        let key = (instance, container.to_owned(), command.to_owned());
        let left = self.inner.inside.lock().left.get(&key).cloned();
        if let Some(exec) = left {
            let before = self.call("exec", READ_DEADLINE, |it| it.inspect_exec(&exec)).await;
            if before.is_ok_and(|it| it.running == Some(true)) {
                let message = "the previous command is still running and cannot be killed from the agent's host";
                return Outcome::Failure(message.to_owned());
            }
            self.inner.inside.lock().left.remove(&key);
        }
        if self.inner.inside.has_no_room(instance) {
            let message = format!("the command was not run: {UNREAPED_MAX} zombie processes remain; {UNREAPED}");
            return Outcome::Failure(message);
        }
        let marked = self.inner.inside.mark();
        let shell = ["/bin/sh", "-c", command];
        let config = CreateExecOptions {
            cmd: Some(shell.iter().map(|it| (*it).to_owned()).collect()),
            env: Some(vec![format!("{}={}", processes::MARK, marked.mark)]),
            attach_stdout: Some(true),
            attach_stderr: Some(true),
            ..CreateExecOptions::default()
        };
        let Ok(exec) = self.make_inside(instance, container, config).await else { return Outcome::Ignored };
        let mut output = Vec::new();
        let ended = timeout(deadline, self.start_inside(&exec, &mut output)).await;
        let seen = self.call("exec", READ_DEADLINE, |it| it.inspect_exec(&exec)).await.ok();
        let pid = seen.as_ref().and_then(|it| i32::try_from(it.pid?).ok()).filter(|it| *it > 0);
        let mark = &marked.mark;
        let is_here = pid.is_none_or(|it| processes::carries(it, mark));
        let is_clean = self.clear_inside(instance, mark, pid).await;
        let outcome = match ended {
            Ok(Ok(())) => match seen.and_then(|it| it.exit_code) {
                Some(0) => Outcome::Success,
                Some(code) => Outcome::Failure(told(code, &output)),
                None => Outcome::Ignored,
            },
            Ok(Err(Error::Refused { message, .. })) => Outcome::Failure(message),
            Ok(Err(Error::Away(_))) => Outcome::Ignored,
            Err(_) => {
                if !is_here {
                    self.inner.inside.lock().left.insert(key, exec);
                }
                let message = format!("the command timed out after {} ms", deadline.as_millis());
                Outcome::Failure(if is_clean { message } else { format!("{message}; {UNREAPED}") })
            }
        };
        drop(marked);
        outcome
    }

    /// Creates an exec in a container, even if that was renamed, and returns the exec ID.
    pub(super) async fn make_inside(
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
                let Some(name) = self.name_of(instance, container).await else {
                    return Err(Error::Refused { status: 404, message });
                };
                self.call("exec", READ_DEADLINE, |it| it.create_exec(&name, config)).await
            }
            made => made,
        };
        Ok(made?.id)
    }

    /// Kills all processes with this tag. Returns false if they remain as zombies.
    pub(super) async fn clear_inside(&self, instance: InstanceId, mark: &str, pid: Option<i32>) -> bool {
        let unreaped = match processes::end(|it| it == mark, pid).await {
            Ok(ended) => processes::unreaped(&ended).await,
            Err(n) => {
                tracing::warn!(%instance, processes = n, "cannot kill processes that a command left in its container");
                BTreeSet::new()
            }
        };
        let is_clean = unreaped.is_empty();
        if !is_clean {
            self.inner.inside.lock().stays(instance, unreaped);
        }
        is_clean
    }

    /// Starts an exec and waits for it to exit, keeping the start of its output.
    async fn start_inside(&self, exec: &str, kept: &mut Vec<u8>) -> Result<(), Error> {
        if let StartExecResults::Attached { mut output, .. } = self.client()?.start_exec(exec, None).await? {
            while let Some(some) = output.next().await {
                let bytes = some.map(bollard::container::LogOutput::into_bytes).unwrap_or_default();
                let room = MAX_OUTPUT.saturating_sub(kept.len());
                kept.extend(bytes.iter().take(room));
            }
        }
        Ok(())
    }

    /// Periodically kills processes whose tag belongs to this agent but is no longer active. Never returns.
    pub(crate) async fn tidy_inside(&self) {
        let inside = &self.inner.inside;
        loop {
            let under_way = inside.lock().marks.clone();
            let newest = inside.lock().given;
            // Ignore tags issued after this snapshot.
            let is_left = |mark: &str| {
                let given = mark.strip_prefix(&inside.process).and_then(|it| it.parse::<u64>().ok());
                mark.starts_with(&inside.agent)
                    && !under_way.contains(mark)
                    && given.is_none_or(|given| given <= newest)
            };
            match processes::end(is_left, None).await {
                Ok(ended) if ended.is_empty() => {}
                Ok(ended) => {
                    tracing::info!(processes = ended.len(), "killed processes left in containers by earlier checks");
                }
                Err(n) => tracing::warn!(processes = n, "cannot kill processes left in containers by earlier checks"),
            }
            tokio::time::sleep(TIDY_EVERY).await;
        }
    }
}

/// Describes a command's exit code, with a hint if the image has no shell.
fn told(code: i64, output: &[u8]) -> String {
    let text = String::from_utf8_lossy(output);
    let missing = text.contains("/bin/sh") && text.contains("no such file or directory");
    match code {
        126 | 127 if missing => {
            "its image has no /bin/sh, which a COMMAND check needs: use an HTTP or a TCP check".to_owned()
        }
        _ => format!("the command exited with code {code}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tag_is_active_until_guard_is_dropped() {
        let inside = Inside::new(7);
        let (first, second) = (inside.mark(), inside.mark());
        assert!(first.mark.starts_with("0000000000000007-") && first.mark != second.mark);
        drop(first);
        assert_eq!(inside.lock().marks.iter().collect::<Vec<_>>(), [&second.mark]);
    }

    #[test]
    fn reports_image_without_shell() {
        let oci = "OCI runtime exec failed: exec failed: unable to start container process: exec: \"/bin/sh\": stat \
                   /bin/sh: no such file or directory: unknown\r\n";
        assert!(told(126, oci.as_bytes()).contains("has no /bin/sh"));
        assert!(told(127, oci.as_bytes()).contains("has no /bin/sh"));
        assert_eq!(told(127, b"sh: nginx: not found"), "the command exited with code 127");
        assert_eq!(told(1, oci.as_bytes()), "the command exited with code 1");
    }
}
