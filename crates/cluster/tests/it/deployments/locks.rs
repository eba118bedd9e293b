//! What locks and pins block, and how they end.

use crate::support::{Cluster, app, id, image, settings};
use cluster::*;
use std::sync::Arc;

const HOUR_MS: u64 = 3_600_000;

/// Builds a command for a cluster.
type CommandFactory = Box<dyn Fn(&Cluster) -> Command>;

fn path(text: &str) -> PathId {
    PathId::parse(text).expect("a valid path")
}

fn options(reason: &str, for_ms: Option<u64>) -> LockOptions {
    LockOptions { reason: reason.to_owned(), link: String::new(), for_ms }
}

fn lock(cluster: &mut Cluster, who: &str, at: &str, for_ms: Option<u64>) -> Result<Arc<Lock>, Rejected> {
    let command = Command::Lock { path: path(at), options: options("load test", for_ms) };
    cluster.submit_as(who, command).map(|it| it.lock.expect("a lock"))
}

fn put(spec: AppSpec) -> Command {
    Command::PutApps { apps: vec![(spec, Expect::Any)], force: true }
}

/// Returns the lock that blocked a command, if any.
fn guard(result: Result<Applied, Rejected>) -> Option<LockConflict> {
    match result {
        Err(Rejected::LockConflict(guard)) => Some(guard),
        Ok(_) | Err(Rejected::NoChange) => None,
        Err(other) => panic!("{other:?}"),
    }
}

/// A cluster in which `/pay/api`, `/pay/db` and `/web` run.
fn running() -> Cluster {
    let mut cluster = Cluster::with_nodes(3);
    for name in ["/pay/api", "/pay/db", "/web"] {
        cluster.put(app(name, 2)).unwrap();
        cluster.settle();
    }
    cluster
}

#[test]
fn lock_blocks_definition_changes_but_not_recovery() {
    let pay = || path("/pay");
    let api = || id("/pay/api");
    let before = running().app("/pay/api").current.version;
    let tree = running().state.tree_versions().next().unwrap();
    let unlisted = GroupUpdate { id: path("/"), apps: None, groups: Some(Vec::new()), dependencies: None };
    let depends = GroupUpdate { id: path("/pay/x"), apps: None, groups: None, dependencies: Some(vec![path("/web")]) };
    let kill =
        |scale| move |it: &Cluster| Command::Kill { instances: it.wanted("/pay/api"), scale, force: true, wipe: false };
    let always = |command: Command| move |_: &Cluster| command.clone();
    let refused: Vec<CommandFactory> = vec![
        Box::new(always(put(image(app("/pay/api", 2), "web:2")))),
        Box::new(always(put(app("/pay/new", 1)))),
        Box::new(always(Command::ScaleApps {
            apps: vec![Scaling { app: api(), instances: 3, expect: Expect::Any }],
            force: true,
        })),
        Box::new(always(Command::RestartApp { app: api(), force: true })),
        Box::new(always(Command::RemoveApp { app: api(), force: true })),
        Box::new(always(Command::RestoreApp {
            app: api(),
            version: before,
            pin: Some(LockOptions::default()),
            force: true,
        })),
        Box::new(always(Command::PutGroup { update: unlisted, absent: false, force: true })),
        Box::new(always(Command::PutGroup { update: depends, absent: false, force: true })),
        Box::new(always(Command::ScaleGroup { group: path("/"), factor_ppm: 2_000_000, force: true })),
        Box::new(always(Command::RestoreGroup { group: pay(), version: tree, force: true })),
        Box::new(always(Command::RemoveGroup { group: pay(), force: true })),
        Box::new(kill(true)),
        Box::new(always(Command::Pin { app: api(), options: LockOptions::default() })),
        Box::new(always(Command::Lock { path: path("/"), options: LockOptions::default() })),
        Box::new(always(Command::Lock { path: path("/pay/api"), options: LockOptions::default() })),
    ];
    let taken: Vec<CommandFactory> = vec![
        Box::new(always(put(app("/pay/api", 2)))),
        Box::new(always(put(image(app("/web", 2), "web:2")))),
        Box::new(always(Command::ResetBackoff { app: api() })),
        Box::new(always(Command::Lock { path: path("/web"), options: LockOptions::default() })),
        Box::new(kill(false)),
    ];
    for (commands, is_refused) in [(refused, true), (taken, false)] {
        for command in commands {
            let mut cluster = running();
            let held = lock(&mut cluster, "anna", "/pay", None).unwrap();
            let command = command(&cluster);
            let before = cluster.state.clone();
            let guard = guard(cluster.submit_as("ben", command.clone()));
            assert_eq!(guard.as_ref().map(|it| &it.lock), is_refused.then_some(&held), "{command:?}");
            if is_refused {
                assert!(before.apps().eq(cluster.state.apps()), "{command:?}");
            }
            // The lock's owner and the control plane are never blocked.
            let mut cluster = running();
            lock(&mut cluster, "anna", "/pay", None).unwrap();
            assert_eq!(self::guard(cluster.submit_as("anna", command.clone())), None, "{command:?}");
            let mut cluster = running();
            lock(&mut cluster, "anna", "/pay", None).unwrap();
            assert_eq!(self::guard(cluster.submit(command.clone())), None, "{command:?}");
        }
    }
}

