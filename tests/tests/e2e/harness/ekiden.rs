//! Runs the `ekiden` binary.

use super::cluster::Cluster;
use super::docker;
use super::http;
use super::process::{Process, Scratch, free_ports, port_range};
use super::wait::{eventually, seconds};
use serde_json::Value;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};

/// Returns the binary, which `cargo build --workspace` puts two directories above this test.
pub(crate) fn ekiden() -> PathBuf {
    let test = std::env::current_exe().expect("a path");
    let program = test.ancestors().nth(2).expect("a target directory").join("ekiden");
    assert!(program.exists(), "{} is not built: cargo build --workspace", program.display());
    program
}

/// `ekiden dev` with its own data directory.
pub(crate) struct Dev {
    process: Process,
    cluster: Cluster,
    id: String,
    args: Vec<String>,
    pub(crate) scratch: Scratch,
}

impl Dev {
    /// Starts it with extra arguments and waits until it is ready.
    pub(crate) fn start(args: &[&str]) -> Self {
        docker::images();
        let scratch = Scratch::new();
        let [port] = free_ports();
        let cluster = Cluster { http: SocketAddr::from(([127, 0, 0, 1], port)) };
        let data_dir = scratch.path("data");
        let mut all = vec!["dev".to_owned(), "--listen".to_owned(), cluster.http.to_string()];
        let (first, last) = port_range();
        all.extend(["--data-dir".to_owned(), data_dir.display().to_string()]);
        all.extend(["--ports".to_owned(), format!("{first}-{last}")]);
        all.extend(args.iter().map(|&it| it.to_owned()));
        // The minimum healthy time has its own tests and would only slow down the others.
        if !args.contains(&"--min-healthy-time") {
            all.extend(["--min-healthy-time", "0s"].map(str::to_owned));
        }
        let process = launch(&all, &scratch);
        let mut it = Self { process, cluster, id: String::new(), args: all, scratch };
        it.ready();
        it
    }

    pub(crate) fn cluster(&self) -> Cluster {
        self.cluster
    }

    /// Returns the cluster id.
    pub(crate) fn id(&self) -> &str {
        &self.id
    }

    /// `kill -9`.
    pub(crate) fn kill_hard(&mut self) {
        self.process.kill_hard();
    }

    /// Sends SIGTERM and returns the exit status.
    pub(crate) fn terminate(&mut self) -> ExitStatus {
        self.process.terminate(seconds(20))
    }

    /// Restarts it on the same data directory.
    pub(crate) fn restart(&mut self) {
        self.process = launch(&self.args, &self.scratch);
        self.ready();
    }

    /// Runs a second process on the same data directory, which must exit on its own. Returns its status and output.
    pub(crate) fn start_second(&self) -> (ExitStatus, String) {
        let [port] = free_ports();
        let mut args: Vec<&str> = self.args.iter().map(String::as_str).collect();
        let address = format!("127.0.0.1:{port}");
        args[2] = &address;
        let log = self.scratch.path("second.log");
        let mut second = Process::start("a second ekiden", &ekiden(), &args, &log);
        (second.wait_for_exit(seconds(20)), second.log_text())
    }

    /// Returns its log.
    pub(crate) fn log_text(&self) -> String {
        self.process.log_text()
    }

    fn ready(&mut self) {
        self.id = ready(&self.cluster, || self.process.check());
    }
}

/// Waits until a cluster has a leader and a ready node. Returns the cluster id.
pub(crate) fn ready(cluster: &Cluster, mut check: impl FnMut()) -> String {
    eventually("the cluster responds and has a node", seconds(30), || {
        check();
        let nodes = http::get(cluster.http, "/v3/nodes").map_err(|it| it.to_string())?;
        if nodes.json()["nodes"][0]["status"] != "ready" {
            return Err(nodes.to_string());
        }
        let info = http::get(cluster.http, "/v2/info").map_err(|it| it.to_string())?;
        match &info.json()["frameworkId"] {
            Value::String(id) => Ok(id.clone()),
            _ => Err(info.to_string()),
        }
    })
}

fn launch(args: &[String], scratch: &Scratch) -> Process {
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    Process::start("ekiden dev", &ekiden(), &args, &scratch.path("ekiden.log"))
}

impl Drop for Dev {
    fn drop(&mut self) {
        let _ = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            self.process.kill_hard();
            if !self.id.is_empty() {
                docker::remove_all(&self.id);
            }
        }));
    }
}

/// The exit code and output of a CLI command.
#[derive(Debug)]
pub(crate) struct CliOutput {
    pub(crate) code: i32,
    pub(crate) out: String,
    pub(crate) err: String,
}

/// Runs a CLI command against a cluster.
pub(crate) fn run_cli(cluster: &Cluster, args: &[&str]) -> CliOutput {
    run_cli_in(cluster, Path::new("."), args)
}

/// Runs a CLI command against a cluster in the directory `dir`.
pub(crate) fn run_cli_in(cluster: &Cluster, dir: &Path, args: &[&str]) -> CliOutput {
    run_program_in(&ekiden(), cluster, dir, args)
}

/// Returns the released binaries that `EKIDEN_RELEASES` lists like `PATH`, oldest first, and then the current one.
pub(crate) fn all_clis() -> Vec<PathBuf> {
    let listed = std::env::var_os("EKIDEN_RELEASES").unwrap_or_default();
    std::env::split_paths(&listed).filter(|path| !path.as_os_str().is_empty()).chain([ekiden()]).collect()
}

/// Returns whether a binary has a top-level command, which tells apart releases that report the same version.
pub(crate) fn has_command(program: &Path, command: &str) -> bool {
    super::process::run(program, &["help", command]).status.success()
}

/// Like [`run_cli_in`], with any release's binary.
pub(crate) fn run_program_in(program: &Path, cluster: &Cluster, dir: &Path, args: &[&str]) -> CliOutput {
    let output = Command::new(program)
        .args(args)
        .current_dir(dir)
        .env("EKIDEN_URL", format!("http://{}", cluster.http))
        .stdin(Stdio::null())
        .output()
        .expect("start ekiden");
    CliOutput {
        code: output.status.code().unwrap_or(-1),
        out: String::from_utf8_lossy(&output.stdout).into_owned(),
        err: String::from_utf8_lossy(&output.stderr).into_owned(),
    }
}
