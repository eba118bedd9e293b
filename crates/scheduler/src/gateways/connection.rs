//! Serves one gateway's connection to the leader.
//!
//! Each connection remembers the table that it last sent, and sends the difference to the newest one. A slow gateway
//! therefore skips intermediate tables, and nothing queues up for it.

use super::parts;
use super::publisher::{Publisher, Subscription, lock};
use crate::state_machine::payload;
use cluster::state::format_version::GATEWAYS;
use cluster::{ClusterId, Command, Principal, Rejected};
use identity::Stream;
use link::{Error, Link, Receiver, Sender};
use model::gateway::{AppProtocol, FromGateway, GatewayInfo, Route, Service, Table, Tls, ToGateway};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Mutex;
use std::time::Duration;
use tokio::time::{MissedTickBehavior, timeout};

const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(2);

/// The connection is closed if the gateway sends or accepts nothing for this long.
const TIMEOUT: Duration = Duration::from_secs(15);

/// How long the servers of a new cluster have to enable the format version with gateways.
const FORMAT_TIMEOUT: Duration = Duration::from_secs(3);

/// Serves the gateway of the node with this agent ID, until it disconnects or this server's term as leader ends.
pub(crate) async fn serve(publisher: &Publisher, agent: u64, link: Link<Stream>) {
    let term = publisher.replica().status().term;
    tokio::select! {
        biased;
        () = publisher.replica().deposed(term) => {}
        Err(error) = run(publisher, term, agent, link) => {
            tracing::debug!(agent = format!("{agent:016x}"), %error, "gateway disconnected");
        }
    }
}

async fn run(publisher: &Publisher, term: u64, agent: u64, link: Link<Stream>) -> Result<Infallible, Error> {
    let (mut sender, mut receiver) = link.split();
    let FromGateway::Hello { cluster, info, protocol } = receive(&mut receiver).await? else {
        return Err(Error::Closed);
    };
    if let Some(reason) = rejection(publisher, cluster).await? {
        tracing::warn!(agent = format!("{agent:016x}"), reason, "gateway rejected");
        send(&mut sender, &ToGateway::Rejected { reason }).await?;
        return Err(Error::Closed);
    }
    let is_public = info.is_edge();
    register(publisher, agent, info).await?;
    let is_edge = is_public && publisher.replica().local().is_approved_edge(agent);
    let subscription = publisher.subscribe(term, agent, is_edge).ok_or(Error::Closed)?;
    let cluster = publisher.replica().local().cluster();
    send(&mut sender, &ToGateway::Welcome { cluster }).await?;
    tracing::info!(agent = format!("{agent:016x}"), edge = is_edge, "gateway connected");
    if is_public && !is_edge {
        send(&mut sender, &ToGateway::AwaitingApproval).await?;
    }
    let connection =
        Connection { publisher, agent, protocol, is_public, is_edge, subscription, unconfirmed: Mutex::default() };
    tokio::select! {
        ended = connection.send_updates(&mut sender) => ended,
        ended = connection.receive_reports(&mut receiver) => ended,
    }
}

/// Confirms that this server has every acknowledged change, and returns why the gateway cannot be served, if so.
async fn rejection(publisher: &Publisher, saved: Option<ClusterId>) -> Result<Option<String>, Error> {
    let mut states = publisher.replica().watch();
    drop(timeout(FORMAT_TIMEOUT, states.wait_for(|it| it.view.supports(GATEWAYS))).await);
    let state = publisher.replica().read().await.map_err(|_| Error::Closed)?;
    if !state.supports(GATEWAYS) {
        return Ok(Some(Rejected::FormatNotEnabled.to_string()));
    }
    Ok(saved.filter(|it| *it != state.cluster()).map(|saved| {
        format!(
            "the gateway's saved table belongs to cluster {saved}, but this is cluster {}: to move the gateway here, \
             give it an empty data directory",
            state.cluster()
        )
    }))
}

async fn register(publisher: &Publisher, agent: u64, info: GatewayInfo) -> Result<(), Error> {
    if publisher.replica().local().gateway(agent) == Some(&info) {
        return Ok(());
    }
    let command = payload(&Principal::Leader, &Command::RegisterGateway { agent, info });
    match publisher.replica().submit(command).await.map(|it| it.reply) {
        // The read returns once the registration is visible.
        Ok(Ok(_) | Err(Rejected::NoChange)) => publisher.replica().read().await.map(drop).map_err(|_| Error::Closed),
        _ => Err(Error::Closed),
    }
}

struct Connection<'a> {
    publisher: &'a Publisher,
    agent: u64,
    /// What the gateway has announced that it understands.
    protocol: u32,
    /// The gateway accepts public traffic.
    is_public: bool,
    /// It is also approved, and so receives private keys.
    is_edge: bool,
    subscription: Subscription,
    /// The challenge generations that the gateway has yet to confirm, by the revision that carried them.
    unconfirmed: Mutex<BTreeMap<u64, u64>>,
}

