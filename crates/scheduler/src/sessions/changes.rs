//! Routes cluster events to the agent sessions they affect.

use super::{Effect, Phase, Sessions};
use cluster::{AppId, Event, Instance, InstanceId, NodeId, State};
use std::collections::BTreeSet;

/// The parts of an agent's assignments that may have changed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PendingChanges {
    /// Everything must be checked.
    pub all: bool,
    /// Instances that may have changed.
    pub instances: BTreeSet<InstanceId>,
    /// The set of reservations to destroy may have changed.
    pub reservations: bool,
    /// The set of orphaned containers to remove may have changed.
    pub orphans: bool,
}

impl PendingChanges {
    /// Returns whether nothing changed.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl Sessions {
    /// Processes an event. `state` must already include it.
    pub fn on_event(&mut self, state: &State, event: &Event) {
        self.recheck_returned(state, event);
        match event {
            Event::InstanceLaunched { instance }
            | Event::InstanceStopping { instance }
            | Event::InstanceReassigned { instance }
            | Event::InstanceRemoved { instance } => self.mark_instance_changed(instance),
            // Health checks and labels of running instances follow the target version. Scaling alone does not concern
            // agents.
            Event::AppPut { version, created: false } if version.configured == version.version => {
                self.mark_app_changed(state, &version.spec.id);
            }
            Event::DeploymentStepped { deployment }
            | Event::DeploymentPaused { deployment }
            | Event::DeploymentResumed { deployment }
            | Event::DeploymentEnded { deployment } => {
                for app in deployment.changes.keys() {
                    self.mark_app_changed(state, app);
                }
            }
            Event::ReservationChanged { reservation } => {
                self.notify(&reservation.node, |news| news.reservations = true);
            }
            Event::PullRequested { app, node } => self.request_pull(state, app, node),
            Event::OrphansChanged { node } => self.notify(node, |news| news.orphans = true),
            Event::NodeChanged { node } if node.is_lost() => self.drop_node(node.id()),
            Event::NodeRemoved { node } => self.drop_node(node),
            _ => {}
        }
    }

    /// Marks everything as changed after missed events.
    pub fn on_event_gap(&mut self) {
        for (link, session) in &mut self.links {
            if matches!(session.phase, Phase::Open { .. }) {
                session.news.all = true;
                self.effects.push(Effect::Wake(*link));
            }
        }
    }

    /// Rechecks instances that were replaced while their node was lost. One may stop once others are healthy, the app
    /// is scaled down, or its replacements are gone and new ones need its capacity.
    fn recheck_returned(&mut self, state: &State, event: &Event) {
        let mut mark = |app: &AppId| state.returned_instances(app).for_each(|it| self.mark_instance_changed(it));
        match event {
            Event::AppPut { version, .. } => mark(&version.spec.id),
            Event::PlacementFailed { app, .. }
            | Event::CanaryChanged { app, .. }
            | Event::AppAutoscaled { app, .. }
            | Event::SleepChanged { app, .. } => mark(app),
            Event::DeploymentStarted { deployment } => deployment.changes.keys().for_each(mark),
            Event::InstanceChanged { instance }
            | Event::InstanceReady { instance }
            | Event::InstanceStopping { instance }
            | Event::HealthChanged { instance, .. } => mark(&instance.app),
            Event::NodeChanged { node } => state.instances_on(node).for_each(|it| mark(&it.app)),
            _ => {}
        }
    }

    fn request_pull(&mut self, state: &State, app: &AppId, node: &NodeId) {
        // The agent may have been replaced by one that would not understand the message.
        let can_pull = state.node(node).is_some_and(|it| it.description.pulls_ahead());
        let Some(link) = self.nodes.get(node).and_then(|it| it.link).filter(|_| can_pull) else { return };
        if let Some((session, request)) = self.links.get_mut(&link).zip(state.pull_request(app)) {
            session.pulls.insert(app.clone(), request);
            self.effects.push(Effect::Wake(link));
        }
    }

    fn mark_app_changed(&mut self, state: &State, app: &AppId) {
        let Some(app) = state.app(app) else { return };
        state.instances_of(app).for_each(|it| self.mark_instance_changed(it));
    }

    fn mark_instance_changed(&mut self, instance: &Instance) {
        self.notify(&instance.node, |news| {
            news.instances.insert(instance.id);
        });
    }

    fn notify(&mut self, node: &NodeId, update: impl FnOnce(&mut PendingChanges)) {
        let Some(link) = self.nodes.get(node).and_then(|it| it.link) else { return };
        let Some(session) = self.links.get_mut(&link) else { return };
        let was_empty = session.news.is_empty();
        update(&mut session.news);
        if was_empty {
            self.effects.push(Effect::Wake(link));
        }
    }

    /// Closes the session of a lost or removed node, which must register again.
    fn drop_node(&mut self, node: &NodeId) {
        if let Some(link) = self.nodes.remove(node).and_then(|it| it.link) {
            self.close_session(link, None);
        }
    }
}
