//! Simulated servers: the real Raft member, log and leader loop on a simulated disk and network.

use super::EPOCH;
use super::disk::Platter;
use super::machine::Replica;
use super::network::Place;
use super::office::{Asked, Reading};
use super::world::{Event, World};
use crate::check::Fact;
use crate::mutants::{self, Mutant};
use cluster::state::level::LEVEL;
use cluster::{Command, Moment, Principal, State};
use control::sum_of;
use scheduler::leader::Leader;
use scheduler::log::{Log, Options as LogOptions, SnapshotFile, write_snapshot};
use scheduler::machine::Machine;
use scheduler::member::{Chore, Config, Input, Member, Now, Output, Ready, Ticket};
use scheduler::peers::frame_bytes;
use scheduler::sessions::{self, Sent, Sessions};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// The append size and the frame limit. They have the production ratio but are small enough for runs to reach.
const APPEND_BYTES: usize = 2 << 10;
const FRAME_BYTES: usize = 16 * APPEND_BYTES;

/// Corrected clocks are trusted after this time, once the servers have exchanged readings.
const CORRECTED_MS: u64 = 30_000;

/// The tolerance for timestamps. It covers clock skew and the delay between stamping and applying an entry.
const CALENDAR_MS: u64 = 60_000;

/// More rounds than this without going idle count as a busy loop.
const MAX_ROUNDS: u32 = 10_000;

/// A server's host.
pub(super) struct Seat {
    disk: Platter,
    incarnation: u64,
    pub(super) life: Option<Life>,
    /// The constant offset of its wall clock.
    pub(super) skew_ms: u64,
    /// An additional offset from a clock fault.
    pub(super) jump_ms: i64,
    /// The process is paused until this time.
    pub(super) paused_until: u64,
    /// Since when it has been able to receive heartbeats as the leader.
    pub(super) hears_since: u64,
    /// The disk is full until this time.
    pub(super) full_until: u64,
}

/// A running server process.
pub(super) struct Life {
    pub(super) member: Member<Replica>,
    /// The highest format version that its binary supports.
    pub(super) level: u32,
    pub(super) log: Log,
    /// Pending disk writes, in order.
    pub(super) readies: VecDeque<Ready>,
    pub(super) writing: bool,
    pub(super) chore: Option<(Chore<Replica>, u64)>,
    pub(super) tickets: BTreeMap<Ticket, Asked>,
    pub(super) reads: BTreeMap<Ticket, Reading>,
    pub(super) next_ticket: u64,
    n_ticks: u64,
    /// Whether a tick or request may have created work for the leader loop.
    due: bool,
    /// When the leader loop last ticked. Only injected bugs read this.
    pub(super) led_at: u64,
    pub(super) leader: Option<Leader>,
    pub(super) sessions: Sessions,
    /// What has been sent on each agent connection.
    pub(super) sent: BTreeMap<u64, Sent>,
    /// The sessions' pending linearizable reads.
    pub(super) session_reads: BTreeMap<Ticket, u64>,
    /// The state that the leader plans from.
    pub(super) state: State,
    /// An older state. Only injected bugs read this.
    pub(super) past: State,
}

impl Seat {
    pub(super) fn clocks(&self, now: u64) -> Now {
        Now { steady_ms: now, wall_ms: (EPOCH + now + self.skew_ms).saturating_add_signed(self.jump_ms) }
    }

    /// Returns the server's view of cluster time, if it is running.
    pub(super) fn moment(&self, now: u64) -> Option<Moment> {
        Some(self.life.as_ref()?.member.moment(self.clocks(now)))
    }

    /// Cancels a scheduled power cut.
    pub(super) fn extinguish(&self) {
        self.disk.light(0);
    }

    /// Returns the number of starts.
    pub(super) const fn incarnation(&self) -> u64 {
        self.incarnation
    }

    /// Returns the applied state, if the server is running.
    pub(super) fn state(&self) -> Option<&State> {
        self.life.as_ref().map(|it| &it.member.machine().0)
    }
}

