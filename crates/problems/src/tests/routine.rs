//! Planned work raises no problem, and hides none.

use super::{DB, WEB, causes};
use crate::Tracker;
use crate::testing::Scenario;
use cluster::Command;
use model::{CordonOptions, Health, NodeCondition, NodeId, SleepChange};
use std::collections::BTreeSet;

/// Lets the agents work at five seconds per step, and asserts that no problem needs attention meanwhile.
#[track_caller]
fn finish_quietly(cluster: &mut Scenario) {
    let mut tracker = Tracker::default();
    for _ in 0..30 {
        let list = cluster.track(&mut tracker);
        assert!(causes(list.whole()).is_empty(), "{:?}", list.whole().problems);
        cluster.wait_s(5);
        cluster.step();
    }
    assert_eq!(cluster.state.n_active_deployments(), 0);
}

fn drain(cluster: &mut Scenario, node: &NodeId) {
    let options = Some(CordonOptions { drains: true, ..CordonOptions::default() });
    cluster.submit(Command::Cordon { node: node.clone(), options });
}

#[test]
fn creating_updating_scaling_and_stopping_raise_nothing() {
    let mut cluster = Scenario::healthy();
    for spec in [Scenario::resident(DB), Scenario::spec(WEB, 8), Scenario::spec(WEB, 0), Scenario::spec(WEB, 5)] {
        cluster.put(spec);
        finish_quietly(&mut cluster);
    }
    for app in [WEB, DB] {
        cluster.update(app);
        finish_quietly(&mut cluster);
    }
}

#[test]
fn an_announced_restart_a_drain_and_the_shutdown_after_it_raise_nothing() {
    let mut cluster = Scenario::healthy();
    let (node, reason) = (cluster.instance(WEB).1, Some(NodeCondition::RESTARTING.to_owned()));
    cluster.submit(Command::Degrade { node: node.clone(), reason, consul_error: None, clock: None });
    finish_quietly(&mut cluster);
    drain(&mut cluster, &node);
    finish_quietly(&mut cluster);
    cluster.lose(&node);
    finish_quietly(&mut cluster);
}

#[test]
fn sleeping_and_waking_raise_nothing() {
    let mut cluster = crate::testing::scenario(crate::Kind::GatewayDown);
    cluster.seen.gateways.connected.insert(3, Vec::new());
    let spec = cluster.app(WEB).current.spec.clone();
    let apps = BTreeSet::from([spec.id.clone()]);
    cluster.run(spec, &[("EKIDEN_AUTOSCALE_MIN", "0"), ("EKIDEN_AUTOSCALE_MAX", "2"), ("EKIDEN_AUTOSCALE_RPS", "9")]);
    for change in [SleepChange::Sleep { environments: BTreeSet::new(), apps: apps.clone() }, SleepChange::Wake { apps }]
    {
        cluster.submit(Command::ChangeSleep { change });
        finish_quietly(&mut cluster);
    }
}

#[test]
fn a_drained_standby_is_excused_for_an_hour() {
    let mut cluster = Scenario::healthy();
    cluster.replicate(2, 1);
    let (standby, node) = cluster.instance(DB);
    drain(&mut cluster, &node);
    cluster.report_health(standby, Health::Unhealthy);
    finish_quietly(&mut cluster);
    cluster.wait_s(3600);
    assert_eq!(causes(cluster.list().whole()), ["no-synchronous-standby:/shop/db"]);
}

#[test]
fn a_deployment_does_not_mask_a_degraded_app() {
    let mut cluster = Scenario::healthy();
    let old = cluster.instance(WEB).0;
    let deployment = cluster.update(WEB);
    cluster.submit(Command::Pause { deployment });
    cluster.report_health(old, Health::Unhealthy);
    let list = cluster.track(&mut Tracker::default());
    assert_eq!(causes(list.whole()), ["app-degraded:/shop/web"]);
    assert_eq!(list.whole().problems[0].status, "deploying");
}

#[test]
fn a_planned_restart_that_does_not_end_becomes_a_problem() {
    let (mut cluster, mut tracker) = (Scenario::healthy(), Tracker::default());
    cluster.run(Scenario::resident(DB), &[]);
    cluster.update(DB);
    cluster.step();
    assert!(causes(cluster.track(&mut tracker).whole()).is_empty());
    cluster.wait_s(60);
    assert_eq!(causes(cluster.track(&mut tracker).whole()), ["app-down:/shop/db"]);
}

#[test]
fn a_new_instance_may_fail_its_checks_for_two_minutes_while_the_old_ones_serve() {
    let (mut cluster, mut tracker) = (crate::testing::scenario(crate::Kind::AppUpdateFailing), Tracker::default());
    for _ in 0..2 {
        assert!(causes(cluster.track(&mut tracker).whole()).is_empty());
        cluster.wait_s(60);
    }
    assert_eq!(causes(cluster.track(&mut tracker).whole()), ["app-update-failing:/shop/web"]);
}
