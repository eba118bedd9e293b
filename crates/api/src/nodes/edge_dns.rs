//! The edges' DNS records in the cluster settings. The credentials are encrypted on arrival and never returned.

use crate::context::Api;
use crate::transport::error::Error;
use cluster::{State, edge_dns};
use model::{DefaultsChange, EdgeDns, EdgeDnsChange, EdgeDnsProvider, NodeId, Plaintext};
use wire::parse::{EdgeDnsRequest, RequestedDnsProvider};
use wire::v3;

/// Returns the changes for a request.
pub(super) fn prepare(api: &Api, state: &State, requested: &EdgeDnsRequest) -> Result<Vec<EdgeDnsChange>, Error> {
    let seal = |value: &Plaintext| api.control.seal(&EdgeDns::secret_path(), value).map_err(Error::EncryptionFailed);
    let mut changes = Vec::new();
    if let Some(provider) = &requested.provider {
        changes.push(match provider {
            RequestedDnsProvider::Rfc2136 { key, secret } => {
                EdgeDnsChange::Use(EdgeDnsProvider::Rfc2136 { key: key.clone(), secret: seal(secret)? })
            }
            RequestedDnsProvider::Cloudflare { token } => {
                EdgeDnsChange::Use(EdgeDnsProvider::Cloudflare { token: seal(token)? })
            }
            RequestedDnsProvider::Hook => EdgeDnsChange::Use(EdgeDnsProvider::Hook),
            RequestedDnsProvider::Stop => EdgeDnsChange::Stop,
        });
    }
    changes.extend(requested.names.clone().map(EdgeDnsChange::Names));
    for (name, addresses) in &requested.addresses {
        let unknown = || Error::Argument(format!("the node '{name}' does not exist; run `ekiden node list`"));
        let agent = state.node(&NodeId::new(name)).ok_or_else(unknown)?.description.agent;
        changes.push(EdgeDnsChange::Addresses { agent, addresses: addresses.clone() });
    }
    Ok(changes)
}

/// Rejects a new provider that does not work.
pub(super) async fn test(
    api: &Api,
    state: &State,
    requested: &EdgeDnsRequest,
    change: &DefaultsChange,
) -> Result<(), Error> {
    let secret = match &requested.provider {
        Some(RequestedDnsProvider::Rfc2136 { secret, .. } | RequestedDnsProvider::Cloudflare { token: secret }) => {
            Some(secret)
        }
        Some(RequestedDnsProvider::Hook) => None,
        Some(RequestedDnsProvider::Stop) | None => return Ok(()),
    };
    let changed = state.node_defaults().changed(change.clone()).map_err(|error| Error::Argument(error.to_string()))?;
    let Some(provider) = &changed.edge_dns.provider else { return Ok(()) };
    let tested =
        Box::pin(api.config.tasks.edge_records.test(provider, secret, &edge_dns::names(state, &changed))).await;
    tested.map_err(|failure| Error::Argument(format!("nothing was changed, because the DNS provider fails: {failure}")))
}

pub(super) fn render(api: &Api, state: &State) -> Option<v3::EdgeDnsSettings> {
    let (provider, key) = match state.node_defaults().edge_dns.provider.as_ref()? {
        EdgeDnsProvider::Rfc2136 { key, .. } => ("rfc2136", Some(key)),
        EdgeDnsProvider::Cloudflare { .. } => ("cloudflare", None),
        EdgeDnsProvider::Hook => ("hook", None),
    };
    let addresses = edge_dns::edges(state)
        .map(|(node, addresses)| (node.id().to_string(), addresses.iter().map(ToString::to_string).collect()));
    Some(v3::EdgeDnsSettings {
        provider: provider.to_owned(),
        server: key.map(|key| key.server.clone()),
        tsig_key: key.map(|key| key.name.clone()),
        names: edge_dns::names(state, state.node_defaults()),
        addresses: addresses.collect(),
        error: api.config.tasks.edge_records.error(state),
    })
}
