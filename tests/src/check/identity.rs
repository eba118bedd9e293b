//! Checks node identity:
//!
//! - A host stays the same node when it is renamed.
//! - If an agent's data directory is copied, both agents are rejected while both run.
//! - An orphaned container is listed with its reason, deregistered from Consul, and removed on request.

use super::{Check, SimEvent, host_of};
use crate::sim::docker::{Phase, SimDocker};
use crate::sim::machine::AppliedEntry;
use cluster::{
    ClusterTime, Command, Condition, Goal, Health, HostPortSpec, Instance, InstanceId, NodeId, OrphanReason, State,
};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(super) struct Identity {
    copied: Option<DuplicateHosts>,
    /// Orphans whose removal was requested.
    pending_removal: BTreeSet<InstanceId>,
}

/// A host whose data directory was copied, and the host with the copy.
struct DuplicateHosts {
    original: usize,
    copy: usize,
    /// For each server and term: when it first detected the duplicate, and the newest connection at that time.
    rejected: BTreeMap<(u64, u64), (u64, u64)>,
}

/// A leader's decision on an agent's registration.
struct Admission<'a> {
    machine: usize,
    by: (u64, u64),
    link: u64,
    next_link: u64,
    at: u64,
    refused: Option<&'a str>,
}

/// The time within which the rejection reaches the other agent.
const IN_FLIGHT_MS: u64 = 1_000;

/// The time within which a healthy instance is registered in Consul.
const CONSUL_SYNC_MS: u64 = 1_000;

impl Check for Identity {
    fn name(&self) -> &'static str {
        "identity"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        match fact {
            SimEvent::Applied { first: true, taken, .. } => self.applied(taken),
            SimEvent::Copied { original, copy } => {
                self.copied = Some(DuplicateHosts { original: *original, copy: *copy, rejected: BTreeMap::new() });
                Ok(())
            }
            SimEvent::Admission { machine, by, link, next_link, at, refused } => {
                let (machine, by, link, next_link, at, refused) = (*machine, *by, *link, *next_link, *at, *refused);
                let verdict = Admission { machine, by, link, next_link, at, refused };
                self.copied.as_mut().map_or(Ok(()), |it| it.check_admission(&verdict))
            }
            SimEvent::CopyStops { served_by, at } => {
                let Some(pair) = self.copied.take() else { return Ok(()) };
                match served_by.and_then(|it| pair.rejected.get(&it)) {
                    Some((since, _)) if since + IN_FLIGHT_MS < *at => Err(format!(
                        "host {} is still connected although its copy, host {}, was rejected as a duplicate",
                        pair.original, pair.copy
                    )),
                    _ => Ok(()),
                }
            }
            SimEvent::Quiescent { states, engines, now, .. } => match states.first() {
                Some((_, state)) => {
                    engines.iter().try_for_each(|(node, it)| self.check_quiescent(state, node, it, *now))
                }
                None => Ok(()),
            },
            _ => Ok(()),
        }
    }
}

impl DuplicateHosts {
    fn check_admission(&mut self, it: &Admission<'_>) -> Result<(), String> {
        let (original, copy) = (self.original, self.copy);
        match it.refused {
            _ if it.machine != original && it.machine != copy => Ok(()),
            Some(reason) if !reason.contains("was copied") => {
                Err(format!("host {} was rejected for a reason other than being a duplicate: {reason}", it.machine))
            }
            Some(_) => {
                self.rejected.entry(it.by).or_insert((it.at, it.next_link));
                Ok(())
            }
            None if it.machine == copy => {
                Err(format!("host {copy} was accepted with a copy of the data directory of host {original}"))
            }
            None => match self.rejected.get(&it.by) {
                // Connections opened before the copy appeared may still arrive.
                Some((_, newest)) if it.link > *newest => Err(format!(
                    "host {original} was accepted by the server that had rejected it as a duplicate of {copy}"
                )),
                _ => Ok(()),
            },
        }
    }
}

