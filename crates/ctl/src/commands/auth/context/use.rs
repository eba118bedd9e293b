//! `ekiden context use`.

use crate::client::contexts::Contexts;
use crate::client::session::Session;
use crate::error::Result;
use clap::Args;

/// Set the current context, which commands use by default.
#[derive(Clone, Debug, Args)]
pub struct Use {
    /// The context name
    name: String,
}

impl Use {
    pub(crate) fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = session.contexts();
        let mut known = Contexts::read(&path)?;
        let url = known.get(&self.name)?.url.clone();
        known.current = Some(self.name.clone());
        known.write(&path)?;
        session.note(&format!("switched to context {} ({url})", self.name));
        session.warn_if_context_overridden();
        Ok(())
    }
}
