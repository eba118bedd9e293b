//! What an agent does while no scheduler answers (INV-F9): what has ended is started again, as it was last ordered.
//!
//! A scheduler would start another instance in its place, perhaps elsewhere. So nobody is started again of whose end one
//! is known to have heard, and none before it is clear that this is no change of the leader. When one answers again it is
//! told what runs, as if it had never ended; what it has replaced meanwhile it has stopped.

use super::Agent;
use crate::known::Known;
use crate::{Note, Output};
use model::Timestamp;

/// So long nobody must have answered, milliseconds. Leaders change in less, and a node is given up by then.
const ALONE_MS: u64 = 15_000;

impl Agent {
    /// Has those started again whose end nobody has heard of.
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

    /// When [`Agent::go_on_alone`] has something to do.
    pub(super) fn goes_on_at(&self) -> Option<Timestamp> {
        let since = self.alone_since.filter(|_| self.engine.listed && self.instances.values().any(Known::may_go_on))?;
        Some(since.plus_ms(ALONE_MS))
    }
}
