//! Measurements. Runs of both builds form a block, and blocks form a series.
//!
//! Runs that are close in time share conditions such as load and temperature. They are therefore compared within a
//! block, and the block is the unit of statistical analysis.

use crate::reading::{Better, Reading, Value};
use serde::Serialize;

/// The build that a run belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// The baseline.
    Parent,
    /// The build under test.
    Child,
}

/// The order of sequential runs in a block.
///
/// Steady drift affects both sides equally, and across blocks each side follows itself as often as it follows the
/// other.
pub const ORDER: [Side; 4] = [Side::Parent, Side::Child, Side::Child, Side::Parent];

/// A value for each side.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Pair<T> {
    /// The baseline's value.
    pub parent: T,
    /// The value of the build under test.
    pub child: T,
}

impl<T> Pair<T> {
    /// Applies a function to both sides.
    pub fn map<U>(&self, make: impl Fn(&T) -> U) -> Pair<U> {
        Pair { parent: make(&self.parent), child: make(&self.child) }
    }

    fn side(&mut self, side: Side) -> &mut T {
        match side {
            Side::Parent => &mut self.parent,
            Side::Child => &mut self.child,
        }
    }
}

/// All measurements so far.
#[derive(Clone, Debug, Default)]
pub struct Measurements {
    n_blocks: usize,
    series: Vec<Series>,
}

/// One metric, block by block.
#[derive(Clone, Debug)]
pub struct Series {
    /// The metric's name.
    pub metric: String,
    pub unit: String,
    /// Whether lower or higher values are better.
    pub better: Better,
    /// Each side's values per block. Empty if that side reported none.
    pub blocks: Vec<Pair<Vec<Value>>>,
}

/// Two runs reported the same metric inconsistently.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{metric}` is reported inconsistently: unit, direction and kind must be the same in all runs")]
pub struct InconsistentMetric {
    /// The metric's name.
    pub metric: String,
}

/// Why a block has no usable data for a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Gap {
    /// One side did not report it.
    NotReported,
    /// One side did no work.
    Idle,
}

impl Measurements {
    /// Adds a block of runs.
    ///
    /// # Errors
    ///
    /// Fails if a metric is inconsistent. Do not add more blocks after an error.
    pub fn add(&mut self, runs: impl IntoIterator<Item = (Side, Vec<Reading>)>) -> Result<(), InconsistentMetric> {
        for it in &mut self.series {
            it.blocks.push(Pair::default());
        }
        self.n_blocks += 1;
        for (side, readings) in runs {
            for it in readings {
                let value = it.value;
                let series = self.series_for(it)?;
                if let Some(block) = series.blocks.last_mut() {
                    block.side(side).push(value);
                }
            }
        }
        Ok(())
    }

    /// Returns the series for a reading, creating it if needed.
    fn series_for(&mut self, it: Reading) -> Result<&mut Series, InconsistentMetric> {
        let at = self.series.iter().position(|series| series.metric == it.metric).unwrap_or(self.series.len());
        if at == self.series.len() {
            let blocks = vec![Pair::default(); self.n_blocks];
            self.series.push(Series { metric: it.metric.clone(), unit: it.unit.clone(), better: it.better, blocks });
        }
        let is_same = |series: &Series| {
            let mut others = series.blocks.iter().flat_map(|it| it.parent.iter().chain(&it.child));
            let same_kind = |other: &Value| std::mem::discriminant(other) == std::mem::discriminant(&it.value);
            series.unit == it.unit && series.better == it.better && others.all(same_kind)
        };
        self.series.get_mut(at).filter(|series| is_same(series)).ok_or(InconsistentMetric { metric: it.metric })
    }

    /// Returns the number of blocks.
    pub const fn n_blocks(&self) -> usize {
        self.n_blocks
    }

    /// Returns all metrics, in the order in which they were first reported.
    pub fn series(&self) -> &[Series] {
        &self.series
    }
}

impl Series {
    /// Returns the logarithm of the ratio of child to parent in one block.
    ///
    /// # Errors
    ///
    /// Fails if the block has no usable data.
    pub fn log_ratio(block: &Pair<Vec<Value>>) -> Result<f64, Gap> {
        Ok(mean_log(&block.child)? - mean_log(&block.parent)?)
    }

