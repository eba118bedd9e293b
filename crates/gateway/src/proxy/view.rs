//! Turns the table and the local instances into the immutable view that workers read.

use super::balance::{App, Backend, Epoch, Place, Role, Weights};
use super::load::Load;
use super::node::Node;
use super::options::Options;
use super::options::auth::IdentityHeaders;
use super::reachability::Reachability;
use super::router::{Miss, Router};
use super::signal::{Flag, now_ms};
use super::sleep::Sleep;
use super::stats::RouteStats;
use arc_swap::ArcSwapOption;
use identity::Identity;
use model::gateway::{
    AuthMethod, HttpRoute, InstanceState, LocalInstance, NodeEntry, Replicas, Route, RouteOptions, Service, Table,
    TableUpdate, Tls,
};
use model::{AppId, InstanceId, NodeId};
use std::collections::{BTreeSet, HashMap, HashSet};
use std::net::IpAddr;
use std::sync::Arc;

/// How long a drained instance is remembered after it was last listed, in case a stale list names it again.
const DRAINED_MS: u64 = 3_600_000;

/// Everything that a worker needs to route. Clones are cheap.
#[derive(Clone, Default)]
pub(crate) struct View {
    pub(crate) table: Table,
    pub(crate) router: Router<Arc<Target>>,
    /// TCP routes by port.
    pub(crate) ports: imbl::HashMap<u16, Arc<Target>>,
    /// By app ID: its service address, and then its routes.
    pub(crate) apps: imbl::HashMap<String, Arc<[Arc<Target>]>>,
    /// How many routes use TLS passthrough.
    pub(crate) passthrough_routes: usize,
    /// The agent IDs of the table's nodes, each with the admission index before which its certificates are revoked.
    agents: Arc<HashMap<u64, u64>>,
    /// The addresses of the containers on this node.
    pub(crate) containers: Arc<HashSet<IpAddr>>,
}

/// A route or service address, with its app.
pub(crate) struct Target {
    pub(crate) app: Arc<App>,
    /// `None` for the service address.
    pub(crate) route: Option<Route>,
    /// The route's name, or empty for the service address.
    pub(crate) name: String,
    pub(crate) stats: Arc<RouteStats>,
    pub(crate) options: Option<Arc<Options>>,
    /// The same for all of the app's routes.
    pub(crate) identity: Option<IdentityHeaders>,
}

/// Maintains the view. Each change rebuilds only the apps that it affects.
#[derive(Default)]
pub(crate) struct ViewBuilder {
    pub(crate) view: View,
    pub(crate) identity: Arc<ArcSwapOption<Identity>>,
    own_node: Option<NodeId>,
    nodes: HashMap<NodeId, Arc<Node>>,
    local: HashMap<AppId, Vec<LocalInstance>>,
    /// The load of each local or drained instance, and when it was last mentioned.
    loads: HashMap<InstanceId, (Arc<Load>, u64)>,
}

impl View {
    /// Returns a request's route. An alias of a protected path gets that path's route if possible.
    pub(crate) fn route(&self, host: &str, path: &str) -> Result<&Arc<Target>, Miss> {
        let mut aliased = Vec::new();
        let found = self.router.find_with_aliases(host, path, &mut aliased)?;
        match aliased[..] {
            [protected] if protected.can_replace(found) => Ok(protected),
            _ if aliased.iter().all(|protected| protected.admits_clients_of(found)) => Ok(found),
            _ => Err(Miss::Alias),
        }
    }

    /// Returns an app's service address.
    pub(crate) fn service(&self, app: &str) -> Option<&Arc<Target>> {
        self.apps.get(app)?.first()
    }

    /// Returns the target that has taken over a route, if it can serve a request that was prepared for the former one.
    pub(crate) fn successor(&self, former: &Target) -> Option<&Arc<Target>> {
        let route = former.route.as_ref()?;
        let current = match route {
            Route::Http(route) => self.router.find(&route.host, &route.path).ok()?,
            Route::Tcp(route) => self.ports.get(&route.listen)?,
        };
        let is_alike = match (route, current.route.as_ref()?) {
            (Route::Http(old), Route::Http(new)) => old.strip_path == new.strip_path && old.redirect == new.redirect,
            (Route::Tcp(old), Route::Tcp(new)) => old.http == new.http,
            _ => false,
        };
        let is_alike =
            is_alike && current.is_passthrough() == former.is_passthrough() && current.identity == former.identity;
        // The request has passed only the former route's checks.
        let [old, new] = [former, &**current].map(|it| it.options.as_ref().map(|it| &it.declared));
        (is_alike && old == new && current.name == former.name && current.app.id != former.app.id).then_some(current)
    }

