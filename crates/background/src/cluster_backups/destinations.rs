//! Scheduled backups: snapshots written to a local directory, a bucket, or both.
//!
//! Every server with a destination writes its own backups, whether or not it is the leader. This needs no coordination,
//! and any one surviving server has a complete set.

use bytes::Bytes;
use cluster::{ClusterId, Timestamp};
use control::snapshot;
use object_store::{ObjectStore, ObjectStoreExt as _};
use prometheus::{IntCounter, IntGauge};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use std::{fs, io};
use tokio::process::Command;
use wire::{time, v3};

/// Retry delay after a failed backup.
pub(crate) const RETRY_DELAY: Duration = Duration::from_mins(1);

/// Timeout for the post-backup command.
const POST_COMMAND_TIMEOUT: Duration = Duration::from_mins(10);

/// Backup destinations, interval and retention.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Schedule {
    /// The interval between backups.
    pub interval: Duration,
    /// An existing local directory.
    pub directory: Option<PathBuf>,
    /// An object storage bucket.
    pub bucket: Option<store::Config>,
    /// The number of backups to retain in each destination.
    pub retain: usize,
    /// A command and its arguments to run on each backup in the directory, for example to copy it elsewhere. `{file}`
    /// is replaced by the file's path. Empty if there is no command.
    pub post_command: Vec<String>,
}

impl Schedule {
    /// Describes the destinations for display.
    fn destinations(&self) -> String {
        let directory = self.directory.iter().map(|it| it.display().to_string());
        directory.chain(self.bucket.iter().map(|it| it.store.clone())).collect::<Vec<_>>().join(" and ")
    }
}

/// A snapshot that is being stored.
#[derive(Clone, Debug)]
pub(crate) struct Backup {
    /// When it was taken.
    pub(crate) at: Timestamp,
    /// The last log index it includes.
    index: u64,
    /// The file's content.
    bytes: Bytes,
    /// Destinations that do not have it yet.
    remaining: Vec<Destination>,
}

/// A backup destination, in processing order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Destination {
    Directory,
    /// The post-backup command.
    Command,
    Bucket,
}

/// This server's backups. Clones share state.
#[derive(Clone, Debug)]
pub struct Backups {
    schedule: Schedule,
    /// The cluster's name, which is written into each backup.
    pub(super) cluster_name: String,
    /// The file name prefix for this cluster.
    prefix: String,
    /// This server's directory in the bucket. Each server prunes only its own.
    bucket_dir: String,
    /// This cluster. Clusters with the same name may share a directory.
    cluster: ClusterId,
    /// A file with the time of the last success, for a restart while no destination can be listed.
    last_success_file: Option<PathBuf>,
    last: IntGauge,
    failures: IntCounter,
    /// Why the last attempt failed, if it did.
    last_error: Arc<Mutex<Option<String>>>,
}

impl Backups {
    /// Creates the backups for the named cluster and registers their metrics.
    ///
    /// # Errors
    /// Fails if the metrics are already registered.
    pub fn new(schedule: Schedule, cluster: &str, registry: &prometheus::Registry) -> Result<Self, prometheus::Error> {
        let help = "Time of this server's last successful backup, in seconds since the Unix epoch.";
        let last = IntGauge::new("ekiden_backup_last_success_seconds", help)?;
        let help = "The configured interval between this server's backups.";
        let every = IntGauge::new("ekiden_backup_every_seconds", help)?;
        let failures = IntCounter::new("ekiden_backup_failures_total", "Backups that this server failed to write.")?;
        every.set(schedule.interval.as_secs() as i64);
        registry.register(Box::new(every))?;
        registry.register(Box::new(last.clone()))?;
        registry.register(Box::new(failures.clone()))?;
        Ok(Self {
            schedule,
            cluster_name: cluster.to_owned(),
            prefix: prefix(cluster),
            bucket_dir: String::new(),
            cluster: ClusterId::default(),
            last_success_file: None,
            last,
            failures,
            last_error: Arc::default(),
        })
    }

    /// Returns the backup status for the API.
    pub fn state(&self) -> v3::BackupState {
        let last = self.last.get();
        v3::BackupState {
            directory: self.schedule.destinations(),
            every_seconds: self.schedule.interval.as_secs(),
            last: (last > 0).then(|| time::print(Timestamp(last as u64 * 1000))),
            problem: self.last_error.lock().unwrap_or_else(PoisonError::into_inner).clone(),
        }
    }

