//! Scenarios for the problems of apps, their deployments, secrets and policies.

use super::{Recipe, Scenario};
use crate::{Kind, Observed};
use cluster::Command;
use cluster::cost::BudgetReport;
use model::price::Money;
use model::protocol::{AdoptableOrphan, Inventory, Observation, ObservedState};
use model::{Budget, CheckResult, Ciphertext, Health, Instance, Member, PathId, Readiness, RunPolicy};
use std::sync::Arc;

const WEB: &str = "/shop/web";
const SECRET: &str = "/shop/key";

pub(super) const RECIPES: &[Recipe] = &[
    (Kind::AppDegraded, |cluster| cluster.report_health(cluster.instance(WEB).0, Health::Unhealthy)),
    (Kind::AppDown, |cluster| {
        for instance in cluster.app(WEB).instances.clone() {
            cluster.report_health(instance, Health::Unhealthy);
        }
    }),
    (Kind::AppCrashLooping, |cluster| crash_repeatedly(cluster, 2)),
    (Kind::AppRestarting, |cluster| {
        crash_repeatedly(cluster, 3);
        cluster.wait_s(120);
    }),
    (Kind::AppWaiting, |cluster| {
        let mut spec = Scenario::spec("/shop/large", 1);
        spec.run.resources.memory_bytes = 64 << 30;
        cluster.put(spec);
    }),
    (Kind::AppUpdateFailing, |cluster| {
        cluster.update(WEB);
        let checks =
            vec![CheckResult { last_failure_cause: Some("returned 500".to_owned()), ..CheckResult::default() }];
        let failing =
            ObservedState::Running { ip: None, health: Health::Unhealthy, checks, readiness: Readiness::default() };
        cluster.report(cluster.instance(WEB).0, failing);
    }),
    (Kind::AppOutdated, |cluster| {
        let deployment = cluster.update(WEB);
        cluster.submit(Command::Cancel { deployment });
    }),
    (Kind::DeploymentSlow, |cluster| {
        let deployment = cluster.update(WEB);
        cluster.submit(Command::Pause { deployment });
        cluster.wait_s(1000);
    }),
    (Kind::DeploymentFailed, fail_release),
    (Kind::AppBlocked, fail_release),
    (Kind::JobFailed, fail_release),
    (Kind::SettingsDropped, |cluster| {
        cluster.run(Scenario::spec(WEB, 2), &[("EKIDEN_INGRESS_0_HOST", "shop.test")]);
        cluster.run(Scenario::spec(WEB, 2), &[]);
    }),
    (Kind::SecretOutdated, |cluster| {
        use_secret(cluster);
        set_secret(cluster, 2);
    }),
    (Kind::ClusterRestoring, restore),
    (Kind::SecretChanged, restore_older_secret),
    (Kind::IsolationBypassed, |cluster| set_policy(cluster, RunPolicy { isolated: true, ..RunPolicy::default() })),
    (Kind::BudgetSpent, |cluster| spend(cluster, 85, 95)),
    (Kind::BudgetForecast, |cluster| spend(cluster, 50, 150)),
];

fn path(text: &str) -> PathId {
    PathId::parse(text).expect("a valid path")
}

fn crash_repeatedly(cluster: &mut Scenario, times: u32) {
    for _ in 0..times {
        cluster.crash(WEB);
        cluster.wait_s(3);
        cluster.settle();
    }
}

fn fail_release(cluster: &mut Scenario) {
    cluster.run(Scenario::spec("/shop/api", 1), &[("EKIDEN_RELEASE_COMMAND", "./migrate")]);
    cluster.crash("/shop/api-release");
    cluster.settle();
}

fn set_secret(cluster: &mut Scenario, value: u8) {
    let sealed = Ciphertext::new(vec![value]);
    cluster.submit(Command::SetSecret { path: path(SECRET), sealed, restart: false, force: false });
}

fn use_secret(cluster: &mut Scenario) {
    set_secret(cluster, 1);
    let mut spec = Scenario::spec(WEB, 2);
    spec.run.secrets.insert("key".to_owned(), path(SECRET));
    spec.run.secret_env.insert("KEY".to_owned(), "key".to_owned());
    cluster.run(spec, &[]);
}

fn restore(cluster: &mut Scenario) {
    cluster.state = cluster.state.clone().restored(1_000_000, Member::default());
}

/// Restores a backup from before a secret changed, and lets the agents report the instances that have its new value.
fn restore_older_secret(cluster: &mut Scenario) {
    use_secret(cluster);
    let backup = cluster.state.clone();
    set_secret(cluster, 2);
    cluster.update(WEB);
    cluster.settle();
    let later = std::mem::replace(&mut cluster.state, backup);
    restore(cluster);
    let survivor = |running: &Arc<Instance>| {
        let (assignment, instance) = (later.assignment(running), running.id);
        let (checks_version, readiness) = (assignment.policy, Readiness::default());
        let seen = ObservedState::Running { ip: None, health: Health::Healthy, checks: Vec::new(), readiness };
        let seen = Observation { instance, checks_version, trial: None, seen, evidence: None, volume_missing: false };
        AdoptableOrphan { assignment, seen }
    };
    for node in later.nodes() {
        let (containers, survivors) =
            (node.instances.iter().copied().collect(), later.instances_on(node).map(survivor).collect());
        let inventory = Some(Box::new(Inventory { containers, survivors, ..Inventory::default() }));
        cluster.submit(Command::ReportInventory { node: node.id().clone(), unassigned: Vec::new(), inventory });
    }
    cluster.wait_s(60);
}

fn set_policy(cluster: &mut Scenario, policy: RunPolicy) {
    cluster.submit(Command::SetRunPolicy { path: path("/shop"), policy: Some(Box::new(policy)) });
}

fn spend(cluster: &mut Scenario, spent_percent: u64, forecast_percent: u64) {
    let monthly: Money = "100".parse().expect("a valid amount");
    let budget = Budget { monthly, enforce: false };
    set_policy(cluster, RunPolicy { budget: Some(budget), ..RunPolicy::default() });
    let [spent, forecast] = [spent_percent, forecast_percent].map(|percent| Money(monthly.0 / 100 * percent));
    let report = BudgetReport { path: path("/shop"), budget, spent, forecast };
    cluster.seen.budgets = Some(Observed::new(cluster.now, vec![report]));
}
