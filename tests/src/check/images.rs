//! Checks that an instance stops for its replacement only once a node that can run the replacement has its image.

use super::{Check, SimEvent, host_of, is_resident, n_desired, target_version};
use cluster::{Event, Goal, Instance, InstanceId, NodeId, PROTOCOL_REVISION_KEY, State, StopReason};
use std::collections::{BTreeMap, BTreeSet};

/// The format version from which servers keep the rule.
const SINCE_LEVEL: u32 = 12;

/// The hosts that have each image, as their daemons report it.
#[derive(Default)]
pub(super) struct Images {
    hosts: BTreeMap<String, BTreeSet<String>>,
}

impl Check for Images {
    fn name(&self) -> &'static str {
        "images"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        match fact {
            SimEvent::ImagePulled { node, image } => {
                self.hosts.entry((*image).to_owned()).or_default().insert(host_of(node).to_owned());
            }
            SimEvent::Applied { first: true, taken, .. } if taken.before.format_version() >= SINCE_LEVEL => {
                let mut gone = BTreeSet::new();
                for event in taken.result.iter().flat_map(|applied| &applied.events) {
                    if let Event::InstanceStopping { instance } = event {
                        gone.insert(instance.id);
                        self.check_stop(&taken.before, instance, &gone)?;
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }
}

impl Images {
    /// Checks one stop. `gone` has the entry's stops up to this one.
    fn check_stop(&self, state: &State, stopped: &Instance, gone: &BTreeSet<InstanceId>) -> Result<(), String> {
        let is_up = |it: &Instance| it.is_running() && state.node(&it.node).is_some_and(|node| !node.is_lost());
        let is_replaced = matches!(stopped.goal, Goal::Stop(StopReason::Replaced | StopReason::Drained));
        let Some(app) = state.app(&stopped.app).filter(|_| is_replaced && is_up(stopped)) else { return Ok(()) };
        let Some(target) = target_version(app).filter(|_| !is_old_agent(state, &stopped.node)) else { return Ok(()) };
        let left =
            state.instances_of(app).filter(|it| it.goal == Goal::Run && is_up(it) && !gone.contains(&it.id)).count();
        if left >= n_desired(app) as usize {
            return Ok(());
        }
        let image = &target.spec.run.image;
        let has_image = |node: &NodeId| self.hosts.get(image).is_some_and(|hosts| hosts.contains(host_of(node)));
        let volume = stopped.reservation.and_then(|id| state.reservation(id));
        let can_start = if is_resident(&target.spec) && volume.is_some_and(|it| it.is_active()) {
            has_image(&stopped.node)
        } else {
            // An old agent cannot be asked, so its node counts as prepared.
            state.nodes().any(|node| has_image(node.id()) || is_old_agent(state, node.id()))
        };
        if can_start {
            return Ok(());
        }
        Err(format!("{} of {} was stopped on {} before {image} was pulled", stopped.id, app.id, stopped.node))
    }
}

fn is_old_agent(state: &State, node: &NodeId) -> bool {
    state.node(node).is_some_and(|it| !it.description.versions.contains_key(PROTOCOL_REVISION_KEY))
}
