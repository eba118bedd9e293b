//! The sender's part of a pass. It changes nothing in the volume, and remembers nothing.

use super::peer::Peer;
use super::{Error, VolumeCopier, rsync, scan};
use crate::dirs::Dirs;
use model::protocol::{CopyMessage, CopyQuery};
use std::time::SystemTime;
use tokio::sync::mpsc;

/// The number of files in one message. Even with the longest paths, it stays below the frame size limit.
const FILES_PER_MESSAGE: usize = 1_000;

impl VolumeCopier {
    /// Lists the volume's files, and serves rsync until the leader ends the pass.
    pub(super) async fn send(&self, query: &CopyQuery, peer: &mut Peer) -> Result<(), Error> {
        let (volume, listed, outbox) = (query.volume, query.clone(), peer.outbox.clone());
        let config = self
            .on_disk(move |dirs| {
                list(dirs, &listed, &outbox)?;
                Ok(dirs.write_copy_config(volume, rsync::DAEMON_CONFIG)?)
            })
            .await?;
        while peer.receive().await? == CopyMessage::Connect {
            rsync::serve(&config, &self.dirs.reservation_dir(volume), peer).await?;
        }
        Err(Error::Protocol)
    }
}

fn list(dirs: &Dirs, query: &CopyQuery, outbox: &mpsc::Sender<CopyMessage>) -> Result<(), Error> {
    if dirs.is_restoring(query.volume) {
        return Err(Error::Incomplete);
    }
    dirs.check_volumes(query.volume)?;
    let dir = dirs.reservation_dir(query.volume);
    // Without a container, no page is mapped, so the app need not wait for a flush.
    let settled = if query.is_final { SystemTime::now() - scan::TIMESTAMP_TICK } else { scan::flush(&dir)? };
    let send = |message| outbox.blocking_send(message).map_err(|_| Error::Disconnected);
    let mut batch = Vec::new();
    let summary = scan::scan(&dir, settled, |file| {
        batch.push(file);
        if batch.len() == FILES_PER_MESSAGE { send(CopyMessage::Files(std::mem::take(&mut batch))) } else { Ok(()) }
    })?;
    send(CopyMessage::Files(batch))?;
    send(CopyMessage::Listed(summary))
}
