//! `ekiden preview down`.

use super::Which;
use crate::error::{Kind, Result};
use crate::session::Session;
use crate::verbs::change::{self, Wait};
use crate::verbs::env;
use crate::verbs::volume::notice;
use clap::Args;

/// End a preview: nothing of it is left. One that has ended by itself is no failure.
#[derive(Clone, Debug, Args)]
pub struct Down {
    #[command(flatten)]
    which: Which,
    #[command(flatten)]
    wait: Wait,
}

impl Down {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = self.which.path(session)?;
        notice::environment(session, &path).await;
        match env::end(session, &path, &self.wait).await {
            Err(err) if err.kind == Kind::NotFound => {
                session.note(&format!("{path}  is not there"));
                change::done(session, change::UNCHANGED)
            }
            ended => ended,
        }
    }
}
