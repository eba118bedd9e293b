//! Volumes that an instance mounts from another app. It may start before their owner, and then creates them.

use super::{Dirs, Error, VOLUMES, create_writable_dir, sync_dir};
use agent_core::dir_name;
use model::protocol::SharedMount;

impl Dirs {
    /// Checks that a shared volume is complete, or may be created because it has never existed.
    pub(crate) fn check_shared_volume(&self, mount: SharedMount, volume: &str) -> Result<(), Error> {
        let SharedMount { reservation, has_data } = mount;
        if self.is_restoring(reservation) {
            return Err(Error::Loading { volume: volume.to_owned() });
        }
        let path = self.volume(reservation, volume);
        let is_recorded = self.recorded_volumes(reservation)?.contains(&dir_name(volume));
        if (is_recorded && !path.is_dir()) || (has_data && !self.has_volumes(reservation)) {
            return Err(Error::Lost { volume: volume.to_owned(), reservation, path });
        }
        Ok(())
    }

    /// Ensures that a shared volume exists. Only its owner writes the record of the reservation.
    pub(crate) fn make_shared_volume(&self, mount: SharedMount, volume: &str) -> Result<(), Error> {
        self.check_shared_volume(mount, volume)?;
        let path = self.volume(mount.reservation, volume);
        if !path.is_dir() {
            create_writable_dir(&path)?;
            sync_dir(&self.reservation_dir(mount.reservation))?;
            sync_dir(&self.root.join(VOLUMES))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{ClusterId, InstanceId};
    use std::fs;

    #[test]
    fn sharer_creates_a_new_volume_but_never_replaces_a_lost_one() {
        let temp = tempfile::tempdir().unwrap();
        let (dirs, reservation) = (Dirs::new(temp.path()), InstanceId::derive(ClusterId(7), 1, 1));
        let (new, used) = (SharedMount { reservation, has_data: false }, SharedMount { reservation, has_data: true });
        assert!(matches!(dirs.make_shared_volume(used, "data"), Err(Error::Lost { .. })));

        dirs.make_shared_volume(new, "data").unwrap();
        let path = dirs.volume(reservation, "data");
        fs::write(path.join("file"), "from the sharer").unwrap();
        dirs.make_volumes(reservation, &["data"]).unwrap();
        dirs.make_shared_volume(used, "data").unwrap();
        assert!(path.join("file").exists());

        fs::remove_dir_all(&path).unwrap();
        assert!(matches!(dirs.make_shared_volume(new, "data"), Err(Error::Lost { .. })));
        assert!(!path.exists());
    }
}
