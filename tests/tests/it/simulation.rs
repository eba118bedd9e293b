//! Simulation tests: all invariants hold, every injected bug is detected, and runs are deterministic.

mod canaries;
mod injected_bugs;
mod operations;

use cluster::RunOutcome;
use std::sync::atomic::{AtomicUsize, Ordering};
use tests::mutants::Mutant;
use tests::sim::operations::seeds::Focus;
use tests::sim::time_scale::FIRST_LONG_SEED;
use tests::sim::world::{RunResult, RunStats, simulate};
use tests::sim::{autoscale, jobs};

/// The number of short runs.
const SHORT_RUNS: u64 = 220;

/// The number of long runs.
const LONG_RUNS: u64 = 25;

/// A seed to skip: it rereads a 10,000-entry log repeatedly and takes minutes.
const SLOW_SEED: u64 = FIRST_LONG_SEED + 24;

/// The minimum total simulated hours of the long runs.
const HOURS: u64 = 100;

/// Maps `work` over `items` on two threads, preserving order.
fn for_each<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let next = AtomicUsize::new(0);
    let run = || {
        let mut done = Vec::new();
        while let Some((at, item)) =
            Some(next.fetch_add(1, Ordering::Relaxed)).and_then(|it| Some((it, items.get(it)?)))
        {
            done.push((at, work(item)));
        }
        done
    };
    let mut all: Vec<(usize, R)> = std::thread::scope(|scope| {
        let threads = [scope.spawn(run), scope.spawn(run)];
        threads.into_iter().flat_map(|it| it.join().expect("simulation thread does not panic")).collect()
    });
    all.sort_by_key(|it| it.0);
    all.into_iter().map(|it| it.1).collect()
}

/// Returns each violation with the command that replays it.
fn violations(results: &[RunResult]) -> Vec<String> {
    let broken = results.iter().filter_map(|it| Some((it.seed, it.violation.as_ref()?)));
    broken.map(|(seed, violation)| format!("{violation}\n    replay: make sim SEED={seed}")).collect()
}

/// The short simulation of `make test`. The suite `simulation` runs many more seeds of each workload.
#[test]
fn every_workload_keeps_the_invariants_in_its_first_runs() {
    let workloads =
        [tests::sim::stack::SEEDS, tests::sim::directories::SEEDS, tests::sim::canaries::SEEDS, Focus::Mixed.seeds()];
    let seeds: Vec<u64> = (1..=10).chain(workloads.into_iter().flat_map(|seeds| seeds.take(3))).collect();
    let results = for_each(&seeds, |seed| simulate(*seed, None, false));
    let failures = violations(&results);
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    let all: RunStats = results.iter().map(|result| result.stats).sum();
    assert!(all.faults > 100 && all.starts > 200, "too little happened: {all}");
}

#[test]
fn invariants_hold_in_short_runs() {
    let seeds: Vec<u64> = (1..=SHORT_RUNS).collect();
    let results = for_each(&seeds, |seed| simulate(*seed, None, false));
    let failures = violations(&results);
    assert!(failures.is_empty(), "{} runs violated an invariant:\n{}", failures.len(), failures.join("\n"));

    // An idle run satisfies every invariant, so check that enough happened.
    let all: RunStats = results.iter().map(|it| it.stats).sum();
    println!("{SHORT_RUNS} runs: {all}");
    assert!(all.faults > 10 * SHORT_RUNS, "too few faults");
    assert!(all.starts > 20 * SHORT_RUNS, "too few containers");
    assert!(all.reads > SHORT_RUNS, "too few reads");
    assert!(all.renames > SHORT_RUNS / 8, "too few node renames");
    let (copies, refused) = (all.copies, all.copies_refused);
    assert!(copies > SHORT_RUNS / 5, "too few copied directories: {copies}");
    // Some copies stop before both agents connect, or while there is no leader.
    assert!(10 * refused > 9 * copies, "both agents were rejected for only {refused} of {copies} copied directories");
    assert!(2 * all.completed > all.requests, "too few completed requests");
}

#[test]
fn invariants_hold_in_long_runs() {
    let seeds: Vec<u64> = (FIRST_LONG_SEED + 1..).filter(|it| *it != SLOW_SEED).take(LONG_RUNS as usize).collect();
    let results = for_each(&seeds, |seed| simulate(*seed, None, false));
    let failures = violations(&results);
    assert!(failures.is_empty(), "{} runs violated an invariant:\n{}", failures.len(), failures.join("\n"));
    let all: RunStats = results.iter().map(|it| it.stats).sum();
    println!("{LONG_RUNS} long runs: {all}");
    assert!(all.simulated_ms > HOURS * 3_600_000, "too few hours");
    assert!(all.faults > 10 * HOURS, "too few faults");
    assert!(all.starts > 20 * HOURS, "too few containers");
    assert!(2 * all.completed > all.requests && all.completed > 20 * HOURS, "too few completed requests");
}

