//! Canary releases under synthetic traffic: one release while leaders crash, and a random workload under all faults.
//!
//! The servers, the agents, the routing table and the judge are real. The gateways' reports are computed.

mod traffic;

pub use traffic::{Profile, Regression};

use super::EPOCH;
use super::faults::Options;
use super::leader::Requester;
use super::rng::Rng;
use super::world::{Event, World};
use crate::check::Violation;
use crate::mutants::{self, Mutant};
use background::canaries::Judge;
use cluster::state::format_version::FORMAT_VERSION;
use cluster::{AppId, AppSpec, Canary, Command, Expect, Principal, Scaling, State, Timestamp, routing_table, testing};
use model::gateway::{CanaryTraffic, GatewayInfo};
use std::collections::BTreeMap;
use std::ops::Range;

/// The seeds that run the random workload.
pub const SEEDS: Range<u64> = 800_000..900_000;

/// The interval of the single release.
pub const INTERVAL_MS: u64 = 30_000;

/// The variable that names a version's [`Regression`]. A good version has none.
pub const REGRESSION_VARIABLE: &str = "REGRESSION";

/// How often gateways report.
const REPORT_MS: u64 = 2_000;

/// The agent ID of the gateway. It is on no node, because the simulated agents cannot drain through one.
const GATEWAY: u64 = u64::MAX;

/// When the single release starts. By then the old version serves.
const START_MS: u64 = 30_000;

/// One release and its traffic.
#[derive(Clone, Copy, Debug)]
pub struct Scenario {
    pub profile: Profile,
    pub regression: Option<Regression>,
    pub requests_per_s: u64,
    /// How often the leader crashes, each time in the first interval after the previous election.
    pub crashes: u32,
    /// The run ends after this time at the latest.
    pub limit_ms: u64,
}

/// How a release ended.
#[derive(Clone, Debug)]
pub struct Outcome {
    pub canary: Canary,
    /// The number of verdicts that leaders submitted.
    pub submitted: u64,
    /// The image of each desired instance at the end.
    pub images: Vec<String>,
    pub violation: Option<Violation>,
}

/// The gateways' traffic and the leader's judge.
pub(super) struct Driver {
    app: AppId,
    profile: Profile,
    requests_per_s: u64,
    /// The judge, with the server and incarnation that it runs on.
    judge: Option<((u64, u64), Judge)>,
    /// When the new version got its first request.
    first_request_ms: Option<u64>,
    submitted: u64,
}

/// Runs one release from the image `web:1` to `web:2`.
pub fn simulate(seed: u64, scenario: Scenario) -> Outcome {
    let mut rng = Rng::new(seed);
    let options = Options::calm(&mut rng, START_MS + scenario.limit_ms);
    let mut world = World::new(rng, options, false);
    world.judge_canaries(app_id(), scenario.profile, scenario.requests_per_s);
    // Disable the random workload.
    world.clients[0].pending = Some((String::new(), u64::MAX));
    for (at, build, regression) in [(12_000, 1, None), (START_MS, 2, scenario.regression)] {
        let spec = definition(build, regression, "5%, 25%, 50%", INTERVAL_MS);
        for member in 1..=3 {
            let command = Box::new(Command::PutApps { apps: vec![(spec.clone(), Expect::Any)], force: false });
            let name = format!("operator#{build}{member}");
            world.at(at + member * 500, Event::Command { member, client: 0, name, command });
        }
    }
    let (mut crashes, mut crash_at) = (scenario.crashes, START_MS + world.rng.range(5_000, INTERVAL_MS));
    while world.now < START_MS + scenario.limit_ms {
        let next = world.now + REPORT_MS;
        while world.now < next && world.step() {}
        if crashes > 0 && world.now >= crash_at && world.crash_leader() {
            (crashes, crash_at) = (crashes - 1, world.now + world.rng.range(10_000, 2 * INTERVAL_MS));
        }
        let state = world.newest_state();
        if canary(state).is_some() && state.deployments().all(|it| !it.is_active()) {
            break;
        }
    }
    let state = world.newest_state();
    let app = state.app(&app_id()).expect("the app exists");
    let desired = state.instances_of(app).filter(|it| it.is_desired() && !state.is_unreachable(it));
    Outcome {
        canary: canary(state).expect("the update has a canary").clone(),
        submitted: world.canaries.as_ref().map_or(0, |it| it.submitted),
        images: desired.map(|it| app.versions[&it.version].spec.run.image.clone()).collect(),
        violation: world.checks.violation().cloned(),
    }
}

