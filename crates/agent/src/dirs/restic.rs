//! The files that incremental snapshots need on the node.

use super::{Dirs, Error, write_synced};
use model::Plaintext;
use std::fmt::Write as _;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

const KEY: &str = "snapshot-key";
const KEEP_ARCHIVES: &str = "keep-archives";
const CACHE: &str = "restic-cache";
const STORES: &str = "stores.json";

impl Dirs {
    /// Returns the directory in which restic caches the encrypted metadata of repositories.
    pub(crate) fn restic_cache(&self) -> PathBuf {
        self.root.join(CACHE)
    }

    /// Returns the snapshot store of a node that has no other.
    pub(crate) fn default_store(&self) -> String {
        self.root.join("snapshots").display().to_string()
    }

    /// Returns the file in which the agent remembers its snapshot stores.
    pub(crate) fn known_stores_path(&self) -> PathBuf {
        self.root.join(STORES)
    }

    pub(crate) fn save_known_stores(&self, json: &[u8]) -> Result<(), Error> {
        write_synced(&self.known_stores_path(), json)
    }

    /// Records that the node generates no key. This outlasts the old archives that are the reason.
    pub(crate) fn keep_archives(&self) -> Result<(), Error> {
        write_synced(&self.root.join(KEEP_ARCHIVES), b"")
    }

    pub(crate) fn keeps_archives(&self) -> bool {
        self.root.join(KEEP_ARCHIVES).exists()
    }

    /// Returns the path of the snapshot key that the agent generates.
    pub(crate) fn snapshot_key_path(&self) -> PathBuf {
        self.root.join(KEY)
    }

    /// Returns the snapshot key that the agent has generated, if any.
    pub(crate) fn snapshot_key(&self) -> Result<Option<Plaintext>, Error> {
        let path = self.snapshot_key_path();
        match fs::read(&path) {
            Ok(text) => Ok(Some(Plaintext::new(text.trim_ascii()))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(source) => Err(Error::Io { path, source }),
        }
    }

    /// Returns the generated snapshot key, creating it on first use.
    pub(crate) fn ensure_snapshot_key(&self) -> Result<Plaintext, Error> {
        /// Two snapshots may start at the same time.
        static CREATING: Mutex<()> = Mutex::new(());
        let _turn = CREATING.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(key) = self.snapshot_key()? {
            return Ok(key);
        }
        let (mut random, path) = ([0_u8; 32], PathBuf::from("/dev/urandom"));
        let read = File::open(&path).and_then(|mut device| device.read_exact(&mut random));
        read.map_err(|source| Error::Io { path, source })?;
        let mut key = String::new();
        for byte in random {
            let _ = write!(key, "{byte:02x}");
        }
        write_synced(&self.snapshot_key_path(), format!("{key}\n").as_bytes())?;
        Ok(Plaintext::new(key.as_bytes()))
    }
}
