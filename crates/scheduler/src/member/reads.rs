//! Linearizable reads, batched into one quorum round.
//!
//! A round requests the leader's commit index and waits until this member has applied it. Readers that arrive during a
//! round wait for the next one, because an index is only valid for earlier reads. Raft silently drops requests when
//! there is no leader or no entry has been committed in its term, so rounds are retried.

use super::{RequestError, Ticket};

/// The reads submitted to this member that have no result yet.
pub(super) struct Reads {
    waiting: Vec<Reader>,
    round: Option<Round>,
    /// Readers that have a read index and are waiting for it to be applied.
    indexed: Vec<(u64, Vec<Reader>)>,
    /// Makes each round's context unique, because Raft merges identical requests.
    next_context: u64,
    member: u64,
    incarnation: u64,
}

struct Reader {
    ticket: Ticket,
    deadline: u64,
}

struct Round {
    context: u64,
    readers: Vec<Reader>,
    started_at: u64,
}

impl Reads {
    pub(super) fn new(member: u64, incarnation: u64) -> Self {
        Self { waiting: Vec::new(), round: None, indexed: Vec::new(), next_context: 0, member, incarnation }
    }

    pub(super) fn push(&mut self, ticket: Ticket, deadline: u64) {
        self.waiting.push(Reader { ticket, deadline });
    }

    /// Starts a round if readers are waiting and none is in progress. Returns its Raft context.
    pub(super) fn begin(&mut self, tick: u64) -> Option<Vec<u8>> {
        if self.round.is_some() || self.waiting.is_empty() {
            return None;
        }
        self.next_context += 1;
        self.round =
            Some(Round { context: self.next_context, readers: std::mem::take(&mut self.waiting), started_at: tick });
        Some(self.context(self.next_context))
    }

    /// Handles a read index from Raft. Ignores responses for abandoned rounds.
    pub(super) fn on_read_index(&mut self, context: &[u8], index: u64) {
        let current = self.round.as_ref().map(|it| self.context(it.context));
        if current.as_deref() == Some(context) {
            let round = self.round.take().expect("checked above");
            self.indexed.push((index, round.readers));
        }
    }

    /// Returns the readers whose index has been applied.
    pub(super) fn satisfied(&mut self, applied: u64) -> Vec<Ticket> {
        if self.indexed.is_empty() {
            return Vec::new();
        }
        let mut tickets = Vec::new();
        self.indexed.retain_mut(|(index, readers)| {
            if *index > applied {
                return true;
            }
            tickets.extend(readers.drain(..).map(|it| it.ticket));
            false
        });
        tickets
    }

    /// Abandons a round after `timeout` ticks, so that the next `begin` retries it.
    pub(super) fn retry(&mut self, tick: u64, timeout: u64) {
        if let Some(round) = self.round.take_if(|it| it.started_at + timeout <= tick) {
            let newer = std::mem::replace(&mut self.waiting, round.readers);
            self.waiting.extend(newer);
        }
    }

    /// Fails reads that have timed out.
    pub(super) fn expire(&mut self, now: u64) -> Vec<(Ticket, RequestError)> {
        let mut expired = Vec::new();
        let mut keep = |it: &Reader| {
            let keep = it.deadline > now;
            if !keep {
                expired.push((it.ticket, RequestError::NoLeader));
            }
            keep
        };
        self.waiting.retain(&mut keep);
        if let Some(round) = &mut self.round {
            round.readers.retain(&mut keep);
        }
        for (_, readers) in &mut self.indexed {
            readers.retain(&mut keep);
        }
        expired
    }

    fn context(&self, round: u64) -> Vec<u8> {
        [self.member, self.incarnation, round].map(u64::to_le_bytes).concat()
    }
}
