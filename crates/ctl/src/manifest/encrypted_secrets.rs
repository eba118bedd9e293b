//! `secrets.enc.yaml`: secret values that are encrypted one by one with age, so that they can be kept in Git.
//!
//! | Module | Purpose |
//! |---|---|
//! | `document` | the encrypted file |
//! | `keys` | age keys, and the encryption of one value |
//! | `plaintext` | the decrypted form that the user edits |
//!
//! No error from this module contains any part of a value or a private key.

mod document;
mod keys;
pub(crate) mod plaintext;

pub(crate) use document::Document;
pub(crate) use keys::{PrivateKeys, PublicKey};

use super::file;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use std::collections::BTreeMap;
use std::path::Path;

/// Decrypted values, by the secret's path without a leading slash.
pub(crate) type Values = BTreeMap<String, String>;

/// Returns the name of the file for an environment, or of the file that all environments share.
pub(crate) fn file_name(env: Option<&str>) -> String {
    env.map_or_else(|| "secrets.enc.yaml".to_owned(), |env| format!("secrets.{env}.enc.yaml"))
}

/// Returns whether `path` is named like a secrets file.
pub(crate) fn is_secrets_file(path: &Path) -> bool {
    let name = path.file_name().and_then(|it| it.to_str()).unwrap_or_default();
    name.starts_with("secrets.") && name.ends_with(".enc.yaml")
}

/// Returns the environment in the name of a secrets file.
pub(crate) fn environment_of(path: &str) -> Option<&str> {
    Path::new(path).file_name()?.to_str()?.strip_prefix("secrets.")?.strip_suffix(".enc.yaml")
}

/// Reads a secrets file and decrypts all of its values with the user's key.
pub(crate) fn read(session: &Session<'_>, file: &str) -> Result<Values> {
    decrypt(session, &load(session, file)?)
}

/// Reads a secrets file without decrypting it.
pub(crate) fn load(session: &Session<'_>, file: &str) -> Result<Document> {
    Document::parse(file, &file::read_file(session, file)?)
}

/// Decrypts all values of `document` with the user's key. A file without values needs no key.
pub(crate) fn decrypt(session: &Session<'_>, document: &Document) -> Result<Values> {
    if document.is_empty() {
        return Ok(Values::new());
    }
    let keys = PrivateKeys::find(session)?.ok_or_else(|| {
        let key_file = PrivateKeys::default_path(session);
        Error::new(Kind::Denied, format!("cannot decrypt {}: no age key was found", document.file()))
            .hint(format!("set EKIDEN_AGE_KEY or EKIDEN_AGE_KEY_FILE, or save your key as {}", key_file.display()))
    })?;
    document.decrypt(&keys)
}
