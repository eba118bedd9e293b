//! Secrets: which values apps get, and when they can change.

use crate::support::{Cluster, app, id, image};
use cluster::*;
use model::protocol::Assignment;

fn path(text: &str) -> PathId {
    PathId::parse(text).unwrap()
}

fn sealed(text: &str) -> Ciphertext {
    Ciphertext::new(text.as_bytes().to_vec())
}

fn set(secret: &str, value: &str) -> Command {
    Command::SetSecret { path: path(secret), sealed: sealed(value), restart: false, force: false }
}

/// Adds a secret named `db` to an app.
fn with_secret(mut spec: AppSpec, secret: &str) -> AppSpec {
    spec.run.secrets = [("db".to_owned(), path(secret))].into();
    spec.run.secret_env = [("PASSWORD".to_owned(), "db".to_owned())].into();
    spec
}

/// Returns the values that an app's desired instances would start with.
fn values(cluster: &Cluster, app: &str) -> Vec<String> {
    let order = |it: &InstanceId| {
        let order = cluster.state.assignment(cluster.state.instance(*it).unwrap());
        Assignment { started: false, ..order }
    };
    let value = |order: Assignment| {
        let due: Vec<_> = cluster.state.secrets_to_deliver(&order).map(|it| it.sealed.cloned()).collect();
        String::from_utf8(due[0].as_ref().unwrap().as_bytes().to_vec()).unwrap()
    };
    cluster.wanted(app).iter().map(order).map(value).collect()
}

#[test]
fn app_keeps_deployed_value_until_restarted() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.submit(set("/pay/db", "one")).unwrap();
    cluster.put(with_secret(app("/pay/api", 2), "/pay/db")).unwrap();
    cluster.settle();
    let first = cluster.wanted("/pay/api");
    assert_eq!(values(&cluster, "/pay/api"), ["one", "one"]);

    cluster.submit(set("/pay/db", "two")).unwrap();
    cluster.crash(first[0]);
    cluster.wait(10_000);
    cluster.settle();
    assert_eq!(values(&cluster, "/pay/api"), ["one", "one"], "all instances of a version are alike");
    assert!(!cluster.is_deploying() && cluster.wanted("/pay/api").contains(&first[1]));
    let user = cluster.app("/pay/api").clone();
    assert!(cluster.state.outdated(&user, &path("/pay/db")).is_some());

    let restart = Command::SetSecret { path: path("/pay/db"), sealed: sealed("three"), restart: true, force: false };
    let applied = cluster.submit(restart).unwrap();
    assert!(applied.deployment.is_some());
    cluster.settle();
    assert_eq!(values(&cluster, "/pay/api"), ["three", "three"]);
    assert!(cluster.wanted("/pay/api").iter().all(|it| !first.contains(it)));
    assert_eq!(cluster.state.outdated(cluster.app("/pay/api"), &path("/pay/db")), None);
}

#[test]
fn rollback_restores_previous_value() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.submit(set("/pay/db", "good")).unwrap();
    cluster.put(with_secret(app("/pay/api", 1), "/pay/db")).unwrap();
    cluster.settle();
    let restart = Command::SetSecret { path: path("/pay/db"), sealed: sealed("bad"), restart: true, force: false };
    let deployment = cluster.submit(restart).unwrap().deployment.unwrap();
    cluster.submit(Command::RollBack { deployment }).unwrap();
    cluster.settle();
    assert_eq!(values(&cluster, "/pay/api"), ["good"]);
}

#[test]
fn prunes_old_values_unless_in_use() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.submit(set("/pay/db", "first")).unwrap();
    cluster.put(with_secret(app("/pay/api", 1), "/pay/db")).unwrap();
    cluster.settle();
    for n in 0..2 * SECRET_VERSIONS_KEPT {
        cluster.submit(set("/pay/db", &n.to_string())).unwrap();
    }
    assert_eq!(values(&cluster, "/pay/api"), ["first"]);
    let n_kept = |cluster: &Cluster| cluster.state.secret(&path("/pay/db")).unwrap().values.len();
    assert_eq!(n_kept(&cluster), SECRET_VERSIONS_KEPT + 1);
    cluster.submit(Command::RestartApp { app: id("/pay/api"), force: false }).unwrap();
    cluster.settle();
    cluster.submit(set("/pay/db", "last")).unwrap();
    assert_eq!(n_kept(&cluster), SECRET_VERSIONS_KEPT);
}

