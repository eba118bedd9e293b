//! Connects to the addresses that the fetch rules have allowed, directly or through a proxy.
//!
//! A proxy is asked for a tunnel to an IP address, never to a name. Otherwise it would resolve the name again and could
//! reach an address that the rules forbid.

use http_client::{Proxies, Proxy, ProxyError, Stream};
use hyper::Uri;
use hyper_util::rt::TokioIo;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::TcpStream;
use url::{Position, Url};

/// The time allowed for all addresses of a server together.
const CONNECT_DEADLINE: Duration = Duration::from_secs(10);

/// Why no connection was made.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("the name has no address")]
    NoAddress,
    #[error("{address} did not respond")]
    TimedOut { address: SocketAddr },
    #[error(transparent)]
    Url(#[from] hyper::http::uri::InvalidUri),
    #[error(transparent)]
    Proxy(ProxyError),
    #[error(transparent)]
    Connect(std::io::Error),
}

/// Returns the proxy for the server of `url`, if any.
pub(super) fn proxy_for<'a>(proxies: &'a Proxies, url: &Url) -> Result<Option<&'a Proxy>, Error> {
    let server = url[..Position::AfterPort].parse::<Uri>()?;
    proxies.route(&server).map_err(Error::Proxy)
}

/// Connects to the first address that is reachable.
pub(super) async fn connect(
    addresses: &[SocketAddr],
    proxy: Option<&Proxy>,
    proxies: &Proxies,
) -> Result<TokioIo<Stream>, Error> {
    let mut failure = Error::NoAddress;
    let timeout = CONNECT_DEADLINE / u32::try_from(addresses.len().max(1)).unwrap_or(u32::MAX);
    for address in addresses {
        let stream = match proxy.filter(|_| proxies.may_proxy(address.ip())) {
            Some(proxy) => proxy.tunnel(&address.to_string(), timeout).await.map_err(Error::Proxy),
            None => match tokio::time::timeout(timeout, TcpStream::connect(address)).await {
                Ok(stream) => stream.map(|it| Stream::Http(TokioIo::new(it))).map_err(Error::Connect),
                Err(_) => Err(Error::TimedOut { address: *address }),
            },
        };
        match stream {
            Ok(stream) => return Ok(TokioIo::new(stream)),
            Err(why) => failure = why,
        }
    }
    Err(failure)
}
