//! Measures starting an app from a data snapshot, compared with copying the data.

use crate::Scale;
use crate::docker::{self, DockerDaemon, IMAGE};
use crate::http;
use crate::load::median;
use crate::process::{Process, Scratch, as_root, ekiden, free_ports};
use crate::report::{Row, Table, figure};
use anyhow::{Context as _, Result, bail};
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::{Duration, Instant};

pub(crate) const TITLE: &str = "Volume import from a snapshot";

const METHOD: &str = "\
The volume holds half random bytes and half text, and is in the page cache; the store is a directory on the same disk.
*Import* is the time that the snapshot adds to an app's start, and *copy* is `cp -a` and `sync`.";

/// Timeout for each step.
pub(crate) const STEP_TIMEOUT: Duration = Duration::from_mins(5);

/// Runs this section.
pub(crate) async fn run(table: &mut Table, scratch: &Scratch, scale: &Scale) -> Result<()> {
    table.section(TITLE);
    table.describe_method(METHOD);
    let engine = DockerDaemon::start(scratch).await?;
    let server = Server::start(scratch).await?;
    let mib = scale.data_mib;
    table.progress(&format!("{mib} MiB of data"));
    server.put("/v2/apps//base/db", &database(mib)).await?;
    server.until_running("/base/db").await?;
    let volume = server.volume()?;
    let text = volume.display();
    let (noise, words) = (format!("head -c {}M /dev/urandom > {text}/noise", mib / 2), mib / 2);
    let words = format!("seq 1 100000000 | head -c {words}M > {text}/words");
    as_root(&["sh", "-c", &format!("{noise}; {words}; sync")])?;

    table.progress("taking a snapshot");
    let begun = Instant::now();
    let (status, made) = server.request("POST", "/v3/data", &json!({ "app": "/base/db", "name": "/db" })).await?;
    if status != 202 {
        bail!("POST /v3/data: {status}: {made}");
    }
    let kept = loop {
        let (_, list) = server.request("GET", "/v3/data", &Value::Null).await?;
        match list["snapshots"][0]["status"].as_str() {
            Some("kept") => break list["snapshots"][0]["keptSize"].as_f64().unwrap_or_default(),
            Some("making") if begun.elapsed() < STEP_TIMEOUT => tokio::time::sleep(Duration::from_millis(20)).await,
            _ => bail!("snapshot failed: {list}"),
        }
    };
    table.push(Row::plain(format!("time to snapshot {mib} MiB"), begun.elapsed().as_secs_f64(), "s").published());
    table.push(Row::plain("stored snapshot size", kept, "MiB"));

    let (mut ratios, mut lines) = (Vec::new(), Vec::new());
    for round in 0..scale.n_rounds.max(3) {
        table.progress(&format!("round {}", round + 1));
        let copy = scratch.file("copy").display().to_string();
        let begun = Instant::now();
        as_root(&["sh", "-c", &format!("cp -a {text} {copy} && sync")])?;
        let copied = begun.elapsed().as_secs_f64();
        as_root(&["rm", "-rf", &copy])?;
        let empty = server.preview(&format!("empty-{round}"), &json!({})).await?;
        let full = server.preview(&format!("full-{round}"), &json!({ "data": "/db" })).await?;
        ratios.push((full - empty) / copied);
        lines.push(vec![(round + 1).to_string(), figure(copied), figure(empty), figure(full)]);
    }
    table.push(Row::at_most("import / copy", median(ratios), 1.3, "×").published());
    table.raw("Seconds", &["round", "copy", "app start without data", "app start with data"], &lines);
    drop(server);
    engine.remove_all().await
}

/// An app with a persistent volume.
pub(crate) fn database(mib: usize) -> Value {
    json!({
        "instances": 1, "cpus": 0.1, "mem": 32,
        "labels": { "EKIDEN_MIN_LIVE": "0" },
        "container": {
            "type": "DOCKER",
            "docker": { "image": IMAGE },
            "volumes": [{ "containerPath": "data", "mode": "RW", "persistent": { "size": 2 * mib } }],
        },
        "networks": [{ "mode": "container/bridge" }],
        "residency": { "taskLostBehavior": "WAIT_FOREVER" },
    })
}

/// `ekiden dev` on the private Docker daemon.
pub(crate) struct Server {
    address: SocketAddr,
    dir: PathBuf,
    _process: Process,
}

impl Server {
    pub(crate) async fn start(scratch: &Scratch) -> Result<Self> {
        let [port] = free_ports()?;
        let address = SocketAddr::from(([127, 0, 0, 1], port));
        let dir = scratch.fresh("data")?;
        let (listen, at) = (address.to_string(), dir.display().to_string());
        let command = [&ekiden()?, "dev", "--listen", &listen, "--data-dir", &at, "--docker", &docker::host()];
        let process = Process::start(&command, &[("EKIDEN_LOG", "warn")], &scratch.file("data.log"))?;
        let server = Self { address, dir, _process: process };
        let begun = Instant::now();
        while !matches!(server.request("GET", "/v3/nodes", &Value::Null).await, Ok((200, it)) if it["nodes"][0].is_object())
        {
            if begun.elapsed() > Duration::from_secs(30) {
                bail!("`ekiden dev` has no node");
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        Ok(server)
    }

    pub(crate) async fn request(&self, method: &str, path: &str, body: &Value) -> Result<(u16, Value)> {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        http::send_request(self.address, method, path, &body).await
    }

    pub(crate) async fn put(&self, path: &str, body: &Value) -> Result<()> {
        let (status, response) = self.request("PUT", path, body).await?;
        if status >= 300 {
            bail!("PUT {path}: {status}: {response}");
        }
        Ok(())
    }

    pub(crate) async fn until_running(&self, app: &str) -> Result<()> {
        let begun = Instant::now();
        loop {
            let (_, response) = self.request("GET", &format!("/v2/apps/{app}"), &Value::Null).await?;
            if response["app"]["tasksRunning"].as_u64() == Some(1) {
                return Ok(());
            }
            if begun.elapsed() > STEP_TIMEOUT {
                bail!("{app} is not running: {response}");
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// Returns the directory of the only volume.
    pub(crate) fn volume(&self) -> Result<PathBuf> {
        let first = |dir: PathBuf| {
            let entry = std::fs::read_dir(&dir).with_context(|| dir.display().to_string())?.next();
            Ok::<_, anyhow::Error>(entry.context("no volume")??.path())
        };
        first(first(self.dir.join("agent/volumes"))?)
    }

    /// Runs a copy of the app in a temporary environment. Returns the seconds until it was running.
    async fn preview(&self, name: &str, copy: &Value) -> Result<f64> {
        let path = format!("/v3/environments/previews/{name}");
        let begun = Instant::now();
        self.put(&path, &json!({ "base": "/base", "apps": { "db": copy } })).await?;
        self.until_running(&format!("/previews/{name}/db")).await?;
        let took = begun.elapsed().as_secs_f64();
        self.request("DELETE", &path, &Value::Null).await?;
        while std::fs::read_dir(self.dir.join("agent/volumes"))?.count() > 1 {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        // Pending writes would slow down the next measurement.
        as_root(&["sync"])?;
        Ok(took)
    }
}
