//! Tests of the failure detector, on a simulated clock.

use super::*;
use crate::command::{Entry, Principal};
use crate::testing;

const LOSS_AFTER_MS: u64 = 10_000;

fn write(state: &mut State, command: Command, now: u64) {
    let (index, time, moment) = (state.index() + 1, Timestamp(now), ClusterTime(now));
    state
        .apply(Entry { index, time, moment, principal: Principal::Leader, command })
        .expect("the command changes the state");
}

#[test]
fn idle_nodes_are_checked_per_timeout_not_per_tick() {
    let state = testing::cluster_of(100);
    let mut liveness = Liveness::new(&state, LOSS_AFTER_MS, 0, Timestamp(0), ClusterTime(0));
    let looked = work::measure(|| {
        for now in (100..=60_000).step_by(100) {
            if now % 800 == 0 {
                state.nodes().for_each(|it| liveness.record_heartbeat(it.id().clone(), Timestamp(now)));
            }
            assert_eq!(liveness.lost(&state, Timestamp(now)), []);
        }
    });
    assert!((500..=800).contains(&looked), "expected six checks for each of 100 nodes: {looked}");
}

#[test]
fn late_heartbeats_extend_timeout() {
    let state = testing::cluster_of(3);
    let nodes: Vec<NodeId> = state.nodes().map(|it| it.id().clone()).collect();
    let mut liveness = Liveness::new(&state, 4_000, 0, Timestamp(0), ClusterTime(0));
    let mut lost_at = BTreeMap::new();
    for now in (300..=80_000).step_by(100) {
        for (n, node) in nodes.iter().enumerate() {
            // The second node misses heartbeats shortly before it fails, the first long before.
            let misses = (n == 0 && now == 3_600) || (n == 1 && (62_100..62_700).contains(&now));
            if now % 300 == 0 && !misses && (n == 2 || now <= 66_000) {
                liveness.record_heartbeat(node.clone(), Timestamp(now));
            }
        }
        for node in liveness.lost(&state, Timestamp(now)) {
            lost_at.entry(node).or_insert(now);
        }
    }
    let expected = [(nodes[0].clone(), 68_000), (nodes[1].clone(), 70_000)];
    assert_eq!(lost_at, BTreeMap::from(expected));
}

/// Returns the timeout of a node that sends heartbeats until `until`, except for the second before each of
/// `lapses`.
fn timeout_ms(lapses: &[u64], n_own_lapses: u32, until: u64) -> u64 {
    let state = testing::cluster_of(1);
    let node = state.nodes().next().expect("one").id();
    let mut liveness = Liveness::new(&state, 4_000, 0, Timestamp(0), ClusterTime(0));
    liveness.suspect(node.clone(), Timestamp(1_500));
    liveness.set_contact_losses(n_own_lapses);
    let lost_at = (100..600_000).step_by(100).find(|now| {
        if *now <= until && !lapses.iter().any(|it| (it - 1_000..*it).contains(now)) {
            liveness.record_heartbeat(node.clone(), Timestamp(*now));
        }
        !liveness.lost(&state, Timestamp(*now)).is_empty()
    });
    lost_at.expect("the node times out eventually") - until
}

#[test]
fn each_late_heartbeat_doubles_timeout_until_reset() {
    let lapses = [70_000, 72_000, 74_000, 76_000, 78_000];
    let borne = [0, 1, 2, 3, 4, 5].map(|n| timeout_ms(&lapses[..n], 0, 80_000));
    assert_eq!(borne, [2_000, 4_000, 8_000, 16_000, 30_000, 30_000]);
    assert_eq!(timeout_ms(&lapses, 0, 138_000), 2_000);
}

#[test]
fn leader_with_poor_contact_extends_all_timeouts() {
    let borne = |until| [0, 1, 2, 3, u32::MAX].map(|n| timeout_ms(&[], n, until));
    assert_eq!(borne(80_000), [2_000, 2_000, 8_000, 16_000, 30_000], "a node with regular heartbeats");
    assert_eq!(borne(0), [1_500, 1_500, 8_000, 16_000, 30_000], "a node that has not found the leader yet");
}

