//! Checks that the file systems of the persistent volumes accept a synced write.
//!
//! The write goes to a file without a name, so no container can see or redirect it, and a crash leaves nothing behind.

use super::Results;
use crate::blocking_pool::BlockingPool;
use crate::dirs::{Dirs, private};
use futures::future::join_all;
use model::InstanceId;
use model::outcomes::{DiskFailure, DiskFault};
use rustix::fs::{Mode, OFlags, StatVfs, StatVfsMountFlags};
use rustix::io::Errno;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::{sleep, timeout};
use walkdir::WalkDir;

const INTERVAL: Duration = Duration::from_secs(4);

/// A write that takes longer counts as hung.
const DEADLINE: Duration = Duration::from_secs(8);

/// A small write still succeeds with less, but PostgreSQL cannot create its next WAL segment.
const FREE_BYTES_MIN: u64 = 16 << 20;

/// The test file on file systems that cannot create one without a name, such as NFS.
const NAMED_FILE: &str = ".write-test";

/// A directory that stands for its file system. No container can replace it, because its parent is private.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Disk {
    path: PathBuf,
    /// `None` for the directory of all volumes, which no container mounts.
    reservation: Option<InstanceId>,
}

/// Probes until dropped.
pub(crate) async fn probe_forever(dirs: Dirs, results: Results) {
    // With a pool of one for each disk, a hung disk holds one thread and delays no other.
    let new_pool = || BlockingPool::new(1, "write tests", Duration::MAX);
    let (search_pool, mut pools) = (new_pool(), BTreeMap::new());
    loop {
        let searched = dirs.clone();
        let failures = match run(&search_pool, move || find_disks(&searched)).await {
            Ok(disks) => {
                pools.retain(|disk, _| disks.contains(disk));
                for disk in disks {
                    pools.entry(disk).or_insert_with(new_pool);
                }
                let probes: Vec<_> = pools.iter().map(|(disk, pool)| probe(disk, pool)).collect();
                join_all(probes).await.into_iter().flatten().collect()
            }
            Err(fault) => vec![Disk::of_all_volumes(&dirs).failure(fault)],
        };
        results.send_modify(|outcomes| outcomes.disks = Some(failures));
        sleep(INTERVAL).await;
    }
}

async fn probe(disk: &Disk, pool: &BlockingPool) -> Option<DiskFailure> {
    let tested = disk.clone();
    let result = run(pool, move || tested.test()).await;
    result.unwrap_or_else(Some).map(|fault| disk.failure(fault))
}

async fn run<T: Send + 'static>(
    pool: &BlockingPool,
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, DiskFault> {
    let finished = timeout(DEADLINE, pool.run(work)).await.map_err(|_| DiskFault::Hung)?;
    finished.map_err(|_| DiskFault::Other)?.map_err(|error| match error.kind() {
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => DiskFault::Full,
        ErrorKind::ReadOnlyFilesystem => DiskFault::ReadOnly,
        _ => DiskFault::Other,
    })
}

/// Returns the file system of all volumes if the node has any, and those that are mounted for single ones.
fn find_disks(dirs: &Dirs) -> io::Result<BTreeSet<Disk>> {
    let (shared, mut disks) = (Disk::of_all_volumes(dirs), BTreeSet::new());
    let shared_device = match fs::read_dir(&shared.path).and_then(|mut entries| entries.next().transpose()) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(disks),
        Err(error) => return Err(error),
        Ok(_) => fs::metadata(&shared.path)?.dev(),
    };
    for reservation in dirs.reservations() {
        disks.insert(shared.clone());
        let mut devices = BTreeSet::from([shared_device]);
        for entry in WalkDir::new(dirs.reservation_dir(reservation)).min_depth(1).max_depth(1).into_iter().flatten() {
            if entry.metadata().is_ok_and(|metadata| metadata.is_dir() && devices.insert(metadata.dev())) {
                disks.insert(Disk { path: entry.into_path(), reservation: Some(reservation) });
            }
        }
    }
    Ok(disks)
}

impl Disk {
    fn of_all_volumes(dirs: &Dirs) -> Self {
        Self { path: dirs.volumes_dir(), reservation: None }
    }

