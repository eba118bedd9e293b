//! Decides about the sharers that a restored cluster could not adopt, because their owners lack the volumes that they mount.

use crate::apply::Applier;
use model::protocol::AdoptableOrphan;
use model::{AppId, InstanceId, MissingCause, NodeId, VolumeRole};
use std::sync::Arc;

impl Applier<'_> {
    /// Gives each owner the volume that it waits for and that a sharer runs on, and stops the sharers of older volumes.
    /// Call it after the owners' volumes have been reconciled.
    pub(crate) fn reconcile_sharers(&mut self, sharers: &[(NodeId, AdoptableOrphan)]) {
        for (node, AdoptableOrphan { assignment, .. }) in sharers {
            let orphan = self.state.node(node).and_then(|node| node.orphans.get(&assignment.instance));
            let Some(is_running) = orphan.map(|orphan| orphan.running) else { continue };
            if assignment.shared.values().any(|mount| self.is_retired(mount.reservation)) {
                // Cannot fail: it is an orphan.
                let _ = self.remove_orphans(&[assignment.instance]);
            } else if is_running {
                for (owner, mount) in &assignment.shared {
                    self.confirm_volume(&assignment.app.sibling(owner), mount.reservation);
                }
            }
        }
    }

    fn is_retired(&self, volume: InstanceId) -> bool {
        self.state.reservation(volume).is_some_and(|known| !known.is_active()) && !self.state.is_awaited(volume)
    }

    fn confirm_volume(&mut self, owner: &AppId, id: InstanceId) {
        let Some(app) = self.state.live_app(owner) else { return };
        let [awaited] = &app.missing[..] else { return };
        let volume = self.state.reservation(id).filter(|volume| volume.retention().is_some());
        if let Some(volume) = volume.map(Arc::clone)
            && awaited.id == id
            && matches!(awaited.cause, MissingCause::Newer | MissingCause::Unconfirmed)
            && app.running_import().is_none()
            && self.state.unsaved_orphans(owner).next().is_none()
        {
            let bytes = app.current.spec.volume_bytes();
            self.attach(vec![(volume, VolumeRole::Active)], owner, bytes);
            self.stop_awaiting(owner, &[id]);
        }
    }
}