impl World {
    pub(super) fn found_members(&mut self) {
        for id in self.all_members() {
            let skew_ms = self.rng.below(self.options.skew_ms + 1);
            let seat = Seat {
                disk: Platter::new(),
                incarnation: 0,
                life: None,
                skew_ms,
                jump_ms: 0,
                paused_until: 0,
                hears_since: 0,
                full_until: 0,
            };
            self.seats.insert(id, seat);
            self.start_member(id);
            let first = self.rng.below(100);
            self.after(first, Event::Tick(id));
        }
    }

    pub(super) fn is_alive(&self, id: u64) -> bool {
        self.seats.get(&id).is_some_and(|it| it.life.is_some())
    }

    pub(super) fn start_member(&mut self, id: u64) {
        mutants::enter(id);
        let founders: Vec<u64> = self.founders().into_keys().collect();
        // A server that joins later learns the voters from the leader.
        let voters = if founders.contains(&id) { founders } else { Vec::new() };
        let members = self.all_members().map(|it| (it, super::nodes::address_of(it))).collect();
        let Some(seat) = self.seats.get_mut(&id).filter(|it| it.life.is_none()) else { return };
        seat.incarnation += 1;
        if mutants::planted_here(Mutant::ComesBackEmpty) && seat.incarnation > 1 {
            seat.disk = Platter::new();
        }
        let options = LogOptions { segment_bytes: self.options.segment_bytes };
        let (log, recovered) = match Log::open(Arc::new(seat.disk.clone()), options) {
            Ok(it) => it,
            Err(_) if seat.disk.is_burnt() => {
                // The power was cut again during recovery.
                let rng = &mut self.rng;
                seat.disk.crash(|n| rng.below(n));
                self.say(format_args!("server {id} crashes during startup"));
                return self.member_will_be_back(id);
            }
            Err(error) => return self.checks.fail("recovery", format!("server {id} cannot start: {error}")),
        };
        let level = if seat.incarnation == 1 && !voters.is_empty() { self.options.first_level } else { LEVEL };
        let config = Config {
            incarnation: seat.incarnation,
            // Use fixed timeouts, so that only the seed decides the order of elections.
            election_ticks: (10 + id as usize, 11 + id as usize),
            snapshot_entries: self.options.snapshot_entries,
            keep_entries: self.options.snapshot_entries / 2,
            snapshot_ticks: 50,
            append_bytes: if mutants::planted(Mutant::SendsWithoutBound) { 64 << 20 } else { APPEND_BYTES },
            ..Config::new(id, voters)
        };
        let member = match Member::new(config, recovered, || Replica(State::new()), seat.clocks(self.now)) {
            Ok(it) => it,
            Err(error) => return self.checks.fail("recovery", format!("server {id} cannot start: {error}")),
        };
        let state = member.machine().0.clone();
        seat.life = Some(Life {
            member,
            level,
            log,
            readies: VecDeque::new(),
            writing: false,
            chore: None,
            tickets: BTreeMap::new(),
            reads: BTreeMap::new(),
            next_ticket: 0,
            n_ticks: 0,
            due: true,
            led_at: self.now,
            leader: None,
            sessions: Sessions::new(sessions::Config {
                members,
                authorities: Vec::new(),
                loss_after_ms: self.options.loss_after_ms,
            }),
            sent: BTreeMap::new(),
            session_reads: BTreeMap::new(),
            state: state.clone(),
            past: state.clone(),
        });
        self.say(format_args!("server {id} starts at index {}", state.index()));
        self.see(&Fact::Started { member: id, level, state: &state });
        self.drain(id);
    }

    /// Cuts a server's power.
    pub(super) fn crash_member(&mut self, id: u64) {
        mutants::enter(id);
        let Some(seat) = self.seats.get_mut(&id).filter(|it| it.life.is_some()) else { return };
        seat.life = None;
        let rng = &mut self.rng;
        seat.disk.crash(|n| rng.below(n));
        self.figures.faults += 1;
        self.say(format_args!("server {id} crashes"));
        let of_it = |it: &super::world::Link| it.member == id || it.to == Some(id);
        let lost: Vec<u64> = self.links.iter().filter(|it| of_it(it.1)).map(|it| *it.0).collect();
        for link in lost {
            self.after(1, Event::LinkLost { link });
        }
    }

