//! Indexes the routes that apps declare, and decides which app serves each.

use crate::state::State;
use imbl::{OrdMap, OrdSet};
use model::gateway::{ANY_HOST, GatewayInfo, Route, STARTED_AT_LABEL, Tls, ingress, marathon_lb};
use model::{App, AppId, AppSpec, HostPortSpec, PathId};
use std::sync::Arc;

/// Why an app claims a route. Earlier sources win.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RouteSource {
    /// Its ingress labels declare the route.
    Ingress,
    /// It is in an environment and binds the port on its node, so no gateway may.
    HostPort,
    /// Its marathon-lb labels declare the route.
    MarathonLb,
}

/// An app's claim to a route. The smallest claim wins.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Claim {
    /// False for the app in [`State::route_holders`], which therefore wins.
    is_ordinary: bool,
    pub(crate) source: RouteSource,
    /// As in marathon-lb, an app without instances yields, and then the newer app of a blue/green pair.
    is_suspended: bool,
    started_at: Option<String>,
    pub(crate) app: AppId,
}

/// One claim of an app, with the route's name. A host port has no route.
pub(crate) type Declared = (String, Claim, Option<Route>);

/// The claims of all apps that are not being removed.
#[derive(Clone, Debug, Default)]
pub(crate) struct RouteIndex {
    pub(crate) by_name: OrdMap<String, OrdSet<Claim>>,
    by_app: OrdMap<AppId, Arc<[Declared]>>,
}

impl RouteIndex {
    pub(crate) fn of(state: &State) -> Self {
        let mut index = Self::default();
        for spec in state.apps.values().filter_map(|it| it.desired()) {
            index.replace(&spec.id, state.declared_routes(spec));
        }
        index
    }

    pub(crate) fn replace(&mut self, app: &AppId, declared: Vec<Declared>) {
        if self.declared_by(app) == declared {
            return;
        }
        for (name, claim, _) in self.by_app.remove(app).iter().flat_map(|it| it.iter()) {
            if let Some(claims) = self.by_name.get_mut(name) {
                claims.remove(claim);
                if claims.is_empty() {
                    self.by_name.remove(name);
                }
            }
        }
        for (name, claim, _) in &declared {
            self.by_name.entry(name.clone()).or_default().insert(claim.clone());
        }
        if !declared.is_empty() {
            self.by_app.insert(app.clone(), declared.into());
        }
    }

    pub(crate) fn declared_by(&self, app: &AppId) -> &[Declared] {
        self.by_app.get(app).map_or(&[], |it| it)
    }

    /// Returns the claims to a route, the winner first.
    pub(crate) fn claims(&self, name: &str) -> impl Iterator<Item = &Claim> + use<'_> {
        self.by_name.get(name).into_iter().flatten()
    }

    /// Returns the apps that claim any path of a host.
    pub(crate) fn apps_on_host(&self, host: &str) -> impl Iterator<Item = &AppId> + use<'_> {
        let paths = self.by_name.range(format!("{host}/")..format!("{host}0"));
        paths.flat_map(|(_, claims)| claims).map(|it| &it.app)
    }

    pub(crate) fn has_port(&self, port: u16) -> bool {
        !self.by_name.is_empty() && self.by_name.contains_key(&format!("tcp:{port}"))
    }
}

/// The public side of an edge gateway, from which URLs are built.
#[derive(Clone, Copy, Debug)]
pub struct Edge<'a> {
    address: &'a str,
    http_port: Option<u16>,
    https_port: Option<u16>,
}

impl Edge<'_> {
    /// Returns the URL at which clients reach a route.
    pub fn url(&self, route: &Route) -> String {
        let address = if self.address.contains(':') { format!("[{}]", self.address) } else { self.address.to_owned() };
        let route = match route {
            Route::Http(route) => route,
            Route::Tcp(it) => return format!("{}://{address}:{}", if it.http { "http" } else { "tcp" }, it.listen),
        };
        let prefers_https = route.tls != Tls::Off || route.redirect || self.http_port.is_none();
        let (scheme, port) = match self.https_port.filter(|_| prefers_https) {
            Some(port) => ("https", Some(port).filter(|it| *it != 443)),
            None => ("http", self.http_port.filter(|it| *it != 80)),
        };
        let host = if route.host == ANY_HOST { &address } else { &route.host };
        let port = port.map(|it| format!(":{it}")).unwrap_or_default();
        format!("{scheme}://{host}{port}{}", route.path.trim_end_matches('/'))
    }
}