    /// Returns the log ratios of all blocks.
    ///
    /// # Errors
    ///
    /// Fails if any block has no usable data, because dropping it could bias the result.
    pub fn log_ratios(&self) -> Result<Vec<f64>, Gap> {
        self.blocks.iter().map(Self::log_ratio).collect()
    }

    /// Returns each side's failures and attempts, or `None` if the metric is not a failure rate.
    pub fn failures(&self) -> Option<Pair<(u64, u64)>> {
        let values = |side: fn(&Pair<Vec<Value>>) -> &Vec<Value>| self.blocks.iter().flat_map(side);
        Some(Pair { parent: sum_failures(values(|it| &it.parent))?, child: sum_failures(values(|it| &it.child))? })
    }
}

/// Sums failures and attempts. Returns `None` if any value is an amount.
fn sum_failures<'a>(mut values: impl Iterator<Item = &'a Value>) -> Option<(u64, u64)> {
    values.try_fold((0_u64, 0_u64), |sum, it| match it {
        Value::Failures { failed, of } => Some((sum.0.saturating_add(*failed), sum.1.saturating_add(*of))),
        Value::Amount(_) => None,
    })
}

/// Returns the mean of the logarithms, which gives a delayed run less weight than the arithmetic mean.
fn mean_log(values: &[Value]) -> Result<f64, Gap> {
    if values.is_empty() {
        return Err(Gap::NotReported);
    }
    let figures = values.iter().map(|it| it.as_f64());
    let logs = figures.map(|it| if it.is_finite() && it > 0.0 { Ok(it.ln()) } else { Err(Gap::Idle) });
    Ok(logs.sum::<Result<f64, Gap>>()? / values.len() as f64)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reading(metric: &str, unit: &str, value: Value) -> Reading {
        Reading { metric: metric.to_owned(), unit: unit.to_owned(), better: Better::Less, value }
    }

    fn amounts(metric: &str, values: [f64; 4]) -> Vec<(Side, Vec<Reading>)> {
        let reported = |it| vec![reading(metric, "s", Value::Amount(it))];
        ORDER.into_iter().zip(values.map(reported)).collect()
    }

    #[test]
    fn steady_drift_cancels_out() {
        let mut measured = Measurements::default();
        let drifting = [0, 1, 2, 3].map(|it| 1.1_f64.powi(it));
        measured.add(amounts("time", drifting)).unwrap();
        let ratios = measured.series()[0].log_ratios().unwrap();
        assert!(ratios[0].abs() < 1e-12, "{ratios:?}");
    }

    #[test]
    fn reports_missing_and_idle_blocks() {
        let mut measured = Measurements::default();
        measured.add(amounts("time", [1.0; 4])).unwrap();
        measured.add(amounts("other", [1.0, 1.0, 0.0, 1.0])).unwrap();
        let [time, other] = measured.series() else { panic!("{measured:?}") };
        assert_eq!((time.blocks.len(), other.blocks.len()), (2, 2));
        assert_eq!(time.log_ratios(), Err(Gap::NotReported));
        assert_eq!(Series::log_ratio(&other.blocks[1]), Err(Gap::Idle));
    }

    #[test]
    fn rejects_inconsistent_metric() {
        let mut measured = Measurements::default();
        measured.add([(Side::Parent, vec![reading("errors", "", Value::Amount(1.0))])]).unwrap();
        for it in [
            reading("errors", "s", Value::Amount(1.0)),
            reading("errors", "", Value::Failures { failed: 1, of: 2 }),
            Reading { better: Better::More, ..reading("errors", "", Value::Amount(1.0)) },
        ] {
            let output = measured.clone().add([(Side::Child, vec![it])]).unwrap_err().to_string();
            assert!(output.starts_with("`errors` is reported inconsistently"), "{output}");
        }
    }

    #[test]
    fn failures_are_counted_over_all_blocks() {
        let mut measured = Measurements::default();
        for failed in [1, 2] {
            let reported = |failed| vec![reading("errors", "", Value::Failures { failed, of: 10 })];
            measured.add([(Side::Parent, reported(0)), (Side::Child, reported(failed))]).unwrap();
        }
        assert_eq!(measured.series()[0].failures(), Some(Pair { parent: (0, 20), child: (3, 20) }));
    }
}
