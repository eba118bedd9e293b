//! Requests to a URL outside the cluster.
//!
//! An app's author chooses the URL and can read the response, so it must not lead to what only the node may reach.

use super::download::AppBody;
use super::http1::Http1;
use super::pool::{self, Key, Link};
use super::upload::Upload;
use crate::proxy::shared::Shared;
use crate::proxy::socket::{self, Io, Socket};
use crate::proxy::worker::Worker;
use http::header::HOST;
use http::uri::Scheme;
use http::{HeaderMap, HeaderValue, Request, Response, Uri};
use http_client::addresses::{destinations, is_metadata, is_private};
use ipnet::IpNet;
use rustls::pki_types::ServerName;
use std::collections::HashSet;
use std::hash::{BuildHasher as _, RandomState};
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, LazyLock};
use tokio::net::lookup_host;
use tokio_rustls::TlsConnector;

/// Why a request got no response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ExternalError {
    Invalid,
    Unresolved,
    /// The host has no address that a URL may lead to.
    Forbidden,
    /// The host has only private addresses that the configuration does not list.
    Private,
    Unreachable,
    Handshake,
    Broken,
}

/// Sends a GET request. Redirects are not followed.
pub(crate) async fn get(
    worker: &Worker,
    url: &Uri,
    mut headers: HeaderMap,
) -> Result<(Response<AppBody>, Link), ExternalError> {
    static HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::new);
    let host = url.authority().and_then(|it| HeaderValue::from_str(it.as_str()).ok());
    headers.insert(HOST, host.ok_or(ExternalError::Invalid)?);
    let query = url.query().map(|it| format!("?{it}")).unwrap_or_default();
    let mut head = Request::new(()).into_parts().0;
    head.uri = format!("{}{query}", url.path()).parse().map_err(|_| ExternalError::Invalid)?;
    head.headers = headers;
    let idle = worker.pool.idle(Key::External(HASHER.hash_one((url.scheme(), url.authority()))));
    loop {
        let (mut connection, is_reused) = match pool::reuse(&idle, false) {
            Some(connection) => (connection, true),
            None => (connect(&worker.shared, url).await?, false),
        };
        let sent = connection.send(&head, None, Upload::default().attempt(0)).await;
        match sent {
            Ok(response) => return Ok((response.map(AppBody::Http1), Link::Http1(connection, Some(idle)))),
            // The other idle connections are older, so they are no better.
            Err(_) if is_reused => idle.borrow_mut().clear(),
            Err(_) => return Err(ExternalError::Broken),
        }
    }
}

async fn connect(shared: &Shared, url: &Uri) -> Result<Box<Http1>, ExternalError> {
    let is_https = url.scheme() != Some(&Scheme::HTTP);
    let host = url.host().ok_or(ExternalError::Invalid)?.trim_matches(['[', ']']);
    let port = url.port_u16().unwrap_or(if is_https { 443 } else { 80 });
    let failed = |cause: ExternalError, error: &dyn std::fmt::Display| {
        tracing::debug!(host, port, ?cause, %error, "cannot connect");
        cause
    };
    // The connection goes to the addresses that were checked, so a second lookup cannot return others.
    let found = lookup_host((host, port)).await.map_err(|it| failed(ExternalError::Unresolved, &it))?;
    let config = &shared.config.auth_urls;
    let containers = Arc::clone(&shared.view.load().containers);
    let is_allowed =
        |it: &SocketAddr| is_external(it.ip(), &containers) || (config.allow_loopback && it.ip().is_loopback());
    let mut addresses: Vec<SocketAddr> = found.filter(is_allowed).collect();
    if addresses.is_empty() {
        return Err(ExternalError::Forbidden);
    }
    if let Some(networks) = &config.private_networks {
        addresses.retain(|address| is_public_or_listed(address.ip(), networks));
        if addresses.is_empty() {
            return Err(ExternalError::Private);
        }
    } else if let Some(ip) = addresses.iter().map(SocketAddr::ip).find(|ip| is_private(*ip)) {
        shared.private_auth_url.raise(|| {
            format!(
                "a route's `auth.forward.url` at {host} leads to the private address {ip}, and any route may reach \
                 your private networks this way: list the addresses to allow in `forward_auth_networks` in gateway.toml"
            )
        });
    }
    let stream = identity::connect_staggered(&addresses).await.map_err(|it| failed(ExternalError::Unreachable, &it))?;
    socket::configure(&stream).map_err(|it| failed(ExternalError::Unreachable, &it))?;
    let mut io: Box<dyn Io> = Box::new(Socket::new(stream));
    if is_https {
        let load = || http_client::tls::client_config(&config.trust, true).map(|it| TlsConnector::from(Arc::new(it)));
        let connector =
            shared.external_tls.get_or_init(load).as_ref().map_err(|it| failed(ExternalError::Handshake, it))?;
        let name = ServerName::try_from(host.to_owned()).map_err(|_| ExternalError::Invalid)?;
        io = Box::new(connector.connect(name, io).await.map_err(|it| failed(ExternalError::Handshake, &it))?);
    }
    Ok(Http1::new(io))
}

fn is_public_or_listed(address: IpAddr, networks: &[IpNet]) -> bool {
    !is_private(address) || networks.iter().any(|network| network.contains(&address.to_canonical()))
}

/// Returns whether any configuration can allow a URL to lead to an address.
fn is_external(address: IpAddr, containers: &HashSet<IpAddr>) -> bool {
    destinations(address).all(|it| {
        let is_local = match it {
            IpAddr::V4(it) => it.is_link_local() || it.is_broadcast() || it.octets()[0] == 0,
            IpAddr::V6(it) => it.is_unicast_link_local() || it.is_unspecified(),
        };
        !(is_local || it.is_loopback() || it.is_multicast() || is_metadata(it) || containers.contains(&it))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_cannot_lead_to_what_only_the_node_may_reach() {
        let containers = HashSet::from(["172.18.0.2".parse().unwrap()]);
        for address in ["192.0.2.1", "10.0.0.1", "::ffff:192.0.2.1", "2001:db8::1", "fd12::1", "64:ff9b::192.0.2.1"] {
            assert!(is_external(address.parse().unwrap(), &containers), "{address}");
        }
        for address in [
            "172.18.0.2",
            "::ffff:172.18.0.2",
            "127.0.0.1",
            "127.9.9.9",
            "0.0.0.0",
            "169.254.0.1",
            "100.100.100.200",
            "224.0.0.1",
            "::",
            "::1",
            "::ffff:127.0.0.1",
            "::ffff:169.254.0.1",
            "64:ff9b::169.254.0.1",
            "fe80::1",
            "fd00:ec2::254",
        ] {
            assert!(!is_external(address.parse().unwrap(), &containers), "{address}");
        }
    }

    #[test]
    fn private_addresses_must_be_listed_in_every_notation() {
        let allows = |address: &str| is_public_or_listed(address.parse().unwrap(), &["10.0.2.0/24".parse().unwrap()]);
        for address in ["192.0.2.1", "2001:db8::1", "10.0.2.5", "::ffff:10.0.2.5"] {
            assert!(allows(address), "{address}");
        }
        let embedded = ["::ffff:10.0.0.1", "64:ff9b::10.0.0.1", "2002:a00:1::"];
        for address in
            ["10.0.0.1", "172.16.0.1", "192.168.0.1", "100.64.0.1", "198.18.0.2", "fd12::1"].iter().chain(&embedded)
        {
            assert!(!allows(address), "{address}");
        }
    }
}
