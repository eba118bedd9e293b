//! `ekiden job`: apps that run to their ends.

mod list;
mod show;

use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::{Cell, Tone};
use clap::Subcommand;
use wire::v3::JobRun;

/// What is to be done with jobs.
#[derive(Clone, Debug, Subcommand)]
pub enum Job {
    /// List jobs: how each ran last, and when it runs next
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

/// How a run ended, or that it has not.
fn result(run: &JobRun) -> Cell {
    let (word, tone) = match run.result.as_deref() {
        None => ("running", Tone::Busy),
        Some("succeeded") => ("succeeded", Tone::Good),
        Some("failed") => ("failed", Tone::Bad),
        Some(other) => (other, Tone::Muted),
    };
    Cell::toned(word, tone)
}
