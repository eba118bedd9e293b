//! Processes of this machine, as `/proc` shows them: those that carry a mark.
//!
//! What runs inside of a container by the agent's wish carries a mark in its environment, which children inherit, also
//! those that leave their session or their parent. It is found by that mark and ended from outside: an image need not
//! have a shell, or `kill`, for that, and nothing in it can refuse.

use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::time::{Duration, Instant};

/// The environment variable that has the mark.
pub(crate) const MARK: &str = "EKIDEN_CHECK";

/// What was signalled is looked for again after this: the kernel ends a process within microseconds, unless it waits
/// for a disk.
const LOOK_AGAIN: Duration = Duration::from_millis(5);

/// What does not end within this waits for a disk or a network file system, and ends when that answers.
const END_WITHIN: Duration = Duration::from_secs(5);

/// A parent that waits for its children learns of an end at once; one that does not within this waits for none.
const REAPED_WITHIN: Duration = Duration::from_millis(200);

/// One process for ever: its number, and when it began, in the kernel's ticks.
pub(crate) type Name = (i32, u64);

/// A process, as far as it is of interest.
#[derive(Clone, Copy, Debug)]
struct Process {
    parent: i32,
    session: i32,
    /// When it began, in the kernel's ticks: with its number it names one process for ever.
    began: u64,
    /// It has ended, and its parent has not asked how.
    over: bool,
}

/// All processes that carry a mark which `is_ours` knows, and their descendants.
fn carriers(is_ours: &dyn Fn(&str) -> bool, since: Option<i32>, sessions: &mut BTreeSet<i32>) -> BTreeMap<i32, u64> {
    let last = last_pid();
    // Numbers are given in a circle: what came of a process has one between its own and the last.
    let is_later = |pid: &i32| match (since, last) {
        (Some(first), Some(last)) if first <= last => (first..=last).contains(pid),
        (Some(first), Some(last)) => *pid >= first || *pid <= last,
        _ => true,
    };
    let all: BTreeMap<i32, Process> = numbers().filter(is_later).filter_map(|it| Some((it, look(it)?))).collect();
    let alive = || all.iter().filter(|(_, it)| !it.over);
    let mut found = BTreeMap::new();
    for (pid, process) in alive() {
        if mark_of(*pid).is_some_and(|it| is_ours(&it)) {
            found.insert(*pid, process.began);
            if process.session == *pid {
                sessions.insert(*pid);
            }
        }
    }
    // Who has another environment is known by its parent, or by its session.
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
            found.insert(pid, process.began);
            if process.session == pid {
                sessions.insert(pid);
            }
        }
    }
}

/// Ends whatever carries a mark, with all that came of it; comes back when nothing of it runs any more, and tells what
/// was ended. `first` is the process that was given the mark, where that is known: nothing older is looked at then.
///
/// # Errors
/// How many are left after some seconds, or may not be ended.
pub(crate) async fn end(
    is_ours: impl Fn(&str) -> bool + Send + Sync,
    first: Option<i32>,
) -> Result<BTreeSet<Name>, usize> {
    let begun = Instant::now();
    let mut sessions = BTreeSet::new();
    let mut stopped = BTreeSet::new();
    loop {
        let found = carriers(&is_ours, first, &mut sessions);
        if found.is_empty() {
            return Ok(stopped);
        }
        if begun.elapsed() > END_WITHIN {
            return Err(found.len());
        }
        let new: Vec<(i32, u64)> =
            found.iter().map(|(pid, began)| (*pid, *began)).filter(|it| !stopped.contains(it)).collect();
        if new.is_empty() {
            // All stand still: none of them can make another while they are ended.
            for (pid, began) in found {
                signal(pid, began, Signal::KILL);
            }
            tokio::time::sleep(LOOK_AGAIN).await;
        }
        for (pid, began) in new {
            signal(pid, began, Signal::STOP);
            stopped.insert((pid, began));
        }
    }
}

/// Those of the ended processes that stay in the kernel's list, because their parent does not ask how they ended: where
/// it is the first one of a container, that is for as long as the container runs.
pub(crate) async fn unreaped(ended: &BTreeSet<Name>) -> BTreeSet<Name> {
    let begun = Instant::now();
    loop {
        let left: BTreeSet<Name> = ended.iter().copied().filter(|it| is_unreaped(*it)).collect();
        if left.is_empty() || begun.elapsed() > REAPED_WITHIN {
            return left;
        }
        tokio::time::sleep(LOOK_AGAIN).await;
    }
}

