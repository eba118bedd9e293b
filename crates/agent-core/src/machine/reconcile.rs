//! Reconciliation: derives operations, probes, reports and Consul registrations from the agent's state.

use super::{Agent, DEREGISTER_TIMEOUT_MS};
use crate::drain::Drain;
use crate::reporter::Report;
use crate::tracked_instance::{Deregistration, TrackedInstance};
use crate::{Container, ContainerAction, HttpGet, Output, Probe, ProbeOutcome};
use model::catalog::{self, DesiredServices, ServiceSource};
use model::protocol::Observation;
use model::{
    AppId, AppSpec, CheckPort, CheckTarget, Health, HealthCheck, HealthKind, InstanceId, Network, Timestamp,
    UnassignedContainer,
};
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv6Addr;

/// The address for IPv6 probes on the host network, unless the node's address is IPv6. Matches Mesos executors.
const LOOPBACK_IPV6: &str = "::1";

/// Interval between orphan reports. They repeat because the node that created an orphan may have been removed since.
const REPORT_INTERVAL_MS: u64 = 30_000;

/// The addresses at which the agent can reach an instance.
struct ProbeRoute<'a> {
    /// The node's address, for host ports.
    address: &'a str,
    /// The instance's IP address, if any.
    ip: Option<&'a str>,
    /// The instance's IPv6 address, if any.
    ipv6: Option<&'a str>,
    /// Whether it uses the host network.
    is_on_host: bool,
}

impl ProbeRoute<'_> {
    fn resolve(&self, target: CheckTarget) -> Option<(String, u16)> {
        match target {
            CheckTarget::Host(port) => Some((self.address.to_owned(), port)),
            CheckTarget::Container(port) => self.ip.map(|ip| (ip.to_owned(), port)),
        }
    }

    fn own_ipv6(&self) -> Option<&str> {
        let is_ipv6 = || self.address.parse::<Ipv6Addr>().is_ok();
        match self.ipv6 {
            None if self.is_on_host => Some(if is_ipv6() { self.address } else { LOOPBACK_IPV6 }),
            own => own,
        }
    }

    /// Builds the probe for a health check, or returns why the check cannot run.
    fn probe(&self, spec: &AppSpec, check: &HealthCheck, host_ports: &[u16]) -> Result<Probe, String> {
        let target = if check.ipv6 {
            let ipv6 =
                self.own_ipv6().ok_or("the instance has no IPv6 address: its Docker network does not assign one")?;
            own_port(spec, check, host_ports).map(|port| (ipv6.to_owned(), port))
        } else {
            spec.check_port(check, host_ports).and_then(|it| self.resolve(it))
        };
        let is_published = matches!(spec.check_port(check, host_ports), Some(CheckTarget::Host(_)));
        let is_forwarded = is_published && !self.is_on_host && !check.ipv6;
        let forwarded_to = own_port(spec, check, host_ports).filter(|_| is_forwarded);
        match (&check.kind, target) {
            (HealthKind::Http { path, ignore_1xx, tls, .. }, Some((host, port))) => {
                let get = HttpGet { host, port, path: path.clone(), tls: *tls };
                Ok(Probe::Http { get, ignore_1xx: *ignore_1xx, forwarded_to, host_network: self.is_on_host })
            }
            (HealthKind::Tcp { .. }, Some((host, port))) => {
                Ok(Probe::Tcp { host, port, forwarded_to, host_network: self.is_on_host })
            }
            (HealthKind::Command { .. }, _) => {
                Ok(Probe::Command { container: check.container.clone(), command: check.kind.argv() })
            }
            (_, None) => Err("no such port".to_owned()),
        }
    }
}

/// Returns the check's port on the instance's own address. Host ports forward only to its IPv4 address.
fn own_port(spec: &AppSpec, check: &HealthCheck, host_ports: &[u16]) -> Option<u16> {
    let (HealthKind::Http { port, .. } | HealthKind::Tcp { port }) = &check.kind else { return None };
    let n = match *port {
        CheckPort::Number(number) => return Some(number),
        CheckPort::Index(n) => n as usize,
    };
    spec.port_inside(n, host_ports)
}

impl Agent {
    pub(super) fn reconcile(&mut self, now: Timestamp) {
        self.daemon.tick(now);
        if self.cluster.is_some() && self.daemon.list_due(now) {
            self.epoch += 1;
            self.outputs.push(Output::List { epoch: self.epoch });
        }
        self.restart_while_disconnected(now);
        self.update_registrations();
        for instance in std::mem::take(&mut self.dirty) {
            self.step(instance, now);
            self.probe(instance, now);
        }
        self.run_volume_deletes(now);
        let degraded = [self.daemon.reason().or_else(|| self.dependency_error.clone()), self.discovery_error.clone()];
        if degraded != self.degraded {
            self.degraded = degraded;
            if self.connected {
                self.report_degraded();
            }
        }
        self.report(now);
        self.report_orphans(now);
        self.report_writers(now);
    }