impl State {
    /// Returns the gateway of the node with this agent ID.
    pub fn gateway(&self, agent: u64) -> Option<&GatewayInfo> {
        self.gateways.get(&agent)
    }

    /// Returns the registered gateways by agent ID.
    pub const fn gateways(&self) -> &OrdMap<u64, GatewayInfo> {
        &self.gateways
    }

    /// Returns whether an admin has approved the node with this agent ID as an edge.
    pub fn is_approved_edge(&self, agent: u64) -> bool {
        self.approved_edges.contains(&agent)
    }

    /// Returns the agent IDs of the gateways that accept public traffic and are approved.
    pub fn edges(&self) -> impl Iterator<Item = u64> {
        self.approved_edges.iter().copied().filter(|it| self.gateway(*it).is_some_and(GatewayInfo::is_edge))
    }

    /// Returns whether an approved edge gateway is registered.
    pub fn has_edge(&self) -> bool {
        self.edges().next().is_some()
    }

    /// Returns whether a node's gateway accepts public traffic but is not approved.
    pub fn awaits_approval(&self, agent: u64) -> bool {
        self.gateway(agent).is_some_and(GatewayInfo::is_edge) && !self.is_approved_edge(agent)
    }

    /// Names the first edge that awaits approval, with the command that approves it.
    pub fn approval_hint(&self) -> Option<String> {
        let agent = self.gateways.keys().find(|it| self.awaits_approval(**it))?;
        let node = self.nodes.values().find(|it| it.description.agent == *agent)?.id();
        Some(format!("the edge on {node} awaits approval: as an admin, run `ekiden route approve-edge {node}`"))
    }

