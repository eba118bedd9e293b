//! A snapshot: all that the cluster knows, in one file that people can tell by its head.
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
//! the state in MessagePack, by gzip
//! ```
//! The sum is that of everything but its own line. Values of secrets are sealed in it, and the keys are not there.

use cluster::state::level::LEVEL;
use cluster::{State, Timestamp};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde::Serialize;
use sha2::{Digest, Sha256};
use std::fmt::Write as _;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

/// How the first line begins; the format's number follows.
const MAGIC: &str = "Ekiden snapshot ";
const FORMAT: &str = "1";
/// The head is never longer: a cluster's name has at most 63 characters.
const HEAD_BYTES_MAX: usize = 1024;
/// What names files that are not finished yet begins so.
const UNFINISHED: &str = ".unfinished-";

/// What a snapshot's head says.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Head {
    /// The cluster's name, as certificates have it.
    pub cluster: String,
    /// The number by which agents know the cluster.
    pub id: String,
    /// The level of its formats.
    pub level: u32,
    /// The last entry of the log that is in it.
    pub index: u64,
    /// When it was made, by the clock of the member that did.
    pub time: String,
    /// The version of that member.
    pub version: String,
}

/// What was read.
#[derive(Clone, Debug)]
pub struct Snapshot {
    /// Its head.
    pub head: Head,
    /// All that was known then.
    pub state: State,
}

/// Why a file is no snapshot that can be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Damage {
    /// Something else.
    #[error("it is no snapshot of Ekiden")]
    Foreign,
    /// A newer program wrote it.
    #[error("it is of format {format}, and this program reads format {FORMAT}: use a newer version of Ekiden")]
    Format {
        /// The format that it has.
        format: String,
    },
    /// The end is missing.
    #[error("it was cut: {there} of its {whole} bytes are there; copy it again")]
    Cut {
        /// Bytes of the state that are there.
        there: usize,
        /// Bytes that the head promises.
        whole: usize,
    },
    /// It is not what was written.
    #[error("it was damaged or changed: its content has another SHA-256 than its head says")]
    Changed,
    /// A newer program wrote what is in it.
    #[error(
        "its formats are of level {level}, and this program reads those up to {LEVEL}: use version {version} of Ekiden, or a newer one"
    )]
    Level {
        /// The level that it has.
        level: u32,
        /// The version that wrote it.
        version: String,
    },
    /// The sum is right, and the content is not.
    #[error("its content cannot be read: {0}")]
    Unreadable(String),
}

/// Writes a snapshot of this state, made at `time` by this version of a member of the cluster with this name. Takes long
/// where much is known.
pub fn write(state: &State, cluster: &str, version: &str, time: Timestamp) -> Vec<u8> {
    let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
    rmp_serde::encode::write_named(&mut packed, state).expect("a state can be encoded");
    let body = packed.finish().expect("memory takes all");
    let mut text = format!(
        "{MAGIC}{FORMAT}\ncluster: {cluster}\nid: {}\nlevel: {}\nindex: {}\ntime: {}\nversion: {version}\nbytes: {}\n",
        state.cluster(),
        state.level(),
        state.index(),
        time,
        body.len(),
    );
    let sum = sum(&text, &body);
    let _ = write!(text, "sha256: {sum}\n\n");
    [text.into_bytes(), body].concat()
}

/// Reads a snapshot, and makes sure that it is what was written.
///
/// # Errors
/// What is wrong with it.
pub fn read(bytes: &[u8]) -> Result<Snapshot, Damage> {
    let start = &bytes[..bytes.len().min(HEAD_BYTES_MAX)];
    let format = start.strip_prefix(MAGIC.as_bytes()).ok_or(Damage::Foreign)?;
    let format = String::from_utf8_lossy(format.split(|it| *it == b'\n').next().unwrap_or_default()).into_owned();
    if format != FORMAT {
        return Err(Damage::Format { format });
    }
    let end = start.windows(2).position(|it| it == b"\n\n").ok_or(Damage::Changed)?;
    let (text, body) = (std::str::from_utf8(&bytes[..end]).map_err(|_| Damage::Changed)?, &bytes[end + 2..]);
    let (text, said) = text.rsplit_once("sha256: ").ok_or(Damage::Changed)?;
    let field = |name: &str| {
        let value = text.lines().find_map(|it| it.strip_prefix(name)?.strip_prefix(": "));
        value.map(str::to_owned).ok_or(Damage::Changed)
    };
    let whole = field("bytes")?.parse().map_err(|_| Damage::Changed)?;
    if body.len() < whole {
        return Err(Damage::Cut { there: body.len(), whole });
    }
    if said != sum(text, body) {
        return Err(Damage::Changed);
    }
    let level = field("level")?.parse().map_err(|_| Damage::Changed)?;
    let version = field("version")?;
    if level > LEVEL {
        return Err(Damage::Level { level, version });
    }
    let unreadable = |it: &dyn std::fmt::Display| Damage::Unreadable(it.to_string());
    let mut encoded = Vec::new();
    GzDecoder::new(body).read_to_end(&mut encoded).map_err(|it| unreadable(&it))?;
    let state: State = rmp_serde::from_slice(&encoded).map_err(|it| unreadable(&it))?;
    let (cluster, id, index, time) = (field("cluster")?, field("id")?, state.index(), field("time")?);
    Ok(Snapshot { head: Head { cluster, id, level, index, time, version }, state: state.indexed() })
}

