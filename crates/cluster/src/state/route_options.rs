//! Relates route options to the rest of the cluster: its settings, secrets and other apps.

use crate::command::Rejected;
use crate::state::State;
use crate::state::routes::{Declared, RouteSource};
use model::gateway::{AuthMethod, AuthService, Route, RouteOptions, service_port_numbers};
use model::{App, AppId, HostPortSpec, Network, PathId, Secret};
use std::collections::{BTreeMap, BTreeSet};

impl State {
    /// Returns the routes that an app serves, with maintenance mode and the protection of previews.
    pub fn effective_routes(&self, app: &App) -> Vec<(RouteSource, Route)> {
        let mut routes: Vec<_> = self.served_routes(&app.id).map(|(source, route)| (source, route.clone())).collect();
        if !routes.is_empty()
            && let Some(environment) = self.environment_of(&PathId::from(&app.id))
        {
            self.inherit_guards(&environment.path, &app.id, &mut routes);
            for (_, route) in &mut routes {
                self.node_defaults.previews.apply(route);
            }
        }
        if let Some(maintenance) = &app.maintenance {
            for (_, route) in &mut routes {
                route.set_maintenance(maintenance);
            }
        }
        routes
    }

    /// Returns the secrets that list the users of basic authentication, which edges need.
    pub fn user_lists(&self) -> Vec<&Secret> {
        let mut paths: BTreeSet<&PathId> = self.node_defaults.previews.users_secret().into_iter().collect();
        for app in self.apps() {
            let own = self.served_routes(&app.id).filter_map(|(_, route)| route.options()?.users_secret());
            // Labels from before the route checks may name any secret.
            paths.extend(own.filter(|path| self.is_route_secret_for(path, &app.id)));
        }
        paths.into_iter().filter_map(|path| self.secret(path)).map(AsRef::as_ref).collect()
    }

    /// Returns the apps whose routes need a secret, for a certificate or, in any live version, for their users.
    pub fn route_users(&self, secret: &PathId) -> impl Iterator<Item = &AppId> {
        let lists_users = move |app: &App| {
            self.live_versions(app).any(|it| it.spec.policy.settings.users_secrets().any(|path| path == *secret))
        };
        self.certificate_users(secret).chain(self.apps().filter(move |app| lists_users(app)).map(|app| &app.id))
    }

    /// Returns why `app` may not ask an app that the forward authentication of `routes` names, and `had` does not.
    pub(crate) fn forbidden_auth_app(&self, app: &AppId, routes: &[Route], had: &[Route]) -> Option<String> {
        let mut new = auth_services(routes).filter(|service| auth_services(had).all(|old| old != *service));
        let target = new.find_map(|service| match service {
            AuthService::App { app: target, .. } if !self.may_ask(app, target, service) => Some(target),
            _ => None,
        })?;
        Some(format!(
            "its forward authentication asks '{target}', which is isolated from it: allow the call in that app's policy, \
             or name another app"
        ))
    }

    /// A preview may also send exactly the request that its original does.
    fn may_ask(&self, app: &AppId, target: &AppId, service: &AuthService) -> bool {
        let asks = |original: &AppId| {
            self.served_routes(original)
                .any(|(_, route)| route.options().and_then(RouteOptions::auth_service) == Some(service))
        };
        let theirs = self.scope(target);
        let mut callers = std::iter::once(app.clone()).chain(self.base_ids(app).filter(asks));
        callers.any(|caller| self.scope(&caller).may_call(&caller, target, &theirs))
    }

    /// Rejects a change after which a passthrough route shares its host with another app. `declared` has the claims
    /// of the change, and `changed` the apps whose earlier claims it replaces.
    pub(crate) fn check_passthrough_hosts(
        &self,
        declared: &[Declared],
        changed: &BTreeSet<&AppId>,
    ) -> Result<(), Rejected> {
        let mut by_host: BTreeMap<&str, Vec<&Declared>> = BTreeMap::new();
        for claim in declared {
            if let Some(Route::Http(route)) = &claim.2 {
                by_host.entry(&route.host).or_default().push(claim);
            }
        }
        for (host, new) in by_host {
            let kept: BTreeSet<&AppId> = self.routes.apps_on_host(host).filter(|it| !changed.contains(it)).collect();
            let all = || new.iter().copied().chain(kept.iter().flat_map(|it| self.routes.declared_by(it)));
            let passes =
                |it: &&Declared| it.2.as_ref().is_some_and(|route| !route.is_terminated() && is_on(route, host));
            let Some(owner) = all().find(passes) else { continue };
            let is_other =
                |it: &&Declared| it.1.app != owner.1.app && it.2.as_ref().is_some_and(|route| is_on(route, host));
            if let Some(other) = all().find(is_other) {
                let (app, other) = if changed.contains(&other.1.app) { (other, owner) } else { (owner, other) };
                let why = format!("it shares {host} with '{}', which `tls: passthrough` rules out", other.1.app);
                return Err(Rejected::InvalidRoute { app: app.1.app.clone(), why });
            }
        }
        Ok(())
    }

