//! Decides whether an app needs an instance that was given up on a lost node, now that the node is back.

use super::format_version::REINSTATEMENTS;
use super::{State, canary_counts};
use model::{App, AppId, Goal, Instance, StopReason, Volume};
use std::sync::Arc;

impl State {
    /// Returns whether an instance must stop now. A healthy instance that was given up while its node was lost keeps
    /// running after the node returns, until enough others are healthy.
    pub fn must_stop(&self, instance: &Instance) -> bool {
        match instance.goal {
            Goal::Run => false,
            // A shared volume can move or be replaced at any time, which stops only the desired instances.
            Goal::Stop(StopReason::Lost) if instance.shared.is_empty() => {
                !self.live_app(&instance.app).is_some_and(|app| {
                    self.can_serve_again(app, instance)
                        && self.is_needed(app, instance)
                        && !self.blocks_own_replacement(app, instance)
                })
            }
            Goal::Stop(_) => true,
        }
    }

    /// Returns the instances that were given up while their nodes were lost and whose nodes have returned. For these,
    /// [`State::must_stop`] depends on other instances.
    pub fn returned_instances(&self, app: &AppId) -> impl Iterator<Item = &Arc<Instance>> {
        let is_back = |one: &Instance| one.goal == Goal::Stop(StopReason::Lost) && !self.is_unreachable(one);
        let kinds = self.kinds(app).filter(move |(.., one)| is_back(one));
        kinds.flat_map(|(_, members, _)| members.ids()).filter_map(|id| self.instances.get(id))
    }

    /// Returns whether a returned instance is healthy, no user has killed it, and it would be no second writer.
    pub(crate) fn can_serve_again(&self, app: &App, instance: &Instance) -> bool {
        let mut volumes = app.policy_version(instance).into_iter().flat_map(|version| &version.spec.run.volumes);
        let is_single_writer = app.is_job()
            || app.current.spec.is_resident()
            || volumes.any(|volume| matches!(volume, Volume::Persistent(_) | Volume::External(_)));
        let has_current_volumes = instance.shared.is_empty()
            || (self.are_current_volumes(&app.id, &instance.shared) && self.owners_for(app).is_ok());
        app.instances.contains(&instance.id)
            && self.takes_requests(app, instance)
            && !instance.expedited
            && !is_single_writer
            && has_current_volumes
    }

    /// Returns whether too few of the app's desired instances serve. The result must not depend on the time, because
    /// agents and gateways learn of a change only through an entry.
    pub(crate) fn is_needed(&self, app: &App, instance: &Instance) -> bool {
        let Some(target) = app.target_version().filter(|_| !app.removing && !app.is_asleep()) else { return false };
        let (canary, is_new) = (canary_counts::of(self, app), app.is_current(instance));
        let needed = match canary {
            Some(canary) if is_new => canary_counts::desired_new_count(app, canary),
            Some(canary) => canary_counts::desired_old_count(app, canary),
            None if app.is_rolling_out() && !is_new => app.limits(target).0,
            // A deployment that was paused meanwhile keeps a count without this instance.
            None => app.desired_count().max(app.instance_count_of(target)),
        };
        let serving = self.kinds(&app.id).filter(|(.., one)| {
            one.is_desired() && self.takes_requests(app, one) && (canary.is_none() || app.is_current(one) == is_new)
        });
        serving.map(|(_, members, _)| members.ids().len()).sum::<usize>() < needed as usize
    }

    /// Returns whether fewer instances are placed on reachable nodes than the app should have.
    pub(crate) fn has_vacancy(&self, app: &App) -> bool {
        let tally = self.tally(app);
        let n_old = if app.is_rolling_out() { 0 } else { tally.old.len() - tally.old.lost };
        tally.new.len() - tally.new.lost + n_old < app.desired_count()
    }

    fn takes_requests(&self, app: &App, instance: &Instance) -> bool {
        app.is_instance_healthy(instance) && app.is_ready(instance) && !self.is_unreachable(instance)
    }

    /// Earlier format versions cannot reinstate an instance, so one whose replacement fits nowhere must make room.
    fn blocks_own_replacement(&self, app: &App, instance: &Instance) -> bool {
        !self.supports(REINSTATEMENTS)
            && app.status_history.declined
            && app.is_current(instance)
            && self.has_vacancy(app)
    }
}
