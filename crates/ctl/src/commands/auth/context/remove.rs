//! `ekiden context remove`.

use crate::client::contexts::Contexts;
use crate::client::session::Session;
use crate::error::Result;
use clap::Args;

/// Remove a context. The cluster is not affected.
#[derive(Clone, Debug, Args)]
pub struct Remove {
    /// The context name
    name: String,
}

impl Remove {
    pub(crate) fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = session.contexts();
        let mut known = Contexts::read(&path)?;
        known.get(&self.name)?;
        known.contexts.remove(&self.name);
        if known.current.as_ref() == Some(&self.name) {
            known.current = None;
        }
        known.write(&path)
    }
}
