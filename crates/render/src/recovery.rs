//! Renders the recovery steps: the missing data or secret, and the command that restores it.

use cluster::node_loss;
use cluster::rebuilt::{self, DataSource};
use cluster::recovery::{self, BackupSearch, Loss, Remedy, Unread};
use cluster::scheduling::launch_hold::describe_missing;
use cluster::scheduling::replica_status;
use cluster::{App, DataSnapshot, ImportOutcome, MissingCause, PathId, Reservation, State};
use wire::v3::RecoveryStep;

/// Returns the steps for the apps at or under `path`.
pub fn recovery_steps(state: &State, path: &PathId, search: &BackupSearch) -> Vec<RecoveryStep> {
    if state.is_restoring() {
        return vec![restore_step(state)];
    }
    let mut steps = Vec::new();
    for app in state.app(&path.as_app()).into_iter().chain(state.apps_in(path)) {
        steps.extend(recovery::losses(state, app).into_iter().map(|loss| data_step(state, app, loss, search)));
        steps.extend(replica_status::impasse(state, app).map(|impasse| RecoveryStep {
            kind: "primary-missing".to_owned(),
            id: app.id.to_string(),
            apps: vec![app.id.to_string()],
            message: impasse.message,
            advice: impasse.advice,
            command: impasse.command,
            ..RecoveryStep::default()
        }));
    }
    steps.extend(state.changed_secrets().filter_map(|secret| secret_step(state, path, secret)));
    steps
}

fn restore_step(state: &State) -> RecoveryStep {
    let nodes: Vec<&str> = state.unreported_nodes().filter(|it| !it.is_lost()).map(|it| it.id().as_str()).collect();
    let advice = if nodes.is_empty() {
        "wait a few seconds for nodes that joined after the backup".to_owned()
    } else {
        format!(
            "check that the agents on {} run and have this server's address; if most nodes are gone, see `ekiden node \
             breaker show`",
            nodes.join(", ")
        )
    };
    RecoveryStep {
        kind: "cluster-restoring".to_owned(),
        id: "/".to_owned(),
        message: "the cluster was restored from a backup, and changes nothing until its agents have reported"
            .to_owned(),
        advice,
        ..RecoveryStep::default()
    }
}

fn secret_step(state: &State, path: &PathId, secret: &PathId) -> Option<RecoveryStep> {
    let users = state.users_of(secret).into_iter().filter(|app| path.covers(app.id.as_str()));
    let apps: Vec<String> = users.map(|app| app.id.to_string()).collect();
    let command = state.changed_secret_fix(secret);
    let advice = if state.is_service_password(secret) {
        format!("run `{command}` to give the service and its apps a new password")
    } else {
        format!("pass its current value to `{command}`")
    };
    (!apps.is_empty()).then(|| RecoveryStep {
        kind: "secret-changed".to_owned(),
        id: secret.to_string(),
        message: format!(
            "the secret has changed since the cluster's backup, so new instances of {} would not get its current value",
            apps.join(", ")
        ),
        apps,
        advice,
        command: Some(command),
        ..RecoveryStep::default()
    })
}

fn data_step(state: &State, app: &App, loss: Loss<'_>, search: &BackupSearch) -> RecoveryStep {
    let (id, volume, node) = (&app.id, loss.volume(), loss.node());
    let (kind, message) = match loss {
        Loss::Missing(missing) => ("data-missing", format!("it waits for its data: {}", describe_missing(missing))),
        Loss::Unreachable(lost) => {
            let automatic = automatic_restore(state, app, lost, search);
            ("data-unreachable", format!("its volume is on node {node}, which is lost{automatic}"))
        }
        Loss::Disappeared(_) => ("data-missing", format!("its volume has disappeared from node {node}")),
        Loss::Occupied(..) => ("data-unreachable", format!("an orphan on node {node} still runs on its volume")),
    };
    let snapshot = recovery::last_good_backup(state, app, loss, &search.usable);
    let backup = snapshot.map(|it| it.id().to_string());
    let (command, mut advice) = match recovery::remedy(state, app, loss) {
        Remedy::AdoptOrphan(orphan) => {
            run(format!("ekiden node orphan adopt {orphan}"), "keep the container that has it")
        }
        Remedy::RestoreVolume => {
            let is_others = state.reservation(volume).is_some_and(|it| it.app != *id);
            let to = if is_others { format!(" --to {id}") } else { String::new() };
            let (command, advice) = run(format!("ekiden volume restore {volume}{to}"), "start it on that volume");
            let is_chosen = matches!(loss, Loss::Missing(it) if !matches!(it.cause, MissingCause::Unconfirmed | MissingCause::Newer));
            let or_empty =
                if is_chosen { format!("; `ekiden data clear {id}` starts it empty instead") } else { String::new() };
            (command, advice + &or_empty)
        }
        Remedy::CopyFrom(from) => run(
            format!("ekiden data snapshot {from} --name {id} && ekiden data import {id} {id}"),
            "copy the data, after you have stopped the apps that write to it",
        ),
        Remedy::RemoveApp => run(format!("ekiden app remove {id}"), "remove the app, which has no data any more"),
        Remedy::Import => import_advice(state, app, loss, snapshot, search.unread(state, app, node, snapshot)),
    };
    // No container has the volume, which is also how an app looks that was removed after the cluster's backup.
    if matches!(loss, Loss::Missing(missing) if missing.cause == MissingCause::Unconfirmed) && app.instances.is_empty()
    {
        advice = format!(
            "{advice}; if you removed the app after the cluster's backup, run `ekiden app remove {id}` instead"
        );
    }
    let source = match loss {
        Loss::Missing(missing) => rebuilt::data_source(state, app, missing, snapshot, search),
        _ => None,
    };
    RecoveryStep {
        kind: kind.to_owned(),
        id: id.to_string(),
        apps: vec![id.to_string()],
        message,
        backup,
        volume: has_several_volumes(state, app).then(|| volume.to_string()),
        source: source.map(|source| source_name(source).to_owned()),
        advice,
        command,
    }
}

