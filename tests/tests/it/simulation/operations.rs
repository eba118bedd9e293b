//! Operations in the simulation: every pair of the table meets, and every cell that protects data is needed.

use super::{for_each, violations};
use cluster::OperationKind::{
    Canary, Deploy, Dump, Failover, Import, Move, Release, Restore, Rotation, Sleep, Snapshot, Switchover, Wake,
};
use cluster::testing::conflicts::Pair;
use model::operation::{Decision, can_meet, decide};
use tests::sim::operations::Coverage;
use tests::sim::operations::seeds::{Focus, all_pairs};
use tests::sim::world::{RunResult, RunStats, simulate};

const MIXED_RUNS: usize = 60;

/// The most runs in which to look for something that must happen.
const SEARCH_RUNS: usize = 60;

/// The runs in which to look for something that must not happen.
const REFUTATION_RUNS: usize = 5;

#[test]
fn operations_keep_the_invariants_under_faults() {
    let seeds: Vec<u64> = Focus::Mixed.seeds().take(MIXED_RUNS).collect();
    let runs = for_each(&seeds, |seed| simulate(*seed, None, false));
    let (stats, n_pairs): (RunStats, _) = (runs.iter().map(|run| run.stats).sum(), coverage(&runs).decided.len());
    println!("{MIXED_RUNS} runs met {n_pairs} pairs: {stats}");
    assert_none(&violations(&runs));
    assert!(n_pairs > 100 && stats.faults > 1_000, "too little happened");
}

#[test]
fn every_pair_of_the_table_meets() {
    let (possible, excluded): (Vec<Pair>, Vec<Pair>) = all_pairs().partition(|pair| can_meet(pair.0, pair.1));
    let meet = |pair: &Pair| search(Focus::Pair(*pair), SEARCH_RUNS, |run| run.coverage.decided.contains(pair));
    let mut runs = for_each(&possible, meet).concat();

    // Most excluded pairs claim nothing in common. The others get runs that try to make them meet.
    let claims = coverage(&runs).claims;
    let claims_of = |kind| claims.iter().filter(move |(owner, _)| *owner == kind).map(|(_, claim)| claim);
    let could_conflict =
        |pair: &Pair| claims_of(pair.0).any(|held| claims_of(pair.1).any(|new| held.conflicts_with(new)));
    let doubtful: Vec<Pair> = excluded.iter().copied().filter(could_conflict).collect();
    runs.extend(for_each(&doubtful, |pair| search(Focus::Pair(*pair), REFUTATION_RUNS, |_| false)).concat());

    let Coverage { decided, overlapped, .. } = coverage(&runs);
    println!("{} runs met {} of {} pairs; {doubtful:?} did not overlap", runs.len(), decided.len(), possible.len());
    let mut failures = violations(&runs);
    for pair in possible.iter().filter(|pair| !decided.contains(pair)) {
        failures.push(format!("{pair:?} never met in seeds {:?}", Focus::Pair(*pair).seeds()));
    }
    for pair in excluded {
        if decided.contains(&pair) || overlapped.contains(&pair) || decide(pair.0, pair.1) != Decision::Run {
            failures.push(format!("{pair:?} meets or has a rule, but `can_meet` excludes it"));
        }
    }
    assert_none(&failures);
}

#[test]
fn changing_a_cell_that_protects_data_makes_a_checker_fail() {
    let guards = all_pairs().filter(|pair| matches!(decide(pair.0, pair.1), Decision::Wait | Decision::Refuse));
    let failures = for_each(&guards.collect::<Vec<_>>(), |&pair| {
        let (focus, purpose) = (Focus::Unguarded(pair), other_purpose(pair));
        let limit = if purpose.is_some() { REFUTATION_RUNS } else { SEARCH_RUNS };
        let last = search(focus, limit, |run| run.violation.is_some()).pop().expect("at least one run");
        println!("{pair:?}, seed {}: {:?}", last.seed, last.violation);
        match (last.violation, purpose) {
            (None, Some(_)) => None,
            (None, None) => Some(format!("no checker needs {pair:?} in seeds {:?}", focus.seeds())),
            (Some(violation), Some(purpose)) => Some(format!("{pair:?} does more than {purpose}: {violation}")),
            (Some(_), None) => {
                // The same run must pass with the real table.
                let seed = Focus::Pair(pair).seeds().start + (last.seed - focus.seeds().start);
                violations(&[simulate(seed, None, false)]).pop()
            }
        }
    });
    assert_none(&failures.into_iter().flatten().collect::<Vec<_>>());
}

/// Returns what a cell is for, if the data is safe without it. Every other cell must be needed by a checker.
const fn other_purpose(pair: Pair) -> Option<&'static str> {
    Some(match pair {
        (_, Canary) => "keep a database's outage out of a verdict",
        (Move | Switchover | Failover, Release) => "spare a migration a failure to connect",
        // The deployment would wait for the backup in turn, and a backup waits for a starting instance anyway.
        (Deploy | Rotation | Move | Failover | Wake, Snapshot | Dump) => "finish an outage before a backup begins",
        (Deploy | Rotation, Move) => "keep a move's downtime out of a rollout",
        (Deploy | Rotation | Import | Restore | Move | Switchover | Failover, Sleep) => "let a change finish",
        // Only a standby that has every commit is promoted, whichever request wins.
        (Switchover, Switchover) => "keep the target of the first request",
        // The new volume has no backup that a second restore could load.
        (Restore, Restore) => "spare the leader a search for backups",
        _ => return None,
    })
}

/// Runs the seeds of a focus until one is found, or `limit` have run.
fn search(focus: Focus, limit: usize, is_found: impl Fn(&RunResult) -> bool) -> Vec<RunResult> {
    let mut runs = Vec::new();
    for seed in focus.seeds().take(limit) {
        runs.push(simulate(seed, None, false));
        if runs.last().is_some_and(|run| run.violation.is_some() || is_found(run)) {
            break;
        }
    }
    runs
}

fn coverage(runs: &[RunResult]) -> Coverage {
    let mut all = Coverage::default();
    for run in runs {
        all.add(&run.coverage);
    }
    all
}

#[track_caller]
fn assert_none(failures: &[String]) {
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
