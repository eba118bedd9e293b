//! Point estimates, confidence intervals and p-values for differences.

use statrs::distribution::{Beta, ContinuousCDF, StudentsT};

/// The probability in each tail of a 95% confidence interval.
pub(crate) const TAIL: f64 = 0.025;

/// An estimated log ratio.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Estimate {
    /// The point estimate.
    pub(crate) value: f64,
    /// Lower bound of the 95% confidence interval.
    pub(crate) low: f64,
    /// Upper bound of that interval.
    pub(crate) high: f64,
    /// The one-sided p-value for a true value above 0.
    pub(crate) p: f64,
}

/// From this sample size, a fifth of the values is trimmed at each end, to discard brief load spikes. Smaller samples
/// need all their values.
const TRIMMED_FROM: usize = 10;

/// Returns the number of values trimmed at each end.
const fn trimmed(n_values: usize) -> usize {
    if n_values < TRIMMED_FROM { 0 } else { n_values / 5 }
}

/// Estimates the trimmed mean with Student's t (Tukey and McLaughlin 1963). Returns `None` for fewer than two values.
pub(crate) fn mean(values: &[f64]) -> Option<Estimate> {
    let t = distribution(values.len())?;
    let sorted = sorted(values);
    let kept = &sorted[trimmed(values.len())..values.len() - trimmed(values.len())];
    let mean = kept.iter().sum::<f64>() / kept.len() as f64;
    let error = deviation_of(&sorted) / (values.len() as f64).sqrt();
    if error == 0.0 {
        // A deterministic metric, such as an instruction count.
        return Some(Estimate { value: mean, low: mean, high: mean, p: if mean > 0.0 { 0.0 } else { 1.0 } });
    }
    let reach = t.inverse_cdf(1.0 - TAIL) * error;
    Some(Estimate { value: mean, low: mean - reach, high: mean + reach, p: t.sf(mean / error) })
}

/// Returns the standard deviation that applies to [`mean`], from the winsorized values.
pub(crate) fn deviation(values: &[f64]) -> f64 {
    deviation_of(&sorted(values))
}

fn deviation_of(sorted: &[f64]) -> f64 {
    let (n, cut) = (sorted.len() as f64, trimmed(sorted.len()));
    let (Some(low), Some(high)) = (sorted.get(cut), sorted.iter().nth_back(cut)) else { return 0.0 };
    let drawn_in = || sorted.iter().map(|it| it.clamp(*low, *high));
    let mean = drawn_in().sum::<f64>() / n;
    let variance = drawn_in().map(|it| (it - mean).powi(2)).sum::<f64>() / (n - 1.0);
    variance.sqrt() / (1.0 - 2.0 * cut as f64 / n)
}

fn sorted(values: &[f64]) -> Vec<f64> {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    sorted
}

/// Returns the distribution of [`mean`] in units of its standard error, or `None` for fewer than two values.
fn distribution(n_values: usize) -> Option<StudentsT> {
    StudentsT::new(0.0, 1.0, (n_values - 2 * trimmed(n_values)) as f64 - 1.0).ok()
}

/// Returns a quantile of that distribution. Infinite for fewer than two values.
pub(crate) fn quantile(part: f64, n_values: usize) -> f64 {
    distribution(n_values).map_or(f64::INFINITY, |it| it.inverse_cdf(part))
}

/// Estimates the ratio of two rates, each given as `(events, attempts)`. Returns `None` unless both have attempts.
///
/// Exact for independent events: given the total, one side's count is binomial (Przyborowski and Wilenski 1940), so the
/// Clopper-Pearson interval applies.
pub(crate) fn rates(before: (u64, u64), now: (u64, u64)) -> Option<Estimate> {
    let [(a, a_of), (b, b_of)] = [before, now].map(|(n, of)| (n as f64, of as f64));
    if a_of == 0.0 || b_of == 0.0 {
        return None;
    }
    if a + b == 0.0 {
        return Some(Estimate { value: 0.0, low: f64::NEG_INFINITY, high: f64::INFINITY, p: 1.0 });
    }
    let part = |events: f64, others: f64| Beta::new(events, others).ok();
    let to_rates = |part: f64| (part / (1.0 - part) * a_of / b_of).ln();
    Some(Estimate {
        value: (b / b_of / (a / a_of)).ln(),
        low: part(b, a + 1.0).map_or(f64::NEG_INFINITY, |it| to_rates(it.inverse_cdf(TAIL))),
        high: part(b + 1.0, a).map_or(f64::INFINITY, |it| to_rates(it.inverse_cdf(1.0 - TAIL))),
        p: part(b, a + 1.0).map_or(1.0, |it| it.cdf(b_of / (a_of + b_of))),
    })
}

