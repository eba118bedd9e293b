//! Validates peer messages before they reach Raft.
//!
//! raft-rs trusts its peers. It would adopt and persist a term near `u64::MAX`, then increment it at the next election.
//! An index beyond the log or an unreadable snapshot would crash the process on every start. A healthy member never
//! sends these, so they are rejected from any sender.

use protobuf::Message as _;
use raft::eraftpb::{ConfChange, ConfChangeV2, ConfState, Entry, EntryType, Message, MessageType, Snapshot};
use raft::{Raft, StateRole};

use super::tail::Tail;
use crate::machine::Payload;

/// The furthest a peer's term may be ahead: ten elections per second for ten years. Exhausting all terms would take as
/// many messages again.
const MAX_TERM_GAP: u64 = 1 << 32;

/// The highest plausible index: a million entries per second for 100,000 years.
const INDEX_MAX: u64 = 1 << 62;

/// The furthest a peer's index may be ahead of the local log.
const MAX_INDEX_GAP: u64 = 1 << 32;

/// Validates a message, returning the reason if it is invalid.
pub(super) fn check(raft: &Raft<Tail>, message: &Message) -> Result<(), &'static str> {
    let last = raft.raft_log.last_index();
    let known = last.saturating_add(MAX_INDEX_GAP);
    let kind = message.get_msg_type();
    // Only forwarded requests have no term. Raft would treat any other message without one as local.
    let forwarded = matches!(kind, MessageType::MsgPropose | MessageType::MsgReadIndex);
    ensure(forwarded == (message.term == 0), "its term is missing or unexpected")?;
    ensure(message.term <= raft.term.saturating_add(MAX_TERM_GAP), "its term is out of range")?;
    ensure(message.index <= INDEX_MAX && message.commit <= INDEX_MAX, "its index is out of range")?;
    match kind {
        MessageType::MsgAppend => check_append(message),
        MessageType::MsgSnapshot => check_snapshot(message.get_snapshot(), message.term, raft.id),
        MessageType::MsgHeartbeat => ensure(message.commit <= known, "its commit index is out of range"),
        MessageType::MsgAppendResponse if raft.state == StateRole::Leader && message.term == raft.term => {
            let acknowledged = message.index <= last && message.request_snapshot <= last;
            ensure(acknowledged, "it acknowledges entries that this server never sent")?;
            ensure(message.reject_hint <= INDEX_MAX, "its reject hint is out of range")
        }
        MessageType::MsgReadIndex => {
            ensure(message.get_entries().len() == 1, "a read index request must have exactly one entry")
        }
        MessageType::MsgReadIndexResp => ensure(message.index <= known, "its read index is out of range"),
        // Leadership transfers start locally. raft-rs panics when it has to forward one.
        MessageType::MsgHup
        | MessageType::MsgTransferLeader
        | MessageType::MsgBeat
        | MessageType::MsgUnreachable
        | MessageType::MsgSnapStatus
        | MessageType::MsgCheckQuorum => Err("the message type is local only"),
        _ => Ok(()),
    }
}

fn check_append(message: &Message) -> Result<(), &'static str> {
    ensure((message.log_term == 0) == (message.index == 0), "its previous index and term are inconsistent")?;
    let mut before = (message.index, message.log_term);
    for entry in message.get_entries() {
        ensure(entry.index == before.0 + 1, "its entries have gaps")?;
        let in_order = before.1.max(1) <= entry.term && entry.term <= message.term;
        ensure(in_order, "its entries have invalid terms")?;
        ensure(is_readable(entry), "it has an entry that this binary cannot decode")?;
        before = (entry.index, entry.term);
    }
    Ok(())
}

/// Returns whether the entry can be decoded. Unreadable entries are not acknowledged, so they cannot reach a quorum.
fn is_readable(entry: &Entry) -> bool {
    match entry.get_entry_type() {
        EntryType::EntryNormal => entry.data.is_empty() || Payload::open(&entry.data).is_ok(),
        EntryType::EntryConfChange => ConfChange::default().merge_from_bytes(&entry.data).is_ok(),
        EntryType::EntryConfChangeV2 => ConfChangeV2::default().merge_from_bytes(&entry.data).is_ok(),
    }
}

fn check_snapshot(snapshot: &Snapshot, term: u64, id: u64) -> Result<(), &'static str> {
    let metadata = snapshot.get_metadata();
    ensure((1..=INDEX_MAX).contains(&metadata.index), "its snapshot index is out of range")?;
    ensure((1..=term).contains(&metadata.term), "its snapshot term is out of range")?;
    ensure(is_valid_membership(metadata.get_conf_state(), id), "its snapshot has an invalid membership")
}

/// Returns whether `group` is a valid, non-joint configuration that includes `id`.
fn is_valid_membership(group: &ConfState, id: u64) -> bool {
    let mut all: Vec<u64> = group.voters.iter().chain(&group.learners).copied().collect();
    let n = all.len();
    all.sort_unstable();
    all.dedup();
    let settled = group.voters_outgoing.is_empty() && group.learners_next.is_empty() && !group.auto_leave;
    settled && !group.voters.is_empty() && all.len() == n && all.first() != Some(&0) && all.contains(&id)
}

fn ensure(holds: bool, otherwise: &'static str) -> Result<(), &'static str> {
    if holds { Ok(()) } else { Err(otherwise) }
}
