//! `ekiden unlock`.

use super::lock;
use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use clap::Args;

/// Let others change an app, a pod or a group again.
#[derive(Clone, Debug, Args)]
pub struct Unlock {
    /// What is locked, such as /staging
    #[arg(value_parser = text::id)]
    pub(crate) id: String,
    /// Break the lock of somebody else, and say why
    #[arg(long = "break", value_name = "WHY", value_parser = text::reason)]
    broken: Option<String>,
}

impl Unlock {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let broken = self.broken.as_deref();
        lock::end(session, &self.id, "manual", |it| broken.into_iter().fold(it, |it, why| it.with("break", why))).await
    }
}
