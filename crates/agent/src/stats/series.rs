//! What instances use, as Prometheus reads it at the agent's `/metrics`.
//!
//! An instance's id is no label: each deployment would leave a dozen series behind for every instance. Its *slot* is: the
//! lowest number that no other instance of its app has on the node, so there are never more series than what runs at once
//! needs, and they go on when one instance takes another's place. A counter goes on as well: it never falls, but when the
//! agent starts anew. `GET /v3/stats` says who has which slot.

use model::AppId;
use model::protocol::Usage;
use prometheus::core::Collector;
use prometheus::{CounterVec, GaugeVec, IntCounterVec, IntGaugeVec, Opts, Registry};

const MICROS: f64 = 1e6;

/// The series of a node's instances.
pub(super) struct Series {
    node: String,
    cpu: CounterVec,
    waiting: CounterVec,
    wanted: GaugeVec,
    memory: IntGaugeVec,
    memory_limit: IntGaugeVec,
    oom_kills: IntCounterVec,
    received: IntCounterVec,
    sent: IntCounterVec,
    read: IntCounterVec,
    written: IntCounterVec,
    failures: IntCounterVec,
}

impl Series {
    /// Registers them all.
    pub(super) fn new(node: &str, registry: &Registry) -> Result<Self, prometheus::Error> {
        // By it the agent's other series are told apart by nodes as well.
        let info = Opts::new("ekiden_agent_info", "1; the labels say of which node the agent is, and its version.");
        let info = registered(registry, IntGaugeVec::new(info, &["node", "version"])?)?;
        info.with_label_values(&[node, env!("CARGO_PKG_VERSION")]).set(1);
        let labels = &["app", "slot", "node"];
        let opts = |name: &str, help: &str| Opts::new(format!("ekiden_instance_{name}"), help);
        let counter = |name: &str, help: &str| registered(registry, IntCounterVec::new(opts(name, help), labels)?);
        Ok(Self {
            node: node.to_owned(),
            cpu: {
                let help = "Processor time that instances used.";
                registered(registry, CounterVec::new(opts("cpu_seconds_total", help), labels)?)?
            },
            waiting: {
                let help = "Time in which something of an instance was ready to run and had no processor.";
                registered(registry, CounterVec::new(opts("cpu_waiting_seconds_total", help), labels)?)?
            },
            wanted: {
                let help = "Cores that an instance asks for; it may use more where others leave them.";
                registered(registry, GaugeVec::new(opts("cpu_cores", help), labels)?)?
            },
            memory: {
                let help = "Memory of an instance that cannot be taken back from it without harm.";
                registered(registry, IntGaugeVec::new(opts("memory_bytes", help), labels)?)?
            },
            memory_limit: {
                let help = "Memory that an instance may have; absent where that is as much as there is.";
                registered(registry, IntGaugeVec::new(opts("memory_limit_bytes", help), labels)?)?
            },
            oom_kills: counter("oom_kills_total", "Processes of instances that the kernel ended for want of memory.")?,
            received: counter("received_bytes_total", "What came over the instances' own networks.")?,
            sent: counter("sent_bytes_total", "What went over the instances' own networks.")?,
            read: counter("disk_read_bytes_total", "What instances read from disks; with control groups 2 only.")?,
            written: counter("disk_written_bytes_total", "What instances wrote to disks; with control groups 2 only.")?,
            failures: {
                let help = "Instances that ended without being told to; another one takes the place of each.";
                let opts = Opts::new("ekiden_instance_failures_total", help);
                registered(registry, IntCounterVec::new(opts, &["app", "node"])?)?
            },
        })
    }

    /// An instance has the slot from now on.
    pub(super) fn join(&self, app: &AppId, slot: u32, cpu_milli: u64) {
        self.wanted.with_label_values(&self.labels(app, &slot.to_string())).set(cpu_milli as f64 / 1000.0);
        // One that counts from the first failure on would not show it.
        self.failures.with_label_values(&[app.as_str(), &self.node]);
    }

    /// The instance in the slot used so much more, and has so much memory.
    pub(super) fn used(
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

    /// The kernel ended the instance in the slot for want of memory.
    pub(super) fn out_of_memory(&self, app: &AppId, slot: u32) {
        self.oom_kills.with_label_values(&self.labels(app, &slot.to_string())).inc();
    }

    /// An instance of an app ended without being told to.
    pub(super) fn failed(&self, app: &AppId) {
        self.failures.with_label_values(&[app.as_str(), &self.node]).inc();
    }

    /// Nobody has the slot any more. What was counted can still be scraped.
    pub(super) fn leave(&self, app: &AppId, slot: u32) {
        let slot = slot.to_string();
        let labels = self.labels(app, &slot);
        // There may be none.
        let _ = self.wanted.remove_label_values(&labels);
        let _ = self.memory.remove_label_values(&labels);
        let _ = self.memory_limit.remove_label_values(&labels);
    }

    /// What was counted of the slot goes as well.
    pub(super) fn forget(&self, app: &AppId, slot: u32) {
        let slot = slot.to_string();
        let labels = self.labels(app, &slot);
        for counter in [&self.cpu, &self.waiting] {
            let _ = counter.remove_label_values(&labels);
        }
        for counter in [&self.oom_kills, &self.received, &self.sent, &self.read, &self.written] {
            let _ = counter.remove_label_values(&labels);
        }
    }

    /// Nothing of an app is remembered on this node.
    pub(super) fn forget_app(&self, app: &AppId) {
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
