//! Runs the programs and CI configurations that `ekiden init --template` generates, using the real `ekiden` binary.

use serde_json::Value;
use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};
use tempfile::TempDir;

const EKIDEN: &str = env!("CARGO_BIN_EXE_ekiden");

/// Generates a project with these options.
fn generate_project(options: &[&str]) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    let output = Command::new(EKIDEN).args(["init", "--name", "web"]).args(options).current_dir(&dir).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    dir
}

#[test]
fn every_ci_config_applies_the_project() {
    for (ci, file) in [
        ("github", ".github/workflows/deploy.yml"),
        ("gitlab", ".gitlab-ci.yml"),
        ("circleci", ".circleci/config.yml"),
        ("buildkite", ".buildkite/pipeline.yml"),
        ("jenkins", "Jenkinsfile"),
    ] {
        let dir = generate_project(&["--template", "backend", "--ci", ci]);
        let steps = steps(ci, &fs::read_to_string(dir.path().join(file)).unwrap());
        let (last, before) = steps.split_last().unwrap();
        for step in before {
            let did = run(step, dir.path());
            assert!(did.status.success(), "{ci}: {step}\n{did:?}");
        }
        // The command line is valid and fails only because there is no server.
        let did = run(last, dir.path());
        assert!(last.contains("ekiden apply") && last.contains("--wait"), "{ci}: {last}");
        assert_eq!(did.status.code(), Some(69), "{ci}: {last}\n{did:?}");
        assert!(!String::from_utf8_lossy(&did.stderr).contains("skipped"), "{ci}: {did:?}");
    }
}

/// Extracts the shell steps of a CI configuration, in order.
fn steps(ci: &str, recipe: &str) -> Vec<String> {
    if ci == "jenkins" {
        let lines = recipe.split("'''").nth(1).unwrap().lines().map(str::trim).filter(|it| !it.is_empty());
        return lines.map(str::to_owned).collect();
    }
    let mut steps = Vec::new();
    collect(&serde_saphyr::from_str(recipe).unwrap(), &mut steps);
    steps
}

fn collect(recipe: &Value, steps: &mut Vec<String>) {
    let text = |it: &Value| it.as_str().map(str::to_owned);
    match recipe {
        Value::Object(fields) => fields.iter().for_each(|(name, it)| match (name.as_str(), it) {
            ("run" | "command", Value::String(line)) => steps.push(line.clone()),
            ("script", Value::Array(lines)) => steps.extend(lines.iter().filter_map(text)),
            _ => collect(it, steps),
        }),
        Value::Array(items) => items.iter().for_each(|it| collect(it, steps)),
        _ => {}
    }
}

fn run(step: &str, dir: &Path) -> Output {
    let path = format!("{}:{}", Path::new(EKIDEN).parent().unwrap().display(), std::env::var("PATH").unwrap());
    let mut shell = Command::new("bash");
    shell.args(["-euo", "pipefail", "-c", step]).current_dir(dir).env("PATH", path);
    shell.env("EKIDEN_URL", format!("http://127.0.0.1:{}", test_ports::port()));
    shell.output().unwrap()
}

#[test]
fn backend_serves_requests_and_stops_on_sigterm() {
    let dir = generate_project(&["--template", "backend"]);
    let Some(mut server) = node(&dir, "server.mjs", &["0"]) else { return };
    let mut lines = BufReader::new(server.stdout.take().unwrap()).lines().map(Result::unwrap);
    let listening: Value = serde_json::from_str(&lines.next().unwrap()).unwrap();
    let port = listening["port"].as_u64().unwrap() as u16;
    for (path, status) in [("/healthz", "200 OK"), ("/", "200 OK"), ("//?", "404 Not Found")] {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
        write!(stream, "GET {path} HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n").unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        assert!(response.starts_with(&format!("HTTP/1.1 {status}\r\n")), "{path}: {response}");
    }
    terminate(server);
    assert!(lines.last().unwrap().contains("stopped"));
}

#[test]
fn worker_runs_and_stops_on_sigterm() {
    let dir = generate_project(&["--template", "worker"]);
    let Some(mut worker) = node(&dir, "worker.mjs", &[]) else { return };
    let mut lines = BufReader::new(worker.stdout.take().unwrap()).lines().map(Result::unwrap);
    for _ in 0..2 {
        assert!(lines.next().unwrap().contains("worked"));
    }
    assert!(dir.path().join("alive").exists(), "the health check reads this file");
    terminate(worker);
    assert!(lines.last().unwrap().contains("stopped"));
}

/// Starts a project's program. Skips the test if Node.js is missing.
fn node(dir: &TempDir, program: &str, args: &[&str]) -> Option<Child> {
    let mut node = Command::new("node");
    node.arg(program)
        .args(args)
        .current_dir(dir)
        .env("PAUSE_MS", "5")
        .env("ALIVE_FILE", "alive")
        .stdout(Stdio::piped());
    let started = node.spawn();
    if let Err(err) = &started {
        test_skip::skip(&format!("cannot start node: {err}"));
    }
    started.ok()
}

/// Stops a program with SIGTERM, as Docker does.
fn terminate(mut program: Child) {
    let pid = rustix::process::Pid::from_child(&program);
    rustix::process::kill_process(pid, rustix::process::Signal::TERM).unwrap();
    assert!(program.wait().unwrap().success());
}
