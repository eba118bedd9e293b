//! Waits until the routed ports of a new instance without checks accept connections.
//!
//! The wait uses TCP health checks whose grace period never ends, so it never gets the instance replaced.

use crate::tracked_instance::TrackedInstance;
use crate::{HealthChecker, ProbeOutcome};
use model::{CheckPort, Health, HealthCheck, HealthKind, Timestamp};

/// The number of the first check, far above those of health checks.
const FIRST_CHECK: u32 = 1 << 31;

/// The longest delay between probes.
const INTERVAL_MS: u64 = 1_000;

/// Long enough to see Docker's proxy close a connection that the container refused.
const TIMEOUT_MS: u64 = 5_000;

/// The reason until a probe gives a better one.
const NOT_OPEN: &str = "the port of its route does not accept connections yet";

impl TrackedInstance {
    /// Starts, keeps or ends the wait to match the assignment and the container.
    pub(super) fn update_port_wait(&mut self, now: Timestamp) {
        let ports = self.assignment.gateway.iter().flat_map(|attachment| &attachment.awaited_ports);
        let checks: Vec<HealthCheck> = ports.filter(|_| self.is_running()).map(|port| tcp_check(*port)).collect();
        if checks.is_empty() {
            (self.port_wait, self.readiness.closed_port) = (None, None);
        } else if !self.port_wait.as_ref().is_some_and(|wait| wait.has_specs(&checks)) {
            self.port_wait = Some(HealthChecker::new(&[], now, &[], 0).redefined(&checks, FIRST_CHECK, now));
            self.readiness.closed_port = Some(NOT_OPEN.to_owned());
        }
    }

    /// Records the result of one of the wait's probes. Returns whether the instance's state changed.
    pub(super) fn record_port_probe(&mut self, check: u32, outcome: ProbeOutcome, now: Timestamp) -> bool {
        let Some(wait) = &mut self.port_wait else { return false };
        if !wait.record(check, outcome, 1, now) {
            return false;
        }
        if wait.health() == Health::Healthy {
            // The saved assignment must not start another wait after an agent restart.
            if let Some(attachment) = &mut self.assignment.gateway {
                attachment.awaited_ports.clear();
            }
            self.update_port_wait(now);
        } else if let Some(cause) = wait.cause() {
            self.readiness.closed_port = Some(format!("{NOT_OPEN}: {cause}"));
        }
        true
    }
}

/// Returns whether a check's number belongs to the wait.
pub(super) const fn is_port_check(check: u32) -> bool {
    check >= FIRST_CHECK
}

fn tcp_check(port: usize) -> HealthCheck {
    HealthCheck {
        kind: HealthKind::Tcp { port: CheckPort::Index(port as u32) },
        container: String::new(),
        mesos: false,
        grace_ms: u64::MAX,
        interval_ms: INTERVAL_MS,
        timeout_ms: TIMEOUT_MS,
        max_failures: 0,
        delay_ms: 0,
        ipv6: false,
    }
}
