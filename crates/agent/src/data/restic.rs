//! Runs restic on one repository. Its password and the store's credentials pass through the environment.

use super::keys::Key;
use model::ResticSnapshot;
use serde::Deserialize;
use std::collections::VecDeque;
use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, BufReader};
use tokio::process::{ChildStderr, Command};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

/// Interrupts restic when its standard input closes, so that it releases its lock and never outlives the agent.
const WRAPPER: &str = r#"exec 3<&0; (read -r _ <&3; kill -INT 0) >/dev/null 2>&1 & exec restic "$@" </dev/null 3<&-"#;

/// How long an interrupted restic may take to exit.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);

/// Restic is stopped if it moves fewer bytes and uses fewer CPU ticks than these in this time. Before version 0.17, it
/// waits forever for a stalled request. Renewing its lock stays below both limits.
const STALL_TIMEOUT: Duration = Duration::from_mins(2);
const PROGRESS_BYTES_MIN: u64 = 32 << 10;
const PROGRESS_TICKS_MIN: u64 = 100;

/// Makes Go collect garbage before restic grows beyond this size, if that is possible.
const MEMORY_LIMIT: &str = "112MiB";

/// Restic has buffers for each core that it uses, and the node's apps need the cores too.
const CORES_MAX: usize = 4;

/// The exit code of a backup that could not read some files.
const INCOMPLETE: i32 = 3;

/// How much of restic's error output is reported.
const ERROR_LINES_MAX: usize = 3;
const ERROR_CHARACTERS_MAX: usize = 300;

/// Errors that show that stored data is wrong.
const CORRUPT: [&str; 7] = [
    "ciphertext verification failed",
    "invalid data returned",
    "wrong data returned",
    "not found in repository",
    "not found in index",
    "wrong password or no key found",
    "file is too short",
];

/// Errors that show that an object of the store is missing or truncated, if restic was loading one.
const MISSING: [&str; 3] = ["no such file or directory", "specified key does not exist", "range is not satisfiable"];

/// An installed restic that is new enough.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Version {
    major: u32,
    minor: u32,
}

impl Version {
    /// The first version that compresses.
    const MIN: Self = Self::new(14);

    pub(super) const fn new(minor: u32) -> Self {
        Self { major: 0, minor }
    }

    /// Returns the installed version, or why this agent cannot use restic.
    pub(super) async fn installed() -> Result<Self, String> {
        // Other users get no error from restic when it fails to restore a file's owner.
        if !rustix::process::geteuid().is_root() {
            return Err("the agent does not run as root".to_owned());
        }
        let text = crate::programs::RESTIC.version().await.unwrap_or_default();
        let mut numbers = text.split('.').map_while(|number| number.parse().ok());
        let version = numbers.next().zip(numbers.next()).map(|(major, minor)| Self { major, minor });
        version.filter(|version| *version >= Self::MIN).ok_or_else(|| "the node lacks restic 0.14 or later".to_owned())
    }

    pub(super) fn restores_holes(self) -> bool {
        self >= Self::new(15)
    }

    /// Returns whether it keeps the target of a symbolic link that is not UTF-8.
    pub(super) fn keeps_raw_links(self) -> bool {
        self >= Self::new(17)
    }
}

/// Why a run failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("another process has locked the restic repository: {0}")]
    Locked(String),
    /// Stored data is wrong or missing, or a prune has moved it meanwhile.
    #[error("the snapshot is damaged: {0}")]
    Damaged(String),
    #[error("it was cancelled")]
    Cancelled,
    #[error("the snapshot store has stalled: restic made no progress for {} s", STALL_TIMEOUT.as_secs())]
    Stalled,
    #[error("restic failed: {0}")]
    Restic(String),
    #[error("{0}")]
    Other(String),
}

impl From<String> for Error {
    fn from(message: String) -> Self {
        Self::Other(message)
    }
}

/// Restic, set up for one repository.
#[derive(Clone, Debug)]
pub(super) struct Restic {
    pub(super) version: Version,
    pub(super) store: store::Config,
    /// The repository's path in the store.
    pub(super) path: String,
    pub(super) key: Key,
    pub(super) cache: Option<PathBuf>,
}

