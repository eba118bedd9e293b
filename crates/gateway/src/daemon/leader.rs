//! The stream from the leader. Any server relays it, so the gateway tries them in turn until one works.

use super::assembler::{Assembler, Received};
use super::saved;
use super::traffic::TrafficSource;
use super::usage::UsageSource;
use crate::proxy::Proxy;
use identity::{Identity, Stream};
use link::causes::with_causes;
use link::{Greeting, Link};
use model::ClusterId;
use model::gateway::{FromGateway, GATEWAY_PROTOCOL, GATEWAY_TICKET, GatewayInfo, ToGateway};
use model::outcomes::GatewayOutcomes;
use prometheus::IntGauge;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, MissedTickBehavior, interval, sleep, sleep_until, timeout};

const REPORT_INTERVAL: Duration = Duration::from_secs(2);

/// Three missed heartbeats end a connection.
const SILENCE_MAX: Duration = Duration::from_secs(7);

/// A server that has lost power never refuses a connection, and must not delay the others for long.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// The pause after the first failure. It doubles up to [`RETRY_MAX`] once every server has failed.
const RETRY_MIN: Duration = Duration::from_millis(50);

const RETRY_MAX: Duration = Duration::from_secs(1);

/// How long no server may accept the gateway before it logs a warning. An election takes less.
const WARN_AFTER: Duration = Duration::from_secs(5);

/// The servers, and the identity with which to connect to them.
#[derive(Clone)]
pub(super) struct Servers {
    pub(super) identity: Identity,
    pub(super) addresses: Vec<String>,
}

/// A complete update from the leader.
pub(super) struct Update {
    pub(super) cluster: ClusterId,
    pub(super) received: Received,
    /// Notified once the update is in effect.
    pub(super) applied: oneshot::Sender<()>,
}

/// What an operator must fix.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct Problems {
    pub(super) messages: Vec<String>,
    /// The ports of TCP routes that cannot be opened.
    pub(super) closed_ports: Vec<u16>,
}

/// Maintains the stream.
pub(super) struct Follower {
    pub(super) info: GatewayInfo,
    /// The cluster of the current table.
    pub(super) cluster: Option<ClusterId>,
    pub(super) servers: watch::Receiver<Option<Servers>>,
    pub(super) updates: mpsc::Sender<Update>,
    pub(super) proxy: Proxy,
    pub(super) traffic: TrafficSource,
    pub(super) usage: UsageSource,
    pub(super) problems: watch::Receiver<Problems>,
    pub(super) outcomes: watch::Receiver<Option<GatewayOutcomes>>,
    /// Whether the leader has registered the gateway on the current connection.
    pub(super) registered: watch::Sender<bool>,
    /// Whether the table is up to date.
    pub(super) connected: IntGauge,
}

impl Follower {
    /// Connects and reconnects until dropped.
    pub(super) async fn run(mut self) {
        let (mut failures, mut failing_since, mut warned) = (0, Instant::now(), Vec::new());
        for attempt in fastrand::usize(..1024).. {
            let has_addresses = |it: &Option<Servers>| it.as_ref().is_some_and(|it| !it.addresses.is_empty());
            let Ok(Some(servers)) = self.servers.wait_for(has_addresses).await.map(|it| it.clone()) else { return };
            let server = &servers.addresses[attempt % servers.addresses.len()];
            let Err(reason) = self.follow(&servers.identity, server).await;
            self.registered.send_replace(false);
            self.usage.set_leader(false);
            if self.connected.get() == 1 {
                self.connected.set(0);
                tracing::info!(server, reason, "the gateway is disconnected from the leader");
                (failures, failing_since, warned) = (0, Instant::now(), Vec::new());
            } else if failing_since.elapsed() > WARN_AFTER && !warned.contains(&reason) {
                tracing::warn!(server, reason, "no server has accepted the gateway; it keeps its current routes");
                warned.push(reason);
            }
            let rounds = (failures / servers.addresses.len()).min(10);
            failures += 1;
            sleep((RETRY_MIN * (1 << rounds)).min(RETRY_MAX).mul_f64(0.5 + fastrand::f64() / 2.0)).await;
        }
    }