#[test]
fn relayed_node_gets_longer_timeout() {
    let state = testing::cluster_of(2);
    let nodes: Vec<NodeId> = state.nodes().map(|it| it.id().clone()).collect();
    let mut liveness = Liveness::new(&state, 4_000, 0, Timestamp(0), ClusterTime(0));
    let mut lost_at = BTreeMap::new();
    for now in (100..=80_000).step_by(100) {
        for (node, is_relayed) in nodes.iter().zip([false, true]).filter(|_| now <= 66_000) {
            liveness.record_heartbeat(node.clone(), Heartbeat { at: Timestamp(now), is_relayed });
        }
        for node in liveness.lost(&state, Timestamp(now)) {
            lost_at.entry(node).or_insert(now);
        }
    }
    assert_eq!(lost_at, BTreeMap::from([(nodes[0].clone(), 68_000), (nodes[1].clone(), 70_000)]));
}

#[test]
fn heartbeats_of_lost_node_do_not_count_for_breaker() {
    let mut state = testing::cluster_of(6);
    let nodes: Vec<NodeId> = state.nodes().map(|it| it.id().clone()).collect();
    write(&mut state, Command::MarkLost { node: nodes[0].clone() }, 1);
    let mut liveness = Liveness::new(&state, LOSS_AFTER_MS, 0, Timestamp(0), ClusterTime(0));
    for now in (100..=60_000).step_by(100) {
        for node in &nodes[..3] {
            liveness.record_heartbeat(node.clone(), Timestamp(now));
        }
        assert_eq!(liveness.lost(&state, Timestamp(now)), [], "three of five, at {now}");
    }
}

#[test]
fn breaker_holds_when_losses_commit_late() {
    let state = testing::cluster_of(5);
    let nodes: Vec<NodeId> = state.nodes().map(|it| it.id().clone()).collect();
    let mut liveness = Liveness::new(&state, LOSS_AFTER_MS, 0, Timestamp(0), ClusterTime(0));
    for now in (500..=60_000).step_by(500) {
        // Two nodes fail, and a third long after those should have been marked lost.
        let until = [20_000, 20_000, 40_000, u64::MAX, u64::MAX];
        for (node, _) in nodes.iter().zip(until).filter(|it| now <= it.1) {
            liveness.record_heartbeat(node.clone(), Timestamp(now));
        }
        assert!(!liveness.lost(&state, Timestamp(now)).contains(&nodes[2]), "at {now}");
    }
}

/// Fails nodes at these times, with a new leader every `office_ms`. Returns when nodes were marked lost and whether
/// the breaker is open.
fn lost_of(silent_from: &[u64], (until, office_ms): (u64, u64)) -> (Vec<u64>, bool) {
    let mut cluster = testing::cluster_of(silent_from.len() as u64);
    write(&mut cluster, Command::RaiseFormatVersion { format_version: BREAKER_STATE.since() }, 1);
    let nodes: Vec<NodeId> = cluster.nodes().map(|it| it.id().clone()).collect();
    let mut liveness = Liveness::new(&cluster, LOSS_AFTER_MS, 0, Timestamp(0), ClusterTime(0));
    let mut lost_at = Vec::new();
    for now in (500..=until).step_by(500) {
        if now % office_ms == 0 {
            liveness = Liveness::new(&cluster, LOSS_AFTER_MS, 0, Timestamp(now), ClusterTime(now));
        }
        for (node, _) in nodes.iter().zip(silent_from).filter(|it| now <= *it.1) {
            liveness.record_heartbeat(node.clone(), Timestamp(now));
        }
        for node in liveness.lost(&cluster, Timestamp(now)) {
            write(&mut cluster, Command::MarkLost { node }, now);
            lost_at.push(now);
        }
        if let Some(legacy) = liveness.breaker_update(&cluster) {
            write(&mut cluster, legacy, now);
        }
    }
    (lost_at, liveness.breaker_open())
}

