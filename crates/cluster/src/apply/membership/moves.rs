//! Requested instance moves, and the conditions that block them.

use crate::apply::Applier;
use crate::command::Rejected;
use crate::event::Event;
use crate::scheduling::rollout::MigrationLimits;
use crate::state::State;
use model::{App, DeploymentId, Instance, InstanceId, Lock, PathId};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Why an app's instances cannot move, unless their node is drained.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MoveBlocker {
    /// Their volumes are on the node.
    Volume,
    /// The app is locked or pinned.
    Lock(Arc<Lock>),
    /// A deployment is changing the app.
    Deployment(DeploymentId),
    /// The app allows no extra instances, so a replacement cannot start first.
    NoSpare,
}

impl MoveBlocker {
    /// Returns the first blocker for an app, if any.
    pub fn of(state: &State, app: &App) -> Option<Self> {
        let lock = || state.locks_over(&PathId::from(&app.id)).next().map(Arc::clone);
        let has_spare = MigrationLimits::of(app, &app.current).launch_first;
        if app.current.spec.has_local_volume() {
            Some(Self::Volume)
        } else if let Some(deployment) = app.deployment {
            Some(Self::Deployment(deployment))
        } else if let Some(lock) = lock() {
            Some(Self::Lock(lock))
        } else {
            (!has_spare).then_some(Self::NoSpare)
        }
    }
}

impl Applier<'_> {
    /// Marks exactly these instances to move, skipping those that cannot.
    pub(crate) fn mark_to_move(&mut self, instances: &[InstanceId]) -> Result<(), Rejected> {
        let reported: BTreeSet<InstanceId> = self.state.moving().collect();
        let meant: BTreeSet<InstanceId> = instances.iter().copied().filter(|it| self.can_move(*it)).collect();
        for id in reported.symmetric_difference(&meant) {
            self.set_moves(*id, meant.contains(id));
        }
        if reported == meant { Err(Rejected::NoChange) } else { Ok(()) }
    }

    fn can_move(&self, id: InstanceId) -> bool {
        let Some(instance) = self.state.instances.get(&id).filter(|it| it.is_desired()) else { return false };
        let app = self.state.live_app(&instance.app);
        app.is_some_and(|it| MoveBlocker::of(self.state, it).is_none()) && !self.state.is_unreachable(instance)
    }

    /// Sets whether an instance should move. Returns whether that changed.
    pub(crate) fn set_moves(&mut self, id: InstanceId, moves: bool) -> bool {
        let is_other = |it: &&Arc<Instance>| it.is_desired() && it.moves != moves;
        let Some(instance) = self.state.instances.get(&id).filter(is_other).map(Arc::clone) else { return false };
        let instance = self.put_instance(Instance { moves, ..Instance::clone(&instance) });
        self.event(Event::InstanceReassigned { instance });
        true
    }
}
