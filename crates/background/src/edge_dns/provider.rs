//! Applies the changes to one name through any provider.

use super::cloudflare::{self, Cloudflare};
use super::failure::Failure;
use acme::{Hook, Rfc2136};
use cluster::edge_dns::{RecordChanges, Targets};
use cluster::{EdgeDnsProvider, Plaintext};
use std::net::IpAddr;

pub(super) enum Provider {
    Rfc2136(Rfc2136),
    Cloudflare(Box<Cloudflare>),
    Hook(Hook),
}

impl Provider {
    pub(super) fn new(
        setting: &EdgeDnsProvider,
        secret: Option<&Plaintext>,
        hook: Option<&Hook>,
    ) -> Result<Self, Failure> {
        let secret =
            || secret.and_then(|secret| std::str::from_utf8(secret.expose()).ok()).ok_or(Failure::Undecryptable);
        match setting {
            EdgeDnsProvider::Rfc2136 { key, .. } => {
                let client = Rfc2136::new(key.server.clone(), &key.name, &key.algorithm, secret()?);
                client.map(Self::Rfc2136).map_err(|(field, reason)| {
                    let part = match field {
                        "tsig_algorithm" => "algorithm",
                        "tsig_key" => "name",
                        _ => "secret",
                    };
                    Failure::InvalidKey { part, reason }
                })
            }
            EdgeDnsProvider::Cloudflare { .. } => {
                let client = Cloudflare::new(cloudflare::API, secret()?, http_client::Proxies::from_env())?;
                Ok(Self::Cloudflare(Box::new(client)))
            }
            EdgeDnsProvider::Hook => hook.cloned().map(Self::Hook).ok_or(Failure::NoHook),
        }
    }

    /// Checks as much as it can without changing a record.
    pub(super) async fn test(&self, name: &str) -> Result<(), Failure> {
        match self {
            Self::Rfc2136(server) => {
                server.addresses(name).await.map_err(Failure::Update)?;
                server.check_key(name).await.map_err(Failure::Update)
            }
            Self::Cloudflare(api) => api.records(name).await.map(drop),
            Self::Hook(_) => Ok(()),
        }
    }

    /// Gives a name the addresses that are up, and then removes those that are down.
    pub(super) async fn update(&self, name: &str, targets: &Targets) -> Result<(), Failure> {
        let changes = match self {
            Self::Rfc2136(server) => {
                let changes = needed_changes(server, name, targets).await?;
                for (add, address) in steps(&changes) {
                    server.change_address(add, name, address).await.map_err(Failure::Update)?;
                }
                // A server ignores some updates without an error.
                if !changes.is_empty() && !needed_changes(server, name, targets).await?.is_empty() {
                    return Err(Failure::NotApplied { name: name.to_owned() });
                }
                changes
            }
            Self::Cloudflare(api) => {
                let records = api.records(name).await?;
                let changes = targets.changes(Some(&records.addresses()));
                for (add, address) in steps(&changes) {
                    api.change_address(add, &records, address).await?;
                }
                changes
            }
            Self::Hook(hook) => {
                let changes = targets.changes(None);
                for (add, address) in steps(&changes) {
                    hook.change_address(add, name, address).await.map_err(Failure::Update)?;
                }
                changes
            }
        };
        if !changes.is_empty() {
            tracing::info!(name, present = ?changes.add, removed = ?changes.remove, "updated the edges' DNS records");
        }
        Ok(())
    }
}

async fn needed_changes(server: &Rfc2136, name: &str, targets: &Targets) -> Result<RecordChanges, Failure> {
    let current = server.addresses(name).await.map_err(Failure::Update)?;
    Ok(targets.changes(Some(&current)))
}

/// Returns each address with whether to add it. Additions come first, so a failure never leaves a name without any.
fn steps(changes: &RecordChanges) -> Vec<(bool, IpAddr)> {
    let additions = changes.add.iter().map(|address| (true, *address));
    additions.chain(changes.remove.iter().map(|address| (false, *address))).collect()
}
