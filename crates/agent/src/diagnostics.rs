//! Stores the failure diagnostics of exited instances on the node's disk.
//!
//! Each instance has one atomically written file, `evidence/<app>/<instance>.json` in the data directory, with `_` for
//! `/` in the app's path. Files are removed when they expire, and oldest first when an app exceeds its size limit. The
//! size limit never removes an app's newest file.

use crate::blocking_pool::BlockingPool;
use crate::config::DiagnosticsConfig;
use crate::docker::{ContainerPostMortem, Docker, Error as DockerError, LogFile, PostMortem};
use crate::logs::LogStore;
use crate::state;
use agent_core::{Exit, SaveDiagnosticsResult};
use model::protocol::LogSource;
use model::{AppId, Diagnostics, HealthCheckFailure, InstanceId, LogLine, NodeId, Version, signal};
use serde::Serialize;
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

/// The subdirectory of the data directory.
const DIAGNOSTICS_DIR: &str = "evidence";

/// The interval between scans for expired files.
const PRUNE_INTERVAL: Duration = Duration::from_hours(1);

/// The node's diagnostics store. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct DiagnosticsStore {
    root: PathBuf,
    node: NodeId,
    config: DiagnosticsConfig,
    pool: BlockingPool,
    log_store: LogStore,
}

/// An exited instance.
#[derive(Clone, Debug)]
pub(crate) struct ExitedInstance {
    pub(crate) instance: InstanceId,
    pub(crate) app: AppId,
    pub(crate) version: Version,
    pub(crate) health: Option<HealthCheckFailure>,
}

/// The file format.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Record<'a> {
    app: String,
    instance: String,
    version: String,
    node: String,
    containers: Vec<ContainerRecord<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    health: Option<HealthRecord<'a>>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ContainerRecord<'a> {
    #[serde(skip_serializing_if = "str::is_empty")]
    name: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    ended_at: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    exit_code: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    signal: Option<&'static str>,
    out_of_memory: bool,
    #[serde(skip_serializing_if = "str::is_empty")]
    error: &'a str,
    lines: Vec<LineRecord<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    missing: Option<String>,
}

#[derive(Serialize)]
struct LineRecord<'a> {
    at: &'a str,
    stream: &'static str,
    text: &'a str,
}

#[derive(Serialize)]
struct HealthRecord<'a> {
    at: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<u16>,
    cause: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    body: &'a str,
}

impl DiagnosticsStore {
    /// `dir` must exist.
    pub(crate) fn new(
        dir: &Path,
        node: NodeId,
        config: DiagnosticsConfig,
        pool: BlockingPool,
        log_store: LogStore,
    ) -> Self {
        Self { root: dir.join(DIAGNOSTICS_DIR), node, config, pool, log_store }
    }

    /// Collects and saves an exited instance's diagnostics.
    pub(crate) async fn save(&self, docker: &Docker, ended: ExitedInstance) -> SaveDiagnosticsResult {
        let remains = match docker.post_mortem(ended.instance).await {
            Ok(Some(remains)) => remains,
            Ok(None) => return SaveDiagnosticsResult::Gone,
            Err(DockerError::Unavailable(message)) => return SaveDiagnosticsResult::Unavailable { message },
            Err(DockerError::Refused { message, .. }) => {
                return SaveDiagnosticsResult::Partial { message, evidence: Arc::default() };
            }
        };
        let evidence = Arc::new(summarize(&remains, ended.health.clone()));
        // Only an unavailable daemon is worth a retry. A rejection, as from an unreadable log driver, would repeat.
        let unread = remains.containers.iter().find_map(|it| match &it.lines {
            Err(DockerError::Unavailable(message)) => Some(format!("cannot read its log: {message}")),
            _ => None,
        });
        let logs = remains.containers.iter().map(|it| LogFile {
            app: ended.app.clone(),
            source: LogSource { instance: ended.instance, container: it.name.clone() },
            path: it.log.clone(),
        });
        self.log_store.retain(logs.collect()).await;
        let archive = self.clone();
        let written = self.pool.run(move || archive.write(&ended, &remains)).await;
        let problem = match written {
            Ok(Ok(())) => unread,
            Ok(Err((path, error))) => Some(format!("cannot write {}: {error}", path.display())),
            Err(dropped) => Some(dropped.to_string()),
        };
        match problem {
            None => SaveDiagnosticsResult::Saved(evidence),
            Some(message) => SaveDiagnosticsResult::Partial { message, evidence },
        }
    }

