//! The records themselves: cancelling, history, scopes, upgrades and cluster restores.

use super::*;
use crate::support::app;
use cluster::operation::OPERATIONS_KEPT;
use cluster::state::format_version::OPERATIONS;
use cluster::{CordonOptions, ImageChange, Member, StoredImage};

fn drain(cluster: &mut Cluster) {
    let (node, options) = (volume(cluster).1, Some(CordonOptions { drains: true, ..CordonOptions::default() }));
    cluster.submit(Command::Cordon { node, options }).unwrap();
}

#[test]
fn cancelling_ends_the_work_of_each_kind() {
    let starts: [fn(&mut Cluster); 5] = [
        |cluster| drop(cluster.put(app(WEB, 1)).unwrap()),
        |cluster| drop(import(cluster).unwrap()),
        |cluster| assert!(back_up(cluster).is_ok()),
        start_move,
        drain,
    ];
    for start in starts {
        let mut cluster = running(vec![owner(DB)]);
        start(&mut cluster);
        let Operation { id, kind, .. } = **cluster.state.active_operations().next().unwrap();
        submit(&mut cluster, OperationChange::Cancel(id)).unwrap();
        assert_eq!((outcome(&cluster, kind), active(&cluster)), ("cancelled", String::new()));
        assert_eq!(
            submit(&mut cluster, OperationChange::Cancel(id)),
            Err(Rejected::NotCancellable { kind, has_ended: true })
        );
    }
}

#[test]
fn history_is_bounded_by_kind_and_keeps_a_void_backup_until_it_is_discarded() {
    let mut cluster = running(vec![owner(DB)]);
    let void = back_up(&mut cluster).unwrap();
    submit(&mut cluster, OperationChange::Cancel(void)).unwrap();
    for _ in 0..OPERATIONS_KEPT + 5 {
        let snapshot = back_up(&mut cluster).unwrap();
        complete(&mut cluster, snapshot);
    }
    assert_eq!(cluster.state.operations().count(), OPERATIONS_KEPT + 2);
    submit(&mut cluster, OperationChange::Discarded(void)).unwrap();
    assert!(cluster.state.operation(void).is_none());
    assert_eq!(outcome(&cluster, OperationKind::Deploy), "succeeded");
}

#[test]
fn scope_hides_the_apps_of_others() {
    let mut cluster = running(vec![owner(DB), app("/web/site", 1)]);
    back_up(&mut cluster).unwrap();
    let seen = cluster.state.within(&PathId::parse("/web").unwrap());
    let seen = format!("{:?}", seen.operations().collect::<Vec<_>>());
    assert!(seen.contains("/web/site") && !seen.contains("shop"), "{seen}");
}

#[test]
fn changes_in_flight_get_their_records_with_the_format_version() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.submit(Command::RaiseFormatVersion { format_version: OPERATIONS.since() - 1 }).unwrap();
    deploy(&mut cluster, vec![owner(DB)]);
    drain(&mut cluster);
    import(&mut cluster).unwrap();
    cluster.put(app(WEB, 1)).unwrap();
    assert!(matches!(import(&mut cluster), Err(Rejected::InProgress(_))));
    assert_eq!(cluster.state.operations().count(), 0);
    cluster.submit(Command::RaiseFormatVersion { format_version: OPERATIONS.since() }).unwrap();
    assert_eq!(active(&cluster), "deploy, import, drain");
    cluster.settle();
    assert_eq!(active(&cluster), "");
}

#[test]
fn restored_cluster_neither_discards_a_backup_nor_starts_a_queued_import() {
    let mut cluster = running(vec![owner(DB)]);
    back_up(&mut cluster).unwrap();
    import(&mut cluster).unwrap();
    let cluster = Cluster::with_new_leader(
        cluster.state.restored(1_000_000, Member { link: String::new(), http: String::new(), disk: 0 }),
    );
    assert_eq!((active(&cluster), cluster.state.void_backups().count()), (String::new(), 0));
    assert_eq!(cluster.app(DB).import, None);
}

#[test]
fn database_that_waits_for_its_clients_to_stop_begins_no_switchover_or_dump() {
    let (mut cluster, to) = synchronized(idle(with_standby()));
    cluster.settle();
    deploy(&mut cluster, vec![sharing::after(app(WEB, 1), DB)]);
    cluster.wait(120_000);
    sleep(&mut cluster).unwrap();
    assert_eq!(cluster.wanted(DB).len(), 2);

    let refusal = change(&mut cluster, VolumeChange::Switchover { app: id(DB), to, force: false }).unwrap_err();
    assert!(refusal.to_string().contains("going to sleep"), "{refusal}");
    assert_eq!(step_roles(&mut cluster, ReplicationStep::Demote { to }), Err(Rejected::NoChange));
    back_up(&mut cluster).unwrap();
    assert_eq!(active(&cluster), "sleep, sleep, dump after sleep");
}

#[test]
fn drain_has_a_record_after_its_node_is_renamed() {
    let mut cluster = running(vec![owner(DB)]);
    drain(&mut cluster);
    let mut node = (*cluster.state.node(&volume(&cluster).1).unwrap().description).clone();
    node.id = NodeId::new("renamed");
    cluster.submit(Command::Register { node }).unwrap();
    assert_eq!([active(&cluster), latest(&cluster, OperationKind::Drain).title()], ["drain", "drain of node renamed"]);
}

#[test]
fn drain_succeeds_only_when_another_node_stores_the_uploaded_images() {
    let mut cluster = running(Vec::new());
    let [drained, agent] = ["n1", "n2"].map(|node| sharing::current_node(node).agent);
    let (holders, uploaded) = ([drained].into(), cluster.state.moment());
    let image = Box::new(StoredImage { variants: Vec::new(), users: [].into(), holders, uploaded });
    cluster.submit(Command::AddImage { name: "web".to_owned(), image }).unwrap();
    let options = Some(CordonOptions { drains: true, ..CordonOptions::default() });
    cluster.submit(Command::Cordon { node: NodeId::new("n1"), options }).unwrap();
    assert_eq!(active(&cluster), "drain");
    cluster
        .submit(Command::ChangeImages { change: ImageChange::AddHolder { image: "web".to_owned(), agent } })
        .unwrap();
    assert_eq!(outcome(&cluster, OperationKind::Drain), "succeeded");
}
