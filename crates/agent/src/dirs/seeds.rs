//! New volumes that start with an image's files. They are filled in a staging directory, and count as existing only once
//! they are complete.

use super::{Dirs, Error, VOLUMES, create_writable_dir, ignore_not_found, sync_dir};
use agent_core::{VolumeDirAction, dir_name, volume_dir_action};
use model::InstanceId;
use rustix::fs::{CWD, RenameFlags};
use rustix::io::Errno;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

impl Dirs {
    /// Returns whether a volume has never existed. One that is empty or lost has, unless only a sharer has mounted it.
    pub(crate) fn is_new_volume(&self, reservation: InstanceId, container_path: &str) -> Result<bool, Error> {
        let is_recorded = self.recorded_volumes(reservation)?.contains(&dir_name(container_path));
        let path = self.volume(reservation, container_path);
        let is_absent = volume_dir_action(is_recorded, path.is_dir()) == VolumeDirAction::Create;
        Ok(is_absent || (!is_recorded && self.is_left_empty(reservation, &path)))
    }

    /// Returns the directory in which a reservation's new volumes are filled. It exists only during or after an
    /// unfinished attempt.
    pub(crate) fn seed_staging(&self, reservation: InstanceId) -> PathBuf {
        self.reservation_dir(reservation).with_extension("seed")
    }

    /// Creates the empty directory that becomes a volume.
    pub(crate) fn stage_seed(&self, reservation: InstanceId, container_path: &str) -> Result<PathBuf, Error> {
        let path = self.seed_staging(reservation).join(dir_name(container_path));
        create_writable_dir(&path)?;
        Ok(path)
    }

    /// Removes the staging directory.
    pub(crate) fn discard_seeds(&self, reservation: InstanceId) -> Result<(), Error> {
        let staging = self.seed_staging(reservation);
        ignore_not_found(&staging, fs::remove_dir_all(&staging))
    }

    /// Flushes the staged volumes to disk and moves them into place. A volume that exists is never replaced.
    pub(crate) fn commit_seeds(&self, reservation: InstanceId) -> Result<(), Error> {
        let (staging, target) = (self.seed_staging(reservation), self.reservation_dir(reservation));
        let at = |source| Error::Io { path: staging.clone(), source };
        fs::File::open(&staging).and_then(|dir| Ok(rustix::fs::syncfs(dir)?)).map_err(at)?;
        // An agent that is not root can move its own directory, but not those that now belong to the image's user.
        if !move_unless_taken(&staging, &target).map_err(at)? {
            for entry in fs::read_dir(&staging).map_err(at)? {
                let entry = entry.map_err(at)?;
                let dir = target.join(entry.file_name());
                if !move_unless_taken(&entry.path(), &dir).map_err(at)? && self.is_left_empty(reservation, &dir) {
                    super::shared::fill(&entry.path(), &dir).map_err(at)?;
                }
            }
            sync_dir(&target)?;
            self.discard_seeds(reservation)?;
        }
        sync_dir(&self.root.join(VOLUMES))
    }
}

/// Renames a directory, or returns false if the target exists. A plain rename would replace an empty directory.
pub(super) fn move_unless_taken(from: &Path, to: &Path) -> io::Result<bool> {
    match rustix::fs::renameat_with(CWD, from, CWD, to, RenameFlags::NOREPLACE) {
        Ok(()) => Ok(true),
        Err(Errno::EXIST) => Ok(false),
        // The file system does not support the flag.
        Err(Errno::INVAL) if to.try_exists()? => Ok(false),
        Err(Errno::INVAL) => fs::rename(from, to).map(|()| true),
        Err(error) => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::ClusterId;

    fn stage(dirs: &Dirs, id: InstanceId, volume: &str) {
        fs::write(dirs.stage_seed(id, volume).unwrap().join("file"), "image").unwrap();
    }

    #[test]
    fn interrupted_copy_leaves_the_volume_new() {
        let temp = tempfile::tempdir().unwrap();
        let (dirs, id) = (Dirs::new(temp.path()), InstanceId::derive(ClusterId(7), 1, 1));
        stage(&dirs, id, "data");
        assert!(dirs.is_new_volume(id, "data").unwrap() && !dirs.has_volumes(id) && dirs.reservations().is_empty());
        dirs.commit_seeds(id).unwrap();
        assert!(!dirs.is_new_volume(id, "data").unwrap() && !dirs.seed_staging(id).exists());
        assert!(dirs.volume(id, "data").join("file").exists());

        stage(&dirs, id, "more");
        dirs.destroy_volumes(id).unwrap();
        assert!(!dirs.seed_staging(id).exists());
    }

    #[test]
    fn empty_and_lost_volumes_are_never_seeded() {
        let temp = tempfile::tempdir().unwrap();
        let (dirs, id) = (Dirs::new(temp.path()), InstanceId::derive(ClusterId(7), 1, 1));
        dirs.make_volumes(id, &["empty", "lost"]).unwrap();
        fs::remove_dir(dirs.volume(id, "lost")).unwrap();
        assert_eq!(["empty", "lost", "added"].map(|name| dirs.is_new_volume(id, name).unwrap()), [false, false, true]);

        stage(&dirs, id, "empty");
        stage(&dirs, id, "added");
        dirs.commit_seeds(id).unwrap();
        assert_eq!(["empty", "added"].map(|name| dirs.volume(id, name).join("file").exists()), [false, true]);
        assert!(!dirs.seed_staging(id).exists());
    }
}