    /// Schedules a power cut during one of the server's next writes.
    pub(super) fn light_fuse(&mut self, id: u64) {
        let n = self.rng.range(1, 12);
        if let Some(seat) = self.seats.get(&id) {
            seat.disk.light(n);
        }
    }

    pub(super) fn tick(&mut self, id: u64) {
        let skips = self.rng.chance(self.options.skipped_ticks) && !self.calm;
        self.after(100, Event::Tick(id));
        if !skips {
            self.member_takes(id, Input::Tick);
            self.tell_time(id);
        }
    }

    /// Sends the server's clock reading to its peers once a second.
    fn tell_time(&mut self, id: u64) {
        let Some(life) = self.seats.get_mut(&id).and_then(|it| it.life.as_mut()) else { return };
        life.n_ticks += 1;
        if life.n_ticks % 10 != 1 {
            return;
        }
        let reading = life.member.reading();
        let stands_still = self.seats[&id].paused_until > self.now;
        for other in self.all_members().filter(|it| *it != id) {
            let places = (Place::Member(id), Place::Member(other));
            for at in self.network.arrivals(places.0, places.1, self.now, &self.options, &mut self.rng) {
                // A paused server sends nothing. The random numbers are drawn anyway, to keep existing seeds stable.
                if !stands_still {
                    self.at(at, Event::Peer { to: other, input: Box::new(Input::Clock(id, reading)) });
                }
            }
        }
    }

    pub(super) fn member_takes(&mut self, id: u64, input: Input) {
        mutants::enter(id);
        let Some(seat) = self.seats.get_mut(&id) else { return };
        if seat.paused_until > self.now {
            let at = seat.paused_until;
            if !matches!(input, Input::Tick) {
                self.at(at, Event::Peer { to: id, input: Box::new(input) });
            }
            return;
        }
        let now = seat.clocks(self.now);
        let Some(life) = &mut seat.life else { return };
        life.due |= !matches!(input, Input::Peer(_) | Input::Clock(..));
        life.member.handle(input, now);
        self.drain(id);
    }

    pub(super) fn disk_done(&mut self, id: u64, incarnation: u64) {
        mutants::enter(id);
        let Some(seat) = self.seats.get_mut(&id).filter(|it| it.incarnation == incarnation) else { return };
        let Some(life) = &mut seat.life else { return };
        life.writing = false;
        let mut numbers = Vec::new();
        for mut ready in std::mem::take(&mut life.readies) {
            if mutants::planted(Mutant::ForgetsVotes) {
                ready.frame.hard_state = None;
            }
            let next_frame = life.log.next_number();
            let res = ready
                .install
                .map_or(Ok(()), |file| write_snapshot(&seat.disk, &SnapshotFile { next_frame, ..file }))
                .and_then(|()| if ready.frame.is_empty() { Ok(()) } else { life.log.append(&ready.frame) });
            if res.is_err() {
                self.crash_member(id);
                return self.member_will_be_back(id);
            }
            numbers.push(ready.number);
        }
        self.promise(id, &numbers);
        self.drain(id);
    }

    /// Sends the messages that were waiting for these writes.
    fn promise(&mut self, id: u64, numbers: &[u64]) {
        for number in numbers {
            let Some(life) = self.seats.get_mut(&id).and_then(|it| it.life.as_mut()) else { return };
            if mutants::planted(Mutant::AckBeforeSync) {
                continue;
            }
            for message in life.member.persisted(*number) {
                let (bytes, is_snapshot) = (frame_bytes(&message), message.has_snapshot());
                self.send_peer(id, message.to, is_snapshot, bytes, || Input::Peer(message.clone()));
            }
        }
    }

