//! Receives redirected DNS queries and connections.

use super::addresses::resolver_of;
use super::dns::respond;
use super::resolver::{Caller, Resolver};
use super::slots::Slots;
use super::upstream::{DATAGRAM_BYTES, DNS_PORT, Transport, read_message, write_message};
use crate::proxy::Proxy;
use model::AppId;
use rustix::net::sockopt::{ip_original_dst, set_socket_linger};
use std::io;
use std::net::{IpAddr, SocketAddrV4};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// How long a DNS client may take to send a query or read a response over TCP.
const DNS_IDLE: Duration = Duration::from_secs(10);

/// The pause after a socket error, such as a lack of file descriptors.
const ERROR_PAUSE: Duration = Duration::from_millis(50);

/// Serves both sockets until `stop`, and then waits for the work in progress.
pub(super) async fn run(
    resolver: Arc<Resolver>,
    proxy: Proxy,
    dns: std::net::UdpSocket,
    redirected: std::net::TcpListener,
    stop: CancellationToken,
) -> io::Result<()> {
    dns.set_nonblocking(true)?;
    redirected.set_nonblocking(true)?;
    let (dns, redirected) = (Arc::new(UdpSocket::from_std(dns)?), TcpListener::from_std(redirected)?);
    // Queries and connections have separate limits, so that a resolver that is down cannot block connections.
    let (tasks, queries, connections) = (TaskTracker::new(), Slots::default(), Slots::default());
    let mut buffer = vec![0; DATAGRAM_BYTES];
    loop {
        let received = tokio::select! {
            () = stop.cancelled() => break,
            received = dns.recv_from(&mut buffer) => received.map(|(length, source)| {
                let Some(slot) = queries.take(source.ip()) else {
                    return resolver.queries.with_label_values(&["ignored"]).inc();
                };
                let (resolver, dns, query) = (Arc::clone(&resolver), Arc::clone(&dns), buffer[..length].to_vec());
                tasks.spawn(async move {
                    if let Some(response) = respond(&resolver, source.ip(), &query, Transport::Udp).await {
                        let _ = dns.send_to(&response, source).await;
                    }
                    drop(slot);
                });
            }),
            accepted = redirected.accept() => accepted.map(|(stream, source)| {
                let Some(slot) = connections.take(source.ip()) else { return refuse(&resolver, &stream, "overload") };
                let (resolver, proxy, stop) = (Arc::clone(&resolver), proxy.clone(), stop.clone());
                tasks.spawn(async move {
                    connect(&resolver, &proxy, stream, source.ip(), &stop).await;
                    drop(slot);
                });
            }),
        };
        if let Err(error) = received {
            tracing::debug!(%error, "cannot receive redirected traffic");
            sleep(ERROR_PAUSE).await;
        }
    }
    drop(redirected);
    tasks.close();
    tasks.wait().await;
    Ok(())
}

async fn connect(resolver: &Resolver, proxy: &Proxy, mut stream: TcpStream, source: IpAddr, stop: &CancellationToken) {
    let Some(destination) = ip_original_dst(&stream).ok().filter(|it| resolver.range.contains(it.ip())) else {
        return refuse(resolver, &stream, "not_redirected");
    };
    if destination == SocketAddrV4::new(resolver_of(resolver.range), DNS_PORT) {
        while let Some(Ok(Ok(query))) = stop.run_until_cancelled(timeout(DNS_IDLE, read_message(&mut stream))).await
            && let Some(response) = respond(resolver, source, &query, Transport::Tcp).await
            && let Ok(Ok(())) = timeout(DNS_IDLE, write_message(&mut stream, &response)).await
        {}
        return;
    }
    match admit(resolver, source, destination).await {
        Ok((caller, target)) => {
            if let Ok(stream) = stream.into_std() {
                proxy.forward(stream, caller, target, destination.port());
            }
        }
        Err(reason) => {
            tracing::debug!(%source, %destination, reason, "refused a connection to a service address");
            refuse(resolver, &stream, reason);
        }
    }
}

/// Returns the calling app and the target of a connection, or why it is refused.
async fn admit(
    resolver: &Resolver,
    source: IpAddr,
    destination: SocketAddrV4,
) -> Result<(Option<AppId>, AppId), &'static str> {
    let target = resolver.addresses.app_at(*destination.ip()).ok_or("unknown_address")?;
    let caller = resolver.caller(source).await;
    if caller == Caller::Unidentified {
        return Err("unknown_caller");
    }
    let table = &resolver.directory.borrow().table;
    if !table.services.contains_key(&target) {
        return Err("unknown_address");
    }
    if table.may_call(caller.app(), &target) { Ok((caller.app().cloned(), target)) } else { Err("isolated") }
}

/// Makes closing the connection reset it, so that the client sees an error instead of an empty response.
fn refuse(resolver: &Resolver, stream: &TcpStream, reason: &str) {
    resolver.refusals.with_label_values(&[reason]).inc();
    let _ = set_socket_linger(stream, Some(Duration::ZERO));
}