    /// Sets the bucket directory for this server.
    pub(crate) fn for_server(self, cluster: ClusterId, member: u64) -> Self {
        Self { bucket_dir: format!("{cluster}-{member}"), cluster, ..self }
    }

    /// Records the time of the last success in this directory of the server.
    pub(crate) fn recording_in(self, directory: Option<&Path>) -> Self {
        Self { last_success_file: directory.map(|it| it.join("last-backup")), ..self }
    }

    /// Returns the time of the newest stored backup, so that the schedule continues after a restart.
    pub(crate) async fn latest(&self) -> Timestamp {
        let recorded = self.last_success_file.as_ref().and_then(|it| time::parse(&fs::read_to_string(it).ok()?));
        // Listing an unreachable bucket takes a while.
        self.last.set(recorded.map_or(0, |it| (it.0 / 1000) as i64));
        let here = self.schedule.directory.as_ref().map(|it| self.own_files(it).ok());
        let there = match self.bucket() {
            Some(Ok(it)) => Some(it.names().await.ok()),
            Some(Err(_)) => Some(None),
            None => None,
        };
        let newest = |listing: Option<Vec<String>>| match listing {
            Some(names) => Some(names.iter().filter_map(|it| parse_time(&self.prefix, it)).max().unwrap_or_default()),
            None => recorded,
        };
        // Take the older of the two, since both destinations must be current.
        let last = here.into_iter().chain(there).filter_map(newest).min().unwrap_or_default();
        self.set_last_success(last);
        last
    }

    fn set_last_success(&self, at: Timestamp) {
        self.last.set((at.0 / 1000) as i64);
        let Some(file) = self.last_success_file.as_ref().filter(|_| at != Timestamp::default()) else { return };
        let created = file.parent().map_or(Ok(()), fs::create_dir_all);
        if let Err(error) = created.and_then(|()| fs::write(file, time::print(at))) {
            tracing::warn!(file = %file.display(), %error, "cannot record the time of the last backup");
        }
    }

    /// Lists a directory, without the backups of other clusters.
    fn own_files(&self, directory: &Path) -> io::Result<Vec<String>> {
        let own = self.cluster.to_string();
        let mut names = names_in(directory)?;
        names.retain(|name| parse_time(&self.prefix, name).is_some());
        names.retain(|name| snapshot::cluster_id(&directory.join(name)).is_ok_and(|id| id.is_none_or(|it| it == own)));
        Ok(names)
    }

    /// Creates a backup that is not stored anywhere yet.
    pub(crate) fn make(&self, at: Timestamp, index: u64, bytes: Vec<u8>) -> Backup {
        let Schedule { directory, bucket, post_command, .. } = &self.schedule;
        let places = [
            (Destination::Directory, directory.is_some()),
            (Destination::Command, directory.is_some() && !post_command.is_empty()),
            (Destination::Bucket, bucket.is_some()),
        ];
        let remaining = places.into_iter().filter(|it| it.1).map(|it| it.0).collect();
        Backup { at, index, bytes: bytes.into(), remaining }
    }

    fn bucket(&self) -> Option<Result<Bucket, String>> {
        Some(Bucket::open(self.schedule.bucket.as_ref()?, &self.bucket_dir))
    }

    /// Returns whether the next backup after `last` is due. A clock that was set back does not delay it.
    pub(crate) fn is_due(&self, last: Timestamp, now: Timestamp) -> bool {
        has_elapsed(last, self.schedule.interval, now)
    }

    /// Stores a backup in its remaining destinations and prunes old ones. A failure in one destination does not affect
    /// the others.
    pub(crate) async fn store(&self, backup: &mut Backup) -> Result<(), String> {
        let mut problems = Vec::new();
        for place in std::mem::take(&mut backup.remaining) {
            // The command needs the local file.
            let waits = place == Destination::Command && backup.remaining.contains(&Destination::Directory);
            match if waits { Err(None) } else { self.store_in(place, backup).await.map_err(Some) } {
                Ok(()) => {}
                Err(problem) => {
                    problems.extend(problem);
                    backup.remaining.push(place);
                }
            }
        }
        if problems.is_empty() { Ok(()) } else { Err(problems.join("; ")) }
    }