    pub(super) fn chore_done(&mut self, id: u64, incarnation: u64) {
        mutants::enter(id);
        let Some(seat) = self.seats.get_mut(&id).filter(|it| it.incarnation == incarnation) else { return };
        let Some(life) = &mut seat.life else { return };
        let Some((chore, next_frame)) = life.chore.take() else { return };
        let mut file = chore.run(next_frame);
        if mutants::planted(Mutant::SnapshotsThePast) {
            file.data = <State as Machine>::save(&Arc::new(life.past.clone())).into();
        }
        if write_snapshot(&seat.disk, &file).is_err() {
            self.crash_member(id);
            return self.member_will_be_back(id);
        }
        self.member_takes(id, Input::Snapshotted(Some(file)));
    }

    fn clocks_are_believed(&self) -> bool {
        self.clocks_right_since.is_some_and(|it| self.now >= it + CORRECTED_MS)
    }

    /// Runs the server's main loop until it is idle.
    pub(super) fn drain(&mut self, id: u64) {
        let clocks_are_believed = self.clocks_are_believed();
        for _ in 0..MAX_ROUNDS {
            let Some(life) = self.seats.get_mut(&id).and_then(|it| it.life.as_mut()) else { return };
            let mut sends = Vec::new();
            let mut idle = true;
            while let Some(mut ready) = life.member.ready() {
                idle = false;
                if let Some(last) = ready.frame.entries.last().filter(|_| !clocks_are_believed) {
                    self.stamped_wrongly = self.stamped_wrongly.max(last.index);
                }
                sends.append(&mut ready.send);
                if mutants::planted(Mutant::AckBeforeSync) {
                    sends.append(&mut life.member.persisted(ready.number));
                }
                life.readies.push_back(ready);
            }
            // An empty write completes immediately.
            let mut written = Vec::new();
            while !life.writing
                && let Some(ready) = life.readies.pop_front_if(|it| it.frame.is_empty() && it.install.is_none())
            {
                written.push(ready.number);
            }
            let writes = !life.writing && !life.readies.is_empty();
            life.writing |= writes;
            for message in sends {
                let (bytes, is_snapshot) = (frame_bytes(&message), message.has_snapshot());
                self.send_peer(id, message.to, is_snapshot, bytes, || Input::Peer(message.clone()));
            }
            if writes {
                let (low, high) = self.options.disk_ms;
                let (ms, incarnation) = (self.rng.range(low, high), self.seats[&id].incarnation);
                self.after(ms, Event::Disk { member: id, incarnation });
            }
            idle &= written.is_empty();
            self.promise(id, &written);
            let Some(life) = self.seats.get_mut(&id).and_then(|it| it.life.as_mut()) else { return };
            match life.member.apply() {
                Ok(output) => {
                    life.due |= !output.events.is_empty() || !output.answers.is_empty() || output.status.is_some();
                    self.took(id, output);
                }
                Err(error) => return self.checks.fail("recovery", format!("server {id} cannot continue: {error}")),
            }
            let Some(life) = self.seats.get_mut(&id).and_then(|it| it.life.as_mut()) else { return };
            idle &= !std::mem::take(&mut life.due) || !self.lead(id);
            if idle || self.checks.violation().is_some() {
                return;
            }
        }
        self.checks.fail("progress", format!("server {id} is in a busy loop"));
    }

    fn send_peer(&mut self, from: u64, to: u64, is_snapshot: bool, bytes: usize, input: impl Fn() -> Input) {
        // Snapshots are sent in chunks.
        if bytes > FRAME_BYTES && !is_snapshot {
            let how = format!("server {from} sends {bytes} bytes to {to}; the frame limit is {FRAME_BYTES}");
            return self.checks.fail("bounds", how);
        }
        let places = (Place::Member(from), Place::Member(to));
        let arrivals = self.network.arrivals(places.0, places.1, self.now, &self.options, &mut self.rng);
        if is_snapshot {
            self.say(format_args!("server {from} sends a snapshot to {to}"));
            let sent = Input::SnapshotSent(to, !arrivals.is_empty());
            self.after(500, Event::Peer { to: from, input: Box::new(sent) });
        }
        for at in arrivals {
            self.at(at, Event::Peer { to, input: Box::new(input()) });
        }
    }

