//! The snapshot file format: a readable header followed by the cluster state.
//!
//! ```text
//! Ekiden snapshot 1
//! cluster: ekiden
//! id: 0123456789ab
//! level: 3
//! index: 52711
//! time: 2026-12-23T19:00:00.000Z
//! version: 1.1.0
//! bytes: 18230
//! sha256: 9f…
//!
//! <gzip-compressed MessagePack>
//! ```
//!
//! The checksum covers everything except its own line. Secret values are encrypted, and the keys are not included.
//!
//! This crate does not depend on the state machine, so that the CLI can verify a file. `control::snapshot` decodes the
//! whole state.

mod summary;

pub use summary::{SavedApp, SnapshotSummary, summarize};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use model::FORMAT_VERSION;
use serde::Serialize;
use sha2::{Digest, Sha256};
use std::fmt::Write as _;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::path::Path;

/// Start of the first line. The file format version follows.
const MAGIC: &str = "Ekiden snapshot ";
const FORMAT: &str = "1";
/// Maximum header size. A cluster name has at most 63 characters.
const HEADER_BYTES_MAX: usize = 1024;
/// The format version of 0.2.0, the first release with snapshots.
const FIRST_READER_FORMAT: u32 = 10;
/// Prefix of temporary files.
const TEMP_PREFIX: &str = ".unfinished-";

/// A snapshot's header.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SnapshotHeader {
    /// The cluster name, as it appears in certificates.
    pub cluster: String,
    /// The cluster ID that agents know.
    pub id: String,
    /// The state's format version.
    #[serde(rename = "level")]
    pub format_version: u32,
    /// The last log index included.
    pub index: u64,
    /// The creation time, by the clock of the server that wrote it.
    pub time: String,
    /// That server's version.
    pub version: String,
}

/// The contents of a verified file.
#[derive(Clone, Debug)]
pub struct Unpacked {
    /// What the file says about itself.
    pub head: SnapshotHeader,
    /// The cluster state, as MessagePack.
    pub state: Vec<u8>,
}

/// Why a snapshot cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotError {
    /// The file is not a snapshot.
    #[error("not an Ekiden snapshot")]
    NotASnapshot,
    /// The file format is too new.
    #[error("the snapshot has file format {format}, but this binary reads format {FORMAT}; upgrade Ekiden")]
    Format {
        /// The file's format version.
        format: String,
    },
    /// The file is truncated.
    #[error("the snapshot is truncated ({there} of {whole} bytes); copy it again")]
    Truncated {
        /// Bytes of state in the file.
        there: usize,
        /// Bytes of state according to the header.
        whole: usize,
    },
    /// The file is corrupt.
    #[error("the snapshot is corrupt: its SHA-256 does not match the header")]
    Corrupt,
    /// The state's format version is too new.
    #[error(
        "the snapshot has format version {format_version}, but this binary supports up to {FORMAT_VERSION}; use Ekiden {version} or \
         later"
    )]
    FormatVersion {
        /// The state's format version.
        format_version: u32,
        /// The version that wrote it.
        version: String,
    },
    /// The checksum matches, but the state cannot be decoded.
    #[error("cannot decode the snapshot: {0}")]
    Unreadable(String),
}

/// Builds a file from a header and an encoded state. Slow for a large state.
pub fn pack(head: &SnapshotHeader, state: &[u8]) -> Vec<u8> {
    let SnapshotHeader { cluster, id, format_version, index, time, version } = head;
    let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
    let body = packed.write_all(state).and_then(|()| packed.finish()).expect("writing to memory cannot fail");
    let mut text = format!(
        "{MAGIC}{FORMAT}\ncluster: {cluster}\nid: {id}\nlevel: {format_version}\nindex: {index}\ntime: {time}\nversion: {version}\nbytes: {}\n",
        body.len(),
    );
    let sum = checksum(&text, &body);
    let _ = write!(text, "sha256: {sum}\n\n");
    [text.into_bytes(), body].concat()
}

/// Rewrites the header of a file from [`pack`] for the CLIs up to 0.4.0, which refuse to save a file whose `level` is
/// above their own. The real format version moves to `requires`, which they ignore. The state is unchanged.
pub fn for_early_clis(bytes: &[u8]) -> Option<Vec<u8>> {
    let end = bytes.windows(2).position(|pair| pair == b"\n\n")?;
    let (text, body) = (std::str::from_utf8(&bytes[..end]).ok()?.rsplit_once("sha256: ")?.0, &bytes[end + 2..]);
    let text = text.replacen("\nlevel: ", &format!("\nlevel: {FIRST_READER_FORMAT}\nrequires: "), 1);
    Some([format!("{text}sha256: {}\n\n", checksum(&text, body)).as_bytes(), body].concat())
}

