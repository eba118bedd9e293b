//! The volumes that a snapshot reads, and the check that nothing wrote to them meanwhile.

use super::changes::{self, Survey};
use super::snapshot_error::SnapshotError;
use crate::blocking_pool::BlockingPool;
use crate::volume_copy::{TIMESTAMP_TICK, flush};
use std::ffi::OsString;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};
use std::{fs, io};

/// Twice the longest tick of the kernel's clock for file times.
const KERNEL_TICK: Duration = Duration::from_millis(20);

/// The directory that has the volumes of one reservation.
#[derive(Clone, Debug)]
pub(super) struct Volumes {
    pub(super) dir: PathBuf,
    pub(super) pool: BlockingPool,
}

impl Volumes {
    /// Runs `read`, and fails if any file changed meanwhile. Every snapshot of volumes is the result of such a read.
    ///
    /// Pausing is not enough, because a container can start at any time.
    pub(super) async fn read_unchanged<T>(
        &self,
        read: impl Future<Output = Result<T, SnapshotError>>,
    ) -> Result<(T, Survey), SnapshotError> {
        let before = self.survey(None).await?;
        // A write in the same tick as the previous one leaves the change time as it is.
        let has_whole_seconds = self.inspect(|dir| Ok(dir.metadata()?.ctime_nsec() == 0)).await?;
        tokio::time::sleep(if has_whole_seconds { TIMESTAMP_TICK } else { KERNEL_TICK }).await;
        let result = read.await;
        // A change also explains a failed read, such as of a deleted file.
        if self.survey(None).await?.stamp != before.stamp {
            return Err(SnapshotError::Changed);
        }
        Ok((result?, before))
    }

    pub(super) async fn names(&self) -> Result<Vec<OsString>, SnapshotError> {
        self.inspect(|dir| fs::read_dir(dir)?.map(|entry| Ok(entry?.file_name())).collect()).await
    }

    /// See [`changes::survey`].
    pub(super) async fn survey(&self, unsettled_since: Option<SystemTime>) -> Result<Survey, SnapshotError> {
        self.inspect(move |dir| changes::survey(dir, unsettled_since)).await
    }

    /// See [`flush`].
    pub(super) async fn flush(&self) -> Result<SystemTime, SnapshotError> {
        self.inspect(flush).await
    }

    async fn inspect<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> Result<T, SnapshotError> {
        let dir = self.dir.clone();
        self.pool.run(move || work(&dir)).await?.map_err(SnapshotError::Read)
    }
}
