//! Checks the routes of deployments, switches maintenance mode, and registers, approves and removes gateways.

use super::Applier;
use crate::apply::targets::{Target, Targets};
use crate::command::{PolicyViolation, Rejected};
use crate::event::Event;
use crate::state::format_version::GATEWAYS;
use crate::state::routes::{Declared, RouteSource};
use model::gateway::{GatewayInfo, Maintenance, Route, ingress, is_in_domain, marathon_lb};
use model::{AppId, AppSpec, NodeId, PathId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl Applier<'_> {
    pub(super) fn register_gateway(&mut self, agent: u64, info: GatewayInfo) -> Result<(), Rejected> {
        if self.state.gateway(agent) == Some(&info) {
            return Err(Rejected::NoChange);
        }
        self.state.gateways.insert(agent, info);
        self.reassign_instances_of(agent);
        Ok(())
    }

    pub(super) fn approve_edge(&mut self, agent: u64, approved: bool) -> Result<(), Rejected> {
        let edges = &mut self.state.approved_edges;
        let was_approved = if approved { edges.insert(agent) } else { edges.remove(&agent) }.is_some();
        if was_approved == approved { Err(Rejected::NoChange) } else { Ok(()) }
    }

    pub(super) fn remove_gateway(&mut self, node: &NodeId) -> Result<(), Rejected> {
        let agent = self.node(node)?.description.agent;
        self.state.gateways.remove(&agent).ok_or(Rejected::NoChange)?;
        self.state.approved_edges.remove(&agent);
        self.reassign_instances_of(agent);
        Ok(())
    }

    pub(super) fn set_maintenance(&mut self, id: &AppId, maintenance: Option<Maintenance>) -> Result<(), Rejected> {
        let app = self.state.live_app(id).ok_or_else(|| Rejected::NoApp { app: id.clone() })?;
        if app.maintenance.as_deref() == maintenance.as_ref() {
            return Err(Rejected::NoChange);
        }
        self.check_lock(&PathId::from(id))?;
        self.change_app(id, |app| app.maintenance = maintenance.map(Arc::new));
        Ok(())
    }

    /// Has a node's assignments sent again, since they depend on its gateway.
    fn reassign_instances_of(&mut self, agent: u64) {
        let node = self.state.nodes.values().find(|it| it.description.agent == agent);
        let instances = node.into_iter().flat_map(|it| self.state.instances_on(it)).filter(|it| it.is_desired());
        let events: Vec<Event> = instances.map(|it| Event::InstanceReassigned { instance: Arc::clone(it) }).collect();
        self.applied.events.extend(events);
    }

    /// Rejects malformed routes, hosts outside a group's domains, and duplicates.
    pub(super) fn check_routes(&self, targets: &Targets) -> Result<(), Rejected> {
        if !self.state.supports(GATEWAYS) {
            return Ok(());
        }
        let mut violations = Vec::new();
        for spec in targets.apps.iter().filter_map(Target::spec) {
            let before = self.state.live_app(&spec.id).map(|it| &it.current.spec);
            let (found, had) = (ingress(spec), before.map(ingress).unwrap_or_default());
            let unread = spec.policy.settings.unread_page();
            if let Some(error) = found.errors.iter().find(|it| !had.errors.contains(it)).or(unread.as_ref()) {
                let why = format!("label {} {}", error.label, error.why);
                return Err(Rejected::InvalidRoute { app: spec.id.clone(), why });
            }
            if let Some(why) = self.state.forbidden_auth_app(&spec.id, &found.routes, &had.routes) {
                return Err(Rejected::InvalidRoute { app: spec.id.clone(), why });
            }
            self.check_api_host(spec, before)?;
            self.check_domains(spec, before, &mut violations);
        }
        if !violations.is_empty() {
            return Err(Rejected::PolicyViolations(violations));
        }
        self.check_duplicate_routes(targets)
    }

    /// Rejects a new route for the host of the web UI.
    fn check_api_host(&self, spec: &AppSpec, before: Option<&AppSpec>) -> Result<(), Rejected> {
        let is_new = |host: &String| hosts(spec).contains(host) && !before.is_some_and(|old| hosts(old).contains(host));
        let Some(host) = self.state.api_host().filter(is_new) else { return Ok(()) };
        let why = format!("{host} serves the web UI and the API; choose another host");
        Err(Rejected::InvalidRoute { app: spec.id.clone(), why })
    }

    /// Checks the hosts that a definition adds. Like other rules, a newer limit leaves existing hosts alone.
    fn check_domains(&self, spec: &AppSpec, before: Option<&AppSpec>, violations: &mut Vec<PolicyViolation>) {
        if self.state.run_policies.is_empty() {
            return;
        }
        let is_preview = |host: &str| {
            host.split_once('.')
                .is_some_and(|(label, domain)| label != "*" && Some(domain) == self.state.preview_domain().as_deref())
                && self.state.environment_of(&PathId::from(&spec.id)).is_some()
        };
        for (path, policy) in self.state.run_policies_over(&spec.id) {
            let Some(domains) = &policy.domains else { continue };
            let (hosts, had) = (hosts(spec), before.map(hosts).unwrap_or_default());
            let is_allowed = |host: &str| domains.iter().any(|it| is_in_domain(host, it)) || is_preview(host);
            for host in hosts.difference(&had).filter(|it| !is_allowed(it)) {
                let allowed: Vec<&str> = domains.iter().map(String::as_str).collect();
                let allowed = if allowed.is_empty() { "none".to_owned() } else { allowed.join(", ") };
                let why = format!("app '{}': it has a route for {host}; allowed domains: {allowed}", spec.id);
                violations.push(PolicyViolation { path: path.clone(), rule: "domains", why });
            }
        }
    }

    /// Rejects a new ingress route that another app has after the change. Duplicates in marathon-lb's labels are
    /// accepted, as they are by Marathon.
    pub(super) fn check_duplicate_routes(&self, targets: &Targets) -> Result<(), Rejected> {
        if !self.state.supports(GATEWAYS) {
            return Ok(());
        }
        let specs = targets.apps.iter().filter_map(Target::spec);
        let declared: Vec<Declared> = specs.flat_map(|it| self.state.declared_routes(it)).collect();
        if declared.is_empty() {
            return Ok(());
        }
        let changed: BTreeSet<&AppId> =
            targets.apps.iter().filter(|it| !it.keeps_definition()).map(Target::app).collect();
        let mut in_change: BTreeMap<&str, Vec<&AppId>> = BTreeMap::new();
        for (name, claim, _) in &declared {
            in_change.entry(name).or_default().push(&claim.app);
        }
        for (name, claim, _) in declared.iter().filter(|it| it.1.source == RouteSource::Ingress) {
            let claims = || self.state.routes.claims(name);
            // The replacement of a pruned app has a claim too, even if their deployment has failed.
            let n_accepted = if self.state.route_holders.contains_key(name) { usize::MAX } else { 1 };
            if claims().take(n_accepted).any(|it| it.app == claim.app) {
                continue;
            }
            let unchanged = claims().map(|it| &it.app).filter(|it| !changed.contains(it));
            let mut others = unchanged.chain(in_change[name.as_str()].iter().copied());
            if let Some(owner) = others.find(|it| **it != claim.app) {
                return Err(Rejected::RouteTaken { route: name.clone(), app: claim.app.clone(), owner: owner.clone() });
            }
        }
        self.state.check_passthrough_hosts(&declared, &changed)
    }

    /// Reports the route problems of apps that were just deployed.
    pub(super) fn note_route_problems(&mut self, apps: &[AppId]) {
        for app in apps.iter().filter_map(|it| self.state.apps.get(it)) {
            let problems = self.state.route_problems(app, false);
            self.applied.route_problems.extend(problems.into_iter().map(|it| (app.id.clone(), it)));
        }
    }
}

/// Returns the hosts of a definition, including those in marathon-lb groups that are not served yet.
fn hosts(spec: &AppSpec) -> BTreeSet<String> {
    let routes = ingress(spec).routes.into_iter().chain(marathon_lb(spec, &["*".to_owned()].into()).routes);
    routes.filter_map(|it| if let Route::Http(it) = it { Some(it.host) } else { None }).collect()
}
