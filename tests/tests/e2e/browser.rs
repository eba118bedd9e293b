//! Runs the web UI's browser tests (`ui/tests/e2e.mjs`) against their own server and containers.
//!
//! These are the slowest tests. Tests start in name order, so this module's name keeps them from running alone at the
//! end.

use crate::databases::project::build_images;
use crate::harness::process::run;
use crate::harness::tools::skip;
use crate::harness::{Cluster, Dev, Tool, docker, have, http};
use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Command, Stdio};

/// Returns the web UI's source directory.
pub(crate) fn ui_dir() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../ui")
}

/// Returns whether `make ui` has installed the test dependencies.
pub(crate) fn is_set_up() -> bool {
    ui_dir().join("node_modules/playwright-core").exists()
        || skip("the web UI's packages are not installed: run make ui")
}

/// Starts a server that includes the web UI, or returns `None` if the test has to be skipped.
fn start_server() -> Option<Dev> {
    if !have(&[Tool::Docker, Tool::Node, Tool::Chromium]) || !is_set_up() {
        return None;
    }
    docker::image_with_shell();
    // Long enough for the tests that fail on purpose, and short enough to watch the deployment fail.
    let dev = Dev::start(&["--deployment-deadline", "60s", "--attribute", "price_per_hour=0.096"]);
    let page = http::get(dev.cluster().http, "/ui/").expect("a response");
    if page.to_string().contains("make ui") {
        skip("the binary was built without the web UI: run make ui and rebuild");
        return None;
    }
    Some(dev)
}

/// The command that runs a browser test script against `cluster`.
pub(crate) fn script(path: &str, cluster: &Cluster) -> Command {
    let mut command = Command::new("setpriv");
    command
        .args(["--pdeathsig", "KILL"])
        .arg(Tool::Node.path())
        .arg(path)
        .current_dir(ui_dir())
        .env("EKIDEN_URL", format!("http://{}", cluster.http));
    command
}

/// Runs a script that must succeed. It waits for `handle` whenever it prints a line `!REQUEST`.
pub(crate) fn run_with_requests(mut script: Command, mut handle: impl FnMut(&str)) {
    let mut browser = script.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("node starts");
    let mut responses = browser.stdin.take().expect("a pipe");
    for line in BufReader::new(browser.stdout.take().expect("a pipe")).lines() {
        let line = line.expect("text");
        if let Some(request) = line.strip_prefix('!') {
            handle(request);
            responses.write_all(b"done\n").expect("write to node's stdin");
        } else {
            println!("{line}");
        }
    }
    let status = browser.wait().expect("wait for node");
    assert!(status.success(), "{status}");
}

#[test]
fn a_teams_first_week_works_in_a_browser() {
    if !build_images() {
        return;
    }
    let Some(dev) = start_server() else { return };
    let output = script("tests/week.mjs", &dev.cluster()).stderr(Stdio::inherit()).output().expect("node starts");
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{}:\n{printed}", output.status);
    println!("{printed}");
}

#[test]
fn forms_rollbacks_and_volumes_work_in_a_browser() {
    let Some(dev) = start_server() else { return };
    let output = script("tests/changes.mjs", &dev.cluster()).stderr(Stdio::inherit()).output().expect("node starts");
    assert!(output.status.success(), "{}:\n{}", output.status, String::from_utf8_lossy(&output.stdout));
}

#[test]
fn pages_work_in_a_browser() {
    run_page_tests("", "axe finds");
}

/// This runs axe about 300 times, so it gets a time limit of its own.
#[test]
fn pages_are_accessible() {
    run_page_tests("axe finds", "");
}

fn run_page_tests(only: &str, skipped: &str) {
    let Some(mut dev) = start_server() else { return };
    let mut command = script("tests/e2e.mjs", &dev.cluster());
    command.args([only, skipped]);
    run_with_requests(command, |request| match request {
        "kill" => dev.kill_hard(),
        "start" => dev.restart(),
        _ => panic!("unknown request {request}"),
    });
}

#[test]
fn problems_operations_and_channels_work_in_a_browser() {
    let Some(dev) = start_server() else { return };
    let output = script("tests/operating.mjs", &dev.cluster()).stderr(Stdio::inherit()).output().expect("node starts");
    assert!(output.status.success(), "{}:\n{}", output.status, String::from_utf8_lossy(&output.stdout));
}

#[test]
fn ui_unit_tests_pass() {
    if !have(&[Tool::Node]) || !is_set_up() {
        return;
    }
    let units = ui_dir().join("tests/units.mjs");
    let output = run(Tool::Node.path(), &["--test", &units.display().to_string()]);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
}
