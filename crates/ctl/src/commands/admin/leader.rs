//! `ekiden cluster leader`.

mod show;
mod step_down;

use crate::client::session::Session;
use crate::error::Result;
use clap::Subcommand;

/// The subcommands of `ekiden cluster leader`.
#[derive(Clone, Debug, Subcommand)]
pub enum Leader {
    /// Show the current leader
    #[command(alias = "get")]
    Show(show::Show),
    /// Transfer leadership to another server
    #[command(aliases = ["abdicate", "delete", "stepdown"])]
    StepDown(step_down::StepDown),
}

impl Leader {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::Show(it) => it.run(session).await,
            Self::StepDown(it) => it.run(session).await,
        }
    }
}
