//! Simulates a job that is scheduled every ten seconds while leaders keep crashing.

use super::EPOCH;
use super::faults::Options;
use super::rng::Rng;
use super::world::{Event, World};
use cluster::{
    AppId, Command, DeployCommand, DeploymentOptions, Expect, Hash128, IdempotencyKey, Run, RunCause, RunOutcome,
    testing,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The schedule's interval.
pub const INTERVAL_MS: u64 = 10_000;

/// The observed runs of the job.
#[derive(Clone, Debug, Default)]
pub struct Runs {
    /// The number of leaders killed.
    pub leaders_killed: u32,
    /// Run outcomes, by scheduled time in milliseconds since the start and then by run number.
    pub times: BTreeMap<u64, BTreeMap<u64, RunOutcome>>,
    /// Containers started.
    pub starts: u64,
}

/// Runs the job until `leaders` leaders have been killed.
pub fn simulate(seed: u64, leaders: u32) -> Runs {
    let mut rng = Rng::new(seed);
    let calm = Options::calm(&mut rng, u64::from(leaders) * 60_000);
    let mut world = World::new(rng, calm, false);
    // Disable the random workload.
    world.clients[0].pending = Some((String::new(), u64::MAX));
    for (member, at) in [(1, 20_000), (2, 25_000), (3, 30_000)] {
        let command = Box::new(Command::Deploy { request: Box::new(deploy_request()) });
        world.at(at, Event::Command { member, client: 0, name: format!("operator#{member}"), command });
    }
    let mut runs = Runs::default();
    let (mut next_look, mut next_kill) = (0, 60_000);
    while runs.leaders_killed < leaders || world.now < next_kill {
        assert!(world.step(), "the event queue is empty");
        if world.now >= next_look {
            next_look = world.now + 1_000;
            runs.record(&world);
        }
        if world.now >= next_kill && runs.leaders_killed < leaders {
            next_kill = world.now + world.rng.range(5_000, 45_000);
            runs.leaders_killed += u32::from(world.crash_leader());
        }
    }
    runs.record(&world);
    runs.starts = world.stats.starts;
    runs
}

fn job() -> AppId {
    AppId::parse("/nightly").expect("a valid id")
}

fn deploy_request() -> DeployCommand {
    let mut spec = testing::app(job().as_str(), 0);
    "job:1".clone_into(&mut spec.run.image);
    spec.policy.add_labels([("EKIDEN_SCHEDULE", format!("*/{} * * * * *", INTERVAL_MS / 1000))]);
    let once = Some(IdempotencyKey { key: Hash128(1, 1), body: Hash128(0, 0) });
    DeployCommand {
        apps: vec![(spec, Expect::Any)],
        force: false,
        once,
        options: DeploymentOptions::default(),
        passwords: Vec::new(),
    }
}

impl Runs {
    /// Records the runs in the most recent state. The state may keep only the last thirty, so call this regularly.
    fn record(&mut self, world: &World) {
        let states = world.servers.values().filter_map(|it| it.state());
        let newest = states.max_by_key(|it| it.index()).and_then(|it| it.app(&job()));
        let past: Vec<Arc<Run>> =
            newest.and_then(|it| it.runs.as_ref()).map(|it| it.past.iter().cloned().collect()).unwrap_or_default();
        for run in past {
            if let (RunCause::Scheduled(time), Some(end)) = (run.cause, &run.end) {
                self.times.entry(time.0 - EPOCH).or_default().insert(run.number, end.outcome);
            }
        }
    }
}
