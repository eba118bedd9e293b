//! Decides which ports of a new instance must accept connections before it counts as serving.

use crate::State;
use crate::state::format_version::PORT_READINESS;
use model::gateway::{Route, ingress, marathon_lb};
use model::{App, Condition, Instance};
use std::collections::BTreeSet;

impl State {
    /// Returns the indexes of an instance's routed ports, unless it has checks of its own or has served already.
    pub(crate) fn awaited_ports(&self, app: &App, instance: &Instance) -> BTreeSet<usize> {
        let is_new = instance.condition == Condition::Staging || instance.awaits_port();
        let version = app.policy_version(instance).filter(|_| is_new && self.supports(PORT_READINESS));
        let Some(spec) = version.map(|it| &it.spec) else { return BTreeSet::new() };
        if !spec.policy.health_checks.is_empty() || !spec.policy.readiness_checks.is_empty() {
            return BTreeSet::new();
        }
        let mut routes = ingress(spec).routes;
        if self.has_edge() {
            // marathon-lb's labels give every port a TCP route, even one that the app does not use.
            let translated = marathon_lb(spec, &self.settings.haproxy_groups).routes;
            routes.extend(translated.into_iter().filter(|route| matches!(route, Route::Http(_))));
        }
        let port = |route: &Route| match route {
            Route::Http(route) => route.port,
            Route::Tcp(route) => route.port,
        };
        routes.iter().map(port).collect()
    }
}
