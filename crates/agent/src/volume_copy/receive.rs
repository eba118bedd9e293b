//! The receiver's part of a pass.

use super::peer::Peer;
use super::rsync::{self, Selection};
use super::{Error, VolumeCopier, scan};
use crate::dirs::Dirs;
use crate::writeback::while_flushing;
use model::InstanceId;
use model::protocol::{CopyMessage, CopyQuery, TreeSummary};
use std::cmp::Ordering;
use std::path::Path;
use tokio::io::{AsyncWriteExt as _, BufWriter};

/// The sender's list of files.
struct Listing {
    summary: TreeSummary,
    fingerprints: Vec<u64>,
}

impl VolumeCopier {
    /// Brings the copy up to date, and reports that to the leader once it is on disk.
    pub(super) async fn receive(&self, query: &CopyQuery, peer: &mut Peer) -> Result<(), Error> {
        let lock = self.lock_of(query.volume);
        let _turn = lock.lock().await;
        let CopyQuery { volume, generation, .. } = *query;
        let completed = self.on_disk(move |dirs| Ok(dirs.completed_copy(volume)?)).await?;
        match completed.map(|completed| generation.cmp(&completed)) {
            // The leader that started the final pass did not learn its result.
            Some(Ordering::Equal) => {}
            Some(Ordering::Less) => return Err(Error::Outdated),
            Some(Ordering::Greater) | None => self.update(query, peer).await?,
        }
        let progress = *peer.progress.borrow();
        peer.send(CopyMessage::Done(progress)).await
    }

    async fn update(&self, query: &CopyQuery, peer: &mut Peer) -> Result<(), Error> {
        let CopyQuery { volume, generation, is_final, .. } = *query;
        let copied = self
            .on_disk(
                move |dirs| if dirs.was_used(volume) { Err(Error::Outdated) } else { Ok(dirs.begin_copy(volume)?) },
            )
            .await?;
        let (dir, list) = (self.dirs.reservation_dir(volume), self.dirs.changed_files(volume));
        let Listing { summary, fingerprints } = read_listing(&copied, &list, peer).await?;
        if copied.is_empty() {
            self.on_disk(move |dirs| check_space(dirs, volume, summary)).await?;
        }
        drop(copied);
        for selection in [Selection::Listed(&list), Selection::Tree] {
            peer.send(CopyMessage::Connect).await?;
            while_flushing(&dir, Box::pin(rsync::fetch(selection, &dir, is_final, peer))).await??;
        }
        self.on_disk(move |dirs| {
            if is_final {
                verify(&dir, summary)?;
            }
            Ok(dirs.finish_copy(volume, fingerprints, is_final.then_some(generation))?)
        })
        .await
    }
}

/// Reads the sender's list, and writes the paths of the files that are not among the sorted `copied` ones to `list`.
async fn read_listing(copied: &[u64], list: &Path, peer: &mut Peer) -> Result<Listing, Error> {
    let mut changed = BufWriter::new(tokio::fs::File::create(list).await?);
    let mut fingerprints = Vec::new();
    loop {
        let files = match peer.receive().await? {
            CopyMessage::Files(files) => files,
            CopyMessage::Listed(summary) => {
                changed.flush().await?;
                return Ok(Listing { summary, fingerprints });
            }
            _ => return Err(Error::Protocol),
        };
        for file in files {
            fingerprints.extend(file.fingerprint);
            if file.fingerprint.is_none_or(|fingerprint| copied.binary_search(&fingerprint).is_err()) {
                changed.write_all(&file.path).await?;
                changed.write_u8(0).await?;
                peer.progress.send_modify(|progress| progress.changed_bytes += file.bytes);
            }
        }
    }
}

/// Fails before the copy would fill the disk, which other apps use too.
fn check_space(dirs: &Dirs, volume: InstanceId, source: TreeSummary) -> Result<(), Error> {
    let dir = dirs.reservation_dir(volume);
    let disk = rustix::fs::statvfs(&dir).map_err(std::io::Error::from)?;
    let free = disk.f_bavail.saturating_mul(disk.f_frsize).saturating_add(scan::summarize(&dir)?.allocated_bytes);
    if source.allocated_bytes <= free {
        return Ok(());
    }
    Err(Error::DiskFull { needed_mib: source.allocated_bytes.div_ceil(1 << 20), free_mib: free >> 20 })
}

/// Checks the tree as a whole. rsync has checked the contents of each file that it wrote.
fn verify(dir: &Path, source: TreeSummary) -> Result<(), Error> {
    let copy = scan::summarize(dir)?;
    if copy.checksum == source.checksum {
        return Ok(());
    }
    Err(Error::Mismatch { found: copy.n_entries, expected: source.n_entries })
}
