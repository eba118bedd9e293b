//! Restores a moment as if it were a dump: its base backup and WAL are the input of a command in the new instance.

use super::archive::{self, Archive, Summary, compress, compute};
use super::catalog::{Catalog, DAMAGED, History, Object, Plan};
use super::server;
use crate::data::{Data, compress::find_damage};
use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use model::protocol::DataResponse;
use model::{DataSnapshot, NoWindow, PathId, RecoveryWindow, SnapshotName, SnapshotOrigin, select_window};
use std::io::{self, Read};
use tokio_util::io::{StreamReader, SyncIoBridge};

/// The number of segments that are downloaded concurrently.
const CONCURRENT_READS: usize = 4;

const TAR_BLOCK_BYTES: usize = 512;

/// A time in an archive, and how to restore it.
struct Moment {
    archive: Archive,
    summary: Summary,
    catalog: Catalog,
    plan: Plan,
}

/// Returns the command that reads the data of a moment.
pub(in crate::data) fn recover_command() -> String {
    server::call("recover")
}

impl Data {
    pub(in crate::data) async fn list_windows(&self, names: Option<&[PathId]>) -> Result<Vec<DataResponse>, String> {
        let read = |data: Self| async move {
            match names {
                Some(names) => archive::named_summaries(data.store()?, names).await,
                None => archive::all_summaries(data.store()?).await,
            }
        };
        let gathered = self.gather(read).await?;
        let errors = gathered.errors.into_iter().map(|reason| DataResponse::Incomplete { reason });
        let summaries = gathered.found.iter().flat_map(|(_, summaries)| summaries);
        Ok(summaries.flat_map(Summary::windows).map(DataResponse::Window).chain(errors).collect())
    }

    /// Returns whether a recovery window in this handle's store contains the time of `name`.
    pub(in crate::data) async fn has_moment(&self, name: &SnapshotName) -> Result<bool, String> {
        let Some(at) = name.taken else { return Ok(false) };
        let summaries = archive::named_summaries(self.store()?, std::slice::from_ref(&name.name)).await?;
        let windows: Vec<RecoveryWindow> = summaries.iter().flat_map(Summary::windows).collect();
        Ok(matches!(select_window(&name.name, at, &windows), Ok(_) | Err(NoWindow::Ambiguous(_))))
    }

    /// Returns the stored snapshot that a name refers to, or else its moment in a WAL archive.
    pub(in crate::data) async fn find_snapshot_or_moment(&self, name: &SnapshotName) -> Result<DataSnapshot, String> {
        let problem = match self.store()?.find(name).await {
            Ok(snapshot) => return Ok(snapshot),
            Err(problem) => problem,
        };
        let (Some(taken), Some(moment)) = (name.taken, self.find_moment(name).await?) else { return Err(problem) };
        let kept_bytes = moment.objects().map(|object| object.bytes).sum();
        Ok(DataSnapshot {
            name: name.name.clone(),
            taken,
            app: moment.summary.app,
            volumes: Vec::new(),
            bytes: kept_bytes,
            kept_bytes,
            origin: SnapshotOrigin { is_moment: true, ..SnapshotOrigin::default() },
            format: model::SnapshotFormat::default(),
            verification: None,
            verification_attempt: None,
        })
    }

    /// Opens the compressed input of the restore command, for a thread that may block.
    pub(in crate::data) async fn read_dump_or_moment(
        &self,
        snapshot: &DataSnapshot,
    ) -> Result<Box<dyn Read + Send>, String> {
        if !snapshot.origin.is_moment {
            return self.store()?.read(snapshot).await;
        }
        let Moment { archive, catalog, plan, .. } = self.require_moment(snapshot).await?;
        let History { timeline, text } = &catalog.history;
        // PostgreSQL rejects the zone `Z` here.
        let time = plan.target.to_string().replace('Z', "+00");
        let target = format!("{time} {timeline} {}\n", catalog.segment_bytes);
        let mut first = vec![wal_entry("target", target.as_bytes())];
        first.extend((*timeline > 1).then(|| wal_entry(&History::file_name(*timeline), text.as_bytes())));
        let source = archive.clone();
        let segments = stream::iter(plan.segments).map(move |(segment, object)| {
            read_segment(source.clone(), object, catalog.file_name(segment), catalog.segment_bytes)
        });
        // The base backup is a whole tar archive, so it must come last. It is opened only then, or it would time out.
        let base = stream::once(async move { archive.open(&plan.base.key).await.map_err(io::Error::other) });
        let all = stream::iter(first).chain(segments.buffered(CONCURRENT_READS)).chain(base.try_flatten());
        Ok(Box::new(SyncIoBridge::new(StreamReader::new(all.boxed()))))
    }