    /// Runs one connection, and returns why it ended.
    async fn follow(&mut self, identity: &Identity, server: &str) -> Result<std::convert::Infallible, String> {
        let explain = |error: link::Error| match &error {
            link::Error::Io(it) => identity.explain_error(it).unwrap_or_else(|| with_causes(&error)),
            link::Error::Closed => "the server has no leader, or is too old to support gateways".to_owned(),
            _ => with_causes(&error),
        };
        let connected = timeout(CONNECT_TIMEOUT, identity.connect(server, None)).await;
        let mut link = Link::new(connected.map_err(|_| "timed out connecting")?.map_err(|it| explain(it.into()))?);
        let welcome = timeout(SILENCE_MAX, self.greet(&mut link)).await.map_err(|_| "the server timed out")?;
        let cluster = accept_welcome(welcome.map_err(explain)?, self.cluster)?;
        self.registered.send_replace(true);
        // Traffic from the time without a leader would distort the current rates.
        self.traffic.take();

        let mut assembler = Assembler::default();
        let mut report = interval(REPORT_INTERVAL);
        report.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut heard = Instant::now();
        loop {
            let response = tokio::select! {
                biased;
                _ = report.tick() => self.report(),
                // A deploy that finishes quickly must already find its port's problem.
                Ok(()) = self.problems.changed() => self.report(),
                () = self.usage.urgent() => {
                    let Some(used) = self.usage.take() else { continue };
                    used
                }
                message = link.receive_compressed() => {
                    heard = Instant::now();
                    match message.map_err(|it| with_causes(&it))? {
                        ToGateway::Update { revision, update, more } => {
                            let Some(received) = assembler.push(update, more) else { continue };
                            self.apply(cluster, received, server).await?;
                            FromGateway::Applied { revision }
                        }
                        ToGateway::Rejected { reason } => return Err(reason),
                        ToGateway::AwaitingApproval => {
                            tracing::warn!(
                                "this edge receives no certificates until an admin runs `ekiden route approve-edge NODE`"
                            );
                            continue;
                        }
                        ToGateway::Heartbeat | ToGateway::Welcome { .. } => continue,
                    }
                }
                () = sleep_until(heard + SILENCE_MAX) => return Err("the leader's heartbeats stopped".to_owned()),
            };
            // The leader takes a report to mean that it knows of all use until then.
            let used = if matches!(response, FromGateway::Report { .. }) { self.usage.take() } else { None };
            for message in used.iter().chain([&response]) {
                let sent = timeout(SILENCE_MAX, link.send(message)).await.map_err(|_| "the server timed out")?;
                sent.map_err(|it| with_causes(&it))?;
            }
        }
    }

    fn report(&mut self) -> FromGateway {
        let Problems { messages, closed_ports } = self.problems.borrow_and_update().clone();
        let logouts = self.proxy.unpublished_logouts();
        let outcomes = self.outcomes.borrow().clone().map(GatewayOutcomes::limited);
        FromGateway::Report { traffic: self.traffic.take(), problems: messages, closed_ports, logouts, outcomes }
    }

    /// Introduces the gateway, and returns the leader's response.
    async fn greet(&self, link: &mut Link<Stream>) -> Result<ToGateway, link::Error> {
        link.send(&Greeting::<()>::Stream { ticket: GATEWAY_TICKET, relay: true, passed_on: None }).await?;
        link.send(&FromGateway::Hello { cluster: self.cluster, info: self.info.clone(), protocol: GATEWAY_PROTOCOL })
            .await?;
        loop {
            match link.receive().await? {
                ToGateway::Heartbeat => {}
                response => return Ok(response),
            }
        }
    }

    async fn apply(&mut self, cluster: ClusterId, received: Received, server: &str) -> Result<(), String> {
        let (applied, done) = oneshot::channel();
        let _ = self.updates.send(Update { cluster, received, applied }).await;
        done.await.map_err(|_| "the gateway is stopping")?;
        self.cluster = Some(cluster);
        self.usage.set_leader(true);
        if self.connected.get() == 0 {
            self.connected.set(1);
            tracing::info!(server, %cluster, "the gateway is connected to the leader");
        }
        Ok(())
    }
}

/// Returns the leader's cluster, if it may replace the table from `own`.
fn accept_welcome(response: ToGateway, own: Option<ClusterId>) -> Result<ClusterId, String> {
    match (response, own) {
        (ToGateway::Welcome { cluster }, Some(own)) if cluster != own => Err(format!(
            "the server belongs to cluster {cluster}, but the gateway's routes came from {own}; to join the other \
             cluster, stop the gateway and delete the file `{}` in its data directory",
            saved::FILE
        )),
        (ToGateway::Welcome { cluster }, _) => Ok(cluster),
        (ToGateway::Rejected { reason }, _) => Err(reason),
        (ToGateway::Update { .. } | ToGateway::Heartbeat | ToGateway::AwaitingApproval, _) => {
            Err("the server sent no welcome".to_owned())
        }
    }
}
