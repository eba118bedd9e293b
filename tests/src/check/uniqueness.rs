//! Checks that each instance has at most one container and that ids are never reused.

use super::{Check, DockerAction, SimEvent, host_of};
use cluster::{DeploymentId, Event, InstanceId, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// All ids of the run.
#[derive(Default)]
pub(super) struct Uniqueness {
    /// Where each instance was placed.
    launched: BTreeMap<InstanceId, NodeId>,
    removed: BTreeSet<InstanceId>,
    deployments: BTreeSet<DeploymentId>,
}

impl Check for Uniqueness {
    fn name(&self) -> &'static str {
        "uniqueness"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        match fact {
            SimEvent::Applied { first: true, taken, .. } => {
                for event in taken.result.iter().flat_map(|it| &it.events) {
                    match event {
                        Event::InstanceLaunched { instance }
                            if self.launched.insert(instance.id, instance.node.clone()).is_some() =>
                        {
                            return Err(format!("instance {} was launched twice", instance.id));
                        }
                        Event::InstanceRemoved { instance } if !self.removed.insert(instance.id) => {
                            return Err(format!("instance {} was removed twice", instance.id));
                        }
                        Event::DeploymentStarted { deployment } if !self.deployments.insert(deployment.id) => {
                            return Err(format!("deployment {} was started twice", deployment.id));
                        }
                        _ => {}
                    }
                }
                match taken.after.instances().find(|it| self.removed.contains(&it.id)) {
                    Some(it) => Err(format!("instance {} reappeared after its removal", it.id)),
                    None => Ok(()),
                }
            }
            SimEvent::Docker {
                node,
                did: DockerAction::Created(name, id) | DockerAction::Started(name, id),
                engine,
            } => {
                let others: Vec<_> = engine.containers.iter().filter(|it| it.1.instance == *id).collect();
                if others.len() > 1 {
                    return Err(format!("{node}: {} containers for instance {id}", others.len()));
                }
                match self.launched.get(id) {
                    Some(at) if host_of(at) == host_of(node) => Ok(()),
                    at => Err(format!("{node}: {name} for instance {id}, which was placed on {at:?}")),
                }
            }
            _ => Ok(()),
        }
    }
}
