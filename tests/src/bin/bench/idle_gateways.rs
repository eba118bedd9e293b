//! Simulated gateways without traffic. They follow the routing table and report on the same schedule as real ones.

use crate::agents::identity;
use crate::frames;
use crate::servers::BenchCluster;
use anyhow::{Context as _, Result, bail};
use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use identity::{Identity, Stream};
use link::{Greeting, Link, Receiver, Sender};
use model::gateway::{FromGateway, GATEWAY_PROTOCOL, GATEWAY_TICKET, GatewayInfo, Logouts, Table, ToGateway};
use model::outcomes::GatewayOutcomes;
use std::time::Duration;
use tokio::task::JoinSet;

const REPORT_INTERVAL: Duration = Duration::from_secs(2);

/// How long one gateway may take to receive its first table.
const CONNECT_TIMEOUT: Duration = Duration::from_mins(1);

/// Number of gateways that connect concurrently.
const CONCURRENCY: usize = 8;

const MESSAGEPACK_FALSE: u8 = 0xc2;

/// Connected gateways. Dropping this disconnects them.
pub(crate) struct Gateways {
    tasks: JoinSet<Result<()>>,
    /// What the last gateway received, up to the end of its first table.
    last_frames: Vec<Bytes>,
}

/// Issues the identities of the first `n_nodes` agents, which their gateways share.
pub(crate) fn identities(members: &BenchCluster, n_nodes: usize) -> Result<Vec<Identity>> {
    (0..n_nodes).map(|n| identity(&members.ca, n)).collect()
}

impl Gateways {
    /// Connects a gateway for each identity to the leader, and waits until each has its first table.
    pub(crate) async fn start(members: &BenchCluster, identities: &[Identity]) -> Result<Self> {
        let leader = members.rpc.to_string();
        let attempts = stream::iter(identities).map(|it| tokio::time::timeout(CONNECT_TIMEOUT, connect(&leader, it)));
        let mut attempts = attempts.buffer_unordered(CONCURRENCY);
        let mut gateways = Self { tasks: JoinSet::new(), last_frames: Vec::new() };
        while let Some(attempt) = attempts.try_next().await.context("a simulated gateway received no table")? {
            let (sender, receiver, frames) = attempt?;
            gateways.tasks.spawn(serve(sender, receiver));
            gateways.last_frames = frames;
        }
        Ok(gateways)
    }

    /// Decodes the first table of the last gateway that connected. Also returns the number of bytes that it received.
    pub(crate) fn last_table(&self) -> Result<(Table, usize)> {
        let mut table = Table::default();
        for frame in &self.last_frames {
            if let ToGateway::Update { update, .. } = link::decode(&link::decompress(frame.clone())?)? {
                table.apply(&update);
            }
        }
        Ok((table, self.last_frames.iter().map(Bytes::len).sum()))
    }

    /// Fails if a gateway has lost its connection.
    pub(crate) fn check(&mut self) -> Result<()> {
        self.tasks.try_join_next().transpose()?.unwrap_or(Ok(())).context("a simulated gateway")
    }
}

async fn connect(leader: &str, identity: &Identity) -> Result<(Sender<Stream>, Receiver<Stream>, Vec<Bytes>)> {
    let mut link = Link::new(identity.connect(leader, None).await?);
    link.send(&Greeting::<()>::Stream { ticket: GATEWAY_TICKET, relay: true, passed_on: None }).await?;
    let info = GatewayInfo { peer_port: 4801, ..GatewayInfo::default() };
    link.send(&FromGateway::Hello { cluster: None, info, protocol: GATEWAY_PROTOCOL }).await?;
    let ((sender, mut receiver), mut received) = (link.split(), Vec::new());
    loop {
        let frame = receiver.receive_encoded().await?.bytes;
        if frames::fields(&frame, "Rejected").is_some() {
            bail!("{:?}", link::decode::<ToGateway>(&frame)?);
        }
        let is_complete = completed_revision(&frame).is_some();
        received.push(frame);
        if is_complete {
            return Ok((sender, receiver, received));
        }
    }
}

async fn serve(mut sender: Sender<Stream>, mut receiver: Receiver<Stream>) -> Result<()> {
    let mut reports = tokio::time::interval(REPORT_INTERVAL);
    loop {
        let response = tokio::select! {
            frame = receiver.receive_encoded() => match completed_revision(&frame?.bytes) {
                Some(revision) => FromGateway::Applied { revision },
                None => continue,
            },
            _ = reports.tick() => {
                let outcomes = Some(GatewayOutcomes::default());
                FromGateway::Report { traffic: Vec::new(), problems: Vec::new(), closed_ports: Vec::new(), logouts: Logouts::default(), outcomes }
            }
        };
        sender.send(&response).await?;
    }
}

/// Returns an update's revision if this is its last part, which is never compressed. `more` is the last field.
fn completed_revision(frame: &[u8]) -> Option<u64> {
    frames::first_number(frame, "Update", "revision").filter(|_| frame.last() == Some(&MESSAGEPACK_FALSE))
}
