//! Decides which changes of a deployment get a canary, and withdraws the canaries that another deployment replaces.

use crate::apply::Applier;
use crate::apply::targets::{Target, Targets};
use crate::command::Rejected;
use crate::state::format_version::OPERATIONS;
use model::{AppId, AppSpec, Canary, CanaryPhase, Change, Instance, StopReason, VersionFailure};
use std::collections::BTreeMap;
use std::sync::Arc;

impl Applier<'_> {
    /// Rejects an update whose canary nothing could judge.
    pub(super) fn check_canaries(&self, targets: &Targets) -> Result<(), Rejected> {
        if !self.state.gateways.is_empty() || targets.cause.has_run_before() {
            return Ok(());
        }
        for spec in targets.apps.iter().filter_map(Target::spec).filter(|it| self.state.canary_policy(it).is_some()) {
            if self.state.live_app(&spec.id).is_some_and(|app| self.state.canary_baseline(app, spec).is_some()) {
                return Err(Rejected::CanaryWithoutGateway { app: spec.id.clone() });
            }
        }
        Ok(())
    }

    /// Returns an app to its old version if it is stopped during a canary. Its next start would otherwise give all
    /// traffic to a version that was never judged.
    pub(super) fn revert_stopped_canaries(&self, targets: &mut Targets) {
        if !self.state.supports(OPERATIONS) {
            return;
        }
        for target in &mut targets.apps {
            let Some(app) = self.state.live_app(target.app()) else { continue };
            let canary = self.state.change_of(app).and_then(|change| change.canary.as_deref());
            let unjudged = canary.filter(|canary| canary.is_running() || canary.phase == CanaryPhase::Pending);
            let Some(baseline) = unjudged.and_then(|canary| app.versions.get(&canary.baseline)) else { continue };
            let only_stops = matches!(target, Target::Scaled(_, 0))
                || target.spec().is_some_and(|spec| spec.instances == 0 && spec.run == app.current.spec.run);
            if only_stops {
                *target = Target::Spec(Box::new(AppSpec { instances: 0, ..baseline.spec.clone() }), Some(baseline.run));
                // Its release command has run before.
                targets.jobs.incidental.insert(app.id.clone());
            }
        }
    }

    /// Gives a canary to each change that would start new containers beside healthy old ones.
    pub(super) fn plan_canaries(&self, changes: &mut BTreeMap<AppId, Change>) {
        for (id, change) in changes.iter_mut().filter(|(_, it)| it.to.is_some()) {
            let Some(app) = self.state.live_app(id) else { continue };
            let Some(policy) = self.state.canary_policy(&app.current.spec) else { continue };
            let baseline = self.state.canary_baseline(app, &app.current.spec);
            let baseline = baseline.or_else(|| self.state.sleeping_baseline(app, app.held.and_then(|held| held.at)));
            change.canary = baseline.map(|it| Arc::new(Canary::new(policy, app.current.version, it.version)));
        }
    }

    /// Begins the canary of a change whose step has begun, or drops it if there is nothing to compare with any more.
    pub(super) fn begin_canary(&self, id: &AppId, change: &mut Change) {
        let Some(pending) = change.canary.take_if(|it| it.phase == CanaryPhase::Pending) else { return };
        let Some(app) = self.state.live_app(id).filter(|app| !app.is_blocked()) else { return };
        let serving = self.state.canary_baseline(app, &app.current.spec).filter(|_| app.desired_count() > 0);
        let Some(baseline) = serving.or_else(|| self.state.sleeping_baseline(app, Some(pending.baseline))) else {
            return;
        };
        // A rollback or pause must not return to a version that was superseded before it ever ran.
        for version in [&mut change.from, &mut change.before] {
            if version.and_then(|it| app.versions.get(&it)).is_none_or(|it| it.run != baseline.run) {
                *version = Some(baseline.version);
            }
        }
        let canary = Canary { phase: CanaryPhase::Starting, baseline: baseline.version, ..Canary::clone(&pending) };
        (change.canary, change.carried) = (Some(Arc::new(canary)), false);
    }

    /// Returns the apps to the old version where `changes` replace an `inherited` change whose new version is unproven.
    pub(super) fn withdraw_canaries(&mut self, inherited: &[(AppId, Change)], changes: &mut BTreeMap<AppId, Change>) {
        for (id, earlier) in inherited {
            let (Some(canary), Some(change)) = (earlier.unproven_canary(), changes.get_mut(id)) else { continue };
            change.from = earlier.from;
            self.stop_canary_instances(id, canary);
            self.change_app(id, |app| {
                if let Some(held) = &mut app.held {
                    held.at = Some(canary.baseline);
                }
                // No later rollback may choose it, unless the new change has the same definition.
                let configured = app.versions.get(&canary.version).map(|it| it.configured);
                let configured = configured.filter(|it| *it != app.current.configured);
                if let Some(origin) = configured.and_then(|it| app.origins.get_mut(&it))
                    && origin.failed != Some(VersionFailure::RolledBack)
                {
                    origin.failed = Some(VersionFailure::Failed);
                }
            });
        }
    }

    /// Stops the instances of a canary's new version, which takes them out of the routing table in the same entry. They
    /// stay if no other instance could answer.
    pub(crate) fn stop_canary_instances(&mut self, id: &AppId, canary: &Canary) {
        let Some(app) = self.state.app(id) else { return };
        let Some(run) = app.versions.get(&canary.version).map(|it| it.run) else { return };
        let desired = self.state.instances_of(app).filter(|it| it.is_desired());
        let (new, old): (Vec<Arc<Instance>>, Vec<_>) = desired.cloned().partition(|it| it.run == run);
        if old.iter().any(|it| app.is_instance_healthy(it) && !self.state.is_unreachable(it)) {
            for instance in new {
                self.stop(&instance, StopReason::Replaced);
            }
        }
    }
}
