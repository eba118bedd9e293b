//! Gives a preview's routes the authentication and allow lists that its base has now.
//!
//! They are derived instead of stored, so they hold for a guard that the base gains later, and after any deploy or
//! rollback of the preview.

use crate::state::State;
use crate::state::format_version::INHERITED_GUARDS;
use crate::state::routes::RouteSource;
use model::gateway::{Auth, AuthMethod, HttpRoute, IpRange, Route, Tls};
use model::{AppId, PathId};
use std::collections::BTreeSet;
use std::mem::discriminant;

impl State {
    /// Protects the routes of an app in `preview` as those of its originals are.
    pub(super) fn inherit_guards(&self, preview: &PathId, app: &AppId, routes: &mut Vec<(RouteSource, Route)>) {
        let originals: Vec<AppId> = self.base_ids(app).filter(|_| self.supports(INHERITED_GUARDS)).collect();
        for original in originals.iter().rev() {
            let own: Vec<&Route> = self.forwarding_routes(original).collect();
            let hosts: BTreeSet<&str> = own.iter().filter_map(|route| Some(http(route)?.host.as_str())).collect();
            // Another app may guard a path that, without a copy of that app, leads to this one.
            let neighbors: BTreeSet<&AppId> = hosts.iter().flat_map(|host| self.routes.apps_on_host(host)).collect();
            let others = neighbors.into_iter().filter(|id| *id != original).flat_map(|id| self.forwarding_routes(id));
            let others = others.filter(|route| {
                http(route).is_some_and(|inner| {
                    own.iter()
                        .filter_map(|route| http(route))
                        .any(|outer| outer.host == inner.host && is_under(&inner.path, &outer.path))
                })
            });
            let base: Vec<&Route> = own.iter().copied().chain(others.filter(|route| has_guards(route))).collect();
            for guarded in base.iter().filter(|route| has_guards(route)).filter_map(|route| http(route)) {
                let added = self.routes_for_path(routes, guarded);
                routes.extend(added);
            }
            for (_, route) in routes.iter_mut().filter(|(_, route)| !route.is_redirect()) {
                let models = counterparts(route, &base, &own);
                protect(route, &models, preview);
                keep_private(route, &models);
            }
        }
    }

    fn forwarding_routes(&self, app: &AppId) -> impl Iterator<Item = &Route> + use<'_> {
        self.served_routes(app).map(|(_, route)| route).filter(|route| !route.is_redirect())
    }

    /// Returns a route for the path of `guarded` on each host where one of `routes` with a shorter path serves it.
    fn routes_for_path(&self, routes: &[(RouteSource, Route)], guarded: &HttpRoute) -> Vec<(RouteSource, Route)> {
        let path = &guarded.path;
        let split = |(source, route): &(RouteSource, Route)| {
            let outer = http(route)
                .filter(|outer| !route.is_redirect() && outer.path != *path && is_under(path, &outer.path))?;
            let on_host =
                self.routes.apps_on_host(&outer.host).flat_map(|id| self.served_routes(id)).map(|(_, other)| other);
            let mut all = on_host.chain(routes.iter().map(|(_, other)| other)).filter_map(http);
            let is_taken = all.any(|other| {
                other.host == outer.host && other.path.len() > outer.path.len() && is_under(path, &other.path)
            });
            let inner = HttpRoute { path: path.clone(), strip_path: guarded.strip_path, ..outer.clone() };
            (!is_taken).then_some((*source, Route::Http(inner)))
        };
        routes.iter().filter_map(split).collect()
    }
}

