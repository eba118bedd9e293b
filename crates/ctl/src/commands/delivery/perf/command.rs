//! Runs a command and collects its resource usage and the metrics that it prints.

use super::blocks::{Sides, with_heartbeat};
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use perf::measured::{Pair, Side};
use perf::reading::{Better, Reading, Value};
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, getpid, kill_process_group, set_child_subreaper, waitid};
use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read as _, Seek as _};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use wait4::try_wait4_pid;

/// The number of output lines to show when a command fails.
const LINES_SHOWN: usize = 10;

/// Longer lines are split, because the output may have no line breaks.
const LINE_BYTES_MAX: u64 = 64 * 1024;

/// The command of each side.
pub(super) struct Commands<'a>(pub(super) Pair<&'a str>);

impl Sides for Commands<'_> {
    async fn run(&mut self, session: &mut Session<'_>, side: Side, what: &str) -> Result<Vec<Reading>> {
        let line = match side {
            Side::Parent => self.0.parent,
            Side::Child => self.0.child,
        };
        let dir = session.path("");
        with_heartbeat(session, what, run(line, &dir)).await.map_err(|err| err.at(what))
    }
}

/// Runs a command with `sh -c` and returns its metrics.
///
/// Terminates any processes that it leaves behind, and all of its processes if the future is dropped.
async fn run(line: &str, dir: &Path) -> Result<Vec<Reading>> {
    let failed = |err: io::Error| Error::new(Kind::Unexpected, format!("cannot run `{line}`: {err}"));
    // Unlike a pipe, a file never blocks the command.
    let mut output = tempfile::tempfile().map_err(failed)?;
    let began = Instant::now();
    let group = ProcessGroup(start(line, dir, &output).map_err(failed)?);
    let took = group.wait_for_exit(began).await.map_err(failed)?;
    let pid = group.0.as_raw_nonzero().get().unsigned_abs();
    drop(group);
    let used =
        try_wait4_pid(pid).map_err(failed)?.ok_or_else(|| failed(io::Error::other("the process has not exited")))?;
    let said = CommandOutput::read(&mut output).map_err(failed)?;
    if !used.status.success() {
        let err = Error::new(Kind::Unexpected, format!("`{line}` failed: {}", used.status));
        return Err(said.last.into_iter().fold(err, Error::detail));
    }
    let own = |metric: &str, unit: &str, value: f64| Reading {
        metric: metric.to_owned(),
        unit: unit.to_owned(),
        better: Better::Less,
        value: Value::Amount(value),
    };
    let cpu = used.rusage.utime + used.rusage.stime;
    let mut readings = vec![
        own("wall-time", "s", took.as_secs_f64()),
        own("cpu-time", "s", cpu.as_secs_f64()),
        own("peak-memory", "bytes", used.rusage.maxrss as f64),
    ];
    for it in said.metrics {
        readings.push(
            it.map_err(|why| Error::new(Kind::Unexpected, format!("`{line}` printed an invalid metric: {why}")))?,
        );
    }
    Ok(readings)
}

/// Starts a command in a new session and returns its leader's PID.
///
/// Linux includes memory from before `exec` in a process's peak RSS, so a direct child would start at this process's
/// size, which is more than many commands use. An intermediate process therefore starts the command and exits, and the
/// command is reparented to this process.
fn start(line: &str, dir: &Path, output: &File) -> io::Result<Pid> {
    set_child_subreaper(Some(getpid()))?;
    let mut starter = Command::new("setsid");
    starter.args(["sh", "-c", "echo $$ && exec sh -c \"$0\" >&2", line]).current_dir(dir);
    // As a group leader, `setsid` cannot create a session itself, so it forks.
    starter.process_group(0).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(output.try_clone()?);
    let mut starter = starter.spawn()?;
    let mut pid = String::new();
    if let Some(reported) = starter.stdout.take() {
        BufReader::new(reported).read_line(&mut pid)?;
    }
    starter.wait()?;
    pid.trim().parse().ok().and_then(Pid::from_raw).ok_or_else(|| io::Error::other("cannot start `setsid sh`"))
}

/// A command's process group. The leader must not have been reaped yet, which prevents reuse of its PID.
struct ProcessGroup(Pid);

impl ProcessGroup {
    /// Waits for the leader to exit and returns the time since `began`.
    async fn wait_for_exit(&self, began: Instant) -> io::Result<Duration> {
        let pid = self.0;
        let wait = move || -> io::Result<Duration> {
            while let Err(err) = waitid(WaitId::Pid(pid), WaitIdOptions::EXITED | WaitIdOptions::NOWAIT) {
                if err != rustix::io::Errno::INTR {
                    return Err(err.into());
                }
            }
            Ok(began.elapsed())
        };
        tokio::task::spawn_blocking(wait).await.map_err(io::Error::other)?
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        // Usually no process is left.
        let _ = kill_process_group(self.0, Signal::TERM);
    }
}

/// A command's parsed output.
#[derive(Default)]
struct CommandOutput {
    /// Its metrics, or the errors of malformed metric lines.
    metrics: Vec<Result<Reading, String>>,
    /// Its last lines.
    last: VecDeque<String>,
}

impl CommandOutput {
    fn read(output: &mut File) -> io::Result<Self> {
        output.rewind()?;
        let (mut reader, mut line, mut said) = (BufReader::new(output), Vec::new(), Self::default());
        while reader.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut line)? > 0 {
            let text = String::from_utf8_lossy(&line);
            said.metrics.extend(Reading::parse(&text));
            if said.last.len() == LINES_SHOWN {
                said.last.pop_front();
            }
            said.last.push_back(text.trim_end().to_owned());
            line.clear();
        }
        Ok(said)
    }
}