/// One run of `restic backup`.
pub(super) struct BackupRun<'a> {
    pub(super) dir: &'a Path,
    /// The entries of `dir` to store.
    pub(super) volumes: &'a [OsString],
    /// Files with the same inode, size and times as in this snapshot are not read.
    pub(super) parent: Option<&'a str>,
    /// Nothing changes the files, so every one must be readable.
    pub(super) is_exact: bool,
}

/// Lets the caller stop a run, and see how many bytes it has written.
#[derive(Clone, Copy)]
pub(super) struct Supervision<'a> {
    pub(super) cancelled: &'a CancellationToken,
    pub(super) bytes_written: &'a AtomicU64,
}

#[derive(Deserialize)]
struct Summary {
    snapshot_id: String,
}

struct Exit {
    code: Option<i32>,
    output: Vec<u8>,
    errors: ErrorOutput,
}

#[derive(Default)]
struct ErrorOutput {
    last_lines: VecDeque<String>,
    damage: Option<String>,
    lock: Option<String>,
}

impl Restic {
    pub(super) async fn init(&self) -> Result<(), Error> {
        self.run(self.command("init").args(["--repository-version", "2"]), None).await?.check()
    }

    /// Stores a snapshot, and returns the start of its ID.
    pub(super) async fn backup(&self, backup: &BackupRun<'_>) -> Result<String, Error> {
        let mut command = self.command("backup");
        command.current_dir(backup.dir).stdout(Stdio::piped()).args(["--json", "--cleanup-cache"]);
        match backup.parent {
            Some(parent) => command.args(["--parent", parent]),
            None => command.arg("--force"),
        };
        if self.version >= Version::new(15) {
            command.arg("--no-scan");
        }
        if !backup.is_exact {
            // A running app can replace a directory with a symbolic link after restic has looked at it.
            command.arg("--one-file-system");
        }
        let exit = self.run(command.arg("--").args(backup.volumes), None).await?;
        if backup.is_exact || exit.code != Some(INCOMPLETE) {
            exit.check()?;
        }
        let mut lines = exit.output.split(|byte| *byte == b'\n');
        let summary = lines.find_map(|line| serde_json::from_slice::<Summary>(line).ok());
        summary.map(|summary| summary.snapshot_id).ok_or_else(|| Error::Restic("it printed no snapshot ID".to_owned()))
    }

    /// Restores a snapshot into `target`, or only reads all of its data if there is none.
    ///
    /// It takes no lock, so it works on a read-only store, and does not wait for the lock of a node that is lost.
    pub(super) async fn read(
        &self,
        snapshot: &ResticSnapshot,
        target: Option<&Path>,
        watch: Supervision<'_>,
    ) -> Result<(), Error> {
        let mut command = self.command(if target.is_some() { "restore" } else { "dump" });
        command.arg("--no-lock");
        if target.is_some() && snapshot.has_holes && self.version.restores_holes() {
            command.arg("--sparse");
        }
        match target {
            Some(target) => command.arg("--target").arg(target).args(["--", &snapshot.id]),
            None => command.args(["--", &snapshot.id, "/"]),
        };
        self.run(&mut command, Some(watch)).await?.check()
    }

    /// Reads the directories of a snapshot, which puts them into the cache. Fails immediately if one is missing.
    pub(super) async fn read_directories(&self, id: &str) -> Result<(), Error> {
        let watch = Supervision { cancelled: &CancellationToken::new(), bytes_written: &AtomicU64::new(0) };
        self.run(self.command("ls").args(["--no-lock", "--", id]), Some(watch)).await?.check()
    }

    /// Copies a snapshot from a local repository with the same key. It reads only the data that this one lacks.
    pub(super) async fn copy_from(&self, source: &Path, id: &str) -> Result<(), Error> {
        let mut command = self.command("copy");
        command.env("RESTIC_FROM_PASSWORD", OsStr::from_bytes(self.key.password.expose()));
        let watch = Supervision { cancelled: &CancellationToken::new(), bytes_written: &AtomicU64::new(0) };
        self.run(command.arg("--from-repo").arg(source).args(["--", id]), Some(watch)).await?.check()
    }

