//! Schedules and evaluates the health checks of one instance (RAML `AppHealthCheck`).
//!
//! The rules follow Marathon: one probe per interval, failures during the grace period count only after the first
//! success, and too many consecutive failures fail the instance. There is one difference, to speed up deployments.
//! While failures do not count yet, a check runs immediately and then after 100, 200, 400 ms and so on, up to its
//! interval. A service that is up after 150 ms is seen as healthy after 300 ms instead of five seconds.
//!
//! Failures that do not count are recorded for display. The first few that count do not deregister the instance, since
//! a glitch that hit all instances would otherwise deregister them all. To remove a broken instance quickly anyway, the
//! check is repeated after one second. These rechecks do not count toward killing the instance.

use model::{CheckResult, Health, HealthCheck, HealthCheckFailure, Timestamp};

/// Delay after the first failed probe of a check that has never succeeded. Doubles after each failure.
const FIRST_RETRY_MS: u64 = 100;

/// The longest delay after a failed probe while requests wait for the instance's app to wake.
pub(crate) const WAKING_RETRY_MS: u64 = 50;

/// How long that applies, which is as long as gateways hold a request by default.
pub(crate) const WAKING_MS: u64 = 60_000;

/// Marathon's maximum delay before the first probe when there is no grace period.
const FIRST_PROBE_MS: u64 = 5_000;

/// How long to wait for a result after a probe's deadline before discarding the probe.
const RESULT_MARGIN_MS: u64 = 5_000;

/// Delay between a tolerated failure and the recheck.
const RECHECK_MS: u64 = 1_000;

/// The result of a health probe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProbeOutcome {
    /// The probe succeeded.
    Success,
    /// The probe failed for this reason.
    Failure(String),
    /// The instance sent an HTTP response that counts as a failure.
    HttpFailure(FailedResponse),
    /// Nothing listens on the port. This is not transient, so the instance is deregistered immediately.
    Refused(String),
    /// The response is ignored or the probe could not run. Missing information never makes an instance unhealthy.
    Ignored,
}

/// The HTTP response to a failed health check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailedResponse {
    /// The status code.
    pub status: u16,
    /// Why the response counts as a failure.
    pub cause: String,
    /// The start of the body.
    pub body: String,
}

/// The health checks of one running instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HealthChecker {
    /// When the agent first saw the container running.
    since: Timestamp,
    list: Vec<Check>,
    /// The number of the first check. Late results for earlier definitions have lower numbers.
    first: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Check {
    spec: HealthCheck,
    result: CheckResult,
    /// Whether any result has counted yet.
    has_result: bool,
    /// Consecutive failures, including rechecks.
    misses: u32,
    /// The next or current probe is a recheck.
    is_recheck: bool,
    /// The last probe found nothing listening.
    refused: bool,
    /// When to probe next.
    due: Timestamp,
    /// The deadline of the probe in progress.
    deadline: Option<Timestamp>,
    /// The next delay while failures do not count.
    pause_ms: u64,
    /// Set if the check was hurried: when its first probe would have been. Earlier failures do not count.
    regular_start: Option<Timestamp>,
    /// The last response, if it was a failure.
    last_response: Option<HealthCheckFailure>,
}

impl HealthChecker {
    /// Creates the checks for an instance first seen running at `since`.
    ///
    /// `known` holds results from before an agent restart, so a healthy instance stays healthy until a probe fails.
    /// `spread` is any per-instance number, used to stagger the first probes after a restart.
    pub fn new(specs: &[HealthCheck], since: Timestamp, known: &[CheckResult], spread: u64) -> Self {
        let known = if known.len() == specs.len() { known } else { &[] };
        let checks = specs.iter().enumerate().map(|(n, spec)| {
            let result = known.get(n).cloned().unwrap_or_default();
            let has_result = result.alive || result.consecutive_failures > 0;
            let wait_ms = if has_result {
                spread % spec.interval_ms.clamp(1, FIRST_PROBE_MS)
            } else if spec.mesos && spec.delay_ms > 0 {
                spec.delay_ms
            } else if spec.grace_ms == 0 {
                spec.interval_ms.min(FIRST_PROBE_MS)
            } else {
                0
            };
            let due = since.plus_ms(wait_ms);
            Check {
                spec: spec.clone(),
                misses: result.consecutive_failures,
                // Keep the registration state until the next probe.
                refused: !result.alive && !result.below_threshold,
                result,
                has_result,
                is_recheck: false,
                due,
                deadline: None,
                pause_ms: FIRST_RETRY_MS,
                regular_start: None,
                last_response: None,
            }
        });
        Self { since, list: checks.collect(), first: 0 }
    }

