//! Renders summaries and statuses of apps and pods.

use super::diagnosis::diagnosis;
use super::task_id;
use cluster::scheduling::rollout;
use cluster::scheduling::status::{self, Status};
use cluster::{App, AppId, ClusterTime, Failure, ImportOutcome, Policy, Run, RunCause, RunSpec, State, Tally};
use model::settings::Dropped;
use std::collections::{BTreeMap, BTreeSet};
use wire::v2::Number;
use wire::{time, v3};

/// Lists omit labels whose key and value exceed this size, because some hold whole configurations.
const LABEL_BYTES_MAX: usize = 200;

/// Maximum number of labels per app in a list.
const LABELS_MAX: usize = 32;

/// Failure messages are truncated to this length. The explain endpoints have the full text.
const MESSAGE_BYTES_MAX: usize = 200;

/// How long after its start a failed import is reported. The app has returned to its previous data, so nothing else
/// would end the report.
const IMPORT_ERROR_MS: u64 = 24 * 60 * 60 * 1000;

/// Renders a summary. `in_list` shortens it.
pub fn summary(state: &State, it: &App, now: ClusterTime, in_list: bool) -> v3::AppSummary {
    let (version, run) = (&it.current, &it.current.spec.run);
    let resources = run.resources;
    v3::AppSummary {
        id: it.id.to_string(),
        kind: if run.pod.is_some() { "pod" } else { "app" }.to_owned(),
        how: app_status(&status::of(state, it, now)),
        instances: instances(state, it, now),
        cpus: Number(resources.cpu_milli as f64 / 1000.0),
        mem: Number(resources.memory_bytes as f64 / 1_048_576.0),
        version: time::print(version.version),
        configured_at: time::print(version.configured),
        outdated_versions: if in_list { Vec::new() } else { outdated_versions(state, it) },
        image: image(run).map(str::to_owned),
        running_images: running_images(state, it),
        digest: image(run).and_then(|it| run.digests.get(it)).cloned(),
        deployment: it.deployment.map(|it| it.to_string()),
        blocked_by: it.awaited_jobs().into_iter().flatten().map(ToString::to_string).collect(),
        fallback_version: it.gate.fallback.filter(|_| it.is_blocked()).map(time::print),
        environment: it.origins.values().rev().map(|it| &it.provenance.environment).find(|it| !it.is_empty()).cloned(),
        release: release(it),
        last_failure: it.last_failure.as_ref().map(|failure| short_failure(&it.id, failure)),
        diagnosis: diagnosis(state, it, now),
        import_error: import_error(state, it, now).map(shorten),
        job: it.is_job().then(|| job(state, it, now, in_list)),
        dropped_settings: it
            .dropped
            .as_deref()
            .filter(|dropped| dropped.is_recent(state.clock(now)))
            .map(dropped_settings),
        operations: state
            .operations_of(&it.id)
            .filter(|operation| operation.app() == Some(&it.id) && operation.deployment().is_none())
            .map(|operation| crate::operation::operation(state, operation, now))
            .collect(),
        labels: labels(&version.spec.policy, in_list),
    }
}

/// Renders an app's status.
pub fn app_status(it: &Status) -> v3::AppStatus {
    v3::AppStatus {
        status: it.word.name().to_owned(),
        reason: Some(it.reason.clone()).filter(|it| !it.is_empty()),
        since: time::print(it.since),
        next_retry_at: it.next_retry.map(time::print),
        restarts: it.restarts,
        waits: it.word.is_queued(),
    }
}

/// The last release with the app's current definition. Undoing a later edit makes the app run that release again.
fn release(app: &App) -> Option<String> {
    let mut released = app.origins.iter().rev().filter(|(_, it)| !it.provenance.release.is_empty());
    let same = released.find(|it| app.versions.get(it.0).is_some_and(|it| it.has_definition_of(&app.current)));
    same.map(|(_, it)| it.provenance.release.clone())
}

/// The launch versions of the instances, and of the last failed one, that a deployment would replace.
fn outdated_versions(state: &State, app: &App) -> Vec<String> {
    let current = app.current.run;
    let instances = state.instances_of(app).filter(|it| it.run != current).map(|it| it.version);
    let failed = app.last_failure.as_ref().map(|it| it.version);
    let failed = failed.filter(|version| app.versions.get(version).map_or(*version < current, |it| it.run != current));
    instances.chain(failed).collect::<BTreeSet<_>>().into_iter().map(time::print).collect()
}

/// The images of the running instances, or none if they all run the desired image.
fn running_images(state: &State, app: &App) -> Vec<String> {
    // The tally counts earlier versions as new for a job, and while an app is held at an earlier version.
    if state.tally(app).old.running == 0 && !is_held_back(app) && !app.is_job() {
        return Vec::new();
    }
    let running = state.instances_of(app).filter(|it| it.is_running());
    let images: BTreeSet<String> = running.filter_map(|it| image(&state.spec_of(it)?.run).map(str::to_owned)).collect();
    if images.iter().all(|it| Some(it.as_str()) == image(&app.current.spec.run)) {
        return Vec::new();
    }
    images.into_iter().collect()
}

