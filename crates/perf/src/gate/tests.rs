//! Tests of the verdict rules, and of their error rates under the noise of a shared host.

use super::*;
use crate::calibration::Noise;
use crate::measured::{ORDER, Side};
use crate::reading::Reading;
use statrs::distribution::{ContinuousCDF, Normal};
use std::f64::consts::E;

/// Builds one metric's measurements from `(parent, child)` values per block.
fn measured(better: Better, blocks: &[(f64, f64)]) -> Measurements {
    let mut measured = Measurements::default();
    for (parent, child) in blocks {
        let reported =
            |it: f64| vec![Reading { metric: "it".to_owned(), unit: String::new(), better, value: Value::Amount(it) }];
        measured.add([(Side::Parent, reported(*parent)), (Side::Child, reported(*child))]).unwrap();
    }
    measured
}

fn outcome(judgement: &GateResult) -> (Verdict, bool) {
    (judgement.verdict, judgement.is_open)
}

#[test]
fn verdicts_by_estimate_and_interval() {
    use Verdict::{Fail, Inconclusive, Pass, Warn};
    let (quiet, noisy) = (0.01, 0.12);
    for (change, noise, expect) in [
        (0.0, quiet, (Pass, false)),
        (0.03, quiet, (Pass, false)),
        (0.05, quiet, (Warn, false)),
        (0.07, quiet, (Warn, false)),
        (0.1, quiet, (Fail, false)),
        (0.15, quiet, (Fail, false)),
        (-0.3, quiet, (Pass, false)),
        (0.0, noisy, (Inconclusive, true)),
        (0.14, noisy, (Warn, true)),
        (0.5, noisy, (Fail, false)),
        (-0.3, noisy, (Pass, false)),
    ] {
        let blocks = [-1.0, -0.5, 0.0, 0.5, 1.0].map(|it| (1.0, (1.0 + change) * E.powf(noise * it)));
        let seen = evaluate(&measured(Better::Less, &blocks), &Rules::default(), 3);
        assert_eq!(outcome(&seen), expect, "{change} with noise {noise}: {:?}", seen.findings[0].ratio);
        let swapped = blocks.map(|(parent, child)| (child, parent));
        let seen = evaluate(&measured(Better::More, &swapped), &Rules::default(), 3);
        assert_eq!(outcome(&seen), expect, "{change} with noise {noise}, higher is better");
    }
}

#[test]
fn zero_work_is_inconclusive() {
    for (blocks, why) in [
        (&[(1.0, 1.0), (0.0, 1.0), (1.0, 1.0)][..], "no work was done in 1 of 3 blocks"),
        (&[(0.0, 0.0), (0.0, 0.0)], "no work was done in 2 of 2 blocks"),
    ] {
        let seen = evaluate(&measured(Better::More, blocks), &Rules::default(), 1);
        assert_eq!(outcome(&seen), (Verdict::Inconclusive, false));
        assert_eq!(seen.findings[0].why.as_deref(), Some(why));
    }
    assert_eq!(outcome(&evaluate(&Measurements::default(), &Rules::default(), 1)), (Verdict::Inconclusive, false));
    assert_eq!(
        outcome(&evaluate(&measured(Better::Less, &[(1.0, 2.0)]), &Rules::default(), 1)),
        (Verdict::Inconclusive, true)
    );
}

#[test]
fn non_critical_metric_only_warns() {
    let rule = Rule { is_critical: false, ..Rule::default() };
    let rules = Rules { overrides: BTreeMap::from([("it".to_owned(), rule)]), ..Rules::default() };
    let seen = evaluate(&measured(Better::Less, &[(1.0, 2.0); 3]), &rules, 1);
    assert_eq!(outcome(&seen), (Verdict::Warn, false));
    let seen = evaluate(&measured(Better::Less, &[(1.0, 0.0); 3]), &rules, 1);
    assert_eq!((outcome(&seen), seen.findings[0].verdict), ((Verdict::Pass, false), Verdict::Inconclusive));
}

#[test]
fn failure_counts_use_exact_test() {
    use Verdict::{Fail, Inconclusive, Pass};
    for (parent, child, expect) in [
        ((0, 1000), (0, 1000), Pass),
        ((0, 1000), (1, 1000), Pass),
        ((0, 1000), (20, 1000), Fail),
        ((50, 1000), (60, 1000), Pass),
        ((50, 1000), (0, 1000), Pass),
        ((50, 1000), (500, 10_000), Pass),
        ((0, 0), (0, 1000), Inconclusive),
    ] {
        let reported = |(failed, of)| {
            let value = Value::Failures { failed, of };
            vec![Reading { metric: "errors".to_owned(), unit: String::new(), better: Better::Less, value }]
        };
        let mut measured = Measurements::default();
        measured.add([(Side::Parent, reported(parent)), (Side::Child, reported(child))]).unwrap();
        assert_eq!(evaluate(&measured, &Rules::default(), 3).verdict, expect, "{parent:?} {child:?}");
    }
}

#[test]
fn block_count_doubles_up_to_the_limit() {
    let all = |it: AnalysisSchedule| std::iter::successors(it.next(0), |n| it.next(*n)).collect::<Vec<_>>();
    assert_eq!(all(AnalysisSchedule::new(5, 80)), [5, 10, 20, 40, 80]);
    assert_eq!(all(AnalysisSchedule::new(5, 12)), [5, 10, 12]);
    assert_eq!(all(AnalysisSchedule::new(5, 1)), [5]);
    assert_eq!(all(AnalysisSchedule::new(0, 0)), [2]);
    assert_eq!([AnalysisSchedule::new(5, 20).count(), AnalysisSchedule::new(2, 2).count()], [3, 1]);
}

