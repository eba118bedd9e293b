//! How a server or agent that starts without a certificate gets one, with no `init` or `join`.
//!
//! A lone server creates the CA. Statically listed servers elect one of them to create it, and the others enroll with
//! that one. An agent enrolls with any server that allows it.

mod request;
mod servers;
mod waiting;

use crate::bootstrap;
use crate::config::{ServerConfig, Violations};
use anyhow::Context;
use identity::enrollment::{Applicant, Response};
use identity::{Identity, Role, SigningRequest, Subject};
use request::{Progress, RETRY_INTERVAL};
use scheduler::log::Dir;
use std::path::Path;
use tokio::net::TcpListener;

/// Gets this server's first certificate. `rpc` is its cluster RPC port, on which it responds to other servers meanwhile.
pub(crate) async fn server(config: &ServerConfig, rpc: &TcpListener) -> anyhow::Result<Identity> {
    let scheduler::Config { cluster, id, members, data_dir, .. } = &config.member;
    let unusable = || format!("cannot use the data directory {}", data_dir.display());
    // The lock and the claim keep a certificate out of a directory that belongs to another process or server.
    let dir = Dir::open(data_dir).with_context(unusable)?;
    let listed: Vec<u64> = members.keys().copied().collect();
    let claim = dir.claim(cluster, *id, &listed).with_context(unusable)?;
    let is_alone = listed == [*id];
    if is_alone && claim.initial_members != listed {
        let problem = format!(
            "{} has no certificate, but belongs to a cluster with other servers\n\
             Restore its `identity` directory or its [[servers]] list, or replace this server",
            data_dir.display()
        );
        return Err(Violations::one("data_dir", problem).into());
    }
    let has_ca = identity::Ca::load(data_dir)?.is_some();
    if is_alone || has_ca || servers::enroll(config, claim.disk, rpc).await? == servers::Outcome::Elected {
        let subject = Subject { cluster: cluster.clone(), role: Role::Member(*id), since: 0 };
        let ca = bootstrap::bootstrap_credentials(data_dir, &subject).with_context(unusable)?;
        tracing::info!(cluster, ca = ca.fingerprint(), "this server had no certificate and has bootstrapped the CA");
    }
    let identity =
        bootstrap::load_server_identity(data_dir, cluster, *id).map_err(|it| Violations::one("data_dir", it))?;
    identity.with_context(unusable)
}

/// Gets this agent's first certificate, waiting for as long as no server can decide.
pub(crate) async fn agent(data_dir: &Path, servers: &[String]) -> anyhow::Result<Identity> {
    let node = agent::node_id_of(data_dir);
    let named = node.map(|it| format!(" --node-id {it:016x}")).unwrap_or_default();
    let hint = format!(
        "If this host was a node before, first check that the disk with its data directory is mounted. To use a join \
         token, run this on a server, then run its output here: ekiden server join-token agent{named}"
    );
    let (request, mut progress) = (SigningRequest::new()?, Progress::default());
    loop {
        // The operator may have run `ekiden agent join` in the meantime.
        if let Some(identity) = Identity::load(data_dir)? {
            return Ok(identity);
        }
        let mut replies = Vec::new();
        for server in servers {
            let reply = request::send(server, Applicant::Agent(node), &request).await;
            if let Ok(Response::Granted(grant)) = &reply.response {
                let credentials = request.to_credentials(&grant.certificate, &grant.authorities)?;
                tracing::info!(server, ca = credentials.trusted_cas().last(), "enrolled without a join token");
                return Ok(Identity::save(credentials, data_dir)?);
            }
            replies.push(reply);
        }
        progress.report(&replies, "waiting for a server to enroll this agent; containers keep running", &hint)?;
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}
