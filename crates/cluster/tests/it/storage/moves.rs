//! Volume moves: the app has the source until the switch and the copy after it, and never an outdated one.

use crate::storage::volumes::{assert_conflict, change, database, in_use, reserved_mib, restore, retained};
use crate::support::*;
use cluster::dry_run::consolidation::{Options, consolidate};
use cluster::state::format_version::FORMAT_VERSION;
use cluster::volume_moves::{Action, Attempts, Pass, choose_target, next_action, next_action_of};
use cluster::*;
use std::collections::BTreeMap;

const DB: &str = "/db";

fn register(cluster: &mut Cluster, name: &str) {
    let mut node = node(name, &[]);
    node.versions.insert(PROTOCOL_REVISION_KEY.to_owned(), PROTOCOL_REVISION.to_string());
    cluster.submit(Command::Register { node }).unwrap();
}

/// Runs `spec` on `n1`, and then adds `n2` and `n3`.
fn running(spec: AppSpec) -> Cluster {
    let mut cluster = Cluster::with_nodes(0);
    cluster.submit(Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    register(&mut cluster, "n1");
    cluster.put(spec).unwrap();
    cluster.settle();
    register(&mut cluster, "n2");
    register(&mut cluster, "n3");
    cluster
}

fn latest(cluster: &Cluster) -> VolumeMove {
    VolumeMove::clone(cluster.app(DB).volume_move.as_ref().unwrap())
}

fn start(cluster: &mut Cluster, volume: InstanceId, to: &str) -> Result<Applied, Rejected> {
    change(cluster, VolumeChange::Move { volume, to: NodeId::new(to) })
}

/// A cluster whose only volume is being copied to `n2`.
fn copying() -> (Cluster, InstanceId) {
    let mut cluster = running(database(1));
    let source = in_use(&cluster)[0];
    start(&mut cluster, source, "n2").unwrap();
    (cluster, source)
}

fn step(cluster: &mut Cluster, step: MoveStep) -> Result<Applied, Rejected> {
    let generation = latest(cluster).generation;
    change(cluster, VolumeChange::StepMove { app: id(DB), generation, step })
}

fn finish(cluster: &mut Cluster) {
    step(cluster, MoveStep::Stop).unwrap();
    cluster.settle();
    step(cluster, MoveStep::Switch).unwrap();
    cluster.settle();
}

fn cordon(cluster: &mut Cluster, node: &str) {
    let options = Some(CordonOptions::default());
    cluster.submit(Command::Cordon { node: NodeId::new(node), options }).unwrap();
}

fn action(cluster: &Cluster, attempts: &Attempts) -> Action {
    next_action(&cluster.state, cluster.app(DB), attempts, cluster.state.moment()).unwrap()
}

fn after_passes(passes: &[(u64, u64)]) -> Attempts {
    let passes = passes.iter().map(|&(changed_bytes, duration_ms)| Pass { changed_bytes, duration_ms }).collect();
    Attempts { passes, ..Attempts::default() }
}

#[test]
fn app_runs_during_the_copy_and_switches_only_after_its_container_is_gone() {
    let (mut cluster, source) = copying();
    assert_eq!((in_use(&cluster), reserved_mib(&cluster)), (vec![source], 200));
    assert_eq!(step(&mut cluster, MoveStep::Switch).unwrap_err(), Rejected::NoChange);

    step(&mut cluster, MoveStep::Stop).unwrap();
    assert_eq!(step(&mut cluster, MoveStep::Switch).unwrap_err(), Rejected::NoChange);
    cluster.settle();
    assert_eq!(cluster.wanted(DB), [], "nothing starts, on the source or on an empty volume");

    step(&mut cluster, MoveStep::Switch).unwrap();
    cluster.settle();
    let target = cluster.state.reservation(latest(&cluster).target).unwrap();
    assert_eq!((in_use(&cluster), retained(&cluster), reserved_mib(&cluster)), (vec![target.id], vec![source], 100));
    assert_eq!((target.node.as_str(), target.data_id(), target.has_data), ("n2", source, true));
}

#[test]
fn app_returns_to_a_cordoned_source_however_the_move_is_interrupted() {
    let endings: [fn(&mut Cluster); 4] = [
        |cluster| drop(step(cluster, MoveStep::Resume).unwrap()),
        |cluster| drop(step(cluster, MoveStep::Fail(MoveFailure::Interrupted)).unwrap()),
        |cluster| drop(change(cluster, VolumeChange::CancelMove { app: id(DB) }).unwrap()),
        |cluster| {
            cluster.submit(Command::MarkLost { node: NodeId::new("n2") }).unwrap();
            cluster.submit(Command::RemoveNode { node: NodeId::new("n2") }).unwrap();
        },
    ];
    for end in endings {
        let (mut cluster, source) = copying();
        cordon(&mut cluster, "n1");
        step(&mut cluster, MoveStep::Stop).unwrap();
        cluster.settle();
        let stale =
            VolumeChange::StepMove { app: id(DB), generation: latest(&cluster).generation, step: MoveStep::Switch };
        end(&mut cluster);
        cluster.settle();
        assert_eq!((in_use(&cluster), cluster.app(DB).volume_to_restart()), (vec![source], None));
        assert_eq!(change(&mut cluster, stale).unwrap_err(), Rejected::NoChange);
    }
}

#[test]
fn unfinished_copy_is_never_given_to_an_app() {
    let (mut cluster, source) = copying();
    let target = latest(&cluster).target;
    assert_conflict(restore(&mut cluster, &[target]), "unfinished copy");
    assert_conflict(change(&mut cluster, VolumeChange::Remove { volume: target }), "--cancel");
    assert_conflict(start(&mut cluster, source, "n3"), "--cancel");
    let import = VolumeChange::Import { app: id(DB), source: None, options: ImportOptions::default() };
    assert_conflict(change(&mut cluster, import), "--cancel");

    cluster.submit(Command::RemoveApp { app: id(DB), force: false }).unwrap();
    cluster.settle();
    assert_eq!(retained(&cluster), [source]);
    assert!(cluster.state.reservation(target).unwrap().pending_removal);
}

#[test]
fn unsuitable_targets_are_rejected_and_change_nothing() {
    let mut cluster = running(constrained(database(1), &[("hostname", Operator::Unlike, Some("n3"))]));
    cluster.register("old", &[]).unwrap();
    cordon(&mut cluster, "n2");
    let source = Reservation::clone(cluster.state.reservation(in_use(&cluster)[0]).unwrap());
    for (to, expected) in [
        (Some("n1"), "already on"),
        (Some("n2"), "accepts no new instances"),
        (Some("n3"), "cannot run /db"),
        (Some("old"), "too old"),
        (Some("nowhere"), "nowhere"),
        (None, "no other node"),
    ] {
        let error = choose_target(&cluster.state, &source, to.map(NodeId::new).as_ref(), cluster.state.moment());
        let error = error.unwrap_err().to_string();
        assert!(error.contains(expected), "{to:?}: {error}");
    }
    for to in ["n1", "n2", "old", "nowhere"] {
        start(&mut cluster, source.id, to).unwrap_err();
    }
    assert_eq!((reserved_mib(&cluster), cluster.app(DB).volume_move.is_some()), (100, false));
}

#[test]
fn next_attempt_prefers_a_node_on_which_the_move_has_not_failed() {
    let (mut cluster, source) = copying();
    step(&mut cluster, MoveStep::Fail(MoveFailure::Copy("rsync is not installed".to_owned()))).unwrap();
    let choose = |cluster: &Cluster| {
        choose_target(&cluster.state, cluster.state.reservation(source).unwrap(), None, cluster.state.moment()).unwrap()
    };
    assert_eq!(choose(&cluster).as_str(), "n3");
    cordon(&mut cluster, "n3");
    assert_eq!(choose(&cluster).as_str(), "n2");
}

#[test]
fn copies_until_the_rest_is_small_or_no_longer_shrinks() {
    let (cluster, _) = copying();
    for (passes, stops) in [
        (&[][..], false),
        (&[(1_000, 500)], true),
        (&[(1_000, 60_000)], false),
        (&[(1_000, 60_000), (100, 6_000)], false),
        (&[(1_000, 60_000), (100, 6_000), (90, 5_000)], true),
    ] {
        assert_eq!(action(&cluster, &after_passes(passes)) == Action::Submit(MoveStep::Stop), stops, "{passes:?}");
    }
}

#[test]
fn app_is_not_stopped_or_kept_down_for_a_target_that_cannot_take_it() {
    let copied = after_passes(&[(1, 1)]);
    let (mut cluster, _) = copying();
    cordon(&mut cluster, "n2");
    assert!(matches!(action(&cluster, &copied), Action::Submit(MoveStep::Fail(MoveFailure::NoRoom(_)))));

    let (mut cluster, _) = copying();
    let interrupted = Attempts { was_interrupted: true, ..Attempts::default() };
    for expected in [MoveStep::Resume, MoveStep::Resume, MoveStep::Fail(MoveFailure::Interrupted)] {
        assert!(matches!(action(&cluster, &interrupted), Action::Copy { is_final: false, .. }));
        step(&mut cluster, MoveStep::Stop).unwrap();
        assert_eq!(action(&cluster, &interrupted), Action::Submit(expected.clone()));
        step(&mut cluster, expected).unwrap();
        cluster.settle();
    }

    let (mut cluster, _) = copying();
    cluster.submit(Command::MarkLost { node: NodeId::new("n2") }).unwrap();
    assert!(matches!(action(&cluster, &copied), Action::Wait(_)));
}

#[test]
fn restored_cluster_neither_continues_a_move_nor_destroys_its_copy() {
    let (cluster, _) = copying();
    let target = latest(&cluster).target;
    let restored = cluster.state.clone().restored(1 << 40, Member::default());
    assert_eq!(restored.reservation(target), None);
    let phase = &restored.app(&id(DB)).unwrap().volume_move.as_ref().unwrap().phase;
    assert_eq!(*phase, MovePhase::Failed(MoveFailure::ClusterRestored));
}

#[test]
fn scale_down_keeps_the_oldest_data_after_it_has_moved() {
    let mut cluster = running(database(2));
    let oldest = in_use(&cluster)[0];
    start(&mut cluster, oldest, "n2").unwrap();
    finish(&mut cluster);
    cluster.put(database(1)).unwrap();
    cluster.settle();
    assert_eq!(in_use(&cluster), [latest(&cluster).target]);
}

#[test]
fn volume_from_before_the_move_is_advised_if_the_new_node_is_lost_before_a_backup() {
    let (mut cluster, source) = copying();
    finish(&mut cluster);
    cluster.submit(Command::MarkLost { node: NodeId::new("n2") }).unwrap();
    let loss = recovery::losses(&cluster.state, cluster.app(DB))[0];
    assert_eq!(recovery::newer_copy(&cluster.state, cluster.app(DB), loss, None).unwrap().0.id, source);
    change(
        &mut cluster,
        VolumeChange::Restore { volumes: vec![source], app: id(DB), replace: Vec::new(), force: true },
    )
    .unwrap();
    cluster.settle();
    assert_eq!(in_use(&cluster), [source]);
}

#[test]
fn consolidation_frees_a_node_with_a_volume_only_if_it_may_move_it() {
    let cluster = running(database(1));
    for move_volumes in [false, true] {
        let keep = ["n2", "n3"].map(NodeId::new).into();
        let options = Options { keep, move_volumes, ..Options::default() };
        let plan = consolidate(&cluster.state, &options, cluster.state.moment()).unwrap();
        assert_eq!(plan.freed.iter().any(|(_, moves)| moves.contains_key(&id(DB))), move_volumes, "{plan:?}");
    }
}

/// Instances count their writes on their volumes, and leaders, including deposed ones, copy those counts at any time.
#[test]
fn no_write_is_lost_in_any_order_of_steps_and_faults() {
    let mut n_switches = 0;
    for seed in 0..200 {
        let (mut rng, mut cluster) = (fastrand::Rng::with_seed(seed), running(database(1)));
        let (mut disks, mut n_written) = (BTreeMap::from([(in_use(&cluster)[0], 0)]), 0);
        let mut proposals: Vec<VolumeChange> = Vec::new();
        for _ in 0..120 {
            let node = format!("n{}", rng.u8(1..=3));
            let current = cluster.app(DB).running_move().cloned();
            match (rng.u8(..12), current) {
                (0..3, _) => cluster.run_agents(Health::Healthy),
                (3, _) => cluster.wanted(DB).into_iter().for_each(|instance| cluster.crash(instance)),
                (4, _) => cluster.wait(60_000),
                (5, Some(_)) if rng.u8(..4) == 0 => {
                    drop(change(&mut cluster, VolumeChange::CancelMove { app: id(DB) }));
                }
                (6..9, Some(current)) => {
                    let mut step = rng.choice([MoveStep::Stop, MoveStep::Stop, MoveStep::Resume]).unwrap();
                    if matches!(action(&cluster, &Attempts::default()), Action::Copy { is_final: true, .. }) {
                        disks.insert(current.target, disks[&current.source]);
                        step = rng.choice([step, MoveStep::Switch]).unwrap();
                    }
                    proposals.push(VolumeChange::StepMove { app: id(DB), generation: current.generation, step });
                }
                (5..9, None) => {
                    let volume = *cluster.app(DB).reservations.iter().next().unwrap();
                    drop(start(&mut cluster, volume, &node));
                }
                _ => {
                    let recent = &proposals[proposals.len().saturating_sub(4)..];
                    let Some(proposal) = rng.choice(recent).cloned() else { continue };
                    let is_switch = matches!(proposal, VolumeChange::StepMove { step: MoveStep::Switch, .. });
                    n_switches += u32::from(change(&mut cluster, proposal).is_ok() && is_switch);
                }
            }
            // A stopping instance still writes.
            for instance in cluster.state.instances().filter(|instance| instance.is_running()) {
                let volume = instance.reservation.unwrap();
                assert_eq!(disks.get(&volume), Some(&n_written), "seed {seed}");
                n_written += 1;
                disks.insert(volume, n_written);
            }
        }
    }
    assert!(n_switches > 100, "{n_switches}");
}

/// A cluster that is copying the volume of the removed app `/db` to `n2`.
fn copying_retained() -> (Cluster, VolumeMove) {
    let mut cluster = running(database(1));
    cluster.submit(Command::RemoveApp { app: id(DB), force: false }).unwrap();
    cluster.settle();
    cordon(&mut cluster, "n3");
    let source = retained(&cluster)[0];
    let to = choose_target(&cluster.state, cluster.state.reservation(source).unwrap(), None, cluster.state.moment());
    start(&mut cluster, source, to.unwrap().as_str()).unwrap();
    let started = cluster.state.running_move(&id(DB)).unwrap().clone();
    assert_eq!(move_records(&cluster), 1);
    (cluster, started)
}

fn move_records(cluster: &Cluster) -> usize {
    cluster.state.active_operations().filter(|operation| operation.kind == model::OperationKind::Move).count()
}

fn finish_retained(cluster: &mut Cluster) {
    let attempts = after_passes(&[(0, 0)]);
    while let Some(action) = next_action_of(&cluster.state, &id(DB), &attempts, cluster.state.moment()) {
        let Action::Submit(step) = action else { panic!("{action:?}") };
        let generation = cluster.state.running_move(&id(DB)).unwrap().generation;
        change(cluster, VolumeChange::StepMove { app: id(DB), generation, step }).unwrap();
    }
}

#[test]
fn retained_volume_keeps_its_retention_and_is_restored_on_its_new_node() {
    let (mut cluster, VolumeMove { source, target, .. }) = copying_retained();
    let retention = |cluster: &Cluster, volume| cluster.state.reservation(volume).unwrap().retention().cloned();
    let before = retention(&cluster, source);
    assert_conflict(start(&mut cluster, source, "n2"), "--cancel");
    finish_retained(&mut cluster);
    assert_eq!((retention(&cluster, target), reserved_mib(&cluster), move_records(&cluster)), (before, 0, 0));
    assert_eq!(retention(&cluster, source).unwrap().reason, RetentionReason::Moved);

    cluster.submit(Command::MarkLost { node: NodeId::new("n1") }).unwrap();
    cluster.submit(Command::RemoveNode { node: NodeId::new("n1") }).unwrap();
    restore(&mut cluster, &[target]).unwrap();
    cluster.settle();
    assert_eq!((in_use(&cluster), cluster.state.data_id(target)), (vec![target], source));
}

#[test]
fn app_that_waits_for_a_retained_volume_waits_for_its_copy() {
    let (mut cluster, started) = copying_retained();
    let mut resized = database(1);
    let Volume::Persistent(volume) = &mut resized.run.volumes[0] else { unreachable!() };
    volume.size_mib = 200;
    cluster.put(resized).unwrap();
    assert!(cluster.state.is_awaited(started.source));
    finish_retained(&mut cluster);
    assert!(cluster.state.is_awaited(started.target) && !cluster.state.is_awaited(started.source));
}

#[test]
fn copy_of_a_retained_volume_is_dropped_whatever_ends_its_move() {
    let endings: [fn(&mut Cluster, InstanceId); 5] = [
        |cluster, source| drop(restore(cluster, &[source]).unwrap()),
        |cluster, volume| drop(change(cluster, VolumeChange::Remove { volume }).unwrap()),
        |cluster, _| drop(change(cluster, VolumeChange::CancelMove { app: id(DB) }).unwrap()),
        |cluster, _| cluster.wait(8 * 24 * 3_600_000),
        |cluster, _| {
            cluster.submit(Command::MarkLost { node: NodeId::new("n2") }).unwrap();
            cluster.submit(Command::RemoveNode { node: NodeId::new("n2") }).unwrap();
        },
    ];
    for end in endings {
        let (mut cluster, started) = copying_retained();
        end(&mut cluster, started.source);
        assert_eq!((cluster.state.running_moves().count(), move_records(&cluster)), (0, 0));
        assert!(cluster.state.reservation(started.target).is_none_or(|copy| copy.pending_removal));
    }
}

#[test]
fn cluster_restore_ends_the_move_record_of_a_removed_app() {
    let (cluster, _) = copying_retained();
    let member = Member { link: String::new(), http: String::new(), disk: 0 };
    assert_eq!(move_records(&Cluster::with_new_leader(cluster.state.restored(1_000_000, member))), 0);
}
