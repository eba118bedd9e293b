//! Measures the time to serve the list of problems in a large cluster, and what computing it costs the idle leader.

use crate::Scale;
use crate::api::{Lister, definition};
use crate::fleet::{PER_NODE, populate};
use crate::http;
use crate::idle_gateways::{Gateways, identities};
use crate::load::{Client as _, drive, median};
use crate::process::Scratch;
use crate::report::{Row, Table};
use crate::servers::BenchCluster;
use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use std::time::{Duration, Instant, SystemTime};
use tokio::time::sleep;
use wire::v3::{ClusterProblem, ProblemList};

pub(crate) const TITLE: &str = "The list of problems in a large cluster";

const METHOD: &str = "\
Three servers manage simulated agents and gateways, with 50 instances on each node.
The leader reuses its list for a few seconds, but computes a new one for the first request *after a write*.
The added CPU time is the cost of such a request, once per observed interval between two lists, relative to the rest of the idle leader's time.
That rest includes receiving the nodes' probe results and running the leader's own probes.
To cause problems, all gateways disconnect; then 100 apps are added that fit on no node.";

const PATH: &str = "/v3/problems";
const TARGET_MS: f64 = 50.0;
const TARGET_PERCENT: f64 = 10.0;
const N_WRITES: u32 = 20;
const N_WAITING: usize = 100;

/// Lets the leader finish the other work that a write causes.
const AFTER_WRITE: Duration = Duration::from_millis(200);

/// How often the leader checks whether its list is too old.
const LEADER_INTERVAL: Duration = Duration::from_secs(1);

const LIST_TIMEOUT: Duration = Duration::from_mins(5);

/// Runs this section.
pub(crate) async fn run(table: &mut Table, scratch: &Scratch, scale: &Scale) -> Result<()> {
    table.section(TITLE);
    table.describe_method(METHOD);
    let n_nodes = scale.n_nodes;
    let (members, mut agents, _) = populate(table, scratch, n_nodes).await?;
    table.progress("connecting gateways");
    agents.stop_decoding_assignments();
    let mut gateways = Gateways::start(&members, &identities(&members, n_nodes)?).await?;

    table.progress("idle");
    let is_healthy = |list: &ProblemList| {
        list.pending.is_empty() && list.not_checked.is_empty() && !list.all().any(ClusterProblem::needs_attention)
    };
    wait_for_list(&members, is_healthy).await?;
    let interval_s = list_interval_s(&members).await?;
    let (begun, before) = (Instant::now(), members.leading().cpu_seconds());
    sleep(scale.load.max(Duration::from_secs(1)) * 5).await;
    let idle_load = (members.leading().cpu_seconds() - before) / begun.elapsed().as_secs_f64();

    let what = format!("{n_nodes} nodes, {} instances, healthy", n_nodes * PER_NODE);
    let (cpu, elapsed) = measure_requests(table, &members, scale, &what).await?;
    gateways.check()?;
    // A request's CPU time and the idle load each consist of the list and the same other load.
    let other_load = (idle_load * interval_s - cpu.as_secs_f64()) / (interval_s - elapsed.as_secs_f64());
    ensure!(other_load > 0.0, "a list takes {cpu:?}, which exceeds the measured idle load");
    let list_load = idle_load - other_load;
    table.push(Row::plain("interval between two lists", interval_s, "s"));
    table.push(Row::plain("leader CPU time for one list", list_load * interval_s * 1e3, "ms"));
    table.push(Row::plain("idle leader: CPU time per second", idle_load * 1e3, "ms").published());
    let percent = list_load / other_load * 100.0;
    table.push(
        Row::at_most("idle leader: CPU time added by computing the list", percent, TARGET_PERCENT, "%").published(),
    );

    table.progress("disconnecting gateways");
    drop(gateways);
    let n_down = |list: &ProblemList| list.all().filter(|problem| problem.code == "gateway-down").count();
    let list = wait_for_list(&members, |list| n_down(list) == n_nodes).await?;
    measure_requests(table, &members, scale, &format!("{} problems", list.all().count())).await?;

    table.progress("adding apps that fit nowhere");
    add_waiting_apps(&members).await?;
    measure_requests(table, &members, scale, &format!("also {N_WAITING} waiting apps")).await?;
    agents.check().await
}

