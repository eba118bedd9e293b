//! What the cluster and its apps have cost, by day and by calendar month in UTC.
//!
//! The leader reports average monthly rates, and the history charges them for the time since the previous report. It
//! therefore counts no time twice and skips none, whichever server reports next.

use crate::price::{HOURS_PER_MONTH, Money};
use crate::{PathId, Timestamp};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Number of days retained.
pub const COST_DAYS_KEPT: usize = 35;

/// Number of months retained.
pub const COST_MONTHS_KEPT: usize = 24;

/// Maximum number of paths in a report or period, unless more groups than that have budgets.
pub const COST_PATHS_MAX: usize = 200;

const DAY_MS: u64 = 24 * 3_600_000;

/// The time to which monthly rates refer.
const MONTH_MS: u64 = HOURS_PER_MONTH * 3_600_000;

/// The most time that one report covers. A longer gap is more likely an old backup or a wrong clock than an outage.
const GAP_MS_MAX: u64 = 7 * DAY_MS;

/// The cost of some instances.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spend {
    /// The amount charged: for each of CPU and memory, the larger of reservation and use.
    pub cost: Money,
    /// The price of the reserved resources.
    pub reserved: Money,
    /// The price of the used resources.
    pub used: Money,
}

/// The cost of all nodes, and the shares of the apps. The rest is idle capacity.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Costs {
    /// The cost of all nodes that have a price.
    pub nodes: Money,
    /// Costs by app. A group's entry holds the apps that were merged into it.
    pub paths: BTreeMap<PathId, Spend>,
}

/// A day or a month.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CostPeriod {
    /// How much of the period was recorded, in milliseconds.
    pub recorded_ms: u64,
    /// The costs in that time.
    pub costs: Costs,
}

/// The recorded costs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CostHistory {
    /// The end of the recorded time, or `None` before the first report.
    pub until: Option<Timestamp>,
    /// The days, by their start.
    pub days: OrdMap<Timestamp, Arc<CostPeriod>>,
    /// The months, by their start.
    pub months: OrdMap<Timestamp, Arc<CostPeriod>>,
}

impl Spend {
    /// Returns the sum.
    #[must_use]
    pub const fn plus(self, other: Self) -> Self {
        Self {
            cost: self.cost.plus(other.cost),
            reserved: self.reserved.plus(other.reserved),
            used: self.used.plus(other.used),
        }
    }

    fn share(self, part: u64, whole: u64) -> Self {
        let [cost, reserved, used] = [self.cost, self.reserved, self.used].map(|it| it.share(part, whole));
        Self { cost, reserved, used }
    }
}

impl Costs {
    /// Returns the total of the apps at or under `path`.
    pub fn of(&self, path: &PathId) -> Spend {
        let inside = self.paths.iter().filter(|(it, _)| path.covers(it.as_str()));
        inside.fold(Spend::default(), |sum, (_, it)| sum.plus(*it))
    }

    /// Returns the cost that no app pays for.
    pub fn idle(&self) -> Money {
        self.nodes.minus(self.paths.values().map(|it| it.cost).sum())
    }

    /// Adds `part / whole` of `other`.
    pub fn add_share(&mut self, other: &Self, part: u64, whole: u64) {
        self.nodes = self.nodes.plus(other.nodes.share(part, whole));
        for (path, spend) in &other.paths {
            let sum = self.paths.entry(path.clone()).or_default();
            *sum = sum.plus(spend.share(part, whole));
        }
    }

    /// Merges paths into their parents until at most [`COST_PATHS_MAX`] remain, starting with the deepest and cheapest.
    /// The totals of the `kept` paths stay exact.
    pub fn compact(&mut self, kept: &BTreeSet<PathId>) {
        while self.paths.len() > COST_PATHS_MAX {
            let mergeable = self.paths.iter().filter(|(path, _)| !path.is_root() && !kept.contains(*path));
            let mut order: Vec<_> =
                mergeable.map(|(path, it)| (Reverse(path.segments().count()), it.cost, path.clone())).collect();
            order.sort();
            let Some(deepest) = order.first().map(|it| it.0) else { return };
            for (_, _, path) in order.into_iter().take_while(|it| it.0 == deepest) {
                let spend = self.paths.remove(&path).unwrap_or_default();
                let parent = self.paths.entry(path.parent()).or_default();
                *parent = parent.plus(spend);
                if self.paths.len() <= COST_PATHS_MAX {
                    return;
                }
            }
        }
    }
}

impl CostHistory {
    /// Charges `monthly` rates for the time up to `now`, keeping the totals of the `kept` paths exact. Returns whether
    /// anything changed.
    pub fn record(&mut self, monthly: &Costs, now: Timestamp, kept: &BTreeSet<PathId>) -> bool {
        // Wait for a clock that is slightly behind. If it is far behind, either clock was wrong, so start again here.
        if self.until.is_some_and(|it| now <= it && it.since_ms(now) < DAY_MS) {
            return false;
        }
        let mut from = self.until.replace(now).unwrap_or(now).max(Timestamp(now.0.saturating_sub(GAP_MS_MAX)));
        while from < now {
            let day = Timestamp(from.0 / DAY_MS * DAY_MS);
            let to = now.min(day.plus_ms(DAY_MS));
            let unrecorded_ms = DAY_MS.saturating_sub(self.days.get(&day).map_or(0, |it| it.recorded_ms));
            let ms = to.since_ms(from).min(unrecorded_ms);
            for (periods, start) in [(&mut self.days, day), (&mut self.months, day.month().0)] {
                let period = Arc::make_mut(periods.entry(start).or_default());
                period.recorded_ms += ms;
                period.costs.add_share(monthly, ms, MONTH_MS);
                period.costs.compact(kept);
            }
            from = to;
        }
        // Retention counts periods instead of comparing dates, so that a wrong clock cannot erase the history.
        for (periods, max) in [(&mut self.days, COST_DAYS_KEPT), (&mut self.months, COST_MONTHS_KEPT)] {
            *periods = periods.skip(periods.len().saturating_sub(max));
        }
        true
    }

