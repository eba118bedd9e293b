//! Finds and kills processes on the host through `/proc`, by tag or by container.
//!
//! Commands that the agent runs in a container carry a tag in their environment. Children inherit it, even if they
//! leave their session or parent. The agent kills them from the host, so the image needs no shell or `kill`, and
//! nothing in it can interfere.

use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::time::{Duration, Instant};

/// The environment variable that holds the tag.
pub(crate) const TAG_VAR: &str = "EKIDEN_CHECK";

/// The polling interval after a signal. A process exits within microseconds unless it is blocked on I/O.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A process that outlasts this is blocked on a disk or network file system, and exits when that responds.
const KILL_TIMEOUT: Duration = Duration::from_secs(5);

/// A parent that has not reaped a child within this time is assumed never to do so.
const REAP_TIMEOUT: Duration = Duration::from_millis(200);

/// The length of a full Docker container ID.
const CONTAINER_ID_LEN: usize = 64;

/// A unique process identity: its PID and its start time in clock ticks.
pub(crate) type ProcessKey = (i32, u64);

/// The relevant fields of `/proc/PID/stat`.
#[derive(Clone, Copy, Debug)]
struct Process {
    parent: i32,
    session: i32,
    /// The start time in clock ticks.
    start_time: u64,
    /// It has exited but has not been reaped.
    is_zombie: bool,
}

/// Returns the processes whose tag matches `is_ours`, and their descendants.
fn tagged_processes(
    is_ours: &dyn Fn(&str) -> bool,
    since: Option<i32>,
    sessions: &mut BTreeSet<i32>,
) -> BTreeMap<i32, u64> {
    let last = last_pid();
    // PIDs wrap around: descendants lie between the first PID and the last one assigned.
    let is_later = |pid: &i32| match (since, last) {
        (Some(first), Some(last)) if first <= last => (first..=last).contains(pid),
        (Some(first), Some(last)) => *pid >= first || *pid <= last,
        _ => true,
    };
    let all: BTreeMap<i32, Process> = all_pids().filter(is_later).filter_map(|it| Some((it, read_stat(it)?))).collect();
    let alive = || all.iter().filter(|(_, it)| !it.is_zombie);
    let mut found = BTreeMap::new();
    for (pid, process) in alive() {
        if tag_of(*pid).is_some_and(|it| is_ours(&it)) {
            found.insert(*pid, process.start_time);
            if process.session == *pid {
                sessions.insert(*pid);
            }
        }
    }
    // Processes that replaced their environment are found by parent or session.
    loop {
        let more: Vec<_> = alive()
            .filter(|(pid, it)| {
                !found.contains_key(*pid) && (found.contains_key(&it.parent) || sessions.contains(&it.session))
            })
            .map(|(pid, it)| (*pid, *it))
            .collect();
        if more.is_empty() {
            return found;
        }
        for (pid, process) in more {
            found.insert(pid, process.start_time);
            if process.session == pid {
                sessions.insert(pid);
            }
        }
    }
}

