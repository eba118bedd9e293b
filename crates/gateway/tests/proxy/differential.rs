//! Sends generated exchanges directly and through the gateway, and compares what the app and the client receive.
//!
//! `SEEDS=FIRST..END` runs other seeds than the default ones.

mod app;
mod case;
mod client;

use crate::cluster::{Cluster, EDGE, FAR, route};
use crate::wire::{Message, text};
use app::Apps;
use case::{Case, Timing};
use model::gateway::{AppProtocol, Route};
use std::net::SocketAddr;
use std::sync::Arc;

/// The headers that belong to one connection, and those that the gateway adds.
const NOT_COMPARED: [&str; 15] = [
    "connection",
    "date",
    "expect",
    "host",
    "keep-alive",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
    "x-forwarded-for",
    "x-forwarded-host",
    "x-forwarded-port",
    "x-forwarded-proto",
    "x-real-ip",
    "x-request-id",
];

#[tokio::test]
async fn whatever_works_directly_works_through_the_gateway() {
    let (mut cluster, apps) = (Cluster::start(), Apps::start().await);
    let mut hosts = Vec::new();
    for (place, node) in [("near", EDGE), ("far", FAR)] {
        for (kind, protocol, address) in [("h1", AppProtocol::Http, apps.http1), ("h2", AppProtocol::H2c, apps.http2)] {
            let name = format!("{place}-{kind}");
            cluster.define(&name, protocol, vec![Route::Http(route(&format!("{name}.test/")))]);
            cluster.run(&name, node, address);
            hosts.push(format!("{name}.test"));
        }
    }
    let seeds = std::env::var("SEEDS").unwrap_or_else(|_| "0..100".to_owned());
    let (first, end) = seeds.split_once("..").unwrap();
    for seed in first.parse::<u64>().unwrap()..end.parse().unwrap() {
        let case = Arc::new(Case::generate(seed));
        let direct = observe(&apps, &case, apps.http1, "direct.test", false).await;
        assert!(direct[0].is_complete || case.timing == Timing::Refuse, "{case}");
        assert_eq!(direct[1].is_complete, !case.is_cut, "{case}");
        for (host, is_http2) in hosts.iter().flat_map(|it| [(it, false), (it, true)]) {
            let proxied = observe(&apps, &case, cluster.http, host, is_http2).await;
            let context = format!("{host}, HTTP/2 client: {is_http2}, {case}");
            for (mut direct, mut proxied) in direct.clone().into_iter().zip(proxied) {
                // HTTP/1.0 has no trailers.
                if case.is_http10 && !is_http2 {
                    direct.trailers.clear();
                }
                let bodies = [&mut direct, &mut proxied].map(|it| std::mem::take(&mut it.body));
                assert_eq!(direct, proxied, "{context}");
                assert!(!direct.is_complete || bodies[0] == bodies[1], "the bodies differ: {context}");
            }
        }
    }
}

/// Runs a case, and returns the request as the app saw it and the response as the client saw it.
async fn observe(apps: &Apps, case: &Arc<Case>, address: SocketAddr, host: &str, is_http2: bool) -> [Message; 2] {
    let request = apps.expect(case);
    let exchange = async {
        // The connection stays open until the app has the request.
        let (response, _connection) =
            if is_http2 { client::http2(case, address, host).await } else { client::http1(case, address, host).await };
        assert!(!response.body.ends_with(b"(Ekiden gateway)\n"), "{host}, {case}: {}", response.body.escape_ascii());
        [request.await.unwrap(), response]
    };
    let limited = tokio::time::timeout(std::time::Duration::from_secs(30), exchange);
    let messages = limited.await.unwrap_or_else(|_| panic!("timed out: {host}, HTTP/2: {is_http2}, {case}"));
    messages.map(|it| without_deliberate_differences(case, it))
}

/// Each of these is in `docs/reference/gateway.md`. Header names are already in lowercase.
fn without_deliberate_differences(case: &Case, mut message: Message) -> Message {
    message.headers.retain(|name, _| !NOT_COMPARED.contains(&name.as_str()));
    // The length is part of the framing, unless it describes a body that is not sent.
    let length = message.headers.remove("content-length");
    if let Some(length) = length.filter(|_| case.method == "HEAD" && message.start == "200") {
        message.headers.insert("content-length".to_owned(), vec![length[0].split(',').next().unwrap().to_owned()]);
    }
    if let Some(cookies) = message.headers.get_mut("cookie") {
        *cookies = vec![cookies.join("; ")];
    }
    for byte in "\"<>`ü€".bytes().chain([0xe9]) {
        message.start = message.start.replace(&text(&[byte]), &format!("%{byte:02X}"));
    }
    message
}
