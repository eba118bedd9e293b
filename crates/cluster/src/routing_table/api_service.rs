//! Makes the edges pass the connections for the API's host through to the servers.
//!
//! The table describes the servers as the instances of an app on nodes without a gateway, so gateways need no
//! knowledge of them.

use super::set;
use crate::state::State;
use model::gateway::{AppProtocol, Endpoint, NodeEntry, Scope, Service, ServicePort, Table};
use model::{AppId, InstanceId, NodeId, PathId, Version};
use std::sync::Arc;

/// A server as the table describes it.
struct Server {
    endpoint: Endpoint,
    node: NodeEntry,
}

/// Turns the servers' entries for `old` into those for `new`.
pub(super) fn update(table: &mut Table, old: &State, new: &State) {
    if old.node_defaults.domain.is_none() && new.node_defaults.domain.is_none() {
        return;
    }
    let current = servers(new);
    for former in servers(old).into_iter().map(|server| server.endpoint.node) {
        if new.node(&former).is_none() && current.iter().all(|server| server.endpoint.node != former) {
            table.nodes.remove(&former);
        }
    }
    for server in &current {
        set(&mut table.nodes, &server.endpoint.node, Some(server.node.clone()));
    }
    let service = new.api_route().map(|route| Service {
        ports: vec![ServicePort { number: 443, protocol: AppProtocol::Tcp }],
        routes: vec![route],
        endpoints: current.into_iter().map(|server| server.endpoint).collect(),
        // No app is inside it, so none can call it by a service name.
        scope: Scope { isolated: Some(PathId::from(&id())), ..Scope::default() },
        ..Service::default()
    });
    set(&mut table.services, &id(), service.map(Arc::new));
}

/// Returns an ID that gateways accept, but that no app can have because of its last segment.
fn id() -> AppId {
    PathId::root().child("ekiden-api").child("tasks").as_app()
}

fn servers(state: &State) -> Vec<Server> {
    let members = state.members().iter().filter(|_| state.node_defaults.domain.is_some());
    let servers = members.filter_map(|(id, member)| {
        let (host, port) = member.http.rsplit_once(':')?;
        let name = Some(NodeId::new(&format!("_server-{id}"))).filter(|name| state.node(name).is_none())?;
        let endpoint = Endpoint {
            // No log entry has the index 0, so no instance has this ID.
            instance: InstanceId::derive(state.cluster(), 0, *id as u32),
            node: name,
            version: Version::default(),
            host_ports: vec![Some(port.parse().ok()?)],
        };
        let address = host.trim_matches(['[', ']']).to_owned();
        // No certificate may connect to a gateway as this node.
        Some(Server { endpoint, node: NodeEntry { address, revoked_before: u64::MAX, ..NodeEntry::default() } })
    });
    servers.collect()
}
