//! The queue of changes waiting for a deployment or lock.
//!
//! Waiters are served in arrival order, but do not block those waiting for something else. The queue is not replicated:
//! the leader keeps it alongside the client connections. A ticket is the cluster time of arrival, so a client that
//! reconnects keeps its position under a new leader.

use crate::state::State;
use model::{ClusterTime, DeploymentId, LockId, OperationId};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

/// A ticket in the queue. Earlier tickets go first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct QueueTicket {
    /// When it was issued.
    pub since: ClusterTime,
    /// Distinguishes tickets issued at the same time.
    pub n: u32,
}

/// Something that temporarily blocks changes to an app.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Blocker {
    /// An active deployment.
    Deployment(DeploymentId),
    /// A user's lock.
    Lock(LockId),
    /// An operation that refuses the change.
    Operation(OperationId),
}

/// All waiters, each with its last known blockers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WaitQueue {
    waiting: BTreeMap<QueueTicket, BTreeSet<Blocker>>,
}

impl Blocker {
    /// Returns whether it is still blocking.
    fn is_blocking(self, state: &State) -> bool {
        match self {
            Self::Deployment(id) => state.deployment(id).is_some_and(|it| it.is_active()),
            Self::Operation(id) => state.operation(id).is_some_and(|operation| operation.is_active()),
            Self::Lock(id) => state.lock(id).is_some(),
        }
    }
}

impl WaitQueue {
    /// Adds a waiter or updates its blockers.
    pub fn wait(&mut self, place: QueueTicket, holders: impl IntoIterator<Item = Blocker>) {
        self.waiting.insert(place, holders.into_iter().collect());
    }

    /// Removes a waiter.
    pub fn leave(&mut self, place: QueueTicket) {
        self.waiting.remove(&place);
    }

    /// Returns whether this ticket is in the queue.
    pub fn has(&self, place: QueueTicket) -> bool {
        self.waiting.contains_key(&place)
    }

    /// Returns the number of waiters.
    pub fn len(&self) -> usize {
        self.waiting.len()
    }

    /// Returns whether the queue is empty.
    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Returns whether this is the earliest unblocked waiter. Waiters proceed one at a time, so the earliest wins any
    /// conflict.
    pub fn is_turn(&self, place: QueueTicket, state: &State) -> bool {
        let is_free = |it: &BTreeSet<Blocker>| !it.iter().any(|it| it.is_blocking(state));
        self.waiting.get(&place).is_some_and(is_free) && !self.waiting.range(..place).any(|(_, it)| is_free(it))
    }

    /// Returns the 1-based position among the waiters that share a blocker with this one.
    pub fn position(&self, place: QueueTicket) -> usize {
        let Some(own) = self.waiting.get(&place) else { return 1 };
        1 + self.waiting.range(..place).filter(|(_, it)| !it.is_disjoint(own)).count()
    }
}

impl fmt::Display for QueueTicket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.since.0, self.n)
    }
}

impl FromStr for QueueTicket {
    type Err = ParseTicketError;

    fn from_str(text: &str) -> Result<Self, ParseTicketError> {
        let (since, n) = text.split_once('-').ok_or(ParseTicketError)?;
        Ok(Self {
            since: ClusterTime(since.parse().map_err(|_| ParseTicketError)?),
            n: n.parse().map_err(|_| ParseTicketError)?,
        })
    }
}

/// The error for a malformed queue ticket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid queue position")]
pub struct ParseTicketError;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::{Command, Entry, Expect, Principal};
    use crate::testing;
    use model::{AppId, ClusterId, Timestamp};
    use proptest::prelude::*;

    fn place(since: u64) -> QueueTicket {
        QueueTicket { since: ClusterTime(since), n: 0 }
    }

    /// Returns a cluster with `n` active deployments, one per app.
    fn deploying(n: usize) -> (State, Vec<DeploymentId>) {
        let mut state = testing::cluster_of(0);
        let mut ids = Vec::new();
        for n in 0..n {
            let command =
                Command::PutApps { apps: vec![(testing::app(&format!("/a{n}"), 0), Expect::Any)], force: false };
            ids.extend(apply(&mut state, command));
        }
        (state, ids)
    }

    fn apply(state: &mut State, command: Command) -> Option<DeploymentId> {
        let index = state.index() + 1;
        let (time, moment) = (Timestamp(index), ClusterTime(index));
        state.apply(Entry { index, time, moment, principal: Principal::Leader, command }).unwrap().deployment
    }

    #[test]
    fn serves_in_order_without_blocking_unrelated_waiters() {
        let (mut state, ids) = deploying(2);
        let [a, b] = [Blocker::Deployment(ids[0]), Blocker::Deployment(ids[1])];
        let mut line = WaitQueue::default();
        line.wait(place(10), [a]);
        line.wait(place(20), [a]);
        line.wait(place(30), [b]);
        line.wait(place(40), [Blocker::Deployment(DeploymentId::derive(ClusterId(9), 9, 9))]);
        let turns = |line: &WaitQueue, state: &State| -> Vec<u64> {
            [10, 20, 30, 40].into_iter().filter(|it| line.is_turn(place(*it), state)).collect()
        };
        assert_eq!(turns(&line, &state), [40], "an unknown deployment blocks nothing");
        assert_eq!([10, 20, 30].map(|it| line.position(place(it))), [1, 2, 1]);
        line.leave(place(40));
        apply(&mut state, Command::Cancel { deployment: ids[1] });
        assert_eq!(turns(&line, &state), [30]);
        apply(&mut state, Command::Cancel { deployment: ids[0] });
        assert_eq!(turns(&line, &state), [10], "one at a time");
        // The first waiter proceeded, and its deployment now blocks the second.
        let next = Command::RestartApp { app: AppId::parse("/a0").unwrap(), force: false };
        let next = apply(&mut state, next).unwrap();
        line.leave(place(10));
        assert_eq!(turns(&line, &state), [20]);
        line.wait(place(20), [Blocker::Deployment(next)]);
        assert_eq!(turns(&line, &state), [30]);
    }

    #[test]
    fn ticket_round_trips_through_text() {
        let place = QueueTicket { since: ClusterTime(812_345), n: 3 };
        assert_eq!(place.to_string(), "812345-3");
        assert_eq!("812345-3".parse(), Ok(place));
        for text in ["", "-", "812345", "812345-", "-3", "812345-99999999999", "a-3"] {
            assert_eq!(text.parse::<QueueTicket>(), Err(ParseTicketError), "{text}");
        }
    }

    proptest! {
        /// Whenever any waiter is unblocked, exactly one has its turn.
        #[test]
        fn exactly_one_unblocked_waiter_proceeds(
            waits in prop::collection::vec((0..8_u64, prop::collection::vec(0..4_usize, 0..3)), 0..12),
            ended in prop::collection::vec(0..4_usize, 0..5),
        ) {
            let (mut state, ids) = deploying(4);
            let mut line = WaitQueue::default();
            for (since, holders) in waits {
                line.wait(place(since), holders.iter().map(|it| Blocker::Deployment(ids[*it])));
            }
            for it in ended {
                if state.deployment(ids[it]).unwrap().is_active() {
                    apply(&mut state, Command::Cancel { deployment: ids[it] });
                }
            }
            let could_go = line.waiting.values().any(|it| it.iter().all(|it| !it.is_blocking(&state)));
            let turns = line.waiting.keys().filter(|it| line.is_turn(**it, &state)).count();
            prop_assert_eq!(turns, usize::from(could_go));
        }
    }
}
