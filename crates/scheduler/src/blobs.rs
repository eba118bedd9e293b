//! Connects the leader to agents' stores of uploaded images, and relays blobs from one agent to another.

use async_trait::async_trait;
use cluster::NodeId;
use control::BlobStore;
use identity::Stream;
use link::{Link, Receiver, Sender};
use model::protocol::{BLOB_KEEPALIVE, BLOB_SILENCE_MAX, BlobRequest, BlobResponse};
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// The number of blobs that are relayed at a time, which bounds memory and leaves agents room for other queries.
pub(crate) const RELAYS_MAX: usize = 16;

/// How long an agent may take to accept a message. It may be waiting for its disk.
const SEND_TIMEOUT: Duration = Duration::from_mins(1);

/// A connection to an agent's store.
pub(crate) struct BlobLink {
    node: NodeId,
    sender: Sender<Stream>,
    receiver: Receiver<Stream>,
}

impl BlobLink {
    pub(crate) fn new(node: &NodeId, link: Link<Stream>) -> Self {
        let (sender, receiver) = link.split();
        Self { node: node.clone(), sender, receiver }
    }

    async fn receive(&mut self) -> Result<BlobResponse, String> {
        match timeout(BLOB_SILENCE_MAX, self.receiver.receive()).await {
            Ok(Ok(BlobResponse::Failed(reason))) => Err(format!("node {}: {reason}", self.node)),
            Ok(Ok(response)) => Ok(response),
            Ok(Err(_)) | Err(_) => Err(self.lost()),
        }
    }

    fn lost(&self) -> String {
        format!("the connection to the agent on {} was lost", self.node)
    }
}

#[async_trait]
impl BlobStore for BlobLink {
    async fn send(&mut self, request: &BlobRequest) -> Result<(), String> {
        let sent = timeout(SEND_TIMEOUT, self.sender.send(request)).await;
        if matches!(sent, Ok(Ok(()))) { Ok(()) } else { Err(self.lost()) }
    }

    async fn next_response(&mut self) -> Result<BlobResponse, String> {
        loop {
            let response = self.receive().await?;
            if response != BlobResponse::Working {
                return Ok(response);
            }
        }
    }
}

/// Passes a request to the agent that `connect` reaches, and its responses to `requester`, up to the final one.
pub(crate) async fn relay(
    request: &BlobRequest,
    connect: impl Future<Output = Result<BlobLink, String>>,
    requester: &mut Link<Stream>,
    permits: &Semaphore,
) -> Result<(), String> {
    let mut turn = std::pin::pin!(permits.acquire());
    let _permit = loop {
        match timeout(BLOB_KEEPALIVE, &mut turn).await {
            Ok(permit) => break permit,
            Err(_) => respond(requester, &BlobResponse::Working).await?,
        }
    };
    let mut holder = connect.await?;
    holder.send(request).await?;
    loop {
        let response = holder.receive().await?;
        respond(requester, &response).await?;
        if response == BlobResponse::Done {
            return Ok(());
        }
    }
}

pub(crate) async fn respond(requester: &mut Link<Stream>, response: &BlobResponse) -> Result<(), String> {
    let sent = timeout(SEND_TIMEOUT, requester.send(response)).await;
    sent.unwrap_or(Err(link::Error::TooSlow)).map_err(|error| error.to_string())
}
