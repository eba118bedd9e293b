//! Instance directories on the node. Sandboxes are removed with their instance; persistent volumes stay until the
//! control plane deletes them.
//!
//! | Path in the data directory | Contents |
//! |---|---|
//! | `volumes/<reservation>/<volume>` | persistent volumes |
//! | `volumes/<reservation>.seed` | new volumes that are being filled from an image |
//! | `reservations/<reservation>` | the list of created volumes; a listed volume that is missing is lost |
//! | `sandboxes/<instance>/…` | container sandboxes, the app's `files` and a pod's shared volumes |
//! | `copies/<reservation>` | the progress of a copy to or from another node |
//! | `cache/` | cached fetched files |
//! | `packed/` | snapshots waiting for upload |
//! | `evidence/<app>/<instance>.json` | failure diagnostics |
//!
//! Regardless of umask, the agent's directories are 0700 and its files 0600. The innermost directories, which
//! containers mount, are world-writable because a container can run as any user. Their private parents keep other users
//! of the host out.

mod copies;
mod files;
mod restic;
mod restores;
mod seeds;
mod shared;
mod verifications;

use agent_core::{VolumeDirAction, dir_name, volume_dir_action};
use model::InstanceId;
use std::collections::BTreeSet;
use std::fs::{self, DirBuilder, File, OpenOptions, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

const VOLUMES: &str = "volumes";
const RESERVATIONS: &str = "reservations";
const SANDBOXES: &str = "sandboxes";
const CACHE: &str = "cache";

/// A marker file in the instance's directory: its sandboxes are fully prepared.
const PREPARED: &str = "prepared";

/// An error in preparing an instance's directories.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// A file system operation failed.
    #[error("cannot access {}: {source}", path.display())]
    Io {
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// A volume that existed is missing.
    #[error(
        "persistent volume '{volume}' of reservation {reservation} has disappeared from this node: {} is missing. \
         Restore it or remount its disk, or run `ekiden status` for the backup to import",
        path.display()
    )]
    Lost {
        /// The mount path in the container.
        volume: String,
        /// The reservation that owns it.
        reservation: InstanceId,
        /// The expected host path.
        path: PathBuf,
    },
    /// A shared volume has only part of a snapshot.
    #[error("the shared volume '{volume}' has not finished loading its snapshot; start the app that owns it first")]
    Loading { volume: String },
}

/// The directories of the node's instances.
#[derive(Clone, Debug)]
pub(crate) struct Dirs {
    root: PathBuf,
}

impl Dirs {
    /// `root` must exist.
    pub(crate) fn new(root: &Path) -> Self {
        // Docker requires absolute mount paths.
        Self { root: root.canonicalize().unwrap_or_else(|_| root.to_owned()) }
    }

    /// Returns the directory of all persistent volumes, which may not exist yet.
    pub(crate) fn volumes_dir(&self) -> PathBuf {
        self.root.join(VOLUMES)
    }

    /// Returns the path of a persistent volume.
    pub(crate) fn volume(&self, reservation: InstanceId, container_path: &str) -> PathBuf {
        self.root.join(VOLUMES).join(reservation.to_string()).join(dir_name(container_path))
    }

    /// Returns the sandbox path of a container. `container` is empty except in pods.
    pub(crate) fn sandbox(&self, instance: InstanceId, container: &str) -> PathBuf {
        let name = if container.is_empty() { "sandbox".to_owned() } else { format!("sandbox-{}", dir_name(container)) };
        self.instance(instance).join(name)
    }

    /// Returns the path of a volume that a pod's containers share.
    pub(crate) fn shared(&self, instance: InstanceId, volume: &str) -> PathBuf {
        self.instance(instance).join(format!("volume-{}", dir_name(volume)))
    }

    /// Returns the directory of the fetch cache.
    pub(crate) fn cache(&self) -> PathBuf {
        self.root.join(CACHE)
    }

    /// Returns the temporary path for a download.
    pub(crate) fn download(&self, instance: InstanceId) -> PathBuf {
        self.instance(instance).join("download")
    }

    fn instance(&self, instance: InstanceId) -> PathBuf {
        self.root.join(SANDBOXES).join(instance.to_string())
    }

    fn record_path(&self, reservation: InstanceId) -> PathBuf {
        self.root.join(RESERVATIONS).join(reservation.to_string())
    }

