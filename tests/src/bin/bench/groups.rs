//! Measures creating, resubmitting and listing large groups.

use crate::Scale;
use crate::agents::Agents;
use crate::api::{Lister, definition};
use crate::http;
use crate::load::drive;
use crate::process::Scratch;
use crate::report::{Row, Table, figure};
use crate::servers::BenchCluster;
use anyhow::{Result, bail};
use serde_json::{Value, json};
use std::time::{Duration, Instant};

pub(crate) const TITLE: &str = "Groups with thousands of apps";

const METHOD: &str = "\
Three servers and 50 simulated agents run apps of two instances, ten per group.
One client times each request to the last byte: *tasks* is `GET /v2/apps?embed=apps.tasks`, and *groups* is `GET /v2/groups` with all apps embedded.";

const N_NODES: usize = 50;
const N_PUTS: usize = 10;
const LISTS: [(&str, &str); 2] = [
    ("tasks", "/v2/apps?embed=apps.tasks"),
    (
        "groups",
        "/v2/groups?embed=group.groups&embed=group.apps&embed=group.apps.deployments&embed=group.apps.counts\
         &embed=group.apps.readiness",
    ),
];

/// Runs this section.
pub(crate) async fn run(table: &mut Table, scratch: &Scratch, scale: &Scale) -> Result<()> {
    table.section(TITLE);
    table.describe_method(METHOD);
    let mut members = BenchCluster::start(scratch).await?;
    let mut agents = Agents::start(&members, N_NODES).await?;
    let mut lists = Vec::new();
    let mut puts = Vec::new();
    for n in 0..N_PUTS {
        table.progress(&format!("group {} of {N_PUTS} with {} apps", n + 1, scale.n_apps));
        let body = group_tree(n, scale.n_apps);
        puts.push(put(&members, &mut agents, n, &body).await?);
        if n == 0 {
            report_put(table, scale.n_apps, body.len(), &puts[0]);
            lists.extend(list(table, &members, scale, scale.n_apps, false).await?);
        }
    }
    table.progress("restarting the servers");
    drop(agents);
    members = members.restarted().await?;
    let mut agents = Agents::start(&members, N_NODES).await?;
    lists.extend(list(table, &members, scale, N_PUTS * scale.n_apps, true).await?);
    agents.check().await?;
    let heads = ["apps", "list", "KiB", "first ms", "p50 ms", "p99 ms", "worst ms", "memory + KiB"];
    table.raw("List requests", &heads, &lists);
    let lines: Vec<_> = puts
        .iter()
        .enumerate()
        .map(|(n, it)| vec![(n * scale.n_apps).to_string(), ms(it.took), ms(it.again), ms(it.deployed)])
        .collect();
    table.raw("Each `PUT`", &["existing apps", "response ms", "repeat ms", "deployed ms"], &lines);
    Ok(())
}

/// The measurements of one group `PUT`.
struct Put {
    took: Duration,
    again: Duration,
    /// Time until all instances were healthy.
    deployed: Duration,
    n_steps_again: usize,
}

fn report_put(table: &mut Table, n_apps: usize, n_bytes: usize, put: &Put) {
    let what = format!("`PUT /v2/groups`, {n_apps} apps, {} KiB", n_bytes / 1024);
    table.push(Row::plain(format!("{what}: response time"), put.took.as_secs_f64() * 1e3, "ms").published());
    table.push(Row::plain("time until all instances are healthy", put.deployed.as_secs_f64() * 1e3, "ms"));
    table.push(Row::plain("unchanged `PUT`: response time", put.again.as_secs_f64() * 1e3, "ms"));
    table.push(Row::at_most("unchanged `PUT`: deployment steps", put.n_steps_again as f64, 0.0, ""));
}

/// Returns the `n`-th tree of nested groups as JSON.
fn group_tree(n: usize, n_apps: usize) -> String {
    let app = |k: usize| {
        let mut app = definition(n * n_apps + k);
        app["id"] = json!(format!("app-{k}"));
        // Set the port explicitly: these apps would use up the automatic service port range.
        app["container"]["portMappings"][0]["servicePort"] = json!(20_000 + n * n_apps + k);
        app
    };
    let inner =
        |k: usize| json!({ "id": format!("team-{k}"), "apps": (0..10).map(|it| app(k * 10 + it)).collect::<Vec<_>>() });
    let outer = |k: usize| {
        let first = k * 10;
        json!({ "id": format!("area-{k}"), "groups": (first..first + 10).map(inner).collect::<Vec<_>>() })
    };
    let groups: Vec<Value> = (0..n_apps / 100).map(outer).collect();
    json!({ "id": format!("/part-{n}"), "groups": groups }).to_string()
}

