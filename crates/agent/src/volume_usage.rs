//! Measures the disk space that persistent volumes use.

use crate::blocking_pool::BlockingPool;
use crate::dirs::Dirs;
use model::InstanceId;
use model::protocol::VolumeUsage;
use std::collections::BTreeMap;
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use walkdir::WalkDir;

/// The shortest interval between two measurements of a volume.
const INTERVAL: Duration = Duration::from_secs(5);

/// A volume rests this many times as long as its measurement took, so that one with many files costs little.
const REST_FACTOR: u32 = 100;

/// The latest measurements. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct VolumeMeter(Arc<Mutex<VolumeUsage>>);

impl VolumeMeter {
    pub(crate) fn usage(&self) -> VolumeUsage {
        self.lock().clone()
    }

    /// Measures until dropped.
    pub(crate) async fn run(self, dirs: Dirs) {
        let pool = BlockingPool::new(1, "volume usage", Duration::MAX);
        let mut due = BTreeMap::new();
        loop {
            let (meter, dirs) = (self.clone(), dirs.clone());
            due = pool.run(move || meter.measure(&dirs, &due)).await.unwrap_or_default();
            tokio::time::sleep(INTERVAL).await;
        }
    }

    /// Measures the disk and the volumes that are due. Returns when each volume is due next.
    fn measure(&self, dirs: &Dirs, due: &BTreeMap<InstanceId, Instant>) -> BTreeMap<InstanceId, Instant> {
        if let Ok(disk) = rustix::fs::statvfs(dirs.volume_disk()) {
            let mut usage = self.lock();
            usage.disk_free_bytes = disk.f_bavail.saturating_mul(disk.f_frsize);
            let used_bytes = disk.f_blocks.saturating_sub(disk.f_bfree).saturating_mul(disk.f_frsize);
            usage.disk_bytes = used_bytes.saturating_add(usage.disk_free_bytes);
        }
        let mut next = BTreeMap::new();
        for volume in dirs.reservations() {
            let started = Instant::now();
            if let Some(later) = due.get(&volume).filter(|at| **at > started) {
                next.insert(volume, *later);
                continue;
            }
            let used_bytes = used_bytes(&dirs.reservation_dir(volume));
            self.lock().used_bytes.insert(volume, used_bytes);
            next.insert(volume, started + started.elapsed() * REST_FACTOR);
        }
        self.lock().used_bytes.retain(|volume, _| next.contains_key(volume));
        next
    }

    fn lock(&self) -> MutexGuard<'_, VolumeUsage> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the space that a directory's contents use, as `du` counts it. Files that vanish meanwhile are left out.
fn used_bytes(dir: &Path) -> u64 {
    let entries = WalkDir::new(dir).min_depth(1).into_iter();
    entries.filter_map(|entry| entry.ok()?.metadata().ok()).map(|metadata| share_of(&metadata)).sum()
}

/// Returns the disk space of one name of a file, so that hard links add up to the file's.
pub(crate) fn share_of(metadata: &Metadata) -> u64 {
    let n_names = if metadata.is_dir() { 1 } else { metadata.nlink().max(1) };
    metadata.blocks() * 512 / n_names
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::ClusterId;
    use std::fs;

    #[test]
    fn counts_allocated_space_once_and_forgets_destroyed_volumes() {
        const MIB: u64 = 1 << 20;
        let temp = tempfile::tempdir().unwrap();
        let (dirs, id) = (Dirs::new(temp.path()), InstanceId::derive(ClusterId(1), 1, 0));
        dirs.make_volumes(id, &["data"]).unwrap();
        let dir = dirs.volume(id, "data");
        let mut rng = fastrand::Rng::with_seed(1);
        fs::write(dir.join("file"), (0..4 * MIB).map(|_| rng.u8(..)).collect::<Vec<u8>>()).unwrap();
        fs::hard_link(dir.join("file"), dir.join("link")).unwrap();
        fs::File::create(dir.join("sparse")).unwrap().set_len(100 * MIB).unwrap();
        std::os::unix::fs::symlink("/usr", dir.join("outside")).unwrap();

        let meter = VolumeMeter::default();
        let due = meter.measure(&dirs, &BTreeMap::new());
        let usage = meter.usage();
        assert_eq!(usage.used_bytes[&id] / MIB, 4);
        assert!(usage.disk_bytes > usage.disk_free_bytes);

        dirs.destroy_volumes(id).unwrap();
        meter.measure(&dirs, &due);
        assert!(meter.usage().used_bytes.is_empty());
    }
}