    /// Reports whether new instances can start and be registered.
    pub(super) fn report_degraded(&mut self) {
        let [reason, discovery_error] = self.degraded.clone();
        self.outputs.push(Output::Degraded { reason, discovery_error });
    }

    /// Reports orphans when they change, and periodically, because the status of their creators can change too.
    fn report_orphans(&mut self, now: Timestamp) {
        let is_first = self.orphans_reported.is_none();
        if !self.connected || !self.complete || !self.daemon.listed || (is_first && !self.is_inventory_ready()) {
            return;
        }
        let (node, agent) = (self.settings.node.to_string(), Some(self.settings.agent));
        let orphan = |it: &TrackedInstance| UnassignedContainer {
            instance: it.id(),
            app: it.assignment.app.to_string(),
            node: node.clone(),
            agent,
            running: it.is_running(),
            footprint: it.assignment.footprint(),
        };
        let left = |it: &&TrackedInstance| {
            it.orphan && !it.assignment.stop && !matches!(it.container, None | Some(Container::Absent))
        };
        let unassigned: Vec<UnassignedContainer> =
            self.quarantined.values().cloned().chain(self.instances.values().filter(left).map(orphan)).collect();
        let known = self.orphans_reported.as_ref().is_some_and(|(reported, at)| {
            *reported == unassigned && (reported.is_empty() || now.since_ms(*at) < REPORT_INTERVAL_MS)
        });
        if !known {
            self.orphans_reported = Some((unassigned.clone(), now));
            let inventory = is_first.then(|| Box::new(self.inventory()));
            self.outputs.push(Output::Orphans { unassigned, inventory });
        }
    }

    /// Reports other Consul writers when they change, and periodically.
    fn report_writers(&mut self, now: Timestamp) {
        let reported = self.writers_reported.as_ref();
        let is_known =
            reported.is_some_and(|(reported, at)| *reported == self.writers && now.since_ms(*at) < REPORT_INTERVAL_MS);
        if self.connected && !self.writers.is_empty() && !is_known {
            self.writers_reported = Some((self.writers.clone(), now));
            self.outputs.push(Output::Writers { writers: self.writers.clone() });
        }
    }

    pub(super) fn step(&mut self, instance: InstanceId, now: Timestamp) {
        let Some(known) = self.instances.get_mut(&instance) else { return };
        if known.busy == Some(ContainerAction::Start) && known.assignment.stop && !known.start_cancelled {
            known.start_cancelled = true;
            self.outputs.push(Output::CancelStart { instance });
        }
        if known.kill_at().is_some_and(|it| it <= now) {
            known.stop = None;
            self.outputs.push(Output::Kill { instance });
        }
        if known.busy.is_some() {
            return;
        }
        if known.orphan && matches!(known.container, Some(Container::Absent)) {
            self.drop_instance(instance);
            return;
        }
        let next = known.next();
        if next == ContainerAction::Nothing || known.retry_at > now || self.cluster.is_none() {
            return;
        }
        if next == ContainerAction::Start && !self.can_use_volumes(instance, now) {
            return;
        }
        let Some(known) = self.instances.get_mut(&instance) else { return };
        if next == ContainerAction::Stop {
            let until = if self.settings.consul && known.advertised { now.plus_ms(DEREGISTER_TIMEOUT_MS) } else { now };
            let leaving = Deregistration { revision: self.revision, confirmed: false, until };
            if known.is_running() {
                known.drain.get_or_insert(Drain::new(now));
            }
            if known.deregistration.get_or_insert(leaving).until > now || known.drain_ends_at() > Some(now) {
                return;
            }
        }
        known.busy = Some(next);
        self.epoch += 1;
        known.epoch = self.epoch;
        self.outputs.push(match next {
            ContainerAction::Start => Output::Start { assignment: known.assignment.clone() },
            ContainerAction::Stop => {
                known.mark_stopping(now);
                Output::Stop { instance, grace_ms: known.assignment.kill_grace_ms }
            }
            ContainerAction::SaveDiagnostics => Output::SaveDiagnostics {
                instance,
                app: known.assignment.app.clone(),
                version: known.assignment.version,
                health: known.last_response.clone(),
            },
            ContainerAction::Remove | ContainerAction::Nothing => Output::Remove { instance },
        });
    }

