//! Records the image pulls that precede a stop, and lets a fix through when an image is unavailable.

use super::Applier;
use super::targets::{Target, Targets};
use crate::command::Rejected;
use crate::event::Event;
use model::protocol::PullResult;
use model::{
    App, AppId, DeploymentId, Failure, ImagePull, ImagePulls, InstanceId, NodeId, Outcome, PullStatus, TerminationKind,
    Version,
};
use std::sync::Arc;

/// A request is repeated at this interval, since it or its result is lost with the agent's connection. The agent joins
/// a pull in progress.
const REPEAT_MS: u64 = 15_000;

/// The delay after the first failure. It doubles up to [`RETRY_MAX_MS`].
const RETRY_MS: u64 = 1_000;

const RETRY_MAX_MS: u64 = 30_000;

/// How long a pulled image is assumed to stay on its node. Someone may prune it while a deployment is paused.
const READY_MS: u64 = 300_000;

impl Applier<'_> {
    /// Asks a node for the images of the app's target version. Returns whether a request was due.
    pub(super) fn request_pull(&mut self, id: &AppId, version: Version, node: &NodeId) -> bool {
        let now = self.now();
        let Some(app) = self.state.live_app(id) else { return false };
        let Some(run) = app.target_version().filter(|it| it.version == version).map(|it| it.run) else { return false };
        let Some(can_pull) = self.state.node(node).map(|it| it.description.pulls_ahead()) else { return false };
        let mut pull = pull_on(app, node).cloned().unwrap_or_default();
        if now < pull.repeat_at {
            return false;
        }
        if can_pull {
            if pull.status == PullStatus::Ready {
                pull.status = PullStatus::Pending;
            }
            pull.repeat_at = now.plus_ms(REPEAT_MS);
            self.event(Event::PullRequested { app: id.clone(), node: node.clone() });
        } else {
            pull = self.ready_pull();
            self.event(Event::PullEnded { app: id.clone() });
        }
        self.put_pull(id, run, node, pull);
        true
    }

    pub(super) fn report_pull(&mut self, node: &NodeId, result: PullResult) -> Result<(), Rejected> {
        let PullResult { app: id, run, error } = result;
        let app = self.state.live_app(&id).ok_or(Rejected::NoChange)?;
        let version = app.target_version().filter(|it| it.run == run).ok_or(Rejected::NoChange)?.version;
        let before = pull_on(app, node).filter(|it| it.status != PullStatus::Ready).ok_or(Rejected::NoChange)?;
        let pull = match error {
            None => self.ready_pull(),
            Some(message) => {
                let delay_ms = (RETRY_MS << before.failures.min(10)).min(RETRY_MAX_MS);
                let failures = before.failures.saturating_add(1);
                self.record_pull_failure(&id, version, node, message.clone());
                let (reported_at, repeat_at) = (self.now(), self.now().plus_ms(delay_ms));
                ImagePull { status: PullStatus::Failed(message), reported_at, failures, repeat_at }
            }
        };
        self.put_pull(&id, run, node, pull);
        self.event(Event::PullEnded { app: id });
        Ok(())
    }

    /// Returns whether the change deploys an app for which `holder` cannot get the image.
    pub(super) fn fixes_missing_image(&self, holder: DeploymentId, targets: &Targets) -> bool {
        let is_deployed =
            |target: &&Target| target.spec().is_some() && (targets.cause.is_deploy_request() || self.is_change(target));
        let mut apps = targets.apps.iter().filter(is_deployed).filter_map(|target| self.state.live_app(target.app()));
        apps.any(|app| app.deployment == Some(holder) && self.state.lacks_image(app, self.now()))
    }

    /// Returns whether an app's pin holds it at a version that cannot start, or belongs to a rollback that cannot
    /// finish, because an image is unavailable. Such a pin would only block the fix.
    pub(super) fn is_pin_void(&self, id: &AppId) -> bool {
        let lacks_image =
            |id: &AppId| self.state.live_app(id).is_some_and(|app| self.state.lacks_image(app, self.now()));
        let origin = self.state.live_app(id).and_then(|app| app.origins.get(&app.current.version));
        let deployment = origin.and_then(|origin| self.state.deployment(origin.deployment));
        let rollback = deployment.filter(|it| it.is_rollback && it.outcome != Some(Outcome::Succeeded));
        lacks_image(id) || rollback.is_some_and(|it| it.changes.keys().any(lacks_image))
    }

    /// Removes the void pins of the apps that an accepted change redefines.
    pub(super) fn end_void_pins(&mut self, targets: &Targets) {
        let pinned = targets.apps.iter().filter(|it| self.state.pin(it.app()).is_some() && self.redefines(it));
        let void: Vec<AppId> = pinned.map(Target::app).filter(|app| self.is_pin_void(app)).cloned().collect();
        for app in void {
            self.end_pin(&app);
        }
    }

    /// Records the failure as that of an instance that could not start, which is where clients look for it.
    fn record_pull_failure(&mut self, app: &AppId, version: Version, node: &NodeId, message: String) {
        let ordinal = self.next_ordinal();
        let failure = Failure {
            instance: InstanceId::derive(self.state.cluster, self.state.index, ordinal),
            node: node.clone(),
            kind: TerminationKind::NotStarted,
            exit_code: None,
            text: message,
            code: None,
            at: self.time(),
            version,
            evidence: None,
        };
        self.change_app(app, |app| app.last_failure = Some(Arc::new(failure)));
    }

    fn ready_pull(&self) -> ImagePull {
        let now = self.now();
        ImagePull { status: PullStatus::Ready, reported_at: now, failures: 0, repeat_at: now.plus_ms(READY_MS) }
    }

    fn put_pull(&mut self, id: &AppId, run: Version, node: &NodeId, pull: ImagePull) {
        self.change_app(id, |app| {
            let mut nodes = app.target_pulls().cloned().unwrap_or_default();
            nodes.insert(node.clone(), pull);
            app.image_pulls = Some(Arc::new(ImagePulls { run, nodes }));
        });
    }
}

impl crate::State {
    /// Returns the state as it would be once these instances are gone.
    pub(crate) fn without_instances(&self, ids: impl Iterator<Item = InstanceId>) -> Self {
        let mut state = self.clone();
        let instances = ids.filter_map(|id| self.instance(id));
        state.change_directly(|applier| instances.for_each(|instance| applier.remove_instance(instance)));
        state
    }
}

fn pull_on<'a>(app: &'a App, node: &NodeId) -> Option<&'a ImagePull> {
    app.target_pulls()?.get(node)
}
