//! Checks that a running container is stopped only on the cluster's command, and that an instance is reported removed
//! or healthy only if it is.

use super::{Check, Did, Fact, is_checked};
use cluster::{Command, Event, Health, InstanceId, State};
use model::protocol::Seen;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(super) struct Honesty {
    /// Instances that a log entry told to stop.
    ordered: BTreeSet<InstanceId>,
    /// Existing containers, by instance.
    there: BTreeMap<InstanceId, BTreeSet<String>>,
}

impl Check for Honesty {
    fn name(&self) -> &'static str {
        "lifecycle"
    }

    fn see(&mut self, fact: &Fact<'_>) -> Result<(), String> {
        match fact {
            Fact::Applied { first: true, taken, .. } => {
                if let Command::Report { observations, .. } = &taken.entry.command {
                    observations.iter().try_for_each(|it| is_well(&taken.after, it.instance))?;
                }
                if let (Command::RemoveOrphans { instances }, Ok(_)) = (&taken.entry.command, &taken.result) {
                    self.ordered.extend(instances);
                }
                for event in taken.result.iter().flat_map(|it| &it.events) {
                    match event {
                        Event::InstanceStopping { instance } => drop(self.ordered.insert(instance.id)),
                        Event::InstanceRemoved { instance } => self.is_gone(instance.id, &taken.entry.command)?,
                        _ => {}
                    }
                }
            }
            Fact::Docker { node, did, engine } => match did {
                Did::Stopped(name, id) if !self.ordered.contains(id) => {
                    return Err(format!("{node}: {name} was stopped without a stop command"));
                }
                Did::Created(name, id) => drop(self.there.entry(*id).or_default().insert((*name).to_owned())),
                Did::Removed(name, id) => drop(self.there.entry(*id).or_default().remove(*name)),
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
fn is_well(state: &State, id: InstanceId) -> Result<(), String> {
    let Some(instance) = state.instance(id).filter(|it| it.health == Health::Healthy) else { return Ok(()) };
    let Some(app) = state.app(&instance.app) else { return Ok(()) };
    let image = app.versions.get(&instance.run).map(|it| &it.spec.run.image);
    if is_checked(app, instance) && image.is_some_and(|it| it.starts_with("sick:")) {
        return Err(format!("instance {id} of {} is reported healthy but passes no check", instance.app));
    }
    Ok(())
}

impl Honesty {
    fn is_gone(&self, id: InstanceId, command: &Command) -> Result<(), String> {
        let said = matches!(command, Command::Report { observations, .. }
            if observations.iter().any(|it| it.instance == id && it.seen == Seen::Removed));
        match self.there.get(&id).and_then(|it| it.first()) {
            Some(name) if said => Err(format!("instance {id} was reported removed while its container {name} exists")),
            _ => Ok(()),
        }
    }
}
