//! `ekiden app reset-backoff`, also available as `ekiden delay reset`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Kind, Result};
use crate::text;
use crate::verbs::change;
use clap::Args;

/// Reset the backoff of an app or pod and retry its launches now.
#[derive(Clone, Debug, Args)]
pub struct Reset {
    /// The app or pod, such as /demo/web
    #[arg(value_parser = text::id)]
    pub(in crate::verbs) id: String,
}

impl Reset {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let id = text::app_id(&self.id);
        let told = session.tell_empty(Request::delete(format!("/v2/queue{id}/delay"))).await;
        told.map_err(|err| match err.kind {
            Kind::NotFound => {
                err.hint("only apps and pods that are missing instances have a backoff; list them with `ekiden queue`")
            }
            _ => err,
        })?;
        session.note(&format!("reset the backoff of {id}"));
        change::done(session, "reset")
    }
}
