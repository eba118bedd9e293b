//! Where the token of who has logged in is kept: a file of his own beside the contexts, or the one that he names.

use crate::client::contexts::Contexts;
use crate::error::{Error, Kind, Result};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::fs::{self, DirBuilder, OpenOptions};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

/// The folder beside the file of contexts.
const FOLDER: &str = "logins";

/// What stands in the name of a file as it is.
const PLAIN: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_');

/// Keeps a token.
#[derive(Clone, Debug)]
pub(crate) enum Keeper {
    /// In the file that the person names.
    File(PathBuf),
    /// For a context, which names the file from then on.
    Context {
        /// Its name.
        name: String,
        /// The file of contexts.
        contexts: PathBuf,
    },
}

impl Keeper {
    /// The file that has the token.
    pub(crate) fn file(&self) -> PathBuf {
        match self {
            Self::File(file) => file.clone(),
            Self::Context { name, contexts } => {
                contexts.with_file_name(FOLDER).join(utf8_percent_encode(name, PLAIN).to_string())
            }
        }
    }

    /// Keeps a token, which nobody else can read. Returns the file that the context named before, where it was another one.
    pub(crate) fn keep(&self, token: &str) -> Result<Option<PathBuf>> {
        let file = self.file();
        write(&file, token).map_err(|err| failed("write", &file, &err))?;
        let Self::Context { name, contexts } = self else { return Ok(None) };
        let mut known = Contexts::read(contexts)?;
        known.get(name)?;
        let before = known.contexts.get_mut(name).and_then(|it| it.token_file.replace(file.clone()));
        known.write(contexts)?;
        Ok(before.filter(|it| *it != file))
    }

    /// Forgets the token. A file that the person has named stays: there is nothing in it that is good for something.
    pub(crate) fn forget(&self) -> Result<()> {
        let Self::Context { name, contexts } = self else { return Ok(()) };
        let file = self.file();
        match fs::remove_file(&file) {
            Err(err) if err.kind() != ErrorKind::NotFound => return Err(failed("remove", &file, &err)),
            _ => {}
        }
        let mut known = Contexts::read(contexts)?;
        match known.contexts.get_mut(name) {
            Some(context) if context.token_file.as_ref() == Some(&file) => {
                context.token_file = None;
                known.write(contexts)
            }
            _ => Ok(()),
        }
    }
}

fn failed(what: &str, file: &Path, err: &io::Error) -> Error {
    Error::new(Kind::Unexpected, format!("cannot {what} {}: {err}", file.display()))
}

/// Writes the file whole, or leaves the old one; it has never been anybody else's to read.
fn write(file: &Path, token: &str) -> io::Result<()> {
    let folder = file.parent().unwrap_or(file);
    DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    let mut unfinished = file.to_owned().into_os_string();
    unfinished.push(".unfinished");
    match fs::remove_file(&unfinished) {
        Err(err) if err.kind() != ErrorKind::NotFound => return Err(err),
        _ => {}
    }
    let mut new = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&unfinished)?;
    new.write_all(format!("{token}\n").as_bytes())?;
    fs::rename(&unfinished, file)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::contexts::Context;
    use std::collections::BTreeMap;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn a_context_has_a_token_that_nobody_else_reads_until_its_owner_logs_out() {
        let dir = tempfile::tempdir().unwrap();
        let path = Contexts::path(dir.path());
        let own = PathBuf::from("/own-token");
        let context = |token_file: Option<&PathBuf>| Context {
            url: "https://prod".to_owned(),
            ca: None,
            ca_fingerprint: None,
            token_file: token_file.cloned(),
        };
        let name = "../prod";
        let contexts = BTreeMap::from([(name.to_owned(), context(Some(&own)))]);
        Contexts { current: None, contexts }.write(&path).unwrap();
        let keeper = Keeper::Context { name: name.to_owned(), contexts: path.clone() };
        let file = keeper.file();
        assert_eq!(file.parent(), Some(&*path.with_file_name(FOLDER)), "whatever the context is called");

        assert_eq!(keeper.keep("first").unwrap(), Some(own));
        assert_eq!(keeper.keep("second").unwrap(), None);
        assert_eq!(fs::read_to_string(&file).unwrap(), "second\n");
        assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(Contexts::read(&path).unwrap().contexts[name], context(Some(&file)));
        keeper.forget().unwrap();
        assert!(!file.exists());
        assert_eq!(Contexts::read(&path).unwrap().contexts[name], context(None));
        keeper.forget().unwrap();
    }
}