impl Identity {
    fn applied(&mut self, taken: &AppliedEntry) -> Result<(), String> {
        if taken.result.is_err() {
            return Ok(());
        }
        match &taken.entry.command {
            Command::RemoveOrphans { instances } => self.pending_removal.extend(instances),
            // Removing a node drops its pending orphan removals. If it rejoins, its orphans are detected again.
            Command::RemoveNode { node } => {
                let forgotten = taken.before.node(node).map(|it| &it.orphans);
                self.pending_removal.retain(|it| forgotten.is_none_or(|orphans| !orphans.contains_key(it)));
            }
            Command::Register { node } => {
                let same = |it: &&NodeId| host_of(it) == host_of(&node.id) && **it != node.id;
                let Some(before) = taken.before.nodes().map(|it| it.id()).find(same) else { return Ok(()) };
                let (old, new) = (taken.before.node(before), taken.after.node(&node.id));
                if taken.after.node(before).is_some() {
                    return Err(format!("{} was registered as a new node instead of renaming {before}", node.id));
                }
                if old.map(|it| &it.instances) != new.map(|it| &it.instances) {
                    return Err(format!("{before} was renamed to {} and its instances changed", node.id));
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn check_quiescent(
        &self,
        state: &State,
        node: &NodeId,
        engine: &SimDocker,
        now: ClusterTime,
    ) -> Result<(), String> {
        let Some(known) = state.node(node) else { return Err(format!("{node} is not in the cluster")) };
        for (name, container) in &engine.containers {
            let id = container.instance;
            if let Some(instance) = state.instance(id) {
                if instance.node != *node {
                    return Err(format!("{node}: container {name} belongs to an instance on {}", instance.node));
                }
                continue;
            }
            let Some(orphan) = known.orphans.get(&id) else {
                return Err(format!("{node}: container {name} has no instance and is not listed as an orphan"));
            };
            let own = container.maker.agent == Some(known.description.agent);
            let reason = if own { OrphanReason::Forgotten } else { OrphanReason::NodeGone };
            let runs = container.phase == Phase::Running;
            // The node may have been renamed since the container was created.
            let created_by = [&orphan.created_by, &container.maker.node].map(|it| host_of(&NodeId::new(it)).to_owned());
            if orphan.reason != reason || orphan.running != runs || created_by[0] != created_by[1] {
                return Err(format!("{node}: container {name} is {container:?}, but is reported as {orphan:?}"));
            }
            let is_booked = container.ports.iter().all(|(port, _)| known.ports.contains_key(port));
            if runs && !is_booked && state.supports(cluster::state::format_version::FOOTPRINTS) {
                return Err(format!(
                    "{node}: orphan {name} uses host ports {:?}, which are not reserved",
                    container.ports
                ));
            }
            if self.pending_removal.contains(&id) {
                return Err(format!("{node}: orphan {name} still exists after its removal was requested"));
            }
        }
        let is_there = |id: &InstanceId| engine.containers.values().any(|it| it.instance == *id);
        if let Some(gone) = known.orphans.keys().find(|it| !is_there(it)) {
            return Err(format!("{node}: orphan {gone} has no container"));
        }
        for (id, (_, name)) in &engine.registered {
            if state.instance(*id).is_none_or(|it| it.node != *node) {
                return Err(format!("{node}: {id} is registered in Consul but is not an instance on this node"));
            }
            if name != node {
                return Err(format!("{node}: {id} is registered in Consul under node name {name}"));
            }
        }
        let serves = |it: &&std::sync::Arc<Instance>| {
            it.node == *node
                && it.goal == Goal::Run
                && it.condition == Condition::Running
                && it.health == Health::Healthy
                && it.since.healthy.is_some_and(|since| since.plus_ms(CONSUL_SYNC_MS) < now)
                && has_host_port(state, it)
        };
        match state.instances().filter(serves).find(|it| engine.consul && !engine.registered.contains_key(&it.id)) {
            Some(it) => Err(format!("{node}: {} is healthy but not registered in Consul", it.id)),
            None => Ok(()),
        }
    }
}

/// Returns whether the instance's first port, if any, is a host port. Otherwise it is not registered.
fn has_host_port(state: &State, instance: &Instance) -> bool {
    let app = state.app(&instance.app);
    let launched = app.and_then(|it| it.versions.get(&instance.run)).map(|it| &it.spec.run.ports);
    launched.is_some_and(|it| it.first().is_none_or(|it| it.host_port != HostPortSpec::None))
}
