//! Renders data snapshots.

use cluster::backups::Report;
use cluster::{App, AppId, ArchiverStatus, ClusterId, DataSnapshot, RecoveryWindow, SnapshotName, Verification};
use model::SnapshotFormat;
use model::protocol::DataState;
use wire::render::mib;
use wire::v3;

/// Renders a snapshot stored on these nodes of `cluster`.
pub fn data(it: &DataSnapshot, state: DataState, nodes: Vec<String>, cluster: ClusterId) -> v3::DataSnapshot {
    // A snapshot whose description is unreadable has no size, and nothing is known about its format.
    let is_described = state == DataState::Kept || matches!(state, DataState::Broken(_)) && it.bytes > 0;
    let (format, archive_reason) = match &it.format {
        SnapshotFormat::Restic(_) => ("incremental", None),
        SnapshotFormat::Fallback { reason } => ("archive", Some(reason.as_str())),
        SnapshotFormat::Compressed if it.volumes.is_empty() => ("dump", None),
        SnapshotFormat::Compressed => ("archive", Some("it was taken before the cluster and the agent were upgraded")),
    };
    let (status, reason) = match state {
        DataState::Kept => ("kept", None),
        DataState::Making => ("making", None),
        DataState::Failed(reason) => ("failed", Some(reason)),
        DataState::Broken(reason) => ("broken", Some(reason)),
    };
    v3::DataSnapshot {
        id: it.id().to_string(),
        name: it.name.to_string(),
        taken: it.taken.to_string(),
        app: it.app.to_string(),
        volumes: it.volumes.clone(),
        source_volume: it.origin.volume.map(|volume| volume.to_string()),
        size: mib(it.bytes),
        kept_size: mib(it.kept_bytes),
        format: is_described.then(|| format.to_owned()),
        archive_reason: archive_reason.filter(|_| is_described).map(str::to_owned),
        key_file: it.restic().map(|stored| stored.key_file.clone()),
        status: status.to_owned(),
        reason,
        nodes,
        scheduled: it.origin.scheduled,
        operation: None,
        other_cluster: it.origin.cluster.is_some_and(|it| it != cluster),
        verification: it.latest_verification().map(|latest| verification(&it.id(), latest)),
    }
}

/// Renders a verification of a snapshot.
pub fn verification(snapshot: &SnapshotName, it: &Verification) -> v3::Verification {
    v3::Verification {
        snapshot: snapshot.to_string(),
        status: it.outcome.name().to_owned(),
        reason: it.outcome.reason().map(str::to_owned),
        started: it.started.to_string(),
        duration_ms: it.duration_ms,
        node: it.node.to_string(),
        operation: None,
    }
}

/// Renders an app that has data and no backup.
pub fn unprotected(app: &App) -> v3::UnprotectedApp {
    let spec = &app.current.spec;
    v3::UnprotectedApp {
        app: app.id.to_string(),
        scheduled: spec.policy.settings.backup_schedule.is_set(),
        service: spec.backing_service().is_some(),
    }
}

/// Renders the status of an app's scheduled backups.
pub fn backup(app: &App, report: &Report) -> v3::AppBackup {
    let settings = &app.current.spec.policy.settings;
    v3::AppBackup {
        app: app.id.to_string(),
        schedule: settings.backup_schedule.text().unwrap_or_default().to_owned(),
        zone: model::settings::SettingValue::format(&settings.backup_zone()),
        keep: report.keep,
        status: report.status.name().to_owned(),
        reason: report.reason.clone(),
        last: report.last.as_ref().map(|it| it.id().to_string()),
        last_taken: report.last.as_ref().map(|it| it.taken.to_string()),
        next: report.next.map(|it| it.to_string()),
        only_on_node: report.only_on.as_ref().map(ToString::to_string),
        verification: Some(v3::BackupVerification {
            status: report.verification.status.name().to_owned(),
            reason: report.verification.reason.clone(),
            last: report.verification.last.as_ref().map(|last| verification(&last.snapshot, &last.verification)),
        }),
    }
}

/// Renders a recovery window in the stores of these nodes of `cluster`.
pub fn recovery_window(window: &RecoveryWindow, nodes: Vec<String>, cluster: ClusterId) -> v3::RecoveryWindow {
    v3::RecoveryWindow {
        app: window.app.to_string(),
        source: window.source().to_string(),
        from: window.from.to_string(),
        until: window.until.to_string(),
        nodes,
        other_cluster: window.cluster != cluster,
    }
}

/// Renders the status of an app's continuous backup from what the agents of its instances report.
pub fn continuous_backup(app: &AppId, instances: &[&ArchiverStatus], is_running: bool) -> v3::ContinuousBackup {
    let until = instances.iter().filter_map(|instance| instance.until).max();
    let (status, reason) = match instances.iter().find_map(|instance| instance.error.clone()) {
        Some(error) => ("failed", Some(error)),
        None if !is_running => ("paused", None),
        None if instances.is_empty() => {
            ("unknown", Some("its agent is not connected, or is too old to archive WAL".to_owned()))
        }
        None if until.is_none() => ("pending", None),
        None => ("ok", None),
    };
    v3::ContinuousBackup {
        app: app.to_string(),
        status: status.to_owned(),
        reason,
        until: until.map(|time| time.to_string()),
        backlog_bytes: instances.iter().map(|instance| instance.backlog_bytes).max().unwrap_or_default(),
    }
}
