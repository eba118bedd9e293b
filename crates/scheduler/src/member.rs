//! A Raft member with no disk, network or clock access.
//!
//! ```text
//!           handle(Input, now)                 ticks, messages, commands, reads
//!                  │
//!           ready() ─▶ Ready                   send `send`, write `install` and `frame`, sync
//!           persisted(number) ─▶ messages      then send these, which acknowledge the write
//!           apply() ─▶ Output                  replies, events, the new view
//! ```
//! The caller, either the simulator or the thread in [`replica`](crate::replica), repeats the last three steps until
//! `ready` returns `None`.
//!
//! # Gaps in raft-rs that the submodules fill
//! - `config`: its defaults are unsuitable for production.
//! - `proposals`: a proposal gets no index and no result.
//! - `reads`: read index requests can be dropped silently.
//! - `snapshots`: a lost snapshot message stalls the follower forever.
//! - `bounds`: it trusts peer messages and panics on impossible ones.
//! - `batch`: it puts all of a follower's missing entries in one message.
//! - `membership`: it applies membership changes immediately and without safety checks.

mod batch;
mod bounds;
mod clock;
mod config;
mod contact;
mod forwarded;
mod io;
mod logger;
mod membership;
mod proposals;
mod reads;
mod snapshots;
mod tail;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};

use raft::eraftpb::{ConfChange, ConfChangeV2, ConfState, Entry, EntryType, HardState, Message, MessageType};
use raft::{RawNode, StateRole};

use cluster::{ClusterTime, Timestamp};

pub use clock::{ClockReading, Now};
pub use config::Config;
pub use io::{CommandReply, CommandResult, Input, Output, Ready, RequestError, Status, Ticket};
pub use membership::Membership;
pub use snapshots::SnapshotJob;

use crate::log::{LogPosition, Recovered, SnapshotFile};
use crate::machine::{Payload, StateMachine, Unreadable};
use clock::Clock;
use contact::PeerContact;
use forwarded::Forwarded;
use proposals::{Origin, Proposals};
use reads::Reads;
use snapshots::Snapshots;
use tail::{Retention, Tail};

/// A member of the Raft group.
pub struct Member<M: StateMachine> {
    config: Config,
    raw: RawNode<Tail>,
    machine: M,
    applied: LogPosition,
    clock: Clock,
    ticks: u64,
    proposals: Proposals,
    forwarded: Forwarded,
    reads: Reads,
    snapshots: Snapshots,
    status: Status,
    work: VecDeque<Work>,
    /// Messages to send once the Ready with the given number is durable.
    pending_acks: VecDeque<(u64, Vec<Message>)>,
    persisted: u64,
    /// The tick at which to campaign if there is still no leader. See [`Member::suspect_leader`].
    campaign_at: Option<u64>,
    /// Entries up to this index were previously acknowledged. See [`Member::detect_log_loss`].
    lost_through: u64,
    /// Whether the state has changed since a view was last published.
    view_is_stale: bool,
    view_published_at: u64,
    /// A received and decoded snapshot that is waiting to be installed.
    received_snapshot: Option<(SnapshotFile, M)>,
    contact: PeerContact,
    /// The tick of the last contact with each peer.
    last_heard: BTreeMap<u64, u64>,
    /// The member being removed, and the tick after which the other members must have been heard from.
    pending_removal: Option<(u64, u64)>,
    /// Number of invalid messages rejected.
    n_refused: u64,
    output: Output<M>,
}

/// Committed work to apply, in order.
enum Work {
    Entries(Vec<Entry>),
    /// Waits until the Ready with this number is durable.
    Restore(u64, SnapshotFile),
}

