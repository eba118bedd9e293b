//! Records costs, and enforces budgets on deployments.

use super::Applier;
use crate::apply::targets::{Target, Targets};
use crate::command::{PolicyViolation, Rejected};
use crate::cost::steady_resources;
use model::{Costs, Resources};

impl Applier<'_> {
    pub(super) fn record_costs(&mut self, monthly: &Costs) -> Result<(), Rejected> {
        let (now, kept) = (self.time(), self.state.budgeted_paths());
        if self.state.costs.record(monthly, now, &kept) { Ok(()) } else { Err(Rejected::NoChange) }
    }

    /// Reports growth beyond an enforced budget. Rollbacks are exempt, because they are how users recover.
    pub(super) fn check_budgets(&self, targets: &Targets, all: &mut Vec<PolicyViolation>) {
        let mut enforced = self.state.budgets().filter(|(_, it)| it.enforce).peekable();
        if targets.cause.is_rollback() || enforced.peek().is_none() {
            return;
        }
        let changed = targets.apps.iter().filter_map(|target| {
            let reserved = match target {
                Target::Spec(spec, _) => steady_resources(spec, spec.max_instances()),
                Target::Scaled(app, instances) => {
                    let spec = &self.state.live_app(app)?.current.spec;
                    steady_resources(spec, spec.max_instances_at(*instances))
                }
                Target::Removed(_) => Resources::default(),
                Target::Restart(_) => return None,
            };
            Some((target.app(), reserved))
        });
        for (path, budget, cost) in self.state.budgets_exceeded_by(enforced, &changed.collect()) {
            let why = format!("its apps would cost {cost} a month, and the budget is {}", budget.monthly);
            all.push(PolicyViolation { path, rule: "budget", why });
        }
    }
}