#[test]
fn breaker_holds_for_staggered_failures() {
    const STAY: u64 = u64::MAX;
    let hour = 3_600_000;
    // Each node fails before or long after the previous one is marked lost, also across leader changes.
    for (apart, until, office) in
        [(2_000, 600_000, hour), (7_500, 600_000, hour), (20_000, 600_000, hour), (20_000, 600_000, 93_000)]
    {
        let silent = [80_000, 80_000 + apart, 80_000 + 2 * apart, STAY, STAY];
        let (lost_at, is_open) = lost_of(&silent, (until, office));
        assert!(lost_at.len() <= 2 && is_open, "{apart} ms apart, of five: {lost_at:?}");
    }
    let (lost_at, is_open) = lost_of(&[80_000, 84_000, 88_000, 92_000, 96_000, STAY], (600_000, hour));
    assert!(lost_at.len() <= 3 && is_open, "of six: {lost_at:?}");
    let (lost_at, is_open) = lost_of(&[80_000, 200_000, 320_000, STAY, STAY], (600_000, hour));
    assert_eq!((lost_at.len(), is_open), (3, false), "unrelated failures: {lost_at:?}");
}

#[test]
fn breaker_state_is_logged_once_and_cleared_once() {
    let written = |format_version, paused: std::ops::Range<u64>| {
        let mut cluster = testing::cluster_of(5);
        write(&mut cluster, Command::RaiseFormatVersion { format_version }, 1);
        let nodes: Vec<NodeId> = cluster.nodes().map(|it| it.id().clone()).collect();
        let mut liveness = Liveness::new(&cluster, LOSS_AFTER_MS, 0, Timestamp(0), ClusterTime(0));
        let mut written = Vec::new();
        for now in (500..=600_000).step_by(500).filter(|it| !paused.contains(it)) {
            // Two nodes are lost. The breaker protects the third, which recovers.
            let away = [80_000..u64::MAX, 80_000..u64::MAX, 100_000..300_000, 0..0, 0..0];
            for (node, _) in nodes.iter().zip(away).filter(|it| !it.1.contains(&now)) {
                liveness.record_heartbeat(node.clone(), Timestamp(now));
            }
            for node in liveness.lost(&cluster, Timestamp(now)) {
                write(&mut cluster, Command::MarkLost { node }, now);
            }
            if let Some(legacy) = liveness.breaker_update(&cluster) {
                write(&mut cluster, legacy, now);
                written.push((now, cluster.lost_together.len()));
            }
        }
        written
    };
    assert_eq!(written(BREAKER_STATE.since(), 0..0), [(104_500, 2), (359_500, 0)]);
    assert_eq!(
        written(BREAKER_STATE.since(), 120_000..240_000),
        written(BREAKER_STATE.since(), 0..0),
        "the leader is paused in between"
    );
    assert_eq!(written(BREAKER_STATE.since() - 1, 0..0), [], "not all servers could read it");
}

#[test]
fn breaker_still_holds_after_one_heartbeat() {
    let mut cluster = testing::cluster_of(5);
    let nodes: Vec<NodeId> = cluster.nodes().map(|it| it.id().clone()).collect();
    let mut liveness = Liveness::new(&cluster, LOSS_AFTER_MS, 0, Timestamp(0), ClusterTime(0));
    let mut n_lost = 0;
    for now in (500..=900_000).step_by(500) {
        let heard = |n: usize| n > 2 || now <= 80_000 + 2_000 * n as u64 || (n == 2 && now == 500_000);
        for (_, node) in nodes.iter().enumerate().filter(|it| heard(it.0)) {
            liveness.record_heartbeat(node.clone(), Timestamp(now));
        }
        for node in liveness.lost(&cluster, Timestamp(now)) {
            write(&mut cluster, Command::MarkLost { node }, now);
            n_lost += 1;
        }
    }
    assert!(n_lost <= 2 && liveness.breaker_open(), "{n_lost} of five");
}

