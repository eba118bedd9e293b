//! Estimates what a definition costs, wherever its instances are placed.

use crate::state::State;
use model::price::Money;
use model::{AppSpec, QuotaUsage, Resources};

/// The average prices of CPU and memory on the nodes that have a price.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Rates {
    cpu: Money,
    memory: Money,
    capacity: Resources,
}

impl Rates {
    /// Returns the cluster's rates, or `None` if no node has a price. Visits every node.
    pub fn of(state: &State) -> Option<Self> {
        let priced = state.nodes().filter_map(|node| {
            let (cpu, memory) = super::split(state, node.price_per_month()?);
            Some(Self { cpu, memory, capacity: node.description.capacity })
        });
        priced.reduce(|sum, it| Self {
            cpu: sum.cpu.plus(it.cpu),
            memory: sum.memory.plus(it.memory),
            capacity: sum.capacity.plus(&it.capacity),
        })
    }

    /// Returns the monthly price of reserving these resources.
    pub fn monthly(&self, resources: &Resources) -> Money {
        let cpu = self.cpu.share(resources.cpu_milli, self.capacity.cpu_milli);
        cpu.plus(self.memory.share(resources.memory_bytes, self.capacity.memory_bytes))
    }
}

/// Returns what a definition reserves all month with this many instances. A job reserves nothing between its runs.
pub fn steady_resources(spec: &AppSpec, instances: u32) -> Resources {
    QuotaUsage::of(if spec.policy.is_job() { 0 } else { instances }, &spec.run.resources).resources
}
