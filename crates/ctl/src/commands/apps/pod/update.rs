//! `ekiden pod update`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change::{self, UNCHANGED, Wait};
use crate::error::Result;
use crate::manifest::file::{self, Strictness};
use crate::text;
use clap::Args;
use wire::v2::Pod;

/// Replace a pod's definition from a file. Omitted fields revert to their defaults.
#[derive(Clone, Debug, Args)]
pub struct Update {
    /// The pod, such as /demo/web
    #[arg(value_parser = text::id)]
    id: String,
    /// The complete Marathon pod definition, in YAML or JSON [default: stdin]
    #[arg(short, long)]
    file: Option<String>,
    #[command(flatten)]
    care: Strictness,
    /// Override a running deployment
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    wait: Wait,
}

impl Update {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let source = file::changes(session, self.file.as_deref())?;
        let path = super::path(&self.id);
        let (before, _) = session.request::<Pod>(Request::get(&path)).await?;
        let request = self.care.apply_to(Request::put(path, source.body()).with_flag("force", self.force));
        let (pod, _) = session.request::<Pod>(request).await.map_err(|err| file::locate_errors(err, &[source]))?;
        let did = if pod.version == before.version { UNCHANGED } else { "updated" };
        let accepted = super::accepted(session, &pod.id, &pod.version, did);
        change::finish(session, vec![accepted], &self.wait).await
    }
}