impl Connection<'_> {
    async fn send_updates(&self, sender: &mut Sender<Stream>) -> Result<Infallible, Error> {
        let feed = &self.subscription.feed;
        let (mut tables, mut keys) = (feed.tables.clone(), self.publisher.keys());
        let mut heartbeats =
            tokio::time::interval_at(tokio::time::Instant::now() + HEARTBEAT_INTERVAL, HEARTBEAT_INTERVAL);
        heartbeats.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut sent, mut sent_generation, mut revision) = (Table::default(), 0, 0);
        loop {
            // The gateway reconnects, and then gets a whole table with or without the keys.
            if self.is_public && self.is_edge != self.publisher.replica().local().is_approved_edge(self.agent) {
                return Err(Error::Closed);
            }
            let (mut newest, mut generation) = (tables.borrow_and_update().clone(), 0);
            if self.is_edge {
                let keys = keys.borrow_and_update().clone();
                let (certificates, challenges, secrets) = (keys.certificates, keys.challenges, keys.secrets);
                newest = newest.filter(|_| keys.term == Some(feed.term)).map(|it| Table {
                    certificates,
                    challenges,
                    secrets,
                    ..it
                });
                if let (Some(table), Some(login)) = (&mut newest, keys.login) {
                    table.secrets.insert(model::gateway::login::SERVICE_KEY.to_owned(), login);
                }
                if let (Some(table), Some(logouts)) = (&mut newest, keys.logouts) {
                    table.secrets.insert(model::gateway::LOGOUTS_KEY.to_owned(), logouts);
                }
                generation = keys.generation;
            }
            if let Some(newest) = newest {
                if revision == 0 {
                    let encoded = feed.encoded_table().await?;
                    for frame in encoded.frames(self.protocol) {
                        timeout(TIMEOUT, sender.send_encoded(frame.clone())).await.unwrap_or(Err(Error::Closed))?;
                    }
                    sent = encoded.table.clone();
                }
                let update = sent.diff(&newest);
                if revision == 0 || generation != sent_generation || !update.is_empty() {
                    revision += 1;
                    if generation != sent_generation {
                        lock(&self.unconfirmed).insert(revision, generation);
                    }
                    let mut parts = parts::split(update).into_iter();
                    while let Some(update) = parts.next() {
                        send(sender, &ToGateway::Update { revision, update, more: parts.len() > 0 }).await?;
                    }
                }
                (sent, sent_generation) = (newest, generation);
            }
            tokio::select! {
                changed = tables.changed() => changed.map_err(|_| Error::Closed)?,
                changed = keys.changed(), if self.is_edge => changed.map_err(|_| Error::Closed)?,
                _ = heartbeats.tick() => {
                    // A gateway that was removed but still runs reconnects, and so registers again.
                    self.publisher.replica().local().gateway(self.agent).ok_or(Error::Closed)?;
                    send(sender, &ToGateway::Heartbeat).await?;
                }
            }
        }
    }

    /// Returns the problem of an edge that predates route options, while a route has some.
    fn outdated_problem(&self) -> Option<String> {
        let table =
            (self.is_public && self.protocol == 0).then(|| self.subscription.feed.tables.borrow().clone())??;
        let needs_upgrade = |service: &Service, route: &Route| {
            route.options().is_some()
                || matches!(route, Route::Http(it) if it.tls == Tls::Passthrough
                    || service.ports.get(it.port).is_some_and(|port| port.protocol == AppProtocol::Https))
        };
        let mut services = table.services.values();
        let route = services.find_map(|service| service.routes.iter().find(|route| needs_upgrade(service, route)))?;
        Some(format!(
            "it is too old for the options of routes such as {}: upgrade it; until then, it fails the requests of \
             protected and redirected routes, and ignores other options",
            route.name()
        ))
    }

    async fn receive_reports(&self, receiver: &mut Receiver<Stream>) -> Result<Infallible, Error> {
        let (usage, replica) = (self.publisher.usage(), self.publisher.replica());
        // A gateway reports the use of apps only once it has this leader's table.
        let mut has_table = false;
        loop {
            match receive(receiver).await? {
                FromGateway::Used(used) => usage.record(replica, used).await,
                FromGateway::Hello { .. } => return Err(Error::Closed),
                FromGateway::Report { traffic, mut problems, closed_ports, logouts, outcomes } => {
                    if let Some(outcomes) = outcomes {
                        self.publisher.outcomes().record(self.agent, outcomes.limited());
                    }
                    if self.is_edge && !logouts.is_empty() {
                        self.publisher.add_logouts(&logouts);
                    }
                    problems.extend(self.outdated_problem());
                    let counted = (self.protocol == 0).then(|| super::usage::of_counters(&replica.local(), &traffic));
                    self.subscription.report(traffic, &problems, closed_ports);
                    if let Some(used) = counted {
                        usage.record(replica, used).await;
                    }
                    if has_table {
                        usage.set_reported(self.agent);
                    }
                }
                FromGateway::Applied { revision } => {
                    has_table = true;
                    let mut unconfirmed = lock(&self.unconfirmed);
                    if let Some((_, generation)) = unconfirmed.range(..=revision).next_back() {
                        self.subscription.set_applied(*generation);
                    }
                    unconfirmed.retain(|it, _| *it > revision);
                }
            }
        }
    }
}

async fn send(sender: &mut Sender<Stream>, message: &ToGateway) -> Result<(), Error> {
    timeout(TIMEOUT, sender.send(message)).await.unwrap_or(Err(Error::Closed))
}

async fn receive(receiver: &mut Receiver<Stream>) -> Result<FromGateway, Error> {
    timeout(TIMEOUT, receiver.receive()).await.unwrap_or(Err(Error::Closed))
}