    /// Returns the directory names of the volumes that were created for a reservation.
    fn recorded_volumes(&self, reservation: InstanceId) -> Result<BTreeSet<String>, Error> {
        let path = self.record_path(reservation);
        match fs::read_to_string(&path) {
            Ok(text) => Ok(text.lines().map(str::to_owned).collect()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(BTreeSet::new()),
            Err(source) => Err(Error::Io { path, source }),
        }
    }

    /// Ensures that these persistent volumes exist. Never replaces a lost volume with an empty one.
    pub(crate) fn make_volumes(&self, reservation: InstanceId, container_paths: &[&str]) -> Result<(), Error> {
        let note = self.record_path(reservation);
        let mut made = self.recorded_volumes(reservation)?;
        let before = made.len();
        for container_path in container_paths {
            let path = self.volume(reservation, container_path);
            let name = dir_name(container_path);
            match volume_dir_action(made.contains(&name), path.is_dir()) {
                VolumeDirAction::Use => {}
                VolumeDirAction::Create => create_writable_dir(&path)?,
                VolumeDirAction::Lost => {
                    return Err(Error::Lost { volume: (*container_path).to_owned(), reservation, path });
                }
            }
            made.insert(name);
        }
        if made.len() > before {
            sync_dir(&self.root.join(VOLUMES).join(reservation.to_string()))?;
            sync_dir(&self.root.join(VOLUMES))?;
            let lines: Vec<&str> = made.iter().map(String::as_str).collect();
            write_synced(&note, lines.join("\n").as_bytes())?;
        }
        Ok(())
    }

    /// Returns whether the directory of any of these persistent volumes is known not to exist.
    pub(crate) fn is_any_volume_missing(&self, reservation: InstanceId, container_paths: &[String]) -> bool {
        container_paths.iter().any(|path| matches!(self.volume(reservation, path).try_exists(), Ok(false)))
    }

    /// Deletes a reservation's volumes and their data.
    pub(crate) fn destroy_volumes(&self, reservation: InstanceId) -> Result<(), Error> {
        let dir = self.reservation_dir(reservation);
        // Remove the record first, so that a half-deleted volume is not reported as lost.
        let note = self.record_path(reservation);
        ignore_not_found(&note, fs::remove_file(&note))?;
        self.remove_copy_records(reservation)?;
        self.discard_seeds(reservation)?;
        self.clear_sharer_marker(reservation)?;
        ignore_not_found(&dir, fs::remove_dir_all(&dir))?;
        self.clear_restore_marker(reservation)
    }

    /// Returns whether the sandboxes are fully prepared, in which case containers may be using them.
    pub(crate) fn is_prepared(&self, instance: InstanceId) -> bool {
        self.instance(instance).join(PREPARED).exists()
    }

    /// Recreates the instance's sandboxes, empty.
    pub(crate) fn make_sandboxes(&self, instance: InstanceId, dirs: &[PathBuf]) -> Result<(), Error> {
        self.remove_sandboxes(instance)?;
        dirs.iter().try_for_each(|it| create_writable_dir(it))
    }

    /// Marks the sandboxes as fully prepared.
    pub(crate) fn mark_prepared(&self, instance: InstanceId) -> Result<(), Error> {
        let path = self.instance(instance).join(PREPARED);
        let made = private().create(true).truncate(true).write(true).open(&path);
        made.map(drop).map_err(|source| Error::Io { path, source })
    }

    /// Removes the instance's sandboxes.
    pub(crate) fn remove_sandboxes(&self, instance: InstanceId) -> Result<(), Error> {
        let dir = self.instance(instance);
        ignore_not_found(&dir, fs::remove_dir_all(&dir))
    }

    /// Returns the instances that have sandboxes.
    pub(crate) fn with_sandboxes(&self) -> Vec<InstanceId> {
        let Ok(entries) = fs::read_dir(self.root.join(SANDBOXES)) else { return Vec::new() };
        entries.filter_map(|it| it.ok()?.file_name().to_str()?.parse().ok()).collect()
    }
}

/// Returns options that create files with mode 0600.
pub(crate) fn private() -> OpenOptions {
    let mut options = File::options();
    options.mode(0o600);
    options
}

/// Creates the data directory and restricts it and the agent's files to their owner.
pub(crate) fn make_private(root: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(root)?;
    restrict(root, 0o700)?;
    let inner = [VOLUMES, RESERVATIONS, SANDBOXES, CACHE].map(|it| root.join(it));
    for dir in inner.iter().filter(|it| it.is_dir()) {
        restrict(dir, 0o700)?;
    }
    for dir in [root, &inner[1], &inner[3]].into_iter().filter(|it| it.is_dir()) {
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            if entry.file_type()?.is_file() {
                restrict(&entry.path(), 0o600)?;
            }
        }
    }
    Ok(())
}

