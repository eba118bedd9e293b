//! Connects to the addresses that the fetch rules have allowed, directly or through a proxy.
//!
//! A proxy is asked for a tunnel to an IP address, never to a name. Otherwise it would resolve the name again and could
//! reach an address that the rules forbid.

use http_client::{Proxies, Proxy, Stream};
use hyper::Uri;
use hyper_util::rt::TokioIo;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::TcpStream;
use url::{Position, Url};

/// The time allowed for all addresses of a server together.
const CONNECT_DEADLINE: Duration = Duration::from_secs(10);

/// Returns the proxy for the server of `url`, if any.
pub(super) fn proxy_for<'a>(proxies: &'a Proxies, url: &Url) -> Result<Option<&'a Proxy>, String> {
    let server = url[..Position::AfterPort].parse::<Uri>().map_err(|it| it.to_string())?;
    proxies.route(&server).map_err(|it| it.to_string())
}

/// Connects to the first address that is reachable.
pub(super) async fn connect(
    addresses: &[SocketAddr],
    proxy: Option<&Proxy>,
    proxies: &Proxies,
) -> Result<TokioIo<Stream>, String> {
    let mut failure = "the name has no address".to_owned();
    let timeout = CONNECT_DEADLINE / u32::try_from(addresses.len().max(1)).unwrap_or(u32::MAX);
    for address in addresses {
        let stream = match proxy.filter(|_| proxies.may_proxy(address.ip())) {
            Some(proxy) => proxy.tunnel(&address.to_string(), timeout).await.map_err(|it| it.to_string()),
            None => match tokio::time::timeout(timeout, TcpStream::connect(address)).await {
                Ok(stream) => stream.map(|it| Stream::Http(TokioIo::new(it))).map_err(|it| it.to_string()),
                Err(_) => Err(format!("{address} did not respond")),
            },
        };
        match stream {
            Ok(stream) => return Ok(TokioIo::new(stream)),
            Err(why) => failure = why,
        }
    }
    Err(failure)
}
