//! The files from an instance's definition, which its container mounts read-only.

use super::{Dirs, Error, ignore_not_found, private};
use model::{InstanceId, MountedFile, MountedFiles};
use std::fs::{self, DirBuilder, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Component, Path, PathBuf};

impl Dirs {
    /// Returns the host path of the file that an instance has at `container_path`.
    pub(crate) fn mounted_file(&self, instance: InstanceId, container_path: &str) -> PathBuf {
        let names = Path::new(container_path).components().filter(|part| matches!(part, Component::Normal(_)));
        self.instance(instance).join("files").join(names.collect::<PathBuf>())
    }

    /// Writes an instance's files. Those that are intact stay as they are, because a container may have mounted them.
    pub(crate) fn write_files(&self, instance: InstanceId, files: &MountedFiles) -> Result<(), Error> {
        let (parent, root) = (self.instance(instance), self.mounted_file(instance, "/"));
        let made = DirBuilder::new().recursive(true).mode(0o700).create(&parent);
        made.map_err(|source| Error::Io { path: parent, source })?;
        for (container_path, file) in files {
            let path = self.mounted_file(instance, container_path);
            let written = match file {
                MountedFile::Directory => create_readable_dirs(&root, &path),
                MountedFile::Regular { content, mode } => {
                    if fs::read(&path).is_ok_and(|existing| existing != *content) {
                        ignore_not_found(&path, fs::remove_file(&path))?;
                    }
                    create_readable_dirs(&root, path.parent().unwrap_or(&root))
                        .and_then(|()| create_file(&path, content, *mode))
                }
            };
            written.map_err(|source| Error::Io { path, source })?;
        }
        Ok(())
    }
}

/// Creates the directories from `root` down to `dir`, readable by any user regardless of the umask.
fn create_readable_dirs(root: &Path, dir: &Path) -> io::Result<()> {
    fs::create_dir_all(dir)?;
    let mut dirs = dir.ancestors().take_while(|dir| dir.starts_with(root));
    dirs.try_for_each(|dir| fs::set_permissions(dir, Permissions::from_mode(0o755)))
}

fn create_file(path: &Path, content: &[u8], mode: u32) -> io::Result<()> {
    if !path.try_exists()? {
        private().write(true).create_new(true).open(path)?.write_all(content)?;
    }
    fs::set_permissions(path, Permissions::from_mode(mode & 0o777))
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::ClusterId;
    use std::os::unix::fs::MetadataExt as _;

    #[test]
    fn writing_again_repairs_damaged_files_and_keeps_the_others() {
        let temp = tempfile::tempdir().unwrap();
        let (dirs, id) = (Dirs::new(temp.path()), InstanceId::derive(ClusterId(7), 1, 1));
        let file = |mode| MountedFile::Regular { content: vec![0, 255], mode };
        let files = [("/site/empty", MountedFile::Directory), ("/site/a/run", file(0o755)), ("/key", file(0o600))];
        let files: MountedFiles = files.map(|(path, file)| (path.to_owned(), file)).into();
        dirs.write_files(id, &files).unwrap();
        let metadata = |path| fs::metadata(dirs.mounted_file(id, path)).unwrap();
        let inode = metadata("/site/a/run").ino();
        fs::write(dirs.mounted_file(id, "/key"), "").unwrap();

        dirs.write_files(id, &files).unwrap();
        assert_eq!(fs::read(dirs.mounted_file(id, "/key")).unwrap(), [0, 255]);
        assert_eq!(metadata("/site/a/run").ino(), inode);
        let modes =
            ["/site", "/site/a", "/site/empty", "/site/a/run", "/key"].map(|path| metadata(path).mode() & 0o777);
        assert_eq!(modes, [0o755, 0o755, 0o755, 0o755, 0o600]);
        assert_eq!(fs::metadata(dirs.instance(id)).unwrap().mode() & 0o777, 0o700);
        assert!(dirs.mounted_file(id, "/../../a").starts_with(dirs.mounted_file(id, "/")));
        dirs.remove_sandboxes(id).unwrap();
        assert!(!dirs.mounted_file(id, "/key").exists());
    }
}
