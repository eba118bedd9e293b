//! The files that a backup in the cluster's store needs in addition to the state: a server's keys and its configuration.

use background::store_backups::ServerFiles;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use store::cluster_backup::{CA_FILE, CONFIG_FILE, Files, SECRET_KEYS_FILE, named_files};

/// Returns a function that reads the files as they are at the time of each backup.
pub(crate) fn reader(data_dir: PathBuf, config: Option<PathBuf>) -> ServerFiles {
    Arc::new(move || {
        let mut files = Files::new();
        for path in [SECRET_KEYS_FILE, CA_FILE] {
            files.insert(path.to_owned(), read(&data_dir.join(path))?);
        }
        // The state must be saved even while an operator is editing the configuration.
        if let Some(Err(error)) = config.as_deref().map(|config| add_config(&mut files, config)) {
            tracing::warn!(%error, "the backup in the store lacks a part of this server's configuration");
        }
        Ok(files)
    })
}

fn add_config(files: &mut Files, config: &Path) -> io::Result<()> {
    let text = read(config)?;
    let table: toml::Table = String::from_utf8_lossy(&text).parse().map_err(io::Error::other)?;
    files.insert(CONFIG_FILE.to_owned(), text);
    for path in named_files(&table).into_iter().filter(|path| Path::new(path).is_file()) {
        files.insert(path.trim_start_matches('/').to_owned(), read(Path::new(path))?);
    }
    Ok(())
}

fn read(path: &Path) -> io::Result<Vec<u8>> {
    fs::read(path).map_err(|error| io::Error::other(format!("cannot read {}: {error}", path.display())))
}
