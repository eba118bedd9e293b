//! Checks that a running container is stopped only on the cluster's command, and that an instance is reported removed
//! or healthy only if it is.

use super::{Check, DockerAction, SimEvent, has_health_checks};
use cluster::{Command, Event, Health, InstanceId, State};
use model::protocol::ObservedState;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(super) struct Lifecycle {
    /// Instances that a log entry told to stop.
    stop_requested: BTreeSet<InstanceId>,
    /// Existing containers, by instance.
    containers: BTreeMap<InstanceId, BTreeSet<String>>,
}

impl Check for Lifecycle {
    fn name(&self) -> &'static str {
        "lifecycle"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        match fact {
            SimEvent::Applied { first: true, taken, .. } => {
                if let Command::Report { observations, .. } = &taken.entry.command {
                    observations.iter().try_for_each(|it| check_health(&taken.after, it.instance))?;
                }
                if let (Command::RemoveOrphans { instances }, Ok(_)) = (&taken.entry.command, &taken.result) {
                    self.stop_requested.extend(instances);
                }
                for event in taken.result.iter().flat_map(|it| &it.events) {
                    match event {
                        Event::InstanceStopping { instance } => drop(self.stop_requested.insert(instance.id)),
                        Event::InstanceReassigned { instance } if instance.is_desired() => {
                            self.stop_requested.remove(&instance.id);
                        }
                        Event::InstanceRemoved { instance } => self.check_removed(instance.id, &taken.entry.command)?,
                        _ => {}
                    }
                }
            }
            SimEvent::Docker { node, did, engine } => match did {
                DockerAction::Stopped(name, id) if !self.stop_requested.contains(id) => {
                    return Err(format!("{node}: {name} was stopped without a stop command"));
                }
                DockerAction::Created(name, id) => {
                    self.containers.entry(*id).or_default().insert((*name).to_owned());
                }
                DockerAction::Removed(name, id) => drop(self.containers.entry(*id).or_default().remove(*name)),
                _ => {
                    // The containers may have been removed externally since.
                    let _ = engine;
                }
            },
            _ => {}
        }
        Ok(())
    }
}

/// Checks that an instance that fails its health checks is not reported healthy.
fn check_health(state: &State, id: InstanceId) -> Result<(), String> {
    let Some(instance) = state.instance(id).filter(|it| it.health == Health::Healthy) else { return Ok(()) };
    let Some(app) = state.app(&instance.app) else { return Ok(()) };
    let image = app.versions.get(&instance.run).map(|it| &it.spec.run.image);
    if has_health_checks(app, instance) && image.is_some_and(|it| it.starts_with("sick:")) {
        return Err(format!("instance {id} of {} is reported healthy but passes no check", instance.app));
    }
    Ok(())
}

impl Lifecycle {
    fn check_removed(&self, id: InstanceId, command: &Command) -> Result<(), String> {
        let output = matches!(command, Command::Report { observations, .. }
            if observations.iter().any(|it| it.instance == id && it.seen == ObservedState::Removed));
        match self.containers.get(&id).and_then(|it| it.first()) {
            Some(name) if output => {
                Err(format!("instance {id} was reported removed while its container {name} exists"))
            }
            _ => Ok(()),
        }
    }
}
