//! Child processes that never outlive the test, and their scratch directories.

use super::wait::eventually;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, SystemTime};

/// A child process that is killed on drop.
pub(crate) struct Process {
    name: String,
    child: Child,
    log: PathBuf,
}

impl Process {
    /// Starts a process that writes to `log`. If the test is killed, the kernel kills the child.
    pub(crate) fn start(name: &str, program: &Path, args: &[&str], log: &Path) -> Self {
        let out = File::options().create(true).append(true).open(log).expect("a log");
        let child = Command::new("setpriv")
            .args(["--pdeathsig", "KILL"])
            .arg(program)
            .args(args)
            .stdin(Stdio::null())
            .stdout(out.try_clone().expect("a second handle"))
            .stderr(out)
            .spawn()
            .unwrap_or_else(|error| panic!("cannot start {name}: {error}"));
        Self { name: name.to_owned(), child, log: log.to_owned() }
    }

    /// Sends a signal by its name.
    pub(crate) fn signal(&self, signal: &str) {
        let pid = self.child.id().to_string();
        let sent = Command::new("sh").args(["-c", &format!("kill -{signal} {pid}")]).status().expect("a shell");
        assert!(sent.success(), "cannot send {signal} to {}", self.name);
    }

    /// Sends SIGKILL and waits for the exit.
    pub(crate) fn kill_hard(&mut self) {
        self.child.kill().expect("a child can be killed");
        self.child.wait().expect("a child can be waited for");
    }

    /// Sends SIGTERM and waits for the exit.
    pub(crate) fn terminate(&mut self, limit: Duration) -> ExitStatus {
        self.signal("TERM");
        self.wait_for_exit(limit)
    }

    pub(crate) fn wait_for_exit(&mut self, limit: Duration) -> ExitStatus {
        let (name, child) = (&self.name, &mut self.child);
        eventually(&format!("{name} exits"), limit, || match child.try_wait() {
            Ok(Some(status)) => Ok(status),
            Ok(None) => Err("still running".to_owned()),
            Err(error) => Err(error.to_string()),
        })
    }

    /// Panics with the tail of the log if the process has exited.
    pub(crate) fn check(&mut self) {
        if let Ok(Some(status)) = self.child.try_wait() {
            panic!("{} exited ({status}); last log lines:\n{}", self.name, tail(&self.log, 20));
        }
    }

    /// Returns its log.
    pub(crate) fn log_text(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap_or_default()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
        if std::thread::panicking() {
            eprintln!("--- last log lines of {}:\n{}---", self.name, tail(&self.log, 60));
        }
    }
}

fn tail(log: &Path, n: usize) -> String {
    let text = std::fs::read_to_string(log).unwrap_or_default();
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(n)..].iter().flat_map(|it| ["    ", it, "\n"]).collect()
}

/// Runs a command to completion.
pub(crate) fn run(program: impl AsRef<Path>, args: &[&str]) -> Output {
    let program = program.as_ref();
    let output = Command::new(program).args(args).stdin(Stdio::null()).output();
    output.unwrap_or_else(|error| panic!("cannot run {}: {error}", program.display()))
}

/// Runs a command that must succeed and returns its stdout.
#[track_caller]
pub(crate) fn stdout_of(program: impl AsRef<Path>, args: &[&str]) -> String {
    let program = program.as_ref();
    let output = run(program, args);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{} {args:?}: {}: {stderr}", program.display(), output.status);
    String::from_utf8(output.stdout).expect("text")
}

/// A temporary directory that is removed on drop, unless the test failed.
pub(crate) struct Scratch {
    path: PathBuf,
}

impl Scratch {
    pub(crate) fn new() -> Self {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let name = format!("ekiden-e2e-{}-{}", std::process::id(), COUNT.fetch_add(1, Ordering::Relaxed));
        let path = std::env::temp_dir().join(name);
        if path.exists() {
            // A failed test with the same process ID has kept it.
            return Self::new();
        }
        std::fs::create_dir_all(&path).expect("a directory for the test");
        Self { path }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    /// Writes a file in the directory and returns its path.
    pub(crate) fn write(&self, name: &str, content: impl AsRef<[u8]>) -> PathBuf {
        let path = self.path(name);
        std::fs::write(&path, content).expect("write scratch file");
        path
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("--- the test's files are in {}", self.path.display());
        } else {
            let _ = std::fs::remove_dir_all(&self.path);
        }
    }
}

/// Returns unused ports that no other test has been given.
pub(crate) fn free_ports<const N: usize>() -> [u16; N] {
    std::array::from_fn(|_| test_ports::port())
}

/// Returns the first and last of a range of host ports that no other node has been given.
pub(crate) fn port_range() -> (u16, u16) {
    let range = test_ports::range();
    (range.start, range.end - 1)
}

/// Calls `build` unless a test of this run already has. Under nextest each test is a process, so a file records that.
pub(crate) fn once_per_run(name: &str, build: impl FnOnce()) {
    static RUN: LazyLock<String> =
        LazyLock::new(|| std::env::var("NEXTEST_RUN_ID").unwrap_or_else(|_| format!("{:?}", SystemTime::now())));
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR"));
    std::fs::create_dir_all(dir).expect("create Cargo's directory for tests");
    let path = dir.join(format!("{name}.built"));
    let lock = File::options().create(true).append(true).open(&path).expect("open the record of a build");
    lock.lock().expect("lock the record of a build");
    if std::fs::read_to_string(&path).expect("read the record of a build") != *RUN {
        build();
        std::fs::write(&path, &*RUN).expect("record a build");
    }
}
