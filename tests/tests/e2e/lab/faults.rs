//! What breaks.

use super::{N, does};

/// A small generator, so that a number names a whole run (D. Lehmer; modulus 2^64).
pub(super) struct Dice(pub(super) u64);

impl Dice {
    /// A number below `n`.
    pub(super) fn roll(&mut self, n: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % n
    }
}

/// Something that goes wrong, on which machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    /// It is without power.
    Power(u64),
    /// It is without power, and what was not synced to its disk is lost.
    Crash(u64),
    /// All machines are without power, and what was not synced to their disks is lost.
    Blackout,
    /// It stands still.
    Freeze(u64),
    /// It has a fifth of its processor's time.
    Slow(u64),
    /// Its cable is pulled.
    Cable(u64),
    /// What it sends to another one is lost, but not what it is sent.
    OneWay(u64, u64),
    /// A third of what it is sent is lost.
    Loss(u64),
    /// What it is sent comes a fifth of a second late.
    Delay(u64),
    /// There is no room on the disk that its member and its agent write to, and its Consul all but its Raft log.
    Disk(u64),
    /// The clock that its member sees is a day ahead.
    Clock(u64),
    /// Its member is killed.
    Member(u64),
    /// Its agent is killed.
    Agent(u64),
    /// Its Docker engine hangs.
    EngineHangs(u64),
    /// Its Docker engine is killed, and with it its containers.
    Engine(u64),
    /// Its Consul hangs.
    ConsulHangs(u64),
    /// Its Consul is killed.
    Consul(u64),
    /// Its Consul is killed, and comes back without the services and checks that it was told of.
    ConsulWiped(u64),
}

impl Fault {
    /// One of them.
    pub(super) fn draw(dice: &mut Dice) -> Self {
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

    /// Its name, without the machine's.
    pub(super) fn kind(self) -> String {
        let all = format!("{self:?}");
        all.split('(').next().unwrap_or_default().to_owned()
    }

    /// The machine that it happens to; all of them where it is none.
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

    /// Whether both can happen at a time: what is without power already cannot be killed.
    pub(super) fn is_elsewhere_than(self, other: Self) -> bool {
        matches!((self.machine(), other.machine()), (Some(one), Some(other)) if one != other)
    }

    /// Whether it ends the containers of a machine, or keeps them from answering their health checks.
    pub(super) const fn hurts_containers_of(self, machine: u64) -> bool {
        match self {
            Self::Power(it) | Self::Crash(it) | Self::Freeze(it) | Self::Slow(it) | Self::Engine(it) => it == machine,
            Self::Blackout => true,
            _ => false,
        }
    }

    /// Whether the Consul of a machine starts anew by it.
    pub(super) const fn restarts_consul_of(self, machine: u64) -> bool {
        match self {
            Self::Power(it) | Self::Crash(it) | Self::Consul(it) | Self::ConsulWiped(it) => it == machine,
            Self::Blackout => true,
            _ => false,
        }
    }

    /// Makes it so.
    pub(super) fn begin(self) {
        let said = match self {
            Self::Power(it) => does(&format!("off {it}")),
            Self::Crash(it) => does(&format!("crash {it}")),
            Self::Blackout => (1..=N).map(|it| does(&format!("crash {it}"))).collect(),
            Self::Freeze(it) => does(&format!("freeze {it}")),
            Self::Slow(it) => does(&format!("slow {it}")),
            Self::Cable(it) => does(&format!("cut {it}")),
            Self::OneWay(it, other) => does(&format!("drop {it} {other}")),
            Self::Loss(it) => does(&format!("loss {it} 33")),
            Self::Delay(it) => does(&format!("delay {it} 200")),
            Self::Disk(it) => does(&format!("fill {it}")),
            Self::Clock(it) => does(&format!("clock {it} +1d")),
            Self::Member(it) => does(&format!("in {it} pkill -KILL -f ekiden.server")),
            Self::Agent(it) => does(&format!("in {it} pkill -KILL -f ekiden.agent")),
            Self::EngineHangs(it) => does(&format!("engine {it} STOP")),
            Self::Engine(it) => does(&format!("engine {it} KILL")),
            Self::ConsulHangs(it) => does(&format!("in {it} pkill -STOP -x consul")),
            Self::Consul(it) => does(&format!("in {it} pkill -KILL -x consul")),
            Self::ConsulWiped(it) => does(&format!("wipe {it} consul")),
        };
        print!("{said}");
    }

    /// Ends it. What was killed is started again by its own machine.
    pub(super) fn end(self) {
        match self {
            Self::Power(it) | Self::Crash(it) => does(&format!("on {it}")),
            Self::Blackout => (1..=N).map(|it| does(&format!("on {it}"))).collect(),
            Self::Freeze(it) => does(&format!("thaw {it}")),
            Self::Slow(it) => does(&format!("fast {it}")),
            Self::Cable(it) => does(&format!("heal {it}")),
            Self::OneWay(..) | Self::Loss(_) | Self::Delay(_) => does("pass"),
            Self::Disk(it) => does(&format!("empty {it}")),
            Self::Clock(it) => does(&format!("clock {it} +0")),
            Self::EngineHangs(it) => does(&format!("engine {it} CONT")),
            Self::ConsulHangs(it) => does(&format!("in {it} pkill -CONT -x consul")),
            Self::Member(_) | Self::Agent(_) | Self::Engine(_) | Self::Consul(_) | Self::ConsulWiped(_) => {
                String::new()
            }
        };
    }
}
