//! Route options, apart from authentication and TLS.

mod access;
mod bypasses;
mod compression;
mod limits;
mod responses;

use crate::app::full;
use crate::client::{Answer, Client, connect, request, tls};
use crate::cluster::{Cluster, EDGE, FAR, route};
use gateway::proxy::ProxyConfig;
use model::gateway::{AppProtocol, HttpRoute, IpRange, Route, RouteOptions};
use std::net::SocketAddr;

/// The app's node and whether the client uses HTTP/2: one and two hops with each protocol.
const WAYS: [(usize, bool); 4] = [(EDGE, false), (EDGE, true), (FAR, false), (FAR, true)];

/// A cluster with the app `/a` at `a.test`.
struct Site {
    cluster: Cluster,
    is_http2: bool,
}

impl Site {
    fn start(way: (usize, bool), app: SocketAddr, options: RouteOptions) -> Self {
        Self::with(way, app, options, |_| {})
    }

    /// The gateway trusts the tests as a proxy, so that they can be any client.
    fn with(
        (node, is_http2): (usize, bool),
        app: SocketAddr,
        options: RouteOptions,
        configure: impl FnOnce(&mut ProxyConfig),
    ) -> Self {
        let mut cluster = Cluster::with(|config| {
            config.trusted_proxies = vec!["127.0.0.1/32".parse().unwrap()];
            configure(config);
        });
        cluster.define("a", AppProtocol::Http, vec![Route::Http(with_options("a.test/", options))]);
        cluster.run("a", node, app);
        Self { cluster, is_http2 }
    }

    fn set_routes(&mut self, routes: impl IntoIterator<Item = HttpRoute>) {
        self.cluster.service("a").routes = routes.into_iter().map(Route::Http).collect();
        self.cluster.publish();
    }

    async fn client(&self) -> Client {
        Client::over(connect(self.cluster.http).await, self.is_http2).await
    }

    async fn https_client(&self) -> Client {
        let alpn = if self.is_http2 { "h2" } else { "http/1.1" };
        Client::over(tls(self.cluster.https, "a.test", alpn).await.unwrap(), self.is_http2).await
    }

    async fn get(&self, target: &str) -> Answer {
        self.client().await.get(target).await
    }

    /// Sends a request with this `X-Forwarded-For`.
    async fn get_from(&self, addresses: &str, target: &str) -> Answer {
        self.client().await.send(request("GET", target, &[("x-forwarded-for", addresses)], full(""))).await
    }

    fn rejections(&self, reason: &str) -> u64 {
        self.cluster.nodes[EDGE].metric(&format!(r#"rejections_total{{reason="{reason}"}}"#)).unwrap()
    }
}

fn with_options(name: &str, options: RouteOptions) -> HttpRoute {
    HttpRoute { options: options.shared(), ..route(name) }
}

fn ranges(texts: &[&str]) -> Vec<IpRange> {
    texts.iter().map(|it| it.parse().unwrap()).collect()
}
