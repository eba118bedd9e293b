//! Moves Raft membership toward the state machine's desired members, one change at a time.
//!
//! A new member is a learner until it has caught up, so no quorum depends on a lagging member. A member is removed only
//! if the others keep a quorum, and a leader transfers leadership before its removal. Majorities overlap across
//! single-member changes (Ongaro's thesis, 4.1), so it is enough to propose each change after the previous one is
//! applied.
//!
//! A new member starts with no configuration and receives a snapshot. Replaying the log from the start would apply its
//! changes to the wrong initial membership.

use raft::eraftpb::{ConfChange, ConfChangeType, ConfState, Message, MessageType};

use super::Member;
use crate::machine::StateMachine;

/// A member that lags by at most this many entries counts as caught up.
const CATCH_UP_ENTRIES: u64 = 256;

/// Before a removal, the other voters must respond again within this many ticks.
const REMOVAL_CONFIRM_TICKS: u64 = 10;

/// Raft membership as this member sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Membership {
    /// The voters' IDs.
    pub voters: Vec<u64>,
    /// Non-voting members that are still catching up.
    pub learners: Vec<u64>,
    /// Members with no recent contact.
    pub unresponsive: Vec<u64>,
}

impl Membership {
    /// Returns whether `id` is a voter or learner.
    pub fn contains(&self, id: u64) -> bool {
        self.voters.contains(&id) || self.learners.contains(&id)
    }

    /// Returns whether the others have a quorum without `id`.
    pub fn has_quorum_without(&self, id: u64) -> bool {
        let others = || self.voters.iter().filter(|it| **it != id);
        !self.voters.contains(&id)
            || others().filter(|it| !self.unresponsive.contains(it)).count() * 2 > others().count()
    }

    /// Returns the next change toward the `wanted` membership. `is_close` reports whether a member has caught up.
    fn next_change(&self, wanted: &[u64], is_close: impl Fn(u64) -> bool) -> Option<(ConfChangeType, u64)> {
        let ready = self.learners.iter().find(|it| wanted.contains(it) && is_close(**it));
        let new = || wanted.iter().find(|it| !self.contains(**it));
        // Delay removals while a responsive learner is catching up, so that enough voters remain.
        let comes = || self.learners.iter().any(|it| wanted.contains(it) && !self.unresponsive.contains(it));
        let all = || self.voters.iter().chain(&self.learners);
        let old = || all().find(|it| !wanted.contains(it) && self.has_quorum_without(**it)).filter(|_| !comes());
        ready
            .map(|it| (ConfChangeType::AddNode, *it))
            .or_else(|| new().map(|it| (ConfChangeType::AddLearnerNode, *it)))
            .or_else(|| old().map(|it| (ConfChangeType::RemoveNode, *it)))
    }
}

impl<M: StateMachine> Member<M> {
    /// Returns the current membership.
    pub fn membership(&self) -> Membership {
        let ConfState { voters, learners, .. } = self.raw.store().conf_state().clone();
        let since = self.ticks.saturating_sub(2 * self.config.election_ticks.1 as u64);
        let is_silent = |it: &u64| *it != self.id() && self.last_heard.get(it).is_none_or(|at| *at < since);
        let unresponsive = voters.iter().chain(&learners).copied().filter(is_silent).collect();
        Membership { voters, learners, unresponsive }
    }

    /// Returns whether `id` was removed and must be ignored. An unknown member is not ignored, because it may be the
    /// leader.
    pub(super) fn is_removed(&self, id: u64) -> bool {
        let group = self.raw.store().conf_state();
        self.machine.is_removed(id) && !group.voters.contains(&id) && !group.learners.contains(&id)
    }

    /// Requests a snapshot instead of entries while this member has no configuration.
    pub(super) fn request_initial_snapshot(&mut self, message: &Message) {
        let is_from_leader = matches!(message.get_msg_type(), MessageType::MsgAppend | MessageType::MsgHeartbeat);
        // A received snapshot that is not installed yet also provides the configuration.
        let knows = !self.raw.store().conf_state().voters.is_empty() || self.raw.raft.snap().is_some();
        if is_from_leader && !knows {
            // Accept any snapshot. `Raft::request_snapshot` requires a non-empty log.
            self.raw.raft.pending_request_snapshot = 1;
        }
    }

    /// Clears a follower's snapshot request once it acknowledges. If the response arrives before the transfer is
    /// reported complete, raft-rs would otherwise resend the snapshot forever.
    pub(super) fn clear_snapshot_request(&mut self, message: &Message) {
        if message.get_msg_type() == MessageType::MsgAppendResponse
            && !message.reject
            && let Some(progress) = self.raw.raft.mut_prs().get_mut(message.from)
        {
            progress.pending_request_snapshot = 0;
        }
    }