impl<M: StateMachine> Member<M> {
    /// Creates a member from the recovered log.
    ///
    /// # Errors
    /// [`Unreadable`] if a newer binary wrote the snapshot.
    ///
    /// # Panics
    /// Panics if the configuration is inconsistent.
    pub fn new(
        config: Config,
        mut recovered: Recovered,
        empty: impl FnOnce() -> M,
        now: Now,
    ) -> Result<Self, Unreadable> {
        let snapshot = recovered.snapshot.take();
        let machine = match &snapshot {
            Some(snapshot) => M::restore(&snapshot.data)?,
            None => empty(),
        };
        let applied = snapshot.as_ref().map(|it| it.mark).unwrap_or_default();
        recovered.snapshot = snapshot;
        let tail = Tail::new(&mut recovered, &config.voters);
        let mut raw = RawNode::new(&config.raft(applied.index), tail, &logger::logger())
            .expect("the configuration is consistent");
        raw.set_batch_append(true);
        let output = Output { view: Some(machine.view()), ..Output::default() };
        let contact = PeerContact::new(config.heartbeat_ticks as u64);
        let mut member = Self {
            reads: Reads::new(config.id, config.incarnation),
            snapshots: Snapshots::new(recovered.snapshot.as_ref()),
            config,
            raw,
            clock: Clock::new(machine.moment(), now),
            machine,
            applied,
            ticks: 0,
            proposals: Proposals::default(),
            forwarded: Forwarded::default(),
            status: Status::default(),
            work: VecDeque::new(),
            pending_acks: VecDeque::new(),
            persisted: 0,
            campaign_at: None,
            lost_through: 0,
            view_is_stale: false,
            view_published_at: 0,
            received_snapshot: None,
            contact,
            last_heard: BTreeMap::new(),
            pending_removal: None,
            n_refused: 0,
            output,
        };
        if member.raw.store().conf_state().voters == [member.config.id] {
            // A sole voter can elect itself immediately.
            member.handle(Input::Campaign, now);
        }
        // An existing leader would make contact within a heartbeat. Otherwise all servers were down, so campaign early.
        let heartbeat = member.config.heartbeat_ticks as u64;
        member.campaign_at = Some(2 * heartbeat + 1 + member.campaign_delay());
        Ok(member)
    }

    /// Processes one input.
    pub fn handle(&mut self, input: Input, now: Now) {
        self.clock.set(now);
        match input {
            Input::Tick => self.tick(),
            Input::Peer(message) => self.receive(message),
            Input::Submit(ticket, payload) => self.submit(ticket, payload),
            Input::Read(ticket) => self.reads.push(ticket, self.deadline()),
            Input::Clock(peer, _) if self.is_removed(peer) => {}
            Input::Clock(peer, reading) => {
                self.last_heard.insert(peer, self.ticks);
                self.clock.record_peer(peer, reading);
            }
            Input::Campaign => drop(self.raw.campaign()),
            Input::Transfer(to) => self.raw.transfer_leader(to),
            Input::StepDown => {
                if let Some(to) = self.successor() {
                    self.raw.transfer_leader(to);
                }
            }
            Input::Unreachable(peer) => {
                self.last_heard.remove(&peer);
                self.raw.report_unreachable(peer);
            }
            Input::Closed(peer) => {
                self.last_heard.remove(&peer);
                self.suspect_leader(peer);
            }
            Input::SnapshotSent(peer, arrived) => self.snapshots.sent(&mut self.raw, peer, arrived),
            Input::Snapshotted(file) => self.on_snapshot_written(file),
        }
    }

    /// Returns what to send and write next, or `None` if there is nothing to send, write or apply.
    pub fn ready(&mut self) -> Option<Ready> {
        self.propose();
        self.request_read_index();
        if !self.raw.has_ready() {
            return None;
        }
        let mut from = self.raw.ready();
        let send = batch::split(from.take_messages(), self.config.append_bytes);
        let mut ready = Ready { number: from.number(), send, ..Ready::default() };
        self.snapshots.sending(&ready.send, self.ticks);
        for state in from.take_read_states() {
            self.reads.on_read_index(&state.request_ctx, state.index);
        }
        self.push_work(Work::Entries(from.take_committed_entries()));

        let hard_state = from.hs().cloned();
        if let Some(hard_state) = &hard_state {
            self.raw.mut_store().set_hard_state(hard_state.clone());
        }
        if !from.snapshot().is_empty() {
            let file = SnapshotFile::from_raft(from.snapshot(), 0);
            self.raw.mut_store().install(file.mark, file.conf_state());
            ready.frame.snapshot = Some(file.mark);
            ready.install = Some(file.clone());
            self.push_work(Work::Restore(ready.number, file));
        }
        ready.frame.entries = from.take_entries();
        self.raw.mut_store().append(&ready.frame.entries);
        if from.must_sync() {
            // A commit index change alone needs no sync, because Raft relearns it.
            let current = || self.raw.raft.hard_state();
            ready.frame.hard_state = Some(hard_state.unwrap_or_else(current));
        }
        let promises = batch::split(from.take_persisted_messages(), self.config.append_bytes);
        self.pending_acks.push_back((ready.number, promises));
        self.raw.advance_append_async(from);
        Some(ready)
    }