    async fn store_in(&self, place: Destination, backup: &Backup) -> Result<(), String> {
        let name = name(&self.prefix, backup.at, backup.index);
        let directory = self.schedule.directory.clone().unwrap_or_default();
        match place {
            Destination::Directory => {
                let (here, bytes, file) = (self.clone(), backup.bytes.clone(), directory.join(name));
                let written = tokio::task::spawn_blocking(move || here.write(&file, &bytes)).await;
                written.map_err(|it| it.to_string())?.map_err(|it| format!("{}: {it}", directory.display()))
            }
            Destination::Command => self.run_post_command(&directory.join(name)).await,
            Destination::Bucket => {
                let bucket = self.bucket().unwrap_or_else(|| Err("no bucket is configured".to_owned()));
                let put = async {
                    let bucket = bucket?;
                    bucket.put(&name, &backup.bytes).await?;
                    bucket.remove(&expired(bucket.names().await?, &self.prefix, self.schedule.retain)).await
                };
                let place = self.schedule.bucket.as_ref().map(|it| it.store.as_str()).unwrap_or_default();
                put.await.map_err(|it| format!("{place}: {it}"))
            }
        }
    }

    fn write(&self, file: &Path, bytes: &[u8]) -> io::Result<()> {
        let directory = file.parent().unwrap_or(file);
        // Do not create a missing directory, because it may be an unmounted disk.
        if !fs::metadata(directory)?.is_dir() {
            return Err(io::Error::other("not a directory"));
        }
        snapshot::write_atomically(file, bytes)?;
        tracing::info!(file = %file.display(), bytes = bytes.len(), "wrote a backup");
        expired(self.own_files(directory)?, &self.prefix, self.schedule.retain)
            .iter()
            .try_for_each(|it| fs::remove_file(directory.join(it)))
    }

    /// Runs the post-backup command.
    async fn run_post_command(&self, file: &Path) -> Result<(), String> {
        let file = file.display().to_string();
        let mut words = self.schedule.post_command.iter().map(|it| it.replace("{file}", &file));
        let Some(program) = words.next() else { return Ok(()) };
        let mut command = Command::new(&program);
        let running = command.args(words).stdin(Stdio::null()).kill_on_drop(true).output();
        let ended = tokio::time::timeout(POST_COMMAND_TIMEOUT, running).await;
        let output = ended.map_err(|_| {
            format!("`{program}` did not finish within {} minutes", POST_COMMAND_TIMEOUT.as_secs() / 60)
        })?;
        let output = output.map_err(|error| format!("cannot run `{program}`: {error}"))?;
        if output.status.success() {
            return Ok(());
        }
        let said = String::from_utf8_lossy(&output.stderr);
        Err(format!("`{program}` failed with {}: {}", output.status, said.lines().last().unwrap_or("no error output")))
    }

    /// Records the result of an attempt.
    pub(crate) fn record_result(&self, written: Result<Timestamp, String>) {
        let problem = match written {
            Ok(at) => {
                self.set_last_success(at);
                None
            }
            Err(why) => {
                tracing::error!("backup failed: {why}");
                self.failures.inc();
                Some(why)
            }
        };
        *self.last_error.lock().unwrap_or_else(PoisonError::into_inner) = problem;
    }
}

/// Returns whether `time` has elapsed since `then`, or the clock was set back before it.
pub(crate) fn has_elapsed(then: Timestamp, time: Duration, now: Timestamp) -> bool {
    now < then || u128::from(now.0 - then.0) >= time.as_millis()
}

/// A remote backup destination.
struct Bucket {
    objects: Arc<dyn ObjectStore>,
    uploads: store::Uploader,
    prefix: object_store::path::Path,
}

impl Bucket {
    /// Opens `directory` in the bucket.
    fn open(config: &store::Config, directory: &str) -> Result<Self, String> {
        let (objects, prefix) = config.open()?;
        let uploads = store::Uploader::new(config.clone());
        Ok(Self { objects, uploads, prefix: prefix.join(directory) })
    }

    async fn put(&self, name: &str, bytes: &[u8]) -> Result<(), String> {
        let to = self.prefix.clone().join(name);
        self.uploads.upload(&to, bytes, bytes.len() as u64).await.map_err(|it| it.to_string())?;
        tracing::info!(file = %to, "uploaded a backup to the bucket");
        Ok(())
    }

