//! Dry runs: predicts the effect of a command without applying it.
//!
//! The command is applied to a copy of the state, and the real planner runs on that copy with instances that always
//! start and stop successfully. The prediction holds as long as the cluster does not change in the meantime. Nothing is
//! written and no events are published.

use crate::command::{Command, Principal, Rejected};
use crate::dry_run::simulator::DryRun;
use crate::scheduling::explain;
use crate::state::State;
use crate::state::format_version::SAFE_PRUNING;
use model::{App, AppId, AppSpec, AppVersion, Change, ClusterTime, NodeId, PathId, Version};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Maximum number of plans in a dry run.
const PLANS_MAX: usize = 2_000;

/// The predicted effect of a change.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DryRunResult {
    /// The changed apps in deployment order. Empty if nothing changes.
    pub apps: Vec<AppPrediction>,
    /// What the deployment would be stuck on. Empty if it would finish.
    pub waiting: Vec<String>,
    /// The dry run reached its plan limit before the deployment finished.
    pub is_truncated: bool,
    /// The budgets that the change exceeds, each with its group and the monthly cost after the change.
    pub over_budget: Vec<(PathId, model::Budget, model::price::Money)>,
}

/// The predicted effect of a change on one app.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AppPrediction {
    /// The app or pod.
    pub app: AppId,
    /// The current desired version, or `None` for a new app.
    pub before: Option<Arc<AppVersion>>,
    /// The new desired version, or `None` if the app is removed.
    pub after: Option<Arc<AppVersion>>,
    /// Its deployment step, starting at 1.
    pub step: u32,
    /// The number of instances started on each node.
    pub starts: BTreeMap<NodeId, u32>,
    /// The maximum number started concurrently.
    pub max_concurrent: u32,
    /// The number of current instances that stop.
    pub stops: u32,
    /// The number of current instances that keep running.
    pub stays: u32,
    /// Secrets whose value changes, with the old and new versions.
    pub secrets: Vec<(PathId, Version, Version)>,
    /// The canary that precedes the rolling update, if any. The prediction assumes that it passes.
    pub canary: Option<model::CanaryPolicy>,
    /// Warnings about the definition.
    pub warnings: Vec<Warning>,
}

/// A valid setting that may be a mistake.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Warning {
    /// The image's tag may point to a different image later.
    MutableImage { image: String },
    /// There is no health check, so a hung instance is never replaced.
    NoHealthCheck,
    /// The only instance stops before its replacement starts.
    OneInstance,
    /// A pruned app stops before the new apps start, because one of them needs its path, host port or external volume.
    RemovedFirst,
    /// A route would not be served, or not as declared.
    Route {
        /// The problem and the fix.
        message: String,
    },
}

/// Predicts the effect of a command at cluster time `now`.
///
/// # Errors
///
/// Fails if the cluster would reject the command.
pub fn predict(
    state: &State,
    principal: Principal,
    command: Command,
    now: ClusterTime,
) -> Result<DryRunResult, Rejected> {
    let mut dry_run = DryRun::of(state, now);
    let is_apply = matches!(command, Command::Apply { .. });
    let applied = dry_run.submit(principal, command)?;
    let opened = applied.deployment.and_then(|it| dry_run.state.deployment(it)).map(Arc::clone);
    let Some(opened) = opened.filter(|it| !it.changes.is_empty()) else { return Ok(DryRunResult::default()) };
    let live = |it: &AppId| Some((it.clone(), Arc::clone(&dry_run.state.live_app(it)?.current)));
    let staying = opened.changes.iter().filter(|(_, change)| change.to.is_some()).map(|(app, _)| app);
    let wanted: BTreeMap<AppId, Arc<AppVersion>> = staying.filter_map(live).collect();
    let is_truncated = dry_run.run(PLANS_MAX);
    let then = dry_run.state.deployment(opened.id).filter(|it| it.is_active() && !is_truncated);
    let waiting = then.map_or_else(Vec::new, |it| explain::deployment(&dry_run.state, it, dry_run.now()));
    let seen = |(app, change): (&AppId, &Change)| predict_app(state, &dry_run, app, change, wanted.get(app));
    let mut apps: Vec<AppPrediction> = opened.changes.iter().map(seen).collect();
    apps.sort_by_key(|it| it.step);
    if is_apply && state.supports(SAFE_PRUNING) {
        let last_start = apps.iter().filter(|it| it.after.is_some()).map(|it| it.step).max().unwrap_or(0);
        for app in apps.iter_mut().filter(|it| it.after.is_none() && it.stops > 0 && it.step < last_start) {
            app.warnings.push(Warning::RemovedFirst);
        }
    }
    // The command may change the budgets too, so they come from the state after it.
    let reserved = |it: &AppVersion| crate::cost::steady_resources(&it.spec, it.spec.max_instances());
    let changed = apps.iter().map(|it| (&it.app, it.after.as_deref().map(reserved).unwrap_or_default()));
    let over_budget = state.budgets_exceeded_by(dry_run.state.budgets(), &changed.collect());
    Ok(DryRunResult { apps, waiting, is_truncated, over_budget })
}