/// Puts a group, waits for its deployment, and puts it again.
async fn put(members: &BenchCluster, agents: &mut Agents, n: usize, body: &str) -> Result<Put> {
    let path = format!("/v2/groups//part-{n}");
    // The first tree goes to the root group.
    let path = if n == 0 { "/v2/groups" } else { &path };
    let start = Instant::now();
    put_ok(members, path, body).await?;
    let took = start.elapsed();
    while n_deployments(members).await? > 0 {
        agents.check().await?;
        if start.elapsed() > Duration::from_mins(1) {
            bail!("deployment of {path} timed out");
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    let deployed = start.elapsed();
    let dry = put_ok(members, &format!("{path}?dryRun=true"), body).await?;
    let start = Instant::now();
    put_ok(members, path, body).await?;
    let again = start.elapsed();
    let n_started = n_deployments(members).await?;
    let n_steps = dry["steps"].as_array().map_or(0, Vec::len);
    Ok(Put { took, again, deployed, n_steps_again: n_steps + n_started })
}

async fn put_ok(members: &BenchCluster, path: &str, body: &str) -> Result<Value> {
    let (status, response) = http::send_request(members.leader, "PUT", path, body).await?;
    if status != 200 {
        bail!("PUT {path}: {status}: {response}");
    }
    Ok(response)
}

/// Returns the number of deployments in progress.
async fn n_deployments(members: &BenchCluster) -> Result<usize> {
    let (status, response) = http::send_request(members.leader, "GET", "/v2/deployments", "").await?;
    match response.as_array() {
        Some(deployments) if status == 200 => Ok(deployments.len()),
        _ => bail!("GET /v2/deployments: {status}: {response}"),
    }
}

/// Measures both lists. `bounded` is set for the large lists, which alone have targets and are published.
async fn list(
    table: &mut Table,
    members: &BenchCluster,
    scale: &Scale,
    n_apps: usize,
    bounded: bool,
) -> Result<Vec<Vec<String>>> {
    let mut lines = Vec::new();
    for (name, path) in LISTS {
        let leader = members.leading();
        let request = http::request("GET", path, "");
        let before = leader.rss()?;
        leader.reset_peak()?;
        let mut connection = http::Connection::open(members.leader).await?;
        let start = Instant::now();
        let n_bytes = connection.exchange(&request).await?.body.len();
        let first_ms = start.elapsed().as_secs_f64() * 1e3;
        let seen = drive(vec![Lister { connection, request }], scale.load).await?;
        let grown = leader.peak()?.saturating_sub(before);
        let worst_ms = seen.worst_ms.max(first_ms);
        let what = format!("{name}, {n_apps} apps");
        let row = |what: String, value: f64, bound: f64, unit| {
            if bounded { Row::at_most(what, value, bound, unit) } else { Row::plain(what, value, unit) }
        };
        table.push(Row::plain(format!("{what}, p50"), seen.p50_ms, "ms"));
        table.push(row(format!("{what}, p99"), seen.p99_ms, 1_000.0, "ms").published_if(bounded));
        table.push(row(format!("{what}, worst"), worst_ms, 1_000.0, "ms"));
        table.push(row(format!("{what}, memory growth / response size"), grown as f64 / n_bytes as f64, 2.0, "×"));
        let kib = |bytes: f64| format!("{:.0}", bytes / 1024.0);
        lines.push(vec![
            n_apps.to_string(),
            name.to_owned(),
            kib(n_bytes as f64),
            figure(first_ms),
            figure(seen.p50_ms),
            figure(seen.p99_ms),
            figure(worst_ms),
            kib(grown as f64),
        ]);
    }
    Ok(lines)
}

fn ms(time: Duration) -> String {
    figure(time.as_secs_f64() * 1e3)
}
