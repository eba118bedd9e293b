//! Decides from successive samples whether calls keep failing. A few errors, one burst and long polling do not count.

use model::outcomes::RequestFault;

/// The order of [`Sample::failed`].
pub(super) const FAULTS: [RequestFault; 6] = [
    RequestFault::NoResponse,
    RequestFault::ErrorStatus,
    RequestFault::NoInstance,
    RequestFault::Unreachable,
    RequestFault::Authentication,
    RequestFault::Broken,
];

/// Failures must continue for this long, which is longer than gateways need to avoid a lost node.
const FAILING_MS: u64 = 10_000;
/// They must occur in this many samples, so that two bursts are not enough.
const BAD_SAMPLES_MIN: u64 = 3;
/// A number of failures, and the percentage of all calls that it must be. A small share needs more evidence.
const THRESHOLDS: [(u64, u64); 2] = [(3, 75), (8, 25)];
const LOWEST_THRESHOLD: (u64, u64) = (50, 5);
/// Calls must succeed for this long to end a streak.
const RECOVERY_MS: u64 = 6_000;
/// Without enough calls to show a recovery, a streak ends after this long.
const EXPIRY_MS: u64 = 5 * 60_000;
/// How long clients that never give up may all wait without any response. Long polls return sooner.
const SILENCE_MAX_MS: u64 = 120_000;

/// The calls of one period.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Sample {
    pub(super) period_ms: u64,
    /// The calls without a response at its end.
    pub(super) waiting: u64,
    pub(super) succeeded: u64,
    pub(super) failed: [u64; FAULTS.len()],
    /// The calls that were given up after a wait.
    pub(super) abandoned: u64,
}

/// How calls keep failing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Verdict {
    pub(crate) fault: RequestFault,
    pub(crate) percent: u8,
    /// The time since the latest failure.
    pub(crate) quiet_ms: u64,
}

/// What earlier samples have shown.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct History {
    streak: Option<Streak>,
    /// Since the last response: how long calls have waited, and how many were given up.
    silent_ms: u64,
    abandoned: u64,
}

/// The calls from one sample with too many failures to the latest such sample.
#[derive(Debug, Default, PartialEq, Eq)]
struct Streak {
    length_ms: u64,
    bad_samples: u64,
    calls: u64,
    failures: u64,
    /// An index in [`FAULTS`].
    fault: usize,
    is_confirmed: bool,
    /// The time and the calls since the latest bad sample.
    quiet_ms: u64,
    quiet_calls: u64,
}

impl History {
    pub(super) fn add(&mut self, sample: &Sample) -> Option<Verdict> {
        let mut failed = sample.failed;
        let responses = sample.succeeded + failed.iter().sum::<u64>();
        let is_hung = self.is_hung(sample, responses);
        // Some clients of a healthy app leave too, such as those that close a page with a long poll.
        if sample.abandoned * 3 >= responses {
            failed[0] += sample.abandoned.max(is_hung.into());
        }
        let failures: u64 = failed.iter().sum();
        let calls = sample.succeeded + failures;
        if let Some(streak) = &mut self.streak {
            streak.quiet_ms += sample.period_ms;
        }
        if failures > 0 && failures * 100 >= calls * LOWEST_THRESHOLD.1 {
            let streak = self.streak.get_or_insert_default();
            streak.fault = (0..failed.len()).max_by_key(|index| failed[*index]).unwrap_or_default();
            streak.extend(calls, failures);
            streak.is_confirmed |= is_hung;
        } else {
            self.streak.as_mut()?.quiet_calls += calls;
            self.streak.take_if(|streak| streak.has_ended());
        }
        let streak = self.streak.as_ref().filter(|streak| streak.is_confirmed)?;
        Some(Verdict { fault: FAULTS[streak.fault], percent: streak.percent().max(1) as u8, quiet_ms: streak.quiet_ms })
    }

