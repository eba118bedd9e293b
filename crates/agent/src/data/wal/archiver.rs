//! Archives the WAL and the base backups of one instance.
//!
//! The store and the server's slot are the only records, so a new agent process, or the agent of a promoted standby,
//! continues where the last one stopped.

use super::archive::{Archive, Summary, compress, compute};
use super::catalog::{Catalog, History, Object, Segment, Span};
use super::retention;
use super::server::{self, Seal, Server, Status};
use crate::data::Data;
use model::{AppId, AppSpec, ArchiverStatus, Timestamp};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

/// The interval between seals, and so the most commits that the loss of all volumes costs.
const INTERVAL: Duration = Duration::from_mins(1);

/// The interval between rounds. A replicated service limits the WAL that it keeps, so full segments cannot wait long.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

/// The delay after a failure. It doubles up to [`INTERVAL`].
const FIRST_RETRY: Duration = Duration::from_secs(1);

/// A round stores at most this many segments, within this time.
const SEGMENTS_PER_ROUND: u64 = 16;
const ROUND_TIMEOUT: Duration = Duration::from_mins(15);

/// How often the archive is listed again, which finds gaps, and its expired part is removed.
const REFRESH_INTERVAL: Duration = Duration::from_mins(10);

/// The longest interval between base backups. It bounds the WAL that a recovery replays.
const BASE_INTERVAL_MS: u64 = 24 * 60 * 60 * 1000;

/// After a failed base backup, the server rests this many times as long as the attempt took.
const BASE_REST_FACTOR: u32 = 4;

/// The most WAL that a standby keeps in case the primary fails before archiving it.
const STANDBY_BYTES_MAX: u64 = 1 << 30;

pub(super) const FLUSHES_MAX: usize = 16;

/// A request for a round. It gets its response when the round ends.
pub(super) type Flush = oneshot::Sender<()>;

/// The settings of an app with continuous backups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Target {
    pub(super) app: AppId,
    service: String,
    window_ms: u64,
}

pub(super) struct Archiver {
    data: Data,
    server: Server,
    target: Target,
    status: watch::Sender<ArchiverStatus>,
    /// What a primary knows of its archive. It is read again after a failure.
    known: Option<Known>,
    /// The last seal, once its segment is stored.
    seal: Option<Seal>,
    /// The latest period after a seal in which nothing was committed.
    idle: Option<Span>,
    /// The base backup that is being taken.
    base: JoinSet<Result<(), BaseFailure>>,
    base_failure: Option<BaseFailure>,
}

struct Known {
    archive: Archive,
    catalog: Catalog,
    listed: Instant,
    /// When the window must be extended again.
    due: Instant,
    /// The time of the summary that it saved last.
    saved: Option<Timestamp>,
}

impl Known {
    /// Returns whether the store lacks the last summary, as one that was emptied or replaced does.
    async fn is_outdated(&self) -> Result<bool, String> {
        let Some(saved) = self.saved else { return Ok(false) };
        let summaries = self.archive.summaries_of_app().await?;
        Ok(!summaries.iter().any(|summary| summary.archive == self.archive.id && summary.updated == saved))
    }
}

struct BaseFailure {
    error: String,
    retry_at: Instant,
}

enum Round {
    Done,
    /// The next round must follow at once.
    Unfinished,
}

/// What became of a server's segment.
#[derive(PartialEq, Eq)]
enum Copied {
    Done,
    /// The archive has a segment of that name with other content.
    Conflict,
}

impl Target {
    pub(super) fn of(spec: &AppSpec) -> Option<Self> {
        let service = spec.backing_service().filter(|_| spec.has_continuous_backup())?.to_owned();
        Some(Self { app: spec.id.clone(), service, window_ms: spec.policy.settings.backup_window_s() * 1000 })
    }
}

/// Removes the slot of a server whose continuous backups may have been turned off.
pub(super) async fn remove_slot(server: Server) {
    let mut delay = FIRST_RETRY;
    while let Err(error) = server.drop_slot().await {
        tracing::debug!(instance = %server.instance, error, "cannot check for the slot of a WAL archive yet");
        sleep(delay).await;
        delay = REFRESH_INTERVAL.min(delay * 2);
    }
}

impl Archiver {
    pub(super) fn new(data: Data, server: Server, target: Target) -> Self {
        let status = ArchiverStatus { app: target.app.clone(), error: None, backlog_bytes: 0, until: None };
        let status = watch::Sender::new(status);
        Self {
            data,
            server,
            target,
            status,
            known: None,
            seal: None,
            idle: None,
            base: JoinSet::new(),
            base_failure: None,
        }
    }

