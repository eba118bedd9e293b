//! `ekiden snapshot save`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::text;
use clap::Args;
use control::snapshot;

/// Write all that the cluster knows to a file, with everything that was acknowledged before. The cluster goes on meanwhile.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Save {
    /// Where to; `-` is stdout
    #[arg(value_name = "FILE")]
    file: String,
}

const AFTER_HELP: &str = "\
The cluster's keys are not in it. Keep a copy of them in another place than the snapshots, made on the machine of any member:
  tar -C /var/lib/ekiden/server -cf ekiden-keys.tar secret-keys identity/authority.pem
Make that copy again after `ekiden server rekey` and `ekiden server ca rotate`.

`ekiden server restore FILE` brings the cluster back.";

impl Save {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let bytes = session.download(&Request::get("/v3/snapshot")).await?;
        let read = snapshot::read(&bytes);
        let saved = read.map_err(|err| Error::new(Kind::Unexpected, format!("what came is no snapshot: {err}")))?;
        if self.file == "-" {
            return session.raw(&bytes).map_err(|it| it.fail_on_closed_pipe("the snapshot is incomplete"));
        }
        let file = session.path(&self.file);
        snapshot::keep(&file, &bytes)
            .map_err(|err| Error::new(Kind::Unexpected, format!("cannot write {}: {err}", file.display())))?;
        let content = saved.content();
        session.note(&format!(
            "{} has cluster `{}` up to entry {}: {}, {}",
            self.file,
            content.head.cluster,
            content.head.index,
            text::count(content.apps.len(), "app"),
            text::count(content.n_instances, "instance")
        ));
        // What it is worth little without.
        AFTER_HELP.lines().take_while(|it| !it.is_empty()).for_each(|it| session.note(it));
        Ok(())
    }
}
