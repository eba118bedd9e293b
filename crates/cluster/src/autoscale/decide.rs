//! Decides the instance count of one app.

use model::ClusterTime;
use model::autoscale::{Autoscale, Reading};

/// The load may exceed the target by this percentage before instances are added. Removing one needs a load at or below
/// the target, so a load near the boundary causes no back and forth.
const TOLERANCE_PERCENT: u128 = 10;

/// Everything that a decision depends on.
#[derive(Clone, Debug)]
pub struct Inputs<'a> {
    /// The app's settings.
    pub settings: &'a Autoscale,
    /// The current count.
    pub count: u32,
    /// The number of healthy instances.
    pub serving: u32,
    /// The load, by each metric that has a target.
    pub readings: Vec<Reading>,
    /// Whether a deployment is changing the app.
    pub is_deploying: bool,
    /// Whether that deployment is paused.
    pub is_paused: bool,
    /// The highest [`Decision::demand`] within the scale-down window, and when it was last seen.
    pub peak: Option<(ClusterTime, u32)>,
    /// The current time.
    pub now: ClusterTime,
}

/// A decision and what it was based on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decision {
    /// When it was made.
    pub at: ClusterTime,
    /// The count before it.
    pub from: u32,
    /// The count after it.
    pub to: u32,
    /// The count that later decisions must keep for the length of the scale-down window.
    pub demand: u32,
    /// Why the count changes or stays.
    pub reason: Reason,
    /// The load.
    pub readings: Vec<Reading>,
}

/// The reason for a decision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The load is above the target.
    ScaleUp,
    /// The load has been below the target for the whole window.
    ScaleDown,
    /// The count fits the load.
    Steady,
    /// The load needs fewer instances than the minimum.
    AtMin,
    /// The load needs more instances than the maximum.
    AtMax,
    /// The load needs more instances, but half of the current ones are not healthy yet.
    AwaitingInstances,
    /// The load needs fewer instances, but has not done so for the whole window.
    Stabilizing {
        /// When the window ends if the load stays low.
        until: ClusterTime,
    },
    /// Part of the load is unknown.
    MissingSamples,
    /// The load needs fewer instances, but a deployment is in progress.
    Deploying,
    /// The app's deployment is paused.
    Paused,
    /// The app is stopped, or its deployment has not started it yet.
    Stopped,
}

/// Returns the count that carries the load at the targets. The metric that needs the most instances wins.
pub fn decide(inputs: Inputs<'_>) -> Decision {
    let (to, demand, reason) = choose(&inputs);
    Decision { at: inputs.now, from: inputs.count, to, demand, reason, readings: inputs.readings }
}

/// Returns the new count, the demand and the reason.
fn choose(inputs: &Inputs<'_>) -> (u32, u32, Reason) {
    let Inputs { settings, count, serving, ref readings, peak, .. } = *inputs;
    let keep = |reason| (count, count, reason);
    if inputs.is_paused {
        return keep(Reason::Paused);
    }
    if count == 0 {
        return keep(Reason::Stopped);
    }
    let needed = readings.iter().map(Reading::needed).max().unwrap_or(0);
    let demand = settings.clamp(needed);
    if readings.iter().any(|it| exceeds_tolerance(it, count)) {
        // Doubling what is healthy limits the effect of one bad sample, and of instances that cannot start.
        return match demand.min(serving.saturating_mul(2)) {
            to if to > count => (to, to, Reason::ScaleUp),
            _ if demand > count => keep(Reason::AwaitingInstances),
            _ => keep(Reason::AtMax),
        };
    }
    if !readings.iter().all(Reading::is_complete) {
        return keep(Reason::MissingSamples);
    }
    if demand >= count {
        return keep(if needed < count { Reason::AtMin } else { Reason::Steady });
    }
    if inputs.is_deploying {
        return keep(Reason::Deploying);
    }
    match peak {
        Some((at, peak)) if peak >= count => {
            (count, demand, Reason::Stabilizing { until: at.plus_ms(settings.scale_down_after_ms) })
        }
        _ => (peak.map_or(demand, |it| it.1.max(demand)), demand, Reason::ScaleDown),
    }
}

