//! The temporary volumes of verifications.

use super::{Dirs, Error, RESERVATIONS, SANDBOXES, VOLUMES, ignore_not_found};
use model::InstanceId;
use std::collections::BTreeSet;
use std::{fs, io};

/// The size of the disk that holds the volumes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DiskSpace {
    pub(crate) total_bytes: u64,
    pub(crate) free_bytes: u64,
}

impl Dirs {
    /// Returns the verifications that have files on this node.
    pub(crate) fn verification_volumes(&self) -> BTreeSet<InstanceId> {
        let directories = [VOLUMES, RESERVATIONS, SANDBOXES].map(|it| fs::read_dir(self.root.join(it)));
        let entries = directories.into_iter().flatten().flatten().flatten();
        let ids = entries.filter_map(|entry| entry.path().file_stem()?.to_str()?.parse::<InstanceId>().ok());
        ids.filter(|id| id.is_verification()).collect()
    }

    /// Deletes all files of a verification, including partly unpacked ones.
    pub(crate) fn destroy_verification(&self, id: InstanceId) -> Result<(), Error> {
        let (part, unsaved_record) = (self.part(id), self.record_path(id).with_extension("new"));
        ignore_not_found(&part, fs::remove_dir_all(&part))?;
        ignore_not_found(&unsaved_record, fs::remove_file(&unsaved_record))?;
        self.remove_sandboxes(id)?;
        self.destroy_volumes(id)
    }

    pub(crate) fn disk_space(&self) -> io::Result<DiskSpace> {
        let disk = rustix::fs::statvfs(self.root.join(VOLUMES)).or_else(|_| rustix::fs::statvfs(&self.root))?;
        let bytes = |blocks: u64| blocks.saturating_mul(disk.f_frsize);
        Ok(DiskSpace { total_bytes: bytes(disk.f_blocks), free_bytes: bytes(disk.f_bavail) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{ClusterId, Timestamp};

    #[test]
    fn finds_what_verifications_left_and_no_volume_of_an_app() {
        let temp = tempfile::tempdir().unwrap();
        let (dirs, of_app) = (Dirs::new(temp.path()), InstanceId::derive(ClusterId(7), 1, 0));
        let [whole, partial] = [1, 2].map(|ms| InstanceId::for_verification(ClusterId(7), Timestamp(ms)));
        for id in [of_app, whole] {
            dirs.make_volumes(id, &["data"]).unwrap();
        }
        dirs.new_part(partial).unwrap();
        assert_eq!(dirs.verification_volumes(), [whole, partial].into());
        for id in [whole, partial] {
            dirs.destroy_verification(id).unwrap();
        }
        assert!(dirs.verification_volumes().is_empty() && dirs.has_volumes(of_app));
    }
}