    /// Lists all file names, including unrelated ones.
    async fn names(&self) -> Result<Vec<String>, String> {
        let listed = self.objects.list_with_delimiter(Some(&self.prefix)).await.map_err(|it| it.to_string())?;
        Ok(listed.objects.iter().filter_map(|it| it.location.filename().map(str::to_owned)).collect())
    }

    async fn remove(&self, names: &[String]) -> Result<(), String> {
        for name in names {
            self.objects.delete(&self.prefix.clone().join(name.as_str())).await.map_err(|it| it.to_string())?;
        }
        Ok(())
    }
}

const SUFFIX: &str = ".snapshot";

/// Returns the file name prefix, replacing characters that may be unsafe in file names.
fn prefix(cluster: &str) -> String {
    let name: String = cluster.chars().map(|it| if it.is_ascii_alphanumeric() { it } else { '_' }).collect();
    format!("ekiden-{name}-")
}

/// Returns a name that sorts by time: `ekiden-prod-20261223T190000Z-52711.snapshot`.
fn name(prefix: &str, now: Timestamp, index: u64) -> String {
    let digits: String = time::print(now).split('.').next().unwrap_or_default().replace(['-', ':'], "");
    format!("{prefix}{digits}Z-{index}{SUFFIX}")
}

/// Parses a backup's time from its name. Returns `None` for other files.
fn parse_time(prefix: &str, name: &str) -> Option<Timestamp> {
    let (digits, index) = name.strip_prefix(prefix)?.strip_suffix(SUFFIX)?.split_once('-')?;
    index.parse::<u64>().ok()?;
    let (date, time) = digits.strip_suffix('Z')?.split_once('T')?;
    let part = |text: &str, from: usize, to: usize| text.get(from..to).map(str::to_owned);
    let date = [part(date, 0, 4)?, part(date, 4, 6)?, part(date, 6, 8)?].join("-");
    let time = [part(time, 0, 2)?, part(time, 2, 4)?, part(time, 4, 6)?].join(":");
    wire::time::parse(&format!("{date}T{time}.000Z"))
}

/// Lists all file names, including unrelated ones.
fn names_in(directory: &Path) -> io::Result<Vec<String>> {
    Ok(fs::read_dir(directory)?.flatten().filter_map(|it| it.file_name().into_string().ok()).collect())
}