    pub(super) fn subscribe(&self) -> watch::Receiver<ArchiverStatus> {
        self.status.subscribe()
    }

    pub(super) async fn run(mut self, mut requests: mpsc::Receiver<Flush>) {
        let (mut retry, mut flushes) = (FIRST_RETRY, Vec::new());
        loop {
            let result = timeout(ROUND_TIMEOUT, Box::pin(self.round())).await;
            let result = result.unwrap_or_else(|_| Err("the snapshot store does not respond".to_owned()));
            let base_error = self.base_failure.as_ref().map(|failure| format!("base backup failed: {}", failure.error));
            self.report(result.as_ref().err().cloned().or(base_error));
            let delay = match result {
                Ok(Round::Unfinished) => continue,
                Ok(Round::Done) => {
                    retry = FIRST_RETRY;
                    POLL_INTERVAL
                }
                Err(_) => {
                    let doubled = INTERVAL.min(retry * 2);
                    std::mem::replace(&mut retry, doubled)
                }
            };
            for flush in flushes.drain(..) {
                let _ = Flush::send(flush, ());
            }
            tokio::select! {
                () = sleep(delay) => {}
                // An import follows, which must see any new gap.
                1.. = requests.recv_many(&mut flushes, FLUSHES_MAX) => self.known = None,
                Some(finished) = self.base.join_next() => {
                    self.base_failure = finished.ok().and_then(Result::err);
                    // A base backup is usable from the next seal on.
                    (self.known, self.seal) = (None, None);
                }
            }
        }
    }

    fn report(&self, error: Option<String>) {
        let (app, has_changed) = (&self.target.app, self.status.borrow().error != error);
        match &error {
            Some(error) if has_changed => tracing::warn!(%app, error, "cannot archive WAL"),
            None if has_changed => tracing::info!(%app, "archiving WAL"),
            _ => {}
        }
        self.status.send_modify(|status| status.error = error);
    }

    async fn round(&mut self) -> Result<Round, String> {
        // The health checks report a server that is down.
        let Some(status) = self.server.status().await? else {
            self.known = None;
            self.status.send_modify(|own| own.until = None);
            return Ok(Round::Done);
        };
        let backlog_bytes = status.position.saturating_sub(status.kept_from);
        self.status.send_modify(|own| own.backlog_bytes = backlog_bytes);
        let free_bytes = self.data.on_disk(|dirs| Ok(dirs.disk_space().ok())).await?.map(|disk| disk.free_bytes);
        if must_discard(&status, free_bytes) {
            let app = &self.target.app;
            tracing::error!(%app, backlog_bytes, "discarding WAL that is not archived, because the disk is filling up");
            self.server.release(status.position).await?;
            return Ok(Round::Unfinished);
        }
        match status.segment() {
            Some(current) => self.archive(&status, current).await,
            None => self.follow_primary(&status).await.map(|()| Round::Done),
        }
    }

    /// Makes a standby keep only the WAL that the primary has not archived.
    async fn follow_primary(&mut self, status: &Status) -> Result<(), String> {
        (self.known, self.seal, self.base_failure) = (None, None, None);
        self.status.send_modify(|own| own.until = None);
        if status.kept_from / status.segment_bytes >= status.position / status.segment_bytes {
            return Ok(());
        }
        let summaries = async { self.open(status)?.summaries_of_app().await }.await;
        let own = summaries.iter().flatten().find(|summary| summary.archive == status.archive);
        let archived = own.map_or(0, |summary| summary.position.min(status.position));
        self.server.release(archived.max(status.position.saturating_sub(STANDBY_BYTES_MAX))).await?;
        summaries.map(drop)
    }

    fn open(&self, status: &Status) -> Result<Archive, String> {
        Ok(Archive::new(self.data.store()?, &self.target.app, status.archive))
    }

