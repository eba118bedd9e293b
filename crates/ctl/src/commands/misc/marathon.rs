//! `ekiden marathon`: accepts the command lines of `dcos marathon`.

use super::debug;
use crate::client::session::Session;
use crate::commands::admin::leader;
use crate::commands::apps::{app, delay, group, pod, task};
use crate::commands::deploying::deployment;
use crate::error::Result;
use clap::Subcommand;

/// The subcommands of `dcos marathon`. They also work without the prefix.
#[derive(Clone, Debug, Subcommand)]
pub enum Marathon {
    /// Manage apps
    #[command(subcommand)]
    App(app::App),
    /// Show why launches are waiting
    #[command(subcommand)]
    Debug(debug::Debug),
    /// Manage the launch backoff after failures
    #[command(subcommand)]
    Delay(delay::Delay),
    /// Manage deployments
    #[command(subcommand)]
    Deployment(deployment::Deployment),
    /// Manage groups
    #[command(subcommand)]
    Group(group::Group),
    /// Show or change the leader
    #[command(subcommand)]
    Leader(leader::Leader),
    /// Manage pods
    #[command(subcommand)]
    Pod(pod::Pod),
    /// Manage tasks
    #[command(subcommand)]
    Task(task::Task),
}

impl Marathon {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::App(it) => it.run(session).await,
            Self::Debug(it) => it.run(session).await,
            Self::Delay(it) => it.run(session).await,
            Self::Deployment(it) => it.run(session).await,
            Self::Group(it) => it.run(session).await,
            Self::Leader(it) => it.run(session).await,
            Self::Pod(it) => it.run(session).await,
            Self::Task(it) => it.run(session).await,
        }
    }
}
