//! Snapshots that this member writes by itself: into a directory of its machine, into a bucket, or both.
//!
//! Each member that has such a place does so, whoever leads: none has to know of the others, and who loses all machines but
//! one has them all.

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
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;
use wire::{time, v3};

/// After one that could not be made or kept, the next attempt comes so much later.
pub(crate) const AGAIN: Duration = Duration::from_mins(1);

/// The command that is run with a backup may take so long.
const THEN_MAX: Duration = Duration::from_mins(10);

/// Where snapshots are written, and how many.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Schedule {
    /// From one to the next.
    pub every: Duration,
    /// A directory that is there.
    pub directory: Option<PathBuf>,
    /// A bucket.
    pub bucket: Option<store::Config>,
    /// So many are kept in each place; older ones are removed.
    pub keep: usize,
    /// A command that is run with each in the directory, such as one that takes it to another place: the program, and its
    /// arguments, in which `{file}` stands for the file. Empty: none.
    pub then: Vec<String>,
}

impl Schedule {
    /// The places, for people.
    fn places(&self) -> String {
        let directory = self.directory.iter().map(|it| it.display().to_string());
        directory.chain(self.bucket.iter().map(|it| it.store.clone())).collect::<Vec<_>>().join(" and ")
    }
}

/// A snapshot that is to be kept.
#[derive(Clone, Debug)]
pub(crate) struct Backup {
    /// When it was made.
    pub(crate) at: Timestamp,
    /// The last entry that is in it.
    index: u64,
    /// Its file.
    bytes: Bytes,
    /// Where it is still to come to.
    left: Vec<Place>,
}

/// Where a backup is to come to, in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Place {
    Directory,
    /// Wherever the operator's command takes it.
    Command,
    Bucket,
}

/// The backups of this member. A clone is the same.
#[derive(Clone, Debug)]
pub(crate) struct Backups {
    schedule: Schedule,
    /// How the names of this cluster's files begin.
    prefix: String,
    /// What is this member's in the bucket: others write there too, and each looks after its own.
    folder: String,
    last: IntGauge,
    failures: IntCounter,
    /// Why the last attempt failed, if it did.
    problem: Arc<Mutex<Option<String>>>,
}

impl Backups {
    /// Those of a cluster, by its name. They are measured from now on.
    ///
    /// # Errors
    /// They are measured already.
    pub(crate) fn new(
        schedule: Schedule,
        cluster: &str,
        registry: &prometheus::Registry,
    ) -> Result<Self, prometheus::Error> {
        let help = "When this member last wrote a backup, in seconds since 1970.";
        let last = IntGauge::new("ekiden_backup_last_success_seconds", help)?;
        let help = "From one backup of this member to the next, as its operator has set it.";
        let every = IntGauge::new("ekiden_backup_every_seconds", help)?;
        let failures = IntCounter::new("ekiden_backup_failures_total", "Backups that this member could not write.")?;
        every.set(schedule.every.as_secs() as i64);
        registry.register(Box::new(every))?;
        registry.register(Box::new(last.clone()))?;
        registry.register(Box::new(failures.clone()))?;
        Ok(Self { schedule, prefix: prefix(cluster), folder: String::new(), last, failures, problem: Arc::default() })
    }

    /// How they are, for people.
    pub(crate) fn state(&self) -> v3::BackupState {
        let last = self.last.get();
        v3::BackupState {
            directory: self.schedule.places(),
            every_seconds: self.schedule.every.as_secs(),
            last: (last > 0).then(|| time::print(Timestamp(last as u64 * 1000))),
            problem: self.problem.lock().unwrap_or_else(PoisonError::into_inner).clone(),
        }
    }

    /// Those of this member.
    pub(crate) fn of(self, cluster: ClusterId, member: u64) -> Self {
        Self { folder: format!("{cluster}-{member}"), ..self }
    }

    /// When the newest that is there was made: a member that starts anew goes on from it.
    pub(crate) async fn look(&self) -> Timestamp {
        let here = self.schedule.directory.as_ref().and_then(|it| names_in(it).ok());
        let there = match self.bucket() {
            Some(Ok(it)) => it.names().await.ok(),
            _ => None,
        };
        // The older of the two: both are to have it.
        let newest = |names: Vec<String>| names.iter().filter_map(|it| made_at(&self.prefix, it)).max();
        let last = here.into_iter().chain(there).map(|it| newest(it).unwrap_or_default()).min().unwrap_or_default();
        self.last.set((last.0 / 1000) as i64);
        last
    }