/// Clears permission bits outside `mode`. Skips the call if there are none, because another user may own the file.
fn restrict(path: &Path, mode: u32) -> io::Result<()> {
    let before = fs::symlink_metadata(path)?.permissions().mode() & 0o7777;
    if before & !mode == 0 { Ok(()) } else { fs::set_permissions(path, Permissions::from_mode(before & mode)) }
}

/// Creates a world-writable directory under private parents.
fn create_writable_dir(path: &Path) -> Result<(), Error> {
    let at = |source| Error::Io { path: path.to_owned(), source };
    DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(at)?;
    fs::set_permissions(path, Permissions::from_mode(0o777)).map_err(at)
}

fn sync_dir(path: &Path) -> Result<(), Error> {
    let synced = File::open(path).and_then(|it| it.sync_all());
    synced.map_err(|source| Error::Io { path: path.to_owned(), source })
}

/// Writes a file atomically and durably.
fn write_synced(path: &Path, bytes: &[u8]) -> Result<(), Error> {
    let at = |source| Error::Io { path: path.to_owned(), source };
    let dir = path.parent().unwrap_or(Path::new("."));
    DirBuilder::new().recursive(true).mode(0o700).create(dir).map_err(at)?;
    let new = path.with_extension("new");
    let mut file = private().create(true).truncate(true).write(true).open(&new).map_err(at)?;
    file.write_all(bytes).and_then(|()| file.sync_all()).map_err(at)?;
    fs::rename(&new, path).map_err(at)?;
    sync_dir(dir)
}

