//! Instances that somebody has told to move, and what keeps others where they are.

use crate::apply::Changing;
use crate::command::Rejected;
use crate::event::Event;
use crate::scheduling::rollout::Moves;
use crate::state::State;
use model::{App, DeploymentId, Instance, InstanceId, Lock, PathId};
use std::collections::BTreeSet;
use std::sync::Arc;

/// What keeps an app's instances where they are, unless their node is drained.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Bond {
    /// Their volumes are there.
    Volume,
    /// Somebody holds the app, or has pinned it.
    Lock(Arc<Lock>),
    /// A deployment is about it.
    Deployment(DeploymentId),
    /// It may never have more instances than it wants, so that none could serve elsewhere first.
    NoSpare,
}

impl Bond {
    /// The first thing that keeps an app's instances where they are; absent: nothing does.
    pub fn of(state: &State, app: &App) -> Option<Self> {
        let lock = || state.locks_over(&PathId::from(&app.id)).next().map(Arc::clone);
        let has_spare = Moves::of(&app.current, app.n_wanted()).first_launches;
        if app.current.spec.is_resident() {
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

impl Changing<'_> {
    /// Has these instances move, as far as they can, and no others.
    pub(crate) fn tell_to_move(&mut self, instances: &[InstanceId]) -> Result<(), Rejected> {
        let told: BTreeSet<InstanceId> = self.state.moving().collect();
        let meant: BTreeSet<InstanceId> = instances.iter().copied().filter(|it| self.can_move(*it)).collect();
        for id in told.symmetric_difference(&meant) {
            self.set_moves(*id, meant.contains(id));
        }
        if told == meant { Err(Rejected::Nothing) } else { Ok(()) }
    }

    fn can_move(&self, id: InstanceId) -> bool {
        let Some(instance) = self.state.instances.get(&id).filter(|it| it.is_wanted()) else { return false };
        let app = self.state.live_app(&instance.app);
        app.is_some_and(|it| Bond::of(self.state, it).is_none()) && !self.state.is_unreachable(instance)
    }

    /// Says of an instance whether it is to move; whether that is new.
    pub(crate) fn set_moves(&mut self, id: InstanceId, moves: bool) -> bool {
        let is_other = |it: &&Arc<Instance>| it.is_wanted() && it.moves != moves;
        let Some(instance) = self.state.instances.get(&id).filter(is_other).map(Arc::clone) else { return false };
        let instance = self.put_instance(Instance { moves, ..Instance::clone(&instance) });
        self.event(Event::InstanceTold { instance });
        true
    }
}
