//! The last phase of an import or move, in which the apps restart on the new volume.

use crate::state::State;
use model::{App, AppId, Operation, OperationKind, Reservation};

impl State {
    /// Returns the apps that are not healthy yet on the volume that an active operation has switched to.
    pub fn restarting_apps(&self, operation: &Operation) -> Vec<&AppId> {
        let volume = operation.restarts_on.filter(|_| operation.is_active()).and_then(|id| self.reservation(id));
        let Some(volume) = volume else { return Vec::new() };
        // An import switches only when its own app is healthy.
        let owner = self.live_app(&volume.app).filter(|_| operation.kind == OperationKind::Move);
        let owner = owner.filter(|owner| self.is_starting_on(owner, volume));
        let sharers = self.pending_sharers(volume).into_iter().filter_map(|id| self.app(id));
        let mut apps: Vec<_> = owner.into_iter().chain(sharers).collect();
        // Of several volumes that move together, the last to arrive waits for the apps that need them all.
        apps.retain(|app| operation.kind != OperationKind::Move || !self.needs_other_node(app, volume));
        apps.into_iter().map(|app| &app.id).collect()
    }

    fn is_starting_on(&self, owner: &App, volume: &Reservation) -> bool {
        let is_healthy = self
            .volume_user(volume)
            .is_some_and(|instance| owner.is_instance_healthy(instance) && !self.is_unreachable(instance));
        volume.is_active() && !owner.is_job() && owner.desired_count() > 0 && !is_healthy
    }

    /// Returns whether an app also mounts a volume that is on another node than this one.
    fn needs_other_node(&self, app: &App, volume: &Reservation) -> bool {
        let owners = app.current.spec.volume_owners();
        let others = owners.iter().chain([&app.id]).filter(|id| **id != volume.app).filter_map(|id| self.app(id));
        others.flat_map(|other| self.active_volumes(other)).any(|other| other.node != volume.node)
    }
}
