//! Checks that a deployment does not touch an app until its dependencies are done.

use super::{Check, SimEvent};
use cluster::{App, AppId, Change, Command, Deployment, DeploymentId, Event, Goal, PathId, State, StopReason};
use std::collections::BTreeSet;

/// Checks each deployment when it starts, and each executed plan.
#[derive(Default)]
pub(super) struct DependencyOrder {
    /// Apps that were mid-update when their deployment was superseded. They may continue.
    in_progress: BTreeSet<(DeploymentId, AppId)>,
}

impl Check for DependencyOrder {
    fn name(&self) -> &'static str {
        "dependencies"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        let SimEvent::Applied { first: true, taken, .. } = fact else { return Ok(()) };
        let events = taken.result.as_ref().map(|it| it.events.as_slice()).unwrap_or_default();
        // A rollback must work even if later changes made the old dependencies cyclic.
        let goes_back = matches!(taken.entry.command, Command::RollBack { .. } | Command::Execute { .. });
        for event in events {
            match event {
                Event::DeploymentStarted { deployment } => {
                    let carried =
                        deployment.changes.iter().filter(|(app, it)| self.was_in_progress(&taken.before, app, it));
                    let carried: Vec<_> = carried.map(|(app, _)| (deployment.id, app.clone())).collect();
                    self.in_progress.extend(carried);
                    if !goes_back {
                        check_step_order(&taken.after, deployment)?;
                    }
                }
                Event::InstanceLaunched { instance } => {
                    if let Some(app) = self.waiting(&taken.before, &instance.app)
                        && Some(instance.version) == deployment_target(&taken.before, app)
                        && instance.run != run_before(&taken.before, app)
                    {
                        return Err(format!("{} launched its new version before its step", app.id));
                    }
                }
                Event::InstanceStopping { instance } if instance.goal == Goal::Stop(StopReason::Replaced) => {
                    if let Some(app) = self.waiting(&taken.before, &instance.app) {
                        return Err(format!("{} was replaced before its step", app.id));
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }
}

impl DependencyOrder {
    /// Returns the app if an earlier step of its deployment is unfinished.
    fn waiting<'a>(&self, state: &'a State, app: &AppId) -> Option<&'a App> {
        let app = state.app(app)?;
        let id = app.deployment?;
        let changes = &state.deployment(id)?.changes;
        let own = changes.get(&app.id)?.step;
        let under_way = self.in_progress.contains(&(id, app.id.clone()));
        (!under_way && changes.values().any(|it| !it.settled && it.step < own)).then_some(app)
    }

    /// Returns whether the app was already updating to the same version when its deployment was superseded.
    fn was_in_progress(&self, state: &State, app: &AppId, change: &Change) -> bool {
        let Some(record) = state.app(app) else { return false };
        let holder = record.deployment.and_then(|it| state.deployment(it));
        let before = holder.and_then(|it| it.changes.get(app));
        before.is_some_and(|it| it.to == change.to) && self.waiting(state, app).is_none()
    }
}

fn deployment_target(state: &State, app: &App) -> Option<cluster::Version> {
    state.deployment(app.deployment?)?.changes.get(&app.id)?.to
}

fn run_before(state: &State, app: &App) -> cluster::Version {
    let from = || state.deployment(app.deployment?)?.changes.get(&app.id)?.from;
    let before = from().and_then(|it| app.versions.get(&it));
    before.map_or(cluster::Timestamp(0), |it| it.run)
}

/// Checks that each app's step follows those of its own and its enclosing groups' dependencies. A dependency on a group
/// covers all apps in it.
fn check_step_order(state: &State, deployment: &Deployment) -> Result<(), String> {
    let there: BTreeSet<&AppId> = deployment.changes.iter().filter(|it| it.1.to.is_some()).map(|it| it.0).collect();
    for app in &there {
        let Some(record) = state.app(app) else { continue };
        let around = state.groups().filter(|it| it.id.contains(app.as_str())).filter_map(|it| it.current());
        let named: Vec<&PathId> =
            record.current.spec.policy.dependencies.iter().chain(around.flat_map(|it| &it.dependencies)).collect();
        for other in &there {
            let depends = named.iter().any(|it| it.as_str() == other.as_str() || it.contains(other.as_str()));
            let (own, others) = (deployment.changes[*app].step, deployment.changes[*other].step);
            if depends && others >= own {
                return Err(format!("{app} is in step {own}, but its dependency {other} is in step {others}"));
            }
        }
    }
    Ok(())
}
