//! `ekiden context use`.

use crate::client::contexts::Contexts;
use crate::client::session::Session;
use crate::error::Result;
use clap::Args;

/// Talk to this cluster from now on, where nothing else is said.
#[derive(Clone, Debug, Args)]
pub struct Use {
    /// Its name
    name: String,
}

impl Use {
    pub(crate) fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = session.contexts();
        let mut known = Contexts::read(&path)?;
        let url = known.get(&self.name)?.url.clone();
        known.current = Some(self.name.clone());
        known.write(&path)?;
        session.note(&format!("{} is {url}", self.name));
        session.warn_of_environment();
        Ok(())
    }
}