    /// Returns what the apps at or under `path` have cost in the month of `now`, and their forecast for the whole month
    /// if they go on at the `monthly` rate.
    pub fn month_to_date(&self, path: &PathId, monthly: Money, now: Timestamp) -> (Money, Money) {
        let (start, end) = now.month();
        let spent = self.months.get(&start).map_or(Money(0), |it| it.costs.of(path).cost);
        (spent, spent.plus(monthly.share(end.since_ms(now), MONTH_MS)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR_MS: u64 = 3_600_000;

    fn at(text: &str) -> Timestamp {
        format!("{text}:00:00Z").parse().unwrap()
    }

    fn path(text: &str) -> PathId {
        PathId::parse(text).unwrap()
    }

    /// Returns rates of 10 millionths an hour for the nodes, and the given hourly amounts for apps.
    fn rates(apps: &[(&str, u64)]) -> Costs {
        let spend = |hourly| Spend { cost: Money(hourly).per_month(), ..Spend::default() };
        Costs { nodes: Money(10).per_month(), paths: apps.iter().map(|(id, it)| (path(id), spend(*it))).collect() }
    }

    fn recorded(times: &[Timestamp]) -> CostHistory {
        let mut history = CostHistory::default();
        for time in times {
            history.record(&rates(&[("/pay/api", 3)]), *time, &BTreeSet::new());
        }
        history
    }

    /// Returns each period's start, hours, app cost and idle cost.
    fn summary(periods: &OrdMap<Timestamp, Arc<CostPeriod>>) -> Vec<(Timestamp, u64, u64, u64)> {
        let row = |(start, it): (&Timestamp, &Arc<CostPeriod>)| {
            (*start, it.recorded_ms / HOUR_MS, it.costs.of(&path("/pay")).cost.0, it.costs.idle().0)
        };
        periods.iter().map(row).collect()
    }

    #[test]
    fn splits_an_outage_at_the_ends_of_days_and_months() {
        let history = recorded(&[at("2026-12-30T22"), at("2027-01-01T05")]);
        let days =
            [(at("2026-12-30T00"), 2, 6, 14), (at("2026-12-31T00"), 24, 72, 168), (at("2027-01-01T00"), 5, 15, 35)];
        assert_eq!(summary(&history.days), days);
        assert_eq!(summary(&history.months), [(at("2026-12-01T00"), 26, 78, 182), (at("2027-01-01T00"), 5, 15, 35)]);
    }

    #[test]
    fn repeated_and_late_reports_count_no_time_twice() {
        let times = ["T01", "T05", "T05", "T03", "T09"].map(|it| at(&format!("2026-03-01{it}")));
        assert_eq!(recorded(&times), recorded(&[times[0], times[4]]));
    }

    #[test]
    fn survives_a_clock_that_jumps_and_returns() {
        let (start, noon, evening) = (at("2026-03-01T00"), at("2026-03-01T12"), at("2026-03-01T18"));
        for wrong in [at("2031-06-01T00"), Timestamp(0)] {
            let history = recorded(&[start, noon, wrong, evening, at("2026-03-02T02")]);
            let hours = |day| history.days[&day].recorded_ms / HOUR_MS;
            assert!((18..=24).contains(&hours(start)), "{wrong}");
            assert_eq!(hours(at("2026-03-02T00")), 2, "{wrong}");
            assert!(history.days.len() <= 10, "{wrong}");
        }
    }

    #[test]
    fn keeps_a_bounded_number_of_periods() {
        let times: Vec<_> = (0..1_000).map(|day| at("2026-01-01T00").plus_ms(day * DAY_MS)).collect();
        let history = recorded(&times);
        assert_eq!((history.days.len(), history.months.len()), (COST_DAYS_KEPT, COST_MONTHS_KEPT));
        assert_eq!(history.days.get_max().unwrap().0, times[998]);
    }

    #[test]
    fn merging_keeps_the_totals_of_budgeted_groups() {
        let ids: Vec<String> = (0..900).map(|n| format!("/g{}/previews/pr-{n}/web", n % 300)).collect();
        let mut costs = rates(&ids.iter().map(|it| (it.as_str(), 1)).collect::<Vec<_>>());
        let kept = [path("/"), path("/g7"), path("/g8/previews/pr-8")];
        let totals = |costs: &Costs| kept.each_ref().map(|it| costs.of(it));
        let before = totals(&costs);
        costs.compact(&kept.iter().cloned().collect());
        assert_eq!((costs.paths.len(), totals(&costs)), (COST_PATHS_MAX, before));
    }

    #[test]
    fn forecast_adds_the_rest_of_the_calendar_month() {
        let history = recorded(&[at("2026-01-31T00"), at("2026-02-03T00")]);
        let figures = history.month_to_date(&path("/pay"), Money(5).per_month(), at("2026-02-03T00"));
        assert_eq!(figures, (Money(48 * 3), Money(48 * 3 + 26 * 24 * 5)));
    }
}