/// Returns the ID of the cluster that wrote a file, or `None` if the file has no header. Reads only the header.
///
/// # Errors
///
/// Fails if the file cannot be read.
pub fn cluster_id(file: &std::path::Path) -> std::io::Result<Option<String>> {
    let mut start = Vec::new();
    std::fs::File::open(file)?.take(HEADER_BYTES_MAX as u64).read_to_end(&mut start)?;
    let start = String::from_utf8_lossy(&start);
    let mut header = start.lines().take_while(|line| !line.is_empty());
    Ok(header.find_map(|line| line.strip_prefix("id: ")).map(str::to_owned))
}

/// Verifies a file's checksum, and decompresses its state.
///
/// # Errors
///
/// Fails if the file is not a snapshot, is corrupt or is too new.
pub fn unpack(bytes: &[u8]) -> Result<Unpacked, SnapshotError> {
    let start = &bytes[..bytes.len().min(HEADER_BYTES_MAX)];
    let format = start.strip_prefix(MAGIC.as_bytes()).ok_or(SnapshotError::NotASnapshot)?;
    let format = String::from_utf8_lossy(format.split(|it| *it == b'\n').next().unwrap_or_default()).into_owned();
    if format != FORMAT {
        return Err(SnapshotError::Format { format });
    }
    let end = start.windows(2).position(|it| it == b"\n\n").ok_or(SnapshotError::Corrupt)?;
    let (text, body) = (std::str::from_utf8(&bytes[..end]).map_err(|_| SnapshotError::Corrupt)?, &bytes[end + 2..]);
    let (text, output) = text.rsplit_once("sha256: ").ok_or(SnapshotError::Corrupt)?;
    let field = |name: &str| {
        let value = text.lines().find_map(|it| it.strip_prefix(name)?.strip_prefix(": "));
        value.map(str::to_owned).ok_or(SnapshotError::Corrupt)
    };
    let whole = field("bytes")?.parse().map_err(|_| SnapshotError::Corrupt)?;
    if body.len() < whole {
        return Err(SnapshotError::Truncated { there: body.len(), whole });
    }
    if output != checksum(text, body) {
        return Err(SnapshotError::Corrupt);
    }
    let format_version = field("requires").or_else(|_| field("level"))?.parse().map_err(|_| SnapshotError::Corrupt)?;
    let version = field("version")?;
    if format_version > FORMAT_VERSION {
        return Err(SnapshotError::FormatVersion { format_version, version });
    }
    let mut state = Vec::new();
    GzDecoder::new(body).read_to_end(&mut state).map_err(|error| SnapshotError::Unreadable(error.to_string()))?;
    let index = field("index")?.parse().map_err(|_| SnapshotError::Corrupt)?;
    let (cluster, id, time) = (field("cluster")?, field("id")?, field("time")?);
    Ok(Unpacked { head: SnapshotHeader { cluster, id, format_version, index, time, version }, state })
}

fn checksum(head: &str, body: &[u8]) -> String {
    let sum = Sha256::new().chain_update(head).chain_update(body).finalize();
    sum.iter().fold(String::new(), |text, it| text + &format!("{it:02x}"))
}

/// Writes a file atomically, readable only by its owner.
///
/// # Errors
///
/// Fails on I/O errors, which never leave a partial file.
pub fn write_atomically(file: &Path, bytes: &[u8]) -> io::Result<()> {
    let name =
        file.file_name().ok_or_else(|| io::Error::new(io::ErrorKind::InvalidInput, "the path has no file name"))?;
    let dir = file.parent().filter(|it| !it.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let unfinished = dir.join(format!("{TEMP_PREFIX}{}", name.to_string_lossy()));
    let write = || {
        // A leftover temporary file may have wider permissions.
        match fs::remove_file(&unfinished) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let mut options = OpenOptions::new();
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        let mut new = options.write(true).create_new(true).open(&unfinished)?;
        new.write_all(bytes)?;
        new.sync_all()?;
        fs::rename(&unfinished, file)?;
        // Windows cannot open a directory as a file.
        if cfg!(unix) { File::open(dir)?.sync_all() } else { Ok(()) }
    };
    write().inspect_err(|_| drop(fs::remove_file(&unfinished)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt as _;

    #[test]
    fn writes_file_atomically_with_owner_only_permissions() {
        let dir = std::env::temp_dir().join(format!("ekiden-snapshot-{}", std::process::id()));
        fs::create_dir_all(&dir).unwrap();
        let file = dir.join("a.snapshot");
        fs::write(&file, "before").unwrap();
        fs::write(dir.join(format!("{TEMP_PREFIX}a.snapshot")), "half").unwrap();
        write_atomically(&file, b"now").unwrap();
        assert_eq!(fs::read(&file).unwrap(), b"now");
        assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(fs::read_dir(&dir).unwrap().count(), 1);
        assert!(write_atomically(&dir.join("absent/a.snapshot"), b"now").is_err());
        fs::remove_dir_all(dir).unwrap();
    }
}