    /// Marks everything up to this [`Ready`] as durable and returns the messages that were waiting for it.
    pub fn persisted(&mut self, number: u64) -> Vec<Message> {
        self.persisted = number;
        self.raw.on_persist_ready(number);
        let mut send = Vec::new();
        while let Some((_, messages)) = self.pending_acks.pop_front_if(|it| it.0 <= number) {
            send.extend(messages);
        }
        self.snapshots.sending(&send, self.ticks);
        send
    }

    /// Applies committed entries and returns the accumulated output.
    ///
    /// # Errors
    /// On [`Unreadable`], the server must stop and be restarted with the version that wrote the entry.
    pub fn apply(&mut self) -> Result<Output<M>, Unreadable> {
        while let Some(work) = self.next_work() {
            match work {
                Work::Entries(entries) => {
                    for entry in entries {
                        self.apply_entry(&entry)?;
                    }
                }
                Work::Restore(_, file) => self.restore(&file)?,
            }
            self.raw.advance_apply_to(self.applied.index);
        }
        for ticket in self.reads.satisfied(self.applied.index) {
            self.output.reads.push((ticket, Ok(())));
        }
        self.update_status();
        self.begin_snapshot();
        self.publish_view();
        Ok(std::mem::take(&mut self.output))
    }

    /// Publishes a changed state: immediately on the leader or along with a reply, otherwise once per tick. While no
    /// view is held, the state machine can be updated in place instead of copied.
    fn publish_view(&mut self) {
        let output = &mut self.output;
        self.view_is_stale |= output.n_applied > 0 || output.replaced.is_some();
        let reported = output.status.is_some() || !output.results.is_empty() || !output.reads.is_empty();
        if self.view_is_stale
            && (reported || self.raw.raft.state == StateRole::Leader || self.view_published_at != self.ticks)
        {
            output.view = Some(self.machine.view());
            self.view_is_stale = false;
            self.view_published_at = self.ticks;
        }
    }

    /// Returns the leadership status.
    pub fn status(&self) -> Status {
        self.status
    }

    /// Returns the state as of [`applied`](Self::applied).
    pub fn machine(&self) -> &M {
        &self.machine
    }

    /// Returns the last entry applied.
    pub fn applied(&self) -> LogPosition {
        self.applied
    }

    /// Returns the cluster time at `now`.
    pub fn moment(&self, now: Now) -> ClusterTime {
        self.clock.moment().plus_ms(now.monotonic_ms.saturating_sub(self.clock.monotonic_ms()))
    }

    /// Returns the clock reading to send to peers, as of the last input.
    pub fn reading(&self) -> ClockReading {
        self.clock.reading()
    }

    /// Returns how many milliseconds this member's wall clock is ahead of the cluster's, as of the last input.
    pub fn clock_ahead_ms(&self) -> i64 {
        self.clock.ahead_ms()
    }

    /// Returns the number of invalid peer messages rejected.
    pub fn n_refused(&self) -> u64 {
        self.n_refused
    }

    /// Returns Raft's hard state, for the simulator's checkers.
    pub fn hard_state(&self) -> HardState {
        self.raw.raft.hard_state()
    }

    /// Returns whether this member is the leader and has a voter to transfer leadership to.
    pub fn can_step_down(&self) -> bool {
        self.successor().is_some()
    }

    /// Returns the most up-to-date voter among those recently active.
    fn successor(&self) -> Option<u64> {
        self.best_active_voter(|matched, id| (matched, id))
    }

