//! Node registration, loss, degradation and removal, and revocation of agent certificates.

use crate::apply::Applier;
use crate::apply::locks::truncate_text;
use crate::command::Rejected;
use crate::event::Event;
use crate::state::format_version::{CONDITIONS, REVOCATIONS};
use imbl::{OrdMap, OrdSet};
use model::{
    App, Cordon, CordonOptions, Instance, Node, NodeCondition, NodeDescription, NodeId, NodeStatus, Reservation,
    Resources,
};
use std::collections::BTreeSet;
use std::sync::Arc;

impl Applier<'_> {
    /// Registers a node. The agent's identity identifies it. Its name can be taken over only while it is lost.
    pub(crate) fn register(&mut self, description: NodeDescription) -> Result<(), Rejected> {
        let named = self.state.nodes.get(&description.id).map(Arc::clone);
        let other = named.as_ref().filter(|it| it.description.agent != description.agent);
        if other.is_some_and(|it| !it.is_lost()) {
            return Err(Rejected::NameTaken { node: description.id });
        }
        let known = match &named {
            Some(it) if other.is_none() => Some(Arc::clone(it)),
            _ => self.state.nodes.values().find(|it| it.description.agent == description.agent).map(Arc::clone),
        };
        if known.as_ref().is_some_and(|it| *it.description == description && it.status == NodeStatus::Ready) {
            return Err(Rejected::NoChange);
        }
        if let Some(other) = other {
            // Move the lost node to a unique name, freeing its old one.
            let name = format!("{}.{:016x}", other.id(), other.description.agent);
            let displaced = NodeDescription { id: NodeId::new(&name), ..NodeDescription::clone(&other.description) };
            let displaced = Node { description: Arc::new(displaced), ..Node::clone(other) };
            self.rename(other.id(), displaced);
        }
        let node = match known {
            Some(known) => {
                let node = Node {
                    description: Arc::new(description),
                    status: NodeStatus::Ready,
                    // A node that was lost may have been repaired since.
                    trouble: known.trouble.clone().filter(|_| !known.is_lost()),
                    ..Node::clone(&known)
                };
                if known.id() != node.id() {
                    self.rename(known.id(), node);
                    return Ok(());
                }
                node
            }
            None => Node {
                next_port: description.ports.first,
                description: Arc::new(description),
                status: NodeStatus::Ready,
                used: Resources::default(),
                ports: OrdMap::new(),
                instances: OrdSet::new(),
                reservations: OrdSet::new(),
                orphans: OrdMap::new(),
                trouble: None,
                consul_error: None,
                clock: None,
                cordon: None,
                condition_since: OrdMap::new(),
            },
        };
        self.put_node_with_event(node);
        Ok(())
    }

    /// Renames a node and updates everything on it.
    fn rename(&mut self, from: &NodeId, node: Node) {
        let to = node.id().clone();
        for id in &node.instances {
            if let Some(instance) = self.state.instances.get(id) {
                let instance = Instance { node: to.clone(), ..Instance::clone(instance) };
                self.put_instance(instance);
            }
        }
        for id in &node.reservations {
            if let Some(reservation) = self.state.reservations.get(id) {
                let reservation = Arc::new(Reservation { node: to.clone(), ..Reservation::clone(reservation) });
                self.state.reservations.insert(*id, reservation);
            }
        }
        // Start failure records follow the node, not its name.
        let avoids = |it: &&Arc<App>| it.avoided_nodes.0.contains_key(from);
        let apps: Vec<App> = self.state.apps.values().filter(avoids).map(|it| App::clone(it)).collect();
        for mut app in apps {
            app.avoided_nodes.renamed(from, &to);
            self.put_app(app);
        }
        let is_draining = self.state.operation_for(model::OperationKind::Drain, from).is_some();
        self.delete_node(from);
        self.put_node_with_event(node);
        if is_draining {
            self.track_drain(&to);
        }
    }

    pub(crate) fn mark_lost(&mut self, id: &NodeId) -> Result<(), Rejected> {
        let node = self.node(id)?;
        if node.is_lost() {
            return Err(Rejected::NoChange);
        }
        let (since, moment) = (self.time(), self.now());
        self.put_node_with_event(Node { status: NodeStatus::Lost { since, moment }, ..Node::clone(&node) });
        Ok(())
    }

    pub(crate) fn set_breaker_nodes(&mut self, lost: BTreeSet<NodeId>) -> Result<(), Rejected> {
        if self.state.lost_together.iter().eq(&lost) {
            return Err(Rejected::NoChange);
        }
        self.state.lost_together = lost.into_iter().collect();
        Ok(())
    }

    pub(crate) fn degrade(
        &mut self,
        id: &NodeId,
        reason: Option<String>,
        consul_error: Option<String>,
        clock: Option<String>,
    ) -> Result<(), Rejected> {
        let node = self.node(id)?;
        let status = reason.map_or(NodeStatus::Ready, |reason| NodeStatus::Degraded { reason });
        if node.is_lost() || (&node.status, &node.consul_error, &node.clock) == (&status, &consul_error, &clock) {
            return Err(Rejected::NoChange);
        }
        let mut after = Node { status, consul_error, clock, ..Node::clone(&node) };
        if self.state.supports(CONDITIONS) {
            let (time, before) = (self.time(), node.conditions());
            let had = |it: &NodeCondition| before.iter().any(|(kind, _)| kind == it);
            let since = |it| node.condition_since.get(&it).copied().filter(|_| had(&it)).unwrap_or(time);
            // Start failures have their own timestamps.
            let reported =
                after.conditions().into_iter().map(|it| it.0).filter(|it| *it != NodeCondition::StartsFailing);
            after.condition_since = reported.map(|it| (it, since(it))).collect();
        }
        self.put_node_with_event(after);
        Ok(())
    }

    /// Cordons a node and optionally drains it. `None` uncordons it.
    pub(crate) fn cordon(&mut self, id: &NodeId, options: Option<CordonOptions>) -> Result<(), Rejected> {
        let node = self.node(id)?;
        if options.is_none() && node.cordon.is_none() {
            return Err(Rejected::NoChange);
        }
        let (by, since, now) = (self.principal.display_name().to_owned(), self.time(), self.now());
        let cordon = options.map(|CordonOptions { drains, reason, for_ms }| {
            Arc::new(Cordon {
                drains,
                by,
                reason: truncate_text(reason),
                since,
                until: for_ms.map(|it| now.plus_ms(it)),
            })
        });
        self.put_node_with_event(Node { cordon, ..Node::clone(&node) });
        self.track_drain(id);
        Ok(())
    }

    /// Uncordons a node whose cordon has expired.
    pub(crate) fn expire_cordon(&mut self, id: &NodeId) -> bool {
        let now = self.now();
        let is_over = |it: &&Arc<Node>| it.cordon.as_ref().and_then(|it| it.until).is_some_and(|it| it <= now);
        let Some(node) = self.state.nodes.get(id).filter(is_over).map(Arc::clone) else { return false };
        self.put_node_with_event(Node { cordon: None, ..Node::clone(&node) });
        true
    }

    pub(crate) fn remove_node(&mut self, id: &NodeId) -> Result<(), Rejected> {
        let node = self.node(id)?;
        if !node.is_lost() {
            return Err(Rejected::NodeAlive { node: id.clone() });
        }
        let instances: Vec<_> = self.state.instances_on(&node).map(Arc::clone).collect();
        for instance in instances {
            self.remove_instance(&instance);
        }
        for reservation in &node.reservations {
            self.lose_volume(*reservation);
            self.mark_reservation_for_deletion(*reservation);
            self.forget_reservation(*reservation);
        }
        self.delete_node(id);
        self.state.gateways.remove(&node.description.agent);
        self.state.approved_edges.remove(&node.description.agent);
        if self.state.supports(REVOCATIONS) {
            self.revoke(node.description.agent);
        }
        Ok(())
    }

    /// Revokes all certificates issued to an agent so far.
    pub(crate) fn revoke(&mut self, agent: u64) {
        let (entry, now) = (self.state.index, self.now());
        self.state.revoked.add(agent, entry, now);
    }

    fn delete_node(&mut self, id: &NodeId) {
        self.state.capacity.replace(self.state.nodes.get(id).map(AsRef::as_ref), None);
        self.state.nodes.remove(id);
        self.state.lookups.remove_node(id);
        self.event(Event::NodeRemoved { node: id.clone() });
    }

    pub(crate) fn node(&self, id: &NodeId) -> Result<Arc<Node>, Rejected> {
        self.state.nodes.get(id).map(Arc::clone).ok_or_else(|| Rejected::NoNode { node: id.clone() })
    }

    fn put_node_with_event(&mut self, node: Node) {
        self.put_node(node.clone());
        self.event(Event::NodeChanged { node: Arc::new(node) });
    }
}