    /// Checks that restic can read and list a repository that has a configuration, but no keys.
    pub(super) async fn check_connection(&self) -> Result<(), Error> {
        match self.run(self.command("cat").args(["--no-lock", "config"]), None).await?.check() {
            Err(Error::Restic(message)) if message.contains("no key found") => Ok(()),
            result => result,
        }
    }

    /// Deletes the data that no snapshot refers to.
    pub(super) async fn prune(&self) -> Result<(), Error> {
        self.run(&mut self.command("prune"), None).await?.check()
    }

    /// Removes the locks of dead processes on this host, and those that no process has renewed for 30 minutes.
    pub(super) async fn remove_stale_locks(&self) -> Result<(), Error> {
        self.run(&mut self.command("unlock"), None).await?.check()
    }

    fn command(&self, subcommand: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", WRAPPER, "sh", subcommand, "--quiet"]).process_group(0);
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
        for (name, _) in std::env::vars_os().filter(|(name, _)| name.as_bytes().starts_with(b"RESTIC_")) {
            command.env_remove(name);
        }
        let cores = std::thread::available_parallelism().map_or(1, usize::from).min(CORES_MAX);
        command.env("GOMAXPROCS", cores.to_string()).env("GOMEMLIMIT", MEMORY_LIMIT);
        command.env("RESTIC_PASSWORD", OsStr::from_bytes(self.key.password.expose()));
        match &self.cache {
            Some(cache) => command.env("RESTIC_CACHE_DIR", cache),
            None => command.arg("--no-cache"),
        };
        let variable = |name: &str| std::env::var(name).ok();
        command.env("RESTIC_REPOSITORY", location(&self.store, &self.path, variable));
        if let Some(region) = self.store.region.clone().or_else(|| variable("AWS_REGION")) {
            command.env("AWS_DEFAULT_REGION", region);
        }
        if let Some(proxy) = variable("AWS_PROXY_URL") {
            command.env("HTTP_PROXY", &proxy).env("HTTPS_PROXY", &proxy);
        }
        if let Some((id, secret)) = &self.store.key {
            command.env("AWS_ACCESS_KEY_ID", id).env("AWS_SECRET_ACCESS_KEY", OsStr::from_bytes(secret.expose()));
            command.env_remove("AWS_SESSION_TOKEN");
        }
        command
    }

    /// Runs restic until it exits. Dropping the future interrupts it.
    async fn run(&self, command: &mut Command, watch: Option<Supervision<'_>>) -> Result<Exit, Error> {
        let failed = |error: std::io::Error| Error::Other(format!("cannot run restic: {error}"));
        let mut child = command.spawn().map_err(failed)?;
        let (stdin, stdout, stderr, pid) = (child.stdin.take(), child.stdout.take(), child.stderr.take(), child.id());
        let (mut output, mut errors) = (Vec::new(), ErrorOutput::default());
        let read_output = async {
            if let Some(mut stdout) = stdout {
                let _ = stdout.read_to_end(&mut output).await;
            }
        };
        let read_errors = async {
            if let Some(stderr) = stderr {
                // Restic retries a missing object for minutes, and an app may be down meanwhile.
                errors.read(stderr, !store::is_bucket(&self.store.store), watch.is_some()).await;
            }
        };
        let interruption = tokio::select! {
            _ = async { tokio::join!(read_output, read_errors) } => None,
            () = supervise(watch, pid) => Some(Error::Cancelled),
            () = until_stalled(|| activity(pid?)), if store::is_bucket(&self.store.store) => Some(Error::Stalled),
        };
        let Some(error) = interruption.or_else(|| errors.damage.take().map(Error::Damaged)) else {
            let code = child.wait().await.map_err(failed)?.code();
            return Ok(Exit { code, output, errors });
        };
        drop(stdin);
        if timeout(EXIT_TIMEOUT, child.wait()).await.is_err() {
            child.kill().await.map_err(failed)?;
        }
        Err(error)
    }
}