    /// A backup that is nowhere yet.
    pub(crate) fn make(&self, at: Timestamp, index: u64, bytes: Vec<u8>) -> Backup {
        let Schedule { directory, bucket, then, .. } = &self.schedule;
        let places = [
            (Place::Directory, directory.is_some()),
            (Place::Command, directory.is_some() && !then.is_empty()),
            (Place::Bucket, bucket.is_some()),
        ];
        let left = places.into_iter().filter(|it| it.1).map(|it| it.0).collect();
        Backup { at, index, bytes: bytes.into(), left }
    }

    fn bucket(&self) -> Option<Result<Bucket, String>> {
        Some(Bucket::open(self.schedule.bucket.as_ref()?, &self.folder))
    }

    /// Whether it is time for another one than that of `last`. A clock that was ahead, and was set back, does not hold it up.
    pub(crate) fn is_due(&self, last: Timestamp, now: Timestamp) -> bool {
        is_past(last, self.schedule.every, now)
    }

    /// Takes a backup to all places where it is not yet, and removes what is too old there. One that fails keeps it from no other.
    pub(crate) async fn keep(&self, backup: &mut Backup) -> Result<(), String> {
        let mut problems = Vec::new();
        for place in std::mem::take(&mut backup.left) {
            // There is no file for it.
            let waits = place == Place::Command && backup.left.contains(&Place::Directory);
            match if waits { Err(None) } else { self.take_to(place, backup).await.map_err(Some) } {
                Ok(()) => {}
                Err(problem) => {
                    problems.extend(problem);
                    backup.left.push(place);
                }
            }
        }
        if problems.is_empty() { Ok(()) } else { Err(problems.join("; ")) }
    }

    async fn take_to(&self, place: Place, backup: &Backup) -> Result<(), String> {
        let name = name(&self.prefix, backup.at, backup.index);
        let directory = self.schedule.directory.clone().unwrap_or_default();
        match place {
            Place::Directory => {
                let (here, bytes, file) = (self.clone(), backup.bytes.clone(), directory.join(name));
                let written = tokio::task::spawn_blocking(move || here.write(&file, &bytes)).await;
                written.map_err(|it| it.to_string())?.map_err(|it| format!("{}: {it}", directory.display()))
            }
            Place::Command => self.pass_on(&directory.join(name)).await,
            Place::Bucket => {
                let bucket = self.bucket().unwrap_or_else(|| Err("there is none".to_owned()));
                let put = async {
                    let bucket = bucket?;
                    bucket.put(&name, &backup.bytes).await?;
                    bucket.remove(&old(bucket.names().await?, &self.prefix, self.schedule.keep)).await
                };
                let place = self.schedule.bucket.as_ref().map(|it| it.store.as_str()).unwrap_or_default();
                put.await.map_err(|it| format!("{place}: {it}"))
            }
        }
    }

    fn write(&self, file: &Path, bytes: &[u8]) -> io::Result<()> {
        let directory = file.parent().unwrap_or(file);
        // One that is not there may be a disk that is not mounted: none is made in its place.
        if !fs::metadata(directory)?.is_dir() {
            return Err(io::Error::other("it is no directory"));
        }
        snapshot::keep(file, bytes)?;
        tracing::info!(file = %file.display(), bytes = bytes.len(), "wrote a backup");
        old(names_in(directory)?, &self.prefix, self.schedule.keep)
            .iter()
            .try_for_each(|it| fs::remove_file(directory.join(it)))
    }

    /// Runs the operator's command with a backup.
    async fn pass_on(&self, file: &Path) -> Result<(), String> {
        let file = file.display().to_string();
        let mut words = self.schedule.then.iter().map(|it| it.replace("{file}", &file));
        let Some(program) = words.next() else { return Ok(()) };
        let mut command = Command::new(&program);
        let running = command.args(words).stdin(Stdio::null()).kill_on_drop(true).output();
        let ended = tokio::time::timeout(THEN_MAX, running).await;
        let output =
            ended.map_err(|_| format!("`{program}` did not end within {} minutes", THEN_MAX.as_secs() / 60))?;
        let output = output.map_err(|error| format!("cannot run `{program}`: {error}"))?;
        if output.status.success() {
            return Ok(());
        }
        let said = String::from_utf8_lossy(&output.stderr);
        Err(format!("`{program}` ended with {}: {}", output.status, said.lines().last().unwrap_or("it said nothing")))
    }

