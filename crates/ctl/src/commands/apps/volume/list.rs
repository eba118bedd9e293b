//! `ekiden volume list`.

use super::short;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::{Cell, Table};
use crate::text;
use clap::Args;
use wire::v3::{StoredVolume, VolumeList};

/// List persistent volumes, including unused and retained ones.
#[derive(Clone, Debug, Args)]
pub struct List {
    /// Show only the volumes of this app or group, such as /shop/db
    #[arg(value_name = "APP", value_parser = text::id)]
    pub(in crate::commands) app: Option<String>,
    /// Show only the volumes on this node
    #[arg(long, value_name = "NODE")]
    node: Option<String>,
}

impl List {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let mut request = Request::get("/v3/volumes");
        if let Some(app) = &self.app {
            request = request.with("app", text::app_id(app));
        }
        if let Some(node) = &self.node {
            request = request.with("node", node);
        }
        let (list, value) = session.request::<VolumeList>(request).await?;
        if session.is_json() {
            return session.json(&value["volumes"]);
        }
        let table = table(session, &list.volumes);
        session.table(&table, "No volumes found.")
    }
}

/// The table of `volume list` and `app show`.
pub(crate) fn table(session: &Session<'_>, volumes: &[StoredVolume]) -> Table {
    let mut table = Table::new(&["VOLUME", "APP", "NODE", "PATH", "SIZE", "STATUS", "INSTANCE", "EXPIRES", "USED"]);
    let id = |id: &str| Cell::from(if session.is_wide() { id } else { short(id) });
    for it in volumes {
        let expires = it.expires_at.as_deref().map_or_else(|| "-".to_owned(), |it| session.format_time(it));
        table.row(vec![
            id(&it.id),
            (&it.app).into(),
            (&it.node).into(),
            it.paths.join(",").into(),
            text::mebibytes(it.size.0).into(),
            status(it).into(),
            id(it.instance.as_deref().unwrap_or("-")),
            expires.into(),
            it.used_bytes.map_or_else(|| "-".to_owned(), text::bytes).into(),
        ]);
    }
    table
}

fn status(volume: &StoredVolume) -> String {
    let status = &volume.status;
    match (&volume.fault, &volume.moving_to, &volume.reason) {
        (Some(fault), ..) if status == "in-use" => fault.clone(),
        (None, Some(node), _) => format!("{status} (moving to {node})"),
        (Some(fault), _, Some(reason)) => format!("{status} ({reason}, {fault})"),
        (Some(detail), _, None) | (None, None, Some(detail)) => format!("{status} ({detail})"),
        (None, None, None) => status.clone(),
    }
}
