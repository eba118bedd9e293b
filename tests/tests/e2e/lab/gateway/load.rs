//! Runs `wrk` and `h2load` against the echo app while something happens, and counts the failed requests.

use super::hosts::{Hosts, output_of, repository};
use crate::harness::Tool;
use crate::harness::process::stdout_of;
use crate::harness::wait::print_measurement;
use crate::lab::StopOnDrop;
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// How long the load runs before and after the action.
const MARGIN: Duration = Duration::from_secs(2);

/// Responses take 100 ms, which limits the load and keeps a request in progress on every connection.
const QUERY: &str = "/?ms=100";

const BODY: &str = "a request that must not be sent twice";

/// A load generator, with the edge and the origin that it connects to.
#[derive(Clone, Copy)]
pub(super) enum Generator<'a> {
    Wrk(u64, &'a str),
    H2load(u64, &'a str),
}

#[derive(Default)]
struct Tally {
    total: u64,
    failed: u64,
    /// The output of the runs that had failures.
    evidence: String,
}

/// Runs `action` while each generator sends both GET and POST requests. Panics if any request fails.
pub(super) fn without_failures(hosts: &Hosts, what: &str, generators: &[Generator<'_>], action: impl FnOnce()) {
    let stop = &AtomicBool::new(false);
    let began = Instant::now();
    let tallies: Vec<Tally> = std::thread::scope(|scope| {
        let guard = StopOnDrop(stop);
        let start = |generator, post| {
            scope.spawn(move || match generator {
                Generator::Wrk(edge, origin) => wrk(hosts, edge, origin, post, stop),
                Generator::H2load(edge, origin) => h2load(hosts, edge, origin, post, stop),
            })
        };
        let threads: Vec<_> = generators.iter().flat_map(|it| [start(*it, false), start(*it, true)]).collect();
        std::thread::sleep(MARGIN);
        action();
        std::thread::sleep(MARGIN);
        drop(guard);
        threads.into_iter().map(|it| it.join().expect("a load generator")).collect()
    });
    let (total, failed) = tallies.iter().fold((0, 0), |sum, it| (sum.0 + it.total, sum.1 + it.failed));
    print_measurement(what, format!("{failed} of {total} requests failed in {:.0?}", began.elapsed()));
    assert_eq!(failed, 0, "{what}:\n{}", tallies.iter().map(|it| it.evidence.as_str()).collect::<String>());
    assert!(tallies.iter().all(|it| it.total > 0), "{what}: a load generator received no response");
}

fn wrk(hosts: &Hosts, edge: u64, origin: &str, post: bool, stop: &AtomicBool) -> Tally {
    let mut command = hosts.client(edge, Tool::Wrk.path());
    command.args(["--threads", "1", "--connections", "4", "--duration", "1h", "--timeout", "10s"]);
    command.args(["--script", &repository("tests/lab/echo/wrk.lua"), &format!("{origin}{QUERY}")]);
    if post {
        command.args(["--", BODY]);
    }
    let child = command.stdout(Stdio::piped()).spawn().expect("start wrk");
    while !stop.load(Ordering::Relaxed) {
        std::thread::sleep(Duration::from_millis(50));
    }
    stdout_of("kill", &["-INT", &child.id().to_string()]);
    let mut tally = Tally::default();
    tally.add(&String::from_utf8_lossy(&child.wait_with_output().expect("wait for wrk").stdout));
    tally
}

/// `h2load` reports nothing when it is interrupted, so it runs repeatedly for about five seconds.
fn h2load(hosts: &Hosts, edge: u64, origin: &str, post: bool, stop: &AtomicBool) -> Tally {
    let mut command = hosts.client(edge, Tool::H2load.path());
    command.args(["--requests=160", "--clients=2", "--max-concurrent-streams=2", "--npn-list=h2"]);
    command.args(["--connection-inactivity-timeout=10", &format!("{origin}{QUERY}")]);
    if post {
        command.arg("--data").arg(hosts.scratch.write(&format!("body-{edge}"), BODY));
    }
    let mut tally = Tally::default();
    while !stop.load(Ordering::Relaxed) {
        let output = output_of(&mut command);
        assert!(!output.contains("status codes:") || output.contains(" 0 3xx"), "redirected:\n{output}");
        tally.add(&output);
    }
    tally
}

impl Tally {
    /// Adds a run whose output has a line such as `requests: 9 total, 2 failed`.
    fn add(&mut self, output: &str) {
        let line = output.lines().find_map(|it| it.strip_prefix("requests: ")).unwrap_or_default();
        let count = |name: &str| {
            let found = line.split(", ").find_map(|it| it.strip_suffix(name)?.trim().parse::<u64>().ok());
            found.unwrap_or_else(|| panic!("no count of {name} requests in:\n{output}"))
        };
        self.total += count("total");
        self.failed += count("failed");
        if count("failed") > 0 {
            self.evidence += output;
        }
    }
}
