//! Derives the gateways' routing table from the state.
//!
//! An update compares two states instead of following events. The states share most of their memory, so the cost
//! depends on what changed, and a change that has no event cannot be missed.

mod api_service;

use crate::state::State;
use crate::state::replicas::is_up;
use imbl::OrdMap;
use imbl::ordmap::DiffItem;
use model::gateway::{
    AppProtocol, Endpoint, NodeEntry, Replicas, Service, ServicePort, Split, Table, service_port_numbers,
};
use model::{App, AppId, Environment, Goal, Instance, InstanceId, Node, ReplicationPhase, StopReason};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Derives the services and nodes of the table.
pub fn derive(state: &State) -> Table {
    let mut table = Table::default();
    update(&mut table, &State::new(), state);
    table
}

/// Turns the services and nodes of the table for `old` into those for `new`. Unchanged entries keep their memory.
pub fn update(table: &mut Table, old: &State, new: &State) {
    for id in affected_apps(old, new) {
        set(&mut table.services, &id, new.app(&id).map(|it| Arc::new(service(new, it))));
    }
    let mut nodes: BTreeSet<_> = changes(&old.nodes, &new.nodes).map(|(id, ..)| id).collect();
    let agents: BTreeSet<u64> = changes(&old.gateways, &new.gateways).map(|(agent, ..)| *agent).collect();
    if old.revoked != new.revoked {
        nodes.extend(new.nodes.keys());
    } else if !agents.is_empty() {
        nodes.extend(new.nodes.iter().filter(|(_, it)| agents.contains(&it.description.agent)).map(|(id, _)| id));
    }
    for id in nodes {
        set(&mut table.nodes, id, new.node(id).map(|it| node(new, it)));
    }
    api_service::update(table, old, new);
}

/// Returns an app's entry in the table.
pub fn service(state: &State, app: &App) -> Service {
    let spec = &app.current.spec;
    let ports = spec.run.ports.iter().zip(service_port_numbers(&spec.run));
    let ports = ports.map(|(port, number)| ServicePort { number, protocol: AppProtocol::of(port) });
    let mut scope = state.scope(&app.id);
    // When a preview is removed, its database may go first. An app that is still stopping must not find the base's.
    if let Some(environment) = scope.environment.as_ref().filter(|_| app.removing) {
        scope.search.retain(|it| environment.covers(it.as_str()));
        scope.bases.clear();
    }
    let ports: Vec<ServicePort> = ports.collect();
    let mut endpoints = endpoints(state, app);
    Service {
        canary: split(state, app, &mut endpoints),
        replicas: ports.first().and_then(|first| replicas(state, app, first.number)),
        ports,
        routes: state.routes_of(app),
        // Held requests must not go to an instance that is still stopping.
        endpoints: if app.is_waking() { Vec::new() } else { endpoints },
        sleep: state.sleeper(app).map(Arc::new),
        version: scope.environment.as_ref().map(|_| app.current.version).unwrap_or_default(),
        scope,
        aliases: state.service_aliases(spec),
    }
}

/// Returns how a running canary divides the requests, and removes its endpoints until it has a weight.
fn split(state: &State, app: &App, endpoints: &mut Vec<Endpoint>) -> Option<Split> {
    let canary = state.running_canary(app)?;
    let is_new = |it: &Endpoint| state.instance(it.instance).is_some_and(|it| it.run == app.current.run);
    let n_new = endpoints.iter().filter(|it| is_new(it)).count();
    if n_new == endpoints.len() {
        return None;
    }
    if canary.weight == 0 {
        endpoints.retain(|it| !is_new(it));
    }
    // If some new instances are missing, the others do not get their load.
    let capacity = (100 * n_new).div_ceil(app.instance_count().max(1) as usize);
    Some(Split { version: canary.version, percent: capacity.min(canary.weight.into()) as u8 })
}