    /// Stores a primary's finished segments, and seals the one that it is writing if that has a new commit.
    async fn archive(&mut self, status: &Status, current: Segment) -> Result<Round, String> {
        let is_current = |known: &Known| {
            let is_same = known.archive.id == status.archive && known.catalog.history.timeline == current.timeline;
            is_same && known.listed.elapsed() < REFRESH_INTERVAL
        };
        let remembered = self.known.take().filter(is_current);
        let is_fresh = remembered.is_none();
        let known = match remembered {
            Some(known) => Some(known),
            None => self.join_archive(status, current).await?,
        };
        let Some(mut known) = known else { return self.leave_archive().await };

        let first = status.kept_from / status.segment_bytes;
        let is_due = known.due <= Instant::now();
        if !is_due && first >= current.number {
            self.known = Some(known);
            return Ok(Round::Done);
        }
        if known.is_outdated().await? {
            return Ok(Round::Unfinished);
        }
        let has_caught_up = current.number.saturating_sub(first) <= SEGMENTS_PER_ROUND;
        let mut next = current.number.min(first + SEGMENTS_PER_ROUND);
        let mut copied = self.copy_segments(&mut known, first..next, None).await?;
        let is_idle = self.seal.as_ref().is_some_and(|seal| seal.transactions.as_ref() == Some(&status.transactions));
        match &self.seal {
            Some(seal) if is_idle => self.idle = Some(Span { from: seal.time, until: status.now.max(seal.time) }),
            Some(_) => {}
            None => self.idle = None,
        }
        if is_due && has_caught_up && !is_idle && copied == Copied::Done {
            let seal = self.server.seal().await?;
            let after_seal = seal.position / status.segment_bytes + 1;
            copied = self.copy_segments(&mut known, next..after_seal, Some(&seal)).await?;
            (next, self.seal) = (after_seal, Some(seal));
        }
        if copied == Copied::Conflict {
            return self.leave_archive().await;
        }

        let idle = self.idle;
        let summary = Summary {
            app: self.target.app.clone(),
            archive: status.archive,
            cluster: self.server.instance.cluster(),
            service: self.target.service.clone(),
            segment_bytes: status.segment_bytes,
            timeline: current.timeline,
            position: next * status.segment_bytes,
            updated: status.now,
            idle,
            spans: known.catalog.spans(idle),
        };
        known.archive.save_summary(&summary).await?;
        known.saved = Some(summary.updated);
        self.server.release(summary.position).await?;
        self.status.send_modify(|own| {
            own.backlog_bytes = status.position.saturating_sub(summary.position);
            own.until = summary.spans.last().map(|span| span.until);
        });

        let before = |ms: u64| Timestamp(status.now.0.saturating_sub(ms));
        if known.catalog.needs_base(next, before(self.target.window_ms.min(BASE_INTERVAL_MS))) {
            self.start_base_backup(&known);
        } else {
            // The gap that called for it was repaired, so no later attempt would clear the failure.
            self.base_failure = None;
        }
        if is_fresh {
            retention::expire(&known.archive, &mut known.catalog, &summary, before(self.target.window_ms)).await?;
        }
        if is_due && has_caught_up {
            known.due = Instant::now() + INTERVAL;
        }
        self.known = Some(known);
        Ok(if has_caught_up { Round::Done } else { Round::Unfinished })
    }

    /// Lists the archive and records the server's timeline in it. Returns `None` if the server does not continue it.
    async fn join_archive(&self, status: &Status, current: Segment) -> Result<Option<Known>, String> {
        let archive = self.open(status)?;
        let mut catalog = archive.catalog(status.segment_bytes).await?;
        let history = self.server.history(current.timeline).await?;
        if catalog.is_ahead_of(&history, current.number) {
            return Ok(None);
        }
        if catalog.history != history {
            let object = Object { key: History::file_name(history.timeline), bytes: history.text.len() as u64 };
            archive.put(&object, history.text.as_bytes()).await?;
            catalog.history = history;
        }
        Ok(Some(Known { archive, catalog, listed: Instant::now(), due: Instant::now(), saved: None }))
    }

    /// Starts a new archive for data that has diverged from its own, as when a user returns to an older copy of a
    /// volume. A deposed primary has diverged too, but it cannot commit and so never gets that far.
    async fn leave_archive(&mut self) -> Result<Round, String> {
        self.seal = None;
        self.server.seal().await.map_err(|error| format!("another server has continued the archive, and {error}"))?;
        tracing::warn!(app = %self.target.app, "the data does not continue its WAL archive; starting a new one");
        self.server.start_new_archive().await.map(|()| Round::Unfinished)
    }

    /// Stores segments. The last one has the seal, if there is one.
    async fn copy_segments(
        &self,
        known: &mut Known,
        numbers: std::ops::Range<u64>,
        seal: Option<&Seal>,
    ) -> Result<Copied, String> {
        for number in numbers.clone() {
            let segment = known.catalog.history.segment(number, known.catalog.segment_bytes);
            let sealed = seal.filter(|_| number + 1 == numbers.end).map(|seal| seal.time);
            if self.copy_segment(known, segment, sealed).await? == Copied::Conflict {
                return Ok(Copied::Conflict);
            }
        }
        Ok(Copied::Done)
    }