fn ignore_not_found(path: &Path, result: io::Result<()>) -> Result<(), Error> {
    match result {
        Err(source) if source.kind() != io::ErrorKind::NotFound => Err(Error::Io { path: path.to_owned(), source }),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::ClusterId;

    fn id(n: u32) -> InstanceId {
        InstanceId::derive(ClusterId(7), 1, n)
    }

    #[test]
    fn volumes_persist_until_destroyed_and_are_never_recreated() {
        let temp = tempfile::tempdir().unwrap();
        let dirs = Dirs::new(temp.path());
        dirs.make_volumes(id(1), &["data", "/var/lib/db"]).unwrap();
        let file = dirs.volume(id(1), "data").join("file");
        fs::write(&file, "precious").unwrap();
        Dirs::new(temp.path()).make_volumes(id(1), &["data", "/var/lib/db"]).unwrap();
        assert_eq!(fs::read_to_string(&file).unwrap(), "precious");

        fs::remove_dir_all(temp.path().join("volumes")).unwrap();
        let lost = dirs.make_volumes(id(1), &["data", "/var/lib/db"]).unwrap_err();
        assert!(matches!(lost, Error::Lost { .. }), "{lost}");
        assert!(lost.to_string().contains("'data'") && lost.to_string().contains("remount"), "{lost}");
        assert!(!dirs.volume(id(1), "data").exists(), "no empty volume was created");

        dirs.destroy_volumes(id(1)).unwrap();
        dirs.destroy_volumes(id(1)).unwrap();
        dirs.make_volumes(id(1), &["data"]).unwrap();
        assert!(dirs.volume(id(1), "data").is_dir(), "a destroyed volume is not reported as lost");
    }

    #[test]
    fn finds_a_volume_that_was_deleted_alone_or_with_a_parent() {
        let paths = ["data", "/var/lib/db"];
        for depth in 0..3 {
            let temp = tempfile::tempdir().unwrap();
            let dirs = Dirs::new(temp.path());
            dirs.make_volumes(id(1), &paths).unwrap();
            let is_missing = || dirs.is_any_volume_missing(id(1), &paths.map(str::to_owned));
            assert!(!is_missing());
            fs::remove_dir_all(dirs.volume(id(1), paths[1]).ancestors().nth(depth).unwrap()).unwrap();
            assert!(is_missing(), "{depth}");
        }
    }

    #[test]
    fn only_innermost_directories_are_world_writable() {
        let temp = tempfile::tempdir().unwrap();
        let dirs = Dirs::new(temp.path());
        dirs.make_volumes(id(1), &["/a/b"]).unwrap();
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        let volume = dirs.volume(id(1), "/a/b");
        assert_eq!(mode(&volume), 0o777);
        assert_eq!(mode(volume.parent().unwrap()), 0o700);
        assert_eq!(mode(&temp.path().join("volumes")), 0o700);
    }

    #[test]
    fn restricts_permissions_of_existing_files() {
        let temp = tempfile::tempdir().unwrap();
        let root = temp.path().join("a/agent");
        let mode = |it: &str| fs::metadata(root.join(it)).unwrap().permissions().mode() & 0o7777;
        make_private(&root).unwrap();
        let dirs = Dirs::new(&root);
        dirs.make_volumes(id(1), &["data"]).unwrap();
        let sandbox = dirs.sandbox(id(1), "");
        dirs.make_sandboxes(id(1), std::slice::from_ref(&sandbox)).unwrap();
        dirs.mark_prepared(id(1)).unwrap();
        fs::create_dir(root.join(CACHE)).unwrap();
        let files = [format!("{RESERVATIONS}/{}", id(1)), format!("{CACHE}/file"), "id".to_owned()];
        for file in &files[1..] {
            fs::write(root.join(file), "").unwrap();
        }
        assert_eq!((mode(""), mode(&files[0])), (0o700, 0o600));
        assert_eq!(mode(&format!("{SANDBOXES}/{}/{PREPARED}", id(1))), 0o600);
        // Permissions as left by an earlier version or a different umask.
        for dir in ["", VOLUMES, RESERVATIONS, SANDBOXES, CACHE] {
            fs::set_permissions(root.join(dir), Permissions::from_mode(0o755)).unwrap();
        }
        for file in &files {
            fs::set_permissions(root.join(file), Permissions::from_mode(0o664)).unwrap();
        }
        make_private(&root).unwrap();
        for dir in ["", VOLUMES, RESERVATIONS, SANDBOXES, CACHE] {
            assert_eq!(mode(dir), 0o700, "{dir}");
        }
        for file in &files {
            assert_eq!(mode(file), 0o600, "{file}");
        }
        let volume = dirs.volume(id(1), "data");
        assert_eq!(
            fs::metadata(volume).unwrap().permissions().mode() & 0o777,
            0o777,
            "instance directories stay writable"
        );
    }

    #[test]
    fn recreates_incomplete_sandboxes_and_removes_them_with_instance() {
        let temp = tempfile::tempdir().unwrap();
        let dirs = Dirs::new(temp.path());
        let sandbox = dirs.sandbox(id(1), "");
        dirs.make_sandboxes(id(1), std::slice::from_ref(&sandbox)).unwrap();
        fs::write(sandbox.join("half"), "").unwrap();
        assert!(!dirs.is_prepared(id(1)));
        dirs.make_sandboxes(id(1), std::slice::from_ref(&sandbox)).unwrap();
        assert!(!sandbox.join("half").exists());
        dirs.mark_prepared(id(1)).unwrap();
        assert!(dirs.is_prepared(id(1)));
        assert_eq!(dirs.with_sandboxes(), [id(1)]);
        dirs.remove_sandboxes(id(1)).unwrap();
        assert_eq!(dirs.with_sandboxes(), []);
    }

    #[test]
    fn destroying_a_volume_does_not_follow_symlinks() {
        let temp = tempfile::tempdir().unwrap();
        let (root, outside) = (temp.path().join("agent"), temp.path().join("outside"));
        fs::create_dir_all(&root).unwrap();
        fs::create_dir_all(&outside).unwrap();
        fs::write(outside.join("file"), "").unwrap();
        let dirs = Dirs::new(&root);
        dirs.make_volumes(id(1), &["data"]).unwrap();
        std::os::unix::fs::symlink(&outside, dirs.volume(id(1), "data").join("link")).unwrap();
        dirs.destroy_volumes(id(1)).unwrap();
        assert!(outside.join("file").exists());
    }
}