    fn failure(&self, fault: DiskFault) -> DiskFailure {
        DiskFailure { path: self.path.display().to_string(), reservation: self.reservation, fault }
    }

    fn test(&self) -> io::Result<Option<DiskFault>> {
        let fault = evident_fault(&rustix::fs::statvfs(&self.path)?);
        if fault.is_none() {
            self.write()?;
        }
        Ok(fault)
    }

    fn write(&self) -> io::Result<()> {
        let write = |mut file: File| file.write_all(&[1; 4096]).and_then(|()| file.sync_data());
        match rustix::fs::open(&self.path, OFlags::TMPFILE | OFlags::WRONLY | OFlags::CLOEXEC, Mode::WUSR) {
            Ok(file) => write(file.into()),
            // A name inside a volume would be under its container's control.
            Err(Errno::OPNOTSUPP) if self.reservation.is_some() => Ok(()),
            Err(Errno::OPNOTSUPP) => {
                let path = self.path.join(NAMED_FILE);
                write(private().create(true).truncate(true).write(true).open(&path)?).and(fs::remove_file(path))
            }
            Err(error) => Err(error.into()),
        }
    }
}

/// The agent may use the blocks that are reserved for root, so its own write would succeed where an app's fails.
fn evident_fault(disk: &StatVfs) -> Option<DiskFault> {
    let bytes = |blocks: u64| blocks.saturating_mul(disk.f_frsize);
    if disk.f_flag.contains(StatVfsMountFlags::RDONLY) {
        Some(DiskFault::ReadOnly)
    } else if bytes(disk.f_bavail) < FREE_BYTES_MIN.min(bytes(disk.f_blocks) / 20) {
        Some(DiskFault::Full)
    } else {
        // A file system without a limit, such as Btrfs, reports no inodes at all.
        (disk.f_files > 0 && disk.f_ffree == 0).then_some(DiskFault::NoInodes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::ClusterId;

    #[test]
    fn tests_one_directory_for_all_volumes_and_leaves_nothing() {
        let temp = tempfile::tempdir().unwrap();
        let dirs = Dirs::new(temp.path());
        assert!(find_disks(&dirs).unwrap().is_empty());
        for number in 0..2 {
            dirs.make_volumes(InstanceId::derive(ClusterId(1), 1, number), &["data"]).unwrap();
        }
        let disk = Disk::of_all_volumes(&dirs);
        assert_eq!(disk.test().unwrap(), None);
        assert_eq!(fs::read_dir(&disk.path).unwrap().count(), 2);
        assert_eq!(find_disks(&dirs).unwrap(), BTreeSet::from([disk]));
    }

    #[test]
    fn space_reserved_for_root_does_not_count() {
        let fault = |f_blocks, f_bavail, f_files, f_ffree, f_flag| {
            let real = rustix::fs::statvfs("/").unwrap();
            evident_fault(&StatVfs {
                f_frsize: 1 << 20,
                f_bfree: 50,
                f_blocks,
                f_bavail,
                f_files,
                f_ffree,
                f_flag,
                ..real
            })
        };
        let writable = StatVfsMountFlags::empty();
        assert_eq!(fault(1000, 15, 9, 9, writable), Some(DiskFault::Full));
        assert_eq!(fault(1000, 16, 9, 9, writable), None);
        assert_eq!(fault(16, 15, 9, 9, writable), None);
        assert_eq!(fault(1000, 500, 9, 0, writable), Some(DiskFault::NoInodes));
        assert_eq!(fault(0, 0, 0, 0, writable), None);
        assert_eq!(fault(1000, 500, 9, 9, StatVfsMountFlags::RDONLY), Some(DiskFault::ReadOnly));
    }

    #[tokio::test(start_paused = true)]
    async fn a_hung_disk_holds_one_thread() {
        let pool = BlockingPool::new(1, "tests", Duration::MAX);
        let (_release, released) = std::sync::mpsc::channel::<()>();
        assert_eq!(run(&pool, move || Ok(released.recv())).await, Err(DiskFault::Hung));
        assert_eq!(run(&pool, || Ok(())).await, Err(DiskFault::Hung));
    }
}