    /// Returns the first edge by node name, preferring those that are approved and then those that are not lost.
    /// Without one, it has the default ports.
    pub fn edge(&self) -> Edge<'_> {
        let edges = self.nodes.values().filter_map(|node| {
            let info = self.gateway(node.description.agent).filter(|it| it.is_edge())?;
            let address = &node.description.address;
            let rank = (!self.is_approved_edge(node.description.agent), node.is_lost());
            Some((rank, Edge { address, http_port: info.http_port, https_port: info.https_port }))
        });
        let default = Edge { address: ANY_HOST, http_port: Some(80), https_port: Some(443) };
        edges.min_by_key(|(rank, _)| *rank).map_or(default, |(_, edge)| edge)
    }

    /// Returns the app that wins the route with this name.
    pub fn route_winner(&self, name: &str) -> Option<&App> {
        self.apps.get(&self.routes.claims(name).next()?.app).map(AsRef::as_ref)
    }

    /// Returns the routes that an app serves, as gateways get them: those of its desired definition that no other app
    /// wins, with what the cluster adds.
    pub fn routes_of(&self, app: &App) -> Vec<Route> {
        self.effective_routes(app).into_iter().map(|(_, route)| route).collect()
    }

    /// Returns the routes that an app serves as it declares them, each with its source.
    pub fn served_routes(&self, app: &AppId) -> impl Iterator<Item = (RouteSource, &Route)> + use<'_> {
        let won =
            self.routes.declared_by(app).iter().filter(|(name, it, _)| self.routes.claims(name).next() == Some(it));
        // A rollback can bring back a route from before the cluster had its domain.
        won.filter_map(|(_, claim, route)| Some((claim.source, route.as_ref()?)))
            .filter(|(_, route)| !matches!(route, Route::Http(http) if self.is_api_host(&http.host)))
    }

    /// Returns why routes that an app declares are not served, or not as declared. Only an edge makes marathon-lb's
    /// labels a problem, unless `before_edge` asks for what would be one.
    pub fn route_problems(&self, app: &App, before_edge: bool) -> Vec<String> {
        self.route_problems_with_hint(app, before_edge, || self.approval_hint())
    }

    /// Like [`Self::route_problems`], for callers that visit all apps and compute [`Self::approval_hint`] only once.
    pub fn route_problems_with_hint(
        &self,
        app: &App,
        before_edge: bool,
        approval_hint: impl FnOnce() -> Option<String>,
    ) -> Vec<String> {
        let Some(spec) = app.desired() else { return Vec::new() };
        let own = ingress(spec);
        let warnings = marathon_lb(spec, &self.settings.haproxy_groups).warnings;
        let declared = self.routes.declared_by(&app.id);
        if declared.is_empty() && own.errors.is_empty() && warnings.is_empty() {
            return Vec::new();
        }
        let has_edge = self.has_edge();
        let applies = has_edge || before_edge;
        let labels = own.errors.into_iter().chain(warnings.into_iter().filter(|_| applies));
        let mut problems: Vec<String> = labels.map(|it| format!("label {} {}", it.label, it.why)).collect();
        for (name, claim, _) in declared.iter().filter(|it| applies && it.2.is_some()) {
            let is_leaving = |other: &Claim| self.app(&other.app).is_some_and(|it| self.awaits_removal(it));
            if let Some(winner) = self.routes.claims(name).next().filter(|it| *it != claim && !is_leaving(it)) {
                problems.push(format!("route {name} is not served: app '{}' already uses it", winner.app));
            }
        }
        if let Some(host) = self.api_host().filter(|host| self.routes.apps_on_host(host).any(|id| *id == app.id)) {
            problems.push(format!("its routes for {host} are not served: the web UI uses that host"));
        }
        problems.extend(self.option_problems(app, applies));
        if let Some(route) = own.routes.first().filter(|_| !has_edge) {
            let name = route.name();
            problems.push(match approval_hint() {
                Some(hint) => format!("route {name} has no approved edge, because {hint}"),
                None => format!(
                    "no edge gateway serves route {name}: run `ekiden gateway` with `edge = true` on a node, unless \
                     Traefik serves it"
                ),
            });
        }
        problems
    }

    /// Returns the claims of a definition, one per route name.
    pub(crate) fn declared_routes(&self, spec: &AppSpec) -> Vec<Declared> {
        let claim = |source, name: &str| {
            let yields = source == RouteSource::MarathonLb;
            let started_at = spec.policy.labels.get(STARTED_AT_LABEL).filter(|_| yields).cloned();
            let is_ordinary = self.route_holders.get(name) != Some(&spec.id);
            Claim { is_ordinary, source, is_suspended: yields && spec.instances == 0, started_at, app: spec.id.clone() }
        };
        let mut declared: Vec<Declared> = Vec::new();
        let own = ingress(spec).routes.into_iter().map(|it| (RouteSource::Ingress, it));
        let translated = marathon_lb(spec, &self.settings.haproxy_groups).routes;
        for (source, route) in own.chain(translated.into_iter().map(|it| (RouteSource::MarathonLb, it))) {
            let name = route.name();
            if declared.iter().all(|it| it.0 != name) {
                let claim = claim(source, &name);
                declared.push((name, claim, Some(route)));
            }
        }
        let bound = spec.run.ports.iter().filter(|it| it.host_port == HostPortSpec::Fixed(it.service_port));
        for port in bound.filter(|it| it.protocol.has_tcp() && self.settings.service_ports.contains(it.service_port)) {
            if self.environment_of(&PathId::from(&spec.id)).is_some() {
                let name = format!("tcp:{}", port.service_port);
                let claim = claim(RouteSource::HostPort, &name);
                declared.push((name, claim, None));
            }
        }
        declared
    }

    /// Updates the index for an added, changed or removed definition.
    pub(crate) fn index_routes(&mut self, before: Option<&AppSpec>, after: Option<&AppSpec>) {
        let is_same = |(a, b): (&AppSpec, &AppSpec)| a.shares_all(b) && (a.instances == 0) == (b.instances == 0);
        if let Some(spec) = after.or(before).filter(|_| !before.zip(after).is_some_and(is_same)) {
            let declared = after.map(|it| self.declared_routes(it)).unwrap_or_default();
            for (name, claim, _) in self.routes.declared_by(&spec.id) {
                if !claim.is_ordinary && declared.iter().all(|(kept, ..)| kept != name) {
                    self.route_holders.remove(name);
                }
            }
            self.routes.replace(&spec.id, declared);
        }
    }

    /// Makes an app win a route for as long as it declares it.
    pub(crate) fn hold_route(&mut self, name: String, app: &AppId) {
        self.route_holders.insert(name, app.clone());
        let declared = self.live_app(app).map(|it| self.declared_routes(&it.current.spec)).unwrap_or_default();
        self.routes.replace(app, declared);
    }
}