#[test]
fn active_deployment_continues_under_lock_and_others_cannot_end_it() {
    for command in [|deployment| Command::RollBack { deployment }, |deployment| Command::Cancel { deployment }] {
        let mut cluster = running();
        let update = put(image(app("/pay/api", 2), "web:2"));
        let deployment = cluster.submit_as("ben", update).unwrap().deployment.unwrap();
        lock(&mut cluster, "anna", "/pay/api", None).unwrap();
        assert!(guard(cluster.submit_as("ben", command(deployment))).is_some());
        cluster.settle();
        assert!(!cluster.is_deploying());
        assert_eq!(cluster.app("/pay/api").current.spec.run.image, "web:2");
    }
}

#[test]
fn data_is_not_destroyed_under_a_lock() {
    let mut cluster = running();
    let volume = PersistentVolume { container_path: "data".to_owned(), size_mib: 1, mode: VolumeMode::Rw };
    let mut spec = app("/pay/files", 1);
    spec.run.volumes.push(Volume::Persistent(volume));
    spec.policy.upgrade.max_over_ppm = 0;
    cluster.put(spec).unwrap();
    cluster.settle();
    lock(&mut cluster, "anna", "/pay", None).unwrap();
    let kill = |cluster: &Cluster, wipe| Command::Kill {
        instances: cluster.wanted("/pay/files"),
        scale: false,
        force: false,
        wipe,
    };
    let wipe = kill(&cluster, true);
    assert!(guard(cluster.submit_as("ben", wipe)).is_some());
    let replace = kill(&cluster, false);
    assert_eq!(guard(cluster.submit_as("ben", replace)), None);
}

#[test]
fn rejection_names_owner_reason_and_fix() {
    let mut cluster = running();
    let link = "https://issues/1423".to_owned();
    let options = LockOptions { reason: "load test".to_owned(), link, for_ms: Some(HOUR_MS) };
    cluster.submit_as("anna", Command::Lock { path: path("/pay"), options }).unwrap();
    let since = cluster.state.time();
    cluster.wait(HOUR_MS / 2);
    let refused = cluster.submit_as("ben", put(image(app("/pay/api", 2), "web:2"))).unwrap_err();
    let until = since.plus_ms(HOUR_MS);
    assert_eq!(
        refused.to_string(),
        format!(
            "'/pay/api' is locked by anna since {since}, as part of '/pay', until {until}: load test \
             (https://issues/1423). Ask anna, wait, or break the lock: `ekiden unlock /pay --break REASON`"
        )
    );
}

