//! The encrypted file: its recipients, and one line per secret.
//!
//! Each value is a base64-encoded age file. Its plaintext is the secret's path, a line feed and the value, so that a
//! value that is copied to another secret's line is detected.

use super::keys::{self, DecryptFailure};
use super::{PrivateKeys, PublicKey, Values};
use crate::error::{Error, Kind, Result};
use appfile::{Diagnostic, Field, Node};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use std::collections::BTreeMap;
use std::fmt;
use wire::definition;

const HEADER: &str = "# Encrypted with age. Change this file with `ekiden secret edit` and `ekiden secret recipients`.";

/// A secrets file.
#[derive(Clone, Debug)]
pub(crate) struct Document {
    /// The file's name, for errors.
    file: String,
    recipients: BTreeMap<String, PublicKey>,
    secrets: BTreeMap<String, Encrypted>,
}

#[derive(Clone, Debug)]
struct Encrypted {
    ciphertext: Vec<u8>,
    /// The line that it was read from, or 0 if it is new.
    line: usize,
}

impl Document {
    /// Creates a file without secrets.
    pub(crate) fn new(file: &str, recipient: &str, key: PublicKey) -> Self {
        Self { file: file.to_owned(), recipients: [(recipient.to_owned(), key)].into(), secrets: BTreeMap::new() }
    }

    pub(super) fn parse(file: &str, text: &str) -> Result<Self> {
        if let Some(index) = text.lines().position(|it| it.starts_with("<<<<<<<")) {
            let err = Error::new(Kind::Invalid, format!("{file} has an unresolved merge conflict"));
            return Err(err.at(format!("{file}:{}", index + 1)).hint("keep one line for each secret"));
        }
        let root = appfile::parse(text).map_err(|fault| syntax_error(file, &fault))?;
        if let Some(it) = root.fields().into_iter().flatten().find(|it| it.name != "recipients" && it.name != "secrets")
        {
            return Err(damaged(file, it.at.line, "the only keys at the top level are `recipients` and `secrets`"));
        }
        let mut document = Self { file: file.to_owned(), recipients: BTreeMap::new(), secrets: BTreeMap::new() };
        for it in section(file, &root, "recipients")? {
            let key = it.node.as_text().unwrap_or_default().parse().map_err(|why| damaged(file, it.at.line, why))?;
            document.recipients.insert(it.name.clone(), key);
        }
        if document.recipients.is_empty() {
            return Err(damaged(file, 1, "it lists no recipients"));
        }
        for it in section(file, &root, "secrets")? {
            let line = it.at.line;
            let path = definition::secret_path(&it.name).map_err(|why| damaged(file, line, &why))?;
            let ciphertext = it.node.as_text().and_then(|it| STANDARD.decode(it).ok());
            let ciphertext = ciphertext.filter(|it| it.starts_with(b"age-encryption.org/"));
            let ciphertext = ciphertext.ok_or_else(|| {
                damaged(file, line, &format!("the value of {path} is not a complete encrypted value"))
            })?;
            if document.secrets.insert(path.clone(), Encrypted { ciphertext, line }).is_some() {
                return Err(listed_twice(file, line, &path));
            }
        }
        Ok(document)
    }

    pub(crate) fn file(&self) -> &str {
        &self.file
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.secrets.is_empty()
    }

    pub(crate) const fn recipients(&self) -> &BTreeMap<String, PublicKey> {
        &self.recipients
    }

