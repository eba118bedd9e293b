//! Adds up the samples of agents and gateways, and counts those that are missing.

use crate::state::State;
use model::autoscale::{Autoscale, Metric, Reading};
use model::{App, ClusterTime, InstanceId};
use std::collections::BTreeMap;

/// The recent load of one app.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Samples {
    /// What the agents measured.
    pub cpu: CpuSamples,
    /// What the gateways counted.
    pub traffic: TrafficSample,
}

/// The average CPU use of instances over one period.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CpuSamples {
    /// When the period began.
    pub since: ClusterTime,
    /// CPU time in microseconds per second.
    pub used_micro: BTreeMap<InstanceId, u64>,
}

/// An app's traffic, summed over the gateways.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TrafficSample {
    /// Requests per second, in thousandths.
    pub rate_milli: u64,
    /// The average number of requests in progress, in thousandths.
    pub active_milli: u64,
    /// The number of gateways that reported.
    pub gateways: u32,
    /// The number of gateways that should have reported and did not.
    pub missing: u32,
}

/// Returns a reading for each metric that has a target.
pub(super) fn of(state: &State, app: &App, settings: &Autoscale, samples: &Samples) -> Vec<Reading> {
    let TrafficSample { rate_milli, active_milli, gateways, missing } = samples.traffic;
    let reading = |(&metric, &target)| {
        let (total_milli, sources, missing) = match metric {
            Metric::Cpu => cpu(state, app, &samples.cpu),
            Metric::Rps => (rate_milli, gateways, missing),
            Metric::Concurrency => (active_milli, gateways, missing),
        };
        Reading { metric, target, total_milli, sources, missing }
    };
    settings.targets.iter().map(reading).collect()
}

/// Returns the total CPU use in thousandths of a percent of `cpus`, and how many instances have and lack a sample.
fn cpu(state: &State, app: &App, samples: &CpuSamples) -> (u64, u32, u32) {
    let (mut used_micro, mut sources, mut missing) = (0_u64, 0, 0);
    for instance in state.instances_of(app).filter(|it| it.is_desired() && it.is_running()) {
        // A starting instance uses CPU that says nothing about the load.
        let is_warm = app.healthy_since(instance).is_some_and(|it| it <= samples.since);
        match samples.used_micro.get(&instance.id).filter(|_| is_warm) {
            Some(used) => (used_micro, sources) = (used_micro.saturating_add(*used), sources + 1),
            None => missing += 1,
        }
    }
    let cpu_milli = app.target_version().unwrap_or(&app.current).spec.run.resources.cpu_milli;
    (used_micro.saturating_mul(100) / cpu_milli.max(1), sources, missing)
}