    /// Returns whether a quorum without `id` has responded since the removal was first considered. Otherwise a voter
    /// that has just failed would be counted, and the removal could lose the quorum.
    fn confirm_quorum_without(&mut self, id: u64, group: Membership) -> bool {
        let asked = self.pending_removal.filter(|(it, since)| *it == id && self.ticks - since <= REMOVAL_CONFIRM_TICKS);
        let (_, since) = *self.pending_removal.insert(asked.unwrap_or((id, self.ticks)));
        let is_silent = |it: &u64| *it != self.id() && self.last_heard.get(it).is_none_or(|at| *at <= since);
        let unresponsive = group.voters.iter().copied().filter(is_silent).collect();
        Membership { unresponsive, ..group }.has_quorum_without(id)
    }

    /// On the leader, proposes the next membership change.
    pub(super) fn reconfigure(&mut self) {
        if !self.is_leader() || !self.raw.raft.commit_to_current_term() || self.raw.raft.has_pending_conf() {
            return;
        }
        let wanted: Vec<u64> = self.machine.members().into_keys().collect();
        let group = self.membership();
        if wanted.is_empty() {
            return;
        }
        let raft = &self.raw.raft;
        let last = raft.raft_log.last_index();
        let is_close = |id: u64| raft.prs().get(id).is_some_and(|it| it.matched + CATCH_UP_ENTRIES >= last);
        let is_there = |id: u64| !group.unresponsive.contains(&id) && is_close(id);
        let Some((kind, id)) = group.next_change(&wanted, is_there) else { return };
        if kind == ConfChangeType::RemoveNode && id == self.id() {
            if let Some(to) = self.successor() {
                self.raw.transfer_leader(to);
            }
            return;
        }
        if kind == ConfChangeType::RemoveNode && !self.confirm_quorum_without(id, group) {
            return;
        }
        let mut change = ConfChange::default();
        change.set_change_type(kind);
        change.node_id = id;
        // A rejected change is proposed again on the next tick.
        let _ = self.raw.propose_conf_change(Vec::new(), change);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ConfChangeType::{AddLearnerNode, AddNode, RemoveNode};

    fn group(voters: &[u64], learners: &[u64], silent: &[u64]) -> Membership {
        Membership { voters: voters.to_vec(), learners: learners.to_vec(), unresponsive: silent.to_vec() }
    }

    #[test]
    fn adds_learners_first_and_removes_one_at_a_time() {
        let next = |voters: &[u64], learners: &[u64], wanted: &[u64], close: &[u64]| {
            group(voters, learners, &[]).next_change(wanted, |it| close.contains(&it))
        };
        assert_eq!(next(&[1], &[], &[1], &[]), None);
        assert_eq!(next(&[1], &[], &[1, 2, 3], &[]), Some((AddLearnerNode, 2)));
        assert_eq!(next(&[1], &[2], &[1, 2, 3], &[]), Some((AddLearnerNode, 3)));
        assert_eq!(next(&[1], &[2, 3], &[1, 2, 3], &[3]), Some((AddNode, 3)));
        assert_eq!(next(&[1, 3], &[2], &[1, 2, 3], &[]), None, "waits for the learner");
        // A replacement is added before the old member is removed.
        assert_eq!(next(&[1, 2, 3], &[], &[1, 2, 4], &[]), Some((AddLearnerNode, 4)));
        assert_eq!(next(&[1, 2, 3], &[4], &[1, 2, 4], &[]), None);
        assert_eq!(next(&[1, 2, 3, 4], &[], &[1, 2, 4], &[]), Some((RemoveNode, 3)));
        assert_eq!(
            next(&[1, 2], &[3], &[1, 2], &[]),
            Some((RemoveNode, 3)),
            "a learner that never joined is removed too"
        );
    }

    #[test]
    fn never_removes_member_needed_for_quorum() {
        for (voters, silent, id, expect) in [
            (&[1, 2, 3][..], &[][..], 3, true),
            (&[1, 2, 3], &[3], 3, true),
            (&[1, 2, 3], &[3], 2, false),
            (&[1, 2], &[], 2, true),
            (&[1, 2, 3, 4, 5], &[4, 5], 3, false),
            (&[1, 2, 3, 4, 5], &[4, 5], 5, true),
        ] {
            let group = group(voters, &[], silent);
            assert_eq!(group.has_quorum_without(id), expect, "{group:?} without {id}");
            let wanted: Vec<u64> = voters.iter().copied().filter(|it| *it != id).collect();
            assert_eq!(group.next_change(&wanted, |_| true), expect.then_some((RemoveNode, id)));
        }
        // An unresponsive learner does not delay the removal.
        let group = group(&[1, 2, 3], &[4], &[3, 4]);
        assert_eq!(group.next_change(&[1, 2, 4], |_| false), Some((RemoveNode, 3)));
    }
}