/// Whether a process has ended and is still in the kernel's list.
pub(crate) fn is_unreaped((pid, began): Name) -> bool {
    look(pid).is_some_and(|it| it.over && it.began == began)
}

/// Whether this process, on this machine, carries this mark.
pub(crate) fn carries(pid: i32, mark: &str) -> bool {
    mark_of(pid).is_some_and(|it| it == mark)
}

/// Signals the process that has this number and began then, and no other.
fn signal(pid: i32, began: u64, signal: Signal) {
    let Some(number) = Pid::from_raw(pid) else { return };
    // What is opened is one process for ever; whether it is the right one is asked after that.
    let Ok(process) = pidfd_open(number, PidfdFlags::empty()) else { return };
    if look(pid).is_some_and(|it| it.began == began) {
        let _ = pidfd_send_signal(&process, signal);
    }
}

/// The numbers of all processes.
fn numbers() -> impl Iterator<Item = i32> {
    let entries = fs::read_dir("/proc").into_iter().flatten();
    entries.filter_map(|it| it.ok()?.file_name().to_str()?.parse().ok())
}

fn look(pid: i32) -> Option<Process> {
    let text = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // A name may have spaces and brackets; behind the last bracket there are only fields.
    let fields: Vec<&str> = text.rsplit_once(')')?.1.split_ascii_whitespace().collect();
    let number = |n: usize| fields.get(n)?.parse().ok();
    Some(Process {
        over: matches!(*fields.first()?, "Z" | "X" | "x"),
        parent: number(1)?,
        session: number(3)?,
        began: fields.get(19)?.parse().ok()?,
    })
}

fn mark_of(pid: i32) -> Option<String> {
    let environment = fs::read(format!("/proc/{pid}/environ")).ok()?;
    let prefix = format!("{MARK}=");
    let value = environment.split(|it| *it == 0).find_map(|it| it.strip_prefix(prefix.as_bytes()))?;
    Some(String::from_utf8_lossy(value).into_owned())
}

/// The number that was given last.
fn last_pid() -> Option<i32> {
    fs::read_to_string("/proc/loadavg").ok()?.split_ascii_whitespace().nth(4)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::patience::until;
    use std::process::{Child, Command, Stdio};

    /// Runs a command line with a mark; waits until it has written a line.
    fn marked(mark: &str, line: &str) -> Child {
        let mut command = Command::new("sh");
        command.args(["-c", line]).env(MARK, mark).stdout(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let mut first = [0];
        std::io::Read::read_exact(child.stdout.as_mut().unwrap(), &mut first).unwrap();
        child
    }

    #[tokio::test]
    async fn what_carries_a_mark_ends_with_all_that_came_of_it() {
        let mark = format!("test-{}", std::process::id());
        let mut child = marked(
            &mark,
            "trap '' TERM HUP; setsid sh -c 'trap \"\" TERM; sleep 1000 & sleep 1000' & \
             env -i sh -c 'sleep 1000; true' & (setsid sleep 1000 &) ; (sleep 1000 &); echo; sleep 1000; true",
        );
        let other = marked(&format!("{mark}-other"), "echo; sleep 1000; true");
        let sleepers = || -> BTreeSet<Name> {
            let sleeps = |pid: i32| fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|it| it.starts_with(b"sleep"));
            carriers(&|it| it == mark, None, &mut BTreeSet::new()).into_iter().filter(|it| sleeps(it.0)).collect()
        };
        // The shell does not wait for what it has sent to the background before it writes its line.
        until("all six sleep", || sleepers().len() == 6);
        let before = sleepers();
        let ended = end(|it| it == mark, Some(child.id() as i32)).await.unwrap();
        assert!(ended.is_superset(&before), "{ended:?} of {before:?}");
        // Its parent, which is this test, has not asked yet how it ended.
        let id = child.id() as i32;
        let is_child = |it: &Name| it.0 == id;
        assert!(unreaped(&ended).await.iter().any(is_child));
        assert!(!child.wait().unwrap().success());
        assert!(!unreaped(&ended).await.iter().any(is_child));
        assert!(carriers(&|it| it == mark, None, &mut BTreeSet::new()).is_empty());
        assert!(carries(other.id() as i32, &format!("{mark}-other")));
        end(|it| it == format!("{mark}-other"), None).await.unwrap();
        let mut other = other;
        other.wait().unwrap();
    }
}
