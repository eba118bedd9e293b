//! Runs the simulated daemon's conformance suite against the real Docker daemon.

use crate::harness::process::{run, stdout_of};
use crate::harness::{Tool, docker, have};
use std::collections::BTreeSet;
use std::sync::Mutex;
use std::thread;
use tests::docker_conformance::{BEHAVIOURS, Docker, run_scenario};

/// Scenarios to run concurrently. They mostly wait for Docker.
const CONCURRENCY: usize = 6;

/// The host's Docker daemon, with separate names, ports and volumes for each scenario.
struct RealDocker {
    line: usize,
    image: &'static str,
    made: BTreeSet<String>,
    volumes: tempfile::TempDir,
}

impl RealDocker {
    fn new(line: usize, image: &'static str) -> Self {
        let volumes = tempfile::tempdir().expect("create temp dir");
        Self { line, image, made: BTreeSet::new(), volumes }
    }

    fn name(&self, short: &str) -> String {
        format!("ekiden-line-{}-{}-{short}", std::process::id(), self.line)
    }

    /// Uses ports below the ephemeral range that no other test uses.
    fn port(&self, text: &str) -> Vec<String> {
        let (port, transports) = text.split_once('/').expect("a port and its transports");
        let port = 29_000 + 4 * self.line as u16 + port.parse::<u16>().expect("a port");
        transports.split(',').map(|it| format!("--publish={port}:8080/{it}")).collect()
    }

    fn create(&mut self, name: &str, rest: &[&str]) -> Result<(), String> {
        let at = rest.iter().position(|it| *it == "volume");
        let ports = rest[1..at.unwrap_or(rest.len())].iter().flat_map(|it| self.port(it));
        let volume = at.map(|at| {
            let source = self.volumes.path().join(rest[at + 1]);
            format!("--mount=type=bind,source={},target=/data", source.display())
        });
        let (image, script) = match rest[0] {
            "web" => (self.image, "trap 'exit 143' TERM; while :; do sleep 0.05; done"),
            "slow" => (self.image, "trap '' TERM; while :; do sleep 0.05; done"),
            "crash" => (self.image, "sleep 0.2; exit 1"),
            // Long enough to be seen running on a busy host.
            "job" => (self.image, "sleep 3"),
            "greedy" => (self.image, "x=x; while :; do x=$x$x; done"),
            // Nothing listens on this port, so the pull fails immediately.
            "missing" => ("127.0.0.1:1/missing:1", ""),
            other => panic!("unknown program '{other}'"),
        };
        let mut args = vec!["create".to_owned(), "--name".to_owned(), self.name(name)];
        args.extend(["--memory=16m", "--memory-swap=16m", "--entrypoint=sh"].map(str::to_owned));
        args.extend(ports.chain(volume));
        args.extend([image, "-c", script].map(str::to_owned));
        self.made.insert(self.name(name));
        Self::run_docker(&args.iter().map(String::as_str).collect::<Vec<_>>())
    }

    /// Runs `docker` and classifies an error by its message. These messages rarely change.
    fn run_docker(args: &[&str]) -> Result<(), String> {
        const REFUSALS: [(&str, &str); 8] = [
            ("bind source path does not exist", "no volume"),
            ("is already in use by container", "name taken"),
            ("port is already allocated", "port taken"),
            ("address already in use", "port taken"),
            ("No such container", "no container"),
            ("container is running", "runs"),
            ("cannot remove a running container", "runs"),
            ("connection refused", "no image"),
        ];
        let done = run("docker", args);
        if done.status.success() {
            return Ok(());
        }
        let output = String::from_utf8_lossy(&done.stderr).into_owned();
        let found = REFUSALS.iter().find(|it| output.contains(it.0));
        Err(found.map_or(output, |it| it.1.to_owned()))
    }
}

impl Docker for RealDocker {
    fn perform(&mut self, command: &str, name: &str, rest: &[&str]) -> Result<(), String> {
        let full = self.name(name);
        match command {
            "volume" => std::fs::create_dir(self.volumes.path().join(name)).map_err(|it| it.to_string()),
            "create" => self.create(name, rest),
            "start" => Self::run_docker(&["start", &full]),
            "stop" => Self::run_docker(&["stop", "--time=1", &full]),
            "remove" => Self::run_docker(&["rm", &full]),
            "kill" => {
                Self::run_docker(&["kill", &full])?;
                Self::run_docker(&["wait", &full])
            }
            "wait" => Self::run_docker(&["wait", &full]),
            other => panic!("unknown operation '{other}'"),
        }
    }

    fn state_of(&mut self, name: &str) -> String {
        let Some(it) = docker::inspect(&self.name(name)) else { return "gone".to_owned() };
        let state = &it["State"];
        match state["Status"].as_str() {
            Some("exited") => {
                let was_killed = state["ExitCode"] == 137;
                let is_oom = state["OOMKilled"] == true || (was_killed && has_oom_event(&self.name(name)));
                let oom = if is_oom { ", out of memory" } else { "" };
                format!("ended {}{oom}", state["ExitCode"])
            }
            other => other.unwrap_or("nothing").to_owned(),
        }
    }
}

/// A busy daemon can learn of an OOM kill after the exit, and then reports it only as an event.
fn has_oom_event(container: &str) -> bool {
    let filter = format!("--filter=container={container}");
    // A negative duration is a time in the future.
    !stdout_of("docker", &["events", "--since=1m", "--until=-2s", "--filter=event=oom", &filter]).trim().is_empty()
}

impl Drop for RealDocker {
    fn drop(&mut self) {
        let made = self.made.iter().map(String::as_str);
        run("docker", &["rm", "--force"].into_iter().chain(made).collect::<Vec<_>>());
    }
}

#[test]
fn real_docker_matches_simulation() {
    if !have(&[Tool::Docker, Tool::Busybox]) {
        return;
    }
    let image = docker::image_with_shell();
    let (lines, otherwise) = (Mutex::new(BEHAVIOURS.iter().enumerate()), Mutex::new(Vec::new()));
    thread::scope(|scope| {
        for _ in 0..CONCURRENCY {
            scope.spawn(|| {
                loop {
                    let next = lines.lock().expect("lock is not poisoned").next();
                    let Some((n, (what, line))) = next else { return };
                    if let Err(error) = run_scenario(&mut RealDocker::new(n, image), line) {
                        otherwise.lock().expect("lock is not poisoned").push(format!("{what}: {error}"));
                    }
                }
            });
        }
    });
    assert_eq!(otherwise.into_inner().expect("lock is not poisoned"), [] as [&str; 0]);
}