/// Summarizes the dry run for one app.
fn predict_app(
    before: &State,
    dry_run: &DryRun,
    app: &AppId,
    change: &Change,
    wanted: Option<&Arc<AppVersion>>,
) -> AppPrediction {
    let tally = dry_run.tally(app);
    let there = before.app(app).into_iter().flat_map(|it| before.instances_of(it)).filter(|it| it.is_desired());
    let (ended, stay): (Vec<_>, Vec<_>) = there.partition(|it| tally.stopped.contains(&it.id));
    let routes = dry_run.state.app(app).into_iter().flat_map(|it| dry_run.state.route_problems(it, false));
    let routes = routes.map(|message| Warning::Route { message });
    let stops_first = |it: &Arc<App>| !it.is_job() && it.instance_count() == 1 && it.limits(&it.current).0 == 0;
    let is_replaced = !ended.is_empty() && stay.is_empty();
    let downtime =
        dry_run.state.live_app(app).filter(|it| is_replaced && stops_first(it)).map(|_| Warning::OneInstance);
    AppPrediction {
        app: app.clone(),
        before: before.live_app(app).map(|it| Arc::clone(&it.current)),
        after: wanted.map(Arc::clone),
        step: change.step,
        canary: change.canary.as_ref().map(|it| it.policy.clone()),
        starts: tally.launched,
        max_concurrent: tally.max_concurrent,
        stops: ended.len() as u32,
        stays: stay.len() as u32,
        secrets: before
            .live_app(app)
            .zip(wanted)
            .map_or_else(Vec::new, |(now, then)| secrets(&dry_run.state, &now.current, then)),
        warnings: wanted.into_iter().flat_map(|it| warnings(&it.spec)).chain(downtime).chain(routes).collect(),
    }
}

/// Returns the secrets whose values differ between two versions.
fn secrets(state: &State, now: &AppVersion, then: &AppVersion) -> Vec<(PathId, Version, Version)> {
    let paths: BTreeSet<&PathId> = then.spec.run.secrets.values().filter(|it| now.uses_secret(it)).collect();
    let changed = paths.into_iter().filter_map(|path| {
        let secret = state.secret(path)?;
        let [before, after] = [secret.at(now.run)?.0, secret.at(then.run)?.0];
        (before != after).then(|| (path.clone(), before, after))
    });
    changed.collect()
}

/// Returns the warnings for a definition.
pub fn warnings(spec: &AppSpec) -> Vec<Warning> {
    let pod = spec.run.pod.iter().flat_map(|it| &it.containers);
    let images: BTreeSet<&String> = std::iter::once(&spec.run.image).chain(pod.map(|it| &it.image)).collect();
    let mutable = images.into_iter().filter(|it| is_mutable(it));
    let mut warnings: Vec<Warning> = mutable.map(|it| Warning::MutableImage { image: it.clone() }).collect();
    // The remaining warnings do not apply to jobs.
    if spec.policy.is_job() {
        return warnings;
    }
    if spec.policy.health_checks.is_empty() {
        warnings.push(Warning::NoHealthCheck);
    }
    warnings
}

/// Returns whether an image has no digest and its tag is missing or `latest`.
fn is_mutable(image: &str) -> bool {
    let name = image.rsplit('/').next().unwrap_or_default();
    !image.is_empty() && !image.contains('@') && name.split_once(':').is_none_or(|(_, tag)| tag == "latest")
}
