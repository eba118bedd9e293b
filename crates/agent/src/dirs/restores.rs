//! Volumes restored from a snapshot, which count as existing only once complete.

use super::{Dirs, Error, RESERVATIONS, VOLUMES, ignore_not_found, sync_dir, write_synced};
use model::{InstanceId, SnapshotName};
use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

/// The staging directory for snapshots before upload.
const PACKED: &str = "packed";

/// Extensions of a directory that is being filled, and of the marker for an unfinished restore command.
const PART: &str = "part";
const RESTORE_MARKER: &str = "begins";

/// The third line of the marker if the data must be anonymized.
const RAW: &str = "raw";

impl Dirs {
    /// Returns the parent directory of a reservation's volumes.
    pub(crate) fn reservation_dir(&self, reservation: InstanceId) -> PathBuf {
        self.root.join(VOLUMES).join(reservation.to_string())
    }

    /// Returns whether a reservation has, or had, volumes.
    pub(crate) fn has_volumes(&self, reservation: InstanceId) -> bool {
        self.record_path(reservation).exists() || self.reservation_dir(reservation).exists()
    }

    /// Returns the staging path for a snapshot.
    pub(crate) fn snapshot_staging_path(&self, of: impl std::fmt::Display) -> Result<PathBuf, Error> {
        let dir = self.root.join(PACKED);
        let made = DirBuilder::new().recursive(true).mode(0o700).create(&dir);
        made.map_err(|source| Error::Io { path: dir.clone(), source })?;
        Ok(dir.join(of.to_string()))
    }

    /// Removes staging files left by an earlier process.
    pub(crate) fn clear_snapshot_staging(&self) -> Result<(), Error> {
        let dir = self.root.join(PACKED);
        ignore_not_found(&dir, fs::remove_dir_all(&dir))
    }

    pub(super) fn part(&self, reservation: InstanceId) -> PathBuf {
        self.reservation_dir(reservation).with_extension(PART)
    }

    /// Creates an empty staging directory for a reservation's volumes.
    pub(crate) fn new_part(&self, reservation: InstanceId) -> Result<PathBuf, Error> {
        let part = self.part(reservation);
        ignore_not_found(&part, fs::remove_dir_all(&part))?;
        let made = DirBuilder::new().recursive(true).mode(0o700).create(&part);
        made.map_err(|source| Error::Io { path: part.clone(), source })?;
        Ok(part)
    }

    /// Removes a directory that could not be filled. If that fails, the next attempt removes it.
    pub(crate) fn discard_part(part: &Path) {
        let _ = fs::remove_dir_all(part);
    }

    /// Moves the `wanted` volumes from the staging directory into place and discards the rest.
    pub(crate) fn commit_part(&self, reservation: InstanceId, part: &Path, wanted: &[String]) -> Result<(), Error> {
        let at = |source| Error::Io { path: part.to_owned(), source };
        for entry in fs::read_dir(part).map_err(at)? {
            let entry = entry.map_err(at)?;
            if !wanted.iter().any(|it| entry.file_name() == it.as_str()) {
                fs::remove_dir_all(entry.path()).map_err(at)?;
            }
        }
        fs::rename(part, self.reservation_dir(reservation)).map_err(at)?;
        sync_dir(&self.root.join(VOLUMES))
    }

    /// Records that a restore command is about to fill the instance's new volumes.
    pub(crate) fn mark_restoring(
        &self,
        reservation: InstanceId,
        instance: InstanceId,
        snapshot: &SnapshotName,
    ) -> Result<(), Error> {
        write_synced(
            &self.record_path(reservation).with_extension(RESTORE_MARKER),
            format!("{instance}\n{snapshot}").as_bytes(),
        )
    }

    /// Returns the snapshot that a restore command has not finished reading. Earlier releases did not record it.
    pub(crate) fn pending_restore(&self, reservation: InstanceId) -> Option<SnapshotName> {
        fs::read_to_string(self.record_path(reservation).with_extension(RESTORE_MARKER))
            .ok()?
            .lines()
            .nth(1)?
            .parse()
            .ok()
    }

    /// Records that the instance's new volumes are about to get data that must be anonymized before it is used.
    pub(crate) fn mark_raw(
        &self,
        reservation: InstanceId,
        instance: InstanceId,
        snapshot: &SnapshotName,
    ) -> Result<(), Error> {
        let marker = self.record_path(reservation).with_extension(RESTORE_MARKER);
        write_synced(&marker, format!("{instance}\n{snapshot}\n{RAW}").as_bytes())
    }