#[test]
fn old_losses_do_not_open_breaker() {
    let mut cluster = testing::cluster_of(5);
    let nodes: Vec<NodeId> = cluster.nodes().map(|it| it.id().clone()).collect();
    for node in &nodes[..2] {
        write(&mut cluster, Command::MarkLost { node: node.clone() }, 1);
    }
    // No entries were written since.
    let mut liveness = Liveness::new(&cluster, LOSS_AFTER_MS, 0, Timestamp(0), ClusterTime(36_000_000));
    for now in (500..=10_000).step_by(500) {
        nodes[3..].iter().for_each(|it| liveness.record_heartbeat(it.clone(), Timestamp(now)));
        let lost = liveness.lost(&cluster, Timestamp(now));
        assert_eq!(lost, if now == 10_000 { vec![nodes[2].clone()] } else { Vec::new() });
    }
}

#[test]
fn breaker_holds_for_staggered_last_heartbeats() {
    let state = testing::cluster_of(6);
    let mut liveness = Liveness::new(&state, LOSS_AFTER_MS, 0, Timestamp(0), ClusterTime(0));
    for (n, node) in (0..).zip(state.nodes()) {
        liveness.record_heartbeat(node.id().clone(), Timestamp(1_000 + n * 150));
    }
    for now in (2_000..=60_000).step_by(100) {
        assert_eq!(liveness.lost(&state, Timestamp(now)), [], "at {now}");
    }
    assert!(liveness.breaker_open());
}

#[test]
fn heartbeat_before_commit_cancels_loss() {
    let state = testing::cluster_of(3);
    let names: Vec<NodeId> = state.nodes().map(|it| it.id().clone()).collect();
    let mut liveness = Liveness::new(&state, LOSS_AFTER_MS, 0, Timestamp(0), ClusterTime(0));
    for now in (100..=30_000).step_by(100) {
        let lost = liveness.lost(&state, Timestamp(now));
        assert_eq!(lost, if now == 10_000 { names.clone() } else { Vec::new() }, "at {now}");
        if now >= 10_000 {
            for it in &names {
                liveness.record_heartbeat(it.clone(), Timestamp(now));
            }
        }
    }
}

#[test]
fn tracks_added_nodes_and_forgets_removed_ones() {
    let (two, three) = (testing::cluster_of(2), testing::cluster_of(3));
    let mut liveness = Liveness::new(&two, LOSS_AFTER_MS, 15_000, Timestamp(0), ClusterTime(0));
    let names: Vec<NodeId> = three.nodes().map(|it| it.id().clone()).collect();
    liveness.expect(&names[2]);
    let mut lost = |state: &State, from: u64, to: u64| {
        let mut lost = Vec::new();
        for now in (from..=to).step_by(100) {
            for it in &names[..2] {
                liveness.record_heartbeat(it.clone(), Timestamp(now));
            }
            lost = liveness.lost(state, Timestamp(now));
        }
        lost
    };
    assert_eq!(lost(&three, 100, 14_900), []);
    assert_eq!(lost(&three, 15_000, 15_000), names[2..], "it never sent a heartbeat");
    assert_eq!(lost(&two, 15_100, 15_100), [], "it was removed");
    assert_eq!(lost(&three, 15_200, 60_000), [], "no state remains for it");
}