#[test]
fn lock_ends_by_release_expiry_or_break() {
    let update = || put(image(app("/pay/api", 2), "web:2"));
    let ended = |applied: Applied| match applied.events.into_iter().next() {
        Some(Event::LockEnded { how, .. }) => how,
        other => panic!("{other:?}"),
    };
    let unlock =
        |lock: &Lock, reason: Option<&str>| Command::Unlock { lock: lock.id, broken: reason.map(str::to_owned) };

    let mut cluster = running();
    let held = lock(&mut cluster, "anna", "/pay", None).unwrap();
    assert!(guard(cluster.submit_as("ben", unlock(&held, None))).is_some());
    let how = ended(cluster.submit_as("ben", unlock(&held, Some("incident"))).unwrap());
    assert_eq!(how, LockEnd::Broken { by: "ben".to_owned(), reason: "incident".to_owned() });
    assert_eq!(cluster.submit_as("ben", unlock(&held, None)).unwrap_err(), Rejected::NoLock { lock: held.id });
    assert_eq!(guard(cluster.submit_as("ben", update())), None);

    let held = lock(&mut cluster, "anna", "/pay", None).unwrap();
    let how = ended(cluster.submit_as("anna", unlock(&held, Some("not needed"))).unwrap());
    assert_eq!(how, LockEnd::Released { by: "anna".to_owned() });

    lock(&mut cluster, "anna", "/pay", None).unwrap();
    cluster.wait(LOCK_MS - 10);
    assert!(guard(cluster.submit_as("ben", put(image(app("/pay/api", 2), "web:3")))).is_some());
    cluster.wait(20);
    assert_eq!(cluster.state.locks().count(), 0);
    assert_eq!(guard(cluster.submit_as("ben", put(image(app("/pay/api", 2), "web:3")))), None);
}

#[test]
fn lock_survives_leader_change_and_expires_on_time() {
    let mut cluster = running();
    lock(&mut cluster, "anna", "/pay", Some(HOUR_MS)).unwrap();
    // Simulate a server that starts from a snapshot.
    cluster.state = cluster.state.clone().indexed();
    cluster.work_queue = WorkQueue::everything(&cluster.state);
    cluster.wait(HOUR_MS - 100);
    assert!(guard(cluster.submit_as("ben", put(image(app("/pay/api", 2), "web:2")))).is_some());
    cluster.wait(200);
    assert_eq!(cluster.state.locks().count(), 0, "the new leader expires it");
    assert_eq!(cluster.work_queue.n_timers(), WorkQueue::everything(&cluster.state).n_timers());
}

#[test]
fn owner_can_extend_lock_up_to_a_week() {
    let mut cluster = running();
    let first = lock(&mut cluster, "anna", "/pay", Some(HOUR_MS)).unwrap();
    cluster.wait(HOUR_MS / 2);
    let again =
        Command::Lock { path: path("/pay"), options: LockOptions { for_ms: Some(u64::MAX), ..LockOptions::default() } };
    let extended = cluster.submit_as("anna", again).unwrap().lock.unwrap();
    assert_eq!((extended.id, &extended.reason, extended.since), (first.id, &first.reason, first.since));
    assert_eq!(extended.until, Some(cluster.state.moment().plus_ms(LOCK_MS_MAX)));
    cluster.wait(HOUR_MS);
    assert_eq!(cluster.state.locks().count(), 1);
}

#[test]
fn limits_lock_count_and_text_length() {
    let mut cluster = running();
    for n in 0..LOCKS_MAX {
        cluster
            .submit(Command::PutGroup {
                update: GroupUpdate { id: path(&format!("/g{n}")), apps: None, groups: None, dependencies: None },
                absent: false,
                force: true,
            })
            .unwrap();
        lock(&mut cluster, "anna", &format!("/g{n}"), None).unwrap();
    }
    assert_eq!(lock(&mut cluster, "ben", "/web", None).unwrap_err(), Rejected::TooManyLocks { max: LOCKS_MAX });
    lock(&mut cluster, "anna", "/g0", Some(HOUR_MS)).unwrap();
    let long = LockOptions { reason: "é".repeat(LOCK_TEXT_BYTES_MAX), link: "x".repeat(1 << 20), for_ms: None };
    let pin = cluster.submit_as("ben", Command::Pin { app: id("/web"), options: long }).unwrap().lock.unwrap();
    assert_eq!((pin.reason.len(), pin.link.len()), (LOCK_TEXT_BYTES_MAX, LOCK_TEXT_BYTES_MAX));
    let nowhere = Command::Lock { path: path("/nowhere"), options: LockOptions::default() };
    assert_eq!(cluster.submit_as("ben", nowhere).unwrap_err(), Rejected::NoPath { path: path("/nowhere") });
}