/// Returns the route that serves the path of `route` on each host of the base, or else the original's routes to its port.
fn counterparts<'a>(route: &Route, base: &[&'a Route], own: &[&'a Route]) -> Vec<&'a Route> {
    let serves = |other: &&HttpRoute| http(route).is_some_and(|route| is_under(&route.path, &other.path));
    let is_longest = |one: &HttpRoute| {
        let mut all = base.iter().filter_map(|other| http(other)).filter(serves);
        all.all(|other| other.host != one.host || other.path.len() <= one.path.len())
    };
    let is_other_port = |other: &Route| port(other) != port(route) && own.contains(&other);
    let by_path: Vec<&Route> =
        base.iter().copied().filter(|other| http(other).filter(serves).is_some_and(is_longest)).collect();
    let by_both = by_path.iter().copied().filter(|other| !is_other_port(other)).collect();
    let by_port = own.iter().copied().filter(|other| !is_other_port(other)).collect();
    [by_both, by_path, by_port].into_iter().find(|found: &Vec<&Route>| !found.is_empty()).unwrap_or_default()
}

/// Adds guards to a route unless it has those of one of the strictest `models`.
///
/// A base may leave open a host that only an internal network resolves, but a preview's hosts are all equally public.
fn protect(route: &mut Route, models: &[&Route], preview: &PathId) {
    let is_strictest =
        |model: &&Route| models.iter().all(|other| !is_as_strict(other, model) || is_as_strict(model, other));
    let strictest: Vec<&Route> = models.iter().copied().filter(is_strictest).collect();
    let Some(&model) = strictest.first().filter(|_| !strictest.iter().any(|model| is_as_strict(route, model))) else {
        return;
    };
    let mut options = route.options().cloned().unwrap_or_default();
    if let Some(ranges) = allowed(model) {
        let common = |own: Vec<IpRange>| {
            own.iter().flat_map(|own| ranges.iter().filter_map(|range| range.intersection(*own))).collect()
        };
        options.allow = Some(options.allow.map_or_else(|| ranges.to_vec(), common));
    }
    for check in checks(model) {
        if !route.is_terminated() {
            options.allow = Some(Vec::new());
        } else if let Some(own) =
            options.auth.iter_mut().find(|own| discriminant(&own.method) == discriminant(&check.method))
        {
            own.except.retain(|path| is_exempt(check, path));
            if !matches!(&own.method, AuthMethod::Basic { secret } if preview.contains(secret.as_str())) {
                own.method = check.method.clone();
            }
        } else {
            options.auth.push(check.clone());
        }
    }
    if let Route::Http(own) = route
        && !options.auth.is_empty()
        && http(model).is_some_and(|model| model.redirect)
    {
        own.redirect = true;
        if own.tls == Tls::Off {
            own.tls = Tls::Auto;
        }
    }
    route.set_options(options);
}

/// Turns `sharedCache` off if one of the `models` keeps its responses out of shared caches.
fn keep_private(route: &mut Route, models: &[&Route]) {
    let is_shared = |route: &Route| route.options().is_some_and(|options| options.shared_cache);
    if is_shared(route) && models.iter().any(|model| has_guards(model) && !is_shared(model)) {
        let mut options = route.options().cloned().unwrap_or_default();
        options.shared_cache = false;
        route.set_options(options);
    }
}

/// Returns whether `route` admits only requests that `model` admits.
fn is_as_strict(route: &Route, model: &Route) -> bool {
    let is_within =
        |own: &IpRange, ranges: &[IpRange]| ranges.iter().any(|range| range.intersection(*own) == Some(*own));
    let has = |check: &Auth| {
        checks(route)
            .iter()
            .any(|own| own.method == check.method && own.except.iter().all(|path| is_exempt(check, path)))
    };
    checks(model).iter().all(has)
        && allowed(model)
            .is_none_or(|ranges| allowed(route).is_some_and(|own| own.iter().all(|own| is_within(own, ranges))))
}

fn has_guards(route: &Route) -> bool {
    allowed(route).is_some() || !checks(route).is_empty()
}

fn allowed(route: &Route) -> Option<&[IpRange]> {
    route.options()?.allow.as_deref()
}

fn checks(route: &Route) -> &[Auth] {
    route.options().map_or(&[], |options| &options.auth)
}

fn is_exempt(check: &Auth, path: &str) -> bool {
    check.except.iter().any(|prefix| is_under(path, prefix))
}

fn is_under(path: &str, prefix: &str) -> bool {
    path.strip_prefix(prefix.trim_end_matches('/')).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Returns the route if edges read its requests.
fn http(route: &Route) -> Option<&HttpRoute> {
    match route {
        Route::Http(http) if route.is_terminated() => Some(http),
        _ => None,
    }
}

const fn port(route: &Route) -> usize {
    match route {
        Route::Http(http) => http.port,
        Route::Tcp(tcp) => tcp.port,
    }
}
