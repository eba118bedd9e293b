//! The parameters of a simulation run, drawn from its seed.
//!
//! Each run enables a random subset of faults at random rates (swarm testing). A run with no partitions but constant
//! torn writes finds different bugs than one with a little of everything.

use super::rng::Rng;
use super::time_scale::TimeScale;
use crate::mutants::Mutant;
use cluster::state::format_version::{FORMAT_VERSION, MEMBERS};

/// The cluster size and fault rates of one run. A fault's `_ms` field is the mean interval between occurrences, or 0
/// for never.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// Initial servers.
    pub n_members: usize,
    /// Servers that join later, each replacing another.
    pub n_joining: usize,
    /// Membership changes.
    pub membership_ms: u64,
    /// Nodes, each with an agent and a Docker daemon.
    pub n_agents: usize,
    /// Simulated users.
    pub n_clients: usize,
    /// The duration of faults and requests.
    pub storm_ms: u64,
    /// The time allowed for convergence afterwards.
    pub settle_ms: u64,
    /// A user's think time between requests.
    pub think_ms: u64,
    /// Whether a client sends every other deploy request again, although it has a response.
    pub repeats_deploys: bool,
    /// Minimum and maximum message delay.
    pub delay_ms: (u64, u64),
    /// Lost messages, per thousand.
    pub loss: u64,
    /// Duplicated messages between servers, per thousand.
    pub duplicates: u64,
    /// Whether messages between servers may be reordered.
    pub reorder: bool,
    /// Partitions, symmetric or one-way.
    pub partition_ms: u64,
    /// Power cuts of one server or of all.
    pub crash_ms: u64,
    /// Crashes that happen during a write, per thousand.
    pub torn: u64,
    /// Server pauses of a few seconds.
    pub pause_ms: u64,
    /// Minimum and maximum disk write latency.
    pub disk_ms: (u64, u64),
    /// Agent restarts.
    pub agent_ms: u64,
    /// Docker daemon hangs or outages of a few seconds.
    pub daemon_ms: u64,
    /// Container crashes, OOM kills and external removals.
    pub container_ms: u64,
    /// Failed starts, per thousand.
    pub start_fails: u64,
    /// Failed pulls, per thousand.
    pub pull_fails: u64,
    /// Probes that time out regardless of health, per thousand.
    pub missed_probes: u64,
    /// The minimum healthy time.
    pub min_live_ms: u64,
    /// Temporary outages of a whole node.
    pub node_ms: u64,
    /// Whether one node disappears permanently when the faults stop.
    pub node_gone: bool,
    /// A node whose daemon can never create or start containers, even after the faults stop.
    pub broken_node: Option<usize>,
    /// Maximum clock skew between servers.
    pub skew_ms: u64,
    /// Clock jumps of hours, days or years, on one server or all.
    pub clock_ms: u64,
    /// Skipped server ticks, per thousand.
    pub skipped_ticks: u64,
    /// Entries between snapshots.
    pub snapshot_entries: u64,
    /// Size of a log segment.
    pub segment_bytes: u64,
    /// Whether nodes run Consul.
    pub consul: bool,
    /// The heartbeat timeout.
    pub heartbeat_timeout_ms: u64,
    /// Faults that cut the leader off from all agents or fill its disk, for a few seconds.
    pub silence_ms: u64,
    /// Temporary copies of an agent's data directory to another host.
    pub copy_ms: u64,
    /// Certificate expiries, of one agent or of all.
    pub expiry_ms: u64,
    /// Operator actions: cordons and orphan removal.
    pub operator_ms: u64,
    /// Agent restarts that change the node name, per thousand.
    pub renames: u64,
    /// Lost nodes that are removed before they return, per thousand.
    pub node_removals: u64,
    /// Whether nodes start with orphans from an earlier cluster.
    pub orphans: bool,
    /// The agents' maximum frame size.
    pub frame_bytes: usize,
    /// The format version that the initial servers support. Each upgrades to the latest at its first restart.
    pub first_format_version: u32,
    /// The time scale.
    pub time_scale: TimeScale,
}

impl Options {
    /// Returns three servers and two nodes without faults, for a scenario that injects its own.
    pub(super) fn calm(rng: &mut Rng, storm_ms: u64) -> Self {
        Self {
            n_members: 3,
            n_joining: 0,
            membership_ms: 0,
            n_agents: 2,
            n_clients: 1,
            storm_ms,
            partition_ms: 0,
            crash_ms: 0,
            torn: 0,
            pause_ms: 0,
            agent_ms: 0,
            daemon_ms: 0,
            container_ms: 0,
            start_fails: 0,
            pull_fails: 0,
            node_ms: 0,
            node_gone: false,
            broken_node: None,
            clock_ms: 0,
            silence_ms: 0,
            copy_ms: 0,
            operator_ms: 0,
            orphans: false,
            ..Self::draw(rng)
        }
    }