    /// Returns whether the volumes have data that has not been anonymized yet.
    pub(crate) fn is_raw(&self, reservation: InstanceId) -> bool {
        let marker = fs::read_to_string(self.record_path(reservation).with_extension(RESTORE_MARKER));
        marker.is_ok_and(|it| it.lines().nth(2) == Some(RAW))
    }

    /// Flushes the restored volumes to disk and then marks them as complete.
    pub(crate) fn finish_restore(&self, reservation: InstanceId) -> Result<(), Error> {
        let path = self.reservation_dir(reservation);
        let flushed = fs::File::open(&path).and_then(|it| Ok(rustix::fs::syncfs(it)?));
        flushed.map_err(|source| Error::Io { path, source })?;
        self.clear_restore_marker(reservation)
    }

    /// Removes the marker of an unfinished restore.
    pub(crate) fn clear_restore_marker(&self, reservation: InstanceId) -> Result<(), Error> {
        let note = self.record_path(reservation).with_extension(RESTORE_MARKER);
        match fs::remove_file(&note) {
            // A marker that reappeared after a power loss would have the volumes restored again, over newer data.
            Ok(()) => sync_dir(&self.root.join(RESERVATIONS)),
            failed => ignore_not_found(&note, failed),
        }
    }

    /// Returns whether a restore command was started but did not finish, leaving the data in an unknown state.
    pub(crate) fn is_restoring(&self, reservation: InstanceId) -> bool {
        self.record_path(reservation).with_extension(RESTORE_MARKER).exists()
    }

    /// Returns the instances with unfinished restores.
    pub(crate) fn unfinished_restores(&self) -> Vec<InstanceId> {
        let Ok(entries) = fs::read_dir(self.root.join(RESERVATIONS)) else { return Vec::new() };
        let notes = entries
            .filter_map(|it| Some(it.ok()?.path()))
            .filter(|it| it.extension().is_some_and(|it| it == RESTORE_MARKER));
        notes.filter_map(|it| fs::read_to_string(it).ok()?.lines().next()?.parse().ok()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::ClusterId;

    #[test]
    fn volumes_appear_only_when_complete() {
        let temp = tempfile::tempdir().unwrap();
        let (dirs, id) = (Dirs::new(temp.path()), InstanceId::derive(ClusterId::default(), 1, 0));
        let part = dirs.new_part(id).unwrap();
        for name in ["data", "other"] {
            fs::create_dir(part.join(name)).unwrap();
            fs::write(part.join(name).join("file"), name).unwrap();
        }
        assert!(!dirs.has_volumes(id));
        let part = dirs.new_part(id).unwrap();
        assert_eq!(fs::read_dir(&part).unwrap().count(), 0, "leftovers are discarded");
        for name in ["data", "other"] {
            fs::create_dir(part.join(name)).unwrap();
        }
        fs::write(part.join("data/file"), "whole").unwrap();
        dirs.commit_part(id, &part, &["data".to_owned()]).unwrap();
        dirs.make_volumes(id, &["data", "more"]).unwrap();
        assert_eq!(fs::read_to_string(dirs.volume(id, "data").join("file")).unwrap(), "whole");
        assert!(dirs.volume(id, "more").is_dir() && !dirs.reservation_dir(id).join("other").exists());
        dirs.destroy_volumes(id).unwrap();
        assert!(!dirs.has_volumes(id));
    }

    #[test]
    fn unfinished_restore_is_remembered() {
        let temp = tempfile::tempdir().unwrap();
        let ids = [1, 2].map(|it| InstanceId::derive(ClusterId::default(), it, 0));
        let dirs = Dirs::new(temp.path());
        let snapshot: SnapshotName = "/db@2026-12-24T13:05:00.000Z".parse().unwrap();
        dirs.mark_restoring(ids[0], ids[1], &snapshot).unwrap();
        assert_eq!(dirs.pending_restore(ids[0]), Some(snapshot));
        dirs.make_volumes(ids[0], &["data"]).unwrap();
        assert!(dirs.is_restoring(ids[0]));
        assert_eq!(Dirs::new(temp.path()).unfinished_restores(), [ids[1]]);
        dirs.finish_restore(ids[0]).unwrap();
        assert!(!dirs.is_restoring(ids[0]) && dirs.unfinished_restores().is_empty() && dirs.has_volumes(ids[0]));
    }
}
