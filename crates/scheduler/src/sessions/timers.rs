//! Session timers: idle timeouts, retries and unacknowledged assignments.
//!
//! Each session has an alarm at or before its earliest deadline. A deadline that moves later needs no action. Call
//! [`Sessions::update_alarm`] if one may have moved earlier. An idle agent is thus checked once per timeout instead of ten
//! times per second.

use super::{ACK_TIMEOUT_MS, Attempt, HELLO_TIMEOUT_MS, LinkId, Phase, Session, Sessions};
use cluster::{NodeId, State, Timestamp};

/// The owner of an alarm.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum AlarmOwner {
    Session(LinkId),
    Node(NodeId),
}

impl Sessions {
    /// Handles due alarms. Call several times per second. `clock` is monotonic, as everywhere in this module.
    pub fn tick(&mut self, state: &State, clock: Timestamp) {
        for party in self.alarms.due(clock) {
            #[cfg(test)]
            {
                self.n_alarms_handled += 1;
            }
            match party {
                AlarmOwner::Session(link) => self.on_session_alarm(link, state, clock),
                AlarmOwner::Node(node) => {
                    if self.nodes.get(&node).and_then(|it| it.degrade).is_some_and(|it| it.is_due(clock)) {
                        self.submit_condition(&node, state);
                    }
                    // The alarm may belong to an earlier attempt.
                    self.update_alarm(AlarmOwner::Node(node));
                }
            }
        }
        self.claims.prune(clock);
    }

    /// Handles a session's expired deadlines and sets its next alarm.
    fn on_session_alarm(&mut self, link: LinkId, state: &State, clock: Timestamp) {
        let idle_timeout_ms = self.idle_timeout_ms();
        let Some(session) = self.links.get(&link) else { return };
        if session.idle_deadline(idle_timeout_ms).is_some_and(|it| it <= clock) {
            return self.close_session(link, None);
        }
        match &session.phase {
            Phase::Joining { attempt, .. } if attempt.is_due(clock) => self.join(link, state),
            Phase::Open { node } => {
                let node = node.clone();
                let is_deaf = session.ack_deadline().is_some_and(|it| it <= clock);
                let report = session.report.as_ref().is_some_and(|it| it.attempt.is_due(clock));
                let unknown = session.orphans.as_ref().is_some_and(|it| it.attempt.is_due(clock));
                if is_deaf {
                    self.mark_stalled(&node, state);
                    return self.close_session(link, None);
                }
                if report {
                    self.submit_report(link, node.clone());
                }
                if unknown {
                    self.submit_orphans(link, &node, state);
                }
            }
            _ => {}
        }
        self.update_alarm(AlarmOwner::Session(link));
    }

    /// Updates an alarm whose deadline may have moved earlier.
    pub(super) fn update_alarm(&mut self, party: AlarmOwner) {
        let idle_timeout_ms = self.idle_timeout_ms();
        let at = match &party {
            AlarmOwner::Session(link) => self.links.get(link).and_then(|it| it.due_at(idle_timeout_ms)),
            AlarmOwner::Node(node) => self.nodes.get(node).and_then(|it| it.degrade).and_then(Attempt::retry_at),
        };
        if let Some(at) = at {
            self.alarms.set(party, at);
        }
    }

    /// Returns the idle timeout of a session.
    fn idle_timeout_ms(&self) -> u64 {
        self.config.loss_after_ms.max(HELLO_TIMEOUT_MS)
    }
}

impl Session {
    /// Returns the session's next deadline.
    fn due_at(&self, idle_timeout_ms: u64) -> Option<Timestamp> {
        let joins = match &self.phase {
            Phase::Joining { attempt, .. } => Some(*attempt),
            _ => None,
        };
        let attempts = [joins, self.report.as_ref().map(|it| it.attempt), self.orphans.as_ref().map(|it| it.attempt)];
        let attempts = attempts.into_iter().flatten().filter_map(Attempt::retry_at);
        let silent_until = self.idle_deadline(idle_timeout_ms)?;
        attempts.chain(self.ack_deadline()).chain([silent_until]).min()
    }

    /// Returns the idle deadline, if the phase has one.
    fn idle_deadline(&self, idle_timeout_ms: u64) -> Option<Timestamp> {
        match self.phase {
            Phase::AwaitingHello => Some(self.last_message_at.plus_ms(HELLO_TIMEOUT_MS)),
            Phase::Joining { .. } | Phase::Open { .. } => Some(self.last_message_at.plus_ms(idle_timeout_ms)),
            Phase::Relayed | Phase::Closed => None,
        }
    }

    /// Returns the deadline for acknowledging assignments, if the agent sends acknowledgements.
    fn ack_deadline(&self) -> Option<Timestamp> {
        self.acked.and(self.unacked).map(|it| it.1.plus_ms(ACK_TIMEOUT_MS))
    }
}
