//! Small files and directories that are part of an app's definition, and that its containers mount read-only.

use crate::RunSpec;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The total size of an app's files. Every stored version and every assignment has a copy of them.
pub const FILES_BYTES_MAX: usize = 256 << 10;

/// The number of an app's files and directories.
pub const FILES_MAX: usize = 256;

/// Files by their absolute, normalized path in the container.
///
/// An entry below a [`MountedFile::Directory`] is part of that directory's mount, and any other is mounted alone.
pub type MountedFiles = BTreeMap<String, MountedFile>;

/// An entry of [`MountedFiles`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MountedFile {
    /// A directory that has only the entries below it, and hides what the image has at its path.
    Directory,
    /// A regular file.
    Regular {
        #[serde(with = "serde_bytes")]
        content: Vec<u8>,
        /// The permission bits.
        mode: u32,
    },
}

impl MountedFile {
    /// The mode of a file that specifies none.
    pub const DEFAULT_MODE: u32 = 0o644;

    /// Returns the size of its content in bytes.
    pub const fn size(&self) -> usize {
        match self {
            Self::Directory => 0,
            Self::Regular { content, .. } => content.len(),
        }
    }

    /// Returns whether the container's user must own the file to read or execute it as its mode intends.
    pub const fn needs_owner(&self) -> bool {
        matches!(self, Self::Regular { mode, .. } if (*mode >> 6) & !*mode & 0o5 != 0)
    }
}

/// Returns the directories above an absolute path, innermost first and without the root.
pub fn parent_paths(path: &str) -> impl Iterator<Item = &str> {
    path.rmatch_indices('/').map(|(end, _)| &path[..end]).filter(|parent| !parent.is_empty())
}

impl RunSpec {
    /// Returns whether a path in the container is inside one of the directories in [`RunSpec::files`].
    pub fn is_in_mounted_directory(&self, path: &str) -> bool {
        parent_paths(path).any(|parent| self.files.get(parent) == Some(&MountedFile::Directory))
    }

    /// Returns the paths in [`RunSpec::files`] that need a mount of their own.
    pub fn file_mounts(&self) -> impl Iterator<Item = &str> {
        self.files.keys().map(String::as_str).filter(|path| !self.is_in_mounted_directory(path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(mode: u32) -> MountedFile {
        MountedFile::Regular { content: Vec::new(), mode }
    }

    #[test]
    fn entries_of_a_directory_share_its_mount() {
        let mut spec = crate::testing::app("/web", 1);
        let files = ["/site/a/b.html", "/site-map", "/etc/app/conf"].map(|path| (path.to_owned(), file(0o644)));
        spec.run.files = files.into();
        spec.run.files.extend(["/site", "/site/empty"].map(|path| (path.to_owned(), MountedFile::Directory)));
        assert_eq!(spec.run.file_mounts().collect::<Vec<_>>(), ["/etc/app/conf", "/site", "/site-map"]);
    }

    #[test]
    fn only_files_that_others_cannot_use_need_an_owner() {
        let needs_owner = [0o644, 0o755, 0o444, 0o600, 0o640, 0o744].map(|mode| file(mode).needs_owner());
        assert_eq!(needs_owner, [false, false, false, true, true, true]);
    }
}
