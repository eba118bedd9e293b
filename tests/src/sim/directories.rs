//! The workload of one directory that is applied for two environments, with renamed apps and mistaken options.

use super::rng::Rng;
use cluster::state::format_version::FORMAT_VERSION;
use cluster::{
    AppSpec, ApplyCommand, Ciphertext, Command, DeployCommand, DeploymentOptions, DesiredSecret, Directory, Expect,
    PathId, State, testing,
};
use std::ops::Range;

/// The seeds that run this workload.
pub const SEEDS: Range<u64> = 700_000..800_000;

/// The environments, each with a project of the same name.
pub const ENVIRONMENTS: [&str; 2] = ["production", "staging"];

/// Returns a user's next command.
pub fn command(state: &State, rng: &mut Rng) -> Command {
    // Earlier format versions lack the rules that the checkers expect, so change nothing until then.
    if state.format_version() < FORMAT_VERSION {
        return Command::ResetBackoff { app: testing::app("/none", 0).id };
    }
    let force = rng.chance(300);
    let apps: Vec<_> = state.apps().filter(|app| !app.removing).collect();
    let app = (!apps.is_empty()).then(|| *rng.pick(&apps));
    match (rng.below(10), app, app.and_then(|app| app.deployment)) {
        (0, Some(app), _) => Command::RestartApp { app: app.id.clone(), force },
        (1, _, Some(deployment)) => Command::Cancel { deployment },
        (2, _, Some(deployment)) => Command::RollBack { deployment },
        _ => Command::Apply { request: Box::new(apply(state, rng, force)) },
    }
}

/// Applies one app with a random name, and prunes the others. Sometimes the environment does not match the project.
fn apply(state: &State, rng: &mut Rng, force: bool) -> ApplyCommand {
    let project = *rng.pick(&ENVIRONMENTS);
    let path = PathId::parse(&format!("/{project}/key")).expect("a valid path");
    let before = state.secret(&path).map(|secret| secret.newest());
    let is_mistaken = before.is_some() && rng.chance(200);
    let environment = if is_mistaken { *rng.pick(&["", "production", "staging"]) } else { project };
    let sealed = (before.is_none() || is_mistaken || rng.chance(200)).then(|| Ciphertext::new(vec![1]));
    let apps = vec![(web(project, &path, rng), Expect::Any)];
    let mut order = ApplyCommand {
        directory: Directory { name: "shop".to_owned(), environment: environment.to_owned() },
        deploy: DeployCommand { apps, force, once: None, options: DeploymentOptions::default(), passwords: Vec::new() },
        secrets: vec![DesiredSecret { path, before, sealed }],
        policies: Vec::new(),
        files: Vec::new(),
        prune: Vec::new(),
        forget: Vec::new(),
        adopt: rng.chance(100),
        destroy_data: false,
        override_environments: Vec::new(),
    };
    let prunable = state.dropped_objects(&order).into_iter().filter(|dropped| dropped.kept.is_none());
    order.prune = prunable.map(|dropped| dropped.object).collect();
    order
}

fn web(project: &str, secret: &PathId, rng: &mut Rng) -> AppSpec {
    let mut spec = testing::app(&format!("/{project}/web-{}", rng.below(3)), 1);
    (if rng.chance(300) { "missing:1" } else { "web:1" }).clone_into(&mut spec.run.image);
    spec.run.secrets = [("key".to_owned(), secret.clone())].into();
    spec.policy.add_labels([("EKIDEN_INGRESS_0_HOST", format!("{project}.test"))]);
    spec
}
