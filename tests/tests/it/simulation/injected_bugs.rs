//! The checkers detect every injected bug, with the seed that is recorded for it.

use super::for_each;
use std::time::Instant;
use tests::mutants::{Mutant, SEEDS_PER_MUTANT};
use tests::sim::world::simulate;

const TABLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/mutants.rs");

#[test]
fn every_injected_bug_is_detected() {
    let found = for_each(Mutant::ALL, |(mutant, checkers, recorded)| find_seed(*mutant, checkers, *recorded));
    let (mut undetected, mut stale) = (Vec::new(), Vec::new());
    for ((mutant, _, recorded), seed) in Mutant::ALL.iter().zip(found) {
        match seed {
            None => undetected.push(*mutant),
            Some(seed) if seed != *recorded => stale.push((*mutant, seed)),
            Some(_) => {}
        }
    }
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        stale.drain(..).for_each(|(mutant, seed)| record_seed(mutant, seed));
    }
    assert!(undetected.is_empty(), "not detected in {SEEDS_PER_MUTANT} runs: {undetected:?}");
    // Each stale seed costs a search in every later run.
    assert!(stale.is_empty(), "these bugs need other seeds; record them with UPDATE_EXPECT=1: {stale:?}");
}

/// Returns a seed for which an expected checker detects the bug. Tries the recorded one first.
fn find_seed(mutant: Mutant, checkers: &[&str], recorded: u64) -> Option<u64> {
    let start = Instant::now();
    let others = (1..=SEEDS_PER_MUTANT).filter(|seed| *seed != recorded);
    let seed = std::iter::once(recorded).chain(others).find(|seed| {
        let violation = simulate(*seed, Some(mutant), false).violation;
        violation.is_some_and(|violation| checkers.contains(&violation.invariant))
    });
    println!("{mutant:?}: seed {seed:?} after {:.1?}", start.elapsed());
    seed
}

/// Replaces a bug's seed in the source of [`Mutant::ALL`].
fn record_seed(mutant: Mutant, seed: u64) {
    let source = std::fs::read_to_string(TABLE).expect("read the table of bugs");
    let row = source.lines().find(|line| line.contains(&format!("(Self::{mutant:?}, &["))).expect("the bug has a row");
    let (start, _) = row.rsplit_once("], ").expect("the seed follows the checkers");
    std::fs::write(TABLE, source.replace(row, &format!("{start}], {seed}),"))).expect("write the table of bugs");
}
