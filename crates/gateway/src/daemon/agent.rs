//! The Unix socket on which the node's agent connects.

use link::Link;
use link::causes::with_causes;
use model::gateway::{AgentToGateway, GatewayToAgent};
use prometheus::IntGauge;
use std::time::Duration;
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::mpsc;

/// The pause after a failed `accept`, which usually means that the process is out of file descriptors.
const ACCEPT_RETRY: Duration = Duration::from_millis(100);

/// A message from the agent, and the way to respond to it.
pub(super) type Message = (AgentToGateway, mpsc::UnboundedSender<GatewayToAgent>);

/// Forwards the agent's messages until dropped. Serves one connection at a time, so that two agents cannot overwrite
/// each other's instances.
pub(super) async fn serve(listener: UnixListener, messages: mpsc::Sender<Message>, connected: IntGauge) {
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_RETRY).await;
            continue;
        };
        connected.set(1);
        let Err(error) = forward(stream, &messages).await else { return };
        connected.set(0);
        tracing::info!(reason = with_causes(&error), "the agent disconnected; the gateway keeps its instances");
    }
}

async fn forward(stream: UnixStream, messages: &mpsc::Sender<Message>) -> Result<(), link::Error> {
    let mut link = Link::new(stream);
    let (respond, mut responses) = mpsc::unbounded_channel();
    loop {
        tokio::select! {
            message = link.receive() => {
                if messages.send((message?, respond.clone())).await.is_err() {
                    return Ok(());
                }
            }
            Some(response) = responses.recv() => link.send(&response).await?,
        }
    }
}