    /// Marks the damaged objects among those that a moment needs, which takes their times out of the window.
    pub(in crate::data) async fn record_damaged_wal(&self, snapshot: &DataSnapshot) -> Result<(), String> {
        let mut moment = self.require_moment(snapshot).await?;
        let objects: Vec<Object> = moment.objects().cloned().collect();
        for Object { key, bytes } in objects {
            let content = SyncIoBridge::new(StreamReader::new(moment.archive.open(&key).await?.boxed()));
            let damage = compute(move || find_damage(content)).await.map_err(|error| error.to_string())?;
            if damage.is_none() && bytes > 0 {
                continue;
            }
            tracing::error!(app = %snapshot.app, archive = %moment.archive.id, key, damage, "the WAL archive is damaged");
            let marker = Object { key: format!("{key}{DAMAGED}"), bytes: 0 };
            moment.archive.put(&marker, tokio::io::empty()).await?;
            moment.catalog.add(marker);
            moment.summary.spans = moment.catalog.spans(moment.summary.idle);
            moment.archive.save_summary(&moment.summary).await?;
        }
        Ok(())
    }

    async fn require_moment(&self, snapshot: &DataSnapshot) -> Result<Moment, String> {
        self.find_moment(&snapshot.id()).await?.ok_or_else(|| "its WAL archive has been removed".to_owned())
    }

    /// Returns `None` if the name has no time or no archive.
    async fn find_moment(&self, name: &SnapshotName) -> Result<Option<Moment>, String> {
        let Some(at) = name.taken else { return Ok(None) };
        let store = self.store()?;
        let summaries = archive::named_summaries(store, std::slice::from_ref(&name.name)).await?;
        let windows: Vec<RecoveryWindow> = summaries.iter().flat_map(Summary::windows).collect();
        let window = match select_window(&name.name, at, &windows) {
            Ok(window) => window,
            Err(NoWindow::Unknown) => return Ok(None),
            Err(error) => return Err(error.to_string()),
        };
        let is_own = |summary: &Summary| summary.app == window.app && summary.archive == window.archive;
        let Some(summary) = summaries.into_iter().find(is_own) else { return Ok(None) };
        let archive = Archive::new(store, &summary.app, summary.archive);
        let catalog = archive.catalog(summary.segment_bytes).await?;
        let Some(plan) = catalog.plan(at, summary.idle) else {
            archive.save_summary(&Summary { spans: catalog.spans(summary.idle), ..summary }).await?;
            return Err("a base backup or WAL segment that it needs is missing from the store".to_owned());
        };
        Ok(Some(Moment { archive, summary, catalog, plan }))
    }
}

impl Moment {
    fn objects(&self) -> impl Iterator<Item = &Object> {
        self.plan.segments.iter().map(|(_, object)| object).chain([&self.plan.base])
    }
}

async fn read_segment(archive: Archive, object: Object, name: String, segment_bytes: u64) -> io::Result<Bytes> {
    let compressed = archive.get(&object.key).await.map_err(io::Error::other)?;
    compute(move || {
        let damaged = |problem: &dyn std::fmt::Display| io::Error::other(format!("WAL segment {name}: {problem}"));
        let content = zstd::decode_all(compressed.as_slice()).map_err(|error| damaged(&error))?;
        if content.len() as u64 != segment_bytes {
            return Err(damaged(&format!("it has {} of {segment_bytes} bytes", content.len())));
        }
        // Most of a sealed segment is padding, which for a day's WAL would take 22 GiB of the new volume.
        let used = content.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
        wal_entry(&name, &content[..used])
    })
    .await
}

/// Returns a file of the WAL directory as a compressed part of a tar archive.
fn wal_entry(name: &str, content: &[u8]) -> io::Result<Bytes> {
    let mut header = tar::Header::new_gnu();
    header.set_path(format!("ekiden-wal/{name}"))?;
    header.set_size(content.len() as u64);
    header.set_mode(0o644);
    header.set_uid(0);
    header.set_gid(0);
    header.set_mtime(1);
    header.set_cksum();
    let mut entry = [header.as_bytes().as_slice(), content].concat();
    entry.resize(entry.len().next_multiple_of(TAR_BLOCK_BYTES), 0);
    compress(&entry).map(Bytes::from)
}
