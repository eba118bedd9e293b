//! `ekiden data snapshot`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::follow::operations;
use crate::text;
use clap::Args;
use std::time::Instant;
use wire::v3::{DataList, DataRequest, DataSnapshot};

/// The number of consecutive polls in which the snapshot's store may be unavailable.
const FAILED_POLLS_MAX: u32 = 5;

/// Take a snapshot of an app's data and print its name.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Snapshot {
    /// The app
    #[arg(value_parser = text::id)]
    pub(in crate::commands) app: String,
    /// The snapshot name [default: the app's ID]
    #[arg(long, value_name = "NAME", value_parser = text::id)]
    name: Option<String>,
    /// The instance to snapshot, as `ekiden task list` prints it; required if several have volumes
    #[arg(long, value_name = "TASK", value_parser = text::id)]
    instance: Option<String>,
    /// Keep this many manual snapshots with this name and remove older ones
    #[arg(long, value_name = "N", default_value_t = 5)]
    keep: u32,
    /// Do not wait until the snapshot is stored
    #[arg(long)]
    detach: bool,
}

const AFTER_HELP: &str = "\
If the app has a dump command (`data: { dump: \"pg_dump app\" }`), Ekiden runs it while the app keeps running. \
Otherwise it stores what has changed in its persistent volumes, and pauses the container for the last changes.

Any app in the same group as the snapshot's name, at any depth, can start from it. A name in the root group, such as \
`--name staging-db`, is available to all apps.";

impl Snapshot {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let body = DataRequest {
            app: text::app_id(&self.app),
            name: self.name.as_deref().map(text::app_id),
            instance: self.instance.clone(),
            keep: Some(self.keep),
        };
        let begun = Instant::now();
        let body = serde_json::to_string(&body).map_err(|err| Error::new(Kind::Unexpected, err.to_string()))?;
        let (mut it, mut value) = session.request::<DataSnapshot>(Request::post("/v3/data", body)).await?;
        if it.status == "making"
            && !self.detach
            && let Some(ended) = self.follow(session, &it).await?
        {
            (it, value) = ended;
        }
        if let Some(why) = &it.reason {
            let err = Error::new(Kind::Failed, format!("snapshot {} failed: {why}", it.id));
            return Err(if it.status == "failed" { err.hint("earlier snapshots are unchanged") } else { err });
        }
        if session.is_json() {
            return session.json(&value);
        }
        session.data(&format!("{}\n", text::line(&it.id)))?;
        if !self.detach {
            let (size, took) = (text::mebibytes(it.size.0), text::duration(begun.elapsed()));
            session.note(&format!("{size} of {}  {took}", it.app));
            super::list::note_if_archive(session, &it);
            if let Some(file) = &it.key_file {
                let key = if file == wire::v3::CLUSTER_KEY_SOURCE {
                    "the cluster's snapshot key".to_owned()
                } else {
                    format!("the key in {file} on the app's node; keep a copy of that file")
                };
                session.note(&format!("added {} to the store, encrypted with {key}", text::mebibytes(it.kept_size.0)));
            }
        }
        Ok(())
    }

    /// Waits for the snapshot, and returns its entry in the list.
    async fn follow(
        &self,
        session: &mut Session<'_>,
        started: &DataSnapshot,
    ) -> Result<Option<(DataSnapshot, serde_json::Value)>> {
        let (id, mut failed_polls) = (&started.id, 0);
        operations::until_ended(session, started.operation.as_deref(), None, async |session, ended| {
            if let Some(why) = ended.and_then(|ended| ended.detail) {
                return Err(Error::new(Kind::Failed, format!("snapshot {id} failed: {why}"))
                    .hint("earlier snapshots are unchanged"));
            }
            let (list, all) = session.request::<DataList>(Request::get("/v3/data").with("name", &started.name)).await?;
            let Some((index, listed)) = list.snapshots.iter().enumerate().find(|(_, listed)| listed.id == *id) else {
                let Some(store) = list.unreachable.iter().find(|store| started.nodes.contains(&store.node)) else {
                    let err = Error::new(Kind::Failed, format!("snapshot {id} was interrupted"));
                    return Err(err.hint("its agent may have restarted; take another snapshot"));
                };
                failed_polls += 1;
                let message = format!("cannot confirm snapshot {id} on node {}: {}", store.node, store.reason);
                let kind = if failed_polls < FAILED_POLLS_MAX { Kind::Temporary } else { Kind::Failed };
                return Err(Error::new(kind, message).hint("`ekiden data list` shows whether it was stored"));
            };
            failed_polls = 0;
            let is_beside = |other: &&DataSnapshot| {
                other.status == "kept" && !other.scheduled && !other.other_cluster && other.nodes == listed.nodes
            };
            let n_kept = list.snapshots.iter().filter(is_beside).count();
            if listed.status == "kept" && n_kept > self.keep as usize {
                session.note(&format!(
                    "warning: {n_kept} snapshots of {} remain; the older ones are verified, are of an earlier volume \
                     or release, or could not be removed (see the server's log)",
                    listed.name
                ));
            }
            Ok((listed.status != "making").then(|| (listed.clone(), all["snapshots"][index].clone())))
        })
        .await
    }
}
