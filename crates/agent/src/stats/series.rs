//! Instance usage metrics, served at the agent's `/metrics`.
//!
//! Series are labelled by *slot* instead of instance ID, because each deployment would otherwise leave a dozen stale
//! series per instance. A slot is the lowest number not used by another instance of the same app on the node. This
//! bounds cardinality by the number of concurrent instances, and a replacement continues its predecessor's series.
//! Counters reset only when the agent restarts. `GET /v3/stats` maps instances to slots.

use model::AppId;
use model::protocol::Usage;
use prometheus::core::Collector;
use prometheus::{CounterVec, GaugeVec, IntCounterVec, IntGaugeVec, Opts, Registry};

const MICROS: f64 = 1e6;

/// Prometheus metrics for a node's instances.
pub(super) struct InstanceMetrics {
    node: String,
    cpu: CounterVec,
    waiting: CounterVec,
    cpu_requested: GaugeVec,
    memory: IntGaugeVec,
    memory_limit: IntGaugeVec,
    oom_kills: IntCounterVec,
    received: IntCounterVec,
    sent: IntCounterVec,
    read: IntCounterVec,
    written: IntCounterVec,
    failures: IntCounterVec,
}

impl InstanceMetrics {
    /// Registers all metrics with `registry`.
    pub(super) fn new(node: &str, registry: &Registry) -> Result<Self, prometheus::Error> {
        // Lets queries join the agent's other series to a node.
        let info = Opts::new("ekiden_agent_info", "Always 1. The labels give the agent's node and version.");
        let info = registered(registry, IntGaugeVec::new(info, &["node", "version"])?)?;
        info.with_label_values(&[node, env!("CARGO_PKG_VERSION")]).set(1);
        let labels = &["app", "slot", "node"];
        let opts = |name: &str, help: &str| Opts::new(format!("ekiden_instance_{name}"), help);
        let counter = |name: &str, help: &str| registered(registry, IntCounterVec::new(opts(name, help), labels)?);
        Ok(Self {
            node: node.to_owned(),
            cpu: {
                let help = "CPU time used by instances.";
                registered(registry, CounterVec::new(opts("cpu_seconds_total", help), labels)?)?
            },
            waiting: {
                let help = "Time that an instance had a runnable process waiting for a CPU.";
                registered(registry, CounterVec::new(opts("cpu_waiting_seconds_total", help), labels)?)?
            },
            cpu_requested: {
                let help = "CPU cores requested by an instance. It may use more if cores are idle.";
                registered(registry, GaugeVec::new(opts("cpu_cores", help), labels)?)?
            },
            memory: {
                let help = "Working set memory of an instance.";
                registered(registry, IntGaugeVec::new(opts("memory_bytes", help), labels)?)?
            },
            memory_limit: {
                let help = "Memory limit of an instance. Absent if it has no limit.";
                registered(registry, IntGaugeVec::new(opts("memory_limit_bytes", help), labels)?)?
            },
            oom_kills: counter("oom_kills_total", "Instance processes killed by the kernel's OOM killer.")?,
            received: counter("received_bytes_total", "Bytes received on instances' own network interfaces.")?,
            sent: counter("sent_bytes_total", "Bytes sent on instances' own network interfaces.")?,
            read: counter("disk_read_bytes_total", "Bytes read from disk by instances. Requires cgroup v2.")?,
            written: counter("disk_written_bytes_total", "Bytes written to disk by instances. Requires cgroup v2.")?,
            failures: {
                let help = "Instances that exited unexpectedly. Each one is replaced.";
                let opts = Opts::new("ekiden_instance_failures_total", help);
                registered(registry, IntCounterVec::new(opts, &["app", "node"])?)?
            },
        })
    }

    /// Marks a slot as occupied.
    pub(super) fn occupy_slot(&self, app: &AppId, slot: u32, cpu_milli: u64) {
        self.cpu_requested.with_label_values(&self.labels(app, &slot.to_string())).set(cpu_milli as f64 / 1000.0);
        // Export zero now, or Prometheus would not see the first failure as an increase.
        self.failures.with_label_values(&[app.as_str(), &self.node]);
    }

    /// Adds `more` to the slot's counters and sets its memory gauges.
    pub(super) fn record_usage(
        &self,
        app: &AppId,
        slot: u32,
        more: Usage<Option<u64>>,
        memory_bytes: Option<u64>,
        memory_limit_bytes: Option<u64>,
    ) {
        let slot = slot.to_string();
        let labels = self.labels(app, &slot);
        for (counter, micros) in [(&self.cpu, more.cpu_micro), (&self.waiting, more.waiting_micro)] {
            if let Some(micros) = micros {
                counter.with_label_values(&labels).inc_by(micros as f64 / MICROS);
            }
        }
        for (counter, more) in [
            (&self.oom_kills, more.oom_kills),
            (&self.received, more.received_bytes),
            (&self.sent, more.sent_bytes),
            (&self.read, more.read_bytes),
            (&self.written, more.written_bytes),
        ] {
            if let Some(more) = more {
                counter.with_label_values(&labels).inc_by(more);
            }
        }
        for (gauge, bytes) in [(&self.memory, memory_bytes), (&self.memory_limit, memory_limit_bytes)] {
            if let Some(bytes) = bytes {
                gauge.with_label_values(&labels).set(bytes as i64);
            }
        }
    }

    /// Counts an OOM kill.
    pub(super) fn record_oom_kill(&self, app: &AppId, slot: u32) {
        self.oom_kills.with_label_values(&self.labels(app, &slot.to_string())).inc();
    }

    /// Counts an unexpected exit.
    pub(super) fn record_failure(&self, app: &AppId) {
        self.failures.with_label_values(&[app.as_str(), &self.node]).inc();
    }

    /// Removes a vacated slot's gauges. Its counters can still be scraped.
    pub(super) fn vacate_slot(&self, app: &AppId, slot: u32) {
        let slot = slot.to_string();
        let labels = self.labels(app, &slot);
        // The series may not exist.
        let _ = self.cpu_requested.remove_label_values(&labels);
        let _ = self.memory.remove_label_values(&labels);
        let _ = self.memory_limit.remove_label_values(&labels);
    }

    /// Removes a slot's counters.
    pub(super) fn remove_slot(&self, app: &AppId, slot: u32) {
        let slot = slot.to_string();
        let labels = self.labels(app, &slot);
        for counter in [&self.cpu, &self.waiting] {
            let _ = counter.remove_label_values(&labels);
        }
        for counter in [&self.oom_kills, &self.received, &self.sent, &self.read, &self.written] {
            let _ = counter.remove_label_values(&labels);
        }
    }

    /// Removes an app's failure counter.
    pub(super) fn remove_app(&self, app: &AppId) {
        let _ = self.failures.remove_label_values(&[app.as_str(), &self.node]);
    }

    fn labels<'a>(&'a self, app: &'a AppId, slot: &'a str) -> [&'a str; 3] {
        [app.as_str(), slot, &self.node]
    }
}

fn registered<T: Collector + Clone + 'static>(registry: &Registry, it: T) -> Result<T, prometheus::Error> {
    registry.register(Box::new(it.clone()))?;
    Ok(it)
}
