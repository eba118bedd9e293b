//! The process's own metrics, and the listener for `/metrics` and `/ping`.

use http::header::CONTENT_TYPE;
use http::{HeaderValue, Request, Response, StatusCode};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use prometheus::{IntGauge, Registry, TEXT_FORMAT, TextEncoder};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::Semaphore;

/// Each connection serves one request within this time.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(10);

const CONNECTIONS_MAX: usize = 256;

/// The pause after a failed `accept`, which usually means that the process is out of file descriptors.
const ACCEPT_RETRY: Duration = Duration::from_millis(100);

/// The gauges that describe the process.
pub(super) struct Metrics {
    pub(super) leader: IntGauge,
    pub(super) agent: IntGauge,
    pub(super) problems: IntGauge,
}

impl Metrics {
    pub(super) fn register(registry: &Registry) -> Result<Self, prometheus::Error> {
        let gauge = |name, help| {
            let gauge = IntGauge::new(name, help)?;
            registry.register(Box::new(gauge.clone())).map(|()| gauge)
        };
        Ok(Self {
            leader: gauge("ekiden_gateway_leader_connected", "Whether the gateway receives routes from the leader.")?,
            agent: gauge("ekiden_gateway_agent_connected", "Whether the node's agent is connected to the gateway.")?,
            problems: gauge(
                "ekiden_gateway_problems",
                "Problems that an operator must fix, such as a route's port being in use.",
            )?,
        })
    }
}

/// Accepts connections until dropped.
pub(super) async fn serve(listener: TcpListener, registry: Registry) {
    let slots = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    while let Ok(slot) = Arc::clone(&slots).acquire_owned().await {
        let Ok((stream, _)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_RETRY).await;
            continue;
        };
        let registry = registry.clone();
        let service = service_fn(move |request| std::future::ready(Ok::<_, Infallible>(respond(&request, &registry))));
        tokio::spawn(async move {
            let connection = http1::Builder::new().keep_alive(false).serve_connection(TokioIo::new(stream), service);
            let _ = tokio::time::timeout(CONNECTION_TIMEOUT, connection).await;
            drop(slot);
        });
    }
}

fn respond(request: &Request<Incoming>, registry: &Registry) -> Response<String> {
    let (status, body) = match request.uri().path() {
        "/ping" => (StatusCode::OK, "pong".to_owned()),
        "/metrics" => match TextEncoder::new().encode_to_string(&registry.gather()) {
            Ok(text) => (StatusCode::OK, text),
            Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()),
        },
        _ => (StatusCode::NOT_FOUND, "not found; this port serves /metrics and /ping\n".to_owned()),
    };
    let mut response = Response::new(body);
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(TEXT_FORMAT));
    response
}
