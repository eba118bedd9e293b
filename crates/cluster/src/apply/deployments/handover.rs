//! Deployments that let the next change proceed without `force`.
//!
//! A deployment whose new instances are all healthy only waits out `min_healthy_time`. It hands its apps to the next
//! change and keeps observing those instances until the time is up, so that a waiting client still learns of a crash.

use crate::apply::Applier;
use crate::apply::targets::Targets;
use crate::scheduling::rollout;
use crate::state::format_version::HANDOVERS;
use model::{ClusterTime, Deployment, DeploymentId, Instance, Outcome};
use std::sync::Arc;

impl Applier<'_> {
    /// Returns when `min_healthy_time` ends for all new instances of a deployment that waits for nothing else.
    pub(crate) fn min_live_ends(&self, id: DeploymentId) -> Option<ClusterTime> {
        let deployment = self.state.deployment(id).filter(|_| self.state.supports(HANDOVERS))?;
        let mut ends = self.now();
        for (app, change) in deployment.changes.iter().filter(|(_, it)| !it.settled) {
            let app = self.state.live_app(app).filter(|it| it.deployment == Some(id) && it.is_rolling_out())?;
            let app_ends = rollout::min_healthy_time_ends(self.state, app)?;
            // A deployment that only stops surplus instances is not waiting for `min_healthy_time`.
            if app_ends <= self.now() && !change.replaces && !rollout::is_settled(self.state, app) {
                return None;
            }
            ends = ends.max(app_ends);
        }
        Some(ends)
    }

    /// Whether the change redefines an app whose update is stuck because its old instances hold its fixed host port.
    pub(crate) fn fixes_port_conflict(&self, holder: DeploymentId, targets: &Targets) -> bool {
        let changed = targets.apps.iter().filter(|it| it.spec().is_some() && self.is_change(it));
        let mut apps =
            changed.filter_map(|it| self.state.live_app(it.app())).filter(|it| it.deployment == Some(holder));
        self.state.supports(HANDOVERS)
            && apps.any(|it| it.status_history.declined && rollout::own_port_conflict(self.state, it).is_some())
    }

    /// Makes a deployment only observe its instances until `until`. The caller takes over its apps.
    pub(crate) fn hand_over(&mut self, id: DeploymentId, until: ClusterTime) {
        let Some(deployment) = self.state.deployment(id) else { return };
        let observing = Deployment { observes_until: Some(until), rolls_back: false, ..Deployment::clone(deployment) };
        self.state.deployments.insert(id, Arc::new(observing));
    }

    /// Ends an observing deployment whose instances stayed healthy.
    pub(crate) fn finish_observing(&mut self, deployment: &Deployment) {
        let mut done = Deployment { open: 0, ..deployment.clone() };
        for app in deployment.changes.keys() {
            if let Some(change) = done.changes.get_mut(app) {
                change.settled = true;
            }
        }
        self.state.deployments.insert(done.id, Arc::new(done));
        self.end_deployment(deployment.id, Outcome::Succeeded);
    }

    /// Fails the deployments that observe an instance that has failed.
    pub(crate) fn fail_observers_of(&mut self, instance: &Instance, message: &str) {
        let Some(app) = self.state.app(&instance.app) else { return };
        let observes = |it: &&Arc<Deployment>| {
            let change = it.observes_until.and_then(|_| it.changes.get(&app.id)).filter(|it| !it.settled);
            change.and_then(|it| app.versions.get(&it.to?)).is_some_and(|it| it.run == instance.run)
        };
        let observers: Vec<DeploymentId> = self.state.active_deployments().filter(observes).map(|it| it.id).collect();
        for id in observers {
            self.fail(id, format!("a new instance of {} failed right after it started: {message}", instance.app));
        }
    }
}
