//! `ekiden unpin`.

use super::lock;
use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use clap::Args;

/// Unpin an app, pod or group so that its definitions can change again.
#[derive(Clone, Debug, Args)]
pub struct Unpin {
    /// App, pod or group, such as /shop/web or /shop
    #[arg(value_parser = text::id)]
    pub(crate) id: String,
}

impl Unpin {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        lock::release(session, &self.id, "pin", |it| it).await
    }
}