    /// Returns whether several calls have waited for long while none got a response.
    fn is_hung(&mut self, sample: &Sample, responses: u64) -> bool {
        let is_idle = sample.waiting + sample.abandoned == 0;
        if responses > 0 || (is_idle && self.streak.is_none()) {
            (self.silent_ms, self.abandoned) = (0, 0);
        }
        if responses > 0 || is_idle {
            return false;
        }
        self.silent_ms += sample.period_ms;
        self.abandoned += sample.abandoned;
        let limit_ms = if self.abandoned >= 2 { FAILING_MS } else { SILENCE_MAX_MS };
        self.abandoned + sample.waiting >= 3 && self.silent_ms > limit_ms
    }
}

impl Streak {
    fn extend(&mut self, calls: u64, failures: u64) {
        self.length_ms += std::mem::take(&mut self.quiet_ms);
        self.calls += std::mem::take(&mut self.quiet_calls) + calls;
        self.failures += failures;
        self.bad_samples += 1;
        let mut thresholds = THRESHOLDS.into_iter().chain([LOWEST_THRESHOLD]);
        let is_frequent = thresholds.any(|(failures, percent)| self.failures >= failures && self.percent() >= percent);
        self.is_confirmed |= is_frequent && self.length_ms >= FAILING_MS && self.bad_samples >= BAD_SAMPLES_MIN;
    }

    const fn percent(&self) -> u64 {
        self.failures * 100 / self.calls
    }

    /// A recovery needs as many calls as would have included three failures before.
    fn has_ended(&self) -> bool {
        let needed = 300 / self.percent().max(LOWEST_THRESHOLD.1);
        self.quiet_ms >= if self.quiet_calls >= needed { RECOVERY_MS } else { EXPIRY_MS }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn responses(succeeded: u64, errors: u64) -> Sample {
        Sample { period_ms: 2_000, succeeded, failed: [0, errors, 0, 0, 0, 0], ..Sample::default() }
    }

    fn silence(waiting: u64, abandoned: u64) -> Sample {
        Sample { waiting, abandoned, ..responses(0, 0) }
    }

    /// Returns the first and the last second of ten minutes that have a verdict.
    fn failing(sample_at: impl Fn(u64) -> Sample) -> Option<(u64, u64)> {
        let mut history = History::default();
        let seconds: Vec<u64> =
            (2..=600).step_by(2).filter(|second| history.add(&sample_at(*second)).is_some()).collect();
        Some((*seconds.first()?, *seconds.last()?))
    }

    fn every(period: u64, second: u64) -> u64 {
        second.is_multiple_of(period).into()
    }

    #[test]
    fn lasting_failures_count_until_calls_succeed_again() {
        assert_eq!(failing(|second| if second <= 60 { responses(0, 2) } else { responses(2, 0) }), Some((12, 64)));
        assert_eq!(failing(|_| responses(2, 1)), Some((16, 600)));
        assert_eq!(failing(|_| responses(900, 100)), Some((12, 600)));
        assert_eq!(failing(|second| responses(0, every(60, second))), Some((180, 600)));
    }

    #[test]
    fn a_verdict_outlasts_its_traffic_for_a_while() {
        assert_eq!(failing(|second| responses(0, (second <= 60).into())), Some((12, 358)));
    }

    #[test]
    fn a_few_errors_and_short_bursts_do_not_count() {
        assert_eq!(failing(|_| responses(990, 10)), None);
        assert_eq!(failing(|second| responses(2, every(20, second))), None);
        assert_eq!(failing(|second| if second % 60 < 8 { responses(0, 500) } else { responses(500, 0) }), None);
    }

    #[test]
    fn hanging_calls_count() {
        assert_eq!(failing(|second| silence(1, every(10, second))), Some((20, 600)));
        assert_eq!(failing(|_| silence(5, 0)), Some((122, 600)));
        assert_eq!(failing(|_| Sample { abandoned: 10, ..responses(10, 0) }), Some((12, 600)));
    }

    #[test]
    fn long_polls_and_one_slow_request_do_not_count() {
        assert_eq!(failing(|second| Sample { waiting: 20, ..responses(20 * every(60, second), 0) }), None);
        assert_eq!(failing(|_| Sample { waiting: 500, abandoned: 5, ..responses(40, 0) }), None);
        assert_eq!(failing(|_| silence(1, 0)), None);
    }
}