    /// Like `successor`, but breaks ties by taking the next ID after this member's. If several members step down
    /// because their disks are full, every member then gets a turn.
    pub fn next_successor(&self) -> Option<u64> {
        self.best_active_voter(|matched, id| (matched, Reverse(id.wrapping_sub(self.id()))))
    }

    fn best_active_voter<K: Ord>(&self, rank: impl Fn(u64, u64) -> K) -> Option<u64> {
        if !self.is_leader() {
            return None;
        }
        let prs = self.raw.raft.prs();
        let others = prs
            .iter()
            .filter(|(id, progress)| **id != self.id() && progress.recent_active && prs.conf().voters().contains(**id));
        let best = others.max_by_key(|(id, progress)| rank(progress.matched, **id));
        best.map(|(id, _)| *id)
    }

    /// Returns how often this member recently lost contact with its leader or, as the leader, with a quorum.
    pub fn n_lapses(&self) -> u32 {
        self.contact.n_lapses(Timestamp(self.clock.monotonic_ms()))
    }

    fn id(&self) -> u64 {
        self.config.id
    }

    fn is_leader(&self) -> bool {
        self.raw.raft.state == StateRole::Leader
    }

    fn tick(&mut self) {
        self.ticks += 1;
        let now = Timestamp(self.clock.monotonic_ms());
        if self.is_leader() {
            self.contact.leader_tick(&self.raw.store().conf_state().voters, self.ticks, now);
        } else {
            self.contact.follower_tick(self.ticks, now);
        }
        if !self.has_lost_entries() {
            // Skipped after log loss, because ticking a follower only advances its election timer.
            self.raw.tick();
        }
        self.snapshots.tick(&mut self.raw, self.ticks, self.config.snapshot_ticks);
        self.campaign_if_due();
        self.reconfigure();
        self.resend_proposals();
        self.reads.retry(self.ticks, 2 * self.config.heartbeat_ticks as u64 + 1);
        for (ticket, refused) in self.proposals.expire(self.clock.monotonic_ms()) {
            self.output.results.push((ticket, Err(refused)));
        }
        for (ticket, refused) in self.reads.expire(self.clock.monotonic_ms()) {
            self.output.reads.push((ticket, Err(refused)));
        }
    }

    /// Suspects the leader when its connection closes, so that a killed process is replaced within a few ticks instead
    /// of an election timeout. If the leader is alive, peers that still hear from it reject the pre-vote, and its next
    /// heartbeat clears the suspicion.
    fn suspect_leader(&mut self, peer: u64) {
        if self.raw.raft.state == StateRole::Follower && self.raw.raft.leader_id == peer {
            // Otherwise this member would reject the pre-vote of another that also suspects the leader.
            self.raw.raft.leader_id = 0;
            self.campaign_at = Some(self.ticks + 1 + self.campaign_delay());
        }
    }

    /// Returns how many ticks to delay a campaign. Staggering campaigns avoids split votes.
    fn campaign_delay(&self) -> u64 {
        let voters = &self.raw.store().conf_state().voters;
        voters.iter().filter(|it| **it < self.id()).count() as u64
    }

    fn campaign_if_due(&mut self) {
        if self.campaign_at.take_if(|it| *it <= self.ticks).is_some()
            && self.raw.raft.leader_id == 0
            && !self.has_lost_entries()
            && self.raw.raft.promotable()
        {
            // This starts with a pre-vote.
            let _ = self.raw.campaign();
        }
    }

    fn receive(&mut self, mut message: Message) {
        if self.is_removed(message.from) {
            return;
        }
        if let Err(why) = bounds::check(&self.raw.raft, &message) {
            return self.reject(&message, why);
        }
        self.last_heard.insert(message.from, self.ticks);
        self.contact.on_message(message.from, self.raw.raft.leader_id, self.ticks);
        self.request_initial_snapshot(&message);
        self.clear_snapshot_request(&message);
        match message.get_msg_type() {
            MessageType::MsgPropose => return self.receive_proposals(message),
            MessageType::MsgHeartbeat => self.detect_log_loss(&mut message),
            MessageType::MsgSnapshot if !self.decode_snapshot(&message) => {
                return self.reject(&message, "its snapshot cannot be decoded: check whether it runs a newer version");
            }
            // Uncommitted entries need not be recovered.
            MessageType::MsgAppend if message.term == self.raw.raft.term && message.commit > 0 => {
                self.lost_through = self.lost_through.min(message.commit);
            }
            MessageType::MsgRequestVote | MessageType::MsgRequestPreVote | MessageType::MsgTimeoutNow
                if self.has_lost_entries() =>
            {
                return;
            }
            _ => {}
        }
        // Treat messages that Raft rejects (unknown sender, local message type) as lost.
        let _ = self.raw.step(message);
    }

