//! The store's files, all below `uploads` in the data directory. Every function blocks.
//!
//! `blobs/DIGEST` is a verified blob, compressed with zstd. `held/ID` describes an image that the node holds, and is
//! written after its blobs. A sweep deletes every other file, such as the remains of an interrupted transfer.

use super::Error;
use model::{Blob, Digest, StoredImage, UPLOAD_ID_DIGITS, is_uploaded_image};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, DirEntry, File};
use std::io::{self, ErrorKind, Read, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The size limit of an uncompressed blob.
const BLOB_BYTES_MAX: u64 = 64 << 30;

/// Limits the memory of a decoder to 8 MiB, which is enough up to zstd's level 19.
const WINDOW_LOG_MAX: u32 = 23;

/// The store leaves this much of the disk free, or a twentieth of a small disk.
const RESERVE_BYTES: u64 = 1 << 30;

pub(super) const BUFFER_BYTES: usize = 256 << 10;

#[derive(Clone, Debug)]
pub(super) struct Files {
    blobs: PathBuf,
    held: PathBuf,
}

/// A blob that is being received. Dropping it deletes it.
pub(super) struct Partial {
    file: File,
    path: PathBuf,
}

#[derive(Serialize, Deserialize)]
struct Description {
    name: String,
    image: StoredImage,
}

impl Files {
    pub(super) fn new(data_dir: &Path) -> Self {
        let root = data_dir.join("uploads");
        Self { blobs: root.join("blobs"), held: root.join("held") }
    }

    pub(super) fn path(&self, digest: &Digest) -> PathBuf {
        self.blobs.join(digest.hex())
    }

    /// Opens a blob for reading its uncompressed content.
    pub(super) fn open(&self, digest: &Digest) -> io::Result<impl Read + use<>> {
        decoder(&self.path(digest))
    }

    pub(super) fn create(&self) -> Result<Partial, Error> {
        create_dir(&self.blobs)?;
        let path = self.blobs.join(format!("partial-{:016x}", crate::state::random_id()));
        Ok(Partial { file: File::create_new(&path)?, path })
    }

    /// Verifies a received blob, and stores it durably.
    pub(super) fn commit(&self, partial: &Partial, digest: Digest) -> Result<Blob, Error> {
        let blob = verify(&partial.path, digest)?;
        partial.file.sync_all()?;
        fs::rename(&partial.path, self.path(&blob.digest))?;
        File::open(&self.blobs)?.sync_all()?;
        Ok(blob)
    }

    /// Returns a stored blob, if it is intact.
    pub(super) fn verified(&self, digest: &Digest) -> Result<Blob, Error> {
        verify(&self.path(digest), digest.clone())
    }

    pub(super) fn discard_if_damaged(&self, digest: &Digest) -> Result<(), Error> {
        if let Err(Error::Mismatch(_)) = self.verified(digest) {
            tracing::warn!(%digest, "deleting a damaged blob");
            fs::remove_file(self.path(digest))?;
        }
        Ok(())
    }

    /// Records that the node holds an image.
    pub(super) fn hold(&self, name: String, image: StoredImage) -> Result<(), Error> {
        if !is_uploaded_image(&name) {
            return Err(io::Error::from(ErrorKind::InvalidFilename).into());
        }
        let id = name[name.len() - UPLOAD_ID_DIGITS..].to_owned();
        let text = serde_json::json!(Description { name, image }).to_string();
        create_dir(&self.held)?;
        Ok(crate::state::write(&self.held, &id, text.as_bytes())?)
    }

    /// Returns the held images whose blobs are all there.
    pub(super) fn complete_images(&self) -> Result<BTreeMap<String, StoredImage>, Error> {
        let present: BTreeSet<PathBuf> = list(&self.blobs)?.iter().map(DirEntry::path).collect();
        let mut complete = BTreeMap::new();
        for entry in list(&self.held)? {
            if let Some(Description { name, image }) = read_description(&entry)?
                && image.blobs().all(|blob| present.contains(&self.path(&blob.digest)))
            {
                complete.insert(name, image);
            }
        }
        Ok(complete)
    }

    /// Deletes the images that are not in `keep` and were stored at least `min_age` ago, and all blobs of no image.
    pub(super) fn sweep(&self, keep: &BTreeSet<String>, min_age: Duration) -> Result<(), Error> {
        let mut used = BTreeSet::new();
        for entry in list(&self.held)? {
            let is_old = entry.metadata()?.modified()?.elapsed().is_ok_and(|age| age >= min_age);
            match read_description(&entry)? {
                Some(held) if !is_old || keep.contains(&held.name) => {
                    used.extend(held.image.blobs().map(|blob| self.path(&blob.digest)));
                }
                _ => fs::remove_file(entry.path())?,
            }
        }
        let mut unused = list(&self.blobs)?.into_iter().map(|entry| entry.path()).filter(|path| !used.contains(path));
        Ok(unused.try_for_each(fs::remove_file)?)
    }
}

impl Partial {
    pub(super) fn append(&mut self, chunk: &[u8]) -> Result<(), Error> {
        let disk = rustix::fs::fstatvfs(&self.file).map_err(io::Error::from)?;
        let reserve = RESERVE_BYTES.min(disk.f_blocks.saturating_mul(disk.f_frsize) / 20);
        if disk.f_bavail.saturating_mul(disk.f_frsize) < reserve {
            return Err(Error::DiskFull);
        }
        Ok(self.file.write_all(chunk)?)
    }
}

impl Drop for Partial {
    fn drop(&mut self) {
        // A committed blob has another name.
        let _ = fs::remove_file(&self.path);
    }
}

fn decoder(path: &Path) -> io::Result<impl Read + use<>> {
    let mut decoder = zstd::Decoder::new(File::open(path)?)?;
    decoder.window_log_max(WINDOW_LOG_MAX)?;
    Ok(decoder)
}

fn verify(path: &Path, digest: Digest) -> Result<Blob, Error> {
    let mut content = decoder(path)?.take(BLOB_BYTES_MAX);
    let (mut hasher, mut buffer, mut bytes) = (Sha256::new(), vec![0; BUFFER_BYTES], 0);
    loop {
        match content.read(&mut buffer) {
            Ok(0) => break,
            Ok(length) => {
                hasher.update(&buffer[..length]);
                bytes += length as u64;
            }
            Err(error) if error.raw_os_error().is_some() => return Err(error.into()),
            Err(_) => return Err(Error::Mismatch(digest)),
        }
    }
    let is_intact = bytes < BLOB_BYTES_MAX && Digest::from_hash(hasher.finalize().into()) == digest;
    if is_intact { Ok(Blob { digest, bytes }) } else { Err(Error::Mismatch(digest)) }
}

/// Returns `None` for a file that is damaged, or has been renamed since it was listed.
fn read_description(entry: &DirEntry) -> io::Result<Option<Description>> {
    match fs::read(entry.path()) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        bytes => Ok(serde_json::from_slice(&bytes?).ok()),
    }
}

fn list(dir: &Path) -> io::Result<Vec<DirEntry>> {
    match fs::read_dir(dir) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        entries => entries?.collect(),
    }
}

/// Creates one of the store's directories durably.
fn create_dir(dir: &Path) -> io::Result<()> {
    if dir.is_dir() {
        return Ok(());
    }
    fs::create_dir_all(dir)?;
    dir.ancestors().skip(1).take(2).try_for_each(|parent| File::open(parent)?.sync_all())
}
