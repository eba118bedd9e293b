//! Heartbeat and reconnect timing for agents and servers.
//!
//! All values derive from the heartbeat timeout. This guarantees that an agent with a broken connection can reach the
//! leader again, directly or through a relay, before its node is marked lost.

use serde::{Deserialize, Serialize};

/// Heartbeat and reconnect timing, sent by the leader to its agents.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeartbeatTiming {
    /// The heartbeat interval in milliseconds.
    pub alive_every_ms: u64,
    /// The agent drops a connection that is idle for this many milliseconds.
    #[serde(rename = "patience_ms")]
    pub idle_timeout_ms: u64,
    /// The connect timeout in milliseconds.
    pub connect_ms: u64,
    /// The maximum delay between connection attempts in milliseconds.
    pub pause_max_ms: u64,
}

/// Allowance for network latency, slow CPUs and timer granularity during a reconnect.
pub const SLACK_MS: u64 = 500;

/// The minimum heartbeat timeout.
const MIN_HEARTBEAT_TIMEOUT_MS: u64 = 2_000;

impl HeartbeatTiming {
    /// The timing used before a leader has sent one. It retries as often as the fastest cluster requires, with timeouts
    /// long enough for distant servers.
    pub const INITIAL: Self =
        Self { pause_max_ms: Self::of(MIN_HEARTBEAT_TIMEOUT_MS).pause_max_ms, ..Self::of(10_000) };

    /// Derives the timing from a heartbeat timeout.
    ///
    /// The slowest reconnect consists of the idle timeout, one retry delay, an unresponsive server and an unresponsive
    /// leader, followed by a relay. That takes 5/8 of the timeout. The rest covers the last heartbeat interval and
    /// messages in flight.
    pub const fn of(loss_after_ms: u64) -> Self {
        Self {
            // Tolerates three lost heartbeats. More than ten per second would be too much load.
            alive_every_ms: clamp(100, loss_after_ms / 12, 1_000),
            // Virtual machines can pause for a second, so tolerate that if the timeout allows.
            idle_timeout_ms: clamp(400, loss_after_ms / 4, 5_000),
            // Intercontinental connections need at least 250 ms.
            connect_ms: clamp(250, loss_after_ms / 8, 2_000),
            pause_max_ms: clamp(100, loss_after_ms / 8, 2_000),
        }
    }

    /// Returns the milliseconds that all agents need to find a new leader, if the old one keeps responding for at most
    /// `step_down_ms`.
    pub const fn find_leader_ms(&self, step_down_ms: u64) -> u64 {
        let noticed = if self.idle_timeout_ms > step_down_ms { self.idle_timeout_ms } else { step_down_ms };
        // One retry delay, one unavailable server and an unreachable leader.
        noticed + self.pause_max_ms + 2 * self.connect_ms + SLACK_MS
    }

    /// Returns the milliseconds that an agent needs to find a reachable leader after noticing a timeout. Dialing the
    /// old leader overlaps with the retry delay.
    pub const fn reconnect_ms(&self) -> u64 {
        let longer = if self.pause_max_ms > self.connect_ms { self.pause_max_ms } else { self.connect_ms };
        longer + SLACK_MS
    }
}

const fn clamp(low: u64, it: u64, high: u64) -> u64 {
    if it < low {
        low
    } else if it > high {
        high
    } else {
        it
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agent_reconnects_within_any_heartbeat_timeout() {
        for loss_after_ms in (2_000..20_000).chain([60_000, 3_600_000, 86_400_000]) {
            let pace = HeartbeatTiming::of(loss_after_ms);
            // Worst case: the connection breaks just before a heartbeat, times out and is reestablished.
            let back = pace.alive_every_ms + pace.idle_timeout_ms + pace.pause_max_ms + 2 * pace.connect_ms;
            assert!(back + 400 <= loss_after_ms, "{back} of {loss_after_ms}");
            assert!(
                3 * pace.alive_every_ms <= pace.idle_timeout_ms,
                "one lost message must not drop the connection at {loss_after_ms}"
            );
        }
    }

    #[test]
    fn default_timing_suits_any_cluster() {
        for loss_after_ms in MIN_HEARTBEAT_TIMEOUT_MS..20_000 {
            let reported = HeartbeatTiming::of(loss_after_ms);
            assert!(HeartbeatTiming::INITIAL.pause_max_ms <= reported.pause_max_ms, "at {loss_after_ms}");
            assert!(
                HeartbeatTiming::INITIAL.connect_ms >= HeartbeatTiming::of(10_000).connect_ms,
                "distant servers must be reachable"
            );
        }
    }

    #[test]
    fn new_leader_waits_for_agents_of_deposed_leader() {
        let pace = HeartbeatTiming::of(2_000);
        assert!(pace.find_leader_ms(0) > pace.idle_timeout_ms);
        assert!(pace.find_leader_ms(28_000) > 28_000 + 2 * pace.connect_ms);
    }
}
