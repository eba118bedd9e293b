//! Gets the apps of version 2 files into Consul, which lists only published ports.
//!
//! This happens before a deploy enters the log, so it works with every CLI and the plan shows it.

use crate::context::ConsulUse;
use cluster::State;
use cluster::copies::fixed_addresses::has_data;
use model::catalog::service_names;
use model::gateway::{Route, ingress};
use model::{AppSpec, HostPortSpec, Network, PathId};
use wire::parse::Warning;

/// Publishes the first port of an app that Consul would not list, or returns why the app stays out of Consul.
pub(super) fn publish(consul: ConsulUse, state: &State, spec: &mut AppSpec) -> Option<Warning> {
    let path = PathId::from(&spec.id);
    // With Marathon's variables, `PORT` would change to the host port.
    let is_candidate = consul != ConsulUse::None
        && !spec.run.runtime_env.is_marathon()
        && spec.run.network == Network::Bridge
        && spec.run.host_ports().next().is_none()
        && spec.backing_service().is_none()
        && state.environment_of(&path).is_none();
    if !is_candidate {
        return None;
    }
    let mut published = spec.clone();
    let port = published.run.ports.first_mut()?;
    port.host_port = HostPortSpec::Any;
    port.settings.publish.clear();
    if service_names(&published).is_empty() {
        return None;
    }
    let covers = |group: &PathId| *group == path || group.contains(path.as_str());
    let reason = if state.run_policies().any(|(group, policy)| policy.isolated && covers(group)) {
        "a published port would bypass its isolation"
    } else if ingress(spec).routes.iter().any(has_guard) {
        "a published port would bypass the `auth` or `allow` of its route"
    } else if has_data(spec) {
        "a published port would open its data to the node's network"
    } else if consul == ConsulUse::PublishedPorts {
        "it publishes no port"
    } else {
        *spec = published;
        return None;
    };
    let message = format!(
        "is not registered in Consul, because {reason}; to register it, give a port `host: 0`, and to keep it out, add \
         the label `consul: \"false\"`"
    );
    Some(Warning { path: spec.id.to_string(), message, has_no_effect: false })
}

fn has_guard(route: &Route) -> bool {
    route.options().is_some_and(|options| options.allow.is_some() || !options.auth.is_empty())
}