/// Counts the bytes that a process writes, until the run is cancelled.
async fn supervise(watch: Option<Supervision<'_>>, pid: Option<u32>) {
    let (Some(watch), Some(pid)) = (watch, pid) else { return std::future::pending().await };
    while watch.cancelled.run_until_cancelled(sleep(Duration::from_secs(1))).await.is_some() {
        let counters = tokio::fs::read_to_string(format!("/proc/{pid}/io")).await.unwrap_or_default();
        if let Some(bytes) = counters.lines().find_map(|line| line.strip_prefix("wchar: ")?.parse().ok()) {
            watch.bytes_written.store(bytes, Ordering::Relaxed);
        }
    }
}

/// Returns once a process has stopped making progress. `activity` returns its totals of bytes and CPU ticks.
pub(super) async fn until_stalled(mut activity: impl FnMut() -> Option<(u64, u64)>) {
    let (mut before, mut since) = ((0, 0), Instant::now());
    while since.elapsed() < STALL_TIMEOUT {
        sleep(Duration::from_secs(5)).await;
        let now = activity();
        if now.is_none_or(|(bytes, ticks)| {
            bytes >= before.0 + PROGRESS_BYTES_MIN || ticks >= before.1 + PROGRESS_TICKS_MIN
        }) {
            (before, since) = (now.unwrap_or(before), Instant::now());
        }
    }
}

/// Returns the bytes that a process has read and written, also on sockets, and the CPU ticks that it has used.
fn activity(pid: u32) -> Option<(u64, u64)> {
    let read = |file| std::fs::read_to_string(format!("/proc/{pid}/{file}")).ok();
    let (io, stat) = (read("io")?, read("stat")?);
    let bytes = io.lines().filter_map(|line| line.split_once("char: ")?.1.parse::<u64>().ok());
    let ticks = stat.rsplit_once(')')?.1.split_whitespace().skip(11).take(2);
    Some((bytes.sum(), ticks.filter_map(|number| number.parse::<u64>().ok()).sum()))
}

impl Exit {
    fn check(&self) -> Result<(), Error> {
        if self.code == Some(0) {
            return Ok(());
        }
        if let Some(lock) = &self.errors.lock {
            return Err(Error::Locked(lock.clone()));
        }
        let lines = Vec::from(self.errors.last_lines.clone()).join("; ");
        Err(Error::Restic(if lines.is_empty() { "it was killed".to_owned() } else { lines }))
    }
}

impl ErrorOutput {
    async fn read(&mut self, stderr: ChildStderr, is_directory: bool, stop_at_damage: bool) {
        let mut lines = BufReader::new(stderr).split(b'\n');
        while let Ok(Some(line)) = lines.next_segment().await {
            let line = String::from_utf8_lossy(&line);
            let short: String = line.trim().chars().take(ERROR_CHARACTERS_MAX).collect();
            if stop_at_damage && shows_damage(&line, is_directory) {
                // The agent stops restic, so it does not retry.
                let cause = short.split_once("retrying after").and_then(|(_, rest)| rest.split_once(": "));
                self.damage = Some(cause.map_or(short.as_str(), |(_, cause)| cause).to_owned());
                return;
            }
            if line.contains("repository is already locked") {
                self.lock = Some(short);
            } else if !short.is_empty() {
                self.last_lines.push_back(short);
                if self.last_lines.len() > ERROR_LINES_MAX {
                    self.last_lines.pop_front();
                }
            }
        }
    }
}

/// Returns whether a line of restic's error output blames the stored data, and not the network or this node.
pub(super) fn shows_damage(line: &str, is_directory: bool) -> bool {
    let is_truncated = is_directory && line.contains("unexpected EOF");
    let is_missing = line.starts_with("Load(") && (is_truncated || MISSING.iter().any(|text| line.contains(text)));
    is_missing || CORRUPT.iter().any(|text| line.contains(text))
}

/// Returns restic's name for the repository at `path` in a store.
pub(super) fn location(store: &store::Config, path: &str, variable: impl Fn(&str) -> Option<String>) -> String {
    let root = store.store.trim_end_matches('/');
    let Some(bucket) = root.strip_prefix("s3://") else { return format!("{root}/{path}") };
    let from_environment = ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT"].into_iter().find_map(variable);
    let endpoint = store.endpoint.clone().or(from_environment);
    format!("s3:{}/{bucket}/{path}", endpoint.as_deref().unwrap_or("https://s3.amazonaws.com").trim_end_matches('/'))
}
