//! The faults that the chaos test injects.

use super::{N, lab_command};

/// A linear congruential generator (modulus 2^64), so that a seed determines a run's faults.
pub(super) struct Lcg(pub(super) u64);

impl Lcg {
    /// Returns a number below `n`.
    pub(super) fn roll(&mut self, n: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % n
    }
}

/// A fault and the host that it affects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    /// Power loss.
    Power(u64),
    /// Power loss that also discards unsynced disk writes.
    Crash(u64),
    /// A crash of all hosts.
    Blackout,
    /// All processes are suspended.
    Freeze(u64),
    /// CPU is limited to 20%.
    Slow(u64),
    /// The network is disconnected.
    Cable(u64),
    /// Packets from the first host to the second are dropped, but not the reverse.
    OneWay(u64, u64),
    /// A third of incoming packets are dropped.
    Loss(u64),
    /// Incoming packets are delayed by 200 ms.
    Delay(u64),
    /// The disk of the server, the agent and Consul is full, except for Consul's Raft log.
    Disk(u64),
    /// The server's clock is a day ahead.
    Clock(u64),
    /// The server is killed.
    Member(u64),
    /// The agent is killed.
    Agent(u64),
    /// The Docker daemon hangs.
    EngineHangs(u64),
    /// The Docker daemon is killed, along with its containers.
    Engine(u64),
    /// Consul hangs.
    ConsulHangs(u64),
    /// Consul is killed.
    Consul(u64),
    /// Consul is killed and restarts without its registered services and checks.
    ConsulWiped(u64),
}

impl Fault {
    /// Draws a random fault.
    pub(super) fn draw(dice: &mut Lcg) -> Self {
        let (it, other) = (1 + dice.roll(N), 1 + dice.roll(N));
        match dice.roll(32) {
            0..=2 => Self::Power(it),
            3..=5 => Self::Crash(it),
            6 => Self::Blackout,
            7..=8 => Self::Freeze(it),
            9..=10 => Self::Slow(it),
            11..=12 => Self::Cable(it),
            13 => Self::Delay(it),
            14..=15 if it != other => Self::OneWay(it, other),
            14..=17 => Self::Loss(it),
            18 => Self::Disk(it),
            19..=20 => Self::Member(it),
            21..=22 => Self::Agent(it),
            23 => Self::EngineHangs(it),
            24..=25 => Self::Engine(it),
            26 => Self::ConsulHangs(it),
            27..=28 => Self::Clock(it),
            29..=30 => Self::ConsulWiped(it),
            _ => Self::Consul(it),
        }
    }

    /// Returns the variant name.
    pub(super) fn kind(self) -> String {
        let all = format!("{self:?}");
        all.split('(').next().unwrap_or_default().to_owned()
    }

    /// Returns the affected host, or `None` for all hosts.
    const fn machine(self) -> Option<u64> {
        match self {
            Self::Power(it)
            | Self::Crash(it)
            | Self::Freeze(it)
            | Self::Slow(it)
            | Self::Cable(it)
            | Self::OneWay(it, _)
            | Self::Loss(it)
            | Self::Delay(it)
            | Self::Disk(it)
            | Self::Clock(it)
            | Self::Member(it)
            | Self::Agent(it)
            | Self::EngineHangs(it)
            | Self::Engine(it)
            | Self::ConsulHangs(it)
            | Self::ConsulWiped(it)
            | Self::Consul(it) => Some(it),
            Self::Blackout => None,
        }
    }

    /// Returns whether the faults affect different hosts. A process on a host without power cannot be killed.
    pub(super) fn is_on_other_host(self, other: Self) -> bool {
        matches!((self.machine(), other.machine()), (Some(one), Some(other)) if one != other)
    }

    /// Returns whether it stops the host's containers or makes them fail health checks.
    pub(super) const fn affects_containers_on(self, machine: u64) -> bool {
        match self {
            Self::Power(it) | Self::Crash(it) | Self::Freeze(it) | Self::Slow(it) | Self::Engine(it) => it == machine,
            Self::Blackout => true,
            _ => false,
        }
    }

    /// Returns whether it restarts the host's Consul.
    pub(super) const fn restarts_consul_of(self, machine: u64) -> bool {
        match self {
            Self::Power(it) | Self::Crash(it) | Self::Consul(it) | Self::ConsulWiped(it) => it == machine,
            Self::Blackout => true,
            _ => false,
        }
    }

    /// Injects the fault.
    pub(super) fn inject(self) {
        let output = match self {
            Self::Power(it) => lab_command(&format!("off {it}")),
            Self::Crash(it) => lab_command(&format!("crash {it}")),
            Self::Blackout => (1..=N).map(|it| lab_command(&format!("crash {it}"))).collect(),
            Self::Freeze(it) => lab_command(&format!("freeze {it}")),
            Self::Slow(it) => lab_command(&format!("slow {it}")),
            Self::Cable(it) => lab_command(&format!("cut {it}")),
            Self::OneWay(it, other) => lab_command(&format!("drop {it} {other}")),
            Self::Loss(it) => lab_command(&format!("loss {it} 33")),
            Self::Delay(it) => lab_command(&format!("delay {it} 200")),
            Self::Disk(it) => lab_command(&format!("fill {it}")),
            Self::Clock(it) => lab_command(&format!("clock {it} +1d")),
            Self::Member(it) => lab_command(&format!("in {it} pkill -KILL -f ekiden.server")),
            Self::Agent(it) => lab_command(&format!("in {it} pkill -KILL -f ekiden.agent")),
            Self::EngineHangs(it) => lab_command(&format!("engine {it} STOP")),
            Self::Engine(it) => lab_command(&format!("engine {it} KILL")),
            Self::ConsulHangs(it) => lab_command(&format!("in {it} pkill -STOP -x consul")),
            Self::Consul(it) => lab_command(&format!("in {it} pkill -KILL -x consul")),
            Self::ConsulWiped(it) => lab_command(&format!("wipe {it} consul")),
        };
        print!("{output}");
    }

    /// Heals the fault. Each host restarts its killed processes itself.
    pub(super) fn heal(self) {
        match self {
            Self::Power(it) | Self::Crash(it) => lab_command(&format!("on {it}")),
            Self::Blackout => (1..=N).map(|it| lab_command(&format!("on {it}"))).collect(),
            Self::Freeze(it) => lab_command(&format!("thaw {it}")),
            Self::Slow(it) => lab_command(&format!("fast {it}")),
            Self::Cable(it) => lab_command(&format!("heal {it}")),
            Self::OneWay(..) | Self::Loss(_) | Self::Delay(_) => lab_command("pass"),
            Self::Disk(it) => lab_command(&format!("empty {it}")),
            Self::Clock(it) => lab_command(&format!("clock {it} +0")),
            Self::EngineHangs(it) => lab_command(&format!("engine {it} CONT")),
            Self::ConsulHangs(it) => lab_command(&format!("in {it} pkill -CONT -x consul")),
            Self::Member(_) | Self::Agent(_) | Self::Engine(_) | Self::Consul(_) | Self::ConsulWiped(_) => {
                String::new()
            }
        };
    }
}