    /// Decrypts all values, or none.
    pub(super) fn decrypt(&self, keys: &PrivateKeys) -> Result<Values> {
        let file = &self.file;
        let Some((name, key)) = self.recipients.iter().find(|it| keys.matches(it.1)) else {
            let names: Vec<&str> = self.recipients.keys().map(String::as_str).collect();
            let message = format!("cannot decrypt {file}: the key in {} is not one of its recipients", keys.source);
            return Err(Error::new(Kind::Denied, message).detail(format!("recipients: {}", names.join(", "))).hint(
                format!(
                    "use a recipient's key, or ask a recipient to run `ekiden secret recipients --add NAME={}`",
                    keys.public_key()
                ),
            ));
        };
        let decrypt = |(path, it): (&String, &Encrypted)| match keys.decrypt(&it.ciphertext) {
            Ok(plaintext) => match plaintext.split_once('\n') {
                Some((bound, value)) if bound == path => Ok((path.clone(), value.to_owned())),
                _ => Err(damaged(file, it.line, &format!("the value of {path} was encrypted for another secret"))),
            },
            Err(DecryptFailure::Damaged) => Err(damaged(file, it.line, &format!("the value of {path} was modified"))),
            Err(DecryptFailure::NoMatchingKey) => {
                let message = format!("cannot decrypt {path}: it is not encrypted for the recipient {name}");
                Err(Error::new(Kind::Denied, message).at(format!("{file}:{}", it.line)).hint(format!(
                    "ask another recipient to run `ekiden secret recipients --add {name}={key}`, which encrypts all \
                     values again"
                )))
            }
        };
        self.secrets.iter().map(decrypt).collect()
    }

    /// Encrypts a value to the current recipients. Returns whether it replaced another.
    pub(crate) fn set(&mut self, path: &str, value: &str) -> Result<bool> {
        let ciphertext = keys::encrypt(self.recipients.values(), &format!("{path}\n{value}"))?;
        Ok(self.secrets.insert(path.to_owned(), Encrypted { ciphertext, line: 0 }).is_some())
    }

    /// Removes a secret. Returns whether it existed.
    pub(crate) fn remove(&mut self, path: &str) -> bool {
        self.secrets.remove(path).is_some()
    }

    /// Returns a file with the same name that has `values` encrypted to `recipients`.
    pub(crate) fn reencrypted(&self, recipients: BTreeMap<String, PublicKey>, values: &Values) -> Result<Self> {
        let mut document = Self { file: self.file.clone(), recipients, secrets: BTreeMap::new() };
        for (path, value) in values {
            document.set(path, value)?;
        }
        Ok(document)
    }
}

impl fmt::Display for Document {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{HEADER}\nrecipients:")?;
        for (name, key) in &self.recipients {
            writeln!(f, "  {}: {key}", super::plaintext::key(name))?;
        }
        writeln!(f, "secrets:")?;
        for (path, it) in &self.secrets {
            writeln!(f, "  {}: {}", super::plaintext::key(path), STANDARD.encode(&it.ciphertext))?;
        }
        Ok(())
    }
}

/// Returns the entries of a top-level map. A file that lacks one was cut short.
fn section<'a>(file: &str, root: &'a Node, name: &str) -> Result<&'a [Field]> {
    let field = root.fields().into_iter().flatten().find(|it| it.name == name);
    let field = field.ok_or_else(|| damaged(file, 1, &format!("`{name}` is missing")))?;
    let entries = if field.node.is_null() { Some(&[][..]) } else { field.node.fields() };
    entries.ok_or_else(|| damaged(file, field.at.line, &format!("`{name}` must be a map")))
}

/// Leaves out the parser's own message, which could quote a value that was pasted in unencrypted.
fn syntax_error(file: &str, fault: &Diagnostic) -> Error {
    match fault.message.strip_prefix('`').and_then(|rest| rest.strip_suffix("` is defined twice")) {
        Some(name) => {
            listed_twice(file, fault.at.line, &definition::secret_path(name).unwrap_or_else(|_| "a name".into()))
        }
        None => damaged(file, fault.at.line, "it is not valid YAML"),
    }
}

fn listed_twice(file: &str, line: usize, name: &str) -> Error {
    damaged(file, line, &format!("{name} is listed twice"))
        .hint("a merge may have kept both versions; delete the line that you do not want")
}

fn damaged(file: &str, line: usize, reason: &str) -> Error {
    Error::new(Kind::Invalid, format!("{file} is damaged: {reason}"))
        .at(format!("{file}:{line}"))
        .hint("restore the file from version control, and change it only with `ekiden secret edit`")
}