    /// Probes new checks immediately and at short intervals, because their result is awaited. No failure counts earlier.
    pub(crate) fn probe_eagerly(&mut self) {
        for check in self.list.iter_mut().filter(|it| !it.has_result && it.regular_start.is_none()) {
            check.regular_start = Some(std::mem::replace(&mut check.due, self.since));
        }
    }

    /// Returns whether the checks have exactly these definitions.
    pub fn has_specs(&self, specs: &[HealthCheck]) -> bool {
        self.list.len() == specs.len() && self.list.iter().zip(specs).all(|(check, spec)| check.spec == *spec)
    }

    /// Returns the definitions.
    pub fn specs(&self) -> Vec<HealthCheck> {
        self.list.iter().map(|it| it.spec.clone()).collect()
    }

    /// Returns whether `specs` define the same probes, ignoring timing and thresholds.
    pub fn has_same_probes(&self, specs: &[HealthCheck]) -> bool {
        self.list.iter().map(|it| it.spec.probe_key()).eq(specs.iter().map(HealthCheck::probe_key))
    }

    /// Returns the first unused check number.
    pub fn next_number(&self) -> u32 {
        self.first + self.list.len() as u32
    }

    /// Returns checks for new definitions, numbered from `first`. A check whose probe is unchanged keeps its results,
    /// even if its interval or thresholds differ.
    #[must_use]
    pub fn redefined(&self, specs: &[HealthCheck], first: u32, now: Timestamp) -> Self {
        let mut new = Self { first, ..Self::new(specs, self.since, &[], 0) };
        for check in &mut new.list {
            check.due = check.due.max(now);
            let same = |it: &&Check| it.spec == check.spec;
            let asks_the_same = |it: &&Check| it.spec.probe_key() == check.spec.probe_key();
            if let Some(old) = self.list.iter().find(same).or_else(|| self.list.iter().find(asks_the_same)) {
                // Repeat a probe in progress, because its result would arrive under the old number.
                let next = if old.deadline.is_some() { now } else { now.plus_ms(check.spec.interval_ms.max(1)) };
                *check = Check { spec: check.spec.clone(), due: old.due.min(next), deadline: None, ..old.clone() };
            }
        }
        new
    }

    /// Returns the definition of the check with this number.
    pub fn spec(&self, check: u32) -> Option<&HealthCheck> {
        self.list.get(check.checked_sub(self.first)? as usize).map(|it| &it.spec)
    }

    /// Returns the checks to probe now. Each stays in progress until [`HealthChecker::record`].
    pub fn due(&mut self, now: Timestamp) -> Vec<u32> {
        let mut due = Vec::new();
        for (n, check) in self.list.iter_mut().enumerate() {
            if check.deadline.is_some_and(|until| now > until) {
                check.deadline = None;
            }
            if check.deadline.is_none() && check.due <= now {
                check.deadline = Some(now.plus_ms(check.spec.timeout_ms + RESULT_MARGIN_MS));
                check.due = now.plus_ms(check.spec.interval_ms.max(1));
                due.push(self.first + n as u32);
            }
        }
        due
    }

    /// Returns when [`HealthChecker::due`] must be called next.
    pub fn wake_at(&self) -> Option<Timestamp> {
        self.list.iter().map(|it| it.deadline.map_or(it.due, |until| until.plus_ms(1))).min()
    }

