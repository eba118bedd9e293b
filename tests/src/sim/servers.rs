//! Simulated servers: the real Raft member, log and leader loop on a simulated disk and network.

use super::EPOCH;
use super::disk::SimDisk;
use super::leader::{ReadRequest, Requester};
use super::machine::Replica;
use super::network::Host;
use super::world::{Event, World};
use crate::check::SimEvent;
use crate::mutants::{self, Mutant};
use cluster::state::format_version::FORMAT_VERSION;
use cluster::{ClusterTime, Command, Principal, State};
use control::truncated_sha256;
use scheduler::leader::Leader;
use scheduler::log::{Log, Options as LogOptions, SnapshotFile, write_snapshot};
use scheduler::machine::StateMachine;
use scheduler::member::{Config, Input, Member, Now, Output, Ready, SnapshotJob, Ticket};
use scheduler::peers::frame_bytes;
use scheduler::sessions::{self, SentAssignments, Sessions};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// The append size and the frame limit. They have the production ratio but are small enough for runs to reach.
const APPEND_BYTES: usize = 2 << 10;
const FRAME_BYTES: usize = 16 * APPEND_BYTES;

/// Corrected clocks are trusted after this time, once the servers have exchanged readings.
const CORRECTED_MS: u64 = 30_000;

/// The tolerance for timestamps. It covers clock skew and the delay between stamping and applying an entry.
const WALL_CLOCK_TOLERANCE_MS: u64 = 60_000;

/// More rounds than this without going idle count as a busy loop.
const MAX_ROUNDS: u32 = 10_000;

/// A server's host.
pub(super) struct SimServer {
    disk: SimDisk,
    incarnation: u64,
    pub(super) process: Option<ServerProcess>,
    /// The constant offset of its wall clock.
    pub(super) skew_ms: u64,
    /// An additional offset from a clock fault.
    pub(super) jump_ms: i64,
    /// The process is paused until this time.
    pub(super) paused_until: u64,
    /// Since when it has been able to receive heartbeats as the leader.
    pub(super) listening_since: u64,
    /// The disk is full until this time.
    pub(super) full_until: u64,
}

/// A running server process.
pub(super) struct ServerProcess {
    pub(super) member: Member<Replica>,
    /// The highest format version that its binary supports.
    pub(super) format_version: u32,
    pub(super) log: Log,
    /// Pending disk writes, in order.
    pub(super) readies: VecDeque<Ready>,
    pub(super) writing: bool,
    pub(super) chore: Option<(SnapshotJob<Replica>, u64)>,
    pub(super) tickets: BTreeMap<Ticket, Requester>,
    pub(super) reads: BTreeMap<Ticket, ReadRequest>,
    pub(super) next_ticket: u64,
    n_ticks: u64,
    /// Whether a tick or request may have created work for the leader loop.
    due: bool,
    /// When the leader loop last ticked. Only injected bugs read this.
    pub(super) led_at: u64,
    pub(super) leader: Option<Leader>,
    pub(super) sessions: Sessions,
    /// What has been sent on each agent connection.
    pub(super) sent: BTreeMap<u64, SentAssignments>,
    /// The sessions' pending linearizable reads.
    pub(super) session_reads: BTreeMap<Ticket, u64>,
    /// The state that the leader plans from.
    pub(super) state: State,
    /// An older state. Only injected bugs read this.
    pub(super) past: State,
}

impl SimServer {
    pub(super) fn clocks(&self, now: u64) -> Now {
        Now { monotonic_ms: now, wall_ms: (EPOCH + now + self.skew_ms).saturating_add_signed(self.jump_ms) }
    }

    /// Returns the server's view of cluster time, if it is running.
    pub(super) fn moment(&self, now: u64) -> Option<ClusterTime> {
        Some(self.process.as_ref()?.member.moment(self.clocks(now)))
    }

    /// Cancels a scheduled power cut.
    pub(super) fn cancel_power_cut(&self) {
        self.disk.crash_after(0);
    }

    /// Returns the number of starts.
    pub(super) const fn incarnation(&self) -> u64 {
        self.incarnation
    }

    /// Returns the applied state, if the server is running.
    pub(super) fn state(&self) -> Option<&State> {
        self.process.as_ref().map(|it| &it.member.machine().0)
    }
}

impl World {
    pub(super) fn create_servers(&mut self) {
        for id in self.all_members() {
            let skew_ms = self.rng.below(self.options.skew_ms + 1);
            let seat = SimServer {
                disk: SimDisk::new(),
                incarnation: 0,
                process: None,
                skew_ms,
                jump_ms: 0,
                paused_until: 0,
                listening_since: 0,
                full_until: 0,
            };
            self.servers.insert(id, seat);
            self.start_server(id);
            let first = self.rng.below(100);
            self.after(first, Event::Tick(id));
        }
    }

