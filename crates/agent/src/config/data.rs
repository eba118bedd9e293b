//! The `[data]` section: the snapshot store and its encryption keys.

use super::{ConfigError, bad};
use model::{Plaintext, SNAPSHOT_KEY_CHARACTERS_MIN as KEY_CHARACTERS_MIN};
use serde::Deserialize;
use std::path::{Path, PathBuf};

/// The `[data]` section.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct DataArgs {
    /// A directory, or `s3://bucket/prefix`.
    pub store: Option<String>,
    /// The URL of an S3-compatible service, `https://host:port`. Defaults to AWS.
    pub endpoint: Option<String>,
    /// The S3 region.
    pub region: Option<String>,
    /// The access key ID. Defaults to `AWS_ACCESS_KEY_ID`.
    pub access_key_id: Option<String>,
    /// A file that contains the secret access key.
    pub secret_access_key_file: Option<PathBuf>,
    /// A file with the keys of volume snapshots, one per line. The first encrypts new snapshots.
    pub key_file: Option<PathBuf>,
}

/// Where the keys of volume snapshots come from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SnapshotKeys {
    /// From the operator's file. The first key encrypts new snapshots.
    Configured { file: PathBuf, keys: Vec<Plaintext> },
    /// The agent generates one, and saves it in the store, which is in its data directory.
    Generated,
    /// There is none. A store that outlives the node must not depend on a key that only the node has.
    Missing,
}

impl DataArgs {
    pub(super) fn check(self, data_dir: &Path) -> Result<(store::Config, SnapshotKeys), ConfigError> {
        let Self { store, endpoint, region, access_key_id, secret_access_key_file, key_file } = self;
        let default = data_dir.join("snapshots").display().to_string();
        let store = store::Args { store, endpoint, region, access_key_id, secret_access_key_file }.check(&default);
        let store = store.map_err(|(key, problem)| bad(format!("data.{key}"), problem))?;
        let keys = match key_file {
            Some(file) => read_keys(&file, &store).map_err(|problem| bad("data.key_file", problem))?,
            None if store.store == default => SnapshotKeys::Generated,
            None => SnapshotKeys::Missing,
        };
        Ok((store, keys))
    }
}

fn read_keys(file: &Path, store: &store::Config) -> Result<SnapshotKeys, String> {
    let unreadable = |error| format!("cannot read {}: {error}", file.display());
    let text = std::fs::read_to_string(file).map_err(unreadable)?;
    let file = std::path::absolute(file).map_err(unreadable)?;
    if file.starts_with(&store.store) {
        return Err(format!("{} is inside the store that it protects; move it elsewhere", file.display()));
    }
    let lines: Vec<&str> = text.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
    if lines.is_empty() || lines.iter().any(|key| key.len() < KEY_CHARACTERS_MIN || key.contains('\0')) {
        return Err(format!(
            "each line of {} must be a key of at least {KEY_CHARACTERS_MIN} characters; `openssl rand -hex 32` prints one",
            file.display()
        ));
    }
    let keys = lines.iter().map(|key| Plaintext::new(key.as_bytes())).collect();
    Ok(SnapshotKeys::Configured { file, keys })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generates_a_key_only_for_the_store_in_the_data_directory() {
        let keys = |store: Option<&str>| {
            let args = DataArgs { store: store.map(str::to_owned), ..DataArgs::default() };
            args.check(Path::new("/agent")).unwrap().1
        };
        assert_eq!(keys(None), SnapshotKeys::Generated);
        assert_eq!([keys(Some("/mnt/backups")), keys(Some("s3://b"))], [SnapshotKeys::Missing, SnapshotKeys::Missing]);
    }

    #[test]
    fn rejects_short_keys_and_a_key_inside_the_store() {
        let temp = tempfile::tempdir().unwrap();
        let (long, file) = ("k".repeat(32), temp.path().join("key"));
        for (text, store, problem) in [
            (format!("{long}\n\n{long}2\n"), Path::new("/store"), None),
            (format!("{long}\nshort"), Path::new("/store"), Some("at least 32")),
            (String::new(), Path::new("/store"), Some("at least 32")),
            (long.clone(), temp.path(), Some("inside the store")),
        ] {
            std::fs::write(&file, text).unwrap();
            let store = Some(store.display().to_string());
            let checked = DataArgs { store, key_file: Some(file.clone()), ..DataArgs::default() }.check(temp.path());
            match problem {
                Some(problem) => assert!(checked.unwrap_err().to_string().contains(problem)),
                None => assert!(matches!(checked, Ok((_, SnapshotKeys::Configured { keys, .. })) if keys.len() == 2)),
            }
        }
    }
}
