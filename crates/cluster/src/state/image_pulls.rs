//! Queries on the image pulls that precede a stop.

use crate::State;
use crate::state::format_version::IMAGE_PULLS;
use model::protocol::PullRequest;
use model::{App, AppId, ClusterTime, Failure, Instance, StartFailureCause, TerminationKind};

impl State {
    /// Returns the request for the images of an app's target version, without registry credentials.
    pub fn pull_request(&self, id: &AppId) -> Option<PullRequest> {
        let target = self.live_app(id)?.target_version()?;
        let images = self.resolve_run_spec(&target.spec.run).required_images();
        Some(PullRequest { app: id.clone(), run: target.run, images, login: None })
    }

    /// Returns whether an instance keeps running until a node has the image of its replacement. On the node of an
    /// earlier release's agent, it does not.
    pub(crate) fn waits_for_image(&self, instance: &Instance) -> bool {
        self.supports(IMAGE_PULLS)
            && instance.is_running()
            && !self.is_unreachable(instance)
            && self.node(&instance.node).is_some_and(|node| node.description.pulls_ahead())
    }

    /// Returns whether an app's desired version cannot start because its image is unavailable.
    pub(crate) fn lacks_image(&self, app: &App, now: ClusterTime) -> bool {
        if !self.supports(IMAGE_PULLS) {
            return false;
        }
        if app.is_rolling_out() && app.target_pulls().is_some() {
            return app.has_failed_pull(now);
        }
        let run = app.current.run;
        let is_image_failure = |failure: &Failure| {
            failure.kind == TerminationKind::NotStarted
                && StartFailureCause::of(&failure.text) == StartFailureCause::Image
                && app.versions.get(&failure.version).is_some_and(|version| version.run == run)
        };
        // A job has no instance between its runs, so an old failure would look current.
        !app.is_job()
            && app.last_failure.as_deref().is_some_and(is_image_failure)
            && !self.kinds(&app.id).any(|(_, _, one)| one.run == run && one.is_running())
    }
}
