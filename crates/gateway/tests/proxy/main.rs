//! Tests the proxy on loopback, with two gateways and mock apps.

mod app;
mod auth;
mod canaries;
mod client;
mod cluster;
mod connections;
mod differential;
mod draining;
mod failures;
mod forward_auth;
mod framing;
mod limits;
mod observability;
mod oidc;
mod options;
mod outcomes;
mod protocols;
mod routing;
mod services;
mod sleeping;
mod tls;
mod wire;

use std::time::Duration;

/// Longer than any test may take.
const NEVER: Duration = Duration::from_hours(1);

/// Fails the test if `future` takes unreasonably long.
async fn within<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(Duration::from_mins(1), future).await.expect("timed out")
}

async fn eventually(mut condition: impl AsyncFnMut() -> bool) {
    within(async {
        while !condition().await {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    })
    .await;
}