    /// Takes note of what became of an attempt.
    pub(crate) fn note(&self, written: Result<Timestamp, String>) {
        let problem = match written {
            Ok(at) => {
                self.last.set((at.0 / 1000) as i64);
                None
            }
            Err(why) => {
                tracing::error!("no backup is where it shall be: {why}");
                self.failures.inc();
                Some(why)
            }
        };
        *self.problem.lock().unwrap_or_else(PoisonError::into_inner) = problem;
    }
}

/// Whether so much time has passed since `then`, or the clock was set back behind it.
pub(crate) fn is_past(then: Timestamp, time: Duration, now: Timestamp) -> bool {
    now < then || u128::from(now.0 - then.0) >= time.as_millis()
}

/// A place for backups beyond this machine.
struct Bucket {
    objects: Arc<dyn ObjectStore>,
    uploads: Arc<dyn ObjectStore>,
    prefix: object_store::path::Path,
}

impl Bucket {
    /// What is in this folder.
    fn open(config: &store::Config, folder: &str) -> Result<Self, String> {
        let (objects, prefix) = config.open()?;
        let (uploads, _) = config.open_for_uploads()?;
        Ok(Self { objects, uploads, prefix: prefix.join(folder) })
    }

    async fn put(&self, name: &str, bytes: &[u8]) -> Result<(), String> {
        let to = self.prefix.clone().join(name);
        let mut writer = store::writer(Arc::clone(&self.uploads), to.clone(), bytes.len() as u64);
        writer.write_all(bytes).await.map_err(|it| it.to_string())?;
        writer.shutdown().await.map_err(|it| it.to_string())?;
        tracing::info!(file = %to, "wrote a backup into the bucket");
        Ok(())
    }

