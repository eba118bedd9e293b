//! Renders run policies and their quota usage.

use cluster::{PathId, Quota, QuotaUsage, RunPolicy, State};
use std::collections::BTreeSet;
use wire::render::mib;
use wire::{v2, v3};

/// Renders a run policy.
pub fn run_policy(state: &State, path: &PathId, it: &RunPolicy) -> v3::RunPolicy {
    let list = |it: &BTreeSet<String>| it.iter().cloned().collect();
    let share = state.shares_in(path).fold(QuotaUsage::default(), |sum, (_, it)| sum.plus(&it));
    let used = Quota {
        instances: Some(share.instances),
        cpu_milli: Some(share.resources.cpu_milli),
        memory_bytes: Some(share.resources.memory_bytes),
        disk_bytes: Some(share.resources.disk_bytes),
        environments_per_user: None,
    };
    v3::RunPolicy {
        path: path.to_string(),
        registries: it.registries.as_ref().map(list),
        digests: it.digests,
        networks: it.networks.as_ref().map(list),
        parameters: it.parameters.as_ref().map(|it| list(&it.0)),
        no_root: it.no_root,
        host_volumes: it.host_volumes.as_ref().map(list),
        isolated: it.isolated,
        allow_from: it.allow_from.iter().map(ToString::to_string).collect(),
        domains: it.domains.as_ref().map(list),
        budget: it.budget.map(|it| v3::cost::amount(it.monthly)),
        enforce_budget: it.budget.is_some_and(|it| it.enforce),
        quota: quota(&it.quota),
        used: Some(quota(&used)),
    }
}

fn quota(it: &Quota) -> v3::Quota {
    v3::Quota {
        instances: it.instances,
        cpus: it.cpu_milli.map(|it| v2::Number(it as f64 / 1000.0)),
        mem: it.memory_bytes.map(mib),
        disk: it.disk_bytes.map(mib),
        environments_per_user: it.environments_per_user,
    }
}
