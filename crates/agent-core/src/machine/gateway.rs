//! What the node's gateway needs to know: where the instances are, and which of them are draining.

use super::Agent;
use crate::Container;
use crate::tracked_instance::TrackedInstance;
use model::gateway::{InstanceState, LocalInstance};
use model::{AppId, AppSpec, Health, InstanceId, Network, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

/// How the gateway reaches instances.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GatewayAccess {
    /// The address of host ports.
    pub host: IpAddr,
    /// The containers' own addresses are reachable, which avoids Docker's port forwarding.
    pub is_direct: bool,
}

impl Agent {
    /// Returns the running instances, given the previous result. Returns `None` while the agent cannot tell what is
    /// running, so that the gateway keeps its list.
    pub fn local_instances(&self, access: GatewayAccess, previous: &[LocalInstance]) -> Option<Vec<LocalInstance>> {
        // Without saved assignments, the agent finds its containers only after a server has sent them again.
        let lacks_assignments = !self.has_synced && self.instances.is_empty() && !self.quarantined.is_empty();
        let is_adopting = |it: &TrackedInstance| it.assignment.started && !it.ran && it.inspecting;
        if !self.daemon.listed || lacks_assignments || self.instances.values().any(is_adopting) {
            return None;
        }
        let previous: BTreeMap<InstanceId, &LocalInstance> = previous.iter().map(|it| (it.instance, it)).collect();
        let serving: BTreeSet<&AppId> =
            self.instances.values().filter(|it| it.is_serving() && is_ready(it)).map(|it| &it.assignment.app).collect();
        let describe = |known: &TrackedInstance| {
            let ip = match &known.container {
                Some(Container::Running { ip, .. }) => ip.as_ref(),
                _ => Some(known.starting_ip.as_ref()?),
            };
            let ip = ip.and_then(|it| it.parse().ok());
            let (assignment, before) = (&known.assignment, previous.get(&known.id()));
            // A stop order has no definition.
            let ports = match &assignment.spec {
                Some(spec) => addresses(spec, &assignment.ports, ip, access),
                None => before.map(|it| it.ports.clone()).unwrap_or_default(),
            };
            let before = before.map_or(InstanceState::Unavailable, |it| it.state);
            let state = state(known, before, serving.contains(&assignment.app));
            let (instance, app, version) = (known.id(), assignment.app.clone(), assignment.version);
            Some(LocalInstance { instance, app, version, ip, pid: None, ports, state })
        };
        Some(self.instances.values().filter_map(describe).collect())
    }

    /// Returns the instances whose stop waits for [`crate::Input::Drained`], each with its timeout in milliseconds.
    pub fn drains(&self) -> BTreeMap<InstanceId, u64> {
        let is_waiting =
            |it: &&TrackedInstance| it.is_running() && !it.stopping && it.drain.is_some_and(|it| !it.is_finished());
        let timeout = |it: &TrackedInstance| Some((it.id(), it.assignment.gateway.as_ref()?.drain_timeout_ms));
        self.instances.values().filter(is_waiting).filter_map(timeout).filter(|it| it.1 > 0).collect()
    }

    pub(super) fn on_drained(&mut self, instance: InstanceId, now: Timestamp) {
        if let Some(drain) = self.instances.get_mut(&instance).and_then(|it| it.drain.as_mut()) {
            drain.finish(now);
            self.dirty.insert(instance);
        }
    }
}

fn is_ready(known: &TrackedInstance) -> bool {
    known.readiness.ready || known.assignment.spec.as_ref().is_some_and(|it| it.policy.readiness_checks.is_empty())
}

/// Applies the rules of Consul registration, and also requires readiness before an instance's first request.
fn state(known: &TrackedInstance, before: InstanceState, app_has_serving: bool) -> InstanceState {
    if known.assignment.stop {
        let was_used = before != InstanceState::Unavailable;
        let is_over = known.stopping || known.drain.is_some_and(|it| it.is_finished());
        return if was_used && !is_over { InstanceState::Draining } else { InstanceState::Unavailable };
    }
    let was_used = before == InstanceState::Serving;
    let is_last = known.missed_one() && !app_has_serving;
    let is_unchecked = known.is_running() && known.is_discoverable() && known.health() == Health::Unknown;
    let serves =
        if was_used { known.is_serving() || is_last || is_unchecked } else { known.is_serving() && is_ready(known) };
    let routes_unhealthy = || known.assignment.spec.as_ref().is_some_and(|it| it.policy.settings.route_unhealthy());
    if serves {
        InstanceState::Serving
    } else if known.is_running() && known.is_discoverable() && routes_unhealthy() {
        InstanceState::Draining
    } else {
        InstanceState::Unavailable
    }
}

/// Returns the address of each port, or none at all if one of them is unreachable.
fn addresses(spec: &AppSpec, host_ports: &[u16], ip: Option<IpAddr>, access: GatewayAccess) -> Vec<SocketAddr> {
    let ip = ip.filter(|_| spec.run.network != Network::Host);
    let address = |n| {
        let own = ip.zip(spec.port_inside(n, host_ports)).map(SocketAddr::from);
        let published = spec.host_port(n, host_ports).map(|port| SocketAddr::new(access.host, port));
        if access.is_direct { own.or(published) } else { published.or(own) }
    };
    (0..spec.run.ports.len()).map(address).collect::<Option<_>>().unwrap_or_default()
}