    /// What is there, whosever it is.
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

/// How the files of a cluster begin. Its name may have characters that are none for files.
fn prefix(cluster: &str) -> String {
    let name: String = cluster.chars().map(|it| if it.is_ascii_alphanumeric() { it } else { '_' }).collect();
    format!("ekiden-{name}-")
}

/// Names sort by when they were made: `ekiden-prod-20261223T190000Z-52711.snapshot`.
fn name(prefix: &str, now: Timestamp, index: u64) -> String {
    let digits: String = time::print(now).split('.').next().unwrap_or_default().replace(['-', ':'], "");
    format!("{prefix}{digits}Z-{index}{SUFFIX}")
}

/// When a file was made, if it is one of these.
fn made_at(prefix: &str, name: &str) -> Option<Timestamp> {
    let (digits, index) = name.strip_prefix(prefix)?.strip_suffix(SUFFIX)?.split_once('-')?;
    index.parse::<u64>().ok()?;
    let (date, time) = digits.strip_suffix('Z')?.split_once('T')?;
    let part = |text: &str, from: usize, to: usize| text.get(from..to).map(str::to_owned);
    let date = [part(date, 0, 4)?, part(date, 4, 6)?, part(date, 6, 8)?].join("-");
    let time = [part(time, 0, 2)?, part(time, 2, 4)?, part(time, 4, 6)?].join(":");
    wire::time::parse(&format!("{date}T{time}.000Z"))
}

/// What is in a directory, whosever it is.
fn names_in(directory: &Path) -> io::Result<Vec<String>> {
    Ok(fs::read_dir(directory)?.flatten().filter_map(|it| it.file_name().into_string().ok()).collect())
}

/// Of these names those of this cluster's backups that are too old, if so many are kept; and nobody else's.
fn old(mut names: Vec<String>, prefix: &str, keep: usize) -> Vec<String> {
    names.retain(|it| made_at(prefix, it).is_some());
    names.sort_unstable();
    names.truncate(names.len().saturating_sub(keep));
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Timestamp = Timestamp(1_782_240_000_000);

    #[test]
    fn it_is_due_by_the_clock_also_where_that_was_ahead() {
        let hour = Duration::from_hours(1);
        let after = |ms: u64| Timestamp(NOW.0 + ms);
        assert!(is_past(Timestamp(0), hour, NOW));
        assert!(!is_past(NOW, hour, after(3_599_000)) && is_past(NOW, hour, after(3_600_000)));
        assert!(is_past(after(86_400_000), hour, NOW), "its clock was a day ahead");
    }

    #[test]
    fn the_newest_stay_and_what_is_not_ours_too() {
        let ours = prefix("prod/eu");
        let of = |n: u64| name(&ours, Timestamp(NOW.0 + n * 86_400_000), 9 + n);
        assert_eq!(of(0), "ekiden-prod_eu-20260623T184000Z-9.snapshot");
        assert_eq!(made_at(&ours, &of(0)), Some(NOW));
        let others = ["notes", "ekiden-prod_eu-old.snapshot", "ekiden-test-20260623T184000Z-9.snapshot"];
        let all = || others.map(str::to_owned).into_iter().chain((0..5).rev().map(of)).collect();
        assert_eq!(old(all(), &ours, 2), [of(0), of(1), of(2)]);
        assert_eq!(old(all(), &ours, 5), [] as [&str; 0]);
    }

    /// Backups into this directory, and what else of the schedule is given.
    fn backups(directory: &Path, then: &[&str]) -> Backups {
        let then = then.iter().map(|it| (*it).to_owned()).collect();
        let directory = Some(directory.to_owned());
        let schedule = Schedule { every: Duration::from_hours(1), directory, bucket: None, keep: 2, then };
        Backups::new(schedule, "prod", &prometheus::Registry::new()).unwrap()
    }

    fn backup(of: &Backups, n: u64) -> Backup {
        of.make(Timestamp(NOW.0 + n * 1_000), n, b"all".to_vec())
    }

    #[tokio::test]
    async fn a_command_that_fails_is_told_with_its_last_words() {
        let dir = tempfile::tempdir().unwrap();
        let says = async |then: &[&str]| {
            let all = backups(dir.path(), then);
            all.keep(&mut backup(&all, 0)).await
        };
        assert_eq!(says(&[]).await, Ok(()));
        let refused = says(&["sh", "-c", "echo no room for $0 >&2; exit 3", "here"]).await.unwrap_err();
        assert_eq!(refused, "`sh` ended with exit status: 3: no room for here");
        assert!(says(&["no-such-program"]).await.unwrap_err().starts_with("cannot run `no-such-program`: "));
    }

    #[tokio::test]
    async fn what_cannot_be_taken_elsewhere_pushes_no_older_one_out() {
        let dir = tempfile::tempdir().unwrap();
        let names = || {
            let mut names = names_in(dir.path()).unwrap();
            names.sort();
            names
        };
        let all = backups(dir.path(), &["false"]);
        for n in 0..2 {
            all.keep(&mut backup(&all, n)).await.unwrap_err();
        }
        let both = names();
        let mut third = backup(&all, 2);
        for _ in 0..5 {
            all.keep(&mut third).await.unwrap_err();
        }
        assert_eq!(names(), [both[1].clone(), name(&all.prefix, third.at, 2)]);
        assert_eq!(all.look().await, third.at);
    }

    #[tokio::test]
    async fn each_place_has_them_whatever_becomes_of_the_others() {
        let (here, there) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let mut both = backups(&here.path().join("missing"), &["true"]).of(ClusterId(1), 3);
        let store = there.path().display().to_string();
        // Any store will do: what a bucket does by itself `object_store` answers for.
        both.schedule.bucket = Some(store::Config { store, endpoint: None, region: None, key: None });
        let mut first = backup(&both, 0);
        let refused = both.keep(&mut first).await.unwrap_err();
        assert!(refused.contains("missing") && !refused.contains("; "), "{refused}");
        assert_eq!(first.left, [Place::Directory, Place::Command], "the bucket has it");
        fs::create_dir(here.path().join("missing")).unwrap();
        both.keep(&mut first).await.unwrap();

        let own = there.path().join("000000000001-3");
        fs::write(own.join("notes"), "mine").unwrap();
        for n in 1..4 {
            both.keep(&mut backup(&both, n)).await.unwrap();
        }
        let mut names = names_in(&own).unwrap();
        names.sort();
        let of = |n| name(&both.prefix, backup(&both, n).at, n);
        assert_eq!(names, [of(2), of(3), "notes".to_owned()]);
        assert_eq!(both.look().await, backup(&both, 3).at);
    }
}
