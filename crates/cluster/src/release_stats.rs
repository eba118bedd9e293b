//! Release statistics: lead time and its breakdown, computed from retained deployments and releases.

use crate::state::State;
use model::{AppId, Deployment, DeploymentId, Outcome, PathId, Release, Timestamp};
use std::collections::BTreeMap;

/// A stage between a commit and its rollout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// From the commit to its release.
    Build,
    /// From the release to the deploy request.
    Tests,
    /// Waiting for locks.
    Lock,
    /// Waiting for placement.
    Place,
    /// Pulling images and starting containers.
    Start,
    /// Waiting for health and readiness checks.
    Health,
    /// The remainder: rolling through instances and dependencies.
    Rest,
}

impl Stage {
    /// All stages, in order.
    pub const ALL: [Self; 7] =
        [Self::Build, Self::Tests, Self::Lock, Self::Place, Self::Start, Self::Health, Self::Rest];

    /// Returns the stage's public name.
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

/// The rollout of a release to an environment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReleaseRollout {
    /// Its project and its name: `/pay/1.4.0`.
    pub release: String,
    /// The environment, or empty if unspecified.
    pub to: String,
    /// The deployment that rolled it out.
    pub deployment: DeploymentId,
    /// When the rollout finished.
    pub at: Timestamp,
    /// The duration of each stage in milliseconds.
    pub stages: BTreeMap<Stage, u64>,
}

impl ReleaseRollout {
    /// Returns the total lead time in milliseconds.
    pub fn total_ms(&self) -> u64 {
        self.stages.values().sum()
    }

    /// Returns the longest stage.
    pub fn slowest(&self) -> Stage {
        let longest = self.stages.iter().max_by_key(|it| (it.1, std::cmp::Reverse(it.0)));
        longest.map_or(Stage::Rest, |it| *it.0)
    }
}

/// Release statistics for a period.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReleaseStats {
    /// The releases rolled out, newest first.
    pub rollouts: Vec<ReleaseRollout>,
    /// How many deployments ended.
    pub deployments: u32,
    /// How many of them failed, or were rolled back.
    pub failed: u32,
    /// Recovery times in milliseconds, sorted: from a failed deployment to the next successful one of the same app.
    pub restored_ms: Vec<u64>,
    /// When the first counted deployment ended.
    pub since: Option<Timestamp>,
}

/// Computes the statistics since a time, for one environment or all. Previews are excluded.
pub fn compute(state: &State, since: Timestamp, to: Option<&str>) -> ReleaseStats {
    let counts = |it: &&std::sync::Arc<Deployment>| {
        let is_passing = |app: &AppId| state.environment_of(&PathId::from(app)).is_some();
        it.ended_at.is_some_and(|at| at >= since)
            && !it.changes.is_empty()
            && to.is_none_or(|to| it.provenance.environment == to)
            && !it.changes.keys().all(is_passing)
    };
    let mut flow = ReleaseStats::default();
    // When each app's deployments began failing.
    let mut broken: BTreeMap<&AppId, Timestamp> = BTreeMap::new();
    let mut seen: BTreeMap<(&str, &str), ReleaseRollout> = BTreeMap::new();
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
    flow.rollouts = seen.into_values().collect();
    flow.rollouts.sort_by_key(|it| std::cmp::Reverse(it.at));
    flow
}

fn arrived(state: &State, deployment: &Deployment, at: Timestamp) -> ReleaseRollout {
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
    let longest = |of: fn(model::PhaseTimings) -> u64| paces().map(of).max().unwrap_or(0);
    let (place, start, health) = (longest(|it| it.place_ms), longest(|it| it.start_ms), longest(|it| it.health_ms));
    let rest = at.since_ms(accepted).saturating_sub(place + start + health);
    let took = [build_ms, tests_ms, provenance.waited_ms, place, start, health, rest];
    ReleaseRollout {
        release: provenance.release.clone(),
        to: provenance.environment.clone(),
        deployment: deployment.id,
        at,
        stages: Stage::ALL.into_iter().zip(took).collect(),
    }
}
