//! How a server responds on its two ports while it waits for a certificate.

use crate::config::{ServerConfig, Tls};
use anyhow::Context;
use api::server::Limits;
use api::shared::metrics::HttpMetrics;
use axum::Router;
use axum::http::{StatusCode, header};
use axum::routing::get;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use identity::enrollment::{Applicant, Ballot, Response};
use identity::registry::{CertRequest, Claim};
use identity::{Ca, Identity, Role, Subject};
use link::{Budget, Greeting, Link};
use prometheus::Registry;
use std::cell::Cell;
use std::convert::Infallible;
use std::time::{Duration, Instant, SystemTime};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

const CONNECTIONS_MAX: usize = 256;
const REQUEST_BYTES_MAX: usize = 4096;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

const UNAVAILABLE: &str = r#"{"message":"this server is waiting for a majority of the servers to start"}"#;

/// Reports that there is no CA yet, and votes. The TLS certificate is a temporary one that is never stored.
pub(super) async fn serve_rpc(
    config: &scheduler::Config,
    listener: &TcpListener,
    ballot: &Cell<Ballot>,
) -> anyhow::Result<Infallible> {
    let subject = Subject { cluster: config.cluster.clone(), role: Role::Member(config.id), since: 0 };
    let now = SystemTime::now();
    let temporary = Identity::new(Ca::generate(&config.cluster, now)?.issue_credentials(&subject, now)?)?;
    let mut connections = FuturesUnordered::new();
    loop {
        tokio::select! {
            accepted = listener.accept(), if connections.len() < CONNECTIONS_MAX => match accepted {
                Ok((stream, _)) => connections.push(timeout(REQUEST_TIMEOUT, respond(config, &temporary, stream, ballot))),
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection");
                    tokio::time::sleep(Duration::from_millis(100)).await;
                }
            },
            Some(_) = connections.next() => {}
        }
    }
}

async fn respond(config: &scheduler::Config, tls: &Identity, stream: TcpStream, ballot: &Cell<Ballot>) -> Option<()> {
    let mut link = Link::limited(tls.accept(stream).await.ok()?, REQUEST_BYTES_MAX, Budget::new(REQUEST_BYTES_MAX));
    let greeting = link.receive::<Greeting<(), CertRequest>>().await.ok()?;
    let Greeting::Certify(CertRequest { claim: Claim::Tokenless(applicant), .. }) = greeting else { return None };
    let response = match applicant {
        Applicant::Server { cluster, .. } if cluster != config.cluster => {
            Response::Denied(format!("this server belongs to cluster `{}`, not `{cluster}`", config.cluster))
        }
        Applicant::Server { id, is_candidate: true, .. } if config.members.contains_key(&id) => {
            let mut changed = ballot.get();
            let vote = changed.vote(id, Instant::now());
            ballot.set(changed);
            Response::NoCa { vote }
        }
        Applicant::Server { .. } | Applicant::Agent(_) => Response::NoCa { vote: false },
    };
    link.send(&response).await.ok()
}

/// Serves `/ping`, and returns 503 for everything else, until `done`. An API that uses TLS stays closed.
pub(super) async fn serve_api(config: &ServerConfig, done: CancellationToken) -> anyhow::Result<()> {
    if config.tls != Tls::Off {
        return Ok(());
    }
    let listener =
        TcpListener::bind(config.listen).await.with_context(|| format!("cannot listen on {}", config.listen))?;
    let unavailable =
        || async { (StatusCode::SERVICE_UNAVAILABLE, [(header::CONTENT_TYPE, "application/json")], UNAVAILABLE) };
    let router = Router::new().route("/ping", get(|| async { "pong" })).fallback(unavailable);
    let metrics = HttpMetrics::register(&Registry::new()).context("cannot register metrics")?;
    let limits = Limits::for_file_limit(crate::files::limit());
    api::server::serve(listener, router, limits, metrics, done).await.context("cannot serve the API")
}
