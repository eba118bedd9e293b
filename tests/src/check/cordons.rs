//! Checks that nothing is placed on a cordoned node, and that a cordon is lifted when it expires.

use super::{Check, SimEvent};
use cluster::{Event, State};

/// Stateless: cordons are in the cluster state.
#[derive(Default)]
pub(super) struct Cordons;

/// An expired cordon must be lifted within this time.
const UNCORDON_WITHIN_MS: u64 = 5_000;

impl Check for Cordons {
    fn name(&self) -> &'static str {
        "cordons"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        match fact {
            SimEvent::Applied { first: true, taken, .. } => {
                for event in taken.result.iter().flat_map(|it| &it.events) {
                    let Event::InstanceLaunched { instance } = event else { continue };
                    let is_closed = |it: &State| it.node(&instance.node).is_some_and(|it| it.cordon.is_some());
                    if is_closed(&taken.before) && is_closed(&taken.after) {
                        return Err(format!("{} was placed on cordoned node {}", instance.id, instance.node));
                    }
                }
                Ok(())
            }
            SimEvent::Quiescent { states, now, .. } => {
                let nodes = states.first().into_iter().flat_map(|it| it.1.nodes());
                let is_over = |until: cluster::ClusterTime| until.plus_ms(UNCORDON_WITHIN_MS) < *now;
                let mut late = nodes.filter(|it| it.cordon.as_ref().and_then(|it| it.until).is_some_and(is_over));
                match late.next() {
                    Some(it) => Err(format!("{} is still cordoned after expiry: {:?}", it.id(), it.cordon)),
                    None => Ok(()),
                }
            }
            _ => Ok(()),
        }
    }
}
