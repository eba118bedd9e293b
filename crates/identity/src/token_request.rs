//! Requests for an admin token, which a command passes to the running server through its data directory.
//!
//! Whoever can write there can already read the CA key, so the files need no other authentication. They hold only the
//! token's hash. A request is renamed when the server takes it, so that it is handled at most once.

use crate::{Error, IDENTITY_DIR, files};
use std::path::{Path, PathBuf};

const DIR: &str = "token-requests";
const WAITING: &str = "request";
const TAKEN: &str = "taken";
const ANSWERED: &str = "response";

/// One request and its response, as text.
#[derive(Debug)]
pub struct TokenRequest {
    dir: PathBuf,
    id: String,
}

impl TokenRequest {
    /// Leaves a request for the server. `id` must be unique and usable as a file name.
    ///
    /// # Errors
    /// Fails if the data directory is not writable.
    pub fn send(data_dir: &Path, id: String, text: &str) -> Result<Self, Error> {
        let request = Self { dir: data_dir.join(IDENTITY_DIR).join(DIR), id };
        files::write(&request.dir, &request.file(WAITING), text)?;
        Ok(request)
    }

    /// Takes a waiting request, if there is one, and returns it with its text.
    ///
    /// # Errors
    /// Fails if the request cannot be read.
    pub fn take(data_dir: &Path) -> Result<Option<(Self, String)>, Error> {
        let dir = data_dir.join(IDENTITY_DIR).join(DIR);
        let mut names = std::fs::read_dir(&dir).into_iter().flatten().flatten().map(|entry| entry.file_name());
        let id = names.find_map(|name| Some(name.to_str()?.strip_suffix(WAITING)?.strip_suffix('.')?.to_owned()));
        let Some(request) = id.map(|id| Self { dir, id }) else { return Ok(None) };
        Ok(request.claim()?.map(|text| (request, text)))
    }

    /// Withdraws the request. Returns false if the server has taken it.
    ///
    /// # Errors
    /// Fails if the data directory is not writable.
    pub fn withdraw(&self) -> Result<bool, Error> {
        Ok(self.claim()?.is_some())
    }

    /// Leaves the response for the command.
    ///
    /// # Errors
    /// Fails if the data directory is not writable.
    pub fn respond(&self, text: &str) -> Result<(), Error> {
        files::write(&self.dir, &self.file(ANSWERED), text)
    }

    /// Returns and removes the response, if it has arrived.
    ///
    /// # Errors
    /// Fails if the response cannot be read.
    pub fn take_response(&self) -> Result<Option<String>, Error> {
        self.consume(ANSWERED)
    }

    fn claim(&self) -> Result<Option<String>, Error> {
        if files::rename(&self.dir, &self.file(WAITING), &self.file(TAKEN))? { self.consume(TAKEN) } else { Ok(None) }
    }

    fn consume(&self, stage: &str) -> Result<Option<String>, Error> {
        let Some(text) = files::read(&self.dir, &self.file(stage))? else { return Ok(None) };
        files::remove(&self.dir, &self.file(stage))?;
        Ok(Some(text))
    }

    fn file(&self, stage: &str) -> String {
        format!("{}.{stage}", self.id)
    }
}