    /// Returns whether a certificate with this agent ID and admission index belongs to a node and is not revoked.
    pub(crate) fn trusts(&self, agent: u64, since: u64) -> bool {
        self.agents.get(&agent).is_some_and(|revoked_before| since >= *revoked_before)
    }

    pub(crate) fn targets(&self) -> impl Iterator<Item = &Arc<Target>> {
        self.apps.values().flat_map(|it| it.iter())
    }
}

impl Target {
    pub(crate) const fn is_passthrough(&self) -> bool {
        matches!(&self.route, Some(Route::Http(HttpRoute { tls: Tls::Passthrough, .. })))
    }

    fn is_protected(&self) -> bool {
        self.options.as_deref().is_some_and(Options::is_protected)
    }

    fn declared(&self) -> Option<&RouteOptions> {
        self.route.as_ref()?.options()
    }

    /// Returns whether this route would deliver a request of `other` in the same way, and skip none of its access checks.
    fn can_replace(&self, other: &Self) -> bool {
        let (Some(Route::Http(own)), Some(Route::Http(theirs))) = (&self.route, &other.route) else { return false };
        // Browsers send a login's cookie only under the route's own path.
        let has_login = self
            .declared()
            .into_iter()
            .flat_map(|options| &options.auth)
            .any(|auth| matches!(auth.method, AuthMethod::Oidc { .. }));
        let is_stripped = own.strip_path || (theirs.strip_path && theirs.path != "/");
        self.app.id == other.app.id
            && own.port == theirs.port
            && !is_stripped
            && !has_login
            && other.admits_clients_of(self)
    }

    /// Returns whether `other` has each of this route's access checks.
    fn admits_clients_of(&self, other: &Self) -> bool {
        let Some(own) = self.declared().filter(|options| options.restricts_access()) else { return true };
        other.declared().is_some_and(|theirs| {
            (own.allow.is_none() || own.allow == theirs.allow)
                && (own.maintenance.is_none() || own.maintenance == theirs.maintenance)
                && own.auth.iter().all(|auth| theirs.auth.contains(auth))
        })
    }
}

impl ViewBuilder {
    pub(crate) fn update(&mut self, table: &Table, changes: &TableUpdate) {
        let was_lost = self.is_lost();
        self.view.table = table.clone();
        // What the gateway has found out about a node's reachability holds whether or not its agent is lost.
        let is_same = |a: &NodeEntry, b: &NodeEntry| *a == NodeEntry { is_lost: a.is_lost, ..b.clone() };
        let mut changed_nodes = HashSet::new();
        for (name, _) in &changes.nodes {
            match table.nodes.get(name) {
                Some(entry) if self.nodes.get(name).is_some_and(|it| is_same(&it.entry, entry)) => continue,
                Some(entry) => {
                    let node = Node::new(name.clone(), entry.clone(), Arc::clone(&self.identity));
                    self.nodes.insert(name.clone(), Arc::new(node))
                }
                None => self.nodes.remove(name),
            };
            changed_nodes.insert(name);
        }
        let mut apps: BTreeSet<&AppId> = changes.services.iter().map(|it| &it.0).collect();
        if !changed_nodes.is_empty() {
            self.view.agents = Arc::new(table.nodes.values().map(|it| (it.agent, it.revoked_before)).collect());
            let is_affected = |it: &Service| it.endpoints.iter().any(|it| changed_nodes.contains(&it.node));
            apps.extend(table.services.iter().filter(|it| is_affected(it.1)).map(|it| it.0));
        }
        let local: Vec<AppId> = self.local.keys().filter(|_| self.is_lost() != was_lost).cloned().collect();
        for app in apps.into_iter().chain(&local) {
            self.rebuild(app);
        }
    }

