//! Metrics for replicated services. Only the leader exports them.

use background::replication::Monitors;
use cluster::State;
use prometheus::{GaugeVec, Opts};

/// Returns the gauges of the services that should run.
pub(crate) fn gauges(state: &State, monitors: &Monitors) -> prometheus::Result<Vec<GaugeVec>> {
    let gauge = |name: &str, help: &str, labels: &[&str]| GaugeVec::new(Opts::new(name, help), labels);
    let help = "1 for each replica of a service, with its role. Exported by the leader.";
    let role = gauge("ekiden_replica_role", help, &["app", "node", "role"])?;
    let help = "WAL that a streaming standby has not replayed. Exported by the leader.";
    let lag = gauge("ekiden_replica_lag_bytes", help, &["app", "node"])?;
    let help = "Replicas of a service that do not have every acknowledged commit, or are down. Exported by the leader.";
    let lacking = gauge("ekiden_replicas_out_of_sync", help, &["app"])?;
    for app in state.apps().filter(|app| app.replication.is_some() && app.desired_count() > 0) {
        let Some(service) = render::replicated_service(state, app, &monitors.of(&app.id)) else { continue };
        let mut n_in_sync = 0;
        for replica in &service.replicas {
            role.with_label_values(&[&service.app, &replica.node, &replica.role]).set(1.0);
            if let Some(bytes) = replica.lag_bytes {
                lag.with_label_values(&[&service.app, &replica.node]).set(bytes as f64);
            }
            n_in_sync += u32::from(replica.instance.is_some() && matches!(&*replica.role, "primary" | "synchronous"));
        }
        lacking.with_label_values(&[&service.app]).set(app.desired_count().saturating_sub(n_in_sync).into());
    }
    Ok(vec![role, lag, lacking])
}
