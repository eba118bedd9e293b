//! `onNodeLoss: restore`: only an app that asked for it gives up its volume, and only while the node stays lost.

use crate::storage::volumes::{change, database, in_use, with_database};
use crate::support::*;
use cluster::*;

const DELAY_MS: u64 = 600_000;

/// Returns a cluster that has just lost the node of `/db`, with that node and its volume.
fn with_lost_node(on_node_loss: &str) -> (Cluster, NodeId, InstanceId) {
    let (mut cluster, mut spec) = (with_database(2, 1), database(1));
    spec.policy.add_labels([("EKIDEN_ON_NODE_LOSS", on_node_loss)]);
    cluster.put(spec).unwrap();
    cluster.settle();
    let volume = in_use(&cluster)[0];
    let node = cluster.state.reservation(volume).unwrap().node.clone();
    cluster.submit(Command::MarkLost { node: node.clone() }).unwrap();
    (cluster, node, volume)
}

fn replace(cluster: &mut Cluster, volume: InstanceId) -> Result<Applied, Rejected> {
    let source = ImportSource { requested: "/db".parse().unwrap(), taken: Timestamp(5) };
    change(cluster, VolumeChange::ReplaceLost { volume, source })
}

#[test]
fn app_starts_elsewhere_after_the_delay_and_its_old_volume_never_expires() {
    let (mut cluster, _, volume) = with_lost_node("restore");
    cluster.wait(DELAY_MS - 1_000);
    assert_eq!(replace(&mut cluster, volume).unwrap_err(), Rejected::NoChange);
    cluster.wait(1_000);
    replace(&mut cluster, volume).unwrap();
    cluster.settle();
    assert!(matches!(in_use(&cluster)[..], [new] if new != volume));
    let retention = cluster.state.reservation(volume).unwrap().retention().unwrap();
    assert_eq!((retention.reason, retention.expiry()), (RetentionReason::NodeLost, None));
}

#[test]
fn app_keeps_its_volume_if_it_waits_or_the_node_returned_or_a_user_cancelled() {
    type Event = fn(&mut Cluster, &NodeId, InstanceId);
    let cases: [(&str, Event); 3] = [
        ("wait", |_, _, _| {}),
        ("restore", |cluster, node, _| drop(cluster.register(node.as_str(), &[]).unwrap())),
        ("restore", |cluster, _, volume| {
            replace(cluster, volume).unwrap();
            change(cluster, VolumeChange::CancelImport { app: id("/db") }).unwrap();
        }),
    ];
    for (on_node_loss, event) in cases {
        let (mut cluster, node, volume) = with_lost_node(on_node_loss);
        cluster.wait(DELAY_MS);
        event(&mut cluster, &node, volume);
        assert_eq!(replace(&mut cluster, volume).unwrap_err(), Rejected::NoChange);
    }
}

#[test]
fn only_a_verified_backup_of_the_same_volume_is_chosen() {
    let (cluster, node, volume) = with_lost_node("restore");
    let backup = |taken, volume, outcome: Option<VerificationOutcome>| DataSnapshot {
        name: PathId::parse("/db").unwrap(),
        taken: Timestamp(taken),
        app: id("/db"),
        volumes: Vec::new(),
        bytes: 1,
        kept_bytes: 1,
        origin: SnapshotOrigin { volume: Some(volume), ..SnapshotOrigin::default() },
        verification: outcome.map(|outcome| {
            Box::new(Verification { started: Timestamp(taken), duration_ms: 1, node: node.clone(), outcome })
        }),
        verification_attempt: None,
        format: model::SnapshotFormat::default(),
    };
    let passed = || Some(VerificationOutcome::Passed);
    let stored = [
        backup(1, volume, passed()),
        backup(2, volume, passed()),
        backup(3, volume, Some(VerificationOutcome::Failed("no".to_owned()))),
        backup(4, volume, None),
        backup(5, InstanceId::derive(ClusterId(1), 1, 9), passed()),
    ];
    let chosen = node_loss::last_verified(cluster.app("/db"), cluster.state.reservation(volume).unwrap(), &stored);
    assert_eq!(chosen, Some(&stored[1]));
}
