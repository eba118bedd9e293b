//! Injects faults and recovers from them.

use super::docker::DaemonStatus;
use super::network::Host;
use super::servers::SimServer;
use super::world::{Event, Fault, Recovery, World};

/// A leader detects pauses longer than this.
const PAUSE_DETECTION_MS: u64 = 2_000;

impl World {
    pub(super) fn plan_faults(&mut self) {
        let all = [
            Fault::Partition,
            Fault::Crash,
            Fault::Pause,
            Fault::Agent,
            Fault::Daemon,
            Fault::Container,
            Fault::Node,
            Fault::Clock,
            Fault::LeaderIsolation,
            Fault::Copy,
            Fault::Operator,
            Fault::Membership,
            Fault::Expiry,
        ];
        for fault in all {
            self.plan_fault(fault);
        }
    }

    fn plan_fault(&mut self, fault: Fault) {
        let mean = match fault {
            Fault::Partition => self.options.partition_ms,
            Fault::Crash => self.options.crash_ms,
            Fault::Pause => self.options.pause_ms,
            Fault::Agent => self.options.agent_ms,
            Fault::Daemon => self.options.daemon_ms,
            Fault::Container => self.options.container_ms,
            Fault::Node => self.options.node_ms,
            Fault::Clock => self.options.clock_ms,
            Fault::LeaderIsolation => self.options.silence_ms,
            Fault::Copy => self.options.copy_ms,
            Fault::Operator => self.options.operator_ms,
            Fault::Membership => self.options.membership_ms,
            Fault::Expiry => self.options.expiry_ms,
        };
        if mean > 0 {
            let ms = self.rng.around(mean);
            self.after(ms, Event::Fault(fault));
        }
    }

    pub(super) fn fault(&mut self, fault: Fault) {
        if self.faults_stopped {
            return;
        }
        self.plan_fault(fault);
        let node = self.rng.below(self.options.n_agents as u64) as usize;
        let member = self.rng.range(1, (self.options.n_members + self.options.n_joining) as u64);
        // Skip faults that would hide the original agent, because the leader would then rightly accept its copy.
        let hides = match fault {
            Fault::Partition | Fault::LeaderIsolation | Fault::Pause => self.copied.is_some(),
            Fault::Agent | Fault::Node => self.has_copy(node),
            _ => false,
        };
        if hides {
            return;
        }
        self.stats.faults += 1;
        match fault {
            Fault::Copy => self.copy_node(node),
            Fault::Operator if self.rng.chance(500) => self.toggle_cordon(node),
            Fault::Operator => self.remove_orphans(),
            Fault::Membership => self.change_members(),
            Fault::Expiry => self.expire_certificate(node),
            Fault::Partition => self.partition(),
            Fault::LeaderIsolation => self.isolate_leader(),
            Fault::Crash => {
                if self.rng.chance(150) {
                    let all: Vec<u64> = self.servers.keys().copied().collect();
                    for id in all {
                        self.crash_server(id);
                        self.schedule_server_restart(id);
                    }
                } else if self.rng.chance(self.options.torn) {
                    self.schedule_power_cut(member);
                } else if self.is_alive(member) {
                    self.crash_server(member);
                    self.schedule_server_restart(member);
                }
            }
            Fault::Pause => {
                let until = self.now + self.random_duration(500, 6_000);
                self.log(format_args!("server {member} is paused until {until}"));
                // The leader does not detect very short pauses.
                let is_felt = until > self.now + PAUSE_DETECTION_MS.min(self.options.heartbeat_timeout_ms / 4) + 500;
                if let Some(seat) = self.servers.get_mut(&member) {
                    seat.paused_until = until;
                    seat.listening_since =
                        if is_felt || seat.listening_since > self.now { until } else { seat.listening_since };
                }
            }
            Fault::Agent => {
                // Every other agent is stopped, and the rest are killed.
                if self.now.is_multiple_of(2) {
                    self.announce_restart(node);
                }
                self.stop_agent(node);
                if self.rng.chance(self.options.renames) {
                    self.rename_node(node);
                }
                let ms = self.random_duration(10, 12_000);
                self.after(ms, Event::Undo(Recovery::Agent(node)));
            }
            Fault::Daemon => {
                let engine = &mut self.nodes[node].engine;
                if self.rng.chance(500) {
                    engine.daemon = DaemonStatus::Hung;
                } else {
                    engine.stop_daemon();
                }
                let daemon = engine.daemon;
                self.log(format_args!("the daemon of n{node} is {daemon:?}"));
                let ms = self.random_duration(100, 15_000);
                self.after(ms, Event::Undo(Recovery::Daemon(node)));
            }
            Fault::Container => self.inject_container_fault(node),
            Fault::Node => {
                self.power_off(node);
                let ms = self.random_duration(2_000, 30_000);
                self.after(ms, Event::Undo(Recovery::Node(node)));
            }
            Fault::Clock => self.set_clocks(member),
        }
    }

    pub(super) fn power_off(&mut self, node: usize) {
        self.log(format_args!("n{node} is off"));
        self.stop_agent(node);
        self.nodes[node].engine.power_off();
        self.nodes[node].off = true;
    }

    /// Rejects new connections until the certificate is replaced. Open connections continue.
    fn expire_certificate(&mut self, node: usize) {
        let (until, all) = (self.now + self.random_duration(2_000, 30_000), self.rng.chance(300));
        self.log(format_args!("the certificate of n{node} is expired until {until}, all: {all}"));
        for (_, seat) in self.nodes.iter_mut().enumerate().filter(|it| all || it.0 == node) {
            seat.expired_until = until;
        }
    }