    async fn copy_segment(
        &self,
        known: &mut Known,
        segment: Segment,
        sealed: Option<Timestamp>,
    ) -> Result<Copied, String> {
        let Known { archive, catalog, .. } = known;
        let stored = catalog.segments.get(&segment).map(|stored| stored.object.key.clone());
        // The previous primary has archived it.
        if stored.is_some() && segment.timeline != catalog.history.timeline {
            return Ok(Copied::Done);
        }
        let name = catalog.file_name(segment);
        // If that leaves a gap, a base backup follows.
        let Some(content) = self.server.read_wal(&name).await? else { return Ok(Copied::Done) };
        if content.len() as u64 != catalog.segment_bytes {
            return Err(format!("the server's WAL segment {name} has only {} bytes", content.len()));
        }
        if let Some(key) = stored {
            let compressed = archive.get(&key).await?;
            // A damaged segment is a gap like any other.
            let differs = compute(move || Ok(zstd::decode_all(compressed.as_slice())? != content)).await;
            return Ok(if matches!(differs, Ok(true)) { Copied::Conflict } else { Copied::Done });
        }
        let compressed = compute(move || compress(&content)).await.map_err(|error| error.to_string())?;
        let object = Object { key: catalog.segment_key(segment, sealed), bytes: compressed.len() as u64 };
        archive.put(&object, compressed.as_slice()).await?;
        catalog.add(object);
        Ok(Copied::Done)
    }

    fn start_base_backup(&mut self, known: &Known) {
        if !self.base.is_empty() || self.base_failure.as_ref().is_some_and(|failure| Instant::now() < failure.retry_at)
        {
            return;
        }
        let (data, server, archive) = (self.data.clone(), self.server.clone(), known.archive.clone());
        self.base.spawn(async move {
            let started = Instant::now();
            Box::pin(take_base_backup(&data, &server, &archive)).await.map_err(|error| {
                let rest = INTERVAL.max(started.elapsed() * BASE_REST_FACTOR);
                BaseFailure { error, retry_at: Instant::now() + rest }
            })
        });
    }
}

/// Returns whether the WAL that waits for the store must be given up. A gap in the backups is better than a full disk,
/// which stops every database on the node.
fn must_discard(status: &Status, free_bytes: Option<u64>) -> bool {
    let backlog_bytes = status.position.saturating_sub(status.kept_from);
    backlog_bytes > SEGMENTS_PER_ROUND * status.segment_bytes && free_bytes.is_some_and(|free| backlog_bytes > free)
}

async fn take_base_backup(data: &Data, server: &Server, archive: &Archive) -> Result<(), String> {
    let instance = server.instance;
    let staged = Staged(data.on_disk(move |dirs| dirs.snapshot_staging_path(instance)).await?.with_extension("base"));
    let before = server.status().await?.ok_or("the server has stopped")?;
    let line = server::call("base_backup");
    let dumped = data.dump(&server.docker, instance, &line, staged.0.clone(), &CancellationToken::new()).await;
    let (_, bytes) = dumped.map_err(|error| error.to_string())?;
    let after = server.status().await?.ok_or("the server has stopped")?;
    let is_same = after.archive == archive.id && after.timeline == before.timeline;
    let (first, last) = before.segment().zip(after.segment()).filter(|_| is_same).ok_or("the primary has changed")?;
    let names = Catalog::new(after.segment_bytes, History { timeline: last.timeline, text: String::new() });
    let object = Object { key: names.base_key(first, last, after.now), bytes };
    archive.put(&object, tokio::fs::File::open(&staged.0).await.map_err(|error| error.to_string())?).await?;
    tracing::info!(%instance, archive = %archive.id, bytes, "base backup stored");
    Ok(())
}

/// A temporary file, which is also removed when its instance stops in the middle of a base backup.
struct Staged(std::path::PathBuf);

impl Drop for Staged {
    fn drop(&mut self) {
        let path = std::mem::take(&mut self.0);
        std::thread::spawn(move || std::fs::remove_file(path));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::ArchiveId;

    #[test]
    fn wal_is_discarded_only_when_a_backlog_has_used_up_half_of_the_free_disk() {
        let discards = |backlog_mib: u64, free_mib: Option<u64>| {
            let status = Status {
                archive: ArchiveId(1),
                segment_bytes: 16 << 20,
                timeline: Some(1),
                position: (backlog_mib + 5) << 20,
                kept_from: 5 << 20,
                now: Timestamp(0),
                transactions: String::new(),
            };
            must_discard(&status, free_mib.map(|free| free << 20))
        };
        assert!(discards(5000, Some(4999)));
        assert!(!discards(5000, Some(5000)) && !discards(5000, None) && !discards(100, Some(1)));
    }
}
