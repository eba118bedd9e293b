//! Restarts exited instances from their last assignment while no scheduler is reachable.
//!
//! A scheduler would replace an exited instance, possibly on another node. So the agent never restarts an instance
//! whose exit the cluster has acknowledged, and it waits long enough to rule out a leader election. After reconnecting,
//! it reports restarted instances as running. The scheduler stops any that it has replaced in the meantime.

use super::Agent;
use crate::known::Known;
use crate::{Note, Output};
use model::Timestamp;

/// How long the agent must be disconnected first. An election takes less, and the node has been marked lost by then.
const ALONE_MS: u64 = 15_000;

impl Agent {
    /// Restarts exited instances whose exit the cluster has not acknowledged.
    pub(super) fn go_on_alone(&mut self, now: Timestamp) {
        if self.connected || self.cluster.is_none() {
            self.alone_since = None;
            return;
        }
        let since = *self.alone_since.get_or_insert(now);
        if since.plus_ms(ALONE_MS) > now || !self.engine.listed {
            return;
        }
        for known in self.instances.values_mut().filter(|it| it.may_go_on()) {
            known.go_on(now);
            self.dirty.insert(known.id());
            let (instance, app) = (known.id(), known.assignment.app.clone());
            self.outputs.extend([Output::Note(Note::Again { instance, app }), Output::Save]);
        }
    }

    /// Returns when [`Agent::go_on_alone`] has work to do.
    pub(super) fn goes_on_at(&self) -> Option<Timestamp> {
        let since = self.alone_since.filter(|_| self.engine.listed && self.instances.values().any(Known::may_go_on))?;
        Some(since.plus_ms(ALONE_MS))
    }
}
