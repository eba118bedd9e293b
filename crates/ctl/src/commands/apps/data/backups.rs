//! The status of scheduled backups, as `data list`, `status` and `cluster doctor` show it.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::text;
use wire::v3::{AppBackup, BackupList};

/// Something wrong with an app's backups.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Problem {
    /// A status for scripts, such as `backup-failed`.
    pub(crate) status: &'static str,
    pub(crate) message: String,
    /// The command that explains how to fix it.
    pub(crate) next: &'static str,
    /// Backups are missing, as opposed to being at risk.
    pub(crate) is_severe: bool,
}

/// Returns the backup status of the apps at or under `path`. Older servers have none.
pub(crate) async fn fetch(session: &Session<'_>, path: &str) -> Vec<AppBackup> {
    let list = session.request::<BackupList>(Request::get("/v3/backups").with("app", path)).await;
    list.map(|it| it.0.backups).unwrap_or_default()
}

/// Returns the most serious problem of an app's backups.
pub(crate) fn problem(backup: &AppBackup) -> Option<Problem> {
    let (status, what) = match backup.status.as_str() {
        "failed" => ("backup-failed", "backup failed"),
        "late" => ("backup-late", "backup is late"),
        "unknown" => ("backup-unknown", "backup status is unknown"),
        _ => {
            let message = format!("backups are stored only on its own node, {}", backup.only_on_node.as_ref()?);
            let next = "ekiden cluster runbook EkidenDataBackupOnNode";
            return Some(Problem { status: "backup-node-local", message, next, is_severe: false });
        }
    };
    let message = backup.reason.as_ref().map_or_else(|| what.to_owned(), |why| format!("{what}: {why}"));
    let next = "ekiden cluster runbook EkidenDataBackupFailing";
    Some(Problem { status, message, next, is_severe: backup.status != "unknown" })
}

/// Describes an app's backups in one line: `ok; last 3h ago; next at 2026-12-25T03:30:00.000Z`.
pub(crate) fn summary(backup: &AppBackup, now_ms: u64) -> String {
    let status =
        backup.reason.as_ref().map_or_else(|| backup.status.clone(), |why| format!("{}: {why}", backup.status));
    let last = backup.last_taken.as_ref().map(|it| format!("last {} ago", text::age(now_ms, it)));
    let next = backup.next.as_ref().map(|it| format!("next at {it}"));
    let place = backup.only_on_node.as_ref().map(|it| format!("stored only on its own node, {it}"));
    [Some(status), last, next, place].into_iter().flatten().collect::<Vec<_>>().join("; ")
}
