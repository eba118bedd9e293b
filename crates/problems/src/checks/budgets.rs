//! Compares groups' spending with their budgets.

use super::Input;
use crate::{Findings, Fix, Kind, Problem, Subject};
use cluster::cost::BudgetReport;

const REPORT_AGE_S_MAX: u64 = 15 * 60;
const SPENT_PERCENT: u64 = 80;

pub(super) fn check(Input { state, seen, now }: Input<'_>, found: &mut Findings) {
    let reports = seen.budgets.as_ref().and_then(|reports| reports.fresh(now, REPORT_AGE_S_MAX));
    for (path, budget) in state.budgets() {
        let (subject, limit) = (Subject::Group(path.clone()), budget.monthly);
        let Some(BudgetReport { spent, forecast, .. }) =
            reports.into_iter().flatten().find(|report| report.path == *path)
        else {
            let reason = format!("the cost of {path} has not been computed yet");
            found.not_checked(&[Kind::BudgetSpent, Kind::BudgetForecast], subject, reason);
            continue;
        };
        for (kind, applies, verb, amount) in [
            (Kind::BudgetSpent, *spent >= limit.share(SPENT_PERCENT, 100), "has spent", spent),
            (Kind::BudgetForecast, *forecast > limit, "will spend", forecast),
        ] {
            if applies {
                let message = format!("{path} {verb} {amount} this month, and its budget is {limit}");
                found
                    .add(Problem::new(kind, subject.clone(), message).fix(Fix::inspect(format!("ekiden cost {path}"))));
            }
        }
    }
}
