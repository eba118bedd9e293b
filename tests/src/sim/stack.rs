//! The workload of a web app with a release command, a worker, jobs, a database and a preview.
//!
//! It runs under the same faults as the general workload, with the checkers for migrations, jobs and previews.

use super::rng::Rng;
use cluster::copies::{CopyOptions, ReleaseMode, copies};
use cluster::state::format_version::PREVIEW_JOBS;
use cluster::{
    AppId, AppSpec, Ciphertext, Command, DeployCommand, DeploymentOptions, EnvironmentOptions, Expect, Network, PathId,
    Scaling, State, testing,
};
use std::collections::BTreeMap;
use std::ops::Range;

/// The seeds that run this workload.
pub const SEEDS: Range<u64> = 500_000..600_000;

/// The app with the release command.
pub const WEB: &str = "/shop/web";

/// The job that runs on a schedule.
pub const YEARLY: &str = "/shop/yearly";

/// The preview that never gets permission to change its base's data.
pub const RESTRICTED: &str = "/previews/pr-2";

const BASE: &str = "/shop";
const PREVIEW: &str = "/previews/pr-1";
const SECRET: &str = "/shop/key";

/// Returns a user's next command.
pub fn command(state: &State, rng: &mut Rng) -> Command {
    let force = rng.chance(400);
    let apps: Vec<_> = state.apps().filter(|it| !it.removing).collect();
    let set_secret =
        |restart| Command::SetSecret { path: path(SECRET), sealed: Ciphertext::new(vec![1]), restart, force };
    if state.secret(&path(SECRET)).is_none() {
        return set_secret(false);
    }
    if apps.is_empty() {
        return Command::Deploy { request: order(project(rng), force) };
    }
    let app = *rng.pick(&apps);
    let (id, deployment) = (app.id.clone(), app.deployment);
    match (rng.below(16), deployment) {
        (0, _) => Command::PutApps { apps: vec![(project(rng).remove(0), Expect::Any)], force },
        (1, _) => Command::Deploy { request: order(vec![app.current.spec.clone()], force) },
        (2 | 3, _) => {
            let instances = rng.below(if app.is_job() { 2 } else { 4 }) as u32;
            Command::ScaleApps { apps: vec![Scaling { app: id, instances, expect: Expect::Any }], force }
        }
        (4, _) => Command::RestartApp { app: id, force },
        (5, _) => {
            let version = *rng.pick(&app.versions.keys().copied().collect::<Vec<_>>());
            Command::RestoreApp { app: id, version, pin: None, force }
        }
        (6, _) => Command::RestoreApps { apps: state.group_rollback(&path(BASE), None).restored, pin: None, force },
        (7, _) => {
            Command::Kill { instances: app.instances.iter().copied().collect(), scale: false, force, wipe: false }
        }
        (8, _) => set_secret(true),
        (9, _) => preview(state, rng, force),
        (13 | 14, _) if state.supports(PREVIEW_JOBS) => restricted_preview(state, rng, force),
        (10, _) if rng.chance(300) => Command::RemoveApp { app: id, force },
        (11, Some(deployment)) => Command::Cancel { deployment },
        (12, Some(deployment)) => Command::RollBack { deployment },
        _ => Command::Deploy { request: order(project(rng), force) },
    }
}

/// Returns the project with a new image, the web app first. Its release command fails half of the time.
fn project(rng: &mut Rng) -> Vec<AppSpec> {
    let build = rng.below(1_000_000);
    let image = format!("web:{build}");
    // Half of the builds give the worker an image of its own.
    let worker_image = if build.is_multiple_of(2) { image.clone() } else { format!("{image}-worker") };
    let app = |id: &str, image: &str, label: Option<(&str, &str)>| {
        let mut spec = testing::app(id, 0);
        image.clone_into(&mut spec.run.image);
        spec.run.network = Network::Container { name: "shop".to_owned(), labels: BTreeMap::new() };
        spec.run.secrets = [("key".to_owned(), path(SECRET))].into();
        spec.run.env = [("DATABASE_URL".to_owned(), "postgres://db/shop".to_owned())].into();
        if image.starts_with(&format!("web:{build}")) {
            spec.policy.add_labels([("EKIDEN_BUILD_SOURCE", WEB.to_owned())]);
        }
        spec.policy.add_labels(label.map(|(name, value)| (name.to_owned(), value.to_owned())));
        if !spec.policy.is_job() {
            spec.run.parameters = vec![("hostname".to_owned(), id.rsplit('/').next().unwrap_or_default().to_owned())];
        }
        spec
    };
    // The simulated Docker daemon treats a command as the name of an image.
    let release = if rng.chance(500) { "job:1" } else { "crash:1" };
    vec![
        app(WEB, &image, Some(("EKIDEN_RELEASE_COMMAND", release))),
        app("/shop/worker", &worker_image, None),
        app("/shop/db", "web:db", None),
        app("/shop/seed", "job:1", Some(("EKIDEN_JOB", "true"))),
        app(YEARLY, "job:1", Some(("EKIDEN_SCHEDULE", "@yearly"))),
    ]
}

fn preview(state: &State, rng: &mut Rng, force: bool) -> Command {
    let name = AppId::parse(rng.pick::<&str>(&["web", "db"])).expect("a valid id");
    let requests = [(name, CopyOptions::default())].into();
    let apps = copies(state, &path(BASE), &path(PREVIEW), &requests, false, ReleaseMode::AllowBase).unwrap_or_default();
    let allows_base_migration = (state.supports(PREVIEW_JOBS)).then_some(true);
    let options = EnvironmentOptions { base: Some(path(BASE)), allows_base_migration, ..EnvironmentOptions::default() };
    Command::PutEnvironment { path: path(PREVIEW), options, request: order(apps, force) }
}

/// Adds an app to [`RESTRICTED`] without the checks of the API, or guards a route of the base.
fn restricted_preview(state: &State, rng: &mut Rng, force: bool) -> Command {
    let wiki = |group: &str, host: &str| {
        let mut spec = AppSpec { instances: 0, ..testing::app(&format!("{group}/wiki"), 1) };
        spec.policy.add_labels([("EKIDEN_INGRESS_0_HOST", host)]);
        spec
    };
    let exists = state.environment(&path(RESTRICTED)).is_some();
    if exists && rng.chance(300) {
        let mut guarded = wiki(BASE, "wiki.example");
        guarded.policy.add_labels([("EKIDEN_INGRESS_0_ALLOW", "10.0.0.0/8")]);
        return Command::Deploy { request: order(vec![guarded], force) };
    }
    let name = AppId::parse(rng.pick::<&str>(&["web", "seed", "yearly", "worker", "db"])).expect("a valid id");
    let requests = [(name, CopyOptions::default())].into();
    let mut apps =
        copies(state, &path(BASE), &path(RESTRICTED), &requests, false, ReleaseMode::AllowBase).unwrap_or_default();
    apps.push(wiki(RESTRICTED, "wiki.pr.example"));
    if exists && rng.chance(500) {
        return Command::Deploy { request: order(apps, force) };
    }
    let options = EnvironmentOptions { base: Some(path(BASE)), ..EnvironmentOptions::default() };
    Command::PutEnvironment { path: path(RESTRICTED), options, request: order(apps, force) }
}

fn order(apps: Vec<AppSpec>, force: bool) -> Box<DeployCommand> {
    let apps = apps.into_iter().map(|it| (it, Expect::Any)).collect();
    Box::new(DeployCommand { apps, force, once: None, options: DeploymentOptions::default(), passwords: Vec::new() })
}

fn path(text: &str) -> PathId {
    PathId::parse(text).expect("a valid path")
}
