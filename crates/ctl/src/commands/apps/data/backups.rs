//! The status of scheduled backups, as `data list`, `status` and `cluster doctor` show it.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use std::time::Duration;
use wire::v3::{AppBackup, BackupList, BackupVerification, ContinuousBackup, Verification};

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
pub(crate) async fn fetch_list(session: &Session<'_>, path: &str) -> Result<BackupList> {
    let list = session.request_optional::<BackupList>(Request::get("/v3/backups").with("app", path)).await?;
    Ok(list.unwrap_or_default().0)
}

/// Returns the most serious problem of an app's backups.
pub(crate) fn problem(backup: &AppBackup) -> Option<Problem> {
    let problems = [missing_backup(backup), backup.verification.as_ref().and_then(unverified), on_node(backup)];
    problems.into_iter().flatten().min_by_key(|problem| !problem.is_severe)
}

/// Returns the problem of an app's continuous backup.
pub(crate) fn continuous_problem(backup: &ContinuousBackup) -> Option<Problem> {
    let (status, what) = match backup.status.as_str() {
        "failed" => (
            "backup-failed",
            format!("continuous backup failed, and {} of WAL wait", text::bytes(backup.backlog_bytes)),
        ),
        "unknown" => ("backup-unknown", "continuous backup status is unknown".to_owned()),
        _ => return None,
    };
    let (message, next) =
        (with_reason(&what, backup.reason.as_deref()), "ekiden cluster runbook EkidenWalArchiveFailing");
    Some(Problem { status, message, next, is_severe: backup.status == "failed" })
}

/// Returns each app's problems with scheduled and continuous backups.
pub(crate) fn problems(list: &BackupList) -> impl Iterator<Item = (&String, Problem)> {
    let scheduled = list.backups.iter().filter_map(|backup| Some((&backup.app, problem(backup)?)));
    scheduled.chain(list.continuous.iter().filter_map(|backup| Some((&backup.app, continuous_problem(backup)?))))
}

/// Describes an app's continuous backup in one line: `ok; archived until 12s ago`.
pub(crate) fn continuous_summary(backup: &ContinuousBackup, now_ms: u64) -> String {
    let status = with_reason(&backup.status, backup.reason.as_deref());
    let until = backup.until.as_ref().map(|until| format!("; archived until {} ago", text::age(now_ms, until)));
    format!("{status}{}", until.unwrap_or_default())
}

fn missing_backup(backup: &AppBackup) -> Option<Problem> {
    let (status, what) = match backup.status.as_str() {
        "failed" => ("backup-failed", "backup failed"),
        "late" => ("backup-late", "backup is late"),
        "unknown" => ("backup-unknown", "backup status is unknown"),
        _ => return None,
    };
    let next = "ekiden cluster runbook EkidenDataBackupFailing";
    let message = with_reason(what, backup.reason.as_deref());
    Some(Problem { status, message, next, is_severe: backup.status != "unknown" })
}

fn unverified(verification: &BackupVerification) -> Option<Problem> {
    let message = |what| with_reason(what, verification.reason.as_deref());
    match verification.status.as_str() {
        "failed" => Some(Problem {
            status: "backup-verification-failed",
            message: message("backup failed verification"),
            next: "ekiden cluster runbook EkidenDataBackupVerificationFailed",
            is_severe: true,
        }),
        "skipped" => Some(Problem {
            status: "backup-unverified",
            message: message("backup is not verified"),
            next: "ekiden cluster runbook EkidenDataBackupUnverified",
            is_severe: false,
        }),
        _ => None,
    }
}

fn on_node(backup: &AppBackup) -> Option<Problem> {
    let message = format!("backups are stored only on its own node, {}", backup.only_on_node.as_ref()?);
    let next = "ekiden cluster runbook EkidenDataBackupOnNode";
    Some(Problem { status: "backup-node-local", message, next, is_severe: false })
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
