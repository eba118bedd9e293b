//! Tracks orphans (containers without an assignment) and removes them on request.

use crate::apply::Applier;
use crate::command::Rejected;
use crate::event::Event;
use crate::state::{KILL_GRACE_MS, State};
use imbl::OrdMap;
use model::catalog::{GoneWriters, Writer};
use model::protocol::{Assignment, Secrets};
use model::{
    AppId, Footprint, InstanceId, Node, NodeId, Orphan, OrphanReason, Timestamp, UnassignedContainer, Version,
};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Maximum orphans tracked per node. Further ones appear as these are removed.
pub const MAX_ORPHANS: usize = 1_000;

/// Maximum stored length of a container label. App IDs and node names are never longer.
const MAX_LABEL_BYTES: usize = 253;

/// Maximum host ports reserved per orphan. An instance that gets one of its other ports fails to start and is
/// relaunched.
const MAX_PORTS: usize = 256;

impl State {
    /// Returns the orphans among a node's unassigned containers, preserving what is already recorded.
    pub fn orphans_among(&self, node: &Node, unknown: &[UnassignedContainer]) -> OrdMap<InstanceId, Orphan> {
        let found = unknown.iter().filter_map(|it| Some((it, self.orphan_reason(node, it)?))).take(MAX_ORPHANS);
        let orphan = |(it, reason): (&UnassignedContainer, OrphanReason)| {
            let known = node.orphans.get(&it.instance);
            let orphan = Orphan {
                app: sanitize_label(&it.app),
                created_by: sanitize_label(&it.node),
                running: it.running,
                reason,
                since: known.map_or(self.time, |it| it.since),
                pending_removal: known.is_some_and(|it| it.pending_removal),
                footprint: it.footprint.as_ref().filter(|_| it.running).map(|it| clamp_footprint(it, node)),
            };
            (it.instance, orphan)
        };
        // An agent no longer reports an orphan that it is stopping, but its ports stay in use until it is removed.
        let ending = node.orphans.iter().filter(|(_, it)| it.pending_removal && it.footprint.is_some());
        let mut res: OrdMap<InstanceId, Orphan> = ending.map(|(id, it)| (*id, it.clone())).collect();
        for (id, orphan) in found.map(orphan) {
            if res.len() < MAX_ORPHANS || res.contains_key(&id) {
                res.insert(id, orphan);
            }
        }
        res
    }

    /// Returns the writers that have no node in the cluster.
    pub fn departed_writers(&self, mut writers: BTreeSet<Writer>) -> GoneWriters {
        for node in self.nodes.values() {
            writers.remove(&Writer::Agent(node.description.agent));
        }
        writers.retain(|it| !matches!(it, Writer::Named(name) if self.nodes.contains_key(name)));
        GoneWriters { as_of: self.index, writers }
    }

    /// Returns why a container is an orphan, or `None` if this node or another on the same Docker daemon is responsible
    /// for it.
    fn orphan_reason(&self, node: &Node, it: &UnassignedContainer) -> Option<OrphanReason> {
        // The instance's node already has the assignment or is about to receive it.
        if self.instances.contains_key(&it.instance) {
            return None;
        }
        let made_it = |other: &&Arc<Node>| match it.agent {
            Some(agent) => other.description.agent == agent,
            None => other.id().as_str() == it.node,
        };
        let reason = match self.nodes.values().find(made_it) {
            Some(maker) if maker.id() == node.id() => OrphanReason::Forgotten,
            // That node's agent lists and reports it too.
            Some(maker) if !maker.is_lost() => return None,
            Some(_) => OrphanReason::NodeLost,
            None => OrphanReason::NodeGone,
        };
        let is_unsaved = self.gaps.iter().any(|gap| gap.contains(it.instance));
        Some(if is_unsaved { OrphanReason::Unsaved } else { reason })
    }

    /// Returns stop assignments for a node's orphans that are marked for removal.
    pub fn orphan_removals<'a>(&'a self, node: &'a Node) -> impl Iterator<Item = Assignment> + 'a {
        node.orphans.iter().filter(|(_, it)| it.pending_removal).map(|(instance, it)| Assignment {
            instance: *instance,
            app: AppId::parse(&it.app).unwrap_or_else(|_| unknown_app()),
            version: Version::default(),
            ports: Vec::new(),
            stop: true,
            started: true,
            kill_grace_ms: KILL_GRACE_MS,
            min_live_ms: 0,
            leave_after: 1,
            reservation: None,
            has_data: false,
            shared: std::collections::BTreeMap::new(),
            replica: None,
            hints: Arc::default(),
            policy: Timestamp::default(),
            spec: None,
            gateway: None,
            secrets: Secrets::new(),
        })
    }
}

/// The placeholder for a container without a valid app label.
fn unknown_app() -> AppId {
    AppId::parse("/unknown").expect("a valid id")
}

/// Clamps a footprint. It comes from a label, which anyone who can create containers can set.
fn clamp_footprint(footprint: &Footprint, node: &Node) -> Footprint {
    Footprint {
        resources: footprint.resources.at_most(&node.description.capacity),
        ports: footprint.ports.iter().copied().take(MAX_PORTS).collect(),
    }
}

fn sanitize_label(text: &str) -> String {
    let end = (0..=MAX_LABEL_BYTES.min(text.len())).rev().find(|it| text.is_char_boundary(*it)).unwrap_or(0);
    text[..end].chars().map(|it| if it.is_control() { '?' } else { it }).collect()
}

impl Applier<'_> {
    /// Replaces a node's orphans, given the full list of its unassigned containers.
    pub(crate) fn update_orphans(&mut self, id: &NodeId, unknown: &[UnassignedContainer]) -> Result<(), Rejected> {
        let node = self.node(id)?;
        let orphans = self.state.orphans_among(&node, unknown);
        if orphans == node.orphans {
            return Err(Rejected::NoChange);
        }
        self.put_orphans(&node, orphans);
        Ok(())
    }

    /// Marks orphans for removal. Only a user does that, and a restored cluster for the sharers of a replaced volume.
    pub(crate) fn remove_orphans(&mut self, instances: &[InstanceId]) -> Result<(), Rejected> {
        for instance in instances {
            if !self.state.nodes.values().any(|it| it.orphans.contains_key(instance)) {
                return Err(Rejected::NoOrphan { instance: *instance });
            }
        }
        let nodes: Vec<Arc<Node>> = self.state.nodes.values().map(Arc::clone).collect();
        for node in nodes {
            let mut orphans = node.orphans.clone();
            for instance in instances {
                if let Some(orphan) = orphans.get_mut(instance) {
                    orphan.pending_removal = true;
                }
            }
            if orphans != node.orphans {
                self.put_orphans(&node, orphans);
            }
        }
        Ok(())
    }

    /// Drops an orphan whose container is gone. Returns `false` if there was none.
    pub(crate) fn forget_orphan(&mut self, id: &NodeId, instance: InstanceId) -> bool {
        let Some(node) = self.state.nodes.get(id).filter(|it| it.orphans.contains_key(&instance)).map(Arc::clone)
        else {
            return false;
        };
        let orphans = node.orphans.without(&instance);
        self.put_orphans(&node, orphans);
        true
    }

    fn put_orphans(&mut self, node: &Node, orphans: OrdMap<InstanceId, Orphan>) {
        self.change_node(node.id(), |node| node.set_orphans(orphans));
        self.event(Event::OrphansChanged { node: node.id().clone() });
    }
}