    /// Drops an invalid message.
    fn reject(&mut self, message: &Message, why: &'static str) {
        self.n_refused += 1;
        // Rate-limit the log, since the message may repeat.
        if self.n_refused.is_power_of_two() {
            let (from, kind, n) = (message.from, message.get_msg_type(), self.n_refused);
            tracing::error!(from, ?kind, why, n, "rejected an invalid Raft message");
        }
    }

    /// Checks that a snapshot decodes before Raft accepts and persists it. Caches the result, because decoding a large
    /// one is slow.
    fn decode_snapshot(&mut self, message: &Message) -> bool {
        let file = SnapshotFile::from_raft(message.get_snapshot(), 0);
        if message.term < self.raw.raft.term || file.mark.index <= self.raw.raft.raft_log.committed {
            // Raft ignores this snapshot.
            return true;
        }
        self.received_snapshot = M::restore(&file.data).ok().map(|machine| (file, machine));
        self.received_snapshot.is_some()
    }

    /// Detects from a heartbeat that this member lacks entries it once acknowledged, because its data directory was
    /// wiped or replaced by an old copy. raft-rs would panic on every start. The member may follow and catch up, but
    /// until then it neither votes nor campaigns: it could help elect a candidate that lacks entries only it and the
    /// leader had.
    fn detect_log_loss(&mut self, message: &mut Message) {
        let last = self.raw.raft.raft_log.last_index();
        if message.term >= self.raw.raft.term && message.commit > last {
            if !self.has_lost_entries() {
                tracing::error!(
                    acknowledged = message.commit,
                    found = last,
                    "this server has lost entries that it had acknowledged; it will not vote until it has caught up"
                );
            }
            self.lost_through = message.commit;
            message.commit = last;
        }
    }

    fn has_lost_entries(&self) -> bool {
        self.lost_through > self.raw.raft.raft_log.last_index()
    }

    /// Proposes commands forwarded by another member. A dropped command is detected by its sender when the term
    /// changes.
    fn receive_proposals(&mut self, mut message: Message) {
        if !self.is_leader() {
            return;
        }
        let stamp = self.clock.stamp();
        let term = self.raw.raft.term;
        let mut entries = Vec::new();
        for entry in message.take_entries() {
            let Some((origin, payload)) = self.forwarded_command(&entry, message.from) else {
                self.reject(&message, "the forwarded command is invalid");
                continue;
            };
            if self.forwarded.admit(origin, term) {
                entries.push(Entry { context: origin.to_context(), data: payload.stamp(stamp), ..Entry::default() });
            }
        }
        if !entries.is_empty() {
            let _ = self.raw.raft.step(proposals::message(self.id(), self.id(), entries));
        }
    }

    /// Validates a forwarded command, because every member must be able to apply whatever is committed. Returns `None`
    /// if it is invalid.
    fn forwarded_command(&self, entry: &Entry, from: u64) -> Option<(Origin, Payload)> {
        let origin = Origin::from_context(&entry.context).filter(|it| it.member == from)?;
        let fits =
            entry.get_entry_type() == EntryType::EntryNormal && entry.data.len() <= self.config.payload_bytes_max;
        let payload = Payload::received(&entry.data).filter(|_| fits)?;
        M::check(payload.command()).ok()?;
        Some((origin, payload))
    }

    fn submit(&mut self, ticket: Ticket, payload: Payload) {
        let refused = if payload.len() > self.config.payload_bytes_max {
            RequestError::TooLarge
        } else if payload.is_bound_to_term() && !self.is_leader() {
            RequestError::NoLeader
        } else if self.proposals.len() >= self.config.proposals_max {
            RequestError::Overloaded
        } else {
            let (deadline, term) = (self.deadline(), self.raw.raft.term);
            return self.proposals.push(ticket, payload, deadline, term);
        };
        self.output.results.push((ticket, Err(refused)));
    }