    fn write(&self, ended: &ExitedInstance, remains: &PostMortem) -> Result<(), (PathBuf, io::Error)> {
        let dir = self.root.join(ended.app.joined("_"));
        let record = Record {
            app: ended.app.to_string(),
            instance: ended.instance.to_string(),
            version: ended.version.to_string(),
            node: self.node.to_string(),
            containers: remains.containers.iter().map(container_record).collect(),
            health: ended.health.as_ref().map(|it| HealthRecord {
                at: it.at.to_string(),
                status: it.status,
                cause: &it.cause,
                body: &it.body,
            }),
        };
        let name = format!("{}.json", ended.instance);
        let written = || -> io::Result<()> {
            let mut bytes = serde_json::to_vec_pretty(&record)?;
            bytes.push(b'\n');
            DirBuilder::new().recursive(true).mode(0o700).create(&dir)?;
            state::write(&dir, &name, &bytes)
        };
        written().map_err(|it| (dir.join(&name), it))?;
        self.prune_app(&dir, SystemTime::now());
        Ok(())
    }

    /// Removes expired files periodically. Never returns.
    pub(crate) async fn prune_forever(self) {
        loop {
            let archive = self.clone();
            let _ = self.pool.run(move || archive.prune_all(SystemTime::now())).await;
            tokio::time::sleep(PRUNE_INTERVAL).await;
        }
    }

    fn prune_all(&self, now: SystemTime) {
        for app in fs::read_dir(&self.root).into_iter().flatten().flatten() {
            self.prune_app(&app.path(), now);
            // Succeeds only if the directory is empty.
            let _ = fs::remove_dir(app.path());
        }
    }

    /// Enforces the age and size limits for one app.
    fn prune_app(&self, dir: &Path, now: SystemTime) {
        let entries = fs::read_dir(dir).into_iter().flatten().flatten();
        let mut files: Vec<(SystemTime, u64, PathBuf)> = entries
            .filter_map(|it| {
                let meta = it.metadata().ok()?;
                Some((meta.modified().ok()?, meta.len(), it.path()))
            })
            .collect();
        files.sort();
        let mut bytes = 0;
        for (n, (written_at, len, path)) in files.iter().rev().enumerate() {
            bytes += len;
            let is_old = now.duration_since(*written_at).is_ok_and(|it| it > self.config.retention);
            if is_old || n > 0 && bytes > self.config.app_bytes {
                // A failure is retried on the next pass.
                let _ = fs::remove_file(path);
            }
        }
    }
}

fn container_record(it: &ContainerPostMortem) -> ContainerRecord<'_> {
    let ContainerPostMortem { name, exit, ended_at, lines, .. } = it;
    ContainerRecord {
        name,
        ended_at,
        exit_code: exit.code,
        signal: exit.code.and_then(signal),
        out_of_memory: exit.out_of_memory,
        error: &exit.error,
        lines: lines.iter().flatten().map(line_record).collect(),
        missing: lines.as_ref().err().map(ToString::to_string),
    }
}

fn line_record(it: &LogLine) -> LineRecord<'_> {
    LineRecord { at: &it.at, stream: it.stream.name(), text: &it.text }
}

