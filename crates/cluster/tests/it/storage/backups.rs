//! Scheduled backups: when they are due, what their status is, and which ones expire.

use crate::storage::volumes::{change, database, in_use};
use crate::support::*;
use cluster::backups::verification::{Status as Verified, other_nodes};
use cluster::backups::{Attempt, Observation, Report, Status, assess, expired};
use cluster::copies::{ReleaseMode, copies};
use cluster::state::format_version::FORMAT_VERSION;
use cluster::*;
use model::protocol::DataState;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::collections::BTreeMap;

const MINUTE: u64 = 60_000;
const HOUR: u64 = 60 * MINUTE;

fn labelled(mut spec: AppSpec, labels: &[(&str, &str)]) -> AppSpec {
    spec.policy.add_labels(labels.iter().map(|it| (it.0.to_owned(), it.1.to_owned())));
    spec
}

/// `/db`, with hourly backups of which two are kept.
fn hourly(instances: u32) -> AppSpec {
    labelled(database(instances), &[("EKIDEN_BACKUP_SCHEDULE", "@hourly"), ("EKIDEN_BACKUP_KEEP", "2")])
}

/// A cluster of one node, and what its leader sees in the store.
struct World {
    cluster: Cluster,
    seen: Observation,
}

impl World {
    fn new(spec: AppSpec) -> Self {
        let mut cluster = Cluster::with_nodes(1);
        cluster.submit(Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
        let mut world = Self { cluster, seen: Observation::default() };
        world.deploy(spec);
        world.store();
        world
    }

    fn deploy(&mut self, spec: AppSpec) {
        self.cluster.put(spec).unwrap();
        self.cluster.settle();
    }

    fn advance_to(&mut self, now: u64) {
        self.cluster.wait(now - self.cluster.state.time().0);
    }

    fn store(&mut self) -> &mut Vec<(DataSnapshot, DataState)> {
        &mut self.seen.stores.entry(NodeId::new("n1")).or_default().snapshots
    }

    fn report(&self, now: u64) -> Report {
        assess(&self.cluster.state, self.cluster.app("/db"), &self.seen, Timestamp(now)).unwrap()
    }

    /// Returns the status, and whether a backup starts.
    fn step(&self, now: u64) -> (Status, bool) {
        let report = self.report(now);
        (report.status, report.take.is_some())
    }

    /// Takes the backup that must be due, and leaves it in this state.
    fn take(&mut self, now: u64, state: DataState) -> DataSnapshot {
        let snapshot = self.report(now).take.expect("a backup is due").1.snapshot();
        self.seen.attempts.insert(snapshot.origin.volume, Attempt { at: snapshot.taken, error: None });
        self.store().push((snapshot.clone(), state));
        snapshot
    }

    fn succeed(&mut self, hours: impl IntoIterator<Item = u64>) {
        for hour in hours {
            self.take(hour * HOUR, DataState::Kept);
        }
    }

    /// Records the result of a verification that started a minute after the backup of this hour.
    fn set_verified(&mut self, hour: u64, outcome: VerificationOutcome) {
        let (snapshot, _) = self.store().iter_mut().find(|(it, _)| it.taken.0 == hour * HOUR).unwrap();
        let started = snapshot.taken.plus_ms(MINUTE);
        snapshot.verification =
            Some(Box::new(Verification { started, duration_ms: 1500, node: NodeId::new("n1"), outcome }));
    }

    /// Returns the hours of the expired backups.
    fn expired(&self) -> Vec<u64> {
        let all = expired(&self.cluster.state, self.cluster.app("/db"), &self.seen, Timestamp(100 * HOUR));
        all.iter().map(|it| it.1.taken.unwrap().0 / HOUR).collect()
    }
}

fn failed() -> DataState {
    DataState::Failed("disk full".to_owned())
}

#[test]
fn takes_one_backup_per_scheduled_time() {
    let mut world = World::new(hourly(1));
    assert_eq!(world.step(HOUR - 1), (Status::Pending, false));
    world.take(HOUR, DataState::Making);
    assert_eq!(world.step(HOUR + 5 * MINUTE), (Status::Running, false));
    world.store()[0].1 = DataState::Kept;
    let report = world.report(2 * HOUR - 1);
    assert_eq!((report.status, report.take, report.check_at), (Status::Ok, None, Timestamp(2 * HOUR)));
    assert_eq!(world.step(2 * HOUR), (Status::Pending, true));
}

#[test]
fn makes_up_one_backup_after_an_outage() {
    let mut world = World::new(hourly(1));
    assert_eq!(world.step(30 * HOUR + MINUTE), (Status::Late, true));
    world.take(30 * HOUR + MINUTE, DataState::Kept);
    assert_eq!(world.step(30 * HOUR + 2 * MINUTE), (Status::Ok, false));
}

#[test]
fn does_not_back_up_a_recreated_app_before_its_next_scheduled_time() {
    let mut world = World::new(hourly(1));
    world.succeed([1]);
    world.cluster.submit(Command::RemoveApp { app: id("/db"), force: false }).unwrap();
    world.cluster.settle();
    world.advance_to(5 * HOUR + MINUTE);
    world.deploy(hourly(1));
    assert_eq!(world.step(5 * HOUR + 30 * MINUTE), (Status::Ok, false));
    assert!(world.step(6 * HOUR).1);
}

#[test]
fn retries_a_failed_backup_with_growing_delays() {
    let mut world = World::new(hourly(1));
    let mut tries = Vec::new();
    for second in 0..200 {
        if world.step(HOUR + second * 1000).1 {
            world.take(HOUR + second * 1000, failed());
            tries.push(second);
        }
    }
    assert_eq!(tries, [0, 10, 20, 40, 80, 160]);
    world.take(HOUR + 10 * MINUTE, DataState::Making);
    let report = world.report(HOUR + 11 * MINUTE);
    assert_eq!((report.status, report.reason.as_deref()), (Status::Failed, Some("disk full")));
    world.store().last_mut().unwrap().1 = DataState::Kept;
    assert_eq!(world.step(HOUR + 12 * MINUTE), (Status::Ok, false));
}

#[test]
fn takes_a_due_backup_although_the_store_cannot_be_listed() {
    let mut world = World::new(hourly(1));
    world.seen.stores.values_mut().for_each(|it| it.error = Some("access denied".to_owned()));
    assert_eq!(world.step(HOUR), (Status::Failed, true));
    assert!(!world.report(HOUR).is_unprotected, "it may have snapshots");
    world.take(HOUR, DataState::Making);
    assert_eq!(world.step(2 * HOUR), (Status::Failed, true), "an outdated listing does not show what is running");
    world.seen.stores.clear();
    assert_eq!(world.step(HOUR), (Status::Unknown, false));
}

#[test]
fn a_dump_waits_for_a_running_instance() {
    let dumped = |n| labelled(hourly(n), &[("EKIDEN_DUMP", "pg_dump")]);
    let mut world = World::new(dumped(1));
    world.cluster.crash(world.cluster.wanted("/db")[0]);
    assert_eq!([world.step(HOUR), world.step(2 * HOUR)], [(Status::Pending, false), (Status::Late, false)]);
    world.deploy(dumped(0));
    assert_eq!(world.step(2 * HOUR), (Status::Paused, false));
    world.deploy(hourly(0));
    assert!(world.step(2 * HOUR).1, "volumes can be copied while the app is stopped");
}

#[test]
fn other_snapshots_neither_replace_a_backup_nor_expire() {
    let mut world = World::new(hourly(1));
    let own = world.report(HOUR).take.unwrap().1.snapshot();
    let others = [
        DataSnapshot { origin: SnapshotOrigin { scheduled: false, ..own.origin }, ..own.clone() },
        DataSnapshot { origin: SnapshotOrigin { cluster: Some(ClusterId(2)), ..own.origin }, ..own.clone() },
        DataSnapshot { taken: Timestamp(1000 * HOUR), ..own },
    ];
    world.store().extend(others.map(|it| (DataSnapshot { taken: it.taken.plus_ms(1), ..it }, DataState::Kept)));
    assert!(world.step(HOUR + MINUTE).1);
    world.succeed(2..=4);
    assert_eq!(world.expired(), [2]);
}

#[test]
fn backups_whose_key_is_missing_count_as_intact() {
    for (is_inaccessible, expected) in [(true, &[1][..]), (false, &[1, 2])] {
        let mut world = World::new(hourly(1));
        world.succeed(1..=3);
        for (snapshot, state) in &mut world.store()[..2] {
            let stored = model::ResticSnapshot { is_inaccessible, ..model::ResticSnapshot::default() };
            snapshot.format = model::SnapshotFormat::Restic(Box::new(stored));
            *state = DataState::Broken("unreadable".to_owned());
        }
        assert_eq!(world.expired(), expected);
    }
}

#[test]
fn backups_expire_only_after_a_newer_one_has_succeeded() {
    let mut world = World::new(hourly(1));
    world.succeed(1..=2);
    world.take(3 * HOUR, failed());
    world.take(4 * HOUR, DataState::Broken("truncated".to_owned()));
    assert_eq!(world.expired(), [0; 0]);
    world.advance_to(4 * HOUR + MINUTE);
    world.deploy(labelled(hourly(1), &[("EKIDEN_BACKUP_KEEP", "1")]));
    assert_eq!(world.expired(), [0; 0]);
    world.succeed([5]);
    assert_eq!(world.expired(), [1, 2, 3, 4]);
}

#[test]
fn backups_in_use_do_not_expire() {
    let mut world = World::new(hourly(1));
    world.succeed(1..=5);
    let copy = |name, snapshot| labelled(AppSpec { id: id(name), ..database(1) }, &[("EKIDEN_DATA", snapshot)]);
    world.deploy(copy("/pinned", "/db@1970-01-01T01:00:00.000Z"));
    let source = Some(ImportSource { requested: "/db".parse().unwrap(), taken: Timestamp(2 * HOUR) });
    change(&mut world.cluster, VolumeChange::Import { app: id("/pinned"), source, options: ImportOptions::default() })
        .unwrap();
    assert_eq!(world.expired(), [3]);
    world.cluster.settle();
    world.advance_to(5 * HOUR + MINUTE);
    world.cluster.put(copy("/newest", "/db")).unwrap();
    world.succeed(6..=8);
    assert_eq!(world.expired(), [2, 3], "it may be loading any of the later ones");
    world.cluster.settle();
    assert_eq!(world.expired(), [2, 3, 4, 5, 6]);
}

#[test]
fn the_last_backup_of_a_replaced_volume_stays() {
    let mut world = World::new(hourly(1));
    world.succeed(1..=2);
    change(
        &mut world.cluster,
        VolumeChange::Import { app: id("/db"), source: None, options: ImportOptions::default() },
    )
    .unwrap();
    assert!(!world.step(3 * HOUR).1, "the import is in progress");
    world.cluster.settle();
    world.succeed(3..=5);
    assert_eq!(world.expired(), [1, 3]);
}

#[test]
fn the_last_verified_backup_of_each_volume_stays() {
    let mut world = World::new(hourly(1));
    world.succeed(1..=6);
    world.set_verified(1, VerificationOutcome::Passed);
    world.set_verified(2, VerificationOutcome::Passed);
    world.set_verified(4, VerificationOutcome::Failed("no such role".to_owned()));
    assert_eq!(world.expired(), [1, 3]);
    change(
        &mut world.cluster,
        VolumeChange::Import { app: id("/db"), source: None, options: ImportOptions::default() },
    )
    .unwrap();
    world.cluster.settle();
    world.succeed(7..=10);
    world.set_verified(7, VerificationOutcome::Passed);
    assert_eq!(world.expired(), [1, 3, 4, 5, 8]);
}

#[test]
fn a_name_is_ambiguous_from_the_backup_of_an_empty_volume_until_an_import() {
    let mut world = World::new(hourly(1));
    let select = |world: &mut World| {
        let stored = world.store().iter().map(|(snapshot, _)| (snapshot, true));
        let selected = backups::select_snapshot(&"/db".parse().unwrap(), stored);
        selected.map(|it| it.unwrap().taken.0 / HOUR).map_err(|error| error.earlier[0].taken.0 / HOUR)
    };
    let import = |world: &mut World, hour: Option<u64>| {
        let source = hour.map(|hour| ImportSource { requested: "/db".parse().unwrap(), taken: Timestamp(hour * HOUR) });
        change(&mut world.cluster, VolumeChange::Import { app: id("/db"), source, options: ImportOptions::default() })
            .unwrap();
    };
    world.succeed(1..=2);
    import(&mut world, None);
    world.cluster.settle();
    assert_eq!(select(&mut world), Ok(2));
    world.succeed([3]);
    assert_eq!(select(&mut world), Err(2));
    import(&mut world, Some(2));
    world.cluster.settle();
    world.succeed([4]);
    assert_eq!(select(&mut world), Ok(4));
    import(&mut world, None);
    change(&mut world.cluster, VolumeChange::CancelImport { app: id("/db") }).unwrap();
    world.cluster.settle();
    world.succeed([5]);
    assert_eq!(select(&mut world), Ok(5));
}

#[test]
fn each_volume_has_its_own_backups() {
    let mut world = World::new(hourly(2));
    for hour in 1..=3 {
        let taken = [0, 1].map(|n| world.take(hour * HOUR + n, DataState::Kept).origin.volume.unwrap());
        assert!(in_use(&world.cluster).iter().all(|it| taken.contains(it)));
        assert_eq!(world.step(hour * HOUR + MINUTE), (Status::Ok, false));
    }
    assert_eq!(world.expired(), [1, 1]);
}

#[test]
fn reports_a_backup_that_only_its_own_node_stores() {
    let mut world = World::new(hourly(1));
    world.succeed([1]);
    assert_eq!(world.report(HOUR).only_on, None);
    world.store()[0].0.origin.node_local = true;
    assert_eq!(world.report(HOUR).only_on, Some(NodeId::new("n1")));
    let shared = world.seen.stores[&NodeId::new("n1")].clone();
    world.seen.stores.insert(NodeId::new("n2"), shared);
    assert_eq!(world.report(HOUR).only_on, None);
}

#[test]
fn directory_stays_shared_until_another_node_lacks_its_newest_backup() {
    let mut world = World::new(hourly(1));
    let peer = NodeId::new("n2");
    world.succeed([1]);
    world.store()[0].0.origin.node_local = true;
    let first = world.seen.stores[&NodeId::new("n1")].clone();
    let only_on = |world: &mut World, listed: Option<&backups::Listing>| {
        let previous = world.seen.stores.clone();
        world.seen.stores.remove(&peer);
        world.seen.stores.extend(listed.map(|listing| (peer.clone(), listing.clone())));
        world.seen.find_shared_stores(&previous);
        world.report(2 * HOUR).only_on
    };
    assert_eq!(only_on(&mut world, Some(&first)), None);
    world.succeed([2]);
    world.store()[1].0.origin.node_local = true;
    assert_eq!(only_on(&mut world, None), None, "the other node is down");
    assert_eq!(only_on(&mut world, Some(&first)), Some(NodeId::new("n1")), "the other node has only a copy");

    let own = world.seen.stores.insert(NodeId::new("n1"), backups::Listing::default()).unwrap();
    world.seen.stores.insert(peer, own);
    assert_eq!(world.report(2 * HOUR).only_on, None, "the data is on another node than its backup");
}

#[test]
fn only_a_preview_is_anonymized_and_it_has_no_schedule() {
    let spec = labelled(hourly(1), &[("EKIDEN_ANONYMIZE", "scrub"), ("EKIDEN_DATA", "/seed")]);
    let mut cluster = World::new(AppSpec { id: id("/shop/db"), ..spec }).cluster;
    let (base, path) = (PathId::parse("/shop").unwrap(), PathId::parse("/pr").unwrap());
    let apps = copies(&cluster.state, &base, &path, &BTreeMap::new(), true, ReleaseMode::Skip).unwrap();
    let options = EnvironmentOptions { base: Some(base), ..EnvironmentOptions::default() };
    let order = crate::job_runs::release_commands::order(apps);
    cluster.submit(Command::PutEnvironment { path, options, request: order }).unwrap();
    cluster.settle();
    let assigned = |cluster: &Cluster, app| {
        let instance = cluster.state.instance(*cluster.wanted(app).last().unwrap()).unwrap();
        cluster.state.assignment(instance).spec.unwrap().policy.settings.data_snapshot.text().unwrap().to_owned()
    };
    assert_eq!([assigned(&cluster, "/shop/db"), assigned(&cluster, "/pr/db")], ["/seed", "anonymized copy of /seed"]);
    assert!(assigned(&cluster, "/pr/db").parse::<SnapshotName>().is_err(), "earlier agents must reject it");
    assert_eq!(backups::scheduled_apps(&cluster.state).map(|it| it.id.as_str()).collect::<Vec<_>>(), ["/shop/db"]);

    let source = Some(ImportSource { requested: "/shop/db".parse().unwrap(), taken: Timestamp(HOUR) });
    change(&mut cluster, VolumeChange::Import { app: id("/pr/db"), source, options: ImportOptions::default() })
        .unwrap();
    cluster.remove_stopped();
    assert_eq!(assigned(&cluster, "/pr/db"), "anonymized copy of /shop/db@1970-01-01T01:00:00.000Z");
}

const WEEK: u64 = 7 * 24;

impl World {
    /// Returns the status of the verification, and the hour of the backup whose verification starts.
    fn verification(&self, now: u64) -> (Verified, Option<u64>) {
        let report = self.report(now).verification;
        (report.status, report.start.map(|request| request.snapshot.taken.unwrap().0 / HOUR))
    }
}

#[test]
fn verifies_the_first_backup_and_then_one_a_week() {
    let mut world = World::new(hourly(1));
    let mut verified = Vec::new();
    for hour in 1..=2 * WEEK + 5 {
        world.succeed([hour]);
        if let (_, Some(hour)) = world.verification(hour * HOUR + MINUTE) {
            world.set_verified(hour, VerificationOutcome::Passed);
            verified.push(hour);
        }
        assert_eq!(world.verification(hour * HOUR + MINUTE), (Verified::Passed, None));
        let expired = expired(&world.cluster.state, world.cluster.app("/db"), &world.seen, Timestamp(hour * HOUR));
        world.store().retain(|(snapshot, _)| expired.iter().all(|(_, name)| *name != snapshot.id()));
    }
    assert_eq!(verified, [1, 1 + WEEK, 1 + 2 * WEEK]);
}

#[test]
fn a_failed_verification_is_reported_until_one_passes_or_it_is_turned_off() {
    let mut world = World::new(hourly(1));
    world.succeed([1]);
    world.set_verified(1, VerificationOutcome::Failed("no such role".to_owned()));
    assert_eq!(world.verification(HOUR + 2 * MINUTE), (Verified::Failed, None));
    world.succeed([2]);
    assert_eq!(world.verification(2 * HOUR + MINUTE), (Verified::Failed, Some(2)));
    world.set_verified(2, VerificationOutcome::Failed("no such role".to_owned()));
    world.advance_to(2 * HOUR + 2 * MINUTE);
    world.deploy(labelled(hourly(1), &[("EKIDEN_RESTORE", "fixed")]));
    assert_eq!(world.verification(2 * HOUR + 9 * MINUTE), (Verified::Failed, Some(2)));
    world.deploy(labelled(hourly(1), &[("EKIDEN_BACKUP_VERIFY", "off")]));
    assert_eq!(world.verification(2 * HOUR + 9 * MINUTE), (Verified::Off, None));
    world.deploy(labelled(hourly(1), &[("EKIDEN_BACKUP_VERIFY", "2h")]));
    world.succeed([3]);
    world.set_verified(3, VerificationOutcome::Passed);
    world.succeed([4]);
    assert_eq!(world.verification(4 * HOUR + MINUTE), (Verified::Passed, None));
    world.succeed([5]);
    assert_eq!(world.verification(5 * HOUR + MINUTE), (Verified::Pending, Some(5)));
}

#[test]
fn a_manual_snapshot_counts_for_the_status_but_not_for_the_schedule() {
    let mut world = World::new(hourly(1));
    world.succeed([1]);
    world.store()[0].0.origin.scheduled = false;
    world.set_verified(1, VerificationOutcome::Failed("no such role".to_owned()));
    assert_eq!(world.verification(HOUR + MINUTE), (Verified::Failed, None));
    world.set_verified(1, VerificationOutcome::Passed);
    assert_eq!(world.verification(HOUR + MINUTE), (Verified::Passed, None));
    world.succeed([2]);
    assert_eq!(world.verification(2 * HOUR), (Verified::Pending, Some(2)));
}

#[test]
fn a_verification_is_repeated_after_an_agent_crash_but_not_after_a_leader_change() {
    let mut world = World::new(hourly(1));
    world.succeed([1]);
    let request = world.report(HOUR).verification.start.unwrap();
    world.store()[0].0.verification_attempt = Some(Box::new(request.verification()));
    assert_eq!(world.verification(HOUR + MINUTE), (Verified::Running, None));
    world.succeed(2..=4);
    assert_eq!(world.expired(), [2]);
    world.store()[0].0.verification_attempt = None;
    world.seen.verification_attempt = Some(Attempt { at: request.at, error: None });
    assert_eq!(world.verification(4 * HOUR), (Verified::Pending, Some(4)));
}

#[test]
fn a_verification_that_does_not_fit_says_so_or_uses_another_node() {
    let mut world = World::new(hourly(1));
    let mut large = hourly(1);
    let capacity = world.cluster.state.nodes().next().unwrap().description.capacity;
    large.run.resources.memory_bytes = capacity.memory_bytes * 2 / 3;
    world.deploy(large);
    world.succeed([1]);
    let report = world.report(HOUR).verification;
    assert_eq!((report.status, &report.start), (Verified::Skipped, &None));
    assert!(report.reason.unwrap().contains("does not fit"));

    world.cluster.register("n2", &[]).unwrap();
    let others = other_nodes(&world.cluster.state, world.cluster.app("/db"), &world.seen);
    assert_eq!(others, [NodeId::new("n2")].into());
    let shared = world.seen.stores[&NodeId::new("n1")].clone();
    world.seen.stores.insert(NodeId::new("n2"), shared);
    assert_eq!(world.report(HOUR).verification.start.unwrap().node, NodeId::new("n2"));
}

#[test]
fn the_temporary_instance_shares_nothing_with_other_containers() {
    let mut world = World::new(hourly(1));
    world.succeed([1]);
    let mut spec = hourly(1);
    let own = spec.run.volumes.clone();
    let path = "/run/postgresql".to_owned();
    spec.run.volumes.push(Volume::Host(HostVolume {
        container_path: path.clone(),
        host_path: path,
        mode: VolumeMode::Ro,
    }));
    let parameters = [("shm-size", "1g"), ("label", "traefik.enable=true"), ("name", "db"), ("privileged", "true")];
    spec.run.parameters = parameters.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
    world.cluster.put(spec).unwrap();
    let request = world.report(HOUR).verification.start.unwrap();
    let assignment = request.assignment.unwrap();
    assert!(assignment.gateway.is_none() && assignment.reservation.unwrap().is_verification());
    let run = &assignment.spec.unwrap().run;
    assert_eq!(run.volumes, own);
    assert_eq!(run.parameters.iter().map(|(key, _)| key.as_str()).collect::<Vec<_>>(), ["shm-size", "oom-score-adj"]);
    assert!(request.limitation.unwrap().contains("host and external volumes"));
}

#[test]
fn names_apps_with_data_and_no_backup() {
    let mut world = World::new(database(1));
    let unscheduled = |world: &World| backups::unscheduled_apps(&world.cluster.state).count();
    assert_eq!(unscheduled(&world), 1);
    world.deploy(hourly(1));
    assert_eq!((unscheduled(&world), world.report(MINUTE).is_unprotected), (0, true));
    world.succeed([1]);
    assert!(!world.report(HOUR).is_unprotected);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 32, rng_seed: RngSeed::Fixed(7), failure_persistence: None, ..ProptestConfig::default() })]

    /// Faults occur in the first ten minutes of each hour.
    #[test]
    fn crashes_and_leader_changes_neither_skip_nor_repeat_a_backup(faults in any::<[[u8; 10]; 4]>()) {
        let mut world = World::new(hourly(1));
        for (hour, faults) in (1..).zip(faults) {
            for minute in 0..60 {
                let (now, fault) = (hour * HOUR + minute as u64 * MINUTE, faults.get(minute).map(|it| it % 5));
                match fault {
                    // The agent crashes.
                    Some(0) => world.store().retain(|it| it.1 == DataState::Kept),
                    // The leader changes.
                    Some(1) => world.seen.attempts.clear(),
                    Some(2) => {}
                    _ => {
                        let outcome = if fault == Some(3) { failed() } else { DataState::Kept };
                        world.store().iter_mut().filter(|it| it.1 == DataState::Making).for_each(|it| it.1 = outcome.clone());
                    }
                }
                if world.step(now).1 {
                    world.take(now, DataState::Making);
                }
            }
        }
        let stored: Vec<u64> = world.store().iter().filter(|it| it.1 == DataState::Kept).map(|it| it.0.taken.0 / HOUR).collect();
        prop_assert_eq!(stored, [1, 2, 3, 4]);
    }
}

#[test]
fn store_is_listed_again_soon_until_its_node_responds_or_is_lost() {
    let mut world = World::new(hourly(1));
    world.seen.stores.clear();
    assert_eq!(world.report(MINUTE).check_at, Timestamp(MINUTE + 1_000));
    world.cluster.submit(Command::MarkLost { node: NodeId::new("n1") }).unwrap();
    assert_eq!(world.report(MINUTE).check_at, Timestamp(6 * MINUTE));
}
