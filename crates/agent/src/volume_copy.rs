//! Copies a volume to another node with rsync, through a connection that the leader relays.
//!
//! rsync compares sizes and modification times, which misses a change within one timestamp tick and a file whose time
//! was set back. So the receiver also remembers a fingerprint of each file that it has copied, and has rsync compare
//! the contents of all others.

mod peer;
mod receive;
mod rsync;
mod scan;
mod send;
#[cfg(test)]
mod tests;

use crate::blocking_pool::{BlockingPool, WorkerFailed};
use crate::dirs::{self, Dirs};
use crate::docker::Docker;
use link::Link;
use model::InstanceId;
use model::protocol::{CopyQuery, CopySide};
use peer::Peer;
use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use tokio::io::{AsyncRead, AsyncWrite};

pub(crate) use scan::{TIMESTAMP_TICK, flush, is_gone};

/// Why a pass failed.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("the connection was closed")]
    Disconnected,
    #[error("the other agent sent an unexpected message")]
    Protocol,
    #[error("rsync is not installed on this node; install version 3.2 or later")]
    NoRsync,
    #[error("rsync failed: {0}")]
    Rsync(String),
    #[error("the volume uses {needed_mib} MiB, and this node's disk has only {free_mib} MiB free")]
    DiskFull { needed_mib: u64, free_mib: u64 },
    #[error("the copy differs from the volume: it has {found} files and directories, and the volume has {expected}")]
    Mismatch { found: u64, expected: u64 },
    #[error("the volume has been in use, or a later pass has completed it")]
    Outdated,
    #[error("the volume is incomplete, because a restore into it has not finished")]
    Incomplete,
    #[error("a container still has the volume: see `ekiden orphan list`")]
    InUse,
    #[error("{0}")]
    Docker(String),
    #[error(transparent)]
    Dirs(#[from] dirs::Error),
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Worker(#[from] WorkerFailed),
}

/// Sends and receives volumes. Clones share state.
#[derive(Clone, Debug)]
pub(crate) struct VolumeCopier {
    dirs: Dirs,
    pool: BlockingPool,
    /// A lock for each volume that is being received. The pass of an earlier leader may still be running.
    receiving: Arc<Mutex<BTreeMap<InstanceId, Weak<tokio::sync::Mutex<()>>>>>,
}

impl VolumeCopier {
    pub(crate) fn new(dirs: Dirs) -> Self {
        Self { dirs, pool: BlockingPool::for_data(), receiving: Arc::default() }
    }

    /// Does this agent's part of a pass.
    pub(crate) async fn serve<S: AsyncRead + AsyncWrite>(&self, docker: &Docker, query: &CopyQuery, link: Link<S>) {
        let (mut peer, connection) = Peer::over(link);
        let work = async move {
            let result = self.pass(docker, query, &mut peer).await;
            peer.finish(result).await;
        };
        tokio::join!(work, connection);
    }

    async fn pass(&self, docker: &Docker, query: &CopyQuery, peer: &mut Peer) -> Result<(), Error> {
        let CopySide::Receive { images } = &query.side else {
            if query.is_final {
                let users = docker.with_reservation(query.volume).await;
                if !users.map_err(|error| Error::Docker(error.to_string()))?.is_empty() {
                    return Err(Error::InUse);
                }
            }
            return self.send(query, peer).await;
        };
        if let Some(request) = images {
            docker.ensure_images(&request.images, request.login.as_ref()).await.map_err(Error::Docker)?;
        }
        self.receive(query, peer).await
    }

    fn lock_of(&self, volume: InstanceId) -> Arc<tokio::sync::Mutex<()>> {
        let mut locks = self.receiving.lock().unwrap_or_else(PoisonError::into_inner);
        locks.retain(|_, lock| lock.strong_count() > 0);
        let lock = locks.get(&volume).and_then(Weak::upgrade).unwrap_or_default();
        locks.insert(volume, Arc::downgrade(&lock));
        lock
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Dirs) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let dirs = self.dirs.clone();
        self.pool.run(move || work(&dirs)).await?
    }
}
