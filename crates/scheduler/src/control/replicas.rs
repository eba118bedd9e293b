//! Sends a probe to the agent of a replica.

use super::Control;
use super::agent_queries::AGENT_RESPONSE_TIMEOUT;
use cluster::replication::{Outcome, Probe};
use model::protocol::{AgentQuery, ReplicaQuery, ReplicaReport};
use model::{AppId, Plaintext};
use tokio::time::timeout;

impl Control {
    pub(super) async fn ask_replica(&self, service: &AppId, probe: &Probe) -> Outcome {
        let query = AgentQuery::Replica(Box::new(ReplicaQuery {
            instance: probe.instance,
            command: probe.command.clone(),
            arguments: probe.arguments(),
            password: self.newest_password(service),
        }));
        let mut link = match self.hub().query(&probe.node, &query).await {
            Ok(link) => link,
            Err(reason) => return Outcome::Unreachable(reason),
        };
        match timeout(AGENT_RESPONSE_TIMEOUT, link.receive::<Result<String, String>>()).await {
            Ok(Ok(Ok(output))) => ReplicaReport::parse(&output).map(Box::new).map_or_else(
                || Outcome::Failed("the replica command's output is incomplete".to_owned()),
                Outcome::Report,
            ),
            Ok(Ok(Err(reason))) => Outcome::Failed(reason),
            Ok(Err(error)) => Outcome::Unreachable(format!("the connection to its agent failed: {error}")),
            Err(_) => {
                Outcome::Unreachable(format!("its agent did not respond within {} s", AGENT_RESPONSE_TIMEOUT.as_secs()))
            }
        }
    }

    /// A restored cluster may have an outdated password, which must not replace the one that the apps use.
    fn newest_password(&self, service: &AppId) -> Option<Plaintext> {
        let state = self.local();
        let path = state.app(service)?.current.spec.service_password()?;
        if state.is_restoring() || state.changed_secrets().any(|changed| changed == path) {
            return None;
        }
        let (_, newest) = state.secret(path)?.values.get_max()?;
        self.hub().vault().decrypt(path, &newest.sealed)
    }
}
