//! Restarts exited instances from their last assignment while no scheduler is reachable.
//!
//! A scheduler would replace an exited instance, possibly on another node. So the agent never restarts an instance
//! whose exit the cluster has acknowledged, and it waits long enough to rule out a leader election. After reconnecting,
//! it reports restarted instances as running. The scheduler stops any that it has replaced in the meantime.

use super::Agent;
use crate::tracked_instance::TrackedInstance;
use crate::{Note, Output};
use model::Timestamp;

/// How long the agent must be disconnected first. An election takes less, and the node has been marked lost by then.
const DISCONNECTED_MS: u64 = 15_000;

impl Agent {
    /// Restarts exited instances whose exit the cluster has not acknowledged.
    pub(super) fn restart_while_disconnected(&mut self, now: Timestamp) {
        if self.connected || self.is_revoked || self.cluster.is_none() {
            self.disconnected_since = None;
            return;
        }
        let since = *self.disconnected_since.get_or_insert(now);
        if since.plus_ms(DISCONNECTED_MS) > now || !self.daemon.listed {
            return;
        }
        for known in self.instances.values_mut().filter(|it| it.can_restart_locally()) {
            known.restart_locally(now);
            self.dirty.insert(known.id());
            let (instance, app) = (known.id(), known.assignment.app.clone());
            self.outputs.extend([Output::Note(Note::RestartedLocally { instance, app }), Output::Save]);
        }
    }

    /// Returns when [`Agent::restart_while_disconnected`] has work to do.
    pub(super) fn local_restart_at(&self) -> Option<Timestamp> {
        let since = self
            .disconnected_since
            .filter(|_| self.daemon.listed && self.instances.values().any(TrackedInstance::can_restart_locally))?;
        Some(since.plus_ms(DISCONNECTED_MS))
    }
}
