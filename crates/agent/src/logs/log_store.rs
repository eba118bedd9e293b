//! Keeps the node's logs at stable paths, by app and instance.
//!
//! The path is `logs/<app>/<instance>.log` in the data directory, with `_` for `/` in the app's path, or
//! `<instance>.<container>.log` in a pod. While the container exists, it is a symlink to Docker's file. Before the
//! container is removed, it is replaced by a hard link, so nothing is copied and readers are not interrupted. Rotated
//! files are kept as `.log.1` and so on.
//!
//! Retained logs have the same age and size limits as failure diagnostics.

use crate::blocking_pool::BlockingPool;
use crate::config::DiagnosticsConfig;
use crate::docker::{Docker, LogFile};
use model::protocol::{LogQuery, LogSource};
use model::{AppId, PathId};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, DirBuilder};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

/// The subdirectory of the data directory.
const LOGS: &str = "logs";

/// The intervals between scans for new containers and for expired logs.
const SCAN_INTERVAL: Duration = Duration::from_secs(10);
const PRUNE_INTERVAL: Duration = Duration::from_hours(1);

/// The highest rotation number to look for.
const ROTATED_MAX: u32 = 100;

/// The node's log store. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct LogStore {
    root: Arc<PathBuf>,
    config: DiagnosticsConfig,
    pool: BlockingPool,
    /// Containers whose log driver writes no file.
    without: Arc<Mutex<BTreeMap<LogSource, AppId>>>,
}

/// A log in the store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StoredLog {
    pub(crate) app: AppId,
    pub(crate) source: LogSource,
    /// The resolved path.
    pub(crate) path: PathBuf,
    /// The container was removed, so the log is complete.
    pub(crate) is_retained: bool,
}

impl LogStore {
    /// `dir` must exist.
    pub(crate) fn new(dir: &Path, config: DiagnosticsConfig, pool: BlockingPool) -> Self {
        Self { root: Arc::new(dir.join(LOGS)), config, pool, without: Arc::default() }
    }

    /// Periodically links new containers' logs and prunes expired ones. Never returns.
    pub(crate) async fn run(self, docker: Docker) {
        let mut tidied: Option<tokio::time::Instant> = None;
        loop {
            self.refresh(&docker).await;
            if tidied.is_none_or(|it| it.elapsed() >= PRUNE_INTERVAL) {
                tidied = Some(tokio::time::Instant::now());
                let store = self.clone();
                let _ = self.pool.run(move || store.prune(SystemTime::now())).await;
            }
            tokio::time::sleep(SCAN_INTERVAL).await;
        }
    }

    /// Links the logs of new containers. If Docker is unavailable, the next call retries.
    pub(crate) async fn refresh(&self, docker: &Docker) {
        let store = self.clone();
        let Ok(mut known) = self.pool.run(move || store.known()).await else { return };
        known.extend(self.without().keys().cloned());
        let Ok(files) = docker.log_files(&known).await else { return };
        self.link_active(files).await;
    }

    /// Creates symlinks to active logs.
    pub(super) async fn link_active(&self, files: Vec<LogFile>) {
        self.put(files, Self::link).await;
    }

    /// Retains the logs of containers that are about to be removed.
    pub(crate) async fn retain(&self, files: Vec<LogFile>) {
        self.put(files, Self::retain_file).await;
    }

    async fn put(&self, files: Vec<LogFile>, put: fn(&Self, &LogFile, &Path) -> io::Result<()>) {
        for file in files {
            let Some(path) = file.path.clone() else {
                self.without().insert(file.source, file.app);
                continue;
            };
            let store = self.clone();
            let (name, app) = (path.clone(), file.app.clone());
            let done = self.pool.run(move || put(&store, &file, &path)).await;
            if let Ok(Err(error)) = done {
                tracing::warn!(%app, log = %name.display(), %error, "cannot add a container's log to the log store");
            }
        }
    }

    /// Returns the logs that match a query.
    pub(crate) fn find(&self, query: &LogQuery) -> Vec<StoredLog> {
        let mut found = Vec::new();
        for dir in entries(&self.root) {
            let Some(app) = app_of(&dir) else { continue };
            if !selects_app(query, &app) {
                continue;
            }
            for path in entries(&dir) {
                let Some(source) = source_of(&path) else { continue };
                if !selects_container(query, &source) {
                    continue;
                }
                let is_retained = !path.is_symlink();
                // The symlink dangles if something else removed the container.
                let Ok(path) = fs::canonicalize(&path) else { continue };
                found.push(StoredLog { app: app.clone(), source, path, is_retained });
            }
        }
        found
    }

    /// Returns the matching containers whose log drivers write no file.
    pub(crate) fn without_file(&self, query: &LogQuery) -> Vec<LogSource> {
        let without = self.without();
        let asked = without.iter().filter(|(source, app)| selects_app(query, app) && selects_container(query, source));
        asked.map(|it| it.0.clone()).collect()
    }

    fn without(&self) -> MutexGuard<'_, BTreeMap<LogSource, AppId>> {
        self.without.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn known(&self) -> BTreeSet<LogSource> {
        entries(&self.root).flat_map(|it| entries(&it).collect::<Vec<_>>()).filter_map(|it| source_of(&it)).collect()
    }

    fn path_of(&self, file: &LogFile) -> io::Result<PathBuf> {
        let dir = self.root.join(file.app.joined("_"));
        DirBuilder::new().recursive(true).mode(0o700).create(&dir)?;
        let LogSource { instance, container } = &file.source;
        let dot = if container.is_empty() { "" } else { "." };
        Ok(dir.join(format!("{instance}{dot}{container}.log")))
    }