/// Whether an app stays on an earlier definition, because it waits for its turn or its release command has not succeeded.
fn is_held_back(app: &App) -> bool {
    app.target_version().is_some_and(|it| it.run != app.current.run)
}

fn instances(state: &State, it: &App, now: ClusterTime) -> v3::AppInstances {
    let Tally { new, old, .. } = state.tally(it);
    // While an app is held at an earlier version, the tally counts the instances of that version as new.
    let held_back = if is_held_back(it) && !it.is_job() { new.running } else { 0 };
    v3::AppInstances {
        outdated: old.running + held_back,
        wanted: if it.is_asleep() { 0 } else { it.instance_count() },
        missing: rollout::missing(state, it, now),
        staged: new.staged + old.staged,
        running: new.running + old.running,
        healthy: new.serving + old.serving,
        unhealthy: new.unhealthy + old.unhealthy,
        lost: new.lost + old.lost,
        failing_new_checks: state.n_failing_new_checks(it),
        checked: it.has_checks(),
    }
}

fn job(state: &State, it: &App, now: ClusterTime, in_list: bool) -> v3::Job {
    let settings = &it.current.spec.policy.settings;
    let runs = it.runs.as_deref();
    let mut past: Vec<_> = match runs {
        Some(runs) if in_list => runs.last().into_iter().collect(),
        Some(runs) => runs.past.iter().collect(),
        None => Vec::new(),
    };
    // A skipped run is recorded before the run in progress ends, so sort by number.
    past.sort_by_key(|it| std::cmp::Reverse(it.number));
    v3::Job {
        schedule: settings.job_schedule.text().map(str::to_owned),
        time_zone: settings.job_zone.text().map(str::to_owned),
        next_run_at: it.next_run(state.clock(now)).map(time::print),
        run: it.run().map(|run| job_run(&it.id, run)),
        runs: past.into_iter().map(|run| job_run(&it.id, run)).collect(),
    }
}

fn job_run(app: &AppId, it: &Run) -> v3::JobRun {
    let (deployment, scheduled_for) = match it.cause {
        RunCause::Deployed(it) => (Some(it.to_string()), None),
        RunCause::Scheduled(at) => (None, Some(time::print(at))),
    };
    let end = it.end.as_ref();
    v3::JobRun {
        number: it.number,
        deployment,
        scheduled_for,
        version: time::print(it.version),
        started_at: time::print(it.at),
        ended_at: end.map(|it| time::print(it.at)),
        result: end.map(|it| it.outcome.name().to_owned()),
        failures: it.failures,
        task: it.instance.map(|it| task_id(app, it)),
        exit_code: end.and_then(|it| it.exit_code),
        message: end.map(model::RunEnd::message).filter(|it| !it.is_empty()),
    }
}

/// Returns the image of an app or of a pod's first container, if any.
pub fn image(run: &RunSpec) -> Option<&str> {
    let first = run.pod.as_ref().and_then(|it| it.containers.first()).map(|it| it.image.as_str());
    Some(first.unwrap_or(&run.image)).filter(|it| !it.is_empty())
}

/// Returns why the app's last import failed, if that is recent.
pub(super) fn import_error<'a>(state: &State, app: &'a App, now: ClusterTime) -> Option<&'a str> {
    let import = app.import.as_ref()?;
    let Some(ImportOutcome::Failed(error)) = &import.outcome else { return None };
    let is_recent = state.clock(now).since_ms(import.started) < IMPORT_ERROR_MS;
    (is_recent && import.started >= app.current.configured).then_some(error)
}

fn shorten(message: &str) -> String {
    let end = message.floor_char_boundary(MESSAGE_BYTES_MAX);
    if end < message.len() { format!("{}…", &message[..end]) } else { message.to_owned() }
}

fn short_failure(app: &AppId, it: &Failure) -> v3::FailureSummary {
    v3::FailureSummary {
        at: time::print(it.at),
        task: task_id(app, it.instance),
        node: it.node.to_string(),
        version: time::print(it.version),
        message: shorten(&it.message()),
    }
}

fn labels(policy: &Policy, in_list: bool) -> BTreeMap<String, String> {
    let labels = policy.marathon_labels();
    if !in_list {
        return labels;
    }
    labels.into_iter().filter(|(name, value)| name.len() + value.len() <= LABEL_BYTES_MAX).take(LABELS_MAX).collect()
}

fn dropped_settings(dropped: &Dropped) -> v3::DroppedSettings {
    let mut unprotected: Vec<String> = dropped.protections.iter().map(|(route, _)| route.clone()).collect();
    unprotected.dedup();
    v3::DroppedSettings {
        at: time::print(dropped.at),
        last_version_with: time::print(dropped.last_with),
        backup: dropped.backup,
        job: dropped.job,
        routes: dropped.routes.iter().cloned().collect(),
        unprotected_routes: unprotected,
    }
}
