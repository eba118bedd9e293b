//! Finds the data that apps cannot reach, and chooses how to get it back (`docs/how-to/disaster-recovery.md`).

mod search;

pub use search::{BackupSearch, Unread};

use crate::state::State;
use crate::state::replicas::is_up;
use model::{
    App, AppId, AppSpec, DataSnapshot, InstanceId, MissingCause, MissingVolume, NodeId, Replication, ReplicationPhase,
    Reservation, RetentionReason, Timestamp,
};
use std::sync::Arc;

/// A volume whose data an app needs and cannot use.
#[derive(Clone, Copy, Debug)]
pub enum Loss<'a> {
    /// The app waits for it.
    Missing(&'a MissingVolume),
    /// Its node is lost, and may come back.
    Unreachable(&'a Reservation),
    /// Its directory no longer exists on its node.
    Disappeared(&'a Reservation),
    /// This orphan runs on it, which happens when a removed node joins again.
    Occupied(&'a Reservation, InstanceId),
}

/// How to give an app its data again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Remedy {
    /// A container still runs on the data.
    AdoptOrphan(InstanceId),
    /// The volume still exists.
    RestoreVolume,
    /// Another app has the data in a form that this one can only import.
    CopyFrom(AppId),
    /// The data has moved to the app that replaces this one.
    RemoveApp,
    /// Only a backup can bring the data back.
    Import,
}

impl Loss<'_> {
    /// Returns the volume's ID.
    pub const fn volume(&self) -> InstanceId {
        match self {
            Self::Missing(volume) => volume.id,
            Self::Unreachable(volume) | Self::Disappeared(volume) | Self::Occupied(volume, _) => volume.id,
        }
    }

    /// Returns the ID under which the volume's snapshots are recorded.
    pub fn data_id(&self) -> InstanceId {
        match self {
            Self::Missing(volume) => volume.first_id.unwrap_or(volume.id),
            Self::Unreachable(volume) | Self::Disappeared(volume) | Self::Occupied(volume, _) => volume.data_id(),
        }
    }

    /// Returns the volume's node.
    pub const fn node(&self) -> &NodeId {
        match self {
            Self::Missing(volume) => &volume.node,
            Self::Unreachable(volume) | Self::Disappeared(volume) | Self::Occupied(volume, _) => &volume.node,
        }
    }
}

/// Returns the volumes that an app needs and cannot use. An import that is running is the remedy, so there are none then.
pub fn losses<'a>(state: &'a State, app: &'a App) -> Vec<Loss<'a>> {
    if app.removing || app.running_import().is_some() || (app.reservations.is_empty() && app.missing.is_empty()) {
        return Vec::new();
    }
    // A replicated service fails over instead, or can be made to.
    let can_promote = |roles: &Arc<Replication>| {
        roles.phase != ReplicationPhase::Unconfirmed && roles.standbys.iter().any(|standby| is_up(state, app, *standby))
    };
    if app.replication.as_ref().is_some_and(can_promote) {
        return Vec::new();
    }
    let awaited = app.missing.iter().filter(|_| state.awaits_data(app));
    let mut losses: Vec<Loss<'a>> = awaited.map(Loss::Missing).collect();
    for volume in state.active_volumes(app).filter(|it| !it.unused && !it.is_standby) {
        let is_running = state.volume_user(volume).is_some_and(|it| it.is_running());
        let Some(node) = state.node(&volume.node) else { continue };
        let mut orphans =
            node.orphans.iter().filter(|(_, it)| it.running && !it.pending_removal && it.app == app.id.as_str());
        if node.is_lost() {
            losses.push(Loss::Unreachable(volume));
        } else if let Some((orphan, _)) = orphans.next().filter(|_| !is_running) {
            losses.push(Loss::Occupied(volume, *orphan));
        } else if state.has_disappeared(app, volume) && app.desired_count() > 0 {
            losses.push(Loss::Disappeared(volume));
        }
    }
    losses
}

/// Returns the remedy that loses the least data.
pub fn remedy(state: &State, app: &App, loss: Loss<'_>) -> Remedy {
    let missing = match loss {
        Loss::Missing(missing) => missing,
        Loss::Occupied(_, orphan) => return Remedy::AdoptOrphan(orphan),
        Loss::Unreachable(_) | Loss::Disappeared(_) => return Remedy::Import,
    };
    if matches!(missing.cause, MissingCause::Moved { .. }) {
        return Remedy::RemoveApp;
    }
    if let Some(orphan) = state.unsaved_orphans(&app.id).next() {
        return Remedy::AdoptOrphan(orphan);
    }
    let is_reachable = |volume: &Reservation| state.node(&volume.node).is_some_and(|it| !it.is_lost());
    let Some(volume) = state.reservation(missing.id).filter(|it| !it.pending_removal && is_reachable(it)) else {
        return Remedy::Import;
    };
    if state.volume_definition(volume).is_some_and(|stored| can_mount(&app.current.spec, stored)) {
        Remedy::RestoreVolume
    } else if volume.is_active() {
        Remedy::CopyFrom(volume.app.clone())
    } else {
        Remedy::Import
    }
}

/// Returns whether an app can run on the volumes of the definition `stored`.
fn can_mount(app: &AppSpec, stored: &AppSpec) -> bool {
    let is_declared = |path: &str| app.persistent_volumes().any(|it| it.container_path == path);
    app.backing_service() == stored.backing_service()
        && stored.persistent_volumes().all(|it| is_declared(&it.container_path))
}

/// Returns a retained volume that has later data than `backup`, and when the app stopped using it: the volume from
/// before a move, or the one that a user has replaced with an older volume that no longer exists.
pub fn newer_copy<'a>(
    state: &'a State,
    app: &App,
    loss: Loss<'_>,
    backup: Option<&DataSnapshot>,
) -> Option<(&'a Reservation, Timestamp)> {
    // With several instances, a restore would also have to name the volume that it replaces.
    if app.instance_count() > 1 || state.active_volumes(app).count() + app.missing.len() > 1 {
        return None;
    }
    let copies = state
        .reservations()
        .filter(|copy| copy.app == app.id && !copy.has_disappeared && !copy.is_standby)
        .filter_map(|copy| {
            let retention = copy.retention()?;
            let has_same_data = match retention.reason {
                RetentionReason::Moved => copy.data_id() == loss.data_id(),
                RetentionReason::Replaced => matches!(loss, Loss::Disappeared(_)) && copy.data_id() > loss.data_id(),
                _ => false,
            };
            (has_same_data && !state.node(&copy.node)?.is_lost()).then_some((copy.as_ref(), retention.since))
        });
    copies.filter(|(_, since)| backup.is_none_or(|backup| backup.taken < *since)).max_by_key(|(_, since)| *since)
}

/// Returns the best of the `usable` snapshots to replace a lost volume: its newest one, or else the snapshot that was
/// imported into it, or else the newest one of the app's earlier volumes.
pub fn last_good_backup<'a>(
    state: &State,
    app: &App,
    loss: Loss<'_>,
    usable: &'a [DataSnapshot],
) -> Option<&'a DataSnapshot> {
    let readable = || usable.iter().filter(|it| it.id().is_for(&app.id));
    let own = readable().filter(|it| it.origin.volume == Some(loss.data_id())).max_by_key(|it| it.taken);
    let imported = || {
        let import = app.import.as_ref().filter(|it| it.loaded.contains(&loss.data_id()))?;
        let source = import.source.as_ref()?.snapshot();
        readable().find(|it| it.id() == source)
    };
    // Another instance's backup would duplicate that instance's data.
    let is_single = app.instance_count() <= 1 || app.is_replicated();
    let is_earlier = |it: &&DataSnapshot| {
        let is_ours = it.origin.cluster.is_none_or(|cluster| state.has_had_id(cluster));
        is_single && is_ours && it.app == app.id
    };
    own.or_else(imported).or_else(|| readable().filter(is_earlier).max_by_key(|it| it.taken))
}
