//! `ekiden perf`: whether a build got slower.
//!
//! What the figures say is decided in the crate `perf`; here they are measured, by running commands, or an app's copies on a
//! cluster.

mod blocks;
mod calibrate;
mod command;
mod compare;
mod gate;
mod run;
mod told;

use crate::client::session::Session;
use crate::error::Result;
use clap::Subcommand;

/// Whether a build got slower than the one before.
#[derive(Clone, Debug, Subcommand)]
pub enum Perf {
    /// Run two builds in turn, and say whether the second is worse
    Compare(compare::Compare),
    /// Run two images of an app on the cluster in turn, under the same load, and say whether the second is worse
    Run(run::Run),
    /// Say which change can be seen on this machine, by running one build against itself
    Calibrate(calibrate::Calibrate),
}

impl Perf {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::Compare(it) => it.run(session).await,
            Self::Run(it) => it.run(session).await,
            Self::Calibrate(it) => it.run(session).await,
        }
    }
}