    /// Records a probe's result. Returns whether to report it: a first success, a status change, a failure that counts,
    /// or a new failure cause. A healthy instance stays registered for fewer than `leave_after` consecutive failures.
    pub fn record(&mut self, check: u32, outcome: ProbeOutcome, leave_after: u32, now: Timestamp) -> bool {
        let Some(n) = check.checked_sub(self.first) else { return false };
        let Some(check) = self.list.get_mut(n as usize) else { return false };
        check.deadline = None;
        let (age_ms, is_early) = (now.since_ms(self.since), check.regular_start.is_some_and(|start| now < start));
        let counts = check.has_result || (age_ms >= check.spec.grace_ms && !is_early);
        if check.regular_start.is_some() && age_ms < WAKING_MS {
            check.pause_ms = check.pause_ms.min(WAKING_RETRY_MS);
        }
        let is_first_failure = check.last_response.is_none();
        let is_second_look = std::mem::take(&mut check.is_recheck);
        match &outcome {
            ProbeOutcome::Success => check.last_response = None,
            ProbeOutcome::Failure(cause) | ProbeOutcome::Refused(cause) => {
                check.last_response =
                    Some(HealthCheckFailure { at: now, cause: cause.clone(), ..HealthCheckFailure::default() });
            }
            ProbeOutcome::HttpFailure(FailedResponse { status, cause, body }) => {
                let (cause, body) = (cause.clone(), body.clone());
                check.last_response = Some(HealthCheckFailure { at: now, status: Some(*status), cause, body });
            }
            ProbeOutcome::Ignored => {}
        }
        let (cause, refused) = match outcome {
            ProbeOutcome::Success => return check.succeeded(now),
            ProbeOutcome::Failure(cause) | ProbeOutcome::HttpFailure(FailedResponse { cause, .. }) => {
                (Some(cause), false)
            }
            ProbeOutcome::Refused(cause) => (Some(cause), true),
            ProbeOutcome::Ignored => (None, false),
        };
        if !counts {
            check.due = check.due.min(now.plus_ms(check.pause_ms));
            check.pause_ms = check.pause_ms.saturating_mul(2);
        }
        match cause {
            None => false,
            Some(cause) if counts => {
                check.refused = refused;
                check.failed(cause, is_second_look, leave_after, now);
                true
            }
            Some(cause) => check.record_grace_failure(cause, now) || is_first_failure,
        }
    }

    /// Returns the combined health, or [`Health::Unknown`] if there are no checks.
    pub fn health(&self) -> Health {
        let failed = |it: &Check| it.spec.max_failures > 0 && it.result.consecutive_failures >= it.spec.max_failures;
        if self.list.iter().any(failed) {
            Health::Failed
        } else if self.list.iter().any(|it| it.has_result && !it.result.alive) {
            Health::Unhealthy
        } else if self.list.is_empty() || self.list.iter().any(|it| !it.has_result) {
            Health::Unknown
        } else {
            Health::Healthy
        }
    }

    /// Returns whether a check is not passing, although none of the probes that this checker has made is failing.
    pub(crate) fn awaits_probe(&self) -> bool {
        self.list.iter().any(|check| !check.result.alive) && self.list.iter().all(|check| check.last_response.is_none())
    }

    /// Returns whether the instance is unhealthy but still below the deregistration threshold.
    pub fn is_below_threshold(&self) -> bool {
        self.health() == Health::Unhealthy && self.list.iter().all(|it| it.result.alive || it.result.below_threshold)
    }

    /// Returns whether every check passes, or has failed only once after passing.
    pub fn missed_one(&self) -> bool {
        let missed_one = |it: &Check| it.misses == 1 && !it.refused && it.result.first_success.is_some();
        !self.list.is_empty() && self.list.iter().all(|it| it.has_result && (it.result.alive || missed_one(it)))
    }

    /// Returns why the instance is unhealthy.
    pub fn cause(&self) -> Option<String> {
        self.list.iter().filter(|it| !it.result.alive).find_map(|it| it.result.last_failure_cause.clone())
    }

    /// Returns the latest response to a failing check.
    pub fn last_response(&self) -> Option<HealthCheckFailure> {
        self.list.iter().filter_map(|it| it.last_response.as_ref()).max_by_key(|it| it.at).cloned()
    }

    /// Returns the results in definition order, or an empty list if there are none yet.
    pub fn results(&self) -> Vec<CheckResult> {
        if self.list.iter().any(|it| it.result != CheckResult::default()) {
            self.list.iter().map(|it| it.result.clone()).collect()
        } else {
            Vec::new()
        }
    }
}

