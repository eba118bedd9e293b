//! `ekiden preview extend`.

use super::PreviewSelector;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change;
use crate::commands::delivery::env;
use crate::error::Result;
use clap::Args;
use wire::v3::{Environment, EnvironmentRequest};

/// Extend a preview's lifetime.
#[derive(Clone, Debug, Args)]
pub struct Extend {
    #[command(flatten)]
    which: PreviewSelector,
    /// The new lifetime, counted from now
    #[arg(long, value_name = "TIME", default_value = "72h")]
    ttl: String,
}

impl Extend {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = self.which.path(session).await?;
        // Check that it exists, because the PUT would create it.
        let request = Request::get(env::url(&path));
        session.request::<Environment>(request.clone()).await?;
        let body = EnvironmentRequest { ttl: Some(self.ttl.clone()), ..EnvironmentRequest::default() };
        env::put(session, &path, &body).await?;
        let until = session.request::<Environment>(request).await?.0.until.unwrap_or_default();
        session.note(&format!("{path}  expires at {until}"));
        change::done(session, "extended")
    }
}