/// Applies Holm's correction for multiple comparisons.
pub(crate) fn holm(p: &[f64]) -> Vec<f64> {
    let mut order: Vec<usize> = (0..p.len()).collect();
    order.sort_by(|a, b| p[*a].total_cmp(&p[*b]));
    let mut adjusted = vec![1.0; p.len()];
    let mut largest = 0.0_f64;
    for (rank, it) in order.into_iter().enumerate() {
        largest = largest.max(p[it] * (p.len() - rank) as f64).min(1.0);
        adjusted[it] = largest;
    }
    adjusted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn near(seen: f64, expect: f64) {
        assert!((seen - expect).abs() < 1e-6 * expect.abs().max(1.0), "expected {expect}, got {seen}");
    }

    /// Each patient's extra sleep with the second drug compared with the first, from R's `sleep` data set.
    const SLEEP: [f64; 10] = [1.2, 2.4, 1.3, 1.3, 0.0, 1.0, 1.8, 0.8, 4.6, 1.4];

    /// SciPy 1.17: `ttest_1samp` of the first nine, its `confidence_interval()`, and the p of `alternative="greater"`.
    #[test]
    fn small_sample_mean_matches_t_test() {
        let it = mean(&SLEEP[..9]).unwrap();
        near(it.value, 1.6);
        near(it.low, 0.598_516_684);
        near(it.high, 2.601_483_316);
        near(it.p, 0.003_091_072_6);
    }

    /// SciPy 1.17: `mstats.trimmed_mean_ci(SLEEP, limits=(0.2, 0.2))`, and `t.sf` of the mean by `mstats.trimmed_stde` with
    /// 5 degrees of freedom.
    #[test]
    fn trimmed_mean_ignores_outliers() {
        let it = mean(&SLEEP).unwrap();
        near(it.value, 4.0 / 3.0);
        near(it.low, 0.880_825_83);
        near(it.high, 1.785_840_84);
        near(it.p, 0.000_318_187_2);
        let far = SLEEP.map(|it| if it > 4.0 { 4000.0 } else { it });
        assert_eq!(mean(&far), Some(it));
    }

    #[test]
    fn constant_values_have_zero_width_interval() {
        let it = |value: f64| mean(&[value; 5]).map(|it| (it.low, it.high, it.p));
        assert_eq!([it(0.5), it(0.0)], [Some((0.5, 0.5, 0.0)), Some((0.0, 0.0, 1.0))]);
        assert_eq!([mean(&[]), mean(&[0.5])], [None, None]);
    }

    /// R's documented example `poisson.test(c(11, 6+8+7), c(800, 1083+1050+878))` gives the ratio 1.971488 and the
    /// interval 0.8584264 to 4.2772659. The one-sided p is from SciPy 1.17's `binomtest(11, 32, 800 / 3811)`.
    #[test]
    fn rate_ratio_matches_r() {
        let it = rates((6 + 8 + 7, 1083 + 1050 + 878), (11, 800)).unwrap();
        near(it.value.exp(), 1.971_488_1);
        near(it.low.exp(), 0.858_426_4);
        near(it.high.exp(), 4.277_265_9);
        near(it.p, 0.056_008_659_8);
    }

    #[test]
    fn rate_ratio_handles_zero_events() {
        assert_eq!(rates((0, 0), (0, 100)), None);
        near(rates((0, 100), (0, 100)).unwrap().p, 1.0);
        // SciPy's `binomtest(5, 5, 0.5)`: from 0.4781762 to 1, and 0.03125.
        let it = rates((0, 100), (5, 100)).unwrap();
        assert_eq!((it.value, it.high), (f64::INFINITY, f64::INFINITY));
        near(it.low, (0.478_176_25_f64 / (1.0 - 0.478_176_25)).ln());
        near(it.p, 0.031_25);
        let it = rates((5, 100), (0, 100)).unwrap();
        assert_eq!((it.value, it.low, it.p), (f64::NEG_INFINITY, f64::NEG_INFINITY, 1.0));
    }

    /// `p.adjust(c(.01, .04, .03, .005), "holm")` in R, and `multipletests` of statsmodels 0.15.
    #[test]
    fn holm_matches_r() {
        for (seen, expect) in holm(&[0.01, 0.04, 0.03, 0.005]).into_iter().zip([0.03, 0.06, 0.06, 0.02]) {
            near(seen, expect);
        }
        assert_eq!(holm(&[0.9, 0.8]), [1.0, 1.0]);
        assert_eq!(holm(&[]), [0.0; 0]);
    }
}
