//! Sets run policies and enforces them on deployments.

use super::Applier;
use crate::apply::targets::{Target, Targets};
use crate::command::{PolicyViolation, Rejected};
use crate::event::Event;
use model::{AppId, PathId, QuotaUsage, RUN_POLICIES_MAX, RunPolicy};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Number of top consumers listed when a quota is exceeded.
const LARGEST_LISTED: usize = 3;

impl Applier<'_> {
    pub(super) fn set_run_policy(&mut self, path: PathId, policy: Option<Box<RunPolicy>>) -> Result<(), Rejected> {
        let before = self.state.run_policies.get(&path);
        let exists = policy.is_some();
        match policy {
            None if before.is_none() => return Err(Rejected::NoRunPolicy { path }),
            None => {
                self.state.run_policies.remove(&path);
            }
            Some(policy) if before.is_some_and(|it| **it == *policy) => return Ok(()),
            Some(_) if before.is_none() && self.state.run_policies.len() >= RUN_POLICIES_MAX => {
                return Err(Rejected::TooManyRunPolicies);
            }
            Some(policy) => {
                self.state.run_policies.insert(path.clone(), Arc::from(policy));
            }
        }
        self.event(Event::RunPolicyChanged { path, exists });
        Ok(())
    }

    /// Rejects changes that violate a run policy. Apps with an unchanged run spec are not rechecked, so a newer rule
    /// does not block scaling or health check changes.
    pub(super) fn check_run_policies(&self, targets: &Targets) -> Result<(), Rejected> {
        if self.state.run_policies.is_empty() {
            return Ok(());
        }
        let mut all = Vec::new();
        for target in &targets.apps {
            let Target::Spec(spec, _) = target else { continue };
            if self.state.live_app(&spec.id).is_some_and(|it| it.current.spec.run == spec.run) {
                continue;
            }
            for (path, policy) in self.state.run_policies_over(&spec.id) {
                let breaches = policy.violations(&self.with_stored_images_pinned(&spec.run)).into_iter();
                all.extend(breaches.map(|(rule, why)| PolicyViolation {
                    path: path.clone(),
                    rule,
                    why: format!("app '{}': {why}", spec.id),
                }));
            }
        }
        self.check_quotas(targets, &mut all);
        self.check_budgets(targets, &mut all);
        if all.is_empty() { Ok(()) } else { Err(Rejected::PolicyViolations(all)) }
    }

    fn check_quotas(&self, targets: &Targets, all: &mut Vec<PolicyViolation>) {
        let changed: BTreeMap<&AppId, &Target> = targets.apps.iter().map(|it| (it.app(), it)).collect();
        let limited = self.state.run_policies.iter().filter(|(_, it)| !it.quota.is_none());
        for (path, policy) in limited {
            let first = path.first_inside();
            let inside = changed.range::<&AppId, _>(&first..).take_while(|it| path.contains(it.0.as_str()));
            let covered: Vec<_> = changed.get_key_value(&path.as_app()).into_iter().chain(inside).collect();
            if covered.is_empty() {
                continue;
            }
            let mut shares: BTreeMap<&AppId, QuotaUsage> = self.state.shares_in(path).collect();
            let total =
                |it: &BTreeMap<&AppId, QuotaUsage>| it.values().fold(QuotaUsage::default(), |sum, it| sum.plus(it));
            let before = total(&shares);
            // Pruned apps stay if their deployment fails, so they make room only in a group that is within its quota.
            let frees_share =
                !targets.cause.removes_last() || policy.quota.exceeded(&QuotaUsage::default(), &before).is_empty();
            for (app, target) in covered {
                match target {
                    Target::Spec(spec, _) => {
                        shares.insert(app, QuotaUsage::of(spec.max_instances(), &spec.run.resources));
                    }
                    Target::Scaled(_, instances) => {
                        if let Some(there) = self.state.live_app(app) {
                            let spec = &there.current.spec;
                            shares.insert(app, QuotaUsage::of(spec.max_instances_at(*instances), &spec.run.resources));
                        }
                    }
                    Target::Removed(_) if frees_share => {
                        shares.remove(app);
                    }
                    Target::Removed(_) | Target::Restart(_) => {}
                }
            }
            let after = total(&shares);
            for (rule, limit, amount) in policy.quota.exceeded(&before, &after) {
                let mut largest: Vec<_> = shares.iter().map(|(app, it)| (amount(it), *app)).collect();
                largest.sort_by(|one, other| other.cmp(one));
                let largest =
                    largest.iter().take(LARGEST_LISTED).map(|(n, app)| format!("{app} {}", format_amount(rule, *n)));
                let why = format!(
                    "its apps would use {} in total, and the quota is {}; largest: {}",
                    format_amount(rule, amount(&after)),
                    format_amount(rule, limit),
                    largest.collect::<Vec<_>>().join(", ")
                );
                all.push(PolicyViolation { path: path.clone(), rule, why });
            }
        }
    }
}

/// Formats an amount in the unit used in definitions.
fn format_amount(rule: &str, amount: u64) -> String {
    match rule {
        "cpus" => format!("{}.{:03} cpus", amount / 1000, amount % 1000).replace(".000", ""),
        "mem" | "disk" => format!("{} MiB", amount.div_ceil(1 << 20)),
        _ => amount.to_string(),
    }
}
