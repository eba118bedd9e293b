//! Decides when an app with `onNodeLoss: restore` starts again from a backup, and from which.

use crate::state::State;
use model::settings::OnNodeLoss;
use model::{App, ClusterTime, DataSnapshot, NodeStatus, Reservation};

/// Returns when the app gives up this volume, if its node is lost and stays so.
pub fn restore_at(state: &State, app: &App, volume: &Reservation) -> Option<ClusterTime> {
    let settings = &app.current.spec.policy.settings;
    let NodeStatus::Lost { since, moment } = state.node(&volume.node)?.status else { return None };
    // An import that failed or was cancelled leaves the decision to a user.
    let was_tried = app.import.as_ref().is_some_and(|last| last.started >= since && last.previous.contains(&volume.id));
    let is_wanted = settings.on_node_loss() == OnNodeLoss::Restore
        && !app.removing
        && !volume.unused
        && !volume.is_standby
        && !was_tried;
    (is_wanted && state.is_volume_needed(volume)).then(|| moment.plus_ms(settings.restore_after_s() * 1000))
}

/// Returns a volume of the app whose delay is over. Volumes are restored one at a time.
pub fn due_volume<'a>(state: &'a State, app: &'a App, now: ClusterTime) -> Option<&'a Reservation> {
    let is_due = |volume: &&Reservation| restore_at(state, app, volume).is_some_and(|at| at <= now);
    let mut volumes = state.active_volumes(app).map(AsRef::as_ref);
    volumes
        .find(is_due)
        .filter(|_| state.check_admissible(model::OperationKind::Restore, &app.id).is_ok() && !state.is_restoring())
}

/// Returns the newest of the `intact` snapshots that is of this very volume and has passed a verification.
pub fn last_verified<'a>(app: &App, volume: &Reservation, intact: &'a [DataSnapshot]) -> Option<&'a DataSnapshot> {
    let is_own = |snapshot: &&DataSnapshot| {
        snapshot.origin.volume == Some(volume.data_id()) && snapshot.id().is_for(&app.id) && snapshot.is_verified()
    };
    intact.iter().filter(is_own).max_by_key(|snapshot| snapshot.taken)
}
