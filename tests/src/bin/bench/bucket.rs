//! Measures how the snapshots of other apps in a slow bucket affect one app's listing, backup and restore.

use crate::Scale;
use crate::data::{STEP_TIMEOUT, Server, database};
use crate::docker::DockerDaemon;
use crate::load::median;
use crate::process::{Scratch, as_root};
use crate::report::{Row, Table, figure};
use agent::FakeBucket;
use anyhow::{Result, ensure};
use serde_json::{Value, json};
use std::time::{Duration, Instant};

pub(crate) const TITLE: &str = "Backups in a slow bucket";

const METHOD: &str = "\
An S3 stand-in on loopback delays each request by 150 ms and lists 1,000 keys per page.
Ten other apps have 10 or 10,000 snapshots in it, and the measured app has a running instance with 4 MiB of random data.
Each round starts a new cluster and bucket, takes the app's first snapshot, lists it and imports it.
The rounds alternate between the two sizes, and the figures are medians.";

const LATENCY: Duration = Duration::from_millis(150);
const OTHER_APPS: u64 = 10;
const OTHER_SNAPSHOTS: [u64; 2] = [10, 10_000];
const APP: &str = "/shop/db";
const STEPS: [&str; 3] = ["backup", "list", "restore"];

/// Runs this section.
pub(crate) async fn run(table: &mut Table, scratch: &Scratch, scale: &Scale) -> Result<()> {
    table.section(TITLE);
    table.describe_method(METHOD);
    let engine = DockerDaemon::start(scratch).await?;
    let (mut seconds, mut lines) = (STEPS.map(|_| [Vec::new(), Vec::new()]), Vec::new());
    let mut whole_store = [Vec::new(), Vec::new()];
    for round in 1..=scale.n_rounds {
        for (size, others) in OTHER_SNAPSHOTS.into_iter().enumerate() {
            table.progress(&format!("round {round} with {others} other snapshots"));
            let (server, bucket) = set_up(scratch, others).await?;
            for (step, samples) in STEPS.into_iter().zip(&mut seconds) {
                bucket.take_requests();
                let begun = Instant::now();
                match step {
                    "backup" => back_up(&server).await?,
                    "list" => list(&server, &format!("/v3/data?name={APP}"), 1).await?,
                    _ => restore(&server).await?,
                }
                let (took, requests) = (begun.elapsed().as_secs_f64(), bucket.take_requests().len());
                samples[size].push(took);
                lines.push(vec![step.to_owned(), others.to_string(), figure(took), requests.to_string()]);
            }
            for samples in whole_store.iter_mut().filter(|_| size == 1) {
                let begun = Instant::now();
                list(&server, "/v3/data", others + 1).await?;
                samples.push(begun.elapsed().as_secs_f64());
            }
            drop(server);
            engine.remove_all().await?;
        }
    }
    for (step, samples) in STEPS.into_iter().zip(seconds) {
        let [few, many] = samples.map(median);
        table.push(Row::plain(format!("{step} with 10,000 other snapshots"), many, "s").published());
        table.push(Row::at_most(format!("{step}: 10,000 / 10 other snapshots"), many / few, 1.5, "×").published());
    }
    for (which, samples) in ["first", "second"].into_iter().zip(whole_store) {
        table.push(Row::plain(format!("{which} list of all 10,001 snapshots"), median(samples), "s").published());
    }
    table.raw("Rounds", &["step", "other snapshots", "seconds", "requests"], &lines);
    Ok(())
}

async fn set_up(scratch: &Scratch, others: u64) -> Result<(Server, FakeBucket)> {
    let (server, bucket) = (Server::start(scratch).await?, FakeBucket::start());
    for app in 0..OTHER_APPS {
        bucket.add_snapshots(&format!("/shop/other-{app}"), others / OTHER_APPS);
    }
    bucket.on_request(|_| {
        std::thread::sleep(LATENCY);
        None
    });
    let config = bucket.config();
    let store = json!({
        "url": config.store, "endpoint": config.endpoint, "region": config.region,
        "accessKeyId": "id", "secretAccessKey": "secret",
    });
    let settings = json!({ "snapshotStore": store, "snapshotKeys": ["0123456789abcdef".repeat(4)] });
    send(&server, "PATCH", "/v3/settings", &settings).await?;
    let mut app = database(16);
    app["taskKillGracePeriodSeconds"] = json!(0);
    server.put(&format!("/v2/apps/{APP}"), &app).await?;
    server.until_running(APP).await?;
    as_root(&["sh", "-c", &format!("head -c 4M /dev/urandom > {}/rows; sync", server.volume()?.display())])?;
    Ok((server, bucket))
}

async fn back_up(server: &Server) -> Result<()> {
    send(server, "POST", "/v3/data", &json!({ "app": APP })).await?;
    let pending = poll(server, "/v3/data?pending=true", |list| list["snapshots"][0]["status"] == "making").await?;
    ensure!(pending["snapshots"][0].is_null(), "the snapshot failed: {pending}");
    Ok(())
}

async fn list(server: &Server, path: &str, expected: u64) -> Result<()> {
    let list = send(server, "GET", path, &Value::Null).await?;
    let count = list["snapshots"].as_array().map_or(0, Vec::len) as u64;
    ensure!(count == expected, "{path} has {count} of {expected} snapshots: {}", list["unreachable"]);
    Ok(())
}

async fn restore(server: &Server) -> Result<()> {
    let path = format!("/v3/imports{APP}");
    send(server, "POST", &path, &json!({ "snapshot": APP })).await?;
    let import = poll(server, &path, |import| import["status"] == "running").await?;
    ensure!(import["status"] == "succeeded", "the import failed: {import}");
    Ok(())
}

async fn poll(server: &Server, path: &str, is_running: impl Fn(&Value) -> bool) -> Result<Value> {
    let begun = Instant::now();
    loop {
        let response = send(server, "GET", path, &Value::Null).await?;
        if !is_running(&response) || begun.elapsed() > STEP_TIMEOUT {
            return Ok(response);
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

async fn send(server: &Server, method: &str, path: &str, body: &Value) -> Result<Value> {
    let (status, response) = server.request(method, path, body).await?;
    ensure!(status < 300, "{method} {path}: {status}: {response}");
    Ok(response)
}
