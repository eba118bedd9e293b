//! Schedules and evaluates readiness checks, which decide when a new instance may replace an old one.
//!
//! The rules follow Marathon (RAML `ReadinessCheck`): probe at each interval until a response has an accepted status
//! code, after which the instance stays ready. To speed up deployments, the first probe runs immediately and the next
//! after 100, 200, 400 ms and so on, up to the interval.

use crate::health::{WAKING_MS, WAKING_RETRY_MS};
use model::{Readiness, ReadinessCheck, ReadinessResponse, Timestamp};

/// Delay after the first failed probe. Doubles after each failure.
const FIRST_RETRY_MS: u64 = 100;

/// How long to wait for a result after a probe's deadline before discarding the probe.
const RESULT_MARGIN_MS: u64 = 5_000;

/// The readiness check of a running instance that is not ready yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ReadinessProber {
    spec: ReadinessCheck,
    due: Timestamp,
    deadline: Option<Timestamp>,
    pause_ms: u64,
    /// Until then, the delay between probes stays short.
    hurried_until: Timestamp,
}

impl ReadinessProber {
    pub(super) fn new(spec: &ReadinessCheck, now: Timestamp) -> Self {
        Self { spec: spec.clone(), due: now, deadline: None, pause_ms: FIRST_RETRY_MS, hurried_until: Timestamp(0) }
    }

    /// Keeps the delay between probes short, because requests are waiting.
    pub(super) fn probe_eagerly(&mut self) {
        if self.hurried_until == Timestamp(0) {
            self.hurried_until = self.due.plus_ms(WAKING_MS);
        }
    }

    pub(super) const fn spec(&self) -> &ReadinessCheck {
        &self.spec
    }

    /// Returns whether a probe is due. If so, it stays in progress until [`ReadinessProber::record`].
    pub(super) fn is_due(&mut self, now: Timestamp) -> bool {
        if self.deadline.is_some_and(|until| now > until) {
            self.deadline = None;
        }
        let due = self.deadline.is_none() && self.due <= now;
        if due {
            self.deadline = Some(now.plus_ms(self.spec.timeout_ms + RESULT_MARGIN_MS));
            self.due = now.plus_ms(self.spec.interval_ms.max(1));
        }
        due
    }

    /// Returns when [`ReadinessProber::is_due`] must be called next.
    pub(super) fn wake_at(&self) -> Timestamp {
        self.deadline.map_or(self.due, |until| until.plus_ms(1))
    }

    /// Records a result and returns the new readiness. `Err` keeps the previous response for display.
    pub(super) fn record(
        &mut self,
        answer: Result<ReadinessResponse, String>,
        before: &Readiness,
        now: Timestamp,
    ) -> Readiness {
        self.deadline = None;
        if now < self.hurried_until {
            self.pause_ms = self.pause_ms.min(WAKING_RETRY_MS);
        }
        self.due = self.due.min(now.plus_ms(self.pause_ms));
        self.pause_ms = self.pause_ms.saturating_mul(2);
        let ready = before.ready || answer.as_ref().is_ok_and(|it| self.spec.codes.contains(&it.status));
        let response = answer.ok().map(Box::new).or_else(|| before.response.clone());
        Readiness { ready, response: response.filter(|_| self.spec.keep_response), ..before.clone() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Timestamp = Timestamp(1_000_000);

    fn check(keep_response: bool) -> ReadinessCheck {
        ReadinessCheck {
            name: "ready".into(),
            tls: false,
            path: "/ready".into(),
            port_name: "http".into(),
            interval_ms: 2_000,
            timeout_ms: 1_000,
            codes: vec![200, 204],
            keep_response,
        }
    }

    fn response(status: u16) -> ReadinessResponse {
        ReadinessResponse { status, content_type: "text/plain".into(), body: "body".into() }
    }

    #[test]
    fn requires_accepted_code_and_keeps_response_if_configured() {
        let before = Readiness { ready: false, response: Some(Box::new(response(503))), closed_port: None };
        let away = || Err("refused".to_owned());
        for (keep, answer, ready, kept) in [
            (true, Ok(response(200)), true, Some(response(200))),
            (true, Ok(response(204)), true, Some(response(204))),
            (true, Ok(response(302)), false, Some(response(302))),
            (true, away(), false, Some(response(503))),
            (false, Ok(response(200)), true, None),
            (false, Ok(response(500)), false, None),
            (false, away(), false, None),
        ] {
            let found = ReadinessProber::new(&check(keep), START).record(answer.clone(), &before, START);
            assert_eq!(
                found,
                Readiness { ready, response: kept.map(Box::new), closed_port: None },
                "{keep} {answer:?}"
            );
        }
        let ready = Readiness { ready: true, response: None, closed_port: None };
        assert!(
            ReadinessProber::new(&check(false), START).record(away(), &ready, START).ready,
            "once ready, always ready"
        );
    }

    #[test]
    fn probes_immediately_then_backs_off_to_interval() {
        let mut asking = ReadinessProber::new(&check(false), START);
        let mut asked = Vec::new();
        let mut now = START;
        while now <= START.plus_ms(9_000) {
            if asking.is_due(now) {
                asked.push(now.since_ms(START));
                assert!(!asking.is_due(now), "one probe at a time");
                asking.record(Err("refused".into()), &Readiness::default(), now);
            }
            now = asking.wake_at();
        }
        assert_eq!(asked, [0, 100, 300, 700, 1_500, 3_100, 5_100, 7_100]);
    }

    #[test]
    fn retries_lost_probe() {
        let mut asking = ReadinessProber::new(&check(false), START);
        assert!(asking.is_due(START));
        let again = asking.wake_at();
        assert!(again > START.plus_ms(1_000 + RESULT_MARGIN_MS));
        assert!(asking.is_due(again));
    }
}
