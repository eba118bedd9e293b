//! One request for a certificate without a join token, and the report of requests that did not succeed.

use crate::config::Violations;
use identity::enrollment::{Applicant, Response, VOTE_LEASE};
use identity::registry::{CertRequest, Claim};
use identity::{JoinClient, SigningRequest};
use link::{Greeting, Link};
use std::fmt;
use std::time::Duration;
use tokio::time::timeout;

/// The pause between two rounds of requests.
pub(super) const RETRY_INTERVAL: Duration = Duration::from_millis(250);

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(8);

const _: () = assert!(CONNECT_TIMEOUT.as_secs() + RESPONSE_TIMEOUT.as_secs() < VOTE_LEASE.as_secs());

/// The result of a request to one server.
pub(super) struct Reply {
    pub(super) server: String,
    /// The error says why the server is unreachable.
    pub(super) response: Result<Response, String>,
}

/// Requests a certificate from the server at `host:port`.
pub(super) async fn send(server: &str, applicant: Applicant, request: &SigningRequest) -> Reply {
    let exchange = async {
        let guest = JoinClient::unverified().map_err(|it| it.to_string())?;
        let connected = timeout(CONNECT_TIMEOUT, guest.connect(server)).await.map_err(|_| "connection timed out")?;
        let mut link = Link::new(connected.map_err(|it| it.to_string())?);
        let application = CertRequest { claim: Claim::Tokenless(applicant), request: request.to_pem().to_owned() };
        let response = timeout(RESPONSE_TIMEOUT, async {
            link.send(&Greeting::<(), _>::Certify(application)).await?;
            link.receive::<Response>().await
        });
        // A server that completes the handshake may have a CA, so it does not count as unreachable.
        Ok::<_, String>(match response.await {
            Ok(Ok(response)) => response,
            Ok(Err(_)) => Response::Retry("connection closed; its version may require a join token".to_owned()),
            Err(_) => Response::Retry("request timed out".to_owned()),
        })
    };
    Reply { server: server.to_owned(), response: exchange.await }
}

impl fmt::Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reason = match &self.response {
            Ok(Response::Granted(_)) => "granted",
            Ok(Response::NoCa { .. }) => "waiting for the other servers",
            Ok(Response::Denied(reason) | Response::Retry(reason)) | Err(reason) => reason,
        };
        write!(f, "{}: {reason}", self.server)
    }
}

/// Logs why enrollment is waiting, each time the reason changes.
#[derive(Default)]
pub(super) struct Progress {
    last: Vec<String>,
}

impl Progress {
    /// Reports a round without a certificate. Fails if every server denied the request.
    pub(super) fn report(&mut self, replies: &[Reply], message: &str, hint: &str) -> Result<(), Violations> {
        let reasons: Vec<String> = replies.iter().map(Reply::to_string).collect();
        if replies.iter().all(|it| matches!(it.response, Ok(Response::Denied(_)))) {
            let problem = format!("it has no certificate, and enrollment was denied\n{}\n{hint}", reasons.join("\n"));
            return Err(Violations::one("data_dir", problem));
        }
        if reasons != self.last {
            tracing::warn!(servers = reasons.join("; "), hint, "{message}");
            self.last = reasons;
        }
        Ok(())
    }
}