    /// Makes the wall clock of one server, or of all, jump.
    fn set_clocks(&mut self, member: u64) {
        let hours = *self.rng.pick(&[1, 24, 2 * 365 * 24]);
        let ms = if self.rng.chance(500) { hours * 3_600_000 } else { -hours * 3_600_000 };
        let all = self.rng.chance(300);
        self.log(format_args!("the clock of server {member} jumps by {hours} h ({ms} ms), all: {all}"));
        for (_, seat) in self.servers.iter_mut().filter(|it| all || *it.0 == member) {
            seat.jump_ms = ms;
        }
        self.clocks_right_since = None;
        let ms = self.random_duration(500, 20_000);
        self.after(ms, Event::Undo(Recovery::Clocks));
    }

    fn correct_clocks(&mut self) {
        self.servers.values_mut().for_each(|it| it.jump_ms = 0);
        self.clocks_right_since.get_or_insert(self.now);
    }

    /// Cuts the leader off from all agents for a while, or fills its disk.
    fn isolate_leader(&mut self) {
        let leads = |it: &SimServer| it.process.as_ref().is_some_and(|it| it.leader.is_some());
        let Some(id) = self.servers.iter().find(|it| leads(it.1)).map(|it| *it.0) else { return };
        let until = self.now + self.random_duration(500, 20_000);
        if self.rng.chance(400) {
            self.log(format_args!("the disk of server {id} is full until {until}"));
            if let Some(seat) = self.servers.get_mut(&id) {
                seat.full_until = until;
            }
            return;
        }
        self.log(format_args!("server {id} is cut off from all agents"));
        let one_way = self.rng.chance(300);
        for n in 0..self.options.n_agents {
            self.network.cut(Host::Member(id), Host::Node(n));
            if !one_way {
                self.network.cut(Host::Node(n), Host::Member(id));
            }
        }
        self.at(until, Event::Undo(Recovery::Partition));
    }

    fn partition(&mut self) {
        let members = self.all_members().map(Host::Member);
        let nodes = (0..self.options.n_agents).map(Host::Node);
        let clients = (0..self.options.n_clients).map(Host::Client);
        let all: Vec<Host> = members.chain(nodes).chain(clients).collect();
        let one_way = self.rng.chance(300);
        let alone = self.rng.chance(400);
        let single = *self.rng.pick(&all);
        let side: Vec<bool> = all.iter().map(|it| if alone { *it == single } else { self.rng.chance(500) }).collect();
        for (a, a_side) in all.iter().zip(&side) {
            for (b, b_side) in all.iter().zip(&side) {
                if *a_side && !*b_side {
                    self.network.cut(*a, *b);
                    if !one_way {
                        self.network.cut(*b, *a);
                    }
                }
            }
        }
        let cut: Vec<_> = all.iter().zip(&side).filter(|it| *it.1).map(|it| *it.0).collect();
        self.log(format_args!("partition: {cut:?} are cut off, one-way: {one_way}"));
        let ms = self.random_duration(200, 15_000);
        self.after(ms, Event::Undo(Recovery::Partition));
    }

    pub(super) fn schedule_server_restart(&mut self, id: u64) {
        let ms = self.random_duration(50, 8_000);
        self.after(ms, Event::Undo(Recovery::Member(id)));
    }

    pub(super) fn undo(&mut self, undo: Recovery) {
        match undo {
            Recovery::Partition => self.network.heal(),
            Recovery::Member(id) => self.start_server(id),
            Recovery::Daemon(n) => {
                if !self.nodes[n].off {
                    self.nodes[n].engine.daemon = DaemonStatus::Up;
                    self.drain_docker_backlog(n);
                }
            }
            Recovery::Node(n) if self.faults_stopped && self.nodes[n].off && self.options.node_gone => {}
            Recovery::Node(n) => {
                if self.nodes[n].off && self.rng.chance(self.options.node_removals) {
                    self.remove_node(n);
                }
                self.nodes[n].off = false;
                self.nodes[n].engine.daemon = DaemonStatus::Up;
                self.drain_docker_backlog(n);
                self.start_agent(n);
            }
            Recovery::Agent(n) => self.start_agent(n),
            Recovery::Copy => self.stop_copy(),
            Recovery::Clocks => self.correct_clocks(),
            Recovery::Everything => self.heal(),
        }
    }

    /// Ends all faults and injects no more.
    fn heal(&mut self) {
        self.log(format_args!("all faults are healed"));
        self.options.loss = 0;
        self.options.duplicates = 0;
        self.network.heal();
        self.correct_clocks();
        self.stop_copy();
        let members: Vec<u64> = self.servers.keys().copied().collect();
        for id in members {
            if let Some(seat) = self.servers.get_mut(&id) {
                seat.paused_until = 0;
                seat.listening_since = seat.listening_since.min(self.now);
                seat.full_until = 0;
                seat.cancel_power_cut();
            }
            self.start_server(id);
        }
        for n in 0..self.options.n_agents {
            self.nodes[n].expired_until = 0;
            self.undo(Recovery::Node(n));
        }
        self.faults_stopped = true;
        if self.options.node_gone {
            let n = self.rng.below(self.options.n_agents as u64) as usize;
            self.log(format_args!("n{n} is permanently gone"));
            self.stop_agent(n);
            self.nodes[n].engine.power_off();
            self.nodes[n].off = true;
        }
    }
}
