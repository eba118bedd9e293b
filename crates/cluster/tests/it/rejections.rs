//! A rejected or repeated command changes only the index and the time. [`Cluster::apply`] asserts that in every test.

use crate::job_runs::release_commands::{cluster, order};
use crate::support::{Cluster, app, id};
use cluster::state::format_version::FORMAT_VERSION;
use cluster::testing::histories::{self, SeededRng};
use cluster::*;

fn path(text: &str) -> PathId {
    PathId::parse(text).unwrap()
}

/// Returns a request that stores a generated password before it checks its app.
fn request_with_password(spec: AppSpec, password: &str) -> DeployCommand {
    DeployCommand { passwords: vec![(path(password), Ciphertext::new(vec![1]))], ..*order(vec![spec]) }
}

#[test]
fn commands_that_fail_halfway_are_undone() {
    let mut broken = app("/shop/web", 1);
    broken.run.secrets.insert("key".to_owned(), path("/shop/missing"));
    let deploy = request_with_password(broken, "/shop/password");
    let apply = ApplyCommand {
        directory: Directory::default(),
        deploy: deploy.clone(),
        secrets: vec![DesiredSecret { path: path("/shop/key"), before: None, sealed: Some(Ciphertext::new(vec![2])) }],
        policies: vec![DesiredPolicy { path: path("/shop"), before: None, rules: RunPolicy::default() }],
        files: Vec::new(),
        prune: Vec::new(),
        forget: Vec::new(),
        adopt: false,
        destroy_data: false,
        override_environments: Vec::new(),
    };
    let options = EnvironmentOptions::default();
    let commands = [
        Command::Apply { request: Box::new(apply) },
        Command::PutEnvironment { path: path("/shop"), options, request: Box::new(deploy.clone()) },
        Command::Deploy { request: Box::new(deploy) },
    ];
    for format_version in [11, FORMAT_VERSION] {
        for command in &commands {
            let mut cluster = Cluster::with_nodes(1);
            cluster.apply(Command::RaiseFormatVersion { format_version }).unwrap();
            let message = cluster.apply(command.clone()).unwrap_err().to_string();
            assert!(message.contains("/shop/missing"), "it was rejected before it changed anything: {message}");
            assert_eq!(cluster.state.secrets().count(), 0);
        }
    }
}

#[test]
fn repeated_request_stores_no_password() {
    let mut cluster = cluster();
    let once = Some(IdempotencyKey { key: Hash128(1, 2), body: Hash128(3, 4) });
    for (password, is_repeat) in [("/first", false), ("/second", true)] {
        let request = DeployCommand { once, ..request_with_password(app("/web", 1), password) };
        let applied = cluster.apply(Command::Deploy { request: Box::new(request) }).unwrap();
        assert_eq!((applied.repeated, applied.events.is_empty()), (is_repeat, is_repeat));
        assert_eq!(cluster.state.secret(&path(password)).is_none(), is_repeat);
    }
    assert!(cluster.state.app(&id("/web")).is_some());
}

#[test]
fn random_rejected_commands_change_nothing() {
    let mut n_rejected = 0;
    for seed in 0..8 {
        let (mut cluster, mut rng) = (cluster(), SeededRng(seed));
        for _ in 0..200 {
            let command = histories::next(&cluster.state, &mut rng);
            n_rejected += usize::from(cluster.submit(command).is_err());
        }
    }
    assert!(n_rejected > 100, "only {n_rejected} commands were rejected");
}
