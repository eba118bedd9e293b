//! Clients that commit rows through every host, and the checks of what they were told.

use super::super::clients::now_ms;
use super::url;
use crate::harness::process::run;
use crate::harness::{eventually, seconds};
use crate::lab::N;
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};

/// An acknowledged commit.
#[derive(Clone, Debug)]
struct Commit {
    key: String,
    start_ms: u64,
    end_ms: u64,
    /// Identifies the primary that acknowledged it.
    timeline: String,
}

/// `tests/lab/commits.py`, until it is dropped.
pub(super) struct Clients {
    process: Child,
    commits: Arc<Mutex<Vec<Commit>>>,
}

/// Returns the output of a query.
pub(super) fn query(url: &str, sql: &str) -> Result<String, String> {
    let output = run("psql", &["--no-psqlrc", "-At", &format!("{url}?connect_timeout=5"), "--command", sql]);
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
    if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
}

impl Clients {
    /// Starts a client for each host, and waits for the first commit.
    pub(super) fn start() -> Self {
        let mut command = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("lab/commits.py"));
        command.args((1..=N).map(url)).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut process = command.spawn().expect("start the clients");
        let (output, commits) =
            (BufReader::new(process.stdout.take().expect("a pipe")), Arc::<Mutex<Vec<Commit>>>::default());
        let recorded = Arc::clone(&commits);
        std::thread::spawn(move || {
            for line in output.lines().map_while(Result::ok) {
                let [key, start, end, timeline] = line.split(' ').collect::<Vec<_>>()[..] else { panic!("{line}") };
                let (start_ms, end_ms) = (start.parse().expect("a time"), end.parse().expect("a time"));
                let commit = Commit { key: key.to_owned(), start_ms, end_ms, timeline: timeline.to_owned() };
                recorded.lock().expect("lock is not poisoned").push(commit);
            }
        });
        let clients = Self { process, commits };
        clients.await_commit(now_ms());
        clients
    }

    /// Returns how long after `since_ms` the first commit that began after it was acknowledged, if one has been.
    pub(super) fn time_to_commit(&self, since_ms: u64) -> Option<u64> {
        let commits = self.commits.lock().expect("lock is not poisoned");
        commits.iter().filter(|commit| commit.start_ms > since_ms).map(|commit| commit.end_ms - since_ms).min()
    }

    #[track_caller]
    pub(super) fn await_commit(&self, since_ms: u64) -> u64 {
        eventually("a commit is acknowledged", seconds(120), || self.time_to_commit(since_ms).ok_or("none yet"))
    }

    /// Runs `work`, and returns the longest time without an acknowledged commit, in milliseconds.
    #[track_caller]
    pub(super) fn longest_pause(&self, work: impl FnOnce()) -> u64 {
        let since_ms = now_ms();
        work();
        self.await_commit(now_ms());
        let mut ends: Vec<u64> = self.all().iter().map(|commit| commit.end_ms.max(since_ms)).collect();
        ends.sort_unstable();
        ends.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or_default()
    }

    /// Asserts that every acknowledged row exists, and that no primary acknowledged a commit that began after a later
    /// primary had acknowledged one. Returns the numbers of rows and primaries.
    #[track_caller]
    pub(super) fn check(&self) -> (usize, usize) {
        self.await_commit(now_ms());
        let commits = self.all();
        // The insert cannot commit on a former primary, which may still respond to reads.
        let sql = "INSERT INTO commits VALUES (gen_random_uuid()); SELECT key FROM commits";
        let read = || (1..=N).find_map(|host| query(&url(host), sql).ok());
        let rows = eventually("the rows are read", seconds(60), || read().ok_or("no host responds"));
        let stored: BTreeSet<&str> = rows.lines().collect();
        let lost: Vec<&Commit> = commits.iter().filter(|commit| !stored.contains(commit.key.as_str())).collect();
        assert!(lost.is_empty(), "{} acknowledged rows are lost, first {:?}", lost.len(), lost[0]);

        let timelines: BTreeSet<&String> = commits.iter().map(|commit| &commit.timeline).collect();
        for timeline in &timelines {
            let first = commits.iter().filter(|commit| commit.timeline == **timeline).map(|commit| commit.end_ms).min();
            let late = commits.iter().find(|commit| commit.timeline < **timeline && Some(commit.start_ms) > first);
            assert!(late.is_none(), "{late:?} was acknowledged after timeline {timeline} had begun");
        }
        (commits.len(), timelines.len())
    }

    fn all(&self) -> Vec<Commit> {
        self.commits.lock().expect("lock is not poisoned").clone()
    }
}

impl Drop for Clients {
    fn drop(&mut self) {
        drop(self.process.stdin.take());
        let _ = self.process.wait();
    }
}
