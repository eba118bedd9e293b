//! Routes cluster events to the agent sessions they affect.

use super::{Effect, Phase, Sessions};
use cluster::{AppId, Event, Instance, InstanceId, NodeId, State};
use std::collections::BTreeSet;

/// The parts of an agent's assignments that may have changed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct News {
    /// Everything must be checked.
    pub all: bool,
    /// Instances that may have changed.
    pub instances: BTreeSet<InstanceId>,
    /// The set of reservations to destroy may have changed.
    pub reservations: bool,
    /// The set of orphaned containers to remove may have changed.
    pub orphans: bool,
}

impl News {
    /// Returns whether nothing changed.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl Sessions {
    /// Processes an event. `state` must already include it.
    pub fn note(&mut self, state: &State, event: &Event) {
        self.may_end(state, event);
        match event {
            Event::InstanceLaunched { instance }
            | Event::InstanceStopping { instance }
            | Event::InstanceTold { instance }
            | Event::InstanceRemoved { instance } => self.changed(instance),
            // Health checks and labels of running instances follow the target version. Scaling alone does not concern
            // agents.
            Event::AppPut { version, created: false } if version.configured == version.version => {
                self.redefined(state, &version.spec.id);
            }
            Event::DeploymentStepped { deployment }
            | Event::DeploymentPaused { deployment }
            | Event::DeploymentContinued { deployment }
            | Event::DeploymentEnded { deployment } => {
                for app in deployment.changes.keys() {
                    self.redefined(state, app);
                }
            }
            Event::ReservationChanged { reservation } => {
                self.tell(&reservation.node, |news| news.reservations = true);
            }
            Event::OrphansChanged { node } => self.tell(node, |news| news.orphans = true),
            Event::NodeChanged { node } if node.is_lost() => self.given_up(node.id()),
            Event::NodeRemoved { node } => self.given_up(node),
            _ => {}
        }
    }

    /// Marks everything as changed after missed events.
    pub fn note_gap(&mut self) {
        for (link, session) in &mut self.links {
            if matches!(session.phase, Phase::Open { .. }) {
                session.news.all = true;
                self.effects.push(Effect::Wake(*link));
            }
        }
    }

    /// Rechecks instances that were replaced while their node was lost. One may stop once others are healthy, the app
    /// is scaled down, or its replacements are gone and new ones need its capacity.
    fn may_end(&mut self, state: &State, event: &Event) {
        let mut tell = |app: &AppId| state.returned(app).for_each(|it| self.changed(it));
        match event {
            Event::AppPut { version, .. } => tell(&version.spec.id),
            Event::DeploymentStarted { deployment } => deployment.changes.keys().for_each(tell),
            Event::InstanceChanged { instance }
            | Event::InstanceReady { instance }
            | Event::InstanceStopping { instance }
            | Event::HealthChanged { instance, .. } => tell(&instance.app),
            Event::NodeChanged { node } if node.is_lost() => state.instances_on(node).for_each(|it| tell(&it.app)),
            _ => {}
        }
    }

    fn redefined(&mut self, state: &State, app: &AppId) {
        let Some(app) = state.app(app) else { return };
        state.instances_of(app).for_each(|it| self.changed(it));
    }

    fn changed(&mut self, instance: &Instance) {
        self.tell(&instance.node, |news| {
            news.instances.insert(instance.id);
        });
    }

    fn tell(&mut self, node: &NodeId, tell: impl FnOnce(&mut News)) {
        let Some(link) = self.nodes.get(node).and_then(|it| it.link) else { return };
        let Some(session) = self.links.get_mut(&link) else { return };
        let was_empty = session.news.is_empty();
        tell(&mut session.news);
        if was_empty {
            self.effects.push(Effect::Wake(link));
        }
    }

    /// Closes the session of a lost or removed node, which must register again.
    fn given_up(&mut self, node: &NodeId) {
        if let Some(link) = self.nodes.remove(node).and_then(|it| it.link) {
            self.end(link, None);
        }
    }
}