/// A simulated shared host that runs commands in sequence. A run is the mean of six five-second samples, and the
/// logarithm of a sample is the sum of:
///
/// - host and day effects of 4 % each, constant within a series;
/// - a drift of 5 %, with an autocorrelation of 0.95 between samples;
/// - independent noise of 10 %.
///
/// At these levels, naive rules failed a third of all unchanged builds.
///
/// A bursty host also has noisy neighbors, which arrive or leave in a tenth of all runs and slow everything by 50 %.
struct SimulatedHost {
    rng: fastrand::Rng,
    level: f64,
    drift: f64,
    is_bursty: bool,
    has_neighbours: bool,
}

impl SimulatedHost {
    fn new(seed: u64, is_bursty: bool) -> Self {
        let rng = fastrand::Rng::with_seed(seed);
        let mut it = Self { rng, level: 0.0, drift: 0.0, is_bursty, has_neighbours: false };
        it.level = 0.04 * it.normal() + 0.04 * it.normal();
        it.drift = 0.05 * it.normal();
        it
    }

    fn normal(&mut self) -> f64 {
        Normal::new(0.0, 1.0).unwrap().inverse_cdf(self.rng.f64().max(f64::MIN_POSITIVE))
    }

    /// Returns the measured time of a run whose true time is `time`.
    fn run(&mut self, time: f64) -> f64 {
        self.has_neighbours ^= self.is_bursty && self.rng.f64() < 0.1;
        let time = if self.has_neighbours { 1.5 * time } else { time };
        let samples = (0..6).map(|_| {
            self.drift = 0.95 * self.drift + 0.05 * (1.0_f64 - 0.95 * 0.95).sqrt() * self.normal();
            (self.level + self.drift + 0.1 * self.normal()).exp()
        });
        time * samples.sum::<f64>() / 6.0
    }

    fn block(&mut self, change: f64) -> Vec<(Side, Vec<Reading>)> {
        let run = |side| {
            let time = self.run(if side == Side::Child { 1.0 + change } else { 1.0 });
            let value = Value::Amount(time);
            let reading = Reading { metric: "time".to_owned(), unit: "s".to_owned(), better: Better::Less, value };
            (side, vec![reading])
        };
        ORDER.map(run).into()
    }
}

/// Returns the verdict of a full sequential comparison, as in `ekiden perf compare`.
fn compare(seed: u64, is_bursty: bool, change: f64, fail: f64) -> Verdict {
    let rules = Rules { default_rule: Rule { fail, ..Rule::default() }, ..Rules::default() };
    let (mut machine, mut measured, looks) =
        (SimulatedHost::new(seed, is_bursty), Measurements::default(), AnalysisSchedule::new(5, 80));
    let mut verdict = Verdict::Inconclusive;
    while let Some(n_blocks) = looks.next(measured.n_blocks()) {
        while measured.n_blocks() < n_blocks {
            measured.add(machine.block(change)).unwrap();
        }
        let judgement = evaluate(&measured, &rules, looks.count());
        verdict = judgement.verdict;
        if !judgement.is_open {
            break;
        }
    }
    verdict
}

/// Returns how many of 1000 comparisons fail.
fn failures(is_bursty: bool, change: f64, fail: f64) -> usize {
    (0..1000).filter(|seed| compare(*seed, is_bursty, change, fail) == Verdict::Fail).count()
}

#[test]
fn unchanged_builds_rarely_fail() {
    for (fail, is_bursty) in [(0.05, false), (0.1, false), (0.05, true), (0.1, true)] {
        let n_failed = failures(is_bursty, 0.0, fail);
        assert!(n_failed <= 20, "{n_failed} of 1000 at {fail}, bursty: {is_bursty}");
    }
}

#[test]
fn detects_ten_percent_regression() {
    for (fail, is_bursty) in [(0.05, false), (0.1, false), (0.1, true)] {
        let n_failed = failures(is_bursty, 0.1, fail);
        assert!(n_failed >= 975, "{n_failed} of 1000 at {fail}, bursty: {is_bursty}");
    }
}

#[test]
fn detects_the_calibrated_minimum_change() {
    let calibrated = |seed| {
        let (mut machine, mut measured) = (SimulatedHost::new(seed, false), Measurements::default());
        (0..10).for_each(|_| measured.add(machine.block(0.0)).unwrap());
        Noise::estimate(&measured.series()[0]).unwrap()
    };
    // Ten blocks estimate the noise only to within a quarter, so use the median of several calibrations.
    let mut visible: Vec<f64> = (0..31).map(|seed| calibrated(seed).detectable_change(10)).collect();
    visible.sort_by(f64::total_cmp);
    let is_found = |seed: &u64| {
        let (mut machine, mut measured) = (SimulatedHost::new(1000 + seed, false), Measurements::default());
        (0..10).for_each(|_| measured.add(machine.block(visible[15])).unwrap());
        evaluate(&measured, &Rules::default(), 1).findings[0].ratio.unwrap().low > 1.0
    };
    let n_found = (0..200).filter(is_found).count();
    assert!((165..=195).contains(&n_found), "a change of {} was detected in {n_found} of 200 trials", visible[15]);
}
