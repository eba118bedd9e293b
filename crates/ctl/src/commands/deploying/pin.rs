//! `ekiden pin`.

use super::lock::{self, LockOptions};
use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use clap::Args;

/// Pin an app or pod to its current definition. Changes are rejected until it is unpinned.
#[derive(Clone, Debug, Args)]
pub struct Pin {
    /// The app or pod, such as /demo/web
    #[arg(value_parser = text::id)]
    pub(crate) id: String,
    #[command(flatten)]
    terms: LockOptions,
}

impl Pin {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        lock::acquire(session, &self.id, "pin", &self.terms).await
    }
}