/// Returns the summary for the control plane. For a pod, it covers the container that exited first.
fn summarize(remains: &PostMortem, health: Option<HealthCheckFailure>) -> Diagnostics {
    let PostMortem { exit: Exit { code, out_of_memory, error, container, .. }, containers } = remains;
    let first = containers.iter().find(|it| it.name == *container);
    let (lines, missing) = match first.map(|it| &it.lines) {
        Some(Ok(lines)) => (lines.clone(), String::new()),
        Some(Err(error)) => (Vec::new(), format!("cannot read its log: {error}")),
        None => (Vec::new(), String::new()),
    };
    Diagnostics {
        container: container.clone(),
        exit_code: *code,
        out_of_memory: *out_of_memory,
        error: error.clone(),
        health,
        lines,
        more_lines: 0,
        missing,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{ClusterId, Stream, Timestamp};

    fn archive(dir: &Path, app_bytes: u64) -> DiagnosticsStore {
        let config = DiagnosticsConfig { retention: Duration::from_hours(24), app_bytes };
        let pool = BlockingPool::for_directories();
        DiagnosticsStore::new(dir, NodeId::new("n1"), config, pool.clone(), LogStore::new(dir, config, pool))
    }

    fn ended(n: u32) -> ExitedInstance {
        let health = HealthCheckFailure {
            at: Timestamp(1_000),
            status: Some(503),
            cause: "returned 503 Service Unavailable".into(),
            body: "no database".into(),
        };
        ExitedInstance {
            instance: InstanceId::derive(ClusterId(1), 1, n),
            app: AppId::parse("/pay/api").unwrap(),
            version: Timestamp(0),
            health: Some(health),
        }
    }

    fn remains() -> PostMortem {
        let exit = Exit { code: Some(137), out_of_memory: true, ..Exit::default() };
        let lines = (0..40).map(|n| LogLine { at: "2026".into(), stream: Stream::Stderr, text: format!("line {n}") });
        let container = ContainerPostMortem {
            name: String::new(),
            exit: exit.clone(),
            ended_at: "2026".into(),
            log: None,
            lines: Ok(lines.collect()),
        };
        PostMortem { exit, containers: vec![container] }
    }

    fn files(dir: &Path) -> usize {
        fs::read_dir(dir.join("evidence/pay_api")).map_or(0, Iterator::count)
    }

    #[test]
    fn file_contains_all_diagnostics() {
        let dir = tempfile::tempdir().unwrap();
        archive(dir.path(), 1 << 20).write(&ended(1), &remains()).unwrap();
        let file = dir.path().join(format!("evidence/pay_api/{}.json", ended(1).instance));
        let json: serde_json::Value = serde_json::from_slice(&fs::read(file).unwrap()).unwrap();
        assert_eq!((&json["app"], &json["node"]), (&"/pay/api".into(), &"n1".into()));
        let container = &json["containers"][0];
        assert_eq!((&container["exitCode"], &container["signal"]), (&137.into(), &"KILL".into()));
        assert_eq!(container["outOfMemory"], true);
        assert_eq!(container["lines"].as_array().unwrap().len(), 40);
        assert_eq!((&json["health"]["status"], &json["health"]["body"]), (&503.into(), &"no database".into()));
    }

    #[test]
    fn prunes_by_age_and_size_keeping_newest() {
        let dir = tempfile::tempdir().unwrap();
        let (large, small) = (archive(dir.path(), 1 << 20), archive(dir.path(), 1));
        for n in 0..5 {
            large.write(&ended(n), &remains()).unwrap();
        }
        assert_eq!(files(dir.path()), 5);
        small.write(&ended(9), &remains()).unwrap();
        assert_eq!(files(dir.path()), 1);
        let at = |hours| SystemTime::now() + Duration::from_hours(hours);
        large.prune_all(at(23));
        assert_eq!(files(dir.path()), 1);
        large.prune_all(at(25));
        assert!(!dir.path().join("evidence/pay_api").exists());
    }

    #[test]
    fn write_error_names_the_path() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join(DIAGNOSTICS_DIR), "in the way").unwrap();
        let (path, _) = archive(dir.path(), 1 << 20).write(&ended(1), &remains()).unwrap_err();
        assert!(path.ends_with(format!("evidence/pay_api/{}.json", ended(1).instance)), "{}", path.display());
    }
}