    pub(crate) fn set_local(&mut self, instances: Vec<LocalInstance>) {
        let now = now_ms();
        self.view.containers = Arc::new(instances.iter().filter_map(|it| it.ip).collect());
        let listed: HashSet<InstanceId> = instances.iter().map(|it| it.instance).collect();
        self.loads.retain(|id, (load, mentioned_ms)| {
            let is_needed = load.draining.is_set() || load.active() > 0;
            listed.contains(id) || (is_needed && now < *mentioned_ms + DRAINED_MS)
        });
        let mut local: HashMap<AppId, Vec<LocalInstance>> = HashMap::new();
        for instance in instances {
            self.load(instance.instance);
            local.entry(instance.app.clone()).or_default().push(instance);
        }
        let before = std::mem::replace(&mut self.local, local);
        let apps = before.keys().chain(self.local.keys());
        let changed: BTreeSet<AppId> = apps.filter(|it| before.get(it) != self.local.get(it)).cloned().collect();
        for app in &changed {
            self.rebuild(app);
        }
    }

    pub(crate) fn set_identity(&mut self, node: NodeId, identity: Identity) {
        self.identity.store(Some(Arc::new(identity)));
        if self.own_node.as_ref() != Some(&node) {
            self.own_node = Some(node);
            for app in self.view.table.services.clone().keys() {
                self.rebuild(app);
            }
        }
    }

    /// Returns this node's name, and the nodes whose ports it probes next.
    pub(crate) fn nodes_to_probe(&self, reachability: &Reachability) -> Option<(NodeId, Vec<Arc<Node>>)> {
        let own = self.own_node.as_ref()?;
        let avoided = self.nodes.values().filter(|node| node.is_avoided()).map(|node| &node.name);
        let chosen = reachability.choose(&self.view.table, own, avoided);
        Some((own.clone(), chosen.into_iter().filter_map(|name| self.nodes.get(name).cloned()).collect()))
    }

    /// Returns the ports of TCP routes, except those of apps that a stray connection would wake or keep awake.
    pub(crate) fn route_ports_to_probe(&self) -> BTreeSet<u16> {
        self.view.ports.iter().filter(|(_, target)| target.app.sleep.is_none()).map(|(port, _)| *port).collect()
    }

    /// Returns the instances on this node, each with its load.
    pub(crate) fn local_loads(&self) -> impl Iterator<Item = (&LocalInstance, &Load)> {
        self.local.values().flatten().filter_map(|local| Some((local, &*self.loads.get(&local.instance)?.0)))
    }

    /// Returns the load of a local instance, even one that is not listed yet.
    pub(crate) fn load(&mut self, instance: InstanceId) -> Arc<Load> {
        let (load, mentioned_ms) = self.loads.entry(instance).or_default();
        *mentioned_ms = now_ms();
        Arc::clone(load)
    }