    pub(super) fn probe(&mut self, instance: InstanceId, now: Timestamp) {
        let Some(known) = self.instances.get_mut(&instance) else { return };
        let (Some(Container::Running { ip, ipv6 }), Some(spec), None) =
            (&known.container, &known.assignment.spec, known.busy)
        else {
            return;
        };
        let is_on_host = spec.run.network == Network::Host;
        let way = ProbeRoute { address: &self.settings.address, ip: ip.as_deref(), ipv6: ipv6.as_deref(), is_on_host };
        if let Some(asking) = known.readiness_probe.as_mut()
            && asking.is_due(now)
        {
            let check = asking.spec();
            let timeout_ms = check.timeout_ms;
            match spec.readiness_port(check, &known.assignment.ports).and_then(|it| way.resolve(it)) {
                Some((host, port)) => {
                    let get = HttpGet { host, port, path: check.path.clone(), tls: check.tls };
                    let host_network = spec.run.network == Network::Host;
                    self.outputs.push(Output::ProbeReadiness { instance, get, timeout_ms, host_network });
                }
                None => {
                    asking.record(Err("no such port".to_owned()), &known.readiness, now);
                }
            }
        }
        let leave_after = known.assignment.leave_after;
        let trial = known.trial.as_mut().map(|it| &mut it.checks);
        for checks in known.checks.iter_mut().chain(trial).chain(&mut known.port_wait) {
            for check in checks.due(now) {
                let Some(definition) = checks.spec(check) else { continue };
                let timeout_ms = definition.timeout_ms;
                match way.probe(spec, definition, &known.assignment.ports) {
                    Ok(probe) => self.outputs.push(Output::Probe { instance, check, probe, timeout_ms }),
                    Err(cause) => {
                        if checks.record(check, ProbeOutcome::Failure(cause), leave_after, now) {
                            self.reporter.changed(instance);
                            self.registrations_stale = true;
                        }
                    }
                }
            }
        }
        if known.passes_trial(now) {
            self.reporter.changed(instance);
            self.registrations_stale = true;
            self.outputs.push(Output::Save);
        }
    }

    /// Computes the desired Consul registrations. Does nothing before the first Docker listing.
    pub(super) fn update_registrations(&mut self) {
        let Some(cluster) =
            self.cluster.filter(|_| self.registrations_stale && self.settings.consul && self.daemon.listed)
        else {
            return;
        };
        self.registrations_stale = false;
        // Unassigned containers keep their registrations only until the first full assignment set.
        let unsaid = self.quarantined.keys().filter(|_| !self.has_synced).copied();
        let mut requested =
            DesiredServices { services: BTreeMap::new(), keep: unsaid.collect(), gone: self.gone_writers.clone() };
        let before = self.registrations.take().unwrap_or_default();
        let serving: BTreeSet<AppId> =
            self.instances.values().filter(|it| it.is_serving()).map(|it| it.assignment.app.clone()).collect();
        for (instance, known) in &mut self.instances {
            let assignment = &known.assignment;
            // The same glitch may have hit other nodes, so one failed probe never deregisters an app's last instance
            // here.
            let is_last = || known.advertised && known.missed_one() && !serving.contains(&assignment.app);
            if let Some(spec) = assignment.spec.as_ref().filter(|_| known.is_serving() || is_last()) {
                let subject = ServiceSource {
                    cluster,
                    node: &self.settings.node,
                    agent: self.settings.agent,
                    address: &self.settings.address,
                    instance: *instance,
                    app: &assignment.app,
                    version: assignment.version,
                    ports: &assignment.ports,
                    spec,
                    rev: self.generation,
                };
                for service in catalog::services(&subject) {
                    let same = before.services.get(&service.id).filter(|it| it.is_equivalent(&service)).cloned();
                    requested.services.insert(service.id.clone(), same.unwrap_or(service));
                }
                known.advertised = true;
            } else if known.is_discoverable()
                && (known.container.is_none()
                    || ((known.adopted || known.advertised) && known.is_running() && known.health() == Health::Unknown))
            {
                // Health is unknown, so keep the existing registration.
                requested.keep.insert(*instance);
                known.advertised = true;
            }
        }
        if std::mem::take(&mut self.republish) || self.revision == 0 || requested != before {
            self.revision += 1;
            let (revision, generation) = (self.revision, self.generation);
            self.outputs.push(Output::Publish { revision, generation, desired: requested.clone() });
        }
        self.registrations = Some(requested);
    }

    /// Handles a committed report. The cluster is now responsible for replacing the exited instances in it.
    pub(super) fn on_report_committed(&mut self, sequence: u64) {
        for instance in self.reporter.acknowledged(sequence) {
            if let Some(known) = self.instances.get_mut(&instance) {
                known.is_exit_committed = true;
                self.outputs.push(Output::Save);
            }
        }
    }

    pub(super) fn report(&mut self, now: Timestamp) {
        if self.reporter.is_overdue(now) {
            self.reporter.disconnected();
            self.connected = false;
            let reason = "a report was not acknowledged in time".to_owned();
            self.outputs.push(Output::Reconnect { reason });
        }
        let instances = &self.instances;
        let observe = |instance: InstanceId| -> Option<Observation> {
            let known = instances.get(&instance)?;
            Some(known.to_observation(known.seen()?))
        };
        if let Some(Report { sequence, observations, destroyed }) = self.reporter.take(observe, now) {
            self.outputs.push(Output::Report { sequence, observations, destroyed });
        }
    }
}
