//! Tracks commands from submission to result.
//!
//! ```text
//! waiting ──flush──▶ pending (term T) ──applied──▶ done
//!    ▲                  │
//!    └── an entry of a later term was applied: this one never will be
//! ```
//! A pending command belongs to exactly one term, and leaders of other terms reject it. Terms never decrease along the
//! log. Once an entry of a later term is applied, any command still pending is lost and can be proposed again without
//! being applied twice.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use raft::eraftpb::{Entry, Message, MessageType};

use super::{RequestError, Ticket};
use crate::machine::{Payload, Stamp};

/// With at least this many commands in flight, new ones are batched until there are as many waiting.
const BATCHING_THRESHOLD: usize = 8;

/// The commands submitted to this member that have no result yet.
#[derive(Default)]
pub(super) struct Proposals {
    waiting: VecDeque<Waiting>,
    pending: BTreeMap<u64, Pending>,
    next_request: u64,
    /// Failures to report.
    refused: Vec<(Ticket, RequestError)>,
}

struct Waiting {
    ticket: Ticket,
    payload: Payload,
    deadline: u64,
    /// The only term in which it may be proposed, if it is bound to one.
    bound: Option<u64>,
}

struct Pending {
    ticket: Ticket,
    term: u64,
    deadline: u64,
    /// The tick of the last attempt.
    sent_at: u64,
    /// Kept for resending.
    data: Bytes,
    /// Whether it is bound to `term`.
    bound: bool,
}

/// Identifies an entry's submitter. Stored in the entry's context.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Origin {
    /// The member that received the command.
    pub(super) member: u64,
    /// Distinguishes that member's restarts.
    pub(super) incarnation: u64,
    /// Sequence number within the incarnation.
    pub(super) request: u64,
    /// The only term in which it may enter the log.
    pub(super) term: u64,
}

impl Origin {
    pub(super) fn to_context(self) -> Bytes {
        let mut context = Vec::with_capacity(32);
        for number in [self.member, self.incarnation, self.request, self.term] {
            context.extend_from_slice(&number.to_le_bytes());
        }
        context.into()
    }

    pub(super) fn from_context(context: &[u8]) -> Option<Self> {
        let (numbers, rest) = context.as_chunks::<8>();
        let [member, incarnation, request, term] = *numbers else {
            return None;
        };
        rest.is_empty().then(|| Self {
            member: u64::from_le_bytes(member),
            incarnation: u64::from_le_bytes(incarnation),
            request: u64::from_le_bytes(request),
            term: u64::from_le_bytes(term),
        })
    }
}

impl Proposals {
    pub(super) fn len(&self) -> usize {
        self.waiting.len() + self.pending.len()
    }

    /// Queues a command submitted in `term`.
    pub(super) fn push(&mut self, ticket: Ticket, payload: Payload, deadline: u64, term: u64) {
        let bound = payload.is_bound_to_term().then_some(term);
        self.waiting.push_back(Waiting { ticket, payload, deadline, bound });
    }

    /// Takes the commands that failed or whose outcome is unknown.
    pub(super) fn take_refused(&mut self) -> Vec<(Ticket, RequestError)> {
        std::mem::take(&mut self.refused)
    }

    /// Marks waiting commands as pending and returns them as entries for the leader of `origin.term`. Takes at least
    /// one and otherwise at most `bytes_max`. `origin.request` is ignored. `requeue` undoes this.
    pub(super) fn take_batch(&mut self, mut origin: Origin, stamp: Stamp, tick: u64, bytes_max: usize) -> Vec<Entry> {
        let mut entries = Vec::new();
        let mut bytes = 0;
        while let Some(next) = self.waiting.front() {
            bytes += next.payload.len();
            if bytes > bytes_max && !entries.is_empty() {
                break;
            }
            let next = self.waiting.pop_front().expect("the queue is not empty");
            if next.bound.is_some_and(|it| it != origin.term) {
                self.refused.push((next.ticket, RequestError::NoLeader));
                continue;
            }
            self.next_request += 1;
            origin.request = self.next_request;
            let entry = entry(origin, next.payload.stamp(stamp));
            let pending = Pending {
                ticket: next.ticket,
                term: origin.term,
                deadline: next.deadline,
                sent_at: tick,
                data: entry.data.clone(),
                bound: next.bound.is_some(),
            };
            self.pending.insert(self.next_request, pending);
            entries.push(entry);
        }
        entries
    }

    /// Undoes [`take_batch`](Self::take_batch) for the last `n` commands, which Raft rejected.
    pub(super) fn requeue(&mut self, n: usize) {
        for _ in 0..n {
            let (_, pending) = self.pending.pop_last().expect("they were just made pending");
            self.waiting.push_front(pending.into_waiting());
        }
    }

    /// Returns the pending commands of `origin.term` last sent at or before tick `until`, whose message may have been
    /// lost. Takes at least one and otherwise at most `bytes_max`. The leader drops duplicates.
    pub(super) fn take_overdue(&mut self, origin: Origin, until: u64, tick: u64, bytes_max: usize) -> Vec<Entry> {
        let overdue = self.pending.iter_mut();
        let overdue = overdue.filter(|(_, it)| it.term == origin.term && it.sent_at <= until);
        let mut bytes = 0;
        let batch = overdue.enumerate().take_while(|(n, (_, it))| {
            bytes += it.data.len();
            *n == 0 || bytes <= bytes_max
        });
        let batch = batch.map(|(_, it)| it);
        let entries = batch.map(|(request, it)| {
            it.sent_at = tick;
            let request = *request;
            entry(Origin { request, ..origin }, it.data.clone())
        });
        entries.collect()
    }