    /// Proposes waiting commands or forwards them to the leader. Without a leader, they keep waiting.
    fn propose(&mut self) {
        let leader = self.raw.raft.leader_id;
        while self.proposals.has_waiting() && leader != 0 {
            if leader == self.id() && self.proposals.should_wait_for_batch() {
                return;
            }
            let origin = self.origin();
            let (stamp, bytes_max) = (self.clock.stamp(), self.config.append_bytes);
            let entries = self.proposals.take_batch(origin, stamp, self.ticks, bytes_max);
            self.report_rejected();
            let n = entries.len();
            if n == 0 {
                return;
            }
            let message = proposals::message(self.id(), leader, entries);
            if leader != self.id() {
                self.raw.raft.msgs.push(message);
            } else if self.raw.raft.step(message).is_err() {
                // A leadership transfer is in progress or too much is uncommitted. The next input retries.
                self.proposals.requeue(n);
                return;
            }
        }
    }

    /// Resends proposals that the leader may not have received.
    fn resend_proposals(&mut self) {
        let leader = self.raw.raft.leader_id;
        if leader != 0 && leader != self.id() {
            let until = self.ticks.saturating_sub(self.config.resend_ticks);
            let bytes_max = self.config.append_bytes;
            let entries = self.proposals.take_overdue(self.origin(), until, self.ticks, bytes_max);
            if !entries.is_empty() {
                let message = proposals::message(self.id(), leader, entries);
                self.raw.raft.msgs.push(message);
            }
        }
    }

    /// Returns the origin for new proposals, without the request number.
    fn origin(&self) -> Origin {
        Origin { member: self.id(), incarnation: self.config.incarnation, request: 0, term: self.raw.raft.term }
    }

    /// Returns the deadline for a request made now.
    fn deadline(&self) -> u64 {
        self.clock.monotonic_ms() + self.config.request_timeout_ms
    }

    fn request_read_index(&mut self) {
        let raft = &self.raw.raft;
        // Raft would drop the request.
        let in_vain = raft.leader_id == 0 || (self.is_leader() && !raft.commit_to_current_term());
        if !in_vain && let Some(context) = self.reads.begin(self.ticks) {
            self.raw.read_index(context);
        }
    }

    fn push_work(&mut self, work: Work) {
        if !matches!(&work, Work::Entries(entries) if entries.is_empty()) {
            self.work.push_back(work);
        }
    }

    fn next_work(&mut self) -> Option<Work> {
        let persisted = self.persisted;
        self.work.pop_front_if(|it| !matches!(it, Work::Restore(number, _) if *number > persisted))
    }

    fn apply_entry(&mut self, entry: &Entry) -> Result<(), Unreadable> {
        assert_eq!(entry.index, self.applied.index + 1, "entries are applied without gaps");
        self.applied = LogPosition { index: entry.index, term: entry.term };
        self.output.n_applied += 1;
        self.snapshots.applied(entry.data.len());
        match entry.get_entry_type() {
            // A leader's first entry of its term is empty.
            EntryType::EntryNormal if entry.data.is_empty() => {}
            EntryType::EntryNormal => self.apply_command(entry)?,
            EntryType::EntryConfChange => {
                let conf_state = self.raw.apply_conf_change(&decode_conf_change::<ConfChange>(entry)?);
                self.on_conf_change(conf_state);
            }
            EntryType::EntryConfChangeV2 => {
                let conf_state = self.raw.apply_conf_change(&decode_conf_change::<ConfChangeV2>(entry)?);
                self.on_conf_change(conf_state);
            }
        }
        self.proposals.term_applied(entry.term);
        self.report_rejected();
        Ok(())
    }

    fn report_rejected(&mut self) {
        let refused = self.proposals.take_refused().into_iter();
        self.output.results.extend(refused.map(|(ticket, refused)| (ticket, Err(refused))));
    }

