//! The seeds of this workload. A seed encodes its focus, so that it alone replays a run.

use crate::sim::faults::Options;
use crate::sim::rng::Rng;
use cluster::OperationKind;
use cluster::testing::conflicts::Pair;
use std::ops::Range;

const MIXED: Range<u64> = 200_000..300_000;
const FIRST_PAIR_SEED: u64 = 300_000;
const FIRST_UNGUARDED_SEED: u64 = 350_000;
const SEEDS_PER_PAIR: u64 = 100;

/// What a run draws.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Focus {
    /// Operations of all kinds, in half of the runs under random faults.
    Mixed,
    /// One operation during another, with one server and only the faults that they need.
    Pair(Pair),
    /// The same, with the pair's cell of the table changed to "run".
    Unguarded(Pair),
}

/// Returns every holder with every newcomer.
pub fn all_pairs() -> impl Iterator<Item = Pair> {
    OperationKind::ALL.into_iter().flat_map(|holder| OperationKind::ALL.map(|newcomer| (holder, newcomer)))
}

impl Focus {
    /// Returns the focus of a seed, if it is one of this workload's.
    pub fn of(seed: u64) -> Option<Self> {
        let pair = |first: u64| all_pairs().nth((seed.checked_sub(first)? / SEEDS_PER_PAIR) as usize);
        let focused = pair(FIRST_PAIR_SEED).map(Self::Pair).or(pair(FIRST_UNGUARDED_SEED).map(Self::Unguarded));
        focused.or(MIXED.contains(&seed).then_some(Self::Mixed))
    }

    pub fn seeds(self) -> Range<u64> {
        let (first, pair) = match self {
            Self::Mixed => return MIXED,
            Self::Pair(pair) => (FIRST_PAIR_SEED, pair),
            Self::Unguarded(pair) => (FIRST_UNGUARDED_SEED, pair),
        };
        let start = first + SEEDS_PER_PAIR * all_pairs().take_while(|other| *other != pair).count() as u64;
        start..start + SEEDS_PER_PAIR
    }

    /// Returns a seed's generator. A pair's runs with and without its cell make the same choices.
    pub(in crate::sim) const fn rng(seed: u64) -> Rng {
        Rng::new(if seed >= FIRST_UNGUARDED_SEED { seed - FIRST_UNGUARDED_SEED + FIRST_PAIR_SEED } else { seed })
    }

    pub(in crate::sim) fn options(self, rng: &mut Rng) -> Options {
        // Without random faults, more operations get far enough to meet.
        let base = if self == Self::Mixed && rng.chance(500) {
            Options { n_members: 3, storm_ms: 180_000, ..Options::draw(rng) }
        } else {
            Options {
                n_members: 1,
                loss: 0,
                missed_probes: 0,
                disk_ms: (1, 5),
                heartbeat_timeout_ms: 6_000,
                snapshot_entries: 10_000,
                ..Options::calm(rng, 180_000)
            }
        };
        // Every host keeps its name and returns in the end, so every operation can finish.
        Options {
            n_agents: 4,
            n_clients: 0,
            n_joining: 0,
            membership_ms: 0,
            copy_ms: 0,
            renames: 0,
            node_removals: 0,
            node_gone: false,
            broken_node: None,
            orphans: false,
            consul: false,
            // Wall-clock times name backups.
            skew_ms: 0,
            clock_ms: 0,
            // Either would let a deployment replace another one without being forced.
            min_live_ms: 0,
            pull_fails: 0,
            ..base
        }
    }

    pub(super) const fn pair(self) -> Option<Pair> {
        match self {
            Self::Mixed => None,
            Self::Pair(pair) | Self::Unguarded(pair) => Some(pair),
        }
    }

    pub(super) const fn unguarded(self) -> Option<Pair> {
        if let Self::Unguarded(pair) = self { Some(pair) } else { None }
    }
}
