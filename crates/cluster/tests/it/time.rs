//! Timers are unaffected by wall-clock jumps.

use crate::support::{Cluster, app, node};
use cluster::*;

const HOUR: i64 = 3_600_000;

/// An hour, a day and two years, in both directions.
const JUMPS: [i64; 6] = [HOUR, -HOUR, 24 * HOUR, -24 * HOUR, 2 * 365 * 24 * HOUR, -2 * 365 * 24 * HOUR];

/// Returns a cluster whose wall clock is in 2026.
fn cluster() -> Cluster {
    let mut cluster = Cluster::with_nodes(2);
    cluster.skew_ms = 56 * 365 * 24 * HOUR;
    cluster
}

/// Writes an entry while the wall clock is off by `by_ms`.
fn with_wrong_clock(cluster: &mut Cluster, by_ms: i64) {
    cluster.skew_ms += by_ms;
    let _ = cluster.submit(Command::Register { node: node("n9", &[("rack", &format!("{by_ms}"))]) });
    cluster.skew_ms -= by_ms;
}

#[test]
fn backoff_ignores_clock_jumps() {
    for jump in JUMPS {
        let mut cluster = cluster();
        cluster.put(app("/web", 1)).unwrap();
        cluster.run_agents(Health::Unknown);
        let failed = cluster.wanted("/web")[0];
        with_wrong_clock(&mut cluster, jump);
        cluster.crash(failed);
        with_wrong_clock(&mut cluster, jump);
        let delay_ms = cluster.app("/web").backoff.delay_ms;
        assert!(delay_ms > 0);
        cluster.run_agents(Health::Unknown);
        cluster.wait(delay_ms + 10);
        assert_eq!(cluster.wanted("/web").len(), 1, "the delay is over, jump {jump}");
        assert_ne!(cluster.wanted("/web")[0], failed);
    }
}

#[test]
fn deployment_deadline_ignores_clock_jumps() {
    for jump in JUMPS {
        let mut cluster = cluster();
        cluster.put(app("/web", 1)).unwrap();
        let deadline_ms = cluster.state.deployments().next().unwrap().deadline_ms;
        with_wrong_clock(&mut cluster, jump);
        cluster.wait(deadline_ms - 1_000);
        assert_eq!(cluster.state.n_active_deployments(), 1, "not before, jump {jump}");
        cluster.wait(1_100);
        assert_eq!(cluster.state.n_active_deployments(), 0, "not later, jump {jump}");
    }
}

#[test]
fn lost_instance_replacement_ignores_clock_jumps() {
    for jump in JUMPS {
        let mut cluster = cluster();
        let mut spec = app("/web", 1);
        spec.policy.unreachable = Unreachable::After { inactive_ms: 60_000, expunge_ms: 120_000 };
        cluster.put(spec).unwrap();
        cluster.run_agents(Health::Unknown);
        let lost = cluster.wanted("/web")[0];
        let on = cluster.state.instance(lost).unwrap().node.clone();
        cluster.submit(Command::MarkLost { node: on }).unwrap();
        with_wrong_clock(&mut cluster, jump);
        cluster.wait(59_000);
        assert_eq!(cluster.wanted("/web"), [lost], "not before, jump {jump}");
        cluster.wait(1_100);
        let wanted = cluster.wanted("/web");
        assert!(wanted.len() == 1 && wanted != [lost], "it is replaced, jump {jump}");
    }
}

#[test]
fn displayed_time_recovers_and_versions_keep_increasing() {
    for jump in JUMPS {
        let mut cluster = cluster();
        let mut versions = Vec::new();
        let mut put = |cluster: &mut Cluster, n| {
            let apps = vec![(app("/web", n), Expect::Any)];
            let applied = cluster.apply(Command::PutApps { apps, force: true }).unwrap();
            versions.push(applied.version.unwrap());
        };
        put(&mut cluster, 1);
        cluster.skew_ms += jump;
        put(&mut cluster, 2);
        put(&mut cluster, 3);
        cluster.skew_ms -= jump;
        put(&mut cluster, 4);
        // An unchanged definition also returns a version.
        put(&mut cluster, 4);
        let right = cluster.now.cast_signed() + cluster.skew_ms;
        assert_eq!(cluster.state.time().0.cast_signed(), right);
        assert!(versions.is_sorted(), "jump {jump}: {versions:?}");
        versions.dedup();
        assert_eq!(versions.len(), 4, "an unchanged definition keeps its version");
        cluster.plan();
        let launched = cluster.state.instances().next_back().unwrap().launched_at;
        assert!(launched.0.abs_diff(right.cast_unsigned()) < 1_000);
    }
}
