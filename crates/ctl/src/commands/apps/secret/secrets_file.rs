//! Selects, creates and saves the file that `secret edit` and `secret recipients` work on.

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::encrypted_secrets::{self, Document, PrivateKeys};
use clap::Args;
use std::fs::{self, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

/// Selects a secrets file.
#[derive(Clone, Debug, Args)]
pub(super) struct SecretsFile {
    /// The secrets file, or the directory that contains it [default: secrets.enc.yaml]
    file: Option<String>,
    /// Use the file of this environment, secrets.ENV.enc.yaml
    #[arg(long)]
    env: Option<String>,
}

impl SecretsFile {
    /// Returns the file's path.
    pub(super) fn path(&self, session: &Session<'_>) -> Result<String> {
        let name = encrypted_secrets::file_name(self.env.as_deref());
        let path = match &self.file {
            None => name,
            Some(dir) if session.path(dir).is_dir() => Path::new(dir).join(name).display().to_string(),
            Some(_) if self.env.is_some() => {
                return Err(Error::new(Kind::Usage, "--env selects a file, so name a directory instead of a file"));
            }
            Some(file) => file.clone(),
        };
        if !encrypted_secrets::is_secrets_file(Path::new(&path)) {
            let err = Error::new(Kind::Usage, format!("{path} is neither a directory nor a secrets file"));
            return Err(err.hint("name the file secrets.enc.yaml or secrets.ENV.enc.yaml"));
        }
        Ok(path)
    }
}

/// Reads the file. If it does not exist, returns an empty one with the user as its only recipient.
pub(super) fn load_or_new(session: &mut Session<'_>, file: &str) -> Result<Document> {
    if session.path(file).exists() {
        return encrypted_secrets::load(session, file);
    }
    let keys = PrivateKeys::find_or_create(session)?;
    let name = session.var("USER").unwrap_or_else(|| "owner".to_owned());
    Ok(Document::new(file, &name, keys.public_key().clone()))
}

/// Replaces the file atomically, so that a crash leaves either the old or the new content.
pub(super) fn save(session: &Session<'_>, document: &Document) -> Result<()> {
    let path = session.path(document.file());
    let write = || -> io::Result<()> {
        let path = fs::canonicalize(&path).unwrap_or_else(|_| path.clone());
        let permissions = fs::metadata(&path).map_or_else(|_| Permissions::from_mode(0o644), |it| it.permissions());
        let mut new = tempfile::NamedTempFile::new_in(path.parent().unwrap_or(&path))?;
        new.write_all(document.to_string().as_bytes())?;
        new.as_file().set_permissions(permissions)?;
        new.as_file().sync_all()?;
        new.persist(&path)?;
        Ok(())
    };
    write().map_err(|err| Error::new(Kind::Unexpected, format!("cannot write {}: {err}", document.file())))
}