    /// Returns the first problem of each kind with the options of an app's routes. `has_marathon_lb` includes the
    /// routes of marathon-lb's labels.
    pub(super) fn option_problems(&self, app: &App, has_marathon_lb: bool) -> Vec<String> {
        let served = self
            .effective_routes(app)
            .into_iter()
            .filter(|(source, _)| has_marathon_lb || *source == RouteSource::Ingress);
        let routes: Vec<Route> = served.map(|(_, route)| route).collect();
        let with_options = || routes.iter().filter_map(|route| Some((route, route.options()?)));
        let closed = with_options().find(|(_, options)| options.allow.as_ref().is_some_and(Vec::is_empty));
        let closed = closed.map(|(route, _)| {
            let why = if self.node_defaults.previews.closes(route) {
                "previews need authentication, which only HTTP routes can have"
            } else if !route.is_terminated() && self.node_defaults.previews.allow.is_empty() {
                "it cannot have the protection of its base's route"
            } else {
                "its allow list has no address in common with that of previews or of its base"
            };
            format!("route {} admits no client: {why}", route.name())
        });
        let bypassed = with_options().find(|(route, options)| is_protected(options) && is_published(app, route));
        let bypassed = bypassed.map(|(route, _)| {
            format!(
                "route {} is protected, but clients that reach a node can bypass the gateway at the app's host port: \
                 set `host: false` on the port, or block it with a firewall",
                route.name()
            )
        });
        let unlisted = with_options().find_map(|(route, options)| {
            let own = options.auth.iter().find_map(|auth| match &auth.method {
                AuthMethod::Basic { secret } if self.node_defaults.previews.users_secret() != Some(secret) => {
                    Some(secret)
                }
                _ => None,
            })?;
            let is_missing = self.secret(own).is_none() && Secret::is_for(own, &app.id);
            is_missing.then(|| format!("route {} admits no client: its secret '{own}' does not exist", route.name()))
        });
        let unanswered = with_options().find_map(|(route, options)| {
            let id = options.auth_app()?;
            let why = match self.live_app(id) {
                None => "does not exist",
                Some(it) if it.desired_count() == 0 && it.deployment.is_none() && !it.is_asleep() => "is stopped",
                Some(_) => return None,
            };
            Some(format!("route {} admits no client: its authentication app '{id}' {why}", route.name()))
        });
        let misdirected = with_options().find_map(|(route, options)| {
            let AuthService::App { app: id, port, .. } = options.auth_service()? else { return None };
            let why = auth_port_problem(*port, &service_port_numbers(&self.live_app(id)?.current.spec.run))?;
            Some(format!("route {} may admit no client: its authentication app '{id}' {why}", route.name()))
        });
        [closed, bypassed, unlisted, unanswered, misdirected].into_iter().flatten().collect()
    }
}

fn auth_services(routes: &[Route]) -> impl Iterator<Item = &AuthService> {
    routes.iter().filter_map(|route| route.options()?.auth_service())
}

/// A container may listen on a port that its app does not declare, so this is no reason to reject a route.
fn auth_port_problem(port: Option<u16>, declared: &[u16]) -> Option<String> {
    if declared.is_empty() {
        return Some("declares no port; add the one that it listens on to its `ports`".to_owned());
    }
    let port = port.filter(|port| !declared.contains(port))?;
    let known = declared.iter().map(u16::to_string).collect::<Vec<_>>().join(" or ");
    Some(format!("does not declare port {port}; set `auth.forward.port` to {known}, or add the port to that app"))
}

fn is_on(route: &Route, host: &str) -> bool {
    matches!(route, Route::Http(it) if it.host == host)
}

const fn is_protected(options: &RouteOptions) -> bool {
    options.allow.is_some() || !options.auth.is_empty()
}

/// Returns whether the route's port is open on the app's nodes.
fn is_published(app: &App, route: &Route) -> bool {
    let index = match route {
        Route::Http(it) => it.port,
        Route::Tcp(it) => it.port,
    };
    let run = &app.current.spec.run;
    run.network == Network::Host || run.ports.get(index).is_some_and(|port| port.host_port != HostPortSpec::None)
}
