//! Relays a volume from one agent to another. Agents accept no connections, so this needs no further port.

use super::Control;
use super::agent_queries::AGENT_RESPONSE_TIMEOUT;
use cluster::NodeId;
use control::{CopyError, VolumeCopy};
use identity::Stream;
use link::{Receiver, Sender};
use model::protocol::{AgentQuery, CopyMessage, CopyProgress, CopyQuery, CopySide, PullRequest};
use tokio::time::timeout;

impl Control {
    pub(super) async fn relay_volume(
        &self,
        copy: &VolumeCopy,
        on_progress: &(dyn Fn(CopyProgress) + Sync),
    ) -> Result<CopyProgress, CopyError> {
        let VolumeCopy { from, to, source, target, generation, is_final, .. } = copy;
        let connect = async |node, volume, side| {
            let query = CopyQuery { volume, generation: *generation, is_final: *is_final, side };
            let link = self.hub().query(node, &AgentQuery::Copy(Box::new(query))).await;
            link.map(link::Link::split).map_err(CopyError::Interrupted)
        };
        let receive = CopySide::Receive { images: self.images_for(copy) };
        let (to_sender, from_sender) = connect(from, *source, CopySide::Send).await?;
        let (to_receiver, from_receiver) = connect(to, *target, receive).await?;
        tokio::select! {
            // Only the receiver knows whether the copy is complete.
            result = relay(from, from_sender, to_receiver, &|_| ()) => Err(result.err().unwrap_or_else(|| lost(from))),
            result = relay(to, from_receiver, to_sender, on_progress) => result,
        }
    }

    /// Returns the images that the app needs on its new node. A forced pull is not repeated while the app is down.
    fn images_for(&self, copy: &VolumeCopy) -> Option<PullRequest> {
        let state = self.local();
        let mut request = state.pull_request(&copy.app).filter(|_| state.running_retained_move(&copy.app).is_none())?;
        request.login = self.hub().vault().registry_credentials(&state.app(&copy.app)?.target_version()?.spec, &state);
        for image in &mut request.images {
            image.force_pull &= !copy.is_final;
        }
        Some(request)
    }
}

/// Passes one agent's messages to the other, until it reports the result.
async fn relay(
    node: &NodeId,
    mut from: Receiver<Stream>,
    mut to: Sender<Stream>,
    on_progress: &(dyn Fn(CopyProgress) + Sync),
) -> Result<CopyProgress, CopyError> {
    loop {
        let Ok(Ok(frame)) = timeout(AGENT_RESPONSE_TIMEOUT, from.receive_encoded()).await else {
            return Err(lost(node));
        };
        match link::decode(&frame.bytes).map_err(|_| lost(node))? {
            CopyMessage::Done(progress) => return Ok(progress),
            CopyMessage::Failed(error) => return Err(CopyError::Failed(format!("node {node}: {error}"))),
            CopyMessage::Progress(progress) => on_progress(progress),
            _ => {}
        }
        // The other direction reports why that agent is gone.
        let _ = to.send_encoded(frame.bytes.clone()).await;
    }
}

fn lost(node: &NodeId) -> CopyError {
    CopyError::Interrupted(format!("the connection to the agent on {node} was lost"))
}
