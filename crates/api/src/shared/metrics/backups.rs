//! Metrics for the scheduled backups of apps' data. Only the leader exports them.

use cluster::App;
use cluster::backups::Report;
use prometheus::{GaugeVec, Opts};

/// Returns the gauges of the apps that have a backup schedule.
pub(crate) fn gauges(reports: &[(&App, Report)]) -> prometheus::Result<Vec<GaugeVec>> {
    let gauge = |name: &str, help: &str, labels: &[&str]| GaugeVec::new(Opts::new(name, help), labels);
    let help = "1 for the status of an app's scheduled backups. Other statuses are absent. Exported by the leader.";
    let status = gauge("ekiden_app_backup_status", help, &["app", "status"])?;
    let help = "Time of an app's newest scheduled backup, in seconds since the Unix epoch. Exported by the leader.";
    let last = gauge("ekiden_app_backup_last_success_seconds", help, &["app"])?;
    let help = "1 if an app's newest scheduled backup is stored only on the app's node. Exported by the leader.";
    let local = gauge("ekiden_app_backup_node_local", help, &["app"])?;
    let help = "1 for the status of the verification of an app's backups. Exported by the leader.";
    let verification = gauge("ekiden_app_backup_verification_status", help, &["app", "status"])?;
    let help = "Start of the last verification with a result, in seconds since the Unix epoch. Exported by the leader.";
    let started = gauge("ekiden_app_backup_verification_timestamp_seconds", help, &["app"])?;
    let help = "Time that the last verification of an app's backups took. Exported by the leader.";
    let duration = gauge("ekiden_app_backup_verification_duration_seconds", help, &["app"])?;
    for (app, report) in reports {
        let app = app.id.as_str();
        verification.with_label_values(&[app, report.verification.status.name()]).set(1.0);
        if let Some(result) = &report.verification.last {
            started.with_label_values(&[app]).set((result.verification.started.0 / 1000) as f64);
            duration.with_label_values(&[app]).set(result.verification.duration_ms as f64 / 1000.0);
        }
        status.with_label_values(&[app, report.status.name()]).set(1.0);
        if let Some(it) = &report.last {
            last.with_label_values(&[app]).set((it.taken.0 / 1000) as f64);
            local.with_label_values(&[app]).set(f64::from(u8::from(report.only_on.is_some())));
        }
    }
    Ok(vec![status, last, local, verification, started, duration])
}
