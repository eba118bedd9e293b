//! `ekiden unlock`.

use super::lock;
use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use clap::Args;

/// Unlock an app, pod or group so that other users can change it.
#[derive(Clone, Debug, Args)]
pub struct Unlock {
    /// Locked app, pod or group, such as /staging
    #[arg(value_parser = text::id)]
    pub(crate) id: String,
    /// Break another user's lock, giving this reason
    #[arg(long = "break", value_name = "WHY", value_parser = text::reason)]
    broken: Option<String>,
}

impl Unlock {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let broken = self.broken.as_deref();
        lock::release(session, &self.id, "manual", |it| broken.into_iter().fold(it, |it, why| it.with("break", why)))
            .await
    }
}
