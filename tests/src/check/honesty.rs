//! Honesty: a running container is ended only where the cluster said so, and called removed only when it is gone,
//! and healthy only when it is.

use super::{Check, Did, Fact, is_checked};
use cluster::{Command, Event, Health, InstanceId, State};
use model::protocol::Seen;
use std::collections::{BTreeMap, BTreeSet};

/// All orders, and all containers.
#[derive(Default)]
pub(super) struct Honesty {
    /// Instances that some entry told to end.
    ordered: BTreeSet<InstanceId>,
    /// Containers that exist, by instance.
    there: BTreeMap<InstanceId, BTreeSet<String>>,
}

impl Check for Honesty {
    fn name(&self) -> &'static str {
        "honesty"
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
                    return Err(format!("{node}: {name} was stopped, and nobody had ordered it"));
                }
                Did::Created(name, id) => drop(self.there.entry(*id).or_default().insert((*name).to_owned())),
                Did::Removed(name, id) => drop(self.there.entry(*id).or_default().remove(*name)),
                _ => {
                    // Somebody else may have removed containers meanwhile.
                    let _ = engine;
                }
            },
            _ => {}
        }
        Ok(())
    }
}

/// An instance that passes no health check is not called healthy.
fn is_well(state: &State, id: InstanceId) -> Result<(), String> {
    let Some(instance) = state.instance(id).filter(|it| it.health == Health::Healthy) else { return Ok(()) };
    let Some(app) = state.app(&instance.app) else { return Ok(()) };
    let image = app.versions.get(&instance.run).map(|it| &it.spec.run.image);
    if is_checked(app, instance) && image.is_some_and(|it| it.starts_with("sick:")) {
        return Err(format!("instance {id} of {} is called healthy, and passes no check", instance.app));
    }
    Ok(())
}

impl Honesty {
    fn is_gone(&self, id: InstanceId, command: &Command) -> Result<(), String> {
        let said = matches!(command, Command::Report { observations, .. }
            if observations.iter().any(|it| it.instance == id && it.seen == Seen::Removed));
        match self.there.get(&id).and_then(|it| it.first()) {
            Some(name) if said => Err(format!("instance {id} was called removed while its container {name} exists")),
            _ => Ok(()),
        }
    }
}
