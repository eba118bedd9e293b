//! How long changes take until customers have them, and where that time goes: read from the deployments and releases that
//! are remembered.

use crate::state::State;
use model::{AppId, Deployment, DeploymentId, Outcome, PathId, Release, Timestamp};
use std::collections::BTreeMap;

/// A part of the way from a commit to customers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// From the commit to its release.
    Build,
    /// Until somebody wanted it there.
    Tests,
    /// Behind what others held.
    Lock,
    /// Until nodes were found.
    Place,
    /// Images and containers.
    Start,
    /// Until instances were healthy and ready.
    Health,
    /// One instance after the other, and what they depend on.
    Rest,
}

impl Stage {
    /// All of them, in order.
    pub const ALL: [Self; 7] =
        [Self::Build, Self::Tests, Self::Lock, Self::Place, Self::Start, Self::Health, Self::Rest];

    /// As it is written everywhere.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Build => "build",
            Self::Tests => "tests",
            Self::Lock => "lock",
            Self::Place => "place",
            Self::Start => "start",
            Self::Health => "health",
            Self::Rest => "rest",
        }
    }
}

/// How a release came to an environment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Arrived {
    /// Its project and its name: `/pay/1.4.0`.
    pub release: String,
    /// The environment; empty where nobody said it.
    pub to: String,
    /// The deployment that brought it.
    pub deployment: DeploymentId,
    /// When it had arrived.
    pub at: Timestamp,
    /// How long each stage took, milliseconds.
    pub stages: BTreeMap<Stage, u64>,
}

impl Arrived {
    /// How long it took in all, milliseconds.
    pub fn total_ms(&self) -> u64 {
        self.stages.values().sum()
    }

    /// The stage that took longest.
    pub fn slowest(&self) -> Stage {
        let longest = self.stages.iter().max_by_key(|it| (it.1, std::cmp::Reverse(it.0)));
        longest.map_or(Stage::Rest, |it| *it.0)
    }
}

/// What there is to say of a while.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Flow {
    /// The releases that have arrived, the newest first.
    pub arrived: Vec<Arrived>,
    /// How many deployments ended.
    pub deployments: u32,
    /// How many of them failed, or were rolled back.
    pub failed: u32,
    /// From the end of each that failed until the same app was changed with success, milliseconds, the shortest first.
    pub restored_ms: Vec<u64>,
    /// The end of the first deployment that counts.
    pub since: Option<Timestamp>,
}

/// Reads what has happened since then to an environment, or to all; previews are nobody's production.
pub fn flow(state: &State, since: Timestamp, to: Option<&str>) -> Flow {
    let counts = |it: &&std::sync::Arc<Deployment>| {
        let is_passing = |app: &AppId| state.environment_of(&PathId::from(app)).is_some();
        it.ended_at.is_some_and(|at| at >= since)
            && !it.changes.is_empty()
            && to.is_none_or(|to| it.provenance.environment == to)
            && !it.changes.keys().all(is_passing)
    };
    let mut flow = Flow::default();
    // Since when an app waits for a change that goes well.
    let mut broken: BTreeMap<&AppId, Timestamp> = BTreeMap::new();
    let mut seen: BTreeMap<(&str, &str), Arrived> = BTreeMap::new();
    for deployment in state.deployments().filter(counts) {
        let Some(at) = deployment.ended_at else { continue };
        flow.since = Some(flow.since.map_or(at, |it| it.min(at)));
        flow.deployments += 1;
        match &deployment.outcome {
            Some(Outcome::Succeeded) => {
                let restored = deployment.changes.keys().filter_map(|it| broken.remove(it));
                flow.restored_ms.extend(restored.map(|it| at.since_ms(it)).max());
                let key = (deployment.provenance.release.as_str(), deployment.provenance.environment.as_str());
                if !key.0.is_empty() {
                    seen.entry(key).or_insert_with(|| arrived(state, deployment, at));
                }
            }
            Some(Outcome::Failed { .. } | Outcome::RolledBack { .. }) => {
                flow.failed += 1;
                for app in deployment.changes.iter().filter(|it| !it.1.settled).map(|it| it.0) {
                    broken.entry(app).or_insert(at);
                }
            }
            _ => {}
        }
    }
    flow.restored_ms.sort_unstable();
    flow.arrived = seen.into_values().collect();
    flow.arrived.sort_by_key(|it| std::cmp::Reverse(it.at));
    flow
}

fn arrived(state: &State, deployment: &Deployment, at: Timestamp) -> Arrived {
    let provenance = &deployment.provenance;
    let release = PathId::parse(&provenance.release).ok();
    let release = release.and_then(|it| state.release(&it.parent(), it.segments().next_back()?).cloned());
    let accepted = deployment.version;
    let asked = Timestamp(accepted.0.saturating_sub(provenance.waited_ms));
    let (build_ms, tests_ms) = release.map_or((0, 0), |it: std::sync::Arc<Release>| {
        let committed = Some(it.committed_at).filter(|it| *it > Timestamp(0)).unwrap_or(it.at);
        (it.at.since_ms(committed), asked.since_ms(it.at))
    });
    let paces = || deployment.changes.values().filter_map(|it| it.pace);
    let longest = |of: fn(model::Pace) -> u64| paces().map(of).max().unwrap_or(0);
    let (place, start, health) = (longest(|it| it.place_ms), longest(|it| it.start_ms), longest(|it| it.health_ms));
    let rest = at.since_ms(accepted).saturating_sub(place + start + health);
    let took = [build_ms, tests_ms, provenance.waited_ms, place, start, health, rest];
    Arrived {
        release: provenance.release.clone(),
        to: provenance.environment.clone(),
        deployment: deployment.id,
        at,
        stages: Stage::ALL.into_iter().zip(took).collect(),
    }
}
