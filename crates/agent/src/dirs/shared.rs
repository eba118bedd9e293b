//! Volumes that an instance mounts from another app. It may start before their owner, and then creates them.
//!
//! Its image may have nothing at the mount path. As in Docker, such a volume can still get the files of a later
//! container's image while it is empty, but only until its owner has started.

use super::{Dirs, Error, RESERVATIONS, VOLUMES, create_writable_dir, ignore_not_found, private, sync_dir};
use agent_core::dir_name;
use model::InstanceId;
use model::protocol::SharedMount;
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};

impl Dirs {
    /// Checks that a shared volume is complete, or may be created because it has never existed.
    pub(crate) fn open_shared_volume(&self, mount: &SharedMount, volume: &str) -> Result<(), Error> {
        let reservation = mount.reservation;
        if self.is_restoring(reservation) {
            return Err(Error::Loading { volume: volume.to_owned() });
        }
        let path = self.volume(reservation, volume);
        let is_recorded = self.recorded_volumes(reservation)?.contains(&dir_name(volume));
        if (is_recorded && !path.is_dir()) || (mount.has_data && !self.has_volumes(reservation)) {
            return Err(Error::Lost { volume: volume.to_owned(), reservation, path });
        }
        let marker = self.sharer_marker(reservation);
        if is_recorded || marker.exists() {
            return Ok(());
        }
        let made = DirBuilder::new().recursive(true).mode(0o700).create(self.root.join(RESERVATIONS));
        let made = made.and_then(|()| private().create(true).truncate(true).write(true).open(&marker));
        made.map_err(|source| Error::Io { path: marker, source })?;
        sync_dir(&self.root.join(RESERVATIONS))
    }

    /// Ensures that a shared volume exists. Only its owner writes the record of the reservation.
    pub(crate) fn make_shared_volume(&self, mount: &SharedMount, volume: &str) -> Result<(), Error> {
        self.open_shared_volume(mount, volume)?;
        let path = self.volume(mount.reservation, volume);
        if !path.is_dir() {
            create_writable_dir(&path)?;
            sync_dir(&self.reservation_dir(mount.reservation))?;
            sync_dir(&self.root.join(VOLUMES))?;
        }
        Ok(())
    }

    /// Returns whether a volume's directory is empty, in a reservation that a sharer has mounted before its owner.
    pub(super) fn is_left_empty(&self, reservation: InstanceId, dir: &Path) -> bool {
        self.sharer_marker(reservation).exists() && fs::read_dir(dir).is_ok_and(|mut entries| entries.next().is_none())
    }

    pub(super) fn clear_sharer_marker(&self, reservation: InstanceId) -> Result<(), Error> {
        let marker = self.sharer_marker(reservation);
        ignore_not_found(&marker, fs::remove_file(&marker))
    }

    /// Returns the file that exists if a sharer has mounted a volume that its owner had not recorded.
    pub(super) fn sharer_marker(&self, reservation: InstanceId) -> PathBuf {
        self.record_path(reservation).with_extension("shared")
    }
}

/// Moves a staged volume's files, owner and mode to `dir`, which containers may have mounted and so cannot be replaced.
pub(super) fn fill(staged: &Path, dir: &Path) -> io::Result<()> {
    let metadata = fs::metadata(staged)?;
    let names = fs::read_dir(staged)?.map(|entry| Ok(entry?.file_name())).collect::<io::Result<Vec<_>>>()?;
    // Otherwise the image has nothing at the path.
    if !names.is_empty() || metadata.mode() & 0o7777 != 0o777 {
        std::os::unix::fs::chown(dir, Some(metadata.uid()), Some(metadata.gid()))?;
        fs::set_permissions(dir, metadata.permissions())?;
    }
    for name in names {
        super::seeds::move_unless_taken(&staged.join(&name), &dir.join(&name))?;
    }
    fs::File::open(dir)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::ClusterId;
    use std::collections::BTreeSet;

    fn mount(has_data: bool) -> SharedMount {
        SharedMount { reservation: InstanceId::derive(ClusterId(7), 1, 1), has_data, seeded: BTreeSet::new() }
    }

    #[test]
    fn sharer_creates_a_new_volume_but_never_replaces_a_lost_one() {
        let temp = tempfile::tempdir().unwrap();
        let (dirs, new, used) = (Dirs::new(temp.path()), mount(false), mount(true));
        assert!(matches!(dirs.make_shared_volume(&used, "data"), Err(Error::Lost { .. })));

        dirs.make_shared_volume(&new, "data").unwrap();
        let path = dirs.volume(new.reservation, "data");
        fs::write(path.join("file"), "from the sharer").unwrap();
        assert!(!dirs.is_new_volume(new.reservation, "data").unwrap());
        assert!(dirs.was_used(new.reservation), "a late copy of a move must not overwrite it");
        dirs.make_volumes(new.reservation, &["data"]).unwrap();
        dirs.make_shared_volume(&used, "data").unwrap();
        assert!(path.join("file").exists());

        fs::remove_dir_all(&path).unwrap();
        assert!(matches!(dirs.make_shared_volume(&new, "data"), Err(Error::Lost { .. })));
        assert!(!path.exists());
    }

    #[test]
    fn volume_that_a_sharer_left_empty_is_seeded_in_place_until_its_owner_has_started() {
        let temp = tempfile::tempdir().unwrap();
        let (dirs, id) = (Dirs::new(temp.path()), mount(false).reservation);
        dirs.make_shared_volume(&mount(false), "data").unwrap();
        let path = dirs.volume(id, "data");
        let inode = fs::metadata(&path).unwrap().ino();
        assert!(dirs.is_new_volume(id, "data").unwrap());

        fs::write(dirs.stage_seed(id, "data").unwrap().join("file"), "image").unwrap();
        dirs.commit_seeds(id).unwrap();
        assert_eq!((path.join("file").exists(), fs::metadata(&path).unwrap().ino()), (true, inode));

        dirs.make_volumes(id, &["data"]).unwrap();
        fs::remove_file(path.join("file")).unwrap();
        assert!(!dirs.is_new_volume(id, "data").unwrap());
    }
}
