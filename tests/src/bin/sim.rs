//! Runs the deterministic simulation.
//!
//! ```text
//! sim --seed 7              replay one seed; print its trace and any violated invariant
//! sim --seeds 1..1000       run many seeds on all cores; seeds from 1000000 simulate hours
//! sim … --mutant NAME       inject a bug (see tests/src/mutants.rs)
//! ```
//!
//! Exits with 0 if all invariants hold, 1 on a violation and 2 on a usage error.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::process::ExitCode;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;
use tests::mutants::Mutant;
use tests::sim::world::{RunResult, RunStats, simulate};

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let value = |name: &str| {
        let at = args.iter().position(|it| it == name)?;
        args.get(at + 1).map(String::as_str)
    };
    let mutant = match value("--mutant").map(Mutant::parse) {
        Some(None) => return usage(),
        Some(it) => it,
        None => None,
    };
    let quiet = args.iter().any(|it| it == "--quiet");
    if let Some(seed) = value("--seed").and_then(|it| it.parse().ok()) {
        return run_seed(seed, mutant, quiet);
    }
    match value("--seeds").and_then(|it| it.split_once("..")).map(|(a, b)| (a.parse(), b.parse())) {
        Some((Ok(first), Ok(end))) if first < end => run_seeds(first, end, mutant),
        _ => usage(),
    }
}

fn usage() -> ExitCode {
    eprintln!("usage: sim --seed N [--quiet] | --seeds A..B  [--mutant NAME]");
    ExitCode::from(2)
}

fn run_seed(seed: u64, mutant: Option<Mutant>, quiet: bool) -> ExitCode {
    let verdict = simulate(seed, mutant, !quiet);
    let mut out = std::io::stdout().lock();
    for line in &verdict.trace {
        // Ignore a closed pipe.
        let _ = writeln!(out, "{line}");
    }
    let _ = writeln!(out, "{:?}, trace {:016x}", verdict.stats, verdict.hash);
    report_verdict(&verdict)
}

fn n_threads() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

fn run_seeds(first: u64, end_: u64, mutant: Option<Mutant>) -> ExitCode {
    let start = Instant::now();
    let next = AtomicU64::new(first);
    let work = || {
        let mut verdicts = Vec::new();
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= end_ {
                return verdicts;
            }
            let verdict = simulate(seed, mutant, false);
            if verdict.violation.is_some() {
                report_verdict(&verdict);
            }
            if (seed - first) % 50 == 49 {
                eprintln!("{} runs in {:.0} s", seed - first + 1, start.elapsed().as_secs_f64());
            }
            verdicts.push(verdict);
        }
    };
    let verdicts: Vec<RunResult> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..n_threads()).map(|_| scope.spawn(work)).collect();
        threads.into_iter().flat_map(|it| it.join().expect("simulation thread does not panic")).collect()
    });
    let broken = verdicts.iter().filter(|it| it.violation.is_some()).count();
    let all: RunStats = verdicts.iter().map(|it| it.stats).sum();
    println!("{} runs, {broken} violated an invariant; {all}; {:.0} s", verdicts.len(), start.elapsed().as_secs_f64());
    let pairs: BTreeSet<_> = verdicts.iter().flat_map(|verdict| &verdict.coverage.decided).collect();
    if !pairs.is_empty() {
        println!("{} pairs of operations met: {pairs:?}", pairs.len());
    }
    if broken == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn report_verdict(verdict: &RunResult) -> ExitCode {
    match &verdict.violation {
        None => ExitCode::SUCCESS,
        Some(violation) => {
            println!(
                "seed {} violated an invariant. {violation}\nreplay: make sim SEED={}",
                verdict.seed, verdict.seed
            );
            ExitCode::FAILURE
        }
    }
}
