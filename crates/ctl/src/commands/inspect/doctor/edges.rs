//! Tries the edges' public ports from this machine.

use super::finding::{Finding, Status};
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::hosts::public_ports;
use crate::text;
use std::net::IpAddr;
use wire::v3::GatewayList;

/// From where an address can be reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Network {
    Loopback,
    Private,
    Public,
}

pub(super) async fn check(session: &mut Session<'_>) -> Result<Vec<Finding>> {
    let list = session.request_optional::<GatewayList>(Request::get("/v3/gateways")).await?.unwrap_or_default().0;
    let server = session.server()?.parse::<hyper::Uri>().unwrap_or_default();
    let (mut places, mut skipped) = (Vec::new(), Vec::new());
    for edge in list.gateways.iter().filter(|gateway| gateway.edge && gateway.connected && !gateway.awaits_approval) {
        if should_reach(server.host().unwrap_or("localhost"), &edge.address) {
            places.extend(
                [edge.http_port, edge.https_port].into_iter().flatten().map(|port| (edge.address.clone(), port)),
            );
        } else {
            skipped.push(edge.node.as_str());
        }
    }
    if !skipped.is_empty() {
        let nodes = skipped.join(", ");
        session.note(&format!("not checked: the public ports of {nodes}, whose addresses are on another network"));
    }
    let closed = public_ports::closed(&places).await;
    let closed = closed.iter().map(|port| Finding::new("edges", Status::Odd, port.to_string(), public_ports::FIX));
    let passed = Finding::passed("edges", format!("{} open to this machine", text::count(places.len(), "port")));
    Ok(closed.chain((!places.is_empty()).then_some(passed)).collect())
}

/// Returns whether a client that uses this server should reach the edge. The cluster knows only the address that its
/// nodes use among themselves, which is often private.
fn should_reach(server: &str, edge: &str) -> bool {
    let (server, edge) = (network(server), network(edge));
    server == edge || (server, edge) == (Network::Private, Network::Public)
}

fn network(host: &str) -> Network {
    match host.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(address) if address.is_loopback() => Network::Loopback,
        Ok(IpAddr::V4(address)) if address.is_private() || address.is_link_local() => Network::Private,
        Ok(IpAddr::V6(address)) if address.is_unique_local() || address.is_unicast_link_local() => Network::Private,
        Err(_) if host == "localhost" => Network::Loopback,
        Err(_) if !host.contains('.') => Network::Private,
        Ok(_) | Err(_) => Network::Public,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tries_only_the_edges_on_a_network_that_the_client_uses() {
        let edges = ["127.0.0.1", "10.0.0.2", "203.0.113.2"];
        assert_eq!(edges.map(|edge| should_reach("[::1]", edge)), [true, false, false]);
        assert_eq!(edges.map(|edge| should_reach("10.0.0.1", edge)), [false, true, true]);
        assert_eq!(edges.map(|edge| should_reach("cluster.example", edge)), [false, false, true]);
    }
}