impl Check {
    fn succeeded(&mut self, now: Timestamp) -> bool {
        let news = !self.has_result || !self.result.alive;
        self.has_result = true;
        (self.misses, self.refused) = (0, false);
        if news {
            self.result.alive = true;
            self.result.below_threshold = false;
            self.result.consecutive_failures = 0;
            self.result.first_success.get_or_insert(now);
            self.result.last_success = Some(now);
        }
        news
    }

    fn failed(&mut self, cause: String, is_second_look: bool, leave_after: u32, now: Timestamp) {
        self.has_result = true;
        self.misses = self.misses.saturating_add(1);
        let result = &mut self.result;
        let served = result.alive || result.below_threshold;
        result.alive = false;
        if !is_second_look {
            result.consecutive_failures = result.consecutive_failures.saturating_add(1);
        }
        let given_up = self.spec.max_failures > 0 && result.consecutive_failures >= self.spec.max_failures;
        result.below_threshold = served && !self.refused && !given_up && self.misses < leave_after;
        result.last_failure = Some(now);
        result.last_failure_cause = Some(cause);
        let soon = now.plus_ms(RECHECK_MS);
        if result.below_threshold && soon < self.due {
            self.due = soon;
            self.is_recheck = true;
        }
    }

    /// Records a failure that does not count yet. Returns whether its cause is new.
    fn record_grace_failure(&mut self, cause: String, now: Timestamp) -> bool {
        let news = self.result.last_failure_cause.as_ref() != Some(&cause);
        if news {
            self.result.last_failure = Some(now);
            self.result.last_failure_cause = Some(cause);
        }
        news
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{CheckPort, HealthKind};

    const START: Timestamp = Timestamp(1_000_000);

    fn check(grace_ms: u64, max_failures: u32) -> HealthCheck {
        let kind = HealthKind::Tcp { port: CheckPort::Index(0) };
        HealthCheck {
            kind,
            mesos: false,
            container: String::new(),
            ipv6: false,
            grace_ms,
            interval_ms: 10_000,
            timeout_ms: 2_000,
            max_failures,
            delay_ms: 0,
        }
    }

    fn fail() -> ProbeOutcome {
        ProbeOutcome::Failure("refused".into())
    }

    /// Feeds timed results to one check. Returns the health and the report flag after each.
    fn check_history(spec: HealthCheck, responses: &[(u64, ProbeOutcome)]) -> Vec<(Health, bool)> {
        let mut checks = HealthChecker::new(&[spec], START, &[], 0);
        let after = |(ms, outcome): &(u64, ProbeOutcome)| {
            let news = checks.record(0, outcome.clone(), 1, START.plus_ms(*ms));
            (checks.health(), news)
        };
        responses.iter().map(after).collect()
    }

    #[test]
    fn failures_count_after_the_grace_period_or_the_first_success() {
        use Health::{Failed, Healthy, Unhealthy, Unknown};
        for (spec, responses, expect) in [
            (check(5_000, 3), vec![(0, fail()), (4_999, fail())], vec![(Unknown, true), (Unknown, false)]),
            (check(5_000, 3), vec![(5_000, fail())], vec![(Unhealthy, true)]),
            (
                check(5_000, 3),
                vec![(10, ProbeOutcome::Success), (20, fail())],
                vec![(Healthy, true), (Unhealthy, true)],
            ),
            (
                check(0, 2),
                vec![(0, fail()), (1, fail()), (2, ProbeOutcome::Success), (3, fail())],
                vec![(Unhealthy, true), (Failed, true), (Healthy, true), (Unhealthy, true)],
            ),
            (check(0, 0), vec![(0, fail()), (1, fail()), (2, fail())], vec![(Unhealthy, true); 3]),
            (
                check(0, 1),
                vec![
                    (0, ProbeOutcome::Ignored),
                    (1, ProbeOutcome::Success),
                    (2, ProbeOutcome::Success),
                    (3, ProbeOutcome::Ignored),
                ],
                vec![(Unknown, false), (Healthy, true), (Healthy, false), (Healthy, false)],
            ),
        ] {
            assert_eq!(check_history(spec, &responses), expect, "{responses:?}");
        }
    }

    #[test]
    fn probes_starting_instance_immediately_then_backs_off() {
        let mut checks = HealthChecker::new(&[check(60_000, 3)], START, &[], 0);
        let mut asked = Vec::new();
        let mut now = START;
        while now <= START.plus_ms(25_000) {
            if !checks.due(now).is_empty() {
                asked.push(now.since_ms(START));
                checks.record(0, fail(), 1, now);
            }
            now = checks.wake_at().unwrap();
        }
        assert_eq!(asked, [0, 100, 300, 700, 1_500, 3_100, 6_300, 12_700, 22_700]);
    }

    #[test]
    fn hurried_check_probes_often_and_counts_no_failure_earlier() {
        let mut checks =
            HealthChecker::new(&[HealthCheck { mesos: true, delay_ms: 600, ..check(0, 1) }], START, &[], 0);
        checks.probe_eagerly();
        let mut asked = Vec::new();
        while checks.health() == Health::Unknown {
            let now = checks.wake_at().unwrap();
            assert_eq!(checks.due(now), [0]);
            asked.push(now.since_ms(START));
            checks.record(0, fail(), 1, now);
        }
        assert_eq!(asked, (0..=600).step_by(50).collect::<Vec<_>>());
    }

    #[test]
    fn probes_at_interval_once_results_count() {
        for (spec, first_ms) in [
            (check(0, 3), 5_000),
            (check(9_000, 3), 0),
            (HealthCheck { mesos: true, delay_ms: 15_000, ..check(9_000, 3) }, 15_000),
        ] {
            let mut checks = HealthChecker::new(&[spec], START, &[], 0);
            assert_eq!(checks.wake_at(), Some(START.plus_ms(first_ms)));
            let first = START.plus_ms(first_ms);
            assert_eq!(checks.due(first), [0]);
            assert_eq!(checks.due(first), [0; 0], "one probe at a time");
            checks.record(0, ProbeOutcome::Success, 1, first.plus_ms(7));
            assert_eq!(checks.wake_at(), Some(first.plus_ms(10_000)));
        }
    }

    #[test]
    fn retries_lost_probe_without_changing_health() {
        let mut checks = HealthChecker::new(&[check(0, 1)], START, &[], 0);
        let first = START.plus_ms(5_000);
        assert_eq!(checks.due(first), [0]);
        let again = checks.wake_at().unwrap();
        assert!(again > first.plus_ms(2_000 + RESULT_MARGIN_MS));
        checks.due(again);
        assert_eq!(checks.health(), Health::Unknown);
    }

    #[test]
    fn results_survive_restart_and_new_limits_but_not_new_probe() {
        let mut checks = HealthChecker::new(&[check(0, 3), check(7, 3)], START, &[], 0);
        checks.record(0, ProbeOutcome::Success, 1, START);
        assert_eq!(checks.health(), Health::Unknown, "one check has no result yet");
        checks.record(1, ProbeOutcome::Success, 1, START);
        assert_eq!(checks.health(), Health::Healthy);

        let later = START.plus_ms(500_000);
        let adopted = HealthChecker::new(&[check(0, 3), check(7, 3)], later, &checks.results(), 12_345);
        assert_eq!((adopted.health(), adopted.results()), (Health::Healthy, checks.results()));
        assert!(adopted.wake_at().unwrap() < later.plus_ms(5_000));

        let redefined = checks.redefined(&[check(7, 3)], checks.next_number(), later);
        assert_eq!(redefined.health(), Health::Healthy);
        let redefined =
            checks.redefined(&[HealthCheck { interval_ms: 500, ..check(8, 1) }], checks.next_number(), START);
        assert_eq!((redefined.health(), redefined.wake_at()), (Health::Healthy, Some(START.plus_ms(500))));
        let other = HealthKind::Command { value: "true".into(), is_exec: false };
        let mut redefined =
            checks.redefined(&[HealthCheck { kind: other, ..check(7, 3) }], checks.next_number(), later);
        assert_eq!((redefined.health(), redefined.wake_at()), (Health::Unknown, Some(later)));
        assert!(!redefined.record(0, ProbeOutcome::Success, 1, later), "that result belongs to the old definition");
        let [number] = redefined.due(later)[..] else { panic!("expected one probe") };
        assert!(redefined.spec(number).is_some());
        assert!(redefined.record(number, ProbeOutcome::Success, 1, later));
        assert_eq!(redefined.health(), Health::Healthy);
    }
}