    pub(super) fn is_alive(&self, id: u64) -> bool {
        self.servers.get(&id).is_some_and(|it| it.process.is_some())
    }

    pub(super) fn start_server(&mut self, id: u64) {
        mutants::enter(id);
        let founders: Vec<u64> = self.initial_servers().into_keys().collect();
        // A server that joins later learns the voters from the leader.
        let voters = if founders.contains(&id) { founders } else { Vec::new() };
        let members = self.all_members().map(|it| (it, super::nodes::address_of(it))).collect();
        let Some(seat) = self.servers.get_mut(&id).filter(|it| it.process.is_none()) else { return };
        seat.incarnation += 1;
        if mutants::is_injected_here(Mutant::ComesBackEmpty) && seat.incarnation > 1 {
            seat.disk = SimDisk::new();
        }
        let options = LogOptions { segment_bytes: self.options.segment_bytes };
        let (log, recovered) = match Log::open(Arc::new(seat.disk.clone()), options) {
            Ok(it) => it,
            Err(_) if seat.disk.has_crashed() => {
                // The power was cut again during recovery.
                let rng = &mut self.rng;
                seat.disk.crash(|n| rng.below(n));
                self.log(format_args!("server {id} crashes during startup"));
                return self.schedule_server_restart(id);
            }
            Err(error) => return self.checks.fail("recovery", format!("server {id} cannot start: {error}")),
        };
        let format_version = if seat.incarnation == 1 && !voters.is_empty() {
            self.options.first_format_version
        } else {
            FORMAT_VERSION
        };
        let config = Config {
            incarnation: seat.incarnation,
            // Use fixed timeouts, so that only the seed decides the order of elections.
            election_ticks: (10 + id as usize, 11 + id as usize),
            snapshot_entries: self.options.snapshot_entries,
            keep_entries: self.options.snapshot_entries / 2,
            snapshot_ticks: 50,
            append_bytes: if mutants::is_injected(Mutant::SendsWithoutBound) { 64 << 20 } else { APPEND_BYTES },
            ..Config::new(id, voters)
        };
        let member = match Member::new(config, recovered, || Replica(State::new()), seat.clocks(self.now)) {
            Ok(it) => it,
            Err(error) => return self.checks.fail("recovery", format!("server {id} cannot start: {error}")),
        };
        let state = member.machine().0.clone();
        seat.process = Some(ServerProcess {
            member,
            format_version,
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
                loss_after_ms: self.options.heartbeat_timeout_ms,
            }),
            sent: BTreeMap::new(),
            session_reads: BTreeMap::new(),
            state: state.clone(),
            past: state.clone(),
        });
        self.log(format_args!("server {id} starts at index {}", state.index()));
        self.observe(&SimEvent::Started { member: id, format_version, state: &state });
        self.drain(id);
    }

    /// Cuts a server's power.
    pub(super) fn crash_server(&mut self, id: u64) {
        mutants::enter(id);
        let Some(seat) = self.servers.get_mut(&id).filter(|it| it.process.is_some()) else { return };
        seat.process = None;
        let rng = &mut self.rng;
        seat.disk.crash(|n| rng.below(n));
        self.stats.faults += 1;
        self.log(format_args!("server {id} crashes"));
        let of_it = |it: &super::world::Link| it.member == id || it.to == Some(id);
        let lost: Vec<u64> = self.links.iter().filter(|it| of_it(it.1)).map(|it| *it.0).collect();
        for link in lost {
            self.after(1, Event::LinkLost { link });
        }
    }

    /// Schedules a power cut during one of the server's next writes.
    pub(super) fn schedule_power_cut(&mut self, id: u64) {
        let n = self.rng.range(1, 12);
        if let Some(seat) = self.servers.get(&id) {
            seat.disk.crash_after(n);
        }
    }

    pub(super) fn tick(&mut self, id: u64) {
        let skips = self.rng.chance(self.options.skipped_ticks) && !self.faults_stopped;
        self.after(100, Event::Tick(id));
        if !skips {
            self.server_handle(id, Input::Tick);
            self.broadcast_clock(id);
        }
    }

    /// Sends the server's clock reading to its peers once a second.
    fn broadcast_clock(&mut self, id: u64) {
        let Some(life) = self.servers.get_mut(&id).and_then(|it| it.process.as_mut()) else { return };
        life.n_ticks += 1;
        if life.n_ticks % 10 != 1 {
            return;
        }
        let reading = life.member.reading();
        let stands_still = self.servers[&id].paused_until > self.now;
        for other in self.all_members().filter(|it| *it != id) {
            let places = (Host::Member(id), Host::Member(other));
            for at in self.network.arrivals(places.0, places.1, self.now, &self.options, &mut self.rng) {
                // A paused server sends nothing. The random numbers are drawn anyway, to keep existing seeds stable.
                if !stands_still {
                    self.at(at, Event::Peer { to: other, input: Box::new(Input::Clock(id, reading)) });
                }
            }
        }
    }

    pub(super) fn server_handle(&mut self, id: u64, input: Input) {
        mutants::enter(id);
        let Some(seat) = self.servers.get_mut(&id) else { return };
        if seat.paused_until > self.now {
            let at = seat.paused_until;
            if !matches!(input, Input::Tick) {
                self.at(at, Event::Peer { to: id, input: Box::new(input) });
            }
            return;
        }
        let now = seat.clocks(self.now);
        let Some(life) = &mut seat.process else { return };
        life.due |= !matches!(input, Input::Peer(_) | Input::Clock(..));
        life.member.handle(input, now);
        self.drain(id);
    }

    pub(super) fn disk_done(&mut self, id: u64, incarnation: u64) {
        mutants::enter(id);
        let Some(seat) = self.servers.get_mut(&id).filter(|it| it.incarnation == incarnation) else { return };
        let Some(life) = &mut seat.process else { return };
        life.writing = false;
        let mut numbers = Vec::new();
        for mut ready in std::mem::take(&mut life.readies) {
            if mutants::is_injected(Mutant::ForgetsVotes) {
                ready.frame.hard_state = None;
            }
            let next_frame = life.log.next_number();
            let res = ready
                .install
                .map_or(Ok(()), |file| write_snapshot(&seat.disk, &SnapshotFile { next_frame, ..file }))
                .and_then(|()| if ready.frame.is_empty() { Ok(()) } else { life.log.append(&ready.frame) });
            if res.is_err() {
                self.crash_server(id);
                return self.schedule_server_restart(id);
            }
            numbers.push(ready.number);
        }
        self.send_persisted(id, &numbers);
        self.drain(id);
    }

    /// Sends the messages that were waiting for these writes.
    fn send_persisted(&mut self, id: u64, numbers: &[u64]) {
        for number in numbers {
            let Some(life) = self.servers.get_mut(&id).and_then(|it| it.process.as_mut()) else { return };
            if mutants::is_injected(Mutant::AckBeforeSync) {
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
        let Some(seat) = self.servers.get_mut(&id).filter(|it| it.incarnation == incarnation) else { return };
        let Some(life) = &mut seat.process else { return };
        let Some((chore, next_frame)) = life.chore.take() else { return };
        let mut file = chore.run(next_frame);
        if mutants::is_injected(Mutant::SnapshotsThePast) {
            file.data = <State as StateMachine>::save(&Arc::new(life.past.clone())).into();
        }
        if write_snapshot(&seat.disk, &file).is_err() {
            self.crash_server(id);
            return self.schedule_server_restart(id);
        }
        self.server_handle(id, Input::Snapshotted(Some(file)));
    }

    fn clocks_are_trusted(&self) -> bool {
        self.clocks_right_since.is_some_and(|it| self.now >= it + CORRECTED_MS)
    }

    /// Runs the server's main loop until it is idle.
    pub(super) fn drain(&mut self, id: u64) {
        let clocks_are_believed = self.clocks_are_trusted();
        for _ in 0..MAX_ROUNDS {
            let Some(life) = self.servers.get_mut(&id).and_then(|it| it.process.as_mut()) else { return };
            let mut sends = Vec::new();
            let mut idle = true;
            while let Some(mut ready) = life.member.ready() {
                idle = false;
                if let Some(last) = ready.frame.entries.last().filter(|_| !clocks_are_believed) {
                    self.stamped_wrongly = self.stamped_wrongly.max(last.index);
                }
                sends.append(&mut ready.send);
                if mutants::is_injected(Mutant::AckBeforeSync) {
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
                let (ms, incarnation) = (self.rng.range(low, high), self.servers[&id].incarnation);
                self.after(ms, Event::Disk { member: id, incarnation });
            }
            idle &= written.is_empty();
            self.send_persisted(id, &written);
            let Some(life) = self.servers.get_mut(&id).and_then(|it| it.process.as_mut()) else { return };
            match life.member.apply() {
                Ok(output) => {
                    life.due |= !output.events.is_empty() || !output.results.is_empty() || output.status.is_some();
                    self.handle_apply_output(id, output);
                }
                Err(error) => return self.checks.fail("recovery", format!("server {id} cannot continue: {error}")),
            }
            let Some(life) = self.servers.get_mut(&id).and_then(|it| it.process.as_mut()) else { return };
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
        let places = (Host::Member(from), Host::Member(to));
        let arrivals = self.network.arrivals(places.0, places.1, self.now, &self.options, &mut self.rng);
        if is_snapshot {
            self.log(format_args!("server {from} sends a snapshot to {to}"));
            let sent = Input::SnapshotSent(to, !arrivals.is_empty());
            self.after(500, Event::Peer { to: from, input: Box::new(sent) });
        }
        for at in arrivals {
            self.at(at, Event::Peer { to, input: Box::new(input()) });
        }
    }

    /// Handles a server's output after it applies entries.
    fn handle_apply_output(&mut self, id: u64, output: Output<Replica>) {
        if let Some(index) = output.replaced {
            let Some(life) = self.servers.get_mut(&id).and_then(|it| it.process.as_mut()) else { return };
            // Entries applied right after the snapshot are reported below.
            let behind = output.events.first().map(|it| it.1.before.clone());
            let state = behind.unwrap_or_else(|| life.member.machine().0.clone());
            life.state = state.clone();
            if let Some(leader) = &mut life.leader {
                leader.on_event_gap(&state);
            }
            life.sessions.on_event_gap();
            self.log(format_args!("server {id} installs a snapshot at index {index}"));
            self.observe(&SimEvent::SnapshotInstalled { member: id, state: &state });
        }
        let any = !output.events.is_empty();
        for (index, taken) in output.events {
            let first = index > self.stats.entries;
            self.stats.entries = self.stats.entries.max(index);
            if first {
                let result = taken.result.as_ref().map(|it| it.events.len());
                self.log(format_args!("{index} {:?} by {:?}: {result:?}", taken.entry.command, taken.entry.principal));
            }
            let right = self.clocks_are_trusted() && index > self.stamped_wrongly;
            // The server that stamped the entry may have been paused since.
            let since = self.now.saturating_sub(WALL_CLOCK_TOLERANCE_MS * self.options.time_scale.factor);
            let wall = right.then_some(EPOCH + since..=EPOCH + self.now + WALL_CLOCK_TOLERANCE_MS);
            self.observe(&SimEvent::Applied { member: id, first, taken: &taken, lived_ms: self.now, wall });
            if first {
                self.follow_operations(&taken);
            }
            if first && taken.result.is_ok() {
                self.report_node_loss(&taken.entry.command);
            }
            let Some(life) = self.servers.get_mut(&id).and_then(|it| it.process.as_mut()) else { return };
            if !(mutants::is_injected(Mutant::StaleLeader) && life.leader.is_some() && !life.member.status().leading) {
                life.state = taken.after.clone();
            }
            if index % 40 == 0 {
                life.past = taken.after.clone();
            }
            if let (Some(leader), Ok(applied)) = (&mut life.leader, &taken.result) {
                if !(mutants::is_injected(Mutant::LosesNews) && index % 5 == 0) {
                    leader.on_events(&taken.after, &applied.events);
                }
                if !(mutants::is_injected(Mutant::ForgetsToTell) && index % 5 == 0) {
                    applied.events.iter().for_each(|it| life.sessions.on_event(&taken.after, it));
                }
            }
        }
        if let Some((index, state)) = output.compared {
            let sum = truncated_sha256(<State as StateMachine>::save(&state));
            self.submit(id, &Principal::Member(id), &Command::Compared { member: id, index, sum }, Requester::Internal);
        }
        let machine = self.servers.get(&id).and_then(|it| it.process.as_ref()).map(|it| it.member.machine());
        if any && machine.is_some_and(|it| it.has_diverged(id)) {
            self.checks.fail("state", format!("the state of server {id} has diverged"));
        }
        if let Some(status) = output.status {
            self.log(format_args!("server {id}: {status:?}"));
            self.update_leadership(id, status);
        }
        for (ticket, res) in output.reads {
            self.finish_read(id, ticket, res.is_ok());
        }
        for (ticket, response) in output.results {
            self.finish_command(id, ticket, response);
        }
        let Some(seat) = self.servers.get_mut(&id) else { return };
        let Some(life) = &mut seat.process else { return };
        if let Some(chore) = output.snapshot_job {
            life.chore = Some((chore, life.log.next_number()));
            let incarnation = seat.incarnation;
            let ms = self.rng.range(1, 500);
            self.after(ms, Event::Chore { member: id, incarnation });
        }
        let Some(life) = self.servers.get_mut(&id).and_then(|it| it.process.as_mut()) else { return };
        if let Some(index) = output.compact
            && life.log.compact(index).is_err()
        {
            self.crash_server(id);
            return self.schedule_server_restart(id);
        }
        self.pump(id);
    }
}
