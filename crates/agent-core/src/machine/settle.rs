//! Reconciliation: derives operations, probes, reports and Consul registrations from the agent's state.

use super::{Agent, LEAVE_WITHIN_MS};
use crate::known::{Known, Leaving};
use crate::reporter::Report;
use crate::{Container, Get, Next, Outcome, Output, Probe};
use model::catalog::{self, Subject, Wish};
use model::protocol::Observation;
use model::{
    AppId, AppSpec, CheckPort, CheckTarget, Health, HealthCheck, HealthKind, InstanceId, Network, Stranger, Timestamp,
};
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv6Addr;

/// The address for IPv6 probes on the host network, unless the node's address is IPv6. Matches Mesos executors.
const LOOPBACK_IPV6: &str = "::1";

/// Interval between orphan reports. They repeat because the node that created an orphan may have been removed since.
const TELL_AGAIN_MS: u64 = 30_000;

/// The addresses at which the agent can reach an instance.
struct Way<'a> {
    /// The node's address, for host ports.
    address: &'a str,
    /// The instance's IP address, if any.
    ip: Option<&'a str>,
    /// The instance's IPv6 address, if any.
    ipv6: Option<&'a str>,
    /// Whether it uses the host network.
    is_on_host: bool,
}

impl Way<'_> {
    fn to(&self, target: CheckTarget) -> Option<(String, u16)> {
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
            spec.check_port(check, host_ports).and_then(|it| self.to(it))
        };
        match (&check.kind, target) {
            (HealthKind::Http { path, ignore_1xx, tls, .. }, Some((host, port))) => {
                let get = Get { host, port, path: path.clone(), tls: *tls };
                Ok(Probe::Http { get, ignore_1xx: *ignore_1xx, host_network: self.is_on_host })
            }
            (HealthKind::Tcp { .. }, Some((host, port))) => {
                let is_published = matches!(spec.check_port(check, host_ports), Some(CheckTarget::Host(_)));
                let is_forwarded = is_published && !self.is_on_host && !check.ipv6;
                let forwarded_to = own_port(spec, check, host_ports).filter(|_| is_forwarded);
                Ok(Probe::Tcp { host, port, forwarded_to, host_network: self.is_on_host })
            }
            (HealthKind::Command { value }, _) => {
                Ok(Probe::Command { container: check.container.clone(), command: value.clone() })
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
    pub(super) fn settle(&mut self, now: Timestamp) {
        self.engine.tick(now);
        if self.cluster.is_some() && self.engine.list_due(now) {
            self.epoch += 1;
            self.outputs.push(Output::List { epoch: self.epoch });
        }
        self.go_on_alone(now);
        self.make_wish();
        for instance in std::mem::take(&mut self.dirty) {
            self.step(instance, now);
            self.probe(instance, now);
        }
        self.destroy_doomed(now);
        let degraded = [self.engine.reason().or_else(|| self.tied.clone()), self.mute.clone()];
        if degraded != self.degraded {
            self.degraded = degraded;
            if self.connected {
                self.tell_troubles();
            }
        }
        self.report(now);
        self.tell_strangers(now);
        self.tell_writers(now);
    }

    /// Reports whether new instances can start and be registered.
    pub(super) fn tell_troubles(&mut self) {
        let [reason, mute] = self.degraded.clone();
        self.outputs.push(Output::Degraded { reason, mute });
    }

    /// Reports orphans when they change, and periodically, because the status of their creators can change too.
    fn tell_strangers(&mut self, now: Timestamp) {
        if !self.connected || !self.complete || !self.engine.listed {
            return;
        }
        let (node, agent) = (self.settings.node.to_string(), Some(self.settings.agent));
        let orphan = |it: &Known| Stranger {
            instance: it.id(),
            app: it.assignment.app.to_string(),
            node: node.clone(),
            agent,
            running: it.is_running(),
            footprint: it.assignment.footprint(),
        };
        let left =
            |it: &&Known| it.orphan && !it.assignment.stop && !matches!(it.container, None | Some(Container::Absent));
        let strangers: Vec<Stranger> =
            self.quarantined.values().cloned().chain(self.instances.values().filter(left).map(orphan)).collect();
        let known = self
            .strangers_told
            .as_ref()
            .is_some_and(|(told, at)| *told == strangers && (told.is_empty() || now.since_ms(*at) < TELL_AGAIN_MS));
        if !known {
            self.strangers_told = Some((strangers.clone(), now));
            self.outputs.push(Output::Strangers { strangers });
        }
    }

    /// Reports other Consul writers when they change, and periodically.
    fn tell_writers(&mut self, now: Timestamp) {
        let told = self.writers_told.as_ref();
        let is_known = told.is_some_and(|(told, at)| *told == self.writers && now.since_ms(*at) < TELL_AGAIN_MS);
        if self.connected && !self.writers.is_empty() && !is_known {
            self.writers_told = Some((self.writers.clone(), now));
            self.outputs.push(Output::Writers { writers: self.writers.clone() });
        }
    }

    pub(super) fn step(&mut self, instance: InstanceId, now: Timestamp) {
        let Some(known) = self.instances.get_mut(&instance) else { return };
        if known.busy == Some(Next::Start) && known.assignment.stop && !known.abandoned {
            known.abandoned = true;
            self.outputs.push(Output::Abandon { instance });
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
        if next == Next::Nothing || known.retry_at > now || self.cluster.is_none() {
            return;
        }
        if next == Next::Start && !self.may_begin(instance, now) {
            return;
        }
        let Some(known) = self.instances.get_mut(&instance) else { return };
        if next == Next::Stop {
            let until = if self.settings.consul && known.advertised { now.plus_ms(LEAVE_WITHIN_MS) } else { now };
            let leaving = Leaving { revision: self.revision, confirmed: false, until };
            if known.leaving.get_or_insert(leaving).until > now {
                return;
            }
        }
        known.busy = Some(next);
        self.epoch += 1;
        known.epoch = self.epoch;
        self.outputs.push(match next {
            Next::Start => Output::Start { assignment: known.assignment.clone() },
            Next::Stop => {
                known.stops(now);
                Output::Stop { instance, grace_ms: known.assignment.kill_grace_ms }
            }
            Next::Keep => Output::Keep {
                instance,
                app: known.assignment.app.clone(),
                version: known.assignment.version,
                health: known.last_answer.clone(),
            },
            Next::Remove | Next::Nothing => Output::Remove { instance },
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
        let way = Way { address: &self.settings.address, ip: ip.as_deref(), ipv6: ipv6.as_deref(), is_on_host };
        if let Some(asking) = known.asking.as_mut()
            && asking.is_due(now)
        {
            let check = asking.spec();
            let timeout_ms = check.timeout_ms;
            match spec.readiness_port(check, &known.assignment.ports).and_then(|it| way.to(it)) {
                Some((host, port)) => {
                    let get = Get { host, port, path: check.path.clone(), tls: check.tls };
                    let host_network = spec.run.network == Network::Host;
                    self.outputs.push(Output::Ask { instance, get, timeout_ms, host_network });
                }
                None => {
                    asking.answered(Err("no such port".to_owned()), &known.readiness, now);
                }
            }
        }
        let leave_after = known.assignment.leave_after;
        let trial = known.trial.as_mut().map(|it| &mut it.checks);
        for checks in known.checks.iter_mut().chain(trial) {
            for check in checks.due(now) {
                let Some(definition) = checks.spec(check) else { continue };
                let timeout_ms = definition.timeout_ms;
                match way.probe(spec, definition, &known.assignment.ports) {
                    Ok(probe) => self.outputs.push(Output::Probe { instance, check, probe, timeout_ms }),
                    Err(cause) => {
                        if checks.answered(check, Outcome::Failure(cause), leave_after, now) {
                            self.reporter.changed(instance);
                            self.wish_stale = true;
                        }
                    }
                }
            }
        }
        if known.passes_trial(now) {
            self.reporter.changed(instance);
            self.wish_stale = true;
            self.outputs.push(Output::Save);
        }
    }

    /// Computes the desired Consul registrations. Does nothing before the first Docker listing.
    pub(super) fn make_wish(&mut self) {
        let Some(cluster) = self.cluster.filter(|_| self.wish_stale && self.settings.consul && self.engine.listed)
        else {
            return;
        };
        self.wish_stale = false;
        // Unassigned containers keep their registrations only until the first full assignment set.
        let unsaid = self.quarantined.keys().filter(|_| !self.spoken).copied();
        let mut wish = Wish { services: BTreeMap::new(), keep: unsaid.collect(), gone: self.gone_writers.clone() };
        let before = self.wish.take().unwrap_or_default();
        let serving: BTreeSet<AppId> =
            self.instances.values().filter(|it| it.is_serving()).map(|it| it.assignment.app.clone()).collect();
        for (instance, known) in &mut self.instances {
            let assignment = &known.assignment;
            // The same glitch may have hit other nodes, so one failed probe never deregisters an app's last instance
            // here.
            let is_last = || known.advertised && known.missed_one() && !serving.contains(&assignment.app);
            if let Some(spec) = assignment.spec.as_ref().filter(|_| known.is_serving() || is_last()) {
                let subject = Subject {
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
                    let same = before.services.get(&service.id).filter(|it| it.says(&service)).cloned();
                    wish.services.insert(service.id.clone(), same.unwrap_or(service));
                }
                known.advertised = true;
            } else if known.is_found()
                && (known.container.is_none()
                    || ((known.adopted || known.advertised) && known.is_running() && known.health() == Health::Unknown))
            {
                // Health is unknown, so keep the existing registration.
                wish.keep.insert(*instance);
                known.advertised = true;
            }
        }
        if std::mem::take(&mut self.republish) || self.revision == 0 || wish != before {
            self.revision += 1;
            let (revision, generation) = (self.revision, self.generation);
            self.outputs.push(Output::Publish { revision, generation, wish: wish.clone() });
        }
        self.wish = Some(wish);
    }

    /// Handles a committed report. The cluster is now responsible for replacing the exited instances in it.
    pub(super) fn reported(&mut self, sequence: u64) {
        for instance in self.reporter.acknowledged(sequence) {
            if let Some(known) = self.instances.get_mut(&instance) {
                known.is_over = true;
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
            Some(known.observed(known.seen()?))
        };
        if let Some(Report { sequence, observations, destroyed }) = self.reporter.take(observe, now) {
            self.outputs.push(Output::Report { sequence, observations, destroyed });
        }
    }
}
