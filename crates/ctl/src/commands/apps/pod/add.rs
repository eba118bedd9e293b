//! `ekiden pod add`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change::{self, Wait};
use crate::error::Result;
use crate::manifest::file::{self, Strictness};
use clap::Args;
use wire::v2::Pod;

/// Create a pod from a file. Fails if the pod already exists.
#[derive(Clone, Debug, Args)]
pub struct Add {
    /// A Marathon pod definition, in YAML or JSON; `-` reads stdin
    #[arg(default_value = "-")]
    file: String,
    #[command(flatten)]
    care: Strictness,
    #[command(flatten)]
    wait: Wait,
}

impl Add {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let source = file::object(session, &self.file)?;
        let posted = session.request::<Pod>(self.care.apply_to(Request::post("/v2/pods", source.body()))).await;
        let (pod, _) = posted.map_err(|err| file::locate_errors(err, &[source]))?;
        let accepted = super::accepted(session, &pod.id, &pod.version, "created");
        change::finish(session, vec![accepted], &self.wait).await
    }
}
