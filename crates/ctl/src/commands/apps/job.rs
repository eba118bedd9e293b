//! `ekiden job`: apps that run to completion.

mod list;
mod show;

use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::{Cell, Tone};
use clap::Subcommand;
use wire::v3::JobRun;

/// The subcommands of `ekiden job`.
#[derive(Clone, Debug, Subcommand)]
pub enum Job {
    /// List jobs with their last and next run
    #[command(alias = "ls")]
    List(list::List),
    /// Show the runs of a job
    #[command(alias = "runs")]
    Show(show::Show),
}

impl Job {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::List(it) => it.run(session).await,
            Self::Show(it) => it.run(session).await,
        }
    }
}

/// Formats a run's result.
fn result(run: &JobRun) -> Cell {
    let (word, tone) = match run.result.as_deref() {
        None => ("running", Tone::Busy),
        Some("succeeded") => ("succeeded", Tone::Good),
        Some("failed") => ("failed", Tone::Bad),
        Some(other) => (other, Tone::Muted),
    };
    Cell::toned(word, tone)
}
