//! How a statically listed server without a certificate enrolls with another one, or is elected to create the CA.

use super::request::{self, Progress, RETRY_INTERVAL};
use super::waiting;
use crate::bootstrap;
use crate::config::ServerConfig;
use futures::future::join_all;
use identity::SigningRequest;
use identity::enrollment::{Applicant, Ballot, Response};
use std::cell::Cell;
use std::time::Instant;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

/// How the wait for the other servers ended.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// Another server issued the certificate, which is now in the data directory.
    Enrolled,
    /// No server has a CA, and a majority voted for this one to create it.
    Elected,
}

/// Contacts the other servers, and responds to them on `rpc`, until one of the two outcomes occurs.
pub(super) async fn enroll(config: &ServerConfig, disk: u64, rpc: &TcpListener) -> anyhow::Result<Outcome> {
    let (ballot, done) = (Cell::new(Ballot::new(config.member.id)), CancellationToken::new());
    let election = async {
        let _guard = done.clone().drop_guard();
        // Both run in one task, so no vote is given away after this server has won.
        tokio::select! {
            outcome = campaign(config, disk, &ballot) => outcome,
            Err(error) = waiting::serve_rpc(&config.member, rpc, &ballot) => Err(error),
        }
    };
    Ok(tokio::try_join!(election, waiting::serve_api(config, done.clone()))?.0)
}

async fn campaign(config: &ServerConfig, disk: u64, ballot: &Cell<Ballot>) -> anyhow::Result<Outcome> {
    let scheduler::Config { cluster, id, members, data_dir, .. } = &config.member;
    let hint = format!(
        "To use a join token, stop this server, run this on a server of the cluster, then run its output here: \
         ekiden server join-token server --id {id}"
    );
    let (request, mut progress) = (SigningRequest::new()?, Progress::default());
    loop {
        let is_candidate = ballot.get().is_candidate(Instant::now());
        let applicant = Applicant::Server { cluster: cluster.clone(), id: *id, disk, is_candidate };
        let others = members.iter().filter(|(other, _)| *other != id);
        let replies = join_all(others.map(|(_, it)| request::send(&it.link, applicant.clone(), &request))).await;
        for reply in &replies {
            if let Ok(Response::Granted(grant)) = &reply.response {
                let credentials = request.to_credentials(&grant.certificate, &grant.authorities)?;
                bootstrap::store_keys(data_dir, grant)?;
                credentials.store(data_dir)?;
                tracing::info!(
                    server = reply.server,
                    ca = credentials.trusted_cas().last(),
                    "enrolled without a join token"
                );
                return Ok(Outcome::Enrolled);
            }
        }
        let responses: Vec<_> = replies.iter().map(|it| it.response.clone().ok()).collect();
        if ballot.get().has_won(&responses, Instant::now()) {
            return Ok(Outcome::Elected);
        }
        progress.report(&replies, "this server has no certificate and is waiting for the other servers", &hint)?;
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}
