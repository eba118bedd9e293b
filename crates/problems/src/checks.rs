//! The checks. They run every few seconds on the leader, so they visit the instances only of apps that have a problem.

mod nodes;
mod notifications;
mod operations;
mod outcomes;

use crate::findings::Findings;
use crate::observations::Observations;
use cluster::State;
use model::ClusterTime;

/// The arguments of a check.
#[derive(Clone, Copy)]
struct Input<'a> {
    state: &'a State,
    seen: &'a Observations,
    now: ClusterTime,
}

/// Returns the conditions that hold at `now`.
pub fn problems(state: &State, observations: &Observations, now: ClusterTime) -> Findings {
    let (input, mut found) = (Input { state, seen: observations, now }, Findings::default());
    nodes::check(input, &mut found);
    // A check that attributes other checks' problems to its own must run after them.
    operations::check(input, &mut found);
    outcomes::check(input, &mut found);
    notifications::check(input, &mut found);
    found.withhold_unsafe_fixes();
    found
}

/// Formats `1 node` or `3 nodes`.
fn count(n: usize, noun: &str) -> String {
    format!("{n} {noun}{}", if n == 1 { "" } else { "s" })
}
