//! Metrics for the routes' certificates.

use cluster::certificates::reports;
use cluster::{State, Timestamp};
use prometheus::{GaugeVec, Opts};

/// Returns the gauges of the certificates that routes need.
pub(super) fn gauges(state: &State, now: Timestamp) -> prometheus::Result<Vec<GaugeVec>> {
    let gauge = |name: &str, help: &str| GaugeVec::new(Opts::new(name, help), &["name"]);
    let help = "Expiry time of a route's certificate, in seconds since the Unix epoch.";
    let until = gauge("ekiden_route_certificate_until_seconds", help)?;
    let lifetime =
        gauge("ekiden_route_certificate_lifetime_seconds", "Total validity period of a route's certificate.")?;
    let failures =
        gauge("ekiden_route_certificate_failures", "Consecutive failed attempts to obtain a route's certificate.")?;
    for report in reports(state, now).iter().filter(|it| it.need.is_some()) {
        let labels = [report.name.as_str()];
        failures.with_label_values(&labels).set(report.failure().map_or(0, |it| it.attempts).into());
        if let Some(facts) = report.record.issued.as_ref().map(|it| &it.facts) {
            until.with_label_values(&labels).set((facts.not_after.0 / 1000) as f64);
            lifetime.with_label_values(&labels).set((facts.not_after.since_ms(facts.not_before) / 1000) as f64);
        }
    }
    Ok(vec![until, lifetime, failures])
}
