//! Gives the copies in a preview their own routes under the preview domain.

use crate::state::State;
use model::catalog::{dns_label, fnv1a};
use model::gateway::{HttpRoute, Route, Tls};
use model::settings::RouteSettings;
use model::{AppId, AppSpec, PathId};
use std::collections::{BTreeMap, BTreeSet};

/// Everything that a host routes to: each path with its app, port and the number of its options, shortest path first.
type Layout<'a> = BTreeSet<(usize, &'a str, &'a AppId, (usize, usize))>;

/// Maps the hosts of a base to those of one preview.
#[derive(Debug, Default)]
pub(super) struct PreviewHosts<'a> {
    hosts: BTreeMap<&'a str, String>,
    /// The base's hosts, in the order of their apps.
    order: Vec<&'a str>,
}

impl<'a> PreviewHosts<'a> {
    /// Names each host of `originals` after the app with its shortest path. All of the base's apps count, so that a
    /// name does not depend on which of them are copied.
    pub(super) fn of(
        state: &'a State,
        base: &PathId,
        preview: &PathId,
        originals: impl Iterator<Item = &'a AppSpec>,
    ) -> Self {
        let Some(domain) = state.preview_domain() else { return Self::default() };
        let (mut order, mut layouts) = (Vec::new(), BTreeMap::<&str, Layout<'_>>::new());
        let mut distinct = Vec::new();
        for spec in originals {
            for route in http_routes(state, &spec.id) {
                if !layouts.contains_key(route.host.as_str()) {
                    order.push(route.host.as_str());
                }
                let options = (&route.options, route.tls == Tls::Passthrough);
                let number = distinct.iter().position(|other| *other == options).unwrap_or_else(|| {
                    distinct.push(options);
                    distinct.len() - 1
                });
                layouts.entry(&route.host).or_default().insert((
                    route.path.len(),
                    &route.path,
                    &spec.id,
                    (route.port, number),
                ));
            }
        }
        let name = preview.segments().next_back().unwrap_or_default();
        let (mut hosts, mut by_layout, mut used) = (BTreeMap::new(), BTreeMap::new(), BTreeSet::new());
        for &host in &order {
            let layout = &layouts[host];
            let Some((.., owner, _)) = layout.first() else { continue };
            // Hosts that route alike, such as example.com and www.example.com, need only one name.
            let chosen: &String = by_layout.entry(layout).or_insert_with(|| {
                let app = owner.as_str().strip_prefix(base.as_str()).unwrap_or(owner.as_str());
                let app = app.rsplit('/').collect::<Vec<_>>().join("-");
                let label = dns_label(&format!("{app}-{name}"));
                let short = format!("{label}.{domain}");
                let unique =
                    format!("{}.{domain}", dns_label(&format!("{label}-{:08x}", fnv1a(&format!("{preview} {host}")))));
                let is_ours = |it: &AppId| preview.contains(it.as_str());
                let is_free = !used.contains(&short) && state.routes.apps_on_host(&short).all(is_ours);
                let chosen = if is_free && !state.routes.apps_on_host(&unique).any(is_ours) { short } else { unique };
                used.insert(chosen.clone());
                chosen
            });
            hosts.insert(host, chosen.clone());
        }
        Self { hosts, order }
    }

    /// Returns the first host of a copy of `original`, or the preview's first host if the app has no route.
    pub(super) fn host_of(&self, state: &State, original: &AppId) -> Option<&str> {
        let own = http_routes(state, original).next().map(|route| route.host.as_str());
        self.hosts.get(own.or_else(|| self.order.first().copied())?).map(String::as_str)
    }

    /// Returns the routes of a copy of `original`.
    pub(super) fn routes(&self, state: &State, original: &AppSpec) -> BTreeMap<usize, RouteSettings> {
        let mut seen = BTreeSet::new();
        let moved = http_routes(state, &original.id).filter_map(|it| Some((it, self.hosts.get(it.host.as_str())?)));
        let routes = moved.filter(|(route, host)| seen.insert(((*host).clone(), route.path.clone())));
        routes.map(|(route, host)| RouteSettings::for_copy(original, route, host)).enumerate().collect()
    }
}

/// Returns the routes that lead to an app by host name.
fn http_routes<'a>(state: &'a State, app: &AppId) -> impl Iterator<Item = &'a HttpRoute> + use<'a> {
    let routes = state.served_routes(app).filter(|(_, it)| !it.is_redirect());
    routes.filter_map(|(_, it)| if let Route::Http(it) = it { Some(it) } else { None })
}
