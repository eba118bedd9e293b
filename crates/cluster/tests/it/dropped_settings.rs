//! What the state machine records when a `/v2` write leaves settings out.

use crate::job_runs::release_commands::order;
use crate::support::{Cluster, app, id};
use cluster::state::format_version::{FORMAT_VERSION, GATEWAYS};
use cluster::*;

const WEB: &str = "/shop/web";
const ROUTE: (&str, &str) = ("EKIDEN_INGRESS_0_HOST", "shop.test");
const BACKUP: (&str, &str) = ("EKIDEN_BACKUP_SCHEDULE", "@daily");
const DELAY: (&str, &str) = ("EKIDEN_STOP_DELAY", "1");

fn web(labels: &[(&str, &str)]) -> AppSpec {
    let mut spec = app(WEB, 1);
    spec.policy.add_labels(labels.iter().copied());
    spec
}

fn cluster_at(level: u32, labels: &[(&str, &str)]) -> Cluster {
    let mut cluster = Cluster::with_nodes(1);
    cluster.submit(Command::RaiseFormatVersion { format_version: level }).unwrap();
    put(&mut cluster, labels);
    cluster
}

/// Writes the app as `/v2` does, and returns the labels that its event reports as removed.
fn put(cluster: &mut Cluster, labels: &[(&str, &str)]) -> Vec<String> {
    let applied = cluster.submit(Command::PutApps { apps: vec![(web(labels), Expect::Any)], force: true }).unwrap();
    removed(applied)
}

fn removed(applied: Applied) -> Vec<String> {
    let labels = |event| if let Event::SettingsDropped { labels, .. } = event { labels } else { Vec::new() };
    applied.events.into_iter().flat_map(labels).collect()
}

/// Returns whether the backup schedule is recorded as lost, and how many routes.
fn lost(cluster: &Cluster) -> Option<(bool, usize)> {
    cluster.state.app(&id(WEB)).unwrap().dropped.as_ref().map(|dropped| (dropped.backup, dropped.routes.len()))
}

#[test]
fn loss_is_recorded_until_the_settings_are_back() {
    let mut cluster = cluster_at(FORMAT_VERSION, &[ROUTE, BACKUP, DELAY]);
    assert_eq!(put(&mut cluster, &[ROUTE, BACKUP]), [DELAY.0]);
    assert_eq!(lost(&cluster), None, "a minor setting is not recorded");
    assert_eq!(put(&mut cluster, &[ROUTE]), [BACKUP.0]);
    assert_eq!(put(&mut cluster, &[("team", "pay")]), [ROUTE.0]);
    assert!(put(&mut cluster, &[("team", "shop")]).is_empty());
    assert_eq!(lost(&cluster), Some((true, 1)), "a later write does not hide the loss");
    put(&mut cluster, &[BACKUP]);
    assert_eq!(lost(&cluster), Some((false, 1)));
    put(&mut cluster, &[BACKUP, ROUTE]);
    assert_eq!(lost(&cluster), None);
}

#[test]
fn job_that_becomes_a_service_is_recorded() {
    for label in [("EKIDEN_JOB", "true"), ("EKIDEN_SCHEDULE", "@daily")] {
        let mut cluster = cluster_at(FORMAT_VERSION, &[label]);
        assert_eq!(put(&mut cluster, &[]), [label.0]);
        assert!(cluster.app(WEB).dropped.as_ref().is_some_and(|dropped| dropped.job));
        put(&mut cluster, &[label]);
        assert_eq!(lost(&cluster), None);
    }
}

#[test]
fn changed_values_are_not_lost() {
    let mut cluster = cluster_at(FORMAT_VERSION, &[ROUTE, BACKUP]);
    assert!(put(&mut cluster, &[(ROUTE.0, "new.test"), (BACKUP.0, "@hourly")]).is_empty());
    assert_eq!(lost(&cluster), None);
}

#[test]
fn group_write_is_recorded_too() {
    let mut cluster = cluster_at(FORMAT_VERSION, &[ROUTE]);
    let update = GroupUpdate { id: id(WEB).group(), apps: Some(vec![web(&[])]), groups: None, dependencies: None };
    assert_eq!(removed(cluster.submit(Command::PutGroup { update, absent: false, force: true }).unwrap()), [ROUTE.0]);
    assert_eq!(lost(&cluster), Some((false, 1)));
}

#[test]
fn deploy_removes_settings_on_purpose() {
    let mut cluster = cluster_at(FORMAT_VERSION, &[ROUTE, BACKUP]);
    put(&mut cluster, &[ROUTE]);
    let order = Box::new(DeployCommand { force: true, ..*order(vec![web(&[])]) });
    assert!(removed(cluster.submit(Command::Deploy { request: order }).unwrap()).is_empty());
    assert_eq!(lost(&cluster), None);
}

#[test]
fn mixed_cluster_warns_and_stores_nothing_new() {
    let mut cluster = cluster_at(GATEWAYS.since(), &[BACKUP]);
    assert_eq!(put(&mut cluster, &[]), [BACKUP.0]);
    assert_eq!(lost(&cluster), None);
}

#[test]
fn clients_cannot_drop_the_preview_record() {
    let mut cluster = cluster_at(FORMAT_VERSION, &[("EKIDEN_BLOCKED_APPS", "/db")]);
    put(&mut cluster, &[("team", "pay")]);
    let order = Box::new(DeployCommand { force: true, ..*order(vec![web(&[DELAY])]) });
    cluster.submit(Command::Deploy { request: order }).unwrap();
    let spec = &cluster.state.app(&id(WEB)).unwrap().current.spec;
    assert_eq!((gateway::blocked_apps(spec).count(), spec.policy.settings.stop_delay_s()), (1, 1));
}
