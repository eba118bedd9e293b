//! Issues certificates to joining servers and agents, and renews those that are about to expire.

mod tokenless;

pub use tokenless::Enrollment;

use crate::control::Control;
use identity::enrollment::{self, Applicant, Response};
use identity::registry::{self, CertRequest, Claim};
use identity::{Identity, JoinRole, Role, Stream, Subject};
use link::Link;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime};
use tokenless::Rules;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// Limit on waiting requests, which may be unauthenticated. Further connections are closed.
const WAITING_MAX: usize = 256;

/// Concurrency limit. Each request may occupy one of the few blocking threads with disk I/O.
const MAX_CONCURRENT_REQUESTS: usize = 2;

/// Timeout for sending the response.
const SEND_TIMEOUT: Duration = Duration::from_secs(10);

/// How long an applicant without a join token waits for the cluster to confirm that it has a leader.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(2);

/// Handles certificate requests. Clones share state.
#[derive(Clone)]
pub struct CertIssuer {
    identity: Identity,
    control: Control,
    rules: Arc<Rules>,
    waiting: Arc<Semaphore>,
    permits: Arc<Semaphore>,
    last_denial: Arc<Mutex<String>>,
}

impl CertIssuer {
    /// Creates a server's certificate issuer. `listed` has the IDs of the other servers in its static list.
    pub fn new(identity: Identity, control: Control, enrollment: Enrollment, listed: BTreeSet<u64>) -> Self {
        let rules = Arc::new(Rules { enrollment, cluster: identity.subject().cluster.clone(), listed });
        let [waiting, permits] = [WAITING_MAX, MAX_CONCURRENT_REQUESTS].map(|it| Arc::new(Semaphore::new(it)));
        Self { identity, control, rules, waiting, permits, last_denial: Arc::default() }
    }

    /// Handles one certificate request.
    pub async fn handle(&self, application: CertRequest, stream: Stream) {
        let Ok(_place) = self.waiting.try_acquire() else { return };
        if let Claim::Tokenless(applicant) = &application.claim {
            let Ok(from) = stream.peer_addr() else { return };
            let response = self.enroll(applicant, &application.request, from).await;
            let _ = timeout(SEND_TIMEOUT, Link::new(stream).send(&response)).await;
            return;
        }
        let (from, shown) = (stream.peer_addr().ok(), stream.subject());
        let known = self.identity.trusted_cas();
        if matches!(application.claim, Claim::Keys) && stream.peer_trusted_cas().iter().any(|it| !known.contains(it)) {
            // The caller trusts a CA that this server does not have.
            self.control.hub().vault().missing().notify_one();
        }
        let answered = {
            let Ok(_turn) = self.permits.acquire().await else { return };
            let (member, control, runtime) = (self.identity.clone(), self.control.clone(), Handle::current());
            let admit = move |invited| runtime.block_on(control.admit(invited));
            let answer =
                move || registry::handle_request(&member, shown.as_ref(), &application, SystemTime::now(), admit);
            tokio::task::spawn_blocking(answer).await
        };
        let Ok(mut answer) = answered else { return };
        if let Ok(grant) = answer.as_mut() {
            let state = self.control.local();
            grant.members = state.members().iter().map(|(id, it)| (*id, it.link.clone())).collect();
        }
        match &answer {
            Ok(grant) if grant.certificate.is_empty() => tracing::debug!(?from, "sent the cluster keys"),
            Ok(grant) => {
                let subject = grant.subject().map(|it| it.role.to_string());
                tracing::info!(?from, subject, "issued a certificate");
            }
            Err(reason) => self.log_denial(from, reason),
        }
        let _ = timeout(SEND_TIMEOUT, Link::new(stream).send(&answer)).await;
    }

    /// Decides on an applicant that has no join token.
    async fn enroll(&self, applicant: &Applicant, request: &str, from: SocketAddr) -> Response {
        let deny = |reason: String| {
            self.log_denial(Some(from), &reason);
            Response::Denied(reason)
        };
        if let Err(reason) = self.rules.check_source(from.ip()) {
            return deny(reason);
        }
        let state = if self.rules.needs_quorum(applicant) {
            let Ok(Ok(state)) = timeout(QUORUM_TIMEOUT, self.control.replica().read()).await else {
                return Response::Retry("the cluster has no leader".to_owned());
            };
            state
        } else {
            self.control.local()
        };
        if let Err(reason) = self.rules.check(applicant, &state) {
            return deny(reason);
        }
        let (role, since) = match *applicant {
            Applicant::Server { id, .. } => (Ok(Role::Member(id)), Ok(0)),
            // The new certificate must be newer than the revocation.
            Applicant::Agent(Some(node)) if state.is_revoked(node, 0) => {
                (Ok(Role::Agent(node)), self.control.admit(JoinRole::Agent(Some(node))).await)
            }
            Applicant::Agent(node) => (node.map_or_else(identity::random_number, Ok).map(Role::Agent), Ok(0)),
        };
        let issue = async {
            let role = role.map_err(|it| it.to_string())?;
            let subject = Subject { cluster: self.rules.cluster.clone(), role, since: since? };
            let data_dir = self.identity.data_dir().ok_or("this server has no data directory")?.to_owned();
            let request = request.to_owned();
            let _turn = self.permits.acquire().await.map_err(|it| it.to_string())?;
            let issue = move || enrollment::issue(&data_dir, &subject, &request, SystemTime::now());
            let issued = tokio::task::spawn_blocking(issue).await.map_err(|it| it.to_string())?;
            let grant = issued.map_err(|it| it.to_string())?;
            tracing::info!(%from, subject = %role, "issued a certificate without a join token");
            Ok::<_, String>(grant)
        };
        issue.await.map_or_else(Response::Retry, Response::Granted)
    }

    /// Logs a denial unless the previous one had the same reason.
    fn log_denial(&self, from: Option<SocketAddr>, reason: &str) {
        let mut last = self.last_denial.lock().unwrap_or_else(PoisonError::into_inner);
        if last.as_str() != reason {
            tracing::warn!(?from, reason, "denied a certificate request");
            reason.clone_into(&mut last);
        }
    }
}