/// Kills all tagged processes and their descendants, waits for them to exit, and returns them. If `first`, the
/// originally tagged process, is known, older processes are skipped.
///
/// # Errors
/// Returns the number of processes that remain after a timeout.
pub(crate) async fn kill_tagged(
    is_ours: impl Fn(&str) -> bool + Send + Sync,
    first: Option<i32>,
) -> Result<BTreeSet<ProcessKey>, usize> {
    let begun = Instant::now();
    let mut sessions = BTreeSet::new();
    let mut stopped = BTreeSet::new();
    loop {
        let found = tagged_processes(&is_ours, first, &mut sessions);
        if found.is_empty() {
            return Ok(stopped);
        }
        if begun.elapsed() > KILL_TIMEOUT {
            return Err(found.len());
        }
        let new: Vec<(i32, u64)> =
            found.iter().map(|(pid, began)| (*pid, *began)).filter(|it| !stopped.contains(it)).collect();
        if new.is_empty() {
            // All are stopped now, so none can fork while they are killed.
            for (pid, began) in found {
                signal(pid, began, Signal::KILL);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        for (pid, began) in new {
            signal(pid, began, Signal::STOP);
            stopped.insert((pid, began));
        }
    }
}

/// Kills the processes in a container's cgroup, and returns how many there were. Blocks while it scans `/proc`.
pub(crate) fn kill_in_container(id: &str) -> usize {
    let mut killed = BTreeSet::new();
    loop {
        let mut found_more = false;
        for (pid, process) in all_pids().filter_map(|it| Some((it, read_stat(it)?))) {
            let cgroups = fs::read_to_string(format!("/proc/{pid}/cgroup")).unwrap_or_default();
            if !process.is_zombie && is_in_container(&cgroups, id) && killed.insert((pid, process.start_time)) {
                signal(pid, process.start_time, Signal::KILL);
                found_more = true;
            }
        }
        // A process may have forked just before it was killed.
        if !found_more {
            return killed.len();
        }
    }
}

/// Kills the runtime's processes that are starting a command in a container, and returns their number.
pub(crate) fn kill_starting_execs(id: &str) -> usize {
    let mut count = 0;
    for (pid, process) in all_pids().filter_map(|pid| Some((pid, read_stat(pid)?))) {
        if is_starting_exec(&fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default(), id) {
            signal(pid, process.start_time, Signal::KILL);
            count += 1;
        }
    }
    count
}

/// Returns whether this is containerd's call of an OCI runtime, which exits as soon as the command runs.
fn is_starting_exec(command_line: &str, id: &str) -> bool {
    let words: Vec<&str> = command_line.split_terminator('\0').collect();
    words.last() == Some(&id) && ["exec", "--process", "--detach"].iter().all(|word| words.contains(word))
}

/// Returns whether the contents of `/proc/PID/cgroup` name this container, as Docker's cgroupfs or systemd driver does.
fn is_in_container(cgroups: &str, id: &str) -> bool {
    let scope = format!("docker-{id}.scope");
    id.len() == CONTAINER_ID_LEN && cgroups.split(['/', '\n']).any(|it| it == id || it == scope)
}

/// Returns the killed processes that remain as zombies. If their parent is a container's PID 1, they remain for the
/// life of the container.
pub(crate) async fn unreaped(ended: &BTreeSet<ProcessKey>) -> BTreeSet<ProcessKey> {
    let begun = Instant::now();
    loop {
        let left: BTreeSet<ProcessKey> = ended.iter().copied().filter(|it| is_unreaped(*it)).collect();
        if left.is_empty() || begun.elapsed() > REAP_TIMEOUT {
            return left;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Returns whether a process is a zombie.
pub(crate) fn is_unreaped((pid, began): ProcessKey) -> bool {
    read_stat(pid).is_some_and(|it| it.is_zombie && it.start_time == began)
}

/// Returns whether the host process `pid` has this tag.
pub(crate) fn has_tag(pid: i32, mark: &str) -> bool {
    tag_of(pid).is_some_and(|it| it == mark)
}

/// Signals a process only if its start time matches, which guards against PID reuse.
fn signal(pid: i32, began: u64, signal: Signal) {
    let Some(number) = Pid::from_raw(pid) else { return };
    // Open the pidfd first, so that the check and the signal refer to the same process.
    let Ok(process) = pidfd_open(number, PidfdFlags::empty()) else { return };
    if read_stat(pid).is_some_and(|it| it.start_time == began) {
        let _ = pidfd_send_signal(&process, signal);
    }
}

/// Returns all PIDs.
fn all_pids() -> impl Iterator<Item = i32> {
    let entries = fs::read_dir("/proc").into_iter().flatten();
    entries.filter_map(|it| it.ok()?.file_name().to_str()?.parse().ok())
}

fn read_stat(pid: i32) -> Option<Process> {
    let text = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The command name may contain spaces and parentheses, so split at the last one.
    let fields: Vec<&str> = text.rsplit_once(')')?.1.split_ascii_whitespace().collect();
    let number = |n: usize| fields.get(n)?.parse().ok();
    Some(Process {
        is_zombie: matches!(*fields.first()?, "Z" | "X" | "x"),
        parent: number(1)?,
        session: number(3)?,
        start_time: fields.get(19)?.parse().ok()?,
    })
}

fn tag_of(pid: i32) -> Option<String> {
    let environment = fs::read(format!("/proc/{pid}/environ")).ok()?;
    let prefix = format!("{TAG_VAR}=");
    let value = environment.split(|it| *it == 0).find_map(|it| it.strip_prefix(prefix.as_bytes()))?;
    Some(String::from_utf8_lossy(value).into_owned())
}

/// Returns the most recently assigned PID.
fn last_pid() -> Option<i32> {
    fs::read_to_string("/proc/loadavg").ok()?.split_ascii_whitespace().nth(4)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_wait::until;
    use std::process::{Child, Command, Stdio};

    /// Runs a tagged shell command and waits for its first output.
    fn marked(mark: &str, line: &str) -> Child {
        let mut command = Command::new("sh");
        command.args(["-c", line]).env(TAG_VAR, mark).stdout(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let mut first = [0];
        std::io::Read::read_exact(child.stdout.as_mut().unwrap(), &mut first).unwrap();
        child
    }

    #[test]
    fn recognizes_only_the_start_of_a_command_in_the_given_container() {
        for (line, expected) in [
            ("runc --root /run exec --process /tmp/p --detach --pid-file /p abc ", true),
            ("runc --root /run exec --process /tmp/p --detach --pid-file /p other ", false),
            ("runc --root /run resume abc ", false),
            ("docker exec --detach abc echo abc ", false),
        ] {
            assert_eq!(is_starting_exec(&line.replace(' ', "\0"), "abc"), expected, "{line}");
        }
    }

    #[test]
    fn only_a_full_container_id_matches_a_cgroup() {
        let id = "ab".repeat(32);
        for (cgroups, expect) in [
            (format!("0::/docker/{id}\n"), true),
            (format!("0::/system.slice/docker-{id}.scope/init.scope\n"), true),
            (format!("5:memory:/docker/{id}\n0::/\n"), true),
            (format!("0::/system.slice/backup-{id}.service\n"), false),
            (format!("0::/docker/{}\n", "cd".repeat(32)), false),
        ] {
            assert_eq!(is_in_container(&cgroups, &id), expect, "{cgroups}");
            assert!(!is_in_container(&cgroups, "") && !is_in_container(&cgroups, "docker"));
        }
    }

    #[tokio::test]
    async fn kills_tagged_processes_and_descendants() {
        let mark = format!("test-{}", std::process::id());
        let mut child = marked(
            &mark,
            "trap '' TERM HUP; setsid sh -c 'trap \"\" TERM; sleep 1000 & sleep 1000' & \
             env -i sh -c 'sleep 1000; true' & (setsid sleep 1000 &) ; (sleep 1000 &); echo; sleep 1000; true",
        );
        let other = marked(&format!("{mark}-other"), "echo; sleep 1000; true");
        let sleepers = || -> BTreeSet<ProcessKey> {
            let sleeps = |pid: i32| fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|it| it.starts_with(b"sleep"));
            tagged_processes(&|it| it == mark, None, &mut BTreeSet::new())
                .into_iter()
                .filter(|it| sleeps(it.0))
                .collect()
        };
        // The shell prints its line before its background jobs have started.
        until("all six `sleep` processes run", || sleepers().len() == 6);
        let before = sleepers();
        let ended = kill_tagged(|it| it == mark, Some(child.id() as i32)).await.unwrap();
        assert!(ended.is_superset(&before), "{ended:?} of {before:?}");
        // This test is the parent and has not reaped it yet.
        let id = child.id() as i32;
        let is_child = |it: &ProcessKey| it.0 == id;
        assert!(unreaped(&ended).await.iter().any(is_child));
        assert!(!child.wait().unwrap().success());
        assert!(!unreaped(&ended).await.iter().any(is_child));
        assert!(tagged_processes(&|it| it == mark, None, &mut BTreeSet::new()).is_empty());
        assert!(has_tag(other.id() as i32, &format!("{mark}-other")));
        kill_tagged(|it| it == format!("{mark}-other"), None).await.unwrap();
        let mut other = other;
        other.wait().unwrap();
    }
}