#[test]
fn release_commands_jobs_and_previews_keep_their_invariants() {
    let seeds: Vec<u64> = tests::sim::stack::SEEDS.take(40).collect();
    let results = for_each(&seeds, |seed| simulate(*seed, None, false));
    let failures = violations(&results);
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    let all: RunStats = results.iter().map(|it| it.stats).sum();
    assert!(all.starts > 10 * seeds.len() as u64, "too few containers: {all}");
}

/// Each scheduled time has one run, and each run has one container, across leader changes.
#[test]
fn applied_directories_keep_their_invariants() {
    let seeds: Vec<u64> = tests::sim::directories::SEEDS.take(12).collect();
    let results = for_each(&seeds, |seed| simulate(*seed, None, false));
    let failures = violations(&results);
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    let all: RunStats = results.iter().map(|it| it.stats).sum();
    assert!(all.starts > 3 * seeds.len() as u64, "too few containers: {all}");
}

#[test]
fn databases_keep_their_template_and_sort_order() {
    let seeds: Vec<u64> = tests::sim::services::SEEDS.take(4).collect();
    let results = for_each(&seeds, |seed| simulate(*seed, None, false));
    let failures = violations(&results);
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    let all: RunStats = results.iter().map(|result| result.stats).sum();
    assert!(all.starts > 3 * seeds.len() as u64, "too few containers: {all}");
}

#[test]
fn scheduled_job_runs_exactly_once_across_failovers() {
    let seeds: Vec<u64> = (1..=8).collect();
    for (seed, runs) in seeds.iter().zip(for_each(&seeds, |seed| jobs::simulate(*seed, 25))) {
        assert_eq!(runs.leaders_killed, 25);
        let times: Vec<u64> = runs.times.keys().copied().collect();
        assert!(times.len() > 40, "seed {seed}: too few scheduled times: {times:?}");
        for pair in times.windows(2) {
            assert_eq!(pair[1] - pair[0], jobs::INTERVAL_MS, "seed {seed}: a run is missing between {pair:?}");
        }
        for (time, ends) in &runs.times {
            assert_eq!(ends.len(), 1, "seed {seed}: {time} had several runs: {ends:?}");
        }
        let ran =
            runs.times.values().flat_map(|it| it.values()).filter(|it| **it != RunOutcome::Skipped).count() as u64;
        // One run may still be in progress.
        assert!(runs.starts == ran || runs.starts == ran + 1, "seed {seed}: {ran} runs had {} containers", runs.starts);
        assert!(runs.times.values().flat_map(|it| it.values()).all(|it| *it != RunOutcome::Failed), "seed {seed}");
    }
}