async fn add_waiting_apps(members: &BenchCluster) -> Result<()> {
    for n in 0..N_WAITING {
        let mut app = definition(n);
        (app["id"], app["cpus"]) = (json!(format!("/waiting/app-{n}")), json!(300));
        let (status, response) = http::send_request(members.leader, "POST", "/v2/apps", &app.to_string()).await?;
        ensure!(status == 201, "POST /v2/apps: {status}: {response}");
    }
    let n_waiting = |list: &ProblemList| list.all().filter(|problem| problem.code == "app-waiting").count();
    wait_for_list(members, |list| n_waiting(list) == N_WAITING).await.map(drop)
}

/// Reports the response times. Returns the leader's mean CPU time during a request after a write, and its mean duration.
async fn measure_requests(
    table: &mut Table,
    members: &BenchCluster,
    scale: &Scale,
    what: &str,
) -> Result<(Duration, Duration)> {
    let connection = http::Connection::open(members.leader).await?;
    let mut lister = Lister { connection, request: http::request("GET", PATH, "") };
    let (mut cpu, mut times) = (Duration::ZERO, Vec::new());
    for _ in 0..N_WRITES {
        write(members).await?;
        sleep(AFTER_WRITE).await;
        let (meter, begun) = (members.leading().cpu_meter(), Instant::now());
        lister.run_once().await?;
        times.push(begun.elapsed());
        cpu += meter();
    }
    let reused = drive(vec![lister], scale.load).await?;
    let computed_ms = median(times.iter().map(|time| time.as_secs_f64() * 1e3));
    for (name, ms) in [("p50", reused.p50_ms), ("p99", reused.p99_ms), ("p50 after a write", computed_ms)] {
        table.push(Row::at_most(format!("{what}: `GET {PATH}`, {name}"), ms, TARGET_MS, "ms").published());
    }
    Ok((cpu / N_WRITES, times.iter().sum::<Duration>() / N_WRITES))
}

/// Adds a log entry that changes no app and no node.
async fn write(members: &BenchCluster) -> Result<()> {
    let until = model::Timestamp::from(SystemTime::now() + Duration::from_hours(1)).to_string();
    let mute = json!({ "code": "app-down", "subject": "/team-0/app-0", "until": until, "reason": "benchmark" });
    let (status, response) =
        http::send_request(members.leader, "POST", "/v3/problems/mutes", &mute.to_string()).await?;
    ensure!(status == 200, "POST /v3/problems/mutes: {status}: {response}");
    Ok(())
}

/// Returns the time between two successive lists.
async fn list_interval_s(members: &BenchCluster) -> Result<f64> {
    let first = wait_for_list(members, |_| true).await?.checked_at;
    let second = wait_for_list(members, |list| list.checked_at != first).await?.checked_at;
    let parse = |time: &str| wire::time::parse(time).context("the list has an invalid time");
    let interval = Duration::from_millis(parse(&second)?.since_ms(parse(&first)?));
    // In a small cluster, every request gets a new list.
    Ok(interval.max(LEADER_INTERVAL).as_secs_f64())
}

async fn wait_for_list(members: &BenchCluster, is_expected: impl Fn(&ProblemList) -> bool) -> Result<ProblemList> {
    let begun = Instant::now();
    loop {
        let (status, response) = http::send_request(members.leader, "GET", PATH, "").await?;
        ensure!(status == 200, "GET {PATH}: {status}: {response}");
        let list: ProblemList = serde_json::from_value(response)?;
        if is_expected(&list) {
            return Ok(list);
        }
        let first = (list.problems.first(), list.pending.first(), list.not_checked.first());
        ensure!(begun.elapsed() < LIST_TIMEOUT, "unexpected list, which begins with {first:?}");
        sleep(LEADER_INTERVAL).await;
    }
}
