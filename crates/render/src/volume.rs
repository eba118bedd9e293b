//! Persistent volumes and imports.

use cluster::scheduling::explain;
use cluster::{
    App, AppId, AppSpec, ClusterTime, Import, ImportOutcome, MovePhase, Reservation, RetentionReason, State, Timestamp,
    Volume, VolumeMove, VolumeNotice, VolumeRole,
};
use wire::render::mib;
use wire::{time, v3};

/// Renders a volume.
pub fn volume(
    state: &State,
    it: &Reservation,
    used_bytes: Option<u64>,
    now: (Timestamp, ClusterTime),
) -> v3::StoredVolume {
    let (definition, retention, app) = (state.volume_definition(it), it.retention(), state.app(&it.app));
    let is_importing = app.and_then(|app| app.running_import()).is_some_and(|import| import.loads(it.id));
    let status = match it.role {
        _ if it.pending_removal => "destroying",
        VolumeRole::Retained(_) => "retained",
        VolumeRole::Fallback => "fallback",
        VolumeRole::Incoming => "incoming",
        _ if is_importing => "importing",
        _ if state.is_volume_needed(it) => "in-use",
        _ => "unused",
    };
    let reason = retention.map(|it| match it.reason {
        RetentionReason::AppRemoved => "app-removed",
        RetentionReason::Replaced => "replaced",
        RetentionReason::ImportFailed => "import-failed",
        RetentionReason::ClusterRestore => "cluster-restore",
        RetentionReason::NodeRejoined => "node-rejoined",
        RetentionReason::Moved => "moved",
        RetentionReason::NodeLost => "node-lost",
        RetentionReason::ForcedSwitchover => "forced-switchover",
    });
    let outgoing = state.running_move(&it.app).filter(|current| current.source == it.id);
    let pending_sharers: Vec<String> = state.pending_sharers(it).iter().map(ToString::to_string).collect();
    let healthy = app.is_some_and(|app| match state.volume_user(it) {
        Some(instance) => app.is_instance_healthy(instance) && !state.is_unreachable(instance),
        None => status == "in-use" && app.desired_count() == 0 && pending_sharers.is_empty(),
    });
    v3::StoredVolume {
        id: it.id.to_string(),
        app: it.app.to_string(),
        node: it.node.to_string(),
        paths: definition.map(mount_paths).unwrap_or_default(),
        size: mib(definition.map_or(it.disk_bytes, AppSpec::volume_bytes)),
        used_bytes,
        status: status.to_owned(),
        fault: fault(state, it).map(str::to_owned),
        moving_to: outgoing.map(|current| current.to.to_string()),
        instance: it.holder.map(|it| it.to_string()),
        pending_sharers,
        healthy,
        reason: reason.map(str::to_owned),
        superseded: retention.is_some_and(|retention| retention.is_superseded),
        retained_at: retention.map(|it| time::print(it.since)),
        expires_at: retention.and_then(|it| Some(time::print(now.0.plus_ms(it.expiry()?.since_ms(now.1))))),
    }
}

fn fault(state: &State, volume: &Reservation) -> Option<&'static str> {
    if state.app(&volume.app).map_or(volume.has_disappeared, |app| state.has_disappeared(app, volume)) {
        return Some("missing");
    }
    state.node(&volume.node)?.is_lost().then_some("unreachable")
}

/// Where an app sees its persistent volumes. One with a relative path is a name that a host volume mounts elsewhere.
fn mount_paths(spec: &AppSpec) -> Vec<String> {
    let mount_of = |name: &str| {
        let mount = spec.run.volumes.iter().find(|it| matches!(it, Volume::Host(it) if it.host_path == name));
        mount.filter(|_| !name.starts_with('/')).map_or(name, Volume::container_path).to_owned()
    };
    spec.persistent_volumes().map(|it| mount_of(&it.container_path)).collect()
}

/// Renders a move, without the progress that only the leader's task knows.
pub fn volume_move(app: &AppId, it: &VolumeMove) -> v3::VolumeMove {
    let (status, error) = match &it.phase {
        MovePhase::Copying => ("copying", None),
        MovePhase::Finishing => ("finishing", None),
        MovePhase::Succeeded => ("succeeded", None),
        MovePhase::Cancelled => ("cancelled", None),
        MovePhase::Failed(failure) => ("failed", Some(failure.to_string())),
    };
    v3::VolumeMove {
        app: app.to_string(),
        source: it.source.to_string(),
        target: it.target.to_string(),
        from: it.from.to_string(),
        to: it.to.to_string(),
        status: status.to_owned(),
        error,
        started_at: time::print(it.started),
        ..v3::VolumeMove::default()
    }
}

/// Renders the latest import of an app.
pub(crate) fn import(state: &State, app: &App, it: &Import) -> v3::Import {
    let (status, error) = match &it.outcome {
        None => ("running", None),
        Some(ImportOutcome::Succeeded) => ("succeeded", None),
        Some(ImportOutcome::Failed(error)) => ("failed", Some(error.clone())),
        Some(ImportOutcome::Cancelled) => ("cancelled", None),
    };
    let mut loading = state.active_volumes(app).filter(|volume| it.loads(volume.id) && !it.loaded.contains(&volume.id));
    let progress = || match loading.find_map(|volume| state.volume_user(volume)) {
        None => placement_progress(state, app),
        Some(instance) if instance.is_running() => "waiting for the health checks".to_owned(),
        Some(instance) if instance.message.is_empty() => "starting".to_owned(),
        Some(instance) => instance.message.clone(),
    };
    v3::Import {
        id: it.entry.to_string(),
        app: app.id.to_string(),
        snapshot: it.source.as_ref().map(|it| it.snapshot().to_string()),
        status: status.to_owned(),
        progress: it.outcome.is_none().then(progress),
        waits_for_start: it.outcome.is_none() && app.desired_count() == 0,
        error,
        started_at: time::print(it.started),
        operation: None,
        previous_volumes: it.previous.iter().map(ToString::to_string).collect(),
    }
}

fn placement_progress(state: &State, app: &App) -> String {
    let Some(sentence) = explain::placement_failure(state, app, state.moment()) else {
        return "waiting for an instance to be placed".to_owned();
    };
    sentence.strip_prefix(&format!("{}: ", app.id)).unwrap_or(&sentence).to_owned()
}

/// Explains which volumes the new instances of an app get.
pub fn volume_notice(app: &str, notice: VolumeNotice) -> String {
    let VolumeNotice::ScaledUp { created, reused } = notice else {
        return format!("starts empty; `ekiden volume restore {app}` brings back the data of the removed app");
    };
    let created = match created {
        0 => None,
        1 => Some("the new instance starts empty, on a volume of its own".to_owned()),
        n => Some(format!("{n} new instances start empty, on volumes of their own")),
    };
    let reused = match reused {
        0 => None,
        1 => Some("one instance returns to the volume that it had before the scale-down".to_owned()),
        n => Some(format!("{n} instances return to the volumes that they had before the scale-down")),
    };
    let parts: Vec<String> = reused.into_iter().chain(created).collect();
    format!("instances do not share data: {} (see `ekiden volume list {app}`)", parts.join(", and "))
}
