//! The agent's metrics. None are labelled by instance.

use agent_core::{Counts, ProbeOutcome};
use model::{AppId, ArchiverStatus};
use prometheus::{
    HistogramOpts, HistogramVec, IntCounter, IntCounterVec, IntGauge, IntGaugeVec, Opts, Registry, exponential_buckets,
};
use std::time::Duration;

/// The agent's metrics. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct Metrics {
    docker: HistogramVec,
    instances: IntGaugeVec,
    quarantined: IntGauge,
    probes: IntCounterVec,
    consul: IntCounterVec,
    connected: IntGauge,
    certificate_until: IntGauge,
    authorities: IntGauge,
    reports: IntCounter,
    wal_failing: IntGaugeVec,
    wal_backlog: IntGaugeVec,
}

impl Metrics {
    /// Creates and registers the metrics.
    pub(crate) fn new(registry: &Registry) -> Result<Self, prometheus::Error> {
        let buckets = exponential_buckets(0.001, 2.0, 17)?;
        let opts = HistogramOpts::new("ekiden_agent_docker_seconds", "Duration of Docker API calls.");
        let metrics = Self {
            docker: HistogramVec::new(opts.buckets(buckets), &["operation", "result"])?,
            instances: IntGaugeVec::new(
                Opts::new(
                    "ekiden_agent_instances",
                    "Instances on this node by state. Serving (healthy) instances also count as running.",
                ),
                &["state"],
            )?,
            quarantined: IntGauge::new(
                "ekiden_agent_quarantined",
                "Orphaned containers on this node: they belong to this cluster but have no assignment, and are left \
                 alone.",
            )?,
            probes: IntCounterVec::new(Opts::new("ekiden_agent_probes_total", "Health check probes."), &["result"])?,
            consul: IntCounterVec::new(
                Opts::new("ekiden_agent_consul_requests_total", "Requests to the Consul agent."),
                &["operation", "result"],
            )?,
            connected: IntGauge::new("ekiden_agent_connected", "Whether the agent is connected to the control plane.")?,
            certificate_until: IntGauge::new(
                "ekiden_agent_certificate_until_seconds",
                "Expiry time of the agent's certificate, in Unix seconds.",
            )?,
            authorities: IntGauge::new(
                "ekiden_agent_authorities",
                "Number of CAs that the agent trusts; more than one during a CA rotation.",
            )?,
            reports: IntCounter::new("ekiden_agent_reports_total", "Reports sent to the cluster.")?,
            wal_failing: IntGaugeVec::new(
                Opts::new(
                    "ekiden_agent_wal_archive_failing",
                    "Whether the last attempt at a continuous backup failed.",
                ),
                &["app"],
            )?,
            wal_backlog: IntGaugeVec::new(
                Opts::new(
                    "ekiden_agent_wal_backlog_bytes",
                    "WAL that a database keeps because it is not archived yet.",
                ),
                &["app"],
            )?,
        };
        registry.register(Box::new(metrics.docker.clone()))?;
        registry.register(Box::new(metrics.instances.clone()))?;
        registry.register(Box::new(metrics.quarantined.clone()))?;
        registry.register(Box::new(metrics.probes.clone()))?;
        registry.register(Box::new(metrics.consul.clone()))?;
        registry.register(Box::new(metrics.connected.clone()))?;
        registry.register(Box::new(metrics.certificate_until.clone()))?;
        registry.register(Box::new(metrics.authorities.clone()))?;
        registry.register(Box::new(metrics.reports.clone()))?;
        registry.register(Box::new(metrics.wal_failing.clone()))?;
        registry.register(Box::new(metrics.wal_backlog.clone()))?;
        Ok(metrics)
    }

    pub(crate) fn archiver(&self, status: &ArchiverStatus) {
        let labels = [status.app.as_str()];
        self.wal_failing.with_label_values(&labels).set(status.error.is_some().into());
        self.wal_backlog.with_label_values(&labels).set(status.backlog_bytes as i64);
    }

    pub(crate) fn forget_archiver(&self, app: &AppId) {
        for gauge in [&self.wal_failing, &self.wal_backlog] {
            let _ = gauge.remove_label_values(&[app.as_str()]);
        }
    }

    /// Records the duration of a Docker call.
    pub(crate) fn docker(&self, operation: &str, result: &str, took: Duration) {
        self.docker.with_label_values(&[operation, result]).observe(took.as_secs_f64());
    }

    /// Records the certificate's expiry in Unix seconds and the number of trusted CAs.
    pub(crate) fn certificate(&self, until: i64, n_authorities: usize) {
        self.certificate_until.set(until);
        self.authorities.set(n_authorities as i64);
    }

    /// Records the instance counts.
    pub(crate) fn instances(&self, counts: Counts) {
        for (state, count) in [
            ("staging", counts.staging),
            ("running", counts.running),
            ("serving", counts.serving),
            ("stopping", counts.stopping),
            ("ended", counts.ended),
        ] {
            self.instances.with_label_values(&[state]).set(count as i64);
        }
        self.quarantined.set(counts.quarantined as i64);
    }

    /// Counts a probe result.
    pub(crate) fn probe(&self, outcome: &ProbeOutcome) {
        let result = match outcome {
            ProbeOutcome::Success => "success",
            ProbeOutcome::Failure(_) | ProbeOutcome::HttpFailure(_) | ProbeOutcome::Refused(_) => "failure",
            ProbeOutcome::Ignored => "ignored",
        };
        self.probes.with_label_values(&[result]).inc();
    }

    /// Counts a Consul request.
    pub(crate) fn consul(&self, operation: &str, ok: bool) {
        self.consul.with_label_values(&[operation, if ok { "ok" } else { "failed" }]).inc();
    }

    /// Records whether the agent is connected.
    pub(crate) fn connected(&self, connected: bool) {
        self.connected.set(i64::from(connected));
    }

    /// Counts a sent report.
    pub(crate) fn report(&self) {
        self.reports.inc();
    }
}
