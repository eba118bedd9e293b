//! `ekiden perf`: detects performance regressions.
//!
//! This module takes the measurements, by running commands or copies of an app. The `perf` crate analyzes them.

mod blocks;
mod calibrate;
mod command;
mod compare;
mod gate;
mod output;
mod run;

use crate::client::session::Session;
use crate::error::Result;
use clap::Subcommand;

/// Detect performance regressions between builds.
#[derive(Clone, Debug, Subcommand)]
pub enum Perf {
    /// Compare two builds by running their commands alternately
    Compare(compare::Compare),
    /// Compare two images of an app on the cluster under the same load
    Run(run::Run),
    /// Measure this host's noise by comparing a build with itself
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