#[test]
fn regression_seeds_pass() {
    let text = include_str!("../../seeds/regress.txt");
    let first = |line: &str| line.split_whitespace().next().and_then(|it| it.parse().ok());
    let seeds: Vec<u64> = text.lines().filter(|it| !it.starts_with('#')).filter_map(first).collect();
    let failures = violations(&for_each(&seeds, |seed| simulate(*seed, None, false)));
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn runs_are_deterministic() {
    for seed in [2, 5, 8, Focus::Mixed.seeds().start] {
        let (first, second) = (simulate(seed, None, false), simulate(seed, None, true));
        assert_eq!((first.hash, first.stats), (second.hash, second.stats), "seed {seed}");
        assert!(second.trace.len() > 100, "the trace of seed {seed} is too short");
    }
    assert_ne!(simulate(2, None, false).hash, simulate(3, None, false).hash);
}

#[test]
fn every_checker_has_an_injected_bug() {
    let checkers = [
        "agreement",
        "durability",
        "freshness",
        "linearizability",
        "capacity",
        "uniqueness",
        "update-limits",
        "pause",
        "idempotency",
        "dependencies",
        "monotonicity",
        "progress",
        "lifecycle",
        "residents",
        "bounds",
        "contact",
        "identity",
        "status",
        "locks",
        "diagnostics",
        "breaker",
        "constraints",
        "cordons",
        "preconditions",
        "backoff",
        "formats",
        "migrations",
        "triggers",
        "hostnames",
        "previews",
        "images",
        "canaries",
        "writes",
        "backups",
        "schema",
        "claims",
        "interruptions",
        "operations",
    ];
    for checker in checkers {
        assert!(Mutant::ALL.iter().any(|it| it.1.first() == Some(&checker)), "{checker} has no injected bug");
    }
}

#[test]
fn old_state_derives_cluster_time_from_timestamp() {
    use cluster::{
        ClusterTime, Command, Entry, NodeDescription, NodeId, NodeStatus, PortRange, Principal, Resources, State,
    };
    let node = NodeDescription {
        id: NodeId::new("n1"),
        agent: 1,
        address: "n1".to_owned(),
        capacity: Resources::default(),
        ports: PortRange::default(),
        attributes: std::collections::BTreeMap::new(),
        versions: std::collections::BTreeMap::new(),
        grants: cluster::Grants::default(),
    };
    let mut state = State::new();
    for command in [Command::Register { node: node.clone() }, Command::MarkLost { node: node.id }] {
        let (index, time) = (state.index() + 1, cluster::Timestamp(1_700_000_000_000));
        state.apply(Entry { index, time, moment: ClusterTime(5), principal: Principal::Leader, command }).unwrap();
    }
    let mut older = serde_json::to_value(&state).unwrap();
    let fields = older.as_object_mut().unwrap();
    fields.remove("moment");
    fields.remove("newest_version");
    older["nodes"]["n1"]["status"]["Lost"].as_object_mut().unwrap().remove("moment");
    let state = serde_json::from_value::<State>(older).unwrap().indexed();
    assert_eq!(state.moment().0, state.time().0);
    let status = &state.nodes().next().unwrap().status;
    assert!(matches!(status, NodeStatus::Lost { since, moment } if since.0 == moment.0), "{status:?}");
}

/// Load steps, a spike, a noisy load on a boundary and a time without samples, while leaders crash.
#[test]
fn autoscaler_follows_the_load_without_oscillating() {
    use autoscale::{MAX, NOISE_PERCENT, Phase, START_MS, Scenario, TARGET_RPS};
    let loads = [Some(750), Some(400), None, Some(40), Some(5_000), Some(40), Some(300), Some(330), Some(0)];
    let phases = loads.map(|rps| Phase { ms: if rps == Some(5_000) { 12_000 } else { 240_000 }, rps }).to_vec();
    let scenario = Scenario { phases, interval_s: 5, window_s: 30, crash_ms: 50_000..110_000 };
    let seeds: Vec<u64> = (1..=4).collect();
    for (seed, run) in seeds.iter().zip(for_each(&seeds, |seed| autoscale::simulate(*seed, &scenario))) {
        assert!(run.violation.is_none(), "seed {seed}: {:?}", run.violation);
        assert!(run.elections.len() > 15, "seed {seed}: too few leaders");
        let mut start = START_MS;
        for (phase, running) in scenario.phases.iter().zip(&run.running) {
            let scalings: Vec<_> = run.scalings.range(start..start + phase.ms).map(|it| *it.1).collect();
            let context = format!("seed {seed}, {phase:?} from {start}: {running} run after {scalings:?}");
            assert!(scalings.is_sorted_by_key(|(from, to)| to < from), "up after down: {context}");
            let needed = |rps: u64, percent: u64| (rps * percent).div_ceil(100 * TARGET_RPS).clamp(1, MAX.into());
            let fits = match phase.rps {
                None => scalings.is_empty(),
                // Three decisions at most double the count three times.
                Some(5_000) => (2..=8).contains(running) || run.elections.iter().any(|it| it.abs_diff(start) < 15_000),
                Some(rps) => (needed(rps, 87)..=needed(rps, 100 + NOISE_PERCENT)).contains(&u64::from(*running)),
            };
            assert!(fits, "{context}");
            start += phase.ms;
        }
        let ups = run.scalings.iter().filter(|(_, (from, to))| to > from).map(|it| it.0);
        for began in ups.chain(&run.elections) {
            let mut window = run.scalings.range(*began..began + scenario.window_s * 1000 - 100);
            assert!(window.all(|(_, (from, to))| to > from), "seed {seed}: scaled down too soon after {began}");
        }
    }
}

#[test]
fn thousand_scalings_leave_the_version_history_intact() {
    use autoscale::{Phase, Scenario};
    let phases = [(6_000, 750), (2_000, 650), (2_000, 450), (2_000, 250), (4_000, 50)];
    let phases = phases.map(|(ms, rps)| Phase { ms, rps: Some(rps) }).repeat(250);
    let run = autoscale::simulate(1, &Scenario { phases, interval_s: 2, window_s: 1, crash_ms: 100_000..200_000 });
    assert!(run.violation.is_none(), "{:?}", run.violation);
    assert!(run.scalings.len() >= 1_000, "only {} scalings", run.scalings.len());
    let history = |state: &cluster::State| {
        let versions = state.app(&autoscale::app_id()).expect("the app exists").versions.clone();
        (versions, state.tree_versions().collect::<Vec<_>>(), state.deployments().map(|it| it.id).collect::<Vec<_>>())
    };
    assert_eq!(history(&run.before).0.len(), 2);
    assert_eq!(history(&run.after), history(&run.before));
}