    fn link(&self, file: &LogFile, path: &Path) -> io::Result<()> {
        let place = self.path_of(file)?;
        replace(&place, |new| std::os::unix::fs::symlink(path, new))
    }

    fn retain_file(&self, file: &LogFile, path: &Path) -> io::Result<()> {
        let place = self.path_of(file)?;
        // Oldest first, so that a concurrent reader never sees a file without its predecessors.
        for n in (1..=ROTATED_MAX).rev() {
            for end in [format!(".{n}"), format!(".{n}.gz")] {
                let (from, to) = (with_suffix(path, &end), with_suffix(&place, &end));
                if from.exists() {
                    replace(&to, |new| self.link_or_copy(&from, new))?;
                }
            }
        }
        if !path.exists() {
            // Nothing was ever written.
            return Ok(());
        }
        replace(&place, |new| self.link_or_copy(path, new))?;
        if let Some(dir) = place.parent() {
            self.prune_app(dir, SystemTime::now());
        }
        Ok(())
    }

    /// Hard-links a file. Across file systems, copies its end instead, up to the per-app limit.
    fn link_or_copy(&self, path: &Path, new: &Path) -> io::Result<()> {
        match fs::hard_link(path, new) {
            Err(error) if error.kind() == io::ErrorKind::CrossesDevices => {
                let mut from = fs::File::open(path)?;
                let len = from.metadata()?.len();
                let mut start = len.saturating_sub(self.config.app_bytes);
                if start > 0 {
                    // Start at the next line.
                    from.seek(SeekFrom::Start(start))?;
                    let mut byte = [0];
                    while from.read(&mut byte)? == 1 {
                        start += 1;
                        if byte[0] == b'\n' {
                            break;
                        }
                    }
                }
                from.seek(SeekFrom::Start(start))?;
                let mut to = fs::File::create(new)?;
                io::copy(&mut from, &mut to)?;
                to.set_modified(from.metadata()?.modified()?)
            }
            done => done,
        }
    }

    pub(super) fn prune(&self, now: SystemTime) {
        for dir in entries(&self.root) {
            self.prune_app(&dir, now);
            // Succeeds only if the directory is empty.
            let _ = fs::remove_dir(&dir);
        }
    }

    /// Enforces one app's age and size limits, removing whole logs. Active logs are kept.
    fn prune_app(&self, dir: &Path, now: SystemTime) {
        let mut logs: BTreeMap<String, (SystemTime, u64, Vec<PathBuf>)> = BTreeMap::new();
        for path in entries(dir) {
            if path.is_symlink() {
                if !path.exists() {
                    let _ = fs::remove_file(&path);
                }
                continue;
            }
            let Ok(meta) = fs::metadata(&path) else { continue };
            let name = path.file_name().and_then(|it| it.to_str());
            let Some((stem, _)) = name.and_then(|it| it.rsplit_once(".log")) else { continue };
            let stem = stem.to_owned();
            let modified = meta.modified().unwrap_or(now);
            let log = logs.entry(stem).or_insert((modified, 0, Vec::new()));
            *log = (log.0.max(modified), log.1 + meta.len(), std::mem::take(&mut log.2));
            log.2.push(path);
        }
        let mut logs: Vec<_> = logs.into_values().collect();
        logs.sort();
        let mut bytes = 0;
        for (n, (written_at, len, paths)) in logs.iter().rev().enumerate() {
            bytes += len;
            let is_old = now.duration_since(*written_at).is_ok_and(|it| it > self.config.retention);
            if is_old || n > 0 && bytes > self.config.app_bytes {
                // A failure is retried on the next pass.
                for path in paths {
                    let _ = fs::remove_file(path);
                }
            }
        }
    }
}

/// Returns whether a query selects an app.
pub(super) fn selects_app(query: &LogQuery, app: &AppId) -> bool {
    // An app's own path also works as a group that contains only that app.
    let is_in = |group: &PathId| group.as_str() == app.as_str() || group.contains(app.as_str());
    let all = query.apps.is_empty() && query.group.is_none();
    all || query.apps.contains(app) || query.group.as_ref().is_some_and(is_in)
}

/// Returns whether a query selects a container of a selected app.
pub(super) fn selects_container(query: &LogQuery, source: &LogSource) -> bool {
    (query.instances.is_empty() || query.instances.contains(&source.instance))
        && query.container.as_ref().is_none_or(|it| *it == source.container)
}

/// Atomically replaces `place` with the file that `make` creates.
fn replace(place: &Path, make: impl FnOnce(&Path) -> io::Result<()>) -> io::Result<()> {
    let new = with_suffix(place, ".new");
    match fs::remove_file(&new) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    make(&new)?;
    fs::rename(&new, place)?;
    // Renaming does nothing if both names are links to the same file.
    let _ = fs::remove_file(&new);
    Ok(())
}

fn with_suffix(path: &Path, end: &str) -> PathBuf {
    let mut text = path.as_os_str().to_owned();
    text.push(end);
    text.into()
}

fn entries(dir: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(dir).into_iter().flatten().flatten().map(|it| it.path())
}

/// Returns the app that a directory is for. App IDs never contain `_`.
fn app_of(dir: &Path) -> Option<AppId> {
    AppId::parse(&format!("/{}", dir.file_name()?.to_str()?.replace('_', "/"))).ok()
}

/// Returns the container that a file is for, unless it is a rotated file.
fn source_of(path: &Path) -> Option<LogSource> {
    let name = path.file_name()?.to_str()?.strip_suffix(".log")?;
    let (instance, container) = name.split_once('.').unwrap_or((name, ""));
    Some(LogSource { instance: instance.parse().ok()?, container: container.to_owned() })
}