/// Returns this cluster's backups other than the newest `keep`. Never returns unrelated files.
fn expired(mut names: Vec<String>, prefix: &str, keep: usize) -> Vec<String> {
    names.retain(|it| parse_time(prefix, it).is_some());
    names.sort_unstable();
    names.truncate(names.len().saturating_sub(keep));
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Timestamp = Timestamp(1_782_240_000_000);

    #[test]
    fn is_due_after_interval_or_clock_set_back() {
        let hour = Duration::from_hours(1);
        let after = |ms: u64| Timestamp(NOW.0 + ms);
        assert!(has_elapsed(Timestamp(0), hour, NOW));
        assert!(!has_elapsed(NOW, hour, after(3_599_000)) && has_elapsed(NOW, hour, after(3_600_000)));
        assert!(has_elapsed(after(86_400_000), hour, NOW), "the clock was a day ahead");
    }

    #[test]
    fn pruning_keeps_newest_and_unrelated_files() {
        let ours = prefix("prod/eu");
        let of = |n: u64| name(&ours, Timestamp(NOW.0 + n * 86_400_000), 9 + n);
        assert_eq!(of(0), "ekiden-prod_eu-20260623T184000Z-9.snapshot");
        assert_eq!(parse_time(&ours, &of(0)), Some(NOW));
        let others = ["notes", "ekiden-prod_eu-old.snapshot", "ekiden-test-20260623T184000Z-9.snapshot"];
        let all = || others.map(str::to_owned).into_iter().chain((0..5).rev().map(of)).collect();
        assert_eq!(expired(all(), &ours, 2), [of(0), of(1), of(2)]);
        assert_eq!(expired(all(), &ours, 5), [] as [&str; 0]);
    }

    /// Returns backups into `directory` with the post-backup command `then`.
    fn backups(directory: &Path, post_command: &[&str]) -> Backups {
        let post_command = post_command.iter().map(|it| (*it).to_owned()).collect();
        let directory = Some(directory.to_owned());
        let schedule = Schedule { interval: Duration::from_hours(1), directory, bucket: None, retain: 2, post_command };
        Backups::new(schedule, "prod", &prometheus::Registry::new()).unwrap()
    }

    fn backup(of: &Backups, n: u64) -> Backup {
        of.make(Timestamp(NOW.0 + n * 1_000), n, b"all".to_vec())
    }

    #[tokio::test]
    async fn reports_last_error_line_of_failed_command() {
        let dir = tempfile::tempdir().unwrap();
        let says = async |then: &[&str]| {
            let all = backups(dir.path(), then);
            all.store(&mut backup(&all, 0)).await
        };
        assert_eq!(says(&[]).await, Ok(()));
        let refused = says(&["sh", "-c", "echo no room for $0 >&2; exit 3", "here"]).await.unwrap_err();
        assert_eq!(refused, "`sh` failed with exit status: 3: no room for here");
        assert!(says(&["no-such-program"]).await.unwrap_err().starts_with("cannot run `no-such-program`: "));
    }

    #[tokio::test]
    async fn retries_do_not_evict_older_backups() {
        let dir = tempfile::tempdir().unwrap();
        let names = || {
            let mut names = names_in(dir.path()).unwrap();
            names.sort();
            names
        };
        let all = backups(dir.path(), &["false"]);
        for n in 0..2 {
            all.store(&mut backup(&all, n)).await.unwrap_err();
        }
        let both = names();
        let mut third = backup(&all, 2);
        for _ in 0..5 {
            all.store(&mut third).await.unwrap_err();
        }
        assert_eq!(names(), [both[1].clone(), name(&all.prefix, third.at, 2)]);
        assert_eq!(all.latest().await, third.at);
    }

    #[tokio::test]
    async fn another_cluster_with_the_same_name_keeps_its_backups() {
        let dir = tempfile::tempdir().unwrap();
        let old = backups(dir.path(), &[]);
        let bytes = snapshot::write(&cluster::State::default(), "prod", "1", NOW);
        old.store(&mut old.make(NOW, 0, bytes)).await.unwrap();
        let new = backups(dir.path(), &[]).for_server(ClusterId(2), 1);
        assert_eq!(new.latest().await, Timestamp(0));
        for n in 1..5 {
            new.store(&mut backup(&new, n)).await.unwrap();
        }
        assert!(dir.path().join(name(&old.prefix, NOW, 0)).exists());
        assert_eq!(names_in(dir.path()).unwrap().len(), 3);
    }

    #[tokio::test]
    async fn remembers_the_last_success_while_no_destination_can_be_listed() {
        let own = tempfile::tempdir().unwrap();
        let missing = own.path().join("missing");
        let start = |in_bucket: bool| {
            let mut all = backups(&missing, &[]).recording_in(Some(own.path()));
            if in_bucket {
                let store = all.schedule.directory.take().unwrap().display().to_string();
                all.schedule.bucket = Some(store::Config { store, endpoint: None, region: None, key: None });
            }
            all
        };
        start(true).record_result(Ok(NOW));
        for restarted in [start(true), start(false)] {
            assert_eq!(restarted.latest().await, NOW);
            assert_eq!(restarted.state().last, Some(time::print(NOW)));
        }
    }

    #[tokio::test]
    async fn destinations_fail_independently() {
        let (here, there) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let mut both = backups(&here.path().join("missing"), &["true"]).for_server(ClusterId(1), 3);
        let store = there.path().display().to_string();
        // A local store is enough, because `object_store` covers bucket-specific behavior.
        both.schedule.bucket = Some(store::Config { store, endpoint: None, region: None, key: None });
        let mut first = backup(&both, 0);
        let refused = both.store(&mut first).await.unwrap_err();
        assert!(refused.contains("missing") && !refused.contains("; "), "{refused}");
        assert_eq!(first.remaining, [Destination::Directory, Destination::Command], "the bucket has it");
        fs::create_dir(here.path().join("missing")).unwrap();
        both.store(&mut first).await.unwrap();

        let own = there.path().join("000000000001-3");
        fs::write(own.join("notes"), "mine").unwrap();
        for n in 1..4 {
            both.store(&mut backup(&both, n)).await.unwrap();
        }
        let mut names = names_in(&own).unwrap();
        names.sort();
        let of = |n| name(&both.prefix, backup(&both, n).at, n);
        assert_eq!(names, [of(2), of(3), "notes".to_owned()]);
        assert_eq!(both.latest().await, backup(&both, 3).at);
    }
}