#[test]
fn rejects_missing_or_out_of_scope_secret_and_removal_while_in_use() {
    let mut cluster = Cluster::with_nodes(1);
    let missing = |app: &str, secret: &str| Rejected::SecretMissing { app: id(app), path: path(secret) };
    assert_eq!(cluster.put(with_secret(app("/pay/api", 1), "/pay/db")).unwrap_err(), missing("/pay/api", "/pay/db"));
    cluster.submit(set("/pay/db", "x")).unwrap();
    let out_of_scope = Rejected::SecretOutOfScope { app: id("/web"), path: path("/pay/db") };
    assert_eq!(cluster.put(with_secret(app("/web", 1), "/pay/db")).unwrap_err(), out_of_scope);
    cluster.put(with_secret(app("/pay/api", 1), "/pay/db")).unwrap();
    cluster.settle();

    let remove = || Command::RemoveSecret { path: path("/pay/db") };
    let used = Rejected::SecretUsed { app: id("/pay/api"), path: path("/pay/db") };
    assert_eq!(cluster.submit(remove()).unwrap_err(), used);
    // A version that a deployment may roll back to counts as a user.
    cluster.put(image(app("/pay/api", 1), "web:2")).unwrap();
    assert_eq!(cluster.submit(remove()).unwrap_err(), used);
    cluster.settle();
    cluster.submit(remove()).unwrap();
    assert_eq!(cluster.submit(remove()).unwrap_err(), Rejected::NoSecret { path: path("/pay/db") });
}

#[test]
fn rejected_secret_change_has_no_effect() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.submit(set("/pay/db", "one")).unwrap();
    cluster.put(with_secret(app("/pay/api", 2), "/pay/db")).unwrap();
    // Its first deployment is in progress.
    let before = cluster.state.clone();
    let restart = |force| Command::SetSecret { path: path("/pay/db"), sealed: sealed("two"), restart: true, force };
    assert!(matches!(cluster.submit(restart(false)).unwrap_err(), Rejected::Locked { .. }));
    assert_eq!(cluster.state.secret(&path("/pay/db")), before.secret(&path("/pay/db")));
    assert_eq!(cluster.app("/pay/api"), before.app(&id("/pay/api")).unwrap().as_ref());
    cluster.submit(restart(true)).unwrap();
    let long = Ciphertext::new(vec![0; CIPHERTEXT_BYTES_MAX]);
    let long = Command::SetSecret { path: path("/pay/db"), sealed: long, restart: false, force: false };
    assert_eq!(cluster.submit(long).unwrap_err(), Rejected::TooManySecrets);
}

#[test]
fn no_secrets_for_started_or_stopping_instances() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.submit(set("/db", "x")).unwrap();
    cluster.put(with_secret(app("/pay/api", 1), "/db")).unwrap();
    cluster.settle();
    let instance = cluster.wanted("/pay/api")[0];
    let order = cluster.state.assignment(cluster.state.instance(instance).unwrap());
    assert_eq!(cluster.state.secrets_to_deliver(&order).count(), 0, "it runs");
    assert_eq!(cluster.state.secrets_to_deliver(&Assignment { started: false, ..order.clone() }).count(), 1);
    assert_eq!(cluster.state.secrets_to_deliver(&Assignment { started: false, stop: true, ..order }).count(), 0);
}

#[test]
fn scoped_view_has_the_secrets_its_apps_may_use() {
    let mut cluster = Cluster::with_nodes(1);
    for it in ["/all", "/pay/db", "/pay/eu/db", "/payroll/db"] {
        cluster.submit(set(it, "x")).unwrap();
    }
    let seen = |scope: &str| {
        let part = cluster.state.within(&path(scope));
        part.secrets().map(|it| it.path.to_string()).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(seen("/pay"), "/all /pay/db /pay/eu/db");
    assert_eq!(seen("/pay/api"), "/all /pay/db");
    assert_eq!(seen("/payroll"), "/all /payroll/db");
}

#[test]
fn registry_credentials_are_nearest_and_newest() {
    let mut cluster = Cluster::with_nodes(2);
    let shown = |cluster: &Cluster, spec: &AppSpec| {
        let due = cluster.state.registry_login(spec)?;
        Some(String::from_utf8(due.sealed?.as_bytes().to_vec()).unwrap())
    };
    let api = app("/pay/api", 1);
    assert_eq!(shown(&cluster, &api), None);
    cluster.submit(set("/docker-config", "all")).unwrap();
    cluster.submit(set("/payroll/docker-config", "others")).unwrap();
    assert_eq!(shown(&cluster, &api).as_deref(), Some("all"));
    cluster.submit(set("/pay/docker-config", "pay")).unwrap();
    cluster.put(api.clone()).unwrap();
    cluster.submit(set("/pay/docker-config", "newer")).unwrap();
    assert_eq!(shown(&cluster, &api).as_deref(), Some("newer"), "the registry accepts only the newest");
    let instance = cluster.state.instance(cluster.wanted("/pay/api")[0]).unwrap();
    let order = Assignment { started: false, ..cluster.state.assignment(instance) };
    let due: Vec<&str> = cluster.state.secrets_to_deliver(&order).map(|it| it.name).collect();
    assert_eq!(due, [model::LOGIN_NAME], "it comes with the assignment");

    let mut other = with_secret(api, "/docker-config");
    other.run.pull_secret = Some("db".to_owned());
    assert_eq!(shown(&cluster, &other).as_deref(), Some("all"), "the secret that the app names takes precedence");
}
