//! Compares groups' spending and definitions with their budgets.

use super::{Allocation, Rates, steady_resources};
use crate::state::State;
use model::price::Money;
use model::{AppId, Budget, CostHistory, Costs, PathId, Resources, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// The share of a budget at which spending raises a warning.
const WARNING_PERCENT: u64 = 80;

/// A group's spending in the current calendar month.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BudgetReport {
    /// The group.
    pub path: PathId,
    pub budget: Budget,
    /// The cost so far.
    pub spent: Money,
    /// The cost by the end of the month, at the current rate.
    pub forecast: Money,
}

/// The most serious thing that is true of a budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BudgetStatus {
    /// Nothing needs attention.
    Ok,
    /// 80% is spent.
    Warning,
    /// The forecast exceeds it.
    Forecast,
    /// Spending exceeds it.
    Exceeded,
}

impl BudgetReport {
    /// Returns the budget's status.
    pub fn status(&self) -> BudgetStatus {
        match self.budget.monthly {
            limit if self.spent > limit => BudgetStatus::Exceeded,
            limit if self.forecast > limit => BudgetStatus::Forecast,
            limit if self.spent >= limit.share(WARNING_PERCENT, 100) => BudgetStatus::Warning,
            _ => BudgetStatus::Ok,
        }
    }
}

impl State {
    /// Returns the groups that have a budget.
    pub fn budgets(&self) -> impl Iterator<Item = (&PathId, Budget)> {
        self.run_policies.iter().filter_map(|(path, it)| Some((path, it.budget?)))
    }

    /// Returns the paths whose totals the history must keep exact.
    pub fn budgeted_paths(&self) -> BTreeSet<PathId> {
        self.budgets().map(|(path, _)| path.clone()).collect()
    }

    /// Returns the recorded costs. A scoped state has none.
    pub const fn cost_history(&self) -> &CostHistory {
        &self.costs
    }

    /// Returns the recorded costs, extended to `now` at these `monthly` rates.
    pub fn cost_history_at(&self, monthly: &Costs, now: Timestamp) -> CostHistory {
        let mut history = self.costs.clone();
        history.record(monthly, now, &self.budgeted_paths());
        history
    }

    /// Returns the reports of the budgets at or under `path`.
    pub fn budget_reports(&self, allocation: &Allocation, path: &PathId, now: Timestamp) -> Vec<BudgetReport> {
        let mut history = None;
        let report = |(path, budget): (&PathId, Budget)| {
            let history = history.get_or_insert_with(|| self.cost_history_at(&allocation.costs(), now));
            let (spent, forecast) = history.month_to_date(path, allocation.total(path).spend.cost, now);
            BudgetReport { path: path.clone(), budget, spent, forecast }
        };
        self.budgets().filter(|(it, _)| path.covers(it.as_str())).map(report).collect()
    }

    /// Returns those of `budgets` that a change would exceed, each with the group's monthly cost after it. `changed`
    /// holds the most that each changed app would reserve. A change that does not raise the cost exceeds no budget.
    pub(crate) fn budgets_exceeded_by<'a>(
        &self,
        budgets: impl Iterator<Item = (&'a PathId, Budget)>,
        changed: &BTreeMap<&AppId, Resources>,
    ) -> Vec<(PathId, Budget, Money)> {
        let mut rates = None;
        let affected = budgets.filter(|(path, _)| changed.keys().any(|it| path.covers(it.as_str())));
        let exceeded = affected.filter_map(|(path, budget)| {
            let rates = (*rates.get_or_insert_with(|| Rates::of(self)))?;
            let (mut before, mut after) = (Resources::default(), Resources::default());
            for (app, _) in self.shares_in(path) {
                let spec = &self.app(app)?.current.spec;
                let reserved = steady_resources(spec, spec.max_instances());
                before = before.plus(&reserved);
                if !changed.contains_key(app) {
                    after = after.plus(&reserved);
                }
            }
            let inside = changed.iter().filter(|(app, _)| path.covers(app.as_str()));
            let after = rates.monthly(&inside.fold(after, |sum, (_, it)| sum.plus(it)));
            (after > budget.monthly && after > rates.monthly(&before)).then(|| (path.clone(), budget, after))
        });
        exceeded.collect()
    }
}