/// Returns the roles of a replicated service's instances. Its read-only port follows its `first_port`.
fn replicas(state: &State, app: &App, first_port: u16) -> Option<Replicas> {
    let unassigned = Replicas { read_port: first_port.wrapping_add(1), ..Replicas::default() };
    let Some(roles) = &app.replication else { return app.is_replicated().then_some(unassigned) };
    let holder = |volume: InstanceId| state.reservation(volume).filter(|volume| volume.is_active())?.holder;
    // Clients would keep their connections to a primary that is still read-only.
    let primary = holder(roles.primary).filter(|_| roles.phase != ReplicationPhase::Promoting);
    let standbys = roles.synchronous.iter().copied().filter(|standby| is_up(state, app, *standby));
    let mut readers: Vec<InstanceId> = standbys.filter_map(holder).collect();
    if readers.is_empty() {
        readers.extend(primary);
    }
    Some(Replicas { epoch: roles.epoch, primary, readers, ..unassigned })
}

/// Returns the instances that may receive traffic.
///
/// Stopping instances and those on lost nodes count only while no other does. Their own gateways know whether they
/// still accept requests, and a lost node may have lost only its agent. Unhealthy instances come last, if the app allows them.
pub fn endpoints(state: &State, app: &App) -> Vec<Endpoint> {
    let serving = state.instances_of(app).filter(|it| app.is_instance_healthy(it) && app.is_ready(it));
    // No standby can stand in for a primary.
    let is_primary =
        |it: &Instance| app.replication.as_ref().is_some_and(|roles| Some(roles.primary) == it.reservation);
    let (mut chosen, others): (Vec<_>, Vec<_>) =
        serving.partition(|it| (!state.must_stop(it) && !state.is_unreachable(it)) || is_primary(it));
    if chosen.is_empty() && !others.is_empty() {
        let stands_in = may_use_replaced(state, app);
        let is_usable = |it: &&Arc<Instance>| {
            // Writes to a volume that the app has given up would be lost.
            let has_old_data = it.reservation.and_then(|id| state.reservation(id)).is_some_and(|it| !it.is_active());
            let is_stand_in = stands_in && it.goal == Goal::Stop(StopReason::Lost);
            !has_old_data && (!state.is_unreachable(it) || it.goal == Goal::Run || is_stand_in)
        };
        chosen.extend(others.into_iter().filter(is_usable));
    }
    if chosen.is_empty() && app.current.spec.policy.settings.route_unhealthy() && !app.is_replicated() {
        let running = state.instances_of(app).filter(|it| it.is_running() && it.goal == Goal::Run);
        chosen.extend(running.filter(|it| !state.is_unreachable(it)));
    }
    let endpoint = |it: &Arc<Instance>| {
        let spec = &app.versions.get(&it.run).unwrap_or(&app.current).spec;
        let host_ports = (0..spec.run.ports.len()).map(|n| spec.host_port(n, &it.ports)).collect();
        Endpoint { instance: it.id, node: it.node.clone(), version: it.version, host_ports }
    };
    chosen.into_iter().map(endpoint).collect()
}

/// Returns whether an instance that was replaced on a lost node may serve, which it may until a replacement runs. An
/// app with volumes never does that, since writes to the old copy would be lost.
fn may_use_replaced(state: &State, app: &App) -> bool {
    let has_replacement = state.instances_of(app).any(|it| it.is_running() && !state.is_unreachable(it));
    app.desired_count() > 0 && app.current.spec.run.volumes.is_empty() && !has_replacement
}

fn node(state: &State, node: &Node) -> NodeEntry {
    let (agent, address) = (node.description.agent, node.description.address.clone());
    let gateway = state.gateway(agent);
    NodeEntry {
        agent,
        address,
        peer_port: gateway.map(|info| info.peer_port),
        public_ports: gateway.into_iter().flat_map(|info| [info.http_port, info.https_port]).flatten().collect(),
        revoked_before: state.revoked.revoked_before(agent),
        is_lost: node.is_lost(),
    }
}

