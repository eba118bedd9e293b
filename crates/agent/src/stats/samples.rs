//! Placeholder samples for the metrics reference. Prometheus omits a labelled metric until it has a sample.

use super::series::InstanceMetrics;
use crate::metrics::Metrics;
use agent_core::{Counts, ProbeOutcome};
use model::AppId;
use model::protocol::Usage;
use prometheus::{Registry, TextEncoder};
use std::time::Duration;

/// Renders all of the agent's metrics in the Prometheus text format, each with a sample.
pub fn sample_metrics() -> prometheus::Result<String> {
    let registry = Registry::new();
    let agent = Metrics::new(&registry)?;
    agent.docker("sample", "ok", Duration::ZERO);
    agent.instances(Counts::default());
    agent.probe(&ProbeOutcome::Success);
    agent.consul("sample", true);

    let instances = InstanceMetrics::new("sample", &registry)?;
    let app = AppId::parse("/sample").expect("the ID is valid");
    agent.archiver(&model::ArchiverStatus { app: app.clone(), error: None, backlog_bytes: 0, until: None });
    instances.occupy_slot(&app, 0, 0);
    instances.record_usage(&app, 0, Usage::<u64>::default().map(Some), Some(0), Some(0));
    TextEncoder::new().encode_to_string(&registry.gather())
}
