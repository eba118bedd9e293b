//! Renews the agent's certificate before it expires, or promptly if the cluster's trusted CAs differ from the agent's.

use crate::known_servers::{self, ClusterInfo};
use crate::metrics::Metrics;
use identity::registry::{CertRequest, CertResponse};
use identity::{Identity, Role, SigningRequest};
use link::{Error, Greeting, Link};
use std::time::{Duration, SystemTime};
use tokio::sync::watch;
use tokio::time::{interval, timeout};

/// The check interval. It counts from each agent's start, which spreads out renewals during a CA rotation.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// The timeout for one server.
const RENEW_TIMEOUT: Duration = Duration::from_secs(10);

/// Why the certificate was not renewed.
#[derive(Debug, thiserror::Error)]
enum RenewalError {
    #[error(
        "it is expired or not yet valid, so servers reject this agent; containers keep running. Run `ekiden server \
         join-token agent --node-id {node:016x}` on a server, run the printed command here, and restart the agent"
    )]
    NotValid { node: u64 },
    #[error("no servers are known")]
    NoServers,
    #[error("{server}: {cause}")]
    Server { server: String, cause: RequestError },
}

/// Why one server did not renew it.
#[derive(Debug, thiserror::Error)]
enum RequestError {
    #[error("timed out")]
    TimedOut,
    #[error("{reason}")]
    Rejected { reason: String },
    #[error(transparent)]
    Connection(#[from] Error),
    #[error(transparent)]
    Credentials(#[from] identity::Error),
}

/// Checks the certificate periodically. Any server can renew it. `named` has the configured servers.
pub(crate) async fn renew_forever(
    identity: Identity,
    named: Vec<String>,
    known: watch::Receiver<ClusterInfo>,
    metrics: Metrics,
) {
    let mut look = interval(CHECK_INTERVAL);
    let mut last_reason = String::new();
    loop {
        metrics.certificate(identity.validity().to, identity.trusted_cas().len());
        look.tick().await;
        let ClusterInfo { servers, ca_fingerprints } = known.borrow().clone();
        let reason = match renew_if_due(&identity, &known_servers::candidates(&servers, &named), &ca_fingerprints).await
        {
            Ok(()) => String::new(),
            Err(error) => error.to_string(),
        };
        if !reason.is_empty() && reason != last_reason {
            tracing::error!(reason, valid = %identity.validity(), "cannot renew the certificate");
        }
        last_reason = reason;
    }
}

/// Renews the certificate if half its lifetime has passed or `authorities` differ from the trusted CAs.
async fn renew_if_due(identity: &Identity, servers: &[String], authorities: &[String]) -> Result<(), RenewalError> {
    let (now, valid) = (SystemTime::now(), identity.validity());
    let is_behind = !authorities.is_empty() && identity.trusted_cas() != authorities;
    if !valid.is_half_over(now) && !is_behind {
        return Ok(());
    }
    if !valid.contains(now) {
        let (Role::Agent(number) | Role::Member(number)) = identity.subject().role;
        return Err(RenewalError::NotValid { node: number });
    }
    let mut why = RenewalError::NoServers;
    for server in servers {
        match timeout(RENEW_TIMEOUT, renew(identity, server)).await.unwrap_or(Err(RequestError::TimedOut)) {
            Ok(()) => {
                tracing::info!(server, valid = %identity.validity(), "renewed the certificate");
                return Ok(());
            }
            Err(cause) => why = RenewalError::Server { server: server.clone(), cause },
        }
    }
    Err(why)
}

async fn renew(identity: &Identity, server: &str) -> Result<(), RequestError> {
    let request = SigningRequest::new()?;
    let asked = async {
        let mut link = Link::new(identity.connect(server, None).await?);
        link.send(&Greeting::<(), _>::Certify(CertRequest::renewal(&request))).await?;
        link.receive::<CertResponse>().await
    };
    let response: Result<CertResponse, Error> = asked.await;
    let grant = response?.map_err(|reason| RequestError::Rejected { reason })?;
    let credentials = request.to_credentials(&grant.certificate, &grant.authorities)?;
    identity.renew(credentials).map_err(RequestError::Credentials)
}

#[cfg(test)]
mod tests {
    use super::*;
    use identity::registry::handle_request;
    use identity::{Ca, LIFETIME, Subject};

    #[tokio::test]
    async fn renews_certificate_at_half_of_its_lifetime() {
        let now = SystemTime::now();
        let (server, own) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let authority = Ca::generate("test", now).unwrap();
        let credentials = |role, now| {
            authority.issue_credentials(&Subject { cluster: "test".to_owned(), role, since: 0 }, now).unwrap()
        };
        authority.store(server.path()).unwrap();
        credentials(Role::Member(1), now).store(server.path()).unwrap();
        credentials(Role::Agent(7), now - LIFETIME * 2 / 3).store(own.path()).unwrap();
        let load = |dir: &tempfile::TempDir| Identity::load(dir.path()).unwrap().unwrap();
        let (member, agent) = (load(&server), load(&own));
        assert!(agent.validity().contains(now) && agent.validity().is_half_over(now));

        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        // The first server is unreachable.
        let servers = vec!["127.0.0.1:1".to_owned(), listener.local_addr().unwrap().to_string()];
        let (_known, known) = watch::channel(ClusterInfo::default());
        let metrics = Metrics::new(&prometheus::Registry::new()).unwrap();
        let keeping = tokio::spawn(renew_forever(agent.clone(), servers, known, metrics));
        let stream = member.accept(listener.accept().await.unwrap().0).await.unwrap();
        let shown = stream.subject();
        let mut link = Link::new(stream);
        let Greeting::<(), _>::Certify(application) = link.receive().await.unwrap() else {
            panic!("expected a certificate request")
        };
        link.send(&handle_request(&member, shown.as_ref(), &application, now, |_| Err(String::new()))).await.unwrap();
        let renewed = async {
            while agent.validity().is_half_over(now) {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        timeout(Duration::from_secs(20), renewed).await.expect("the certificate is renewed");
        assert_eq!(load(&own).validity(), agent.validity(), "the new certificate is saved");
        keeping.abort();
    }
}