/// Returns the apps whose entries may differ between two states.
pub fn affected_apps(old: &State, new: &State) -> BTreeSet<AppId> {
    let mut apps: BTreeSet<&AppId> = changes(&old.apps, &new.apps).map(|(id, ..)| id).collect();
    let is_global = old.settings != new.settings
        || old.node_defaults.previews != new.node_defaults.previews
        || old.node_defaults.domain != new.node_defaults.domain
        || old.format_version != new.format_version;
    if is_global || old.run_policies.diff(&new.run_policies).next().is_some() {
        return apps.into_iter().chain(new.apps.keys()).cloned().collect();
    }
    // Previews inherit the guards of their bases' routes.
    if !new.environments.is_empty() && apps.iter().any(|id| old.routes.declared_by(id) != new.routes.declared_by(id)) {
        let previews = new.environments().filter(|environment| environment.base.is_some());
        let copies = previews.flat_map(|preview| new.apps_in(&preview.path)).map(|app| &app.id);
        apps.extend(copies.filter(|id| !new.routes.declared_by(id).is_empty()));
    }
    apps.extend(changes(&old.instances, &new.instances).filter_map(|(_, was, is)| Some(&is.or(was)?.app)));
    // A waking app's entry names the problems of its dependencies.
    apps.extend(&new.lookups.waking);
    for (path, was, is) in changes(&old.environments, &new.environments) {
        if was.and_then(|it| it.rest.after_ms) != is.and_then(|it| it.rest.after_ms) {
            apps.extend(new.apps_in(path).map(|it| &it.id));
        }
    }
    apps.extend(changes(&old.reservations, &new.reservations).filter_map(|(_, was, is)| Some(&is.or(was)?.app)));
    for (was, is) in changes(&old.deployments, &new.deployments).filter_map(|(_, was, is)| was.zip(is)) {
        let canaries = changes(&was.changes, &is.changes).filter(|(_, _, is)| is.is_some_and(|it| it.canary.is_some()));
        apps.extend(canaries.map(|(app, ..)| app));
    }
    for (_, was, is) in changes(&old.nodes, &new.nodes) {
        if let Some(node) = is.filter(|is| was.is_none_or(|was| was.is_lost() != is.is_lost())) {
            apps.extend(new.instances_on(node).map(|it| &it.app));
        }
    }
    for (_, was, is) in changes(&old.routes.by_name, &new.routes.by_name) {
        apps.extend([was, is].into_iter().filter_map(|claims| Some(&claims?.get_min()?.app)));
    }
    // An environment can be the base of others, whose scopes then include its own base.
    let mut environments = changes(&old.environments, &new.environments);
    let is_same = |was: &Environment, is: &Environment| was.base == is.base && was.copied_data == is.copied_data;
    if environments.any(|(_, was, is)| !was.zip(is).is_some_and(|(was, is)| is_same(was, is))) {
        let all = old.environments.keys().chain(new.environments.keys());
        apps.extend(all.flat_map(|it| new.apps_in(it)).map(|it| &it.id));
    }
    apps.into_iter().cloned().collect()
}

/// Returns the keys whose values differ, each with its old and new value.
fn changes<'a, K: Ord, V: PartialEq>(
    old: &'a OrdMap<K, V>,
    new: &'a OrdMap<K, V>,
) -> impl Iterator<Item = (&'a K, Option<&'a V>, Option<&'a V>)> {
    old.diff(new).map(|it| match it {
        DiffItem::Add(key, value) => (key, None, Some(value)),
        DiffItem::Update { old, new } => (new.0, Some(old.1), Some(new.1)),
        DiffItem::Remove(key, value) => (key, Some(value), None),
    })
}

fn set<K: Ord + Clone, V: Clone + PartialEq>(map: &mut OrdMap<K, V>, key: &K, value: Option<V>) {
    if map.get(key) != value.as_ref() {
        match value {
            Some(value) => map.insert(key.clone(), value),
            None => map.remove(key),
        };
    }
}