#[test]
fn rollback_pins_and_blocks_next_deploy() {
    let mut cluster = running();
    let good = cluster.app("/pay/api").current.version;
    cluster.submit_as("ci", put(image(app("/pay/api", 2), "web:2"))).unwrap();
    cluster.settle();
    cluster
        .submit_as(
            "ben",
            Command::ScaleApps {
                apps: vec![Scaling { app: id("/pay/api"), instances: 5, expect: Expect::Any }],
                force: false,
            },
        )
        .unwrap();
    cluster.settle();
    let pin = Some(options("answers 500", None));
    cluster.submit_as("anna", Command::RestoreApp { app: id("/pay/api"), version: good, pin, force: false }).unwrap();
    cluster.settle();
    let now = &cluster.app("/pay/api").current.spec;
    assert_eq!((now.run.image.as_str(), now.instances), ("web:1", 5), "a rollback keeps the instance count");

    // The pin blocks its owner too, because CI jobs run under users' names.
    for who in ["ci", "anna"] {
        let refused = cluster.submit_as(who, put(image(app("/pay/api", 5), "web:3"))).unwrap_err();
        let since = cluster.state.pin(&id("/pay/api")).unwrap().since;
        assert_eq!(
            refused.to_string(),
            format!(
                "'/pay/api' is pinned to version {good} by anna since {since}: answers 500. \
                 Run `ekiden unpin /pay/api` to allow changes"
            )
        );
    }
    assert!(guard(cluster.submit_as("ci", Command::RemoveApp { app: id("/pay/api"), force: true })).is_some());
    // Scaling and restarting are still allowed.
    assert_eq!(guard(cluster.submit_as("ci", put(app("/pay/api", 3)))), None);
    cluster.settle();
    assert_eq!(guard(cluster.submit_as("ci", Command::RestartApp { app: id("/pay/api"), force: false })), None);
    cluster.settle();

    // Another rollback replaces the pin.
    let older = cluster.app("/pay/api").current.version;
    let back = |pin| Command::RestoreApp { app: id("/pay/api"), version: older, pin, force: false };
    cluster.submit_as("ben", back(Some(LockOptions::default()))).unwrap();
    let pin = Arc::clone(cluster.state.pin(&id("/pay/api")).unwrap());
    assert_eq!((pin.pinned, pin.owner.as_str(), cluster.state.locks().count()), (Some(older), "ben", 1));
    cluster.wait(100 * LOCK_MS_MAX);
    assert!(guard(cluster.submit_as("ci", put(image(app("/pay/api", 3), "web:3")))).is_some(), "a pin does not expire");
    cluster.submit_as("ci", Command::Unlock { lock: pin.id, broken: None }).unwrap();
    assert_eq!(guard(cluster.submit_as("ci", put(image(app("/pay/api", 3), "web:3")))), None);
    let never = Command::RestoreApp { app: id("/web"), version: Timestamp(1), pin: None, force: false };
    let refused = cluster.submit_as("ci", never).unwrap_err();
    assert_eq!(refused, Rejected::NoAppVersion { app: id("/web"), version: Timestamp(1) });
}

#[test]
fn pin_is_removed_with_app_but_lock_stays() {
    let mut cluster = running();
    cluster.submit_as("anna", Command::Pin { app: id("/web"), options: LockOptions::default() }).unwrap();
    lock(&mut cluster, "anna", "/web", None).unwrap();
    cluster.submit(Command::RemoveApp { app: id("/web"), force: false }).unwrap();
    cluster.settle();
    let left: Vec<_> = cluster.state.locks().map(|it| it.pinned).collect();
    assert_eq!(left, [None]);
    assert!(guard(cluster.submit_as("ben", put(app("/web", 1)))).is_some());
    assert_eq!(guard(cluster.submit_as("anna", put(app("/web", 1)))), None);
}

#[test]
fn automatic_rollback_pins_if_configured() {
    for pins in [false, true] {
        let mut cluster = running();
        let settings =
            Settings { deployment_rollback: true, deployment_pin: pins, deployment_deadline_ms: 10_000, ..settings() };
        cluster.submit(Command::Configure { settings }).unwrap();
        let good = cluster.app("/web").current.version;
        let bad = cluster.submit_as("ci", put(image(app("/web", 2), "web:2"))).unwrap().deployment.unwrap();
        cluster.wait(11_000);
        cluster.settle();
        let again = guard(cluster.submit_as("ci", put(image(app("/web", 2), "web:2"))));
        assert_eq!(again.as_ref().and_then(|it| it.lock.pinned), pins.then_some(good));
        if let Some(guard) = again {
            let why = format!("deployment {bad} to version");
            assert_eq!((guard.lock.owner.as_str(), guard.lock.reason.starts_with(&why)), ("ekiden", true), "{guard}");
        }
    }
}