/// Returns a user's next command in the random workload.
pub fn command(state: &State, rng: &mut Rng) -> Command {
    let (id, force) = (app_id(), rng.chance(300));
    if state.format_version() < FORMAT_VERSION {
        return Command::ResetBackoff { app: id };
    }
    let app = state.live_app(&id);
    let deployment = app.and_then(|it| state.deployment(it.deployment?));
    // Most commands leave a deployment alone, so that steps have the time to end.
    match (rng.below(40), app, deployment) {
        (0, Some(_), _) => {
            let scaling = Scaling { app: id, instances: rng.range(1, 4) as u32, expect: Expect::Any };
            Command::ScaleApps { apps: vec![scaling], force }
        }
        (1, Some(app), _) if !app.instances.is_empty() => {
            let victim = *rng.pick(&app.instances.iter().copied().collect::<Vec<_>>());
            Command::Kill { instances: vec![victim], scale: false, force, wipe: false }
        }
        (2, _, Some(it)) if rng.chance(500) => Command::Cancel { deployment: it.id },
        (2, _, Some(it)) => Command::RollBack { deployment: it.id },
        (3, _, Some(it)) => Command::PromoteCanaries { deployment: it.id, one_step: rng.chance(700) },
        (4, _, Some(it)) => Command::Pause { deployment: it.id },
        (6.., _, Some(it)) => Command::Continue { deployment: it.id },
        _ => {
            let regression = *rng.pick(&[None, None, Some(Regression::Errors), Some(Regression::Latency)]);
            let spec = definition(rng.below(1_000_000), regression, "25%, 50%", 5_000);
            Command::PutApps { apps: vec![(spec, Expect::Any)], force }
        }
    }
}

impl World {
    /// Starts the traffic, the judge and the checks of canaries.
    pub(super) fn judge_canaries(&mut self, app: AppId, profile: Profile, requests_per_s: u64) {
        self.canaries =
            Some(Driver { app, profile, requests_per_s, judge: None, first_request_ms: None, submitted: 0 });
        self.checks.add_canaries();
        self.after(REPORT_MS, Event::GatewayReport);
    }

    /// Does what the gateways and the leader's task do in one period.
    pub(super) fn report_traffic(&mut self) {
        self.after(REPORT_MS, Event::GatewayReport);
        let leader = self.leader().filter(|it| self.servers[it].paused_until <= self.now);
        let term = leader.map(|it| (it, self.servers[&it].incarnation()));
        let Some(driver) = &mut self.canaries else { return };
        driver.judge.take_if(|it| Some(it.0) != term);
        let Some(term @ (leader, _)) = term else { return };
        let server = &self.servers[&leader];
        let (Some(state), Some(now)) = (server.state().cloned(), server.moment(self.now)) else { return };
        let traffic = driver.traffic(&state, self.now, &mut self.rng);
        let is_starved = self.operations.as_ref().is_some_and(|operations| operations.starves_canary());
        let traffic = traffic.filter(|_| !is_starved).map(|traffic| (driver.app.clone(), vec![traffic]));
        let (_, judge) = driver.judge.get_or_insert_with(|| (term, Judge::default()));
        let mut commands = judge.evaluate(&state, &BTreeMap::from_iter(traffic), now, Timestamp(EPOCH + self.now));
        driver.submitted += commands.len() as u64;
        if state.gateway(GATEWAY).is_none() && state.format_version() == FORMAT_VERSION {
            commands.push(Command::RegisterGateway { agent: GATEWAY, info: GatewayInfo::default() });
        }
        for command in commands {
            mutants::enter(leader);
            self.submit(leader, &Principal::Leader, &command, Requester::Internal);
            self.drain(leader);
        }
    }

    fn newest_state(&self) -> &State {
        self.servers.values().filter_map(|it| it.state()).max_by_key(|it| it.index()).expect("a running server")
    }
}

impl Driver {
    /// Returns the report of a gateway that follows the routing table.
    fn traffic(&mut self, state: &State, now_ms: u64, rng: &mut Rng) -> Option<CanaryTraffic> {
        let app = state.live_app(&self.app)?;
        let split = routing_table::service(state, app).canary.filter(|it| it.percent > 0)?;
        let regression =
            |version| Regression::parse(app.versions.get(&version)?.spec.run.env.get(REGRESSION_VARIABLE)?);
        let regressions = [state.running_canary(app)?.baseline, split.version].map(regression);
        let age_ms = now_ms - *self.first_request_ms.get_or_insert(now_ms);
        let requests = self.requests_per_s * REPORT_MS / 1000;
        let mut versions = self.profile.sample(requests, split.percent, regressions, age_ms, rng);
        if mutants::is_injected(Mutant::SwapsCanaryVersions) {
            std::mem::swap(&mut versions.old, &mut versions.new);
        }
        Some(CanaryTraffic { split, versions })
    }
}

pub(super) fn app_id() -> AppId {
    AppId::parse("/web").expect("a valid id")
}

fn canary(state: &State) -> Option<&Canary> {
    state.deployments().flat_map(|it| it.canaries()).map(|(_, canary)| canary).next()
}

fn definition(build: u64, regression: Option<Regression>, steps: &str, interval_ms: u64) -> AppSpec {
    let mut spec = testing::app(app_id().as_str(), 1);
    (spec.instances, spec.run.image) = (3, format!("web:{build}"));
    spec.run.env.extend(regression.map(|it| (REGRESSION_VARIABLE.to_owned(), format!("{it:?}"))));
    let interval_s = (interval_ms / 1000).to_string();
    let labels = [
        ("EKIDEN_INGRESS_0_HOST", "web.test"),
        ("EKIDEN_CANARY_STEPS", steps),
        ("EKIDEN_CANARY_INTERVAL", interval_s.as_str()),
    ];
    spec.policy.add_labels(labels.map(|(name, value)| (name.to_owned(), value.to_owned())));
    spec
}
