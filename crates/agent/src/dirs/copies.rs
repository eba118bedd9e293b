//! What the agent records about volumes that are copied to or from another node.

use super::{Dirs, Error, VOLUMES, ignore_not_found, write_synced};
use model::InstanceId;
use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

const COPIES: &str = "copies";

/// The sorted fingerprints of the files that have been received.
const FINGERPRINTS: &str = "fingerprints";

/// The generation of the last final pass.
const COMPLETED: &str = "completed";

impl Dirs {
    fn copy_dir(&self, reservation: InstanceId) -> PathBuf {
        self.root.join(COPIES).join(reservation.to_string())
    }

    /// Returns the reservations that have a directory.
    pub(crate) fn reservations(&self) -> Vec<InstanceId> {
        let Ok(entries) = fs::read_dir(self.root.join(VOLUMES)) else { return Vec::new() };
        entries.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok()).collect()
    }

    /// Returns a directory on the file system that holds the volumes.
    pub(crate) fn volume_disk(&self) -> PathBuf {
        Some(self.root.join(VOLUMES)).filter(|dir| dir.is_dir()).unwrap_or_else(|| self.root.clone())
    }

    /// Returns whether an instance has been started on a reservation's volumes.
    pub(crate) fn was_used(&self, reservation: InstanceId) -> bool {
        self.record_path(reservation).exists() || self.sharer_marker(reservation).exists()
    }

    /// Checks that every volume that was created for a reservation still exists.
    pub(crate) fn check_volumes(&self, reservation: InstanceId) -> Result<(), Error> {
        let (dir, record) = (self.reservation_dir(reservation), read_if_present(&self.record_path(reservation))?);
        let record = String::from_utf8_lossy(&record);
        match record.lines().chain([""]).find(|name| !dir.join(name).is_dir()) {
            Some(name) => Err(Error::Lost { volume: name.replace("%2f", "/"), reservation, path: dir.join(name) }),
            None => Ok(()),
        }
    }

    /// Writes the configuration of the sender's rsync, and returns its path.
    pub(crate) fn write_copy_config(&self, reservation: InstanceId, text: &str) -> Result<PathBuf, Error> {
        let path = self.copy_dir(reservation).join("rsyncd.conf");
        if read_if_present(&path)? != text.as_bytes() {
            write_synced(&path, text.as_bytes())?;
        }
        Ok(path)
    }

    /// Returns the path for the list of files that a pass copies.
    pub(crate) fn changed_files(&self, reservation: InstanceId) -> PathBuf {
        self.copy_dir(reservation).join("changed")
    }

    /// Creates the directories for a pass, and returns the sorted fingerprints of the files that it need not copy.
    pub(crate) fn begin_copy(&self, reservation: InstanceId) -> Result<Vec<u64>, Error> {
        for path in [self.reservation_dir(reservation), self.copy_dir(reservation)] {
            let made = DirBuilder::new().recursive(true).mode(0o700).create(&path);
            made.map_err(|source| Error::Io { path, source })?;
        }
        let bytes = read_if_present(&self.copy_dir(reservation).join(FINGERPRINTS))?;
        Ok(bytes.as_chunks().0.iter().copied().map(u64::from_be_bytes).collect())
    }

    /// Flushes a pass to disk and then records it. `completed` is the generation of a final pass.
    pub(crate) fn finish_copy(
        &self,
        reservation: InstanceId,
        mut fingerprints: Vec<u64>,
        completed: Option<u64>,
    ) -> Result<(), Error> {
        let (path, records) = (self.reservation_dir(reservation), self.copy_dir(reservation));
        let flushed = File::open(&path).and_then(|dir| Ok(rustix::fs::syncfs(dir)?));
        flushed.map_err(|source| Error::Io { path, source })?;
        let list = self.changed_files(reservation);
        ignore_not_found(&list, fs::remove_file(&list))?;
        fingerprints.sort_unstable();
        let bytes: Vec<u8> = fingerprints.into_iter().flat_map(u64::to_be_bytes).collect();
        write_synced(&records.join(FINGERPRINTS), &bytes)?;
        completed.map_or(Ok(()), |generation| write_synced(&records.join(COMPLETED), &generation.to_be_bytes()))
    }

    /// Returns the generation of the last final pass into a reservation.
    pub(crate) fn completed_copy(&self, reservation: InstanceId) -> Result<Option<u64>, Error> {
        let bytes = read_if_present(&self.copy_dir(reservation).join(COMPLETED))?;
        Ok(bytes.try_into().ok().map(u64::from_be_bytes))
    }

    pub(super) fn remove_copy_records(&self, reservation: InstanceId) -> Result<(), Error> {
        let dir = self.copy_dir(reservation);
        ignore_not_found(&dir, fs::remove_dir_all(&dir))
    }
}

fn read_if_present(path: &Path) -> Result<Vec<u8>, Error> {
    match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        read => read.map_err(|source| Error::Io { path: path.to_owned(), source }),
    }
}
