//! Shared volumes: sharers run on the owner's current volume and no other, whatever happens to it.

use crate::job_runs::release_commands::{deploy, exit, job, outcome};
use crate::storage::volumes::{assert_conflict, change, database, reserved_mib};
use crate::support::*;
use cluster::dry_run::consolidation::{Options, consolidate};
use cluster::scheduling::explain;
use cluster::state::format_version::FORMAT_VERSION;
use cluster::volume_moves::{Action, Attempts, choose_target, next_action};
use cluster::*;
use std::collections::{BTreeMap, BTreeSet};

pub(crate) const WEB: &str = "/shop/web";
pub(crate) const WORKER: &str = "/shop/worker";

/// Returns the description of a node whose agent can mount shared volumes.
pub(crate) fn current_node(name: &str) -> NodeDescription {
    let mut node = node(name, &[]);
    node.versions.insert(PROTOCOL_REVISION_KEY.to_owned(), PROTOCOL_REVISION.to_string());
    node
}

/// Returns a cluster with the nodes `n1`, `n2` and `n3`.
pub(crate) fn cluster() -> Cluster {
    let mut cluster = Cluster::with_nodes(0);
    cluster.submit(Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    for name in ["n1", "n2", "n3"] {
        cluster.submit(Command::Register { node: current_node(name) }).unwrap();
    }
    cluster
}

/// Returns an app with the volume `/data`.
pub(crate) fn owner(name: &str) -> AppSpec {
    AppSpec { id: id(name), ..upgrade(database(1), 0, 0) }
}

/// Makes an app mount the volume `/data` of `owner`.
pub(crate) fn mounting(mut spec: AppSpec, owner: &str) -> AppSpec {
    let (container_path, app, name) = (format!("/{owner}"), owner.to_owned(), "/data".to_owned());
    spec.run.volumes.push(Volume::Shared(SharedVolume { container_path, mode: VolumeMode::Rw, app, name }));
    spec
}

pub(crate) fn worker(n: u32) -> AppSpec {
    mounting(app(WORKER, n), "web")
}

pub(crate) fn after(mut spec: AppSpec, dependency: &str) -> AppSpec {
    spec.policy.dependencies.push(PathId::parse(dependency).unwrap());
    spec
}

/// Returns a cluster in which two workers share the volume of `web`, on `n1`.
pub(crate) fn shop() -> Cluster {
    let mut cluster = cluster();
    deploy(&mut cluster, vec![owner(WEB), worker(2)]);
    assert_eq!(volume(&cluster, WEB).node.as_str(), "n1");
    cluster
}

pub(crate) fn volume(cluster: &Cluster, owner: &str) -> Reservation {
    Reservation::clone(cluster.state.active_volumes(cluster.app(owner)).next().unwrap())
}

/// Returns the volumes that an app's desired instances mount, and checks that each is on its instance's node.
pub(crate) fn mounted(cluster: &Cluster, app: &str) -> Vec<InstanceId> {
    let mut all = Vec::new();
    for instance in cluster.wanted(app).into_iter().map(|id| cluster.state.instance(id).unwrap()) {
        for id in cluster.state.assignment(instance).mounted_reservations() {
            assert_eq!(cluster.state.reservation(id).unwrap().node, instance.node);
            all.push(id);
        }
    }
    all
}

/// Asserts that `web` and both workers run on one volume, and returns it.
fn together(cluster: &Cluster) -> Reservation {
    let current = volume(cluster, WEB);
    assert_eq!((mounted(cluster, WEB), mounted(cluster, WORKER)), (vec![current.id], vec![current.id; 2]));
    current
}

fn explanation(cluster: &Cluster, app: &str) -> String {
    explain::sentences(&cluster.state, cluster.app(app), cluster.state.moment()).join("\n")
}

fn start_move(cluster: &mut Cluster, owner: &str, to: &str) {
    let volume = volume(cluster, owner).id;
    change(cluster, VolumeChange::Move { volume, to: NodeId::new(to) }).unwrap();
}

fn step(cluster: &mut Cluster, owner: &str, step: MoveStep) -> Result<Applied, Rejected> {
    let generation = cluster.app(owner).volume_move.as_ref().unwrap().generation;
    change(cluster, VolumeChange::StepMove { app: id(owner), generation, step })
}

fn finish_move(cluster: &mut Cluster, owner: &str) {
    for next in [MoveStep::Stop, MoveStep::Switch] {
        step(cluster, owner, next).unwrap();
        cluster.settle();
    }
}

fn drain(cluster: &mut Cluster, node: &str) {
    let options = Some(CordonOptions { drains: true, ..CordonOptions::default() });
    cluster.submit(Command::Cordon { node: NodeId::new(node), options }).unwrap();
    cluster.settle();
}

fn action(cluster: &Cluster) -> Action {
    next_action(&cluster.state, cluster.app(WEB), &Attempts::default(), cluster.state.moment()).unwrap()
}

fn on(spec: AppSpec, nodes: &str) -> AppSpec {
    constrained(spec, &[("hostname", Operator::Like, Some(nodes))])
}

#[test]
fn apps_start_on_one_volume_in_any_order() {
    for apps in [
        vec![owner(WEB), worker(2)],
        vec![after(owner(WEB), WORKER), worker(2)],
        vec![owner(WEB), after(worker(2), WEB)],
    ] {
        let mut cluster = cluster();
        let applied = deploy(&mut cluster, apps);
        assert_eq!(outcome(&cluster, &applied), Some(Outcome::Succeeded));
        assert_eq!(
            (together(&cluster).has_data, cluster.state.reservations().count(), reserved_mib(&cluster)),
            (true, 1, 100)
        );
    }
}

#[test]
fn owner_gets_the_volume_that_a_job_has_filled() {
    let mut cluster = cluster();
    let fill = mounting(job("/shop/fill", ("EKIDEN_JOB", "true")), "web");
    let applied = deploy(&mut cluster, vec![after(owner(WEB), "/shop/fill"), fill]);
    let filled = mounted(&cluster, "/shop/fill");
    assert_eq!((filled.len(), cluster.wanted(WEB).len()), (1, 0));
    exit(&mut cluster, "/shop/fill", 0);
    assert_eq!((mounted(&cluster, WEB), outcome(&cluster, &applied)), (filled, Some(Outcome::Succeeded)));
}

#[test]
fn first_node_meets_the_constraints_and_has_room_for_all() {
    let mut constrained = cluster();
    deploy(&mut constrained, vec![on(owner(WEB), "n1|n3"), after(on(worker(2), "n2|n3"), WEB)]);
    assert_eq!(together(&constrained).node.as_str(), "n3");

    // `n1` is the least loaded node, and has room for each app but not for all.
    let mut crowded = cluster();
    let mut small = current_node("n1");
    small.capacity.cpu_milli = 2_000;
    crowded.submit(Command::Register { node: small }).unwrap();
    deploy(&mut crowded, vec![on(app("/a", 1), "n2"), on(app("/b", 1), "n3")]);
    let mut apps = vec![owner(WEB), after(worker(2), WEB)];
    for spec in &mut apps {
        spec.run.resources.cpu_milli = 1_000;
    }
    deploy(&mut crowded, apps);
    assert_ne!(together(&crowded).node.as_str(), "n1");
}

#[test]
fn sharer_that_cannot_run_on_the_node_waits_and_explains_why() {
    let mut cluster = shop();
    deploy(&mut cluster, vec![on(mounting(app("/shop/other", 1), "web"), "n2")]);
    let text = explanation(&cluster, "/shop/other");
    assert!(
        text.contains("shares the volume of /shop/web, so it must run on n1") && text.contains("hostname"),
        "{text}"
    );

    let mut old = Cluster::with_nodes(1);
    old.submit(Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    deploy(&mut old, vec![owner(WEB), worker(1)]);
    assert!(explanation(&old, WORKER).contains("too old"));
}

#[test]
fn failed_start_of_the_owner_keeps_a_volume_that_a_sharer_may_have_written() {
    let mut cluster = cluster();
    let apps = vec![(owner(WEB), Expect::Any), (worker(2), Expect::Any)];
    cluster.submit(Command::PutApps { apps, force: false }).unwrap();
    let first = together(&cluster);
    let end = Termination { kind: TerminationKind::NotStarted, exit_code: None, message: "no such image".to_owned() };
    cluster.report(cluster.wanted(WEB)[0], protocol::ObservedState::Ended(end));
    cluster.settle();
    cluster.wait(60_000);
    cluster.settle();
    assert_eq!(together(&cluster).id, first.id);
}

#[test]
fn move_switches_only_when_every_sharer_is_gone() {
    let mut cluster = shop();
    let (holder, workers) = (cluster.wanted(WEB)[0], cluster.wanted(WORKER));
    drain(&mut cluster, "n1");
    start_move(&mut cluster, WEB, "n2");
    assert_eq!(cluster.wanted(WORKER), workers, "they run during the drain and the first copy");

    step(&mut cluster, WEB, MoveStep::Stop).unwrap();
    for gone in [holder, workers[0]] {
        cluster.report(gone, protocol::ObservedState::Removed);
    }
    assert!(
        matches!(action(&cluster), Action::Wait(reason) if reason.contains(WORKER)),
        "the last copy must not begin"
    );
    assert_eq!(step(&mut cluster, WEB, MoveStep::Switch).unwrap_err(), Rejected::NoChange);

    cluster.settle();
    assert!(matches!(action(&cluster), Action::Copy { is_final: true, .. }));
    assert!(explanation(&cluster, WORKER).contains("being copied to n2"));
    let version = cluster.app(WORKER).current.version;
    let stale =
        Step::Launch { app: id(WORKER), version, node: NodeId::new("n1"), ports: Vec::new(), reservation: None };
    assert_eq!(cluster.apply(Command::Execute { steps: vec![stale] }).unwrap_err(), Rejected::NoChange);

    step(&mut cluster, WEB, MoveStep::Switch).unwrap();
    cluster.settle();
    assert_eq!(together(&cluster).node.as_str(), "n2");
}

#[test]
fn sharers_return_to_a_cordoned_node_after_an_interrupted_move() {
    for ending in [MoveStep::Resume, MoveStep::Fail(MoveFailure::Interrupted)] {
        let mut cluster = shop();
        let source = together(&cluster).id;
        drain(&mut cluster, "n1");
        start_move(&mut cluster, WEB, "n2");
        for next in [MoveStep::Stop, ending] {
            step(&mut cluster, WEB, next).unwrap();
            cluster.settle();
        }
        assert_eq!(together(&cluster).id, source);
        assert_eq!(cluster.app(WEB).volume_move.as_ref().unwrap().stopped_sharers, BTreeSet::new());
    }
}

#[test]
fn move_needs_a_node_for_the_sharers_and_waits_for_their_jobs() {
    let mut cluster = cluster();
    deploy(&mut cluster, vec![owner(WEB), on(worker(2), "n1|n3")]);
    let (source, now) = (together(&cluster), cluster.state.moment());
    assert_eq!(choose_target(&cluster.state, &source, None, now).unwrap().as_str(), "n3");
    let error = choose_target(&cluster.state, &source, Some(&NodeId::new("n2")), now).unwrap_err().to_string();
    assert!(error.contains("/shop/worker moves with it"), "{error}");

    deploy(&mut cluster, vec![mounting(job("/shop/fill", ("EKIDEN_JOB", "true")), "web")]);
    start_move(&mut cluster, WEB, "n3");
    assert_eq!(action(&cluster), Action::Wait("waiting for the job /shop/fill to finish".to_owned()));
}

#[test]
fn volumes_of_several_owners_are_placed_and_moved_together() {
    const MEDIA: &str = "/shop/media";
    let mut cluster = cluster();
    deploy(&mut cluster, vec![owner(MEDIA), owner(WEB), mounting(worker(1), "media")]);
    assert_eq!(mounted(&cluster, WORKER).len(), 2);

    start_move(&mut cluster, WEB, "n2");
    change(&mut cluster, VolumeChange::CancelMove { app: id(WEB) }).unwrap();
    assert!(cluster.app(MEDIA).running_move().is_none());

    start_move(&mut cluster, WEB, "n3");
    finish_move(&mut cluster, WEB);
    assert!(cluster.wanted(WORKER).is_empty() && explanation(&cluster, WORKER).contains("ekiden volume move"));
    finish_move(&mut cluster, MEDIA);
    assert_eq!((mounted(&cluster, WORKER).len(), volume(&cluster, MEDIA).node.as_str()), (2, "n3"));
}

#[test]
fn consolidation_moves_sharers_with_their_volume() {
    let cluster = shop();
    let options = Options { keep: ["n2", "n3"].map(NodeId::new).into(), move_volumes: true, ..Options::default() };
    let plan = consolidate(&cluster.state, &options, cluster.state.moment()).unwrap();
    assert!(
        plan.freed.iter().any(|(_, moves)| moves.contains_key(&id(WEB)) && moves.contains_key(&id(WORKER))),
        "{plan:?}"
    );
}

/// Every container counts its writes on its volume until it is removed, and the leader copies that count when it may.
#[test]
fn no_write_of_a_sharer_is_lost_in_any_order_of_steps_and_faults() {
    let mut n_switches = 0;
    for seed in 0..100 {
        let (mut rng, mut cluster) = (fastrand::Rng::with_seed(seed), shop());
        let (mut disks, mut n_written) = (BTreeMap::from([(together(&cluster).id, 0)]), 0);
        // The phase whose last copy is complete.
        let mut copied = None;
        for _ in 0..100 {
            let instances: Vec<_> = cluster.state.instances().cloned().collect();
            for volume in instances.iter().flat_map(|instance| instance.mounted_reservations()) {
                *disks.entry(volume).or_default() += 1;
                n_written += 1;
            }
            let (source, running) = (volume(&cluster, WEB), cluster.app(WEB).running_move().cloned());
            match (rng.u8(..12), running) {
                (0..=3, _) => {
                    let stopping = instances.iter().filter(|instance| instance.goal != Goal::Run).collect::<Vec<_>>();
                    match rng.choice(stopping) {
                        Some(instance) => cluster.report(instance.id, protocol::ObservedState::Removed),
                        None => cluster.run_agents(Health::Healthy),
                    }
                }
                (4, _) => {
                    let apps = vec![Scaling { app: id(WORKER), instances: rng.u32(..4), expect: Expect::Any }];
                    cluster.submit(Command::ScaleApps { apps, force: true }).unwrap();
                }
                (5, Some(_)) => drop(step(&mut cluster, WEB, MoveStep::Resume)),
                (6, Some(_)) => drop(step(&mut cluster, WEB, MoveStep::Stop)),
                (_, Some(current)) if copied == Some(current.generation) => {
                    step(&mut cluster, WEB, MoveStep::Switch).unwrap();
                    n_switches += 1;
                }
                (_, Some(current)) => {
                    if let Action::Copy { is_final, .. } = action(&cluster) {
                        disks.insert(current.target, disks[&source.id]);
                        copied = is_final.then_some(current.generation);
                    }
                }
                (_, None) => {
                    let to = choose_target(&cluster.state, &source, None, cluster.state.moment()).unwrap();
                    start_move(&mut cluster, WEB, to.as_str());
                }
            }
            assert_eq!(disks[&volume(&cluster, WEB).id], n_written, "seed {seed}");
        }
    }
    assert!(n_switches > 100, "{n_switches}");
}

#[test]
fn sharers_stop_for_an_import_and_follow_its_outcome() {
    for is_cancelled in [false, true] {
        let mut cluster = shop();
        let old = together(&cluster).id;
        let import = VolumeChange::Import { app: id(WEB), source: None, options: ImportOptions::default() };
        change(&mut cluster, import).unwrap();
        cluster.remove_stopped();
        assert!(cluster.wanted(WORKER).is_empty() && explanation(&cluster, WORKER).contains("being imported"));
        if is_cancelled {
            change(&mut cluster, VolumeChange::CancelImport { app: id(WEB) }).unwrap();
        }
        cluster.settle();
        assert_eq!(together(&cluster).id == old, is_cancelled);

        if !is_cancelled {
            let restore = VolumeChange::Restore { volumes: vec![old], app: id(WEB), replace: Vec::new(), force: false };
            change(&mut cluster, restore).unwrap();
            cluster.settle();
            assert_eq!(together(&cluster).id, old);
        }
    }
}

#[test]
fn sharer_waits_until_the_owner_has_loaded_its_snapshot() {
    let (mut cluster, mut web) = (cluster(), owner(WEB));
    web.policy.add_labels([("EKIDEN_DATA", "/shop/nightly")]);
    let apps = vec![(after(web.clone(), WORKER), Expect::Any), (worker(2), Expect::Any)];
    assert_conflict(cluster.submit(Command::PutApps { apps, force: false }), "make /shop/worker depend on /shop/web");

    cluster
        .submit(Command::PutApps { apps: vec![(web, Expect::Any), (worker(2), Expect::Any)], force: false })
        .unwrap();
    assert!(cluster.wanted(WORKER).is_empty() && explanation(&cluster, WORKER).contains("load its snapshot"));
    cluster.settle();
    together(&cluster);
}

#[test]
fn wiped_volume_is_destroyed_only_after_its_sharers_are_gone() {
    let mut cluster = shop();
    let (old, instances) = (together(&cluster), cluster.wanted(WEB));
    let deletes = |cluster: &Cluster| -> Vec<InstanceId> {
        cluster.state.pending_volume_deletes(cluster.state.node(&old.node).unwrap()).collect()
    };
    cluster.submit(Command::Kill { instances: instances.clone(), scale: false, force: false, wipe: true }).unwrap();
    cluster.report(instances[0], protocol::ObservedState::Removed);
    assert_eq!(deletes(&cluster), []);
    cluster.settle();
    assert_eq!(deletes(&cluster), [old.id]);

    let (new, instances) = (together(&cluster).id, cluster.wanted(WORKER));
    cluster.submit(Command::Kill { instances, scale: false, force: false, wipe: true }).unwrap();
    cluster.settle();
    assert_eq!(together(&cluster).id, new, "wiping a sharer leaves the owner's data");
}

#[test]
fn sharers_wait_for_a_lost_node_and_follow_a_restore() {
    let (mut cluster, mut web) = (cluster(), owner(WEB));
    web.policy.add_labels([("EKIDEN_ON_NODE_LOSS", "restore")]);
    deploy(&mut cluster, vec![web, worker(2)]);
    let (old, workers) = (together(&cluster), cluster.wanted(WORKER));
    cluster.submit(Command::MarkLost { node: old.node.clone() }).unwrap();
    cluster.wait(600_000);
    assert_eq!(cluster.wanted(WORKER), workers);

    let source = ImportSource { requested: WEB.parse().unwrap(), taken: Timestamp(5) };
    change(&mut cluster, VolumeChange::ReplaceLost { volume: old.id, source }).unwrap();
    cluster.settle();
    assert_ne!(together(&cluster).node, old.node);
    cluster.submit(Command::Register { node: current_node(old.node.as_str()) }).unwrap();
    assert!(workers.iter().all(|id| cluster.state.must_stop(cluster.state.instance(*id).unwrap())));
}

#[test]
fn sharer_does_not_create_an_empty_volume_for_data_that_is_missing() {
    let mut cluster = shop();
    cluster.submit(Command::MarkLost { node: NodeId::new("n1") }).unwrap();
    cluster.submit(Command::RemoveNode { node: NodeId::new("n1") }).unwrap();
    cluster.settle();
    assert_eq!((cluster.state.reservations().count(), cluster.wanted(WORKER).len()), (0, 0));
    assert!(explanation(&cluster, WORKER).contains("waits for its data"));
}

#[test]
fn sharers_are_pending_until_they_are_healthy_on_the_imported_volume() {
    let mut cluster = shop();
    let is_pending = |cluster: &Cluster| cluster.state.pending_sharers(&volume(cluster, WEB)) == [&id(WORKER)];
    assert!(!is_pending(&cluster));
    change(&mut cluster, VolumeChange::Import { app: id(WEB), source: None, options: ImportOptions::default() })
        .unwrap();
    cluster.remove_stopped();
    cluster.run_agents(Health::Healthy);
    assert!(cluster.app(WEB).running_import().is_none() && is_pending(&cluster));
    cluster.settle();
    assert!(!is_pending(&cluster));
}
