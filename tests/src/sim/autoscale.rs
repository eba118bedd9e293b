//! Simulates an autoscaled app under a changing load while leaders keep crashing.
//!
//! The servers, agents and autoscaler are real. The samples are computed from the load, with noise and gaps.

use super::EPOCH;
use super::faults::Options;
use super::leader::Requester;
use super::rng::Rng;
use super::world::{Event, World};
use crate::check::Violation;
use cluster::autoscale::{Autoscaler, CpuSamples, Samples, TrafficSample};
use cluster::{App, AppId, AppSpec, ClusterTime, Command, Expect, Principal, State, testing};
use std::collections::BTreeMap;
use std::ops::Range;

/// The requests per second that one instance should serve. The CPU target is reached at the same load.
pub const TARGET_RPS: u64 = 100;

/// The most instances.
pub const MAX: u32 = 10;

/// Each sample differs from the load by up to this percentage.
pub const NOISE_PERCENT: u64 = 4;

/// When the load starts. By then the app has two versions.
pub const START_MS: u64 = 60_000;

/// A period of constant load.
#[derive(Clone, Copy, Debug)]
pub struct Phase {
    /// Its length.
    pub ms: u64,
    /// The requests per second, or `None` if no sample arrives.
    pub rps: Option<u64>,
}

/// The settings and the load of a run.
#[derive(Clone, Debug)]
pub struct Scenario {
    /// The load over time.
    pub phases: Vec<Phase>,
    /// The autoscaler's interval.
    pub interval_s: u64,
    /// The scale-down window.
    pub window_s: u64,
    /// The range of times between leader crashes.
    pub crash_ms: Range<u64>,
}

/// What happened in a run. Times are milliseconds since its start.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// The old and new count of each scaling, by time.
    pub scalings: BTreeMap<u64, (u32, u32)>,
    /// When each leader began to evaluate.
    pub elections: Vec<u64>,
    /// The number of running instances at the end of each phase.
    pub running: Vec<u32>,
    /// The state before the load started.
    pub before: State,
    /// The final state.
    pub after: State,
    /// The violated invariant, if any.
    pub violation: Option<Violation>,
}

/// Returns the ID of the autoscaled app.
///
/// # Panics
/// Never: the ID is valid.
pub fn app_id() -> AppId {
    AppId::parse("/web").expect("a valid id")
}

/// Runs a scenario.
pub fn simulate(seed: u64, scenario: &Scenario) -> Outcome {
    let mut rng = Rng::new(seed);
    let length_ms = START_MS + scenario.phases.iter().map(|it| it.ms).sum::<u64>();
    let options = Options::calm(&mut rng, length_ms);
    let mut world = World::new(rng, options, false);
    // Disable the random workload.
    world.clients[0].pending = Some((String::new(), u64::MAX));
    for (n, at) in [(1, 20_000), (2, 35_000)] {
        for member in 1..=3 {
            let apps = vec![(definition(scenario, n), Expect::Any)];
            let (name, command) = (format!("operator#{n}{member}"), Box::new(Command::PutApps { apps, force: true }));
            world.at(at + member * 2_000, Event::Command { member, client: 0, name, command });
        }
    }
    while world.now < START_MS && world.step() {}
    let mut outcome = Outcome { before: newest(&world).clone(), ..Outcome::default() };
    let (mut end, mut next_crash) = (START_MS, START_MS + scenario.crash_ms.start);
    let mut term: Option<((u64, u64), Autoscaler)> = None;
    for phase in &scenario.phases {
        end += phase.ms;
        while world.now < end {
            let leader = world.leader().map(|it| (it, world.servers[&it].incarnation()));
            if leader != term.as_ref().map(|it| it.0) {
                term = leader.map(|it| (it, Autoscaler::default()));
                outcome.elections.extend(leader.map(|_| world.now));
            }
            if let Some(((leader, _), autoscaler)) = &mut term {
                evaluate(&mut world, *leader, autoscaler, phase.rps);
            }
            if world.now >= next_crash && world.crash_leader() {
                next_crash = world.now + world.rng.range(scenario.crash_ms.start, scenario.crash_ms.end);
            }
            let next = world.now + 500;
            while world.now < next && world.step() {}
            let stored = newest(&world).app(&app_id()).and_then(|it| it.autoscaled.as_ref());
            outcome
                .scalings
                .extend(stored.and_then(|it| it.history.last()).map(|it| (it.at.0 - EPOCH, (it.from, it.to))));
        }
        let state = newest(&world);
        outcome.running.push(state.app(&app_id()).map_or(0, |it| state.tally(it).new.running));
    }
    Outcome { after: newest(&world).clone(), violation: world.checks.violation().cloned(), ..outcome }
}

fn definition(scenario: &Scenario, version: u32) -> AppSpec {
    let mut spec = testing::app(app_id().as_str(), 0);
    spec.run.env.insert("VERSION".to_owned(), version.to_string());
    let labels = [
        ("EKIDEN_AUTOSCALE_MAX", u64::from(MAX)),
        ("EKIDEN_AUTOSCALE_RPS", TARGET_RPS),
        ("EKIDEN_AUTOSCALE_CPU", 50),
        ("EKIDEN_AUTOSCALE_INTERVAL", scenario.interval_s),
        ("EKIDEN_AUTOSCALE_SCALE_DOWN_AFTER", scenario.window_s),
    ];
    spec.policy.add_labels(labels.map(|(name, value)| (name.to_owned(), value.to_string())));
    spec
}

fn newest(world: &World) -> &State {
    world.servers.values().filter_map(|it| it.state()).max_by_key(|it| it.index()).expect("a running server")
}

/// Does what the leader's autoscaling loop does in one tick.
fn evaluate(world: &mut World, leader: u64, autoscaler: &mut Autoscaler, rps: Option<u64>) {
    let server = &world.servers[&leader];
    let (Some(state), Some(now)) = (server.state().cloned(), server.moment(world.now)) else { return };
    for (app, settings) in autoscaler.due(&state, now) {
        let since = ClusterTime(now.0.saturating_sub(settings.interval_ms));
        let samples = rps.map(|it| samples(&state, app, it, since, &mut world.rng)).unwrap_or_default();
        if let Some(command) = autoscaler.evaluate(&state, app, &samples, now) {
            world.submit(leader, &Principal::Leader, &command, Requester::Internal);
            world.drain(leader);
        }
    }
}

/// Spreads the load over the healthy instances. A starting instance keeps a core busy.
fn samples(state: &State, app: &App, rps: u64, since: ClusterTime, rng: &mut Rng) -> Samples {
    let rate_milli = rps * rng.range(1000 - 10 * NOISE_PERCENT, 1000 + 10 * NOISE_PERCENT);
    let share_micro = rate_milli / 2 / u64::from(state.tally(app).new.serving.max(1));
    let running = state.instances_of(app).filter(|it| it.is_running());
    let used = running.map(|it| (it.id, if it.started > Some(since) { 1_000_000 } else { share_micro }));
    let cpu = CpuSamples { since, used_micro: used.collect() };
    Samples { cpu, traffic: TrafficSample { rate_milli, gateways: 1, ..TrafficSample::default() } }
}
