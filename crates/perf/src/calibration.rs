//! Estimates the smallest detectable change on a host by comparing a build with itself.

use crate::measured::Series;
use crate::statistics::{TAIL, deviation, quantile};

/// Statistical power: the probability of finding a change that is reported as detectable.
pub const POWER: f64 = 0.9;

/// How much a metric varies from block to block.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Noise(f64);

impl Noise {
    /// Estimates the noise from blocks that compare a build with itself. Returns `None` for missing data or a failure
    /// rate.
    pub fn estimate(series: &Series) -> Option<Self> {
        if series.failures().is_some() {
            return None;
        }
        let ratios = series.log_ratios().ok()?;
        // The true difference is zero, so each ratio is equally likely with the opposite sign.
        let both: Vec<f64> = ratios.iter().flat_map(|it| [*it, -it]).collect();
        (!ratios.is_empty()).then(|| Self(deviation(&both)))
    }

    /// Returns the relative standard deviation: 0.02 is 2%.
    pub fn deviation(self) -> f64 {
        self.0.exp_m1()
    }

    /// Returns the smallest regression that `n_blocks` blocks detect with 90% power: 0.1 is 10%.
    ///
    /// A regression below the warning threshold is never reported, even if it is detectable.
    pub fn detectable_change(self, n_blocks: usize) -> f64 {
        let reach = quantile(1.0 - TAIL, n_blocks) + quantile(POWER, n_blocks);
        (reach * self.0 / (n_blocks as f64).sqrt()).exp_m1()
    }
}
