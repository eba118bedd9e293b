//! What a change would do, before anybody makes it.
//!
//! The command is applied to a copy of the state, and the leader's own plans are played forward there, with instances
//! that start well and end when they are told to: what is said is what the real planner and the real placement do, as far
//! as the cluster stays as it is meanwhile. Nothing is written, and nobody hears of it.

use crate::command::{Command, Principal, Rejected};
use crate::dry_run::rehearsal::Rehearsal;
use crate::scheduling::explain;
use crate::state::State;
use model::{AppId, AppSpec, AppVersion, Change, Moment, NodeId, PathId, Version};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// More than so many plans are not played: the rest goes on as it has begun.
const PLANS_MAX: usize = 2_000;

/// What a change would do.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Foresight {
    /// To each app that it changes, in the order in which their turns come. Empty: nothing changes.
    pub apps: Vec<Foreseen>,
    /// What its deployment would wait for without an end in sight, in sentences; empty: it comes to its end.
    pub waiting: Vec<String>,
    /// It was played so far only, and would go on.
    pub goes_on: bool,
}

/// What a change would do to one app.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Foreseen {
    /// Which app or pod.
    pub app: AppId,
    /// What is wanted of it now; absent: it is new.
    pub before: Option<Arc<AppVersion>>,
    /// What is wanted of it then; absent: it goes.
    pub after: Option<Arc<AppVersion>>,
    /// In which step of the deployment its turn comes, from 1.
    pub step: u32,
    /// So many instances are started, by node.
    pub starts: BTreeMap<NodeId, u32>,
    /// So many are started at once, at most.
    pub at_once: u32,
    /// So many that run now are ended.
    pub ends: u32,
    /// So many that run now stay.
    pub stays: u32,
    /// Secrets of which its new instances have another value: which, and the versions of now and of then.
    pub secrets: Vec<(PathId, Version, Version)>,
    /// What is odd about it.
    pub warnings: Vec<Warning>,
}

/// Something that is taken, and may not be meant.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Warning {
    /// The image has a name that may be another one tomorrow.
    MutableImage {
        /// The image.
        image: String,
    },
    /// Nobody asks its instances whether they serve: one that hangs stays.
    NoHealthCheck,
    /// There is one instance: when it ends there is none for a while.
    OneInstance,
}

/// Says what a command would do, at `now` by the cluster's own time.
///
/// # Errors
/// The cluster would refuse it.
pub fn foresee(state: &State, principal: Principal, command: Command, now: Moment) -> Result<Foresight, Rejected> {
    let mut rehearsal = Rehearsal::of(state, now);
    let applied = rehearsal.ask(principal, command)?;
    let opened = applied.deployment.and_then(|it| rehearsal.state.deployment(it)).map(Arc::clone);
    let Some(opened) = opened.filter(|it| !it.changes.is_empty()) else { return Ok(Foresight::default()) };
    let live = |it: &AppId| Some((it.clone(), Arc::clone(&rehearsal.state.live_app(it)?.current)));
    let wanted: BTreeMap<AppId, Arc<AppVersion>> = opened.changes.keys().filter_map(live).collect();
    let goes_on = rehearsal.run(PLANS_MAX);
    let then = rehearsal.state.deployment(opened.id).filter(|it| it.is_active() && !goes_on);
    let waiting = then.map_or_else(Vec::new, |it| explain::deployment(&rehearsal.state, it, rehearsal.now()));
    let seen = |(app, change): (&AppId, &Change)| seen(state, &rehearsal, app, change, wanted.get(app));
    let mut apps: Vec<Foreseen> = opened.changes.iter().map(seen).collect();
    apps.sort_by_key(|it| it.step);
    Ok(Foresight { apps, waiting, goes_on })
}

/// What has become of an app.
fn seen(
    before: &State,
    rehearsal: &Rehearsal,
    app: &AppId,
    change: &Change,
    wanted: Option<&Arc<AppVersion>>,
) -> Foreseen {
    let tally = rehearsal.tally(app);
    let there = before.app(app).into_iter().flat_map(|it| before.instances_of(it)).filter(|it| it.is_wanted());
    let (ended, stay): (Vec<_>, Vec<_>) = there.partition(|it| tally.stopped.contains(&it.id));
    Foreseen {
        app: app.clone(),
        before: before.live_app(app).map(|it| Arc::clone(&it.current)),
        after: wanted.map(Arc::clone),
        step: change.step,
        starts: tally.launched,
        at_once: tally.at_once,
        ends: ended.len() as u32,
        stays: stay.len() as u32,
        secrets: before
            .live_app(app)
            .zip(wanted)
            .map_or_else(Vec::new, |(now, then)| secrets(before, &now.current, then)),
        warnings: wanted.map_or_else(Vec::new, |it| warnings(&it.spec)),
    }
}

/// The secrets of which one version has another value than the one before.
fn secrets(state: &State, now: &AppVersion, then: &AppVersion) -> Vec<(PathId, Version, Version)> {
    let paths: BTreeSet<&PathId> = then.spec.run.secrets.values().filter(|it| now.has(it)).collect();
    let changed = paths.into_iter().filter_map(|path| {
        let secret = state.secret(path)?;
        let [before, after] = [secret.at(now.run)?.0, secret.at(then.run)?.0];
        (before != after).then(|| (path.clone(), before, after))
    });
    changed.collect()
}

/// What is odd about a definition.
pub fn warnings(spec: &AppSpec) -> Vec<Warning> {
    let pod = spec.run.pod.iter().flat_map(|it| &it.containers);
    let images: BTreeSet<&String> = std::iter::once(&spec.run.image).chain(pod.map(|it| &it.image)).collect();
    let mutable = images.into_iter().filter(|it| is_mutable(it));
    let mut warnings: Vec<Warning> = mutable.map(|it| Warning::MutableImage { image: it.clone() }).collect();
    // A job has neither: it ends by itself, and there is one of it.
    if spec.policy.is_job() {
        return warnings;
    }
    if spec.policy.health_checks.is_empty() {
        warnings.push(Warning::NoHealthCheck);
    }
    if spec.instances == 1 {
        warnings.push(Warning::OneInstance);
    }
    warnings
}

/// Whether an image is named without a tag, or by the one that stands for the newest.
fn is_mutable(image: &str) -> bool {
    let name = image.rsplit('/').next().unwrap_or_default();
    !image.is_empty() && !image.contains('@') && name.split_once(':').is_none_or(|(_, tag)| tag == "latest")
}
