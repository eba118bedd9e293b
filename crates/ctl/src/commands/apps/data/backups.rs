//! The status of scheduled backups, as `data list` and `status` show it.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use std::time::Duration;
use wire::v3::{AppBackup, BackupList, ContinuousBackup, Verification};

/// Returns the backup status of the apps at or under `path`. Older servers have none.
pub(crate) async fn fetch_list(session: &Session<'_>, path: &str) -> Result<BackupList> {
    let list = session.request_optional::<BackupList>(Request::get("/v3/backups").with("app", path)).await?;
    Ok(list.unwrap_or_default().0)
}

/// Describes an app's continuous backup in one line: `ok; archived until 12s ago`.
pub(crate) fn continuous_summary(backup: &ContinuousBackup, now_ms: u64) -> String {
    let status = with_reason(&backup.status, backup.reason.as_deref());
    let until = backup.until.as_ref().map(|until| format!("; archived until {} ago", text::age(now_ms, until)));
    format!("{status}{}", until.unwrap_or_default())
}

fn with_reason(what: &str, reason: Option<&str>) -> String {
    reason.map_or_else(|| what.to_owned(), |reason| format!("{what}: {reason}"))
}

/// Describes a verification: `passed in 4.2 s, 3h ago`.
pub(super) fn describe(verification: &Verification, now_ms: u64) -> String {
    let (status, age) = (&verification.status, text::age(now_ms, &verification.started));
    let took = text::duration(Duration::from_millis(verification.duration_ms));
    let what = match status.as_str() {
        "running" => format!("running for {age}"),
        "skipped" => format!("skipped {age} ago"),
        _ => format!("{status} in {took}, {age} ago"),
    };
    with_reason(&what, verification.reason.as_deref())
}

/// Describes an app's backups in one line: `ok; last 3h ago; next at 2026-12-25T03:30:00.000Z`.
pub(crate) fn summary(backup: &AppBackup, now_ms: u64) -> String {
    let status = with_reason(&backup.status, backup.reason.as_deref());
    let verification = backup.verification.as_ref().map(|it| match &it.last {
        Some(last) if last.status == it.status => format!("verification {}", describe(last, now_ms)),
        _ => format!("verification {}", with_reason(&it.status, it.reason.as_deref())),
    });
    let last = backup.last_taken.as_ref().map(|it| format!("last {} ago", text::age(now_ms, it)));
    let next = backup.next.as_ref().map(|it| format!("next at {it}"));
    let place = backup.only_on_node.as_ref().map(|it| format!("stored only on its own node, {it}"));
    [Some(status), last, next, verification, place].into_iter().flatten().collect::<Vec<_>>().join("; ")
}
