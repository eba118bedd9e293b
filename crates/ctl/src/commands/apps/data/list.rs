//! `ekiden data list`.

use super::backups;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::volume;
use crate::commands::inspect::problem::report;
use crate::error::{Error, Kind, Result};
use crate::output::table::Cell;
use crate::text;
use clap::Args;
use std::collections::BTreeSet;
use wire::v3::{DataList, DataSnapshot, RecoveryWindow};

/// List data snapshots, newest first.
#[derive(Clone, Debug, Args)]
pub struct List {
    /// List only snapshots with this name, such as /staging-db
    #[arg(value_parser = text::id)]
    name: Option<String>,
}

impl List {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let request = Request::get("/v3/data");
        let request = match &self.name {
            Some(name) => request.with("name", text::app_id(name)),
            None => request,
        };
        let (list, value) = session.request::<DataList>(request).await?;
        if list.snapshots.is_empty() && list.windows.is_empty() {
            require_complete(&list)?;
        }
        let row = |session: &Session<'_>, it: &DataSnapshot| -> Vec<Cell> {
            let status = it.reason.as_ref().map_or(it.status.clone(), |why| format!("{}: {why}", it.status));
            vec![
                (&it.id).into(),
                (&it.app).into(),
                session.age(&it.taken).into(),
                text::mebibytes(it.size.0).into(),
                status.into(),
                it.nodes.join(", ").into(),
                origin(it).into(),
                it.source_volume.as_deref().map_or("-", volume::short).into(),
                it.verification.as_ref().map_or("-".to_owned(), |it| backups::describe(it, session.now_ms())).into(),
                it.format.as_deref().unwrap_or("-").into(),
            ]
        };
        let columns =
            ["SNAPSHOT", "APP|OF", "AGE", "SIZE", "STATUS", "NODES|ON", "ORIGIN", "VOLUME", "VERIFICATION", "FORMAT"];
        let rows = (&columns[..], row);
        let nothing = "No snapshots. Take one with `ekiden data snapshot APP`.";
        session.list((&list.snapshots, &value["snapshots"]), |_| true, rows, nothing)?;
        let mut apps = BTreeSet::new();
        for newest in list.snapshots.iter().filter(|snapshot| snapshot.format.is_some() && apps.insert(&snapshot.app)) {
            note_if_archive(session, newest);
        }
        for window in &list.windows {
            session.note(&describe_window(window));
        }
        let path = self.name.as_deref().map_or_else(|| "/".to_owned(), text::app_id);
        let status = backups::fetch_list(session, &path).await;
        let status = session.checked("the scheduled backups", status).unwrap_or_default();
        for backup in &status.continuous {
            let summary = backups::continuous_summary(backup, session.now_ms());
            session.note(&format!("continuous backup of {}: {summary}", backup.app));
        }
        for backup in &status.backups {
            session.note(&format!("backups of {}: {}", backup.app, backups::summary(backup, session.now_ms())));
        }
        let problems = report::fetch_optional(session, &path, false).await;
        let problems = session.checked("the backups for problems", problems).flatten().unwrap_or_default();
        for problem in problems.all().filter(|problem| problem.check == "data" && problem.needs_attention()) {
            session.note(&format!("warning: {}; {}", problem.message, report::fixes(problem)));
        }
        require_complete(&list)
    }
}

/// Explains why a snapshot of volumes is not incremental.
pub(super) fn note_if_archive(session: &mut Session<'_>, snapshot: &DataSnapshot) {
    if let Some(reason) = &snapshot.archive_reason {
        session.note(&format!(
            "{} is a full archive, encrypted only if the cluster has a recovery key, because {reason}",
            snapshot.id
        ));
    }
}

fn describe_window(window: &RecoveryWindow) -> String {
    let RecoveryWindow { app, source, from, until, .. } = window;
    let cluster = if window.other_cluster { ", other cluster" } else { "" };
    format!("{app} can be restored to any time from {from} to {until} (source {source}{cluster})")
}

const fn origin(snapshot: &DataSnapshot) -> &'static str {
    match (snapshot.scheduled, snapshot.other_cluster) {
        (true, false) => "scheduled",
        (true, true) => "scheduled, other cluster",
        (false, false) => "manual",
        (false, true) => "manual, other cluster",
    }
}

/// Returns an error if the store of any node could not be listed.
pub(super) fn require_complete(list: &DataList) -> Result<()> {
    let Some(first) = list.unreachable.first() else { return Ok(()) };
    let others = match list.unreachable.len() - 1 {
        0 => String::new(),
        n => format!(" and {}", text::count(n, "other node")),
    };
    let message = format!("cannot list the snapshots on node {}{others}: {}", first.node, first.reason);
    Err(Error::new(Kind::Temporary, message)
        .hint("check the node's agent, and its store with `ekiden cluster settings show`"))
}
