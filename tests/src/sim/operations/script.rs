//! Draws the steps that make a few operations overlap.

use super::delays::Part;
use crate::sim::rng::Rng;
use cluster::OperationKind as Kind;
use std::collections::VecDeque;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Waits until the project runs, and nothing is in progress.
    Settle,
    /// Takes and verifies a backup, unless there is one.
    BackUp,
    /// Keeps operations of this kind from finishing.
    Hold(Kind, Part),
    /// Tries to begin an operation until one has begun or is refused.
    Begin(Kind),
    Cancel(Kind),
    /// Ends a [`Self::Hold`].
    Free(Kind),
    /// Ends the faults that made an operation begin.
    Repair,
    Pause(u64),
}

/// Returns steps that begin each of these kinds, usually while the earlier ones are still in progress.
pub(super) fn draw(kinds: &[Kind], rng: &mut Rng) -> VecDeque<Step> {
    let mut steps = VecDeque::from([Step::Settle]);
    if kinds.contains(&Kind::Restore) || kinds.contains(&Kind::Verification) || rng.chance(200) {
        steps.push_back(Step::BackUp);
    }
    let mut kinds: Vec<Kind> = prerequisite(kinds, rng).into_iter().chain(kinds.iter().copied()).collect();
    for (n, kind) in kinds.iter().copied().enumerate() {
        if n >= 2 && rng.chance(500) {
            steps.extend([Step::Free(kinds[n - 2]), Step::Pause(rng.below(3_000))]);
        }
        if rng.chance(if n + 2 == kinds.len() { 900 } else { 600 }) {
            steps.push_back(Step::Hold(kind, *rng.pick(&[Part::First, Part::Last])));
        }
        steps.push_back(Step::Begin(kind));
        steps.extend(rng.chance(700).then_some(Step::Repair));
        steps.push_back(Step::Pause(*rng.pick(&[0, 600, 2_500, 5_000])));
    }
    steps.push_back(Step::Pause(rng.below(8_000)));
    if rng.chance(300) {
        kinds.reverse();
    }
    for kind in kinds {
        steps.extend(rng.chance(300).then_some(Step::Cancel(kind)));
        steps.extend([Step::Free(kind), Step::Pause(rng.below(3_000))]);
    }
    steps.push_back(Step::Repair);
    steps
}

/// Returns an operation to begin before the others.
fn prerequisite(kinds: &[Kind], rng: &mut Rng) -> Option<Kind> {
    match kinds {
        [Kind::Sleep, ..] => None,
        _ if kinds.contains(&Kind::Wake) => Some(Kind::Sleep),
        // The loss of its node ends a running backup, so only a waiting one meets a restore.
        [Kind::Snapshot | Kind::Dump, Kind::Restore] => Some(Kind::Start),
        // The same goes for a running import, whose volume has no backup yet.
        [Kind::Import, Kind::Restore] => rng.chance(500).then_some(Kind::Release),
        _ => None,
    }
}
