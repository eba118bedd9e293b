//! Reads and generates the recovery key, which opens the cluster's backups in its store. It never leaves this machine.

use super::settings::read;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::platform;
use std::collections::BTreeSet;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use store::encryption::Key;

const FILE_PREFIX: &str = "recovery-key-";

/// Reads the key from a file, as `age-keygen` writes it. `-` is stdin, or a prompt on a terminal.
pub(super) fn load(session: &mut Session<'_>, file: &str) -> Result<Key> {
    let (source, text) = match file {
        "-" if session.is_interactive() => ("the input", session.prompt_password("Recovery key: ").unwrap_or_default()),
        "-" => ("the input", read(session, file)?),
        _ => (file, read(session, file)?),
    };
    parse(&text).map_err(|why| {
        Error::new(Kind::Invalid, format!("{source} is not a recovery key: {why}; nothing was changed"))
            .hint("the key is one line that starts with AGE-SECRET-KEY-1")
    })
}

/// Returns whether a key file is one that [`generate`] has written, and so no copy.
pub(super) fn is_generated(session: &Session<'_>, file: &str) -> bool {
    let Ok(path) = session.path(file).canonicalize() else { return false };
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    name.starts_with(FILE_PREFIX)
        && session.contexts().with_file_name(&*name).canonicalize().is_ok_and(|own| own == path)
}

/// Returns a new key and its file. An earlier file is never reused, because its key may have been replaced after a leak.
pub(super) fn generate(session: &Session<'_>, cluster: &str) -> Result<(Key, PathBuf)> {
    let key = Key::generate();
    let public = key.recipient().to_string();
    let file = session.contexts().with_file_name(format!("{FILE_PREFIX}{cluster}-{}", &public[public.len() - 8..]));
    let text = format!("# The recovery key of an Ekiden cluster\n# public key: {public}\n");
    create_private(&file, &[text.as_bytes(), key.text().expose(), b"\n"].concat())?;
    Ok((key, file))
}

/// Creates a file that only the user can read, unless it exists.
pub(super) fn create_private(file: &Path, content: &[u8]) -> Result<()> {
    let create = || -> io::Result<()> {
        if file.try_exists()? {
            return Ok(());
        }
        platform::create_private_directory(file.parent().unwrap_or(file))?;
        let mut new = platform::open_private(std::fs::OpenOptions::new().write(true).create_new(true), file)?;
        new.write_all(content)?;
        new.sync_all()
    };
    create().map_err(|err| Error::new(Kind::Unexpected, format!("cannot write {}: {err}", file.display())))
}

/// Finds the key among other text, because password managers add titles and join lines.
fn parse(text: &str) -> Result<Key, &'static str> {
    let keys: BTreeSet<&str> = text.split_whitespace().filter(|word| word.starts_with("AGE-SECRET-KEY-")).collect();
    match Vec::from_iter(keys)[..] {
        [] if text.contains("age1") => Err("it has only a public key"),
        [] => Err("it has no private key"),
        [key] if key.starts_with("AGE-SECRET-KEY-PQ-") => Err("post-quantum keys are not supported"),
        [key] => Key::parse(key.as_bytes()).ok_or("its checksum is wrong, so it was mistyped or cut short"),
        _ => Err("it has several keys"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_a_key_as_people_save_it_and_names_each_mistake() {
        let key = Key::generate();
        let line = String::from_utf8(key.text().expose().to_vec()).unwrap();
        for text in [line.clone(), format!("Production\r\n\r\n  {line} \r\n"), format!("# created: today {line}")] {
            assert_eq!(parse(&text).as_ref(), Ok(&key));
        }
        for (text, expected) in [
            ("# only a comment".to_owned(), "no private key"),
            (format!("{line}\n{line}Q"), "several"),
            (key.recipient().to_string(), "public"),
            (line[..line.len() - 1].to_owned(), "cut short"),
        ] {
            assert!(parse(&text).unwrap_err().contains(expected), "{expected}");
        }
    }
}
