//! `ekiden app reset-backoff`, also available as `ekiden delay reset`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change;
use crate::error::{Kind, Result};
use crate::text;
use clap::Args;

/// Reset the backoff of an app or pod and retry its launches now.
#[derive(Clone, Debug, Args)]
pub struct Reset {
    /// The app or pod, such as /demo/web
    #[arg(value_parser = text::id)]
    pub(in crate::commands) id: String,
}

impl Reset {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let id = text::app_id(&self.id);
        let reported = session.request_empty(Request::delete(format!("/v2/queue{id}/delay"))).await;
        reported.map_err(|err| match err.kind {
            Kind::NotFound => {
                err.hint("only apps and pods that are missing instances have a backoff; list them with `ekiden queue`")
            }
            _ => err,
        })?;
        session.note(&format!("reset the backoff of {id}"));
        change::done(session, "reset")
    }
}
