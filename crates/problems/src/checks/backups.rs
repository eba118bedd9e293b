//! Checks the scheduled and continuous backups of apps' data.

use super::{Input, count, with_reason};
use crate::{Action, Findings, Fix, Kind, Problem, Subject};
use cluster::State;
use cluster::backups::{self, Report, Status, verification};
use model::{App, AppSettings};

const ARCHIVER_AGE_S_MAX: u64 = 120;

/// The kinds that need a listing of the store.
const LISTED: [Kind; 5] = [
    Kind::BackupFailed,
    Kind::BackupLate,
    Kind::BackupVerificationFailed,
    Kind::BackupUnverified,
    Kind::BackupNodeLocal,
];

pub(super) fn check(input: Input<'_>, found: &mut Findings) {
    let Input { state, seen, .. } = input;
    for (app, report) in seen.backups.iter().filter_map(|(id, report)| Some((state.live_app(id)?, report))) {
        scheduled(state, app, report, found);
    }
    for app in state.apps().filter(|app| !app.removing && app.current.spec.has_continuous_backup()) {
        continuous(input, app, found);
    }
    for app in backups::unscheduled_apps(state) {
        let (id, label) = (&app.id, AppSettings::DECLARED.backup_schedule.label);
        let place = if app.current.spec.backing_service().is_some() { "its entry under `use`" } else { "the app" };
        let fix = Fix::manual(format!(
            "add `backup: {{ schedule: \"@daily\" }}` to {place} in its app file and deploy; without an app file, run \
             `ekiden app update {id} labels.{label}=@daily`"
        ));
        found.add(Problem::new(Kind::BackupMissing, id, format!("{id} has data and no backup schedule")).fix(fix));
    }
    if !seen.backups.is_empty() {
        found.summarize("data", format!("{} with a backup schedule, none overdue", count(seen.backups.len(), "app")));
    }
}

fn scheduled(state: &State, app: &App, report: &Report, found: &mut Findings) {
    let (id, reason) = (&app.id, report.reason.as_deref());
    match report.status {
        Status::Failed => found.add(failure(state, app, Kind::BackupFailed, "backup failed", reason)),
        Status::Late => found.add(failure(state, app, Kind::BackupLate, "backup is late", reason)),
        Status::Unknown => {
            found.add(failure(state, app, Kind::BackupUnknown, "backup status is unknown", reason));
            found.not_checked(&LISTED, id, with_reason(&format!("the backups of {id} are unknown"), reason));
        }
        Status::Ok | Status::Pending | Status::Paused | Status::Running => {}
    }
    let reason = report.verification.reason.as_deref();
    match report.verification.status {
        verification::Status::Failed => {
            found.add(problem(app, Kind::BackupVerificationFailed, "backup failed verification", reason));
        }
        verification::Status::Skipped => {
            found.add(failure(state, app, Kind::BackupUnverified, "backup is not verified", reason));
        }
        _ => {}
    }
    if let Some(node) = &report.only_on {
        let what = format!("backups are stored only on its own node, {node}");
        found.add(problem(app, Kind::BackupNodeLocal, &what, None));
    }
    if report.is_unprotected {
        let missing = Problem::new(Kind::BackupMissing, id, format!("{id} has data and no backup yet"));
        found.add(missing.fix(Fix::run(
            "this ends with its first scheduled backup; to protect the data until then, run",
            Action::TakeSnapshot(id.clone()),
        )));
    }
}

fn continuous(Input { state, seen, now }: Input<'_>, app: &App, found: &mut Findings) {
    let observed = seen.continuous_backups.as_ref().and_then(|all| all.fresh(now, ARCHIVER_AGE_S_MAX));
    let backup = observed.into_iter().flatten().find(|backup| backup.app == app.id.as_str());
    let reason = backup.and_then(|backup| backup.reason.as_deref());
    match backup.map(|backup| (backup.status.as_str(), backup.backlog_bytes)) {
        Some(("failed", backlog_bytes)) => {
            let what = format!("continuous backup failed, and {} MiB of WAL wait", backlog_bytes.div_ceil(1 << 20));
            found.add(failure(state, app, Kind::WalArchiveFailing, &what, reason));
        }
        Some(("unknown", _)) | None => {
            found.add(failure(state, app, Kind::BackupUnknown, "continuous backup status is unknown", reason));
            let unknown = format!("no agent has reported on the WAL archive of {}", app.id);
            found.not_checked(&[Kind::WalArchiveFailing], &app.id, unknown);
        }
        Some(_) => {}
    }
}

fn problem(app: &App, kind: Kind, what: &str, reason: Option<&str>) -> Problem {
    Problem::new(kind, &app.id, format!("{}: {}", app.id, with_reason(what, reason))).fix(Fix::runbook(kind))
}

/// Like [`problem`], for work that needs the app, its node and its store.
fn failure(state: &State, app: &App, kind: Kind, what: &str, reason: Option<&str>) -> Problem {
    let mut failure = problem(app, kind, what, reason);
    for node in backups::sources(state, app).iter().map(|source| source.node) {
        let causes = [Kind::DockerUnavailable, Kind::StoreReadOnly, Kind::StoreUnwritable];
        failure =
            causes.into_iter().fold(failure.caused_by_loss_of(node), |failure, cause| failure.caused_by(cause, node));
    }
    failure.caused_by(Kind::StoreUnwritable, Subject::Cluster).caused_by(Kind::AppDown, &app.id)
}