    /// Draws random parameters.
    pub fn draw(rng: &mut Rng) -> Self {
        // Favour the most common cluster size.
        let n_members = *rng.pick(&[1, 3, 3, 3, 3, 3, 5]);
        let slow_disk = rng.chance(300);
        let mut rate = |likely: u64, low: u64, high: u64| if rng.chance(likely) { rng.range(low, high) } else { 0 };
        let partition_ms = rate(600, 5_000, 30_000);
        let crash_ms = rate(700, 4_000, 30_000);
        let pause_ms = rate(300, 8_000, 40_000);
        let agent_ms = rate(500, 5_000, 40_000);
        let daemon_ms = rate(400, 10_000, 60_000);
        let container_ms = rate(600, 2_000, 20_000);
        let node_ms = rate(400, 20_000, 60_000);
        let start_fails = rate(400, 10, 200);
        let pull_fails = rate(300, 10, 300);
        let loss = rate(600, 1, 100);
        let duplicates = rate(400, 1, 100);
        let torn = rate(700, 100, 1_000);
        let skew_ms = rate(400, 10, 5_000);
        let skipped_ticks = rate(500, 10, 300);
        let clock_ms = rate(400, 4_000, 40_000);
        let missed_probes = rate(400, 5, 100);
        let copy_ms = rate(250, 5_000, 30_000);
        let operator_ms = rate(400, 10_000, 60_000);
        let renames = rate(400, 100, 500);
        let node_removals = rate(400, 200, 800);
        let n_agents = rng.range(2, 6) as usize;
        let n_joining = if rng.chance(300) { rng.range(1, 3) as usize } else { 0 };
        // With two nodes, one broken node would be half the cluster.
        let broken_node = (n_agents > 2 && rng.chance(250)).then(|| rng.below(n_agents as u64) as usize);
        Self {
            n_members,
            n_joining,
            membership_ms: if n_joining > 0 { 8_000 } else { 0 },
            n_agents,
            broken_node,
            n_clients: rng.range(1, 3) as usize,
            storm_ms: rng.range(40_000, 120_000),
            settle_ms: 180_000,
            think_ms: rng.range(500, 8_000),
            repeats_deploys: false,
            delay_ms: (1, rng.range(2, 80)),
            // Duplicate detection can only be checked without message loss.
            loss: if copy_ms > 0 { 0 } else { loss },
            duplicates,
            reorder: rng.chance(300),
            partition_ms,
            crash_ms,
            torn,
            pause_ms,
            disk_ms: if slow_disk { (5, 200) } else { (1, 5) },
            agent_ms,
            daemon_ms,
            container_ms,
            start_fails,
            pull_fails,
            missed_probes,
            min_live_ms: *rng.pick(&[0, 2_000, 5_000, 5_000, 5_000]),
            node_ms,
            node_gone: rng.chance(250),
            skew_ms,
            clock_ms,
            skipped_ticks,
            snapshot_entries: *rng.pick(&[5, 20, 100, 10_000]),
            segment_bytes: *rng.pick(&[1 << 12, 1 << 14, 1 << 16]),
            consul: rng.chance(500),
            heartbeat_timeout_ms: *rng.pick(&[2_000, 3_000, 6_000, 10_000, 15_000]),
            silence_ms: if rng.chance(500) { rng.range(3_000, 20_000) } else { 0 },
            copy_ms,
            expiry_ms: 0,
            operator_ms,
            renames,
            node_removals,
            orphans: rng.chance(300),
            frame_bytes: *rng.pick(&[1 << 15, link::MAX_FRAME_BYTES]),
            first_format_version: FORMAT_VERSION,
            time_scale: TimeScale::SHORT,
        }
    }

    /// Starts every tenth seed on an older format version, cycling through them, and enables certificate expiry for
    /// another tenth. It draws no random numbers, so other seeds are unaffected.
    pub fn vary_by_seed(&mut self, seed: u64) {
        match seed % 10 {
            6 => self.first_format_version = MEMBERS.since() + (seed / 10) as u32 % (FORMAT_VERSION - MEMBERS.since()),
            // Duplicate detection can only be checked if both agents can connect.
            3 => (self.expiry_ms, self.copy_ms) = (20_000 * self.time_scale.factor, 0),
            _ => {}
        }
    }

