//! `ekiden cluster snapshot save`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::text;
use clap::Args;
use snapshot_file::SnapshotError;

/// Save the cluster state to a file, including all acknowledged writes. The cluster keeps running.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Save {
    /// The file to write; `-` writes to stdout
    #[arg(value_name = "FILE")]
    file: String,
}

const AFTER_HELP: &str = "\
The snapshot does not contain the cluster's keys. Back them up on any server and store them separately:
  tar -C /var/lib/ekiden/server -cf ekiden-keys.tar secret-keys identity/authority.pem
Back up the keys again after `ekiden server rekey` and `ekiden server ca rotate`.

To restore the cluster, run `ekiden server restore FILE`.";

impl Save {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let bytes = session.download(&Request::get("/v3/snapshot")).await?;
        let content = match snapshot_file::summarize(&bytes) {
            Ok(content) => format!(
                "cluster `{}` up to entry {}: {}, {}",
                content.head.cluster,
                content.head.index,
                text::count(content.apps.len(), "app"),
                text::count(content.n_instances, "instance")
            ),
            // The checksum has matched, and saving needs no more.
            Err(SnapshotError::FormatVersion { version, .. }) => {
                format!("the cluster; restoring it needs Ekiden {version} or later")
            }
            Err(err) => {
                return Err(Error::new(Kind::Unexpected, format!("the server sent an invalid snapshot: {err}")));
            }
        };
        if self.file == "-" {
            return session.raw(&bytes).map_err(|it| it.fail_on_closed_pipe("the snapshot is incomplete"));
        }
        let file = session.path(&self.file);
        snapshot_file::write_atomically(&file, &bytes)
            .map_err(|err| Error::new(Kind::Unexpected, format!("cannot write {}: {err}", file.display())))?;
        session.note(&format!("{}: saved {content}", self.file));
        // Remind the user to back up the keys, which a restore needs.
        AFTER_HELP.lines().take_while(|it| !it.is_empty()).for_each(|it| session.note(it));
        Ok(())
    }
}