const fn source_name(source: DataSource) -> &'static str {
    match source {
        DataSource::Backup => "backup",
        DataSource::Empty => "empty",
        DataSource::Lacking => "lacking",
        DataSource::Unknown => "unknown",
    }
}

/// Replicas have the same data, so they count as one.
fn has_several_volumes(state: &State, app: &App) -> bool {
    state.active_volumes(app).count() + app.missing.len() > 1 && !app.is_replicated()
}

/// Describes what `onNodeLoss: restore` is going to do, as the end of a sentence.
fn automatic_restore(state: &State, app: &App, volume: &Reservation, search: &BackupSearch) -> String {
    if node_loss::restore_at(state, app, volume).is_none() {
        return String::new();
    }
    let delay_s = app.current.spec.policy.settings.restore_after_s();
    let backup = node_loss::last_verified(app, volume, &search.usable);
    if let Some(unread) = search.unread(state, app, &volume.node, backup) {
        return format!("; its automatic restore waits, because {}", describe_unread(state, unread).0);
    }
    match backup {
        Some(backup) => format!("; it starts from {} once the node has been lost for {delay_s} s", backup.id()),
        None => "; it is not restored automatically, because no connected node has a verified backup of it".to_owned(),
    }
}

/// Returns which store was not read and why, and what to do about it.
fn describe_unread(state: &State, unread: Unread<'_>) -> (String, String) {
    let url = state.node_defaults().store.as_ref().map(|store| &store.location.url);
    let store = url.map_or_else(|| "the snapshot store".to_owned(), |url| format!("the snapshot store {url}"));
    match unread {
        Unread::NoNode => (
            format!("no node is connected that can read {store}"),
            "start an agent or add a node with `ekiden node add`".to_owned(),
        ),
        Unread::Disconnected(node) => (
            format!("node {node} is not connected, and its snapshot store was not read"),
            format!("start the agent of {node}, or remove that node if it is gone for good"),
        ),
        Unread::Failed { node, reason } => (
            format!("node {node} could not list {store} or an earlier one ({reason})"),
            "repair its access to the store".to_owned(),
        ),
        Unread::Inaccessible { node, backup, reason } => (
            format!("node {node} cannot open the backup {} ({reason})", backup.id()),
            "give the node what it lacks".to_owned(),
        ),
    }
}

fn run(command: String, purpose: &str) -> (Option<String>, String) {
    let advice = format!("run `{command}` to {purpose}");
    (Some(command), advice)
}

/// Advises the newest copy of the data, a backup or a retained volume, unless the volume itself can come back.
fn import_advice(
    state: &State,
    app: &App,
    loss: Loss<'_>,
    backup: Option<&DataSnapshot>,
    unread: Option<Unread<'_>>,
) -> (Option<String>, String) {
    let (id, node) = (&app.id, loss.node());
    let mut flags = String::new();
    if has_several_volumes(state, app) {
        flags = format!(" --volume {}", loss.volume());
    }
    if matches!(loss, Loss::Unreachable(volume) if state.unreachable_writer(volume).is_some()) {
        flags.push_str(" --force");
    }
    let first = match loss {
        Loss::Missing(missing) if missing.cause == MissingCause::NodeRemoved => {
            format!(
                "if the disk of {node} survives, start its agent and re-enroll it as its log says, to keep all data; otherwise "
            )
        }
        Loss::Missing(missing) if missing.cause == MissingCause::HostsLost => String::new(),
        Loss::Disappeared(_) => format!("if a disk of {node} is not mounted, mount it; otherwise "),
        _ if state.node(node).is_some_and(|it| it.is_lost()) => {
            format!("bring {node} back to keep all data; if it is gone or powered off for good, ")
        }
        _ => String::new(),
    };
    if let Some(unread) = unread {
        let (cause, fix) = describe_unread(state, unread);
        let unknown = backup.map_or_else(
            || "its backups could not be checked".to_owned(),
            |backup| format!("it may have a newer backup than {}", backup.id()),
        );
        return (None, format!("{first}{unknown}, because {cause}: {fix}, and then run `ekiden status {id}`"));
    }
    if let Some((copy, since)) = recovery::newer_copy(state, app, loss, backup) {
        let purpose = format!("return to the volume that it used until {}", wire::time::print(since));
        let (command, advice) = run(format!("ekiden volume restore {}{flags}", copy.id), &purpose);
        return (command, first + &advice);
    }
    let can_be_verified = backup.is_some_and(|snapshot| !snapshot.origin.is_moment);
    let Some(backup) = backup.map(|snapshot| snapshot.id().to_string()) else {
        let store = state.node_defaults().store.as_ref();
        let place = store.map_or("the snapshot stores of the connected nodes", |store| &store.location.url);
        let none =
            format!("there is no usable backup of it in {place}, and `ekiden data clear {id}{flags}` starts it empty");
        return (None, first + &none);
    };
    let (command, advice) = run(format!("ekiden data import {id} {backup}{flags}"), "restore the last good backup");
    let has_failed = app.import.as_ref().is_some_and(|import| {
        let is_same = import.source.as_ref().is_some_and(|source| source.snapshot().to_string() == backup);
        is_same && matches!(import.outcome, Some(ImportOutcome::Failed(_)))
    });
    if has_failed && can_be_verified {
        let verify =
            format!("if `ekiden data verify {backup}` cannot restore it either, an older backup is advised instead");
        return (command, format!("{first}{advice}; its last import failed, and {verify}"));
    }
    (command, first + &advice)
}