fn sum(head: &str, body: &[u8]) -> String {
    let sum = Sha256::new().chain_update(head).chain_update(body).finalize();
    sum.iter().fold(String::new(), |text, it| text + &format!("{it:02x}"))
}

/// How much a snapshot has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Content {
    /// What its head says.
    #[serde(flatten)]
    pub head: Head,
    /// Nodes.
    pub n_nodes: usize,
    /// Instances of all apps.
    pub n_instances: usize,
    /// Secrets, sealed.
    pub n_secrets: usize,
    /// Tokens of users.
    pub n_tokens: usize,
    /// The apps and pods, by path.
    pub apps: Vec<SavedApp>,
}

/// An app in a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SavedApp {
    /// Its path.
    pub id: String,
    /// How many instances it shall have.
    pub instances: u32,
    /// When it was defined so: its version.
    pub version: String,
}

impl Snapshot {
    /// Tells what is in it.
    pub fn content(&self) -> Content {
        let Self { head, state } = self;
        let apps = state.apps().filter(|it| !it.removing).map(|it| SavedApp {
            id: it.id.to_string(),
            instances: it.current.spec.instances,
            version: it.current.version.to_string(),
        });
        Content {
            head: head.clone(),
            n_nodes: state.n_nodes(),
            n_instances: state.n_instances(),
            n_secrets: state.secrets().count(),
            n_tokens: state.tokens().count(),
            apps: apps.collect(),
        }
    }
}

/// Writes a file that only its owner reads, so that it is there as a whole or not at all.
///
/// # Errors
/// Those of the disk; then what was there before is there still.
pub fn keep(file: &Path, bytes: &[u8]) -> io::Result<()> {
    let name = file.file_name().ok_or_else(|| io::Error::new(io::ErrorKind::InvalidInput, "it names no file"))?;
    let dir = file.parent().filter(|it| !it.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let unfinished = dir.join(format!("{UNFINISHED}{}", name.to_string_lossy()));
    let write = || {
        // One that was left by somebody else may be readable by others.
        match fs::remove_file(&unfinished) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let mut new = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&unfinished)?;
        new.write_all(bytes)?;
        new.sync_all()?;
        fs::rename(&unfinished, file)?;
        File::open(dir)?.sync_all()
    };
    write().inspect_err(|_| drop(fs::remove_file(&unfinished)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt as _;

    fn snapshot() -> Vec<u8> {
        let state = cluster::testing::cluster_of(300);
        write(&state, "prod", "1.1.0", Timestamp(1_782_240_000_000))
    }

    #[test]
    fn what_was_written_is_read_and_its_head_tells_people_what_it_is() {
        let bytes = snapshot();
        let text = String::from_utf8_lossy(&bytes);
        let lines: Vec<&str> = text.lines().take(7).collect();
        let expect = [
            "Ekiden snapshot 1",
            "cluster: prod",
            "id: 000000000001",
            "level: 1",
            "index: 301",
            "time: 2026-06-23T18:40:00.000Z",
            "version: 1.1.0",
        ];
        assert_eq!(lines, expect);
        let read = read(&bytes).unwrap();
        assert_eq!(read.state, cluster::testing::cluster_of(300));
        assert_eq!((read.head.index, &*read.head.cluster, read.content().n_nodes), (301, "prod", 300));
    }

    #[test]
    fn one_that_was_cut_or_changed_anywhere_is_refused() {
        let whole = snapshot();
        for at in (0..whole.len()).step_by(7).chain(whole.len() - 9..whole.len()) {
            assert!(read(&whole[..at]).is_err(), "cut at {at}");
            let mut changed = whole.clone();
            changed[at] ^= 4;
            assert!(read(&changed).is_err(), "changed at {at}");
        }
        assert!(matches!(read(&whole[..whole.len() - 1]), Err(Damage::Cut { .. })));
        assert_eq!(read(&[&whole[..], b"x"].concat()).unwrap_err(), Damage::Changed);
        assert_eq!(read(b"PK\x03\x04").unwrap_err(), Damage::Foreign);
        assert_eq!(read(b"Ekiden snapshot 2\n").unwrap_err(), Damage::Format { format: "2".to_owned() });
    }

    #[test]
    fn a_file_is_its_owner_s_alone_and_whole() {
        let dir = std::env::temp_dir().join(format!("ekiden-snapshot-{}", std::process::id()));
        fs::create_dir_all(&dir).unwrap();
        let file = dir.join("a.snapshot");
        fs::write(&file, "before").unwrap();
        fs::write(dir.join(format!("{UNFINISHED}a.snapshot")), "half").unwrap();
        keep(&file, b"now").unwrap();
        assert_eq!(fs::read(&file).unwrap(), b"now");
        assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(fs::read_dir(&dir).unwrap().count(), 1);
        assert!(keep(&dir.join("absent/a.snapshot"), b"now").is_err());
        fs::remove_dir_all(dir).unwrap();
    }
}
