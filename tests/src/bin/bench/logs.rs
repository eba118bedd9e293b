//! Measures the cost of streaming container logs to a client through a follower.

use crate::Scale;
use crate::docker::{DockerDaemon, IMAGE};
use crate::http;
use crate::process::{Process, Scratch};
use crate::report::{Row, Table};
use crate::servers::BenchCluster;
use anyhow::{Result, bail};
use serde_json::json;
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

pub(crate) const TITLE: &str = "Log streaming";

const METHOD: &str = "\
A container writes 200,000 lines of 66 bytes per second, and one client reads `GET /v3/logs?follow=true` from a follower.
CPU time excludes Docker's cost of writing the lines.";

const APP: &str = "/bench/writer";

/// Runs this section.
pub(crate) async fn run(table: &mut Table, scratch: &Scratch, scale: &Scale) -> Result<()> {
    table.section(TITLE);
    table.describe_method(METHOD);
    table.progress("starting a private Docker daemon");
    let engine = DockerDaemon::start(scratch).await?;
    let members = BenchCluster::start(scratch).await?;
    let agent = members.agent(scratch, "logs")?;
    for (what, lines_per_s) in
        [("no reader, 1,000 lines/s", 1_000), ("5,000 lines/s", 5_000), ("maximum rate", 200_000)]
    {
        table.progress(what);
        deploy_writer(&members, lines_per_s).await?;
        if lines_per_s == 1_000 {
            let before = agent.cpu_seconds();
            tokio::time::sleep(scale.load).await;
            let used = (agent.cpu_seconds() - before) / scale.load.as_secs_f64();
            table.push(Row::plain("no reader, 1,000 lines/s: agent CPU", used * 1e3, "ms/s"));
            continue;
        }
        let all = || members.processes.iter().map(Process::cpu_seconds).sum::<f64>();
        let before = (agent.cpu_seconds(), all());
        let (lines, took) = read_logs(members.follower(), scale.load).await?;
        let per_line = |used: f64| used * 1e6 / lines as f64;
        let (agent_us, is_maximum) = (per_line(agent.cpu_seconds() - before.0), what == "maximum rate");
        table.push(Row::plain(format!("{what}: read"), lines as f64 / took, "lines/s").published_if(is_maximum));
        table.push(Row::plain(format!("{what}: agent CPU"), agent_us, "µs/line").published_if(is_maximum));
        table.push(Row::plain(format!("{what}: server CPU"), per_line(all() - before.1), "µs/line"));
    }
    drop((agent, members));
    engine.remove_all().await
}

/// Deploys one instance that writes `lines_per_s` lines per second, and waits until it runs.
async fn deploy_writer(members: &BenchCluster, lines_per_s: u32) -> Result<()> {
    let app = json!({
        "id": APP, "instances": 1, "cpus": 0.01, "mem": 64,
        "args": ["--lines-per-s", lines_per_s.to_string()],
        "container": { "type": "DOCKER", "docker": { "image": IMAGE } },
        "networks": [{ "mode": "container/bridge" }],
    });
    let (status, response) =
        http::send_request(members.leader, "PUT", "/v2/apps/bench/writer", &app.to_string()).await?;
    if !matches!(status, 200 | 201) {
        bail!("app was rejected with {status}: {response}");
    }
    let begun = Instant::now();
    loop {
        let (_, response) = http::send_request(members.leader, "GET", "/v2/deployments", "").await?;
        if response.as_array().is_some_and(Vec::is_empty) {
            return Ok(());
        }
        if begun.elapsed() > Duration::from_mins(1) {
            bail!("app is not running after 60 s: {response}");
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// Reads logs for `time`. Returns the number of lines and the elapsed seconds.
async fn read_logs(member: SocketAddr, time: Duration) -> Result<(u64, f64)> {
    let mut stream = TcpStream::connect(member).await?;
    let path = format!("/v3/logs?app={APP}&follow=true&tail=0");
    let request = format!("GET {path} HTTP/1.1\r\nhost: bench\r\naccept: text/plain\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    let (mut chunk, mut lines) = (vec![0; 1 << 18], 0);
    // Start timing after the response headers.
    let mut n = stream.read(&mut chunk).await?;
    let begun = Instant::now();
    while n > 0 && begun.elapsed() < time {
        n = tokio::time::timeout(Duration::from_secs(10), stream.read(&mut chunk)).await??;
        // Chunk framing ends in CRLF and log lines contain no CR, so count only bare LFs.
        lines += chunk[..n].windows(2).filter(|it| it[1] == b'\n' && it[0] != b'\r').count() as u64;
    }
    if n == 0 {
        bail!("the stream ended");
    }
    Ok((lines, begun.elapsed().as_secs_f64()))
}