    /// Handles a server's output after it applies entries.
    fn took(&mut self, id: u64, output: Output<Replica>) {
        if let Some(index) = output.replaced {
            let Some(life) = self.seats.get_mut(&id).and_then(|it| it.life.as_mut()) else { return };
            // Entries applied right after the snapshot are reported below.
            let behind = output.events.first().map(|it| it.1.before.clone());
            let state = behind.unwrap_or_else(|| life.member.machine().0.clone());
            life.state = state.clone();
            if let Some(leader) = &mut life.leader {
                leader.note_gap(&state);
            }
            life.sessions.note_gap();
            self.say(format_args!("server {id} installs a snapshot at index {index}"));
            self.see(&Fact::Replaced { member: id, state: &state });
        }
        let any = !output.events.is_empty();
        for (index, taken) in output.events {
            let first = index > self.figures.entries;
            self.figures.entries = self.figures.entries.max(index);
            if first {
                let result = taken.result.as_ref().map(|it| it.events.len());
                self.say(format_args!("{index} {:?} by {:?}: {result:?}", taken.entry.command, taken.entry.principal));
            }
            let right = self.clocks_are_believed() && index > self.stamped_wrongly;
            // The server that stamped the entry may have been paused since.
            let since = self.now.saturating_sub(CALENDAR_MS * self.options.life.slower);
            let wall = right.then_some(EPOCH + since..=EPOCH + self.now + CALENDAR_MS);
            self.see(&Fact::Applied { member: id, first, taken: &taken, lived_ms: self.now, wall });
            if first && taken.result.is_ok() {
                self.judge_loss(&taken.entry.command);
            }
            let Some(life) = self.seats.get_mut(&id).and_then(|it| it.life.as_mut()) else { return };
            if !(mutants::planted(Mutant::StaleLeader) && life.leader.is_some() && !life.member.status().leading) {
                life.state = taken.after.clone();
            }
            if index % 40 == 0 {
                life.past = taken.after.clone();
            }
            if let (Some(leader), Ok(applied)) = (&mut life.leader, &taken.result) {
                if !(mutants::planted(Mutant::LosesNews) && index % 5 == 0) {
                    leader.note(&taken.after, &applied.events);
                }
                if !(mutants::planted(Mutant::ForgetsToTell) && index % 5 == 0) {
                    applied.events.iter().for_each(|it| life.sessions.note(&taken.after, it));
                }
            }
        }
        if let Some((index, state)) = output.compared {
            let sum = sum_of(<State as Machine>::save(&state));
            self.submit(id, &Principal::Member(id), &Command::Compared { member: id, index, sum }, Asked::Nobody);
        }
        let machine = self.seats.get(&id).and_then(|it| it.life.as_ref()).map(|it| it.member.machine());
        if any && machine.is_some_and(|it| it.has_strayed(id)) {
            self.checks.fail("state", format!("the state of server {id} has diverged"));
        }
        if let Some(status) = output.status {
            self.say(format_args!("server {id}: {status:?}"));
            self.office(id, status);
        }
        for (ticket, res) in output.reads {
            self.read(id, ticket, res.is_ok());
        }
        for (ticket, answer) in output.answers {
            self.ticket_answered(id, ticket, answer);
        }
        let Some(seat) = self.seats.get_mut(&id) else { return };
        let Some(life) = &mut seat.life else { return };
        if let Some(chore) = output.chore {
            life.chore = Some((chore, life.log.next_number()));
            let incarnation = seat.incarnation;
            let ms = self.rng.range(1, 500);
            self.after(ms, Event::Chore { member: id, incarnation });
        }
        let Some(life) = self.seats.get_mut(&id).and_then(|it| it.life.as_mut()) else { return };
        if let Some(index) = output.compact
            && life.log.compact(index).is_err()
        {
            self.crash_member(id);
            return self.member_will_be_back(id);
        }
        self.pump(id);
    }
}
