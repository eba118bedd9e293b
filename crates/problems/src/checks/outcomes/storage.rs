//! Reports volumes and databases that accept no writes or connections, and a store that cannot be read.

use super::{Input, PLANNED_HOLD_S, is_interrupted_by_plan, some_of};
use crate::{Action, Findings, Fix, Kind, Problem, Subject};
use cluster::State;
use model::outcomes::{AgentOutcomes, DatabaseFailure, DiskFailure, DiskFault, Report};
use model::{AppId, Goal, Node, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// The problems of an app that cannot do its work.
const APP_SYMPTOMS: [Kind; 8] = [
    Kind::AppDown,
    Kind::AppDegraded,
    Kind::AppUpdateFailing,
    Kind::PrimaryMissing,
    Kind::NoSynchronousStandby,
    Kind::ReplicaOutOfSync,
    Kind::BackupFailed,
    Kind::WalArchiveFailing,
];

const BACKUP_SYMPTOMS: [Kind; 5] =
    [Kind::BackupFailed, Kind::BackupLate, Kind::BackupUnknown, Kind::BackupUnverified, Kind::WalArchiveFailing];

/// A busy disk can stall one write, so two probes in a row must hang.
const HUNG_HOLD_S: u64 = 13;

pub(super) fn check(Input { state, seen, .. }: Input<'_>, found: &mut Findings) {
    let (unknown, mut unreadable) = (AgentOutcomes::default(), BTreeMap::<&str, (&str, Vec<&Node>)>::new());
    for node in state.nodes() {
        let report = seen.outcomes.agents.get(&node.description.agent).filter(|_| !node.is_lost());
        let outcomes = report.and_then(Report::current).unwrap_or(&unknown);
        note_unchecked(state, node, outcomes, found);
        for failure in outcomes.databases.iter().flatten() {
            database(state, node.id(), failure, found);
        }
        for failure in outcomes.disks.iter().flatten() {
            disk(state, node, failure, found);
        }
        if let Some(store) = &outcomes.store
            && let Some(error) = &store.error
        {
            unreadable.entry(&store.url).or_insert_with(|| (error.as_str(), Vec::new())).1.push(node);
        }
    }
    for (error, nodes) in unreadable.values() {
        store(state, nodes, error, found);
    }
}

fn note_unchecked(state: &State, node: &Node, outcomes: &AgentOutcomes, found: &mut Findings) {
    let is_service = |id| state.app(id).is_some_and(|app| app.current.spec.backing_service().is_some());
    let lacks_databases = outcomes.databases.is_none() && apps_with_volumes(state, node).any(is_service);
    for (kind, is_missing, subject) in [
        (Kind::VolumeDiskUnwritable, outcomes.disks.is_none(), "its volumes accept writes"),
        (Kind::DatabaseRefusing, lacks_databases, "its databases accept connections and writes"),
        (Kind::DatabaseReadOnly, lacks_databases, "its databases accept connections and writes"),
        (Kind::StoreUnreadable, outcomes.store.is_none(), "it can read the snapshot store"),
    ] {
        if is_missing && !node.reservations.is_empty() {
            let verb = if node.description.probes_outcomes() { "has not reported" } else { "is too old to report" };
            found.not_checked(&[kind], node.id(), format!("the agent on {} {verb} whether {subject}", node.id()));
        }
    }
}

fn apps_with_volumes<'a>(state: &'a State, node: &'a Node) -> impl Iterator<Item = &'a AppId> {
    let volumes = node.reservations.iter().filter_map(|id| state.reservation(*id));
    volumes.filter(|volume| volume.is_active()).map(|volume| &volume.app)
}

fn disk(state: &State, node: &Node, DiskFailure { path, reservation, fault }: &DiskFailure, found: &mut Findings) {
    let id = node.id();
    let is_on_disk = |app: &&AppId| {
        reservation.is_none_or(|volume| state.reservation(volume).is_some_and(|volume| volume.app == **app))
    };
    let apps: BTreeSet<&AppId> = apps_with_volumes(state, node).filter(is_on_disk).collect();
    // A drained node may be having its disk replaced.
    if apps.is_empty() && node.drains() {
        return;
    }
    let (condition, advice) = match fault {
        DiskFault::Full => ("is full", "free up space on that disk, or enlarge it"),
        DiskFault::NoInodes => ("has no free inodes", "delete unneeded files on that disk, or enlarge it"),
        DiskFault::ReadOnly => ("is read-only", "find the reason with `dmesg`, then repair and remount that disk"),
        DiskFault::Hung => ("does not complete writes", "check that disk and its connection with `dmesg`"),
        DiskFault::Other => ("returns errors", "find the reason with `dmesg`, then repair or replace that disk"),
    };
    let message = format!("the volumes on {id} accept no writes: the disk of {path} {condition}");
    let problem = Problem::new(Kind::VolumeDiskUnwritable, id, message)
        .fix(Fix::manual(format!("on {id}, {advice}")))
        .fix(Fix::inspect(format!("ekiden volume list --node {id}")));
    found.add(if *fault == DiskFault::Hung { problem.hold_s(HUNG_HOLD_S) } else { problem });
    for app in &apps {
        let message = format!("{app} cannot write to its volume: the disk on {id} {condition}");
        let problem = Problem::new(Kind::VolumeUnwritable, *app, message);
        found.add(problem.fix(Fix::manual(format!("on {id}, {advice}"))).caused_by(Kind::VolumeDiskUnwritable, id));
    }
    found.attribute(Kind::VolumeDiskUnwritable, id, |problem| match (&problem.subject, problem.kind) {
        (Subject::Node(other), Kind::VolumeDiskNearlyFull | Kind::NodeDegraded) => other == id,
        (
            Subject::App(app),
            Kind::AppCrashLooping | Kind::AppWaiting | Kind::DatabaseRefusing | Kind::DatabaseReadOnly,
        ) => apps.contains(app),
        (Subject::App(app), kind) => apps.contains(app) && APP_SYMPTOMS.contains(&kind),
        _ => false,
    });
}

fn database(state: &State, node: &NodeId, failure: &DatabaseFailure, found: &mut Findings) {
    let Some(instance) = state.instance(failure.instance) else { return };
    let Some(app) = state.live_app(&instance.app) else { return };
    // A standby stops its server while it copies the primary, and has checks of its own.
    let is_standby = app.replication.as_ref().is_some_and(|roles| Some(roles.primary) != instance.reservation);
    if is_standby || instance.node != *node || instance.goal != Goal::Run {
        return;
    }
    let id = &app.id;
    let logs = Fix::inspect(format!("ekiden logs {id}"));
    let problem = if failure.is_read_only {
        // Redis and Valkey start each error with its code.
        let advice = if failure.reason.starts_with("OOM") {
            "raise its `mem`, or let it evict keys with `MAXMEMORY_POLICY: allkeys-lru` in its `env`"
        } else {
            "change the setting that the server names, unless it is read-only on purpose"
        };
        Problem::new(Kind::DatabaseReadOnly, id, format!("{id} accepts no writes on {node}: {}", failure.reason))
            .fix(Fix::manual(advice))
            .fix(Fix::runbook(Kind::DatabaseReadOnly))
            .fix(logs)
            .caused_by(Kind::DatabaseRefusing, id)
    } else {
        let subject = Subject::from(id);
        found.attribute(Kind::DatabaseRefusing, id, |other| {
            other.subject == subject && APP_SYMPTOMS.contains(&other.kind)
        });
        let message = format!("{id} accepts no new connections on {node}: {}", failure.reason);
        Problem::new(Kind::DatabaseRefusing, id, message)
            .fix(logs)
            .fix(Fix::manual("if it has too many clients, reduce the connection pools of its apps"))
            .fix(Fix::run("to end all its sessions, run", Action::RestartApp(id.clone())))
            .caused_by(Kind::DockerUnavailable, node)
    };
    found.add(if is_interrupted_by_plan(state, app) { problem.hold_s(PLANNED_HOLD_S) } else { problem });
}

/// Nodes notice the failure of one store at different times, so its subject is the cluster.
fn store(state: &State, nodes: &[&Node], error: &str, found: &mut Findings) {
    let message = format!("backups and restores fail on {}: {error}", some_of(nodes.iter().map(|node| node.id())));
    let problem = Problem::new(Kind::StoreUnreadable, Subject::Cluster, message)
        .fix(Fix::manual("check the store, its credentials, and the network between it and the nodes"))
        .fix(Fix::runbook(Kind::StoreUnreadable));
    found.add(problem);
    let apps: BTreeSet<&AppId> = nodes.iter().flat_map(|node| apps_with_volumes(state, node)).collect();
    found.attribute(Kind::StoreUnreadable, Subject::Cluster, |problem| match &problem.subject {
        Subject::App(app) => apps.contains(app) && BACKUP_SYMPTOMS.contains(&problem.kind),
        _ => problem.kind == Kind::StoreUnwritable,
    });
}