    /// Raises the rates of the faults that expose `mutant`.
    pub fn tune_for(&mut self, mutant: Mutant) {
        match mutant {
            Mutant::AckBeforeSync | Mutant::ForgetfulDisk => {
                self.crash_ms = 4_000;
                self.disk_ms = (50, 200);
                self.snapshot_entries = 10_000;
            }
            Mutant::StaleLeader => {
                self.n_members = 3;
                self.partition_ms = 5_000;
                self.pause_ms = 8_000;
            }
            Mutant::StopsWhenCutOff | Mutant::ObeysOldGenerations => self.partition_ms = 5_000,
            Mutant::ReadsLocally => {
                self.n_members = 5;
                self.partition_ms = 5_000;
                self.think_ms = 500;
            }
            Mutant::ForgetsDelays => {
                self.think_ms = 8_000;
                self.container_ms = 1_500;
                self.node_gone = false;
            }
            Mutant::StopsReturned | Mutant::IgnoresRestarts => {
                (self.agent_ms, self.heartbeat_timeout_ms) = (4_000, 2_000);
            }
            Mutant::NeverLosesNodes => self.node_gone = true,
            Mutant::CountsByWallClocks => {
                self.skew_ms = 0;
                self.clock_ms = 8_000;
            }
            Mutant::ForgetsFailures => {
                self.n_agents = self.n_agents.max(4);
                self.broken_node = Some(1);
                self.node_gone = false;
            }
            Mutant::SendsWithoutBound => {
                // Write a lot while a server is partitioned, and keep it in the log.
                self.n_members = 3;
                self.n_clients = 3;
                self.think_ms = 50;
                self.partition_ms = 4_000;
                self.snapshot_entries = 5_000;
            }
            Mutant::CountsAtOnce => self.min_live_ms = 5_000,
            Mutant::ForgetsOrders => (self.repeats_deploys, self.think_ms) = (true, 500),
            Mutant::KeepsSessions => {
                self.n_members = 3;
                self.partition_ms = 4_000;
                self.loss = 0;
            }
            Mutant::HearsOnlyTheRegistered | Mutant::NeverRelays => {
                self.n_members = 3;
                self.silence_ms = 3_000;
                self.loss = 0;
            }
            Mutant::WaitsAsLongAsEver => {
                self.n_members = 3;
                // With more nodes, the circuit breaker would prevent the losses.
                (self.n_agents, self.broken_node) = (3, None);
                self.heartbeat_timeout_ms = 2_000;
                // Use only partitions: a crashed leader closes its connections, which agents notice without a timeout.
                (self.partition_ms, self.crash_ms, self.pause_ms, self.silence_ms) = (6_000, 0, 0, 0);
                self.loss = 0;
            }
            Mutant::WelcomesCopies => {
                self.copy_ms = 8_000;
                self.partition_ms = 0;
                self.silence_ms = 0;
                self.pause_ms = 0;
                self.loss = 0;
            }
            Mutant::IdentityByName => {
                self.agent_ms = 5_000;
                self.renames = 500;
            }
            Mutant::KeepsOrphans | Mutant::HidesOrphans => {
                self.consul = true;
                self.orphans = true;
            }
            Mutant::KeepsOldNames => {
                self.consul = true;
                self.agent_ms = 5_000;
                self.renames = 500;
            }
            Mutant::AssignsInOneFrame => self.frame_bytes = 1 << 11,
            Mutant::AnswersFromMemory => self.think_ms = 500,
            Mutant::IgnoresExpectations => {
                // Make many changes act on stale reads.
                self.n_members = 3;
                self.n_clients = 3;
                self.think_ms = 100;
                self.delay_ms = (20, 200);
            }
            Mutant::ComesBackEmpty | Mutant::ForgetsVotes | Mutant::SnapshotsThePast => {
                self.n_members = 3;
                self.crash_ms = 4_000;
                self.snapshot_entries = 20;
            }
            Mutant::IgnoresNewMembers => {
                self.n_members = 3;
                self.n_joining = 1;
                self.membership_ms = 8_000;
            }
            Mutant::IgnoresMassSilence => {
                self.n_members = 1;
                self.n_agents = 6;
                self.silence_ms = 8_000;
                self.heartbeat_timeout_ms = 2_000;
            }
            Mutant::CountsItsOwnPauses => {
                self.n_members = 1;
                self.pause_ms = 4_000;
                self.heartbeat_timeout_ms = 2_000;
            }
            Mutant::NeverOpensAgain | Mutant::PlacesOnClosedNodes => self.operator_ms = 4_000,
            Mutant::ListsWhatIsGone => self.container_ms = 2_000,
            Mutant::ForgetsBackoff => {
                self.n_clients = 1;
                self.think_ms = 15_000;
                self.start_fails = 500;
            }
            Mutant::RisesAlone => {
                (self.n_members, self.crash_ms, self.first_format_version) = (3, 8_000, FORMAT_VERSION - 1);
            }
            Mutant::WritesAhead => (self.operator_ms, self.first_format_version) = (4_000, MEMBERS.since()),
            Mutant::TakesSpareVolume => (self.think_ms, self.container_ms) = (1_000, 2_000),
            Mutant::DropsFallbackVolumes => (self.think_ms, self.start_fails) = (500, 300),
            Mutant::ForgetsLostVolumes => {
                (self.node_ms, self.node_removals, self.first_format_version) = (8_000, 1_000, FORMAT_VERSION);
            }
            Mutant::OldWishesWin => self.consul = true,
            Mutant::NeverFails => self.node_gone = false,
            _ => {}
        }
    }
}