    fn apply_command(&mut self, entry: &Entry) -> Result<(), Unreadable> {
        let (stamp, command) = Payload::open(&entry.data)?;
        self.clock.applied(stamp);
        let outcome = self.machine.apply(entry.index, stamp, command)?;
        if self.machine.compared_at() == entry.index {
            self.output.compared = Some((entry.index, self.machine.view()));
        }
        self.output.events.extend(outcome.event.map(|it| (entry.index, it)));
        let ours = Origin::from_context(&entry.context)
            .filter(|it| it.member == self.id() && it.incarnation == self.config.incarnation);
        if let Some(ticket) = ours.and_then(|it| self.proposals.applied(it.request)) {
            let response = CommandReply { index: entry.index, reply: outcome.reply };
            self.output.results.push((ticket, Ok(response)));
        }
        Ok(())
    }

    /// Applies a membership change. An error means that Raft rejected it, as it does on every member.
    fn on_conf_change(&mut self, conf_state: raft::Result<ConfState>) {
        if let Ok(mut conf_state) = conf_state {
            // Raft does not keep these sorted.
            conf_state.voters.sort_unstable();
            conf_state.learners.sort_unstable();
            tracing::info!(voters = ?conf_state.voters, learners = ?conf_state.learners, "Raft membership changed");
            let belongs = conf_state.voters.contains(&self.id());
            self.raw.mut_store().set_conf_state(conf_state);
            // A member may be elected before its own removal commits. raft-rs lets it keep leading, then panics when it
            // cannot find the leader among the members.
            if self.is_leader() && !belongs {
                let term = self.raw.raft.term;
                self.raw.raft.become_follower(term, raft::INVALID_ID);
            }
        }
    }

    fn restore(&mut self, file: &SnapshotFile) -> Result<(), Unreadable> {
        let is_it = |it: &(SnapshotFile, M)| it.0.mark == file.mark && it.0.data == file.data;
        self.machine = match self.received_snapshot.take().filter(is_it) {
            Some((_, machine)) => machine,
            None => M::restore(&file.data)?,
        };
        self.clock.advance_to(self.machine.moment());
        self.applied = file.mark;
        self.snapshots.installed(file);
        self.output.replaced = Some(file.mark.index);
        self.output.compact = Some(file.mark.index);
        for (ticket, refused) in self.proposals.log_replaced() {
            self.output.results.push((ticket, Err(refused)));
        }
        Ok(())
    }

    fn update_status(&mut self) {
        let raft = &self.raw.raft;
        let took_office = self.is_leader() && self.status.leader != Some(raft.id);
        let before =
            if took_office { self.contact.unresponsive_leader(self.ticks) } else { self.status.previous_leader };
        let status = Status {
            // Until its first entry is applied, a leader's state may lack acknowledged changes.
            leading: self.is_leader() && self.applied.term == raft.term,
            term: raft.term,
            leader: Some(raft.leader_id).filter(|it| *it != 0),
            previous_leader: before.filter(|_| self.is_leader()),
        };
        if status != self.status {
            self.status = status;
            self.output.status = Some(status);
        }
    }

    fn begin_snapshot(&mut self) {
        let wanted = self.raw.store().take_wanted();
        let tail = self.raw.store();
        if tail.conf_state().voters_outgoing.is_empty()
            && self.snapshots.is_due(self.applied, wanted, self.ticks, &self.config)
        {
            let conf_state = tail.conf_state().clone();
            let view = self.machine.view();
            self.output.snapshot_job = Some(self.snapshots.begin(self.applied, &conf_state, view));
        }
    }

    fn on_snapshot_written(&mut self, file: Option<SnapshotFile>) {
        let tail = self.raw.mut_store();
        let keep = Retention { entries: self.config.keep_entries, bytes: self.config.keep_bytes };
        if let Some(index) = self.snapshots.finished(file, tail, keep, self.ticks) {
            self.output.compact = Some(index);
        }
    }
}

/// Decodes a membership change.
pub(crate) fn decode_conf_change<C: protobuf::Message + Default>(entry: &Entry) -> Result<C, Unreadable> {
    let mut change = C::default();
    change.merge_from_bytes(&entry.data).map_err(|it| Unreadable { reason: it.to_string() })?;
    Ok(change)
}