/// Returns when each node is marked lost, by index. Node `n` sends heartbeats whenever `is_connected(n, now)`.
fn losses(n_nodes: u64, suspect: Option<usize>, is_connected: impl Fn(u64, u64) -> bool) -> Vec<(usize, u64)> {
    let mut state = testing::cluster_of(n_nodes);
    let nodes: Vec<NodeId> = state.nodes().map(|it| it.id().clone()).collect();
    let mut liveness = Liveness::new(&state, LOSS_AFTER_MS, 0, Timestamp(0), ClusterTime(0));
    if let Some(n) = suspect {
        liveness.suspect(nodes[n].clone(), Timestamp(2_000));
    }
    let mut losses = Vec::new();
    for now in (500..=150_000).step_by(500) {
        for (_, node) in (0..).zip(&nodes).filter(|it| is_connected(it.0, now)) {
            liveness.record_heartbeat(node.clone(), Timestamp(now));
        }
        for node in liveness.lost(&state, Timestamp(now)) {
            losses.push((nodes.iter().position(|it| *it == node).unwrap(), now));
            write(&mut state, Command::MarkLost { node }, now);
        }
    }
    losses
}

#[test]
fn slow_reconnects_to_new_leader_lose_only_dead_nodes() {
    // Node 0 is dead. The others arrive over 4, 20 and 50 seconds.
    for (apart_ms, lost_at) in [(40, 14_000), (200, 28_000), (500, 55_000)] {
        assert_eq!(losses(100, None, |n, now| n > 0 && now >= n * apart_ms), [(0, lost_at)], "{apart_ms} ms apart");
    }
    assert_eq!(losses(100, Some(0), |n, _| n > 0), [(0, 2_000)], "the previous leader's node gets no extra time");
    assert_eq!(losses(5, None, |n, now| n > 0 && now >= n * 2_000), [(0, 10_000)], "a few nodes do not wait in line");
}

#[test]
fn healed_partition_loses_only_dead_nodes() {
    for (n_nodes, apart_ms) in [(4, 2_000), (5, 1_000), (9, 500), (100, 20), (100, 400)] {
        let lost = losses(n_nodes, None, |n, now| now < 20_000 || (n > 0 && now >= 60_000 + n * apart_ms));
        let last_arrival = 60_000 + n_nodes * apart_ms;
        assert!(matches!(lost[..], [(0, at)] if at <= last_arrival + LOSS_AFTER_MS), "{n_nodes} nodes: {lost:?}");
    }
}

#[test]
fn flapping_nodes_do_not_delay_a_loss() {
    let is_connected = |n, now| match n {
        0 => now <= 100_000,
        1..30 => (now / 500 + n) % 16 == 0,
        _ => true,
    };
    assert_eq!(losses(100, None, is_connected), [(0, 105_000)]);
}

#[test]
fn announced_restart_delays_the_loss_for_a_bounded_time() {
    let lost_at = |reason: &str, election_at: Option<u64>, back_at: Option<u64>| {
        let mut state = testing::cluster_of(1);
        let node = state.nodes().next().expect("one").id().clone();
        let degrade = |reason| Command::Degrade { node: node.clone(), reason, consul_error: None, clock: None };
        let mut liveness = Liveness::new(&state, 4_000, 0, Timestamp(0), ClusterTime(0));
        liveness.record_heartbeat(node.clone(), Timestamp(100));
        write(&mut state, degrade(Some(reason.to_owned())), 100);
        (100..60_000).step_by(100).find(|now| {
            if election_at == Some(*now) {
                liveness = Liveness::new(&state, 4_000, 0, Timestamp(*now), ClusterTime(*now));
                liveness.suspect(node.clone(), Timestamp(now + 1_000));
            }
            if back_at == Some(*now) {
                liveness.record_heartbeat(node.clone(), Timestamp(*now));
                write(&mut state, degrade(None), *now);
            }
            !liveness.lost(&state, Timestamp(*now)).is_empty()
        })
    };
    let restarting = model::NodeCondition::RESTARTING;
    assert_eq!(lost_at("Docker does not answer", None, None), Some(4_100));
    assert_eq!(lost_at(restarting, None, None), Some(20_100));
    assert_eq!(lost_at(restarting, Some(3_000), None), Some(23_000));
    assert_eq!(lost_at(restarting, None, Some(8_000)), Some(12_000), "a power cut after the restart");
}