fn exceeds_tolerance(reading: &Reading, count: u32) -> bool {
    let capacity_milli = u128::from(reading.target) * 1000 * u128::from(count);
    u128::from(reading.total_milli) * 100 > capacity_milli * (100 + TOLERANCE_PERCENT)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::autoscale::Metric;
    use std::collections::BTreeMap;

    const SETTINGS: Autoscale =
        Autoscale { min: 2, max: 10, targets: BTreeMap::new(), interval_ms: 15_000, scale_down_after_ms: 300_000 };

    fn rps(total: u64) -> Reading {
        Reading { metric: Metric::Rps, target: 100, total_milli: total * 1000, sources: 1, missing: 0 }
    }

    /// Decides for four healthy instances, after `change`.
    fn decided(readings: &[Reading], change: impl FnOnce(&mut Inputs<'_>)) -> (u32, Reason) {
        let (settings, readings, now) = (&SETTINGS, readings.to_vec(), ClusterTime(1_000));
        let mut inputs =
            Inputs { settings, count: 4, serving: 4, readings, is_deploying: false, is_paused: false, peak: None, now };
        change(&mut inputs);
        let decision = decide(inputs);
        (decision.to, decision.reason)
    }

    #[test]
    fn count_follows_the_load_within_tolerance_and_bounds() {
        for (total, expect) in [
            (0, (2, Reason::ScaleDown)),
            (300, (3, Reason::ScaleDown)),
            (301, (4, Reason::Steady)),
            (440, (4, Reason::Steady)),
            (441, (5, Reason::ScaleUp)),
            (u64::MAX / 1000, (8, Reason::ScaleUp)),
        ] {
            assert_eq!(decided(&[rps(total)], |_| {}), expect, "{total}");
        }
        assert_eq!(decided(&[rps(5_000)], |it| (it.count, it.serving) = (8, 8)), (10, Reason::ScaleUp));
        assert_eq!(decided(&[rps(5_000)], |it| (it.count, it.serving) = (10, 10)), (10, Reason::AtMax));
        assert_eq!(decided(&[rps(0)], |it| it.count = 2), (2, Reason::AtMin));
        assert_eq!(decided(&[rps(5_000)], |it| it.serving = 2), (4, Reason::AwaitingInstances));
    }

    #[test]
    fn metric_that_needs_most_wins() {
        let cpu = Reading { metric: Metric::Cpu, target: 50, ..rps(300) };
        assert_eq!(decided(&[cpu, rps(10)], |_| {}), (6, Reason::ScaleUp));
        assert_eq!(decided(&[cpu, rps(700)], |_| {}), (7, Reason::ScaleUp));
    }

    #[test]
    fn missing_samples_can_scale_up_but_never_down() {
        for partial in [Reading { missing: 1, ..rps(0) }, Reading { sources: 0, ..rps(0) }] {
            assert_eq!(decided(&[rps(10), partial], |_| {}), (4, Reason::MissingSamples));
            assert_eq!(decided(&[rps(600), partial], |_| {}), (6, Reason::ScaleUp));
        }
    }

    #[test]
    fn scales_down_only_to_the_peak_of_the_window() {
        let until = ClusterTime(300_500);
        assert_eq!(decided(&[rps(0)], |it| it.peak = Some((ClusterTime(500), 4))), (4, Reason::Stabilizing { until }));
        assert_eq!(decided(&[rps(0)], |it| it.peak = Some((ClusterTime(500), 3))), (3, Reason::ScaleDown));
    }

    #[test]
    fn deployments_and_stopped_apps_limit_scaling() {
        assert_eq!(decided(&[rps(0)], |it| it.is_deploying = true), (4, Reason::Deploying));
        assert_eq!(decided(&[rps(600)], |it| it.is_deploying = true), (6, Reason::ScaleUp));
        assert_eq!(decided(&[rps(600)], |it| it.is_paused = true), (4, Reason::Paused));
        assert_eq!(decided(&[rps(600)], |it| it.count = 0), (0, Reason::Stopped));
    }
}
