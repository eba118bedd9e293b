//! Writes a directory as a tar archive.

use super::compress::{self, Sizes};
use super::snapshot_error::SnapshotError;
use super::volumes::Volumes;
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::fs::{self, Metadata};
use std::io::{self, Write};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use tar::{Builder, EntryType, Header};
use tokio_util::sync::CancellationToken;

/// Writes a compressed archive of the volumes to `file`. Dropping the future stops the work.
pub(super) async fn archive(volumes: &Volumes, file: PathBuf) -> Result<Sizes, SnapshotError> {
    let (dir, cancelled) = (volumes.dir.clone(), CancellationToken::new());
    let _cancel_on_drop = cancelled.clone().drop_guard();
    let write = move || -> io::Result<Sizes> {
        let (compressed, bytes) = pack(&dir, compress::create(&file)?, cancelled)?;
        Ok((bytes, compress::finish(compressed)?))
    };
    let read = async { volumes.pool.run(write).await?.map_err(SnapshotError::Archive) };
    Ok(volumes.read_unchanged(read).await?.0)
}

/// Archives everything in a directory except sockets, which `tar` skips too. Returns the writer and the size of the files.
pub(super) fn pack<W: Write>(dir: &Path, to: W, cancelled: CancellationToken) -> io::Result<(W, u64)> {
    let mut archive = Builder::new(CancellableWriter { to, cancelled });
    archive.follow_symlinks(false);
    let mut packer = Packer { archive, linked: HashMap::new(), pending: vec![PathBuf::new()], bytes: 0 };
    while let Some(parent) = packer.pending.pop() {
        let path = dir.join(&parent);
        for entry in fs::read_dir(&path).map_err(|it| failed(&path, &it))? {
            let entry = entry.map_err(|it| failed(&path, &it))?;
            packer.add(&entry.path(), parent.join(entry.file_name())).map_err(|it| failed(&entry.path(), &it))?;
        }
    }
    Ok((packer.archive.into_inner()?.to, packer.bytes))
}

fn failed(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("cannot archive {}: {error}", path.display()))
}

struct Packer<W: Write> {
    archive: Builder<W>,
    /// The first name of each file with several hard links, by device and inode.
    linked: HashMap<(u64, u64), PathBuf>,
    /// Directories whose contents are not archived yet.
    pending: Vec<PathBuf>,
    bytes: u64,
}

impl<W: Write> Packer<W> {
    fn add(&mut self, path: &Path, name: PathBuf) -> io::Result<()> {
        let metadata = fs::symlink_metadata(path)?;
        let kind = metadata.file_type();
        if kind.is_socket() {
            return Ok(());
        }
        if !kind.is_dir() && metadata.nlink() > 1 {
            match self.linked.entry((metadata.dev(), metadata.ino())) {
                Entry::Occupied(first) => {
                    let target = first.get().clone();
                    return self.add_link(EntryType::Link, &metadata, &name, &target);
                }
                Entry::Vacant(first) => {
                    first.insert(name.clone());
                }
            }
        }
        if kind.is_symlink() {
            return self.add_link(EntryType::Symlink, &metadata, &name, &fs::read_link(path)?);
        }
        if kind.is_file() {
            self.archive.append_path_with_name(path, &name)?;
            self.bytes += metadata.len();
            return Ok(());
        }
        let mut header = header(&metadata);
        if kind.is_char_device() || kind.is_block_device() {
            header.set_device_major(rustix::fs::major(metadata.rdev()))?;
            header.set_device_minor(rustix::fs::minor(metadata.rdev()))?;
        }
        self.archive.append_data(&mut header, &name, io::empty())?;
        if kind.is_dir() {
            self.pending.push(name);
        }
        Ok(())
    }

    /// Adds a link with its target byte for byte; `Builder::append_link` would normalize the target.
    fn add_link(&mut self, kind: EntryType, metadata: &Metadata, name: &Path, target: &Path) -> io::Result<()> {
        let target = target.as_os_str().as_bytes();
        let mut header = header(metadata);
        header.set_entry_type(kind);
        let room = header.as_old().linkname.len();
        header.set_link_name_literal(&target[..target.len().min(room)])?;
        if target.len() > room {
            let terminated = [target, &[0]].concat();
            let mut long = header.clone();
            long.set_entry_type(EntryType::GNULongLink);
            long.set_size(terminated.len() as u64);
            self.archive.append_data(&mut long, "@LongLink", terminated.as_slice())?;
        }
        self.archive.append_data(&mut header, name, io::empty())
    }
}

/// The header of an entry without contents.
fn header(metadata: &Metadata) -> Header {
    let mut header = Header::new_gnu();
    header.set_metadata(metadata);
    header.set_size(0);
    header
}

/// A writer that fails once it is cancelled, also in the middle of a large file.
struct CancellableWriter<W> {
    to: W,
    cancelled: CancellationToken,
}

impl<W: Write> Write for CancellableWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.cancelled.is_cancelled() {
            return Err(io::Error::other("cancelled"));
        }
        self.to.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.to.flush()
    }
}