    fn rebuild(&mut self, id: &AppId) {
        let old = self.view.apps.remove(id.as_str()).unwrap_or_default();
        if let Some(service) = self.view.table.services.get(id).cloned() {
            let mut backends = self.backends(id, &service, old.first().map_or(&[], |it| &it.app.backends));
            let epoch = service.replicas.as_ref().map(|replicas| {
                assign_roles(&mut backends, replicas);
                next_epoch(old.first().and_then(|it| it.app.epoch.as_ref()), replicas.epoch)
            });
            let sleep =
                service.sleep.as_ref().map(|it| Sleep::new(it, old.first().and_then(|it| it.app.sleep.as_ref())));
            let by_name: HashMap<&str, &Arc<Target>> = old.iter().map(|it| (it.name.as_str(), it)).collect();
            let former = old.first().and_then(|it| it.app.weights.as_ref());
            let weights = service.canary.map(|split| Weights::new(split, &backends, former));
            let app = Arc::new(App {
                id: id.clone(),
                ports: service.ports.clone(),
                backends,
                turn: 0.into(),
                epoch,
                sleep,
                weights,
            });
            let identity = IdentityHeaders::of(&service.routes);
            let target = |route: Option<&Route>| {
                let name = route.map(Route::name).unwrap_or_default();
                let former = by_name.get(name.as_str());
                let stats = former.map(|it| Arc::clone(&it.stats)).unwrap_or_default();
                let options = route.and_then(|it| Options::compile(it, former.and_then(|it| it.options.as_ref())));
                Arc::new(Target {
                    app: Arc::clone(&app),
                    route: route.cloned(),
                    name,
                    stats,
                    options,
                    identity: identity.clone(),
                })
            };
            let targets: Arc<[_]> = [None].into_iter().chain(service.routes.iter().map(Some)).map(target).collect();
            for target in targets.iter() {
                match &target.route {
                    Some(Route::Http(it)) => {
                        self.view.router.insert(&it.host, &it.path, Arc::clone(target));
                        if target.is_protected() {
                            self.view.router.protect(&it.host, &it.path);
                        }
                    }
                    Some(Route::Tcp(it)) => drop(self.view.ports.insert(it.listen, Arc::clone(target))),
                    None => {}
                }
            }
            self.view.passthrough_routes += targets.iter().filter(|it| it.is_passthrough()).count();
            self.view.apps.insert(id.as_str().to_owned(), targets);
        }
        self.view.passthrough_routes -= old.iter().filter(|it| it.is_passthrough()).count();
        // A route that moved to another app in the same update may already have been replaced.
        for target in old.iter() {
            let is_same = |it: &Arc<Target>| Arc::ptr_eq(it, target);
            match &target.route {
                Some(Route::Http(it)) => self.view.router.remove(&it.host, &it.path, is_same),
                Some(Route::Tcp(it)) if self.view.ports.get(&it.listen).is_some_and(is_same) => {
                    self.view.ports.remove(&it.listen);
                }
                _ => {}
            }
        }
    }

    /// Returns whether the cluster has lost this node's agent.
    fn is_lost(&self) -> bool {
        self.own_node.as_ref().and_then(|it| self.view.table.nodes.get(it)).is_some_and(|it| it.is_lost)
    }

    /// The agent knows best which of its own instances serve, so the table counts for them only once the agent is lost.
    fn backends(&self, id: &AppId, service: &Service, old: &[Backend]) -> Vec<Backend> {
        let oldest_listed = service.endpoints.iter().map(|it| it.version).min();
        let local = self.local.get(id).into_iter().flatten().filter(|it| it.state != InstanceState::Unavailable);
        let is_lost = self.is_lost();
        let local =
            local.filter(|it| !is_lost || service.endpoints.iter().any(|listed| listed.instance == it.instance));
        let local = local.filter_map(|it| {
            // While the agent is down, its list keeps instances that the cluster has replaced with a newer version.
            let is_outdated = oldest_listed.is_some_and(|oldest| it.version < oldest);
            let is_draining = is_outdated || it.state == InstanceState::Draining;
            let place = Place::Local { ip: it.ip, ports: it.ports.clone(), is_draining };
            Some(Backend::new(it.instance, it.version, place, Arc::clone(&self.loads.get(&it.instance)?.0)))
        });
        let loads: HashMap<InstanceId, &Arc<Load>> = old.iter().map(|it| (it.instance, &it.load)).collect();
        let remote = service.endpoints.iter().filter(|it| Some(&it.node) != self.own_node.as_ref());
        let remote = remote.filter(|it| !self.loads.contains_key(&it.instance)).filter_map(|it| {
            let place =
                Place::Remote { node: Arc::clone(self.nodes.get(&it.node)?), host_ports: it.host_ports.clone() };
            let load = loads.get(&it.instance).map(|it| Arc::clone(it)).unwrap_or_default();
            Some(Backend::new(it.instance, it.version, place, load))
        });
        local.chain(remote).collect()
    }
}

fn assign_roles(backends: &mut [Backend], replicas: &Replicas) {
    for backend in backends {
        backend.role = Some(Role {
            is_primary: replicas.primary == Some(backend.instance),
            is_reader: replicas.readers.contains(&backend.instance),
            read_port: replicas.read_port,
        });
    }
}

/// Returns the epoch with this number, and ends the current one if it has another.
fn next_epoch(current: Option<&Arc<Epoch>>, number: u64) -> Arc<Epoch> {
    match current {
        Some(current) if current.number == number => return Arc::clone(current),
        Some(former) => former.ended.set(),
        None => {}
    }
    Arc::new(Epoch { number, ended: Flag::default() })
}
