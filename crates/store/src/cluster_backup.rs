//! A backup from which a cluster can be rebuilt on new hosts: a tar archive, encrypted with the recovery key.

use crate::encryption::{self, Key, Recipient, Undecryptable};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::{self, Read as _};

/// The cluster state, as `ekiden cluster snapshot save` writes it.
pub const STATE_FILE: &str = "cluster.snapshot";
/// The keys of the apps' backups and of the images, one per line. Only a reader without Ekiden needs this file.
pub const SNAPSHOT_KEYS_FILE: &str = "snapshot-keys";
/// The keys of secrets and the cluster CA, under their paths in a server's data directory.
pub const SECRET_KEYS_FILE: &str = "secret-keys";
pub const CA_FILE: &str = "identity/authority.pem";
/// The server's configuration. The files that it names have their own paths without the first slash.
pub const CONFIG_FILE: &str = "etc/ekiden/server.toml";

const MANIFEST_FILE: &str = "manifest.json";

/// Contents by path.
pub type Files = BTreeMap<String, Vec<u8>>;

#[derive(Clone, Default, PartialEq, Eq)]
pub struct ClusterBackup {
    pub manifest: Manifest,
    pub files: Files,
}

/// What a restore must know before it has a server that can decode the state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Manifest {
    /// The IDs of the clusters from which this one was rebuilt.
    pub former_ids: Vec<String>,
    /// The RPC addresses of the servers, as `host:port`.
    pub servers: Vec<String>,
    pub nodes: Vec<SavedNode>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedNode {
    pub name: String,
    pub address: String,
    pub attributes: BTreeMap<String, String>,
}

impl ClusterBackup {
    pub fn encrypt(&self, recipient: &Recipient) -> io::Result<Vec<u8>> {
        let manifest = serde_json::to_vec_pretty(&self.manifest)?;
        let files = self.files.iter().map(|(path, content)| (path.as_str(), content));
        let mut archive = tar::Builder::new(Vec::new());
        for (path, content) in files.chain([(MANIFEST_FILE, &manifest)]) {
            let mut header = tar::Header::new_gnu();
            header.set_size(content.len() as u64);
            header.set_mode(0o600);
            header.set_uid(0);
            header.set_gid(0);
            header.set_mtime(1);
            archive.append_data(&mut header, path, content.as_slice())?;
        }
        recipient.encrypt(&archive.into_inner()?)
    }

    pub fn decrypt(key: &Key, object: &[u8]) -> Result<Self, Undecryptable> {
        Self::unpack(&encryption::decrypt(key, object)?).map_err(|_| Undecryptable::Damaged)
    }

    /// Returns a file, or nothing if the backup does not have it.
    pub fn file(&self, path: &str) -> &[u8] {
        self.files.get(path).map_or(&[], Vec::as_slice)
    }

    fn unpack(archive: &[u8]) -> io::Result<Self> {
        let mut files = Files::new();
        for entry in tar::Archive::new(archive).entries()? {
            let (mut entry, mut content) = (entry?, Vec::new());
            entry.read_to_end(&mut content)?;
            files.insert(String::from_utf8_lossy(&entry.path_bytes()).into_owned(), content);
        }
        let manifest = serde_json::from_slice(&files.remove(MANIFEST_FILE).unwrap_or_default())?;
        Ok(Self { manifest, files })
    }
}

/// Omits the contents, which include keys.
impl std::fmt::Debug for ClusterBackup {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ClusterBackup").field("manifest", &self.manifest).field("files", &self.files.keys()).finish()
    }
}

/// Returns the files in the configuration directory that a server's settings name.
pub fn named_files(config: &toml::Table) -> Vec<&str> {
    let mut files = Vec::new();
    let mut pending: Vec<&toml::Value> = config.values().collect();
    while let Some(value) = pending.pop() {
        match value {
            toml::Value::String(path) if path.starts_with("/etc/ekiden/") && !path.contains("..") => {
                files.push(path.as_str());
            }
            toml::Value::Table(table) => pending.extend(table.values()),
            _ => {}
        }
    }
    files
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_its_key_opens_an_intact_backup() {
        let backup = ClusterBackup {
            manifest: Manifest { servers: vec!["10.0.0.1:4800".to_owned()], ..Manifest::default() },
            files: [(CA_FILE.to_owned(), b"the-key".to_vec()), ("long/".repeat(40) + "path", Vec::new())].into(),
        };
        let key = Key::generate();
        let object = backup.encrypt(&key.recipient()).unwrap();
        assert!(!object.windows(7).any(|bytes| bytes == b"the-key"));
        assert_eq!(ClusterBackup::decrypt(&key, &object), Ok(backup));
        assert_eq!(ClusterBackup::decrypt(&Key::generate(), &object), Err(Undecryptable::OtherKey));
        for damaged in [&object[..object.len() - 1], &object[1..], &key.recipient().encrypt(b"").unwrap()] {
            assert_eq!(ClusterBackup::decrypt(&key, damaged), Err(Undecryptable::Damaged));
        }
    }
}
