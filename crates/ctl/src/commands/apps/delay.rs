//! `ekiden delay`: the launch backoff after failures.

pub(crate) mod reset;

use crate::client::session::Session;
use crate::error::Result;
use clap::Subcommand;

/// The subcommands of `ekiden delay`.
#[derive(Clone, Debug, Subcommand)]
pub enum Delay {
    /// Reset the backoff of an app or pod and retry its launches now
    Reset(reset::Reset),
}

impl Delay {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::Reset(it) => it.run(session).await,
        }
    }
}