    /// Returns the ticket of a request that was applied.
    pub(super) fn applied(&mut self, request: u64) -> Option<Ticket> {
        self.pending.remove(&request).map(|it| it.ticket)
    }

    /// Handles an applied entry of `term`: commands still pending from earlier terms are lost and are requeued.
    pub(super) fn term_applied(&mut self, term: u64) {
        // The oldest comes first and has the lowest term.
        if self.pending.first_key_value().is_none_or(|(_, it)| it.term >= term) {
            return;
        }
        let (lost, kept) =
            std::mem::take(&mut self.pending).into_iter().partition::<BTreeMap<_, _>, _>(|(_, it)| it.term < term);
        self.pending = kept;
        for (_, pending) in lost.into_iter().rev() {
            if pending.bound {
                self.refused.push((pending.ticket, RequestError::Unknown));
            } else {
                self.waiting.push_front(pending.into_waiting());
            }
        }
    }

    /// Fails all pending commands, since an installed snapshot may or may not include them.
    pub(super) fn log_replaced(&mut self) -> Vec<(Ticket, RequestError)> {
        let pending = std::mem::take(&mut self.pending);
        pending.into_values().map(|it| (it.ticket, RequestError::Unknown)).collect()
    }

    /// Fails commands that have timed out.
    pub(super) fn expire(&mut self, now: u64) -> Vec<(Ticket, RequestError)> {
        let mut expired = Vec::new();
        self.waiting.retain(|it| {
            let keep = it.deadline > now;
            if !keep {
                expired.push((it.ticket, RequestError::NoLeader));
            }
            keep
        });
        self.pending.retain(|_, it| {
            let keep = it.deadline > now;
            if !keep {
                expired.push((it.ticket, RequestError::Unknown));
            }
            keep
        });
        expired
    }

    /// Returns whether to wait for a larger batch, which costs little more than a small one in syncs and messages.
    /// Light load is never delayed, and no command waits longer than those in flight take.
    pub(super) fn should_wait_for_batch(&self) -> bool {
        self.pending.len() >= BATCHING_THRESHOLD && self.waiting.len() < self.pending.len()
    }

    pub(super) fn has_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }
}

fn entry(origin: Origin, data: Bytes) -> Entry {
    Entry { context: origin.to_context(), data, ..Entry::default() }
}

impl Pending {
    fn into_waiting(self) -> Waiting {
        Waiting {
            ticket: self.ticket,
            payload: Payload::received(&self.data).expect("the envelope was valid when proposed"),
            deadline: self.deadline,
            bound: self.bound.then_some(self.term),
        }
    }
}

/// Builds the proposal message for the leader, which may be this member.
pub(super) fn message(from: u64, to: u64, entries: Vec<Entry>) -> Message {
    let mut message = Message::default();
    message.set_msg_type(MessageType::MsgPropose);
    message.from = from;
    message.to = to;
    message.set_entries(entries.into());
    message
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resends_oversized_command_and_those_after_it() {
        let origin = Origin { member: 1, incarnation: 1, request: 0, term: 1 };
        let mut proposals = Proposals::default();
        for length in [1_000, 40, 40] {
            let payload = Payload::new(|bytes| {
                bytes.resize(length, 7);
                Ok::<_, ()>(())
            });
            proposals.push(Ticket(0), payload.unwrap(), 10, 1);
        }
        while !proposals.take_batch(origin, Stamp::default(), 0, 100).is_empty() {}
        let mut again = |tick| proposals.take_overdue(origin, tick - 1, tick, 100).len();
        assert_eq!((again(1), again(1), again(1)), (1, 2, 0));
    }

    #[test]
    fn batches_commands_while_many_are_in_flight() {
        let origin = Origin { member: 1, incarnation: 1, request: 0, term: 1 };
        let mut proposals = Proposals::default();
        let ask = |proposals: &mut Proposals, n: usize| {
            for _ in 0..n {
                proposals.push(Ticket(0), Payload::new(|_| Ok::<_, ()>(())).unwrap(), 10, 1);
            }
        };
        ask(&mut proposals, BATCHING_THRESHOLD - 1);
        proposals.take_batch(origin, Stamp::default(), 0, 1 << 20);
        ask(&mut proposals, 1);
        assert!(!proposals.should_wait_for_batch(), "light load is not delayed");
        proposals.take_batch(origin, Stamp::default(), 0, 1 << 20);
        ask(&mut proposals, BATCHING_THRESHOLD - 1);
        assert!(proposals.should_wait_for_batch());
        ask(&mut proposals, 1);
        assert!(!proposals.should_wait_for_batch(), "as many are waiting as are in flight");
        proposals.take_batch(origin, Stamp::default(), 0, 1 << 20);
        ask(&mut proposals, 1);
        assert!(proposals.should_wait_for_batch());
        for request in 1..=BATCHING_THRESHOLD as u64 + 1 {
            proposals.applied(request);
        }
        assert!(!proposals.should_wait_for_batch(), "few are still in flight");
    }
}
