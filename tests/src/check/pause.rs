//! Checks that a paused deployment neither launches its new version nor stops or adds instances.

use super::{Check, SimEvent};
use crate::sim::machine::AppliedEntry;
use cluster::{AppId, Command, Condition, DeploymentId, Event, Goal, State, StopReason};
use std::collections::{BTreeMap, BTreeSet};

/// Each app's instance count when its deployment was paused.
#[derive(Default)]
pub(super) struct Pause {
    kept: BTreeMap<(DeploymentId, AppId), usize>,
    /// Apps with instances on a drained node. These migrate even while paused, and the extra instance stops if the
    /// drain is cancelled.
    moved: BTreeSet<AppId>,
}

impl Check for Pause {
    fn name(&self) -> &'static str {
        "pause"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        let SimEvent::Applied { first: true, taken, .. } = fact else { return Ok(()) };
        if let Command::Cordon { node, .. } = &taken.entry.command {
            let there = taken.after.node(node).into_iter().flat_map(|it| taken.after.instances_on(it));
            self.moved.extend(there.map(|it| it.app.clone()));
        }
        let events = taken.result.as_ref().map(|it| it.events.as_slice()).unwrap_or_default();
        for event in events {
            match event {
                Event::DeploymentPaused { deployment } => {
                    let turn = deployment.changes.iter().filter(|(_, it)| it.step == deployment.step && !it.settled);
                    let own = turn.filter(|(app, _)| is_deployed_by(&taken.before, deployment.id, app));
                    self.kept.extend(own.map(|(app, _)| ((deployment.id, app.clone()), n_live(&taken.before, app))));
                }
                Event::DeploymentResumed { deployment } | Event::DeploymentEnded { deployment } => {
                    self.kept.retain(|(id, _), _| *id != deployment.id);
                }
                _ => {}
            }
        }
        if matches!(taken.entry.command, Command::Execute { .. }) { self.check_plan(taken, events) } else { Ok(()) }
    }
}

impl Pause {
    fn check_plan(&self, taken: &AppliedEntry, events: &[Event]) -> Result<(), String> {
        let stands_still =
            |id: DeploymentId, app: &AppId| is_deployed_by(&taken.before, id, app) && !self.moved.contains(app);
        for ((id, app), kept) in self.kept.iter().filter(|((id, app), _)| stands_still(*id, app)) {
            for event in events {
                match event {
                    Event::InstanceStopping { instance }
                        if instance.app == *app
                            && matches!(
                                instance.goal,
                                Goal::Stop(StopReason::Replaced | StopReason::Surplus | StopReason::Removed)
                            ) =>
                    {
                        return Err(format!("{app}: {} was stopped while {id} is paused", instance.id));
                    }
                    Event::InstanceLaunched { instance } if instance.app == *app => {
                        let there = n_live(&taken.after, app);
                        if there > *kept {
                            return Err(format!("{app}: has {there} instances instead of {kept} while {id} is paused"));
                        }
                        let change = &taken.before.deployment(*id).and_then(|it| it.changes.get(app).cloned());
                        if change
                            .as_ref()
                            .is_some_and(|it| it.replaces && it.before.is_some() && it.to == Some(instance.run))
                        {
                            return Err(format!("{app}: its new version was launched while {id} is paused"));
                        }
                    }
                    _ => {}
                }
            }
        }
        Ok(())
    }
}

fn is_deployed_by(state: &State, id: DeploymentId, app: &AppId) -> bool {
    state.app(app).is_some_and(|it| it.deployment == Some(id))
}

fn n_live(state: &State, app: &AppId) -> usize {
    let of_app = state.instances().filter(|it| it.app == *app && it.goal == Goal::Run);
    of_app.filter(|it| !matches!(it.condition, Condition::Ended(_))).count()
}
