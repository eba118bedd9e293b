//! An HTTP client that connects directly or through a proxy.
//!
//! HTTPS and WebSocket requests use a tunnel. Other plain HTTP requests go to the proxy with their full URL, because
//! proxies commonly allow tunnels only to port 443.

use super::hop::{Stream, tcp_connector};
use super::routes::Proxies;
use crate::tls::{self, Trust};
use bytes::Bytes;
use futures::future::BoxFuture;
use http::{Request, Uri, header};
use http_body_util::Full;
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper_rustls::{HttpsConnector, MaybeHttpsStream};
use hyper_util::client::legacy::connect::{Connected, Connection};
use hyper_util::client::legacy::{self, ResponseFuture};
use hyper_util::rt::TokioExecutor;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tower_service::Service;

type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// An HTTP/1.1 client. Clones share their connections.
#[derive(Clone, Debug)]
pub struct Client {
    requests: legacy::Client<HttpsConnector<Connector>, Full<Bytes>>,
    /// A separate pool for protocol upgrades, which always need a tunnel.
    upgrades: legacy::Client<HttpsConnector<Connector>, Full<Bytes>>,
    proxies: Arc<Proxies>,
}

impl Client {
    /// Creates a client that verifies servers with `trust`. The system's CAs are loaded only if `uses_tls` is set.
    ///
    /// # Errors
    /// The CA file cannot be used.
    pub fn new(proxies: Proxies, connect_timeout: Duration, trust: &Trust, uses_tls: bool) -> Result<Self, String> {
        let (proxies, config) = (Arc::new(proxies), Arc::new(tls::client_config(trust, uses_tls)?));
        let pool = |always_tunnel: bool| {
            let connector = Connector { proxies: Arc::clone(&proxies), connect_timeout, always_tunnel };
            let connector = HttpsConnector::from((connector, Arc::clone(&config)));
            legacy::Client::builder(TokioExecutor::new()).build::<_, Full<Bytes>>(connector)
        };
        let (requests, upgrades) = (pool(false), pool(true));
        Ok(Self { requests, upgrades, proxies })
    }

    /// Sends a request. Redirects are not followed.
    pub fn request(&self, mut request: Request<Full<Bytes>>) -> ResponseFuture {
        if request.headers().contains_key(header::UPGRADE) {
            return self.upgrades.request(request);
        }
        // In a tunnel, the header would reach the target server instead of the proxy.
        if request.uri().scheme_str() == Some("http")
            && let Ok(Some(proxy)) = self.proxies.route(request.uri())
            && let Some(authorization) = proxy.authorization()
        {
            request.headers_mut().insert(header::PROXY_AUTHORIZATION, authorization.clone());
        }
        self.requests.request(request)
    }
}

/// Opens the connection on which TLS or plain HTTP then runs.
#[derive(Clone, Debug)]
struct Connector {
    proxies: Arc<Proxies>,
    connect_timeout: Duration,
    always_tunnel: bool,
}

impl Connector {
    async fn connect(self, target: Uri) -> Result<Transport, BoxError> {
        let Some(proxy) = self.proxies.route(&target)? else {
            let mut tcp = tcp_connector();
            tcp.set_connect_timeout(Some(self.connect_timeout));
            return Ok(Transport { stream: MaybeHttpsStream::Http(tcp.call(target).await?), is_forwarded: false });
        };
        let is_plain = target.scheme_str() == Some("http");
        if is_plain && !self.always_tunnel && !proxy.is_socks() {
            return Ok(Transport { stream: proxy.connect(self.connect_timeout).await?, is_forwarded: true });
        }
        let port = target.port_u16().unwrap_or(if is_plain { 80 } else { 443 });
        let address = format!("{}:{port}", target.host().unwrap_or_default());
        // A tunnel takes two connections: one to the proxy, and one from there to the target.
        Ok(Transport { stream: proxy.tunnel(&address, 2 * self.connect_timeout).await?, is_forwarded: false })
    }
}

impl Service<Uri> for Connector {
    type Response = Transport;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Transport, BoxError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, target: Uri) -> Self::Future {
        Box::pin(self.clone().connect(target))
    }
}

struct Transport {
    stream: Stream,
    /// The peer is a proxy that forwards requests, so they carry their full URL.
    is_forwarded: bool,
}

impl Connection for Transport {
    fn connected(&self) -> Connected {
        Connected::new().proxy(self.is_forwarded)
    }
}

impl Read for Transport {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: ReadBufCursor<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl Write for Transport {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
#[path = "client_tests.rs"]
mod tests;
