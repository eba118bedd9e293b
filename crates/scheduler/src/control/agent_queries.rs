//! Sends a query to an agent and streams its response.

use super::Control;
use cluster::NodeId;
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use model::protocol::{
    AgentQuery, DataResponse, ImageResponse, LogResponse, OrphanResponse, StatsResponse, UsageHistoryResponse,
};
use serde::de::DeserializeOwned;
use std::time::Duration;

/// The connection is closed if an agent sends nothing for this long after a query.
pub(super) const AGENT_RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);

impl Control {
    /// Sends a query to a node's agent and streams the response.
    pub(super) fn query_agent<A: AgentResponse>(&self, node: &NodeId, query: AgentQuery) -> BoxStream<'static, A> {
        let (hub, node) = (self.hub().clone(), node.clone());
        let responses = async move {
            let link = match hub.query(&node, &query).await {
                Ok(link) => link,
                Err(reason) => return stream::iter([A::failed(reason)]).boxed(),
            };
            let responses = stream::unfold(Some(link), |link| async move {
                let mut link = link?;
                let reason = match tokio::time::timeout(AGENT_RESPONSE_TIMEOUT, link.receive::<A>()).await {
                    Ok(Ok(response)) => return (!response.is_end()).then_some((response, Some(link))),
                    Ok(Err(link::Error::Closed)) => return Some((A::cut()?, None)),
                    Ok(Err(error)) => error.to_string(),
                    Err(_) => format!("no response for {} s", AGENT_RESPONSE_TIMEOUT.as_secs()),
                };
                Some((A::failed(reason), None))
            });
            responses.boxed()
        };
        stream::once(responses).flatten().boxed()
    }
}

/// One item of an agent's streamed response.
pub(super) trait AgentResponse: DeserializeOwned + Send + 'static {
    /// Returns whether this item ends the stream.
    fn is_end(&self) -> bool;

    /// Creates an error item.
    fn failed(reason: String) -> Self;

    /// Returns the item to emit, if any, when the agent disconnects before the end.
    fn cut() -> Option<Self>;
}

impl AgentResponse for LogResponse {
    fn is_end(&self) -> bool {
        matches!(self, Self::End)
    }

    fn failed(reason: String) -> Self {
        Self::Failed { reason }
    }

    /// A client that follows logs reconnects and resumes.
    fn cut() -> Option<Self> {
        None
    }
}

impl AgentResponse for ImageResponse {
    fn is_end(&self) -> bool {
        matches!(self, Self::End)
    }

    fn failed(reason: String) -> Self {
        Self::Failed { reason }
    }

    fn cut() -> Option<Self> {
        Some(Self::failed("its agent closed the connection: older agents cannot query registries".to_owned()))
    }
}

impl AgentResponse for OrphanResponse {
    fn is_end(&self) -> bool {
        matches!(self, Self::End)
    }

    fn failed(reason: String) -> Self {
        Self::Failed { reason }
    }

    fn cut() -> Option<Self> {
        Some(Self::failed("its agent closed the connection: older agents cannot describe orphans".to_owned()))
    }
}

impl AgentResponse for DataResponse {
    fn is_end(&self) -> bool {
        matches!(self, Self::End)
    }

    fn failed(reason: String) -> Self {
        Self::Failed { reason }
    }

    fn cut() -> Option<Self> {
        Some(Self::failed(
            "its agent closed the connection: older agents cannot verify snapshots, and the oldest cannot take them"
                .to_owned(),
        ))
    }
}

impl AgentResponse for UsageHistoryResponse {
    fn is_end(&self) -> bool {
        matches!(self, Self::End)
    }

    fn failed(reason: String) -> Self {
        Self::Failed { reason }
    }

    fn cut() -> Option<Self> {
        Some(Self::failed("its agent closed the connection early: older agents keep no usage history".to_owned()))
    }
}

impl AgentResponse for StatsResponse {
    fn is_end(&self) -> bool {
        matches!(self, Self::End)
    }

    fn failed(reason: String) -> Self {
        Self::Failed { reason }
    }

    fn cut() -> Option<Self> {
        let reason = "its agent closed the connection early: older agents do not collect stats";
        Some(Self::failed(reason.to_owned()))
    }
}
