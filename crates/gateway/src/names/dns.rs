//! Answers one DNS query.

use super::addresses::resolver_of;
use super::directory::Lookup;
use super::probe;
use super::resolver::{Caller, Resolver};
use super::upstream::Transport;
use hickory_proto::op::{Message, MessageType, Metadata, OpCode, Query, ResponseCode};
use hickory_proto::rr::rdata::PTR;
use hickory_proto::rr::{DNSClass, Name, RData, Record, RecordType};
use ipnet::IpNet;
use model::gateway::service_name;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

/// How long clients may cache an address, in seconds. A short name changes when a preview gains a copy.
const TTL: u32 = 5;

/// How long a query for a full name waits for the table to have that app.
const APP_WAIT: Duration = Duration::from_secs(1);

/// The gateway's answer to a question.
enum Answer {
    Record(RData),
    /// No records, with this code. Without an SOA record, clients do not cache it.
    Empty(ResponseCode),
    /// The host's resolvers answer it.
    Relay,
}

/// Returns the response to a query, or `None` if it must be ignored.
pub(super) async fn respond(
    resolver: &Resolver,
    source: IpAddr,
    query: &[u8],
    transport: Transport,
) -> Option<Vec<u8>> {
    let count = |result: &str| resolver.queries.with_label_values(&[result]).inc();
    let request = resolver.is_local(source).then(|| Message::from_vec(query).ok()).flatten();
    let Some(request) = request.filter(|it| it.metadata.message_type == MessageType::Query) else {
        count("ignored");
        return None;
    };
    let is_probe = matches!(&request.queries[..], [question] if question.name.to_ascii() == probe::NAME);
    let answer = match &request.queries[..] {
        _ if is_probe => Answer::Record(RData::A(resolver_of(resolver.range).into())),
        _ if request.metadata.op_code != OpCode::Query => Answer::Empty(ResponseCode::NotImp),
        [question] => answer(resolver, source, question).await,
        _ => Answer::Empty(ResponseCode::FormErr),
    };
    let mut response = Message::response(request.metadata.id, request.metadata.op_code);
    response.metadata = Metadata::response_from_request(&request.metadata);
    response.metadata.recursion_available = true;
    response.queries = request.queries.into_iter().take(1).collect();
    match answer {
        Answer::Record(data) => {
            let name = response.queries.first()?.name.clone();
            response.answers.push(Record::from_rdata(name, TTL, data));
        }
        Answer::Empty(code) => response.metadata.response_code = code,
        Answer::Relay => {
            if let Some(relayed) = resolver.upstreams.relay(query, transport).await {
                count("forwarded");
                return Some(relayed);
            }
            response.metadata.response_code = ResponseCode::ServFail;
        }
    }
    let code = response.metadata.response_code;
    response.metadata.authoritative = matches!(code, ResponseCode::NoError | ResponseCode::NXDomain);
    match code {
        _ if is_probe => {}
        ResponseCode::NoError => count("found"),
        ResponseCode::NXDomain => count("not_found"),
        _ => count("failed"),
    }
    response.to_vec().ok()
}

async fn answer(resolver: &Resolver, source: IpAddr, question: &Query) -> Answer {
    let labels: Vec<_> = question.name.iter().map(String::from_utf8_lossy).collect();
    let name = labels.join(".").to_ascii_lowercase();
    if name.ends_with(".in-addr.arpa")
        && let Ok(IpNet::V4(network)) = question.name.parse_arpa_name()
        && resolver.range.contains(&network)
    {
        return reverse(resolver, source, network.addr(), question.query_type).await;
    }
    if question.query_class != DNSClass::IN || resolver.directory.borrow().is_external(&name) {
        return Answer::Relay;
    }
    let caller = resolver.caller(source).await;
    if caller == Caller::Unidentified {
        return Answer::Empty(ResponseCode::ServFail);
    }
    resolver.wait(APP_WAIT, |it| it.lookup(caller.app(), &name) != Lookup::Missing).await;
    let lookup = resolver.directory.borrow().lookup(caller.app(), &name);
    match lookup {
        Lookup::Found(app) if matches!(question.query_type, RecordType::A | RecordType::ANY) => {
            resolver.address_of(app).await.map_or_else(
                |error| {
                    tracing::warn!(name, %error, "cannot assign a service address");
                    Answer::Empty(ResponseCode::ServFail)
                },
                |address| Answer::Record(RData::A(address.into())),
            )
        }
        Lookup::Found(_) => Answer::Empty(ResponseCode::NoError),
        // It may yet turn out to be an instance, for which the name exists.
        _ if caller == Caller::Unreported => Answer::Empty(ResponseCode::ServFail),
        Lookup::Missing | Lookup::Nothing => Answer::Empty(ResponseCode::NXDomain),
        Lookup::External => Answer::Relay,
    }
}

/// Names the app at a service address. The host's resolvers know none of them, and may not even respond.
async fn reverse(resolver: &Resolver, source: IpAddr, address: Ipv4Addr, kind: RecordType) -> Answer {
    let caller = resolver.caller(source).await;
    let name = resolver.addresses.app_at(address).and_then(|app| {
        let name = service_name(&app);
        let is_visible = resolver.directory.borrow().lookup(caller.app(), &name) == Lookup::Found(app);
        Name::from_ascii(name + ".").ok().filter(|_| is_visible)
    });
    match name {
        Some(name) if matches!(kind, RecordType::PTR | RecordType::ANY) => Answer::Record(RData::PTR(PTR(name))),
        Some(_) => Answer::Empty(ResponseCode::NoError),
        None => Answer::Empty(ResponseCode::NXDomain),
    }
}

#[cfg(test)]
mod tests {
    use super::super::directory::tests::{app, directory, instance};
    use super::super::upstream::{read_message, write_message};
    use super::*;
    use futures::FutureExt;
    use model::gateway::{Table, TableUpdate};
    use std::net::SocketAddr;
    use tokio::net::{TcpListener, UdpSocket};

    const BASE: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 2));
    const PREVIEW: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 3));

    fn resolver(upstreams: Vec<SocketAddr>) -> (Resolver, tempfile::TempDir) {
        let (dir, range) = (tempfile::tempdir().unwrap(), "198.18.0.0/16".parse().unwrap());
        let resolver = Resolver::new(range, upstreams, dir.path(), &prometheus::Registry::new()).unwrap();
        let mut directory = directory();
        directory.set_local(&[instance(1, "/shop/web", BASE, None), instance(2, "/pr/web", PREVIEW, None)], |_| true);
        resolver.directory.send_replace(directory);
        (resolver, dir)
    }

    fn query(name: &str, kind: RecordType) -> Vec<u8> {
        let mut query = Message::query();
        query.add_query(Query::query(Name::from_ascii(name).unwrap(), kind));
        query.to_vec().unwrap()
    }

    /// Returns the response code, and the app at the address in the response.
    async fn resolve(
        resolver: &Resolver,
        source: IpAddr,
        name: &str,
        kind: RecordType,
    ) -> (ResponseCode, Option<String>) {
        let response = respond(resolver, source, &query(name, kind), Transport::Udp).await.unwrap();
        let response = Message::from_vec(&response).unwrap();
        let found = response.answers.first().map(|it| match it.data {
            RData::A(address) => resolver.addresses.app_at(address.0).unwrap().to_string(),
            _ => panic!("not an address: {it}"),
        });
        (response.metadata.response_code, found)
    }

    #[tokio::test]
    async fn the_answer_depends_on_the_caller() {
        use {RecordType::A, RecordType::AAAA, ResponseCode::NXDomain, ResponseCode::NoError};
        let (resolver, _dir) = resolver(Vec::new());
        let node = IpAddr::from([127, 0, 0, 1]);
        for (source, name, kind, code, found) in [
            (BASE, "DB.", A, NoError, Some("/shop/db")),
            (BASE, "db.", AAAA, NoError, None),
            (BASE, "db.pr.ekiden.internal.", A, NXDomain, None),
            (PREVIEW, "db.ekiden-search.internal.", A, NoError, Some("/pr/db")),
            (PREVIEW, "db.shop.ekiden.internal.", A, NoError, Some("/pr/db")),
            (node, "db.shop.ekiden.internal.", A, NoError, Some("/shop/db")),
            (node, "db.pr.ekiden.internal.", A, NXDomain, None),
        ] {
            let expect = (code, found.map(str::to_owned));
            assert_eq!(resolve(&resolver, source, name, kind).await, expect, "{name} from {source}");
        }
    }

    #[tokio::test]
    async fn names_the_service_addresses_that_the_caller_can_resolve() {
        let (resolver, _dir) = resolver(Vec::new());
        let copy = resolver.address_of(app("/pr/db")).await.unwrap();
        for (source, address, code, name) in [
            (PREVIEW, copy, ResponseCode::NoError, Some("db.pr.ekiden.internal.")),
            (BASE, copy, ResponseCode::NXDomain, None),
            (BASE, resolver_of(resolver.range), ResponseCode::NXDomain, None),
        ] {
            let query = query(&Name::from(address).to_ascii(), RecordType::PTR);
            let response =
                Message::from_vec(&respond(&resolver, source, &query, Transport::Udp).await.unwrap()).unwrap();
            let found = response.answers.first().map(|it| it.data.to_string());
            assert_eq!((response.metadata.response_code, found.as_deref()), (code, name), "{address} from {source}");
        }
    }

    #[tokio::test]
    async fn responds_to_probes_without_counting_them() {
        let (resolver, _dir) = resolver(Vec::new());
        let response = respond(&resolver, PREVIEW, &probe::query().unwrap(), Transport::Udp).await.unwrap();
        probe::verify(&response).unwrap();
        assert_eq!(resolver.queries.with_label_values(&["found"]).get(), 0);
    }

    #[tokio::test]
    async fn ignores_other_hosts_and_malformed_queries() {
        let (resolver, _dir) = resolver(Vec::new());
        let (remote, valid) = (IpAddr::from([203, 0, 113, 5]), query("db.shop.ekiden.internal.", RecordType::A));
        assert_eq!(respond(&resolver, remote, &valid, Transport::Udp).await, None);
        assert_eq!(respond(&resolver, BASE, &valid[..14], Transport::Udp).await, None);
    }

    #[tokio::test]
    async fn waits_for_a_table_that_has_the_caller() {
        let (resolver, _dir) = resolver(Vec::new());
        let set_table = |table: &Table| resolver.directory.send_modify(|it| it.update(table, &TableUpdate::default()));
        let mut outdated = directory().table;
        outdated.services.remove(&app("/pr/web"));
        set_table(&outdated);

        let mut waiting = Box::pin(resolve(&resolver, PREVIEW, "db.", RecordType::A));
        assert!((&mut waiting).now_or_never().is_none());
        set_table(&directory().table);
        assert_eq!(waiting.await.1.as_deref(), Some("/pr/db"));
    }

    #[tokio::test]
    async fn relays_other_names_to_a_resolver_that_works() {
        let reply = |query: &[u8], code| {
            let mut response = Message::from_vec(query).unwrap().into_response();
            response.metadata.response_code = code;
            response.to_vec().unwrap()
        };
        let query = query("example.com.", RecordType::MX);
        let expect = Some(reply(&query, ResponseCode::NXDomain));

        let sockets = [UdpSocket::bind("127.0.0.1:0").await.unwrap(), UdpSocket::bind("127.0.0.1:0").await.unwrap()];
        let (over_udp, _dir) = resolver(sockets.iter().map(|it| it.local_addr().unwrap()).collect());
        let upstreams = async {
            for (socket, code) in sockets.iter().zip([ResponseCode::Refused, ResponseCode::NXDomain]) {
                let mut query = Vec::with_capacity(512);
                let (_, client) = socket.recv_buf_from(&mut query).await.unwrap();
                socket.send_to(&reply(&query, code), client).await.unwrap();
            }
        };
        assert_eq!(tokio::join!(respond(&over_udp, BASE, &query, Transport::Udp), upstreams).0, expect);

        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (over_tcp, _dir) = resolver(vec![listener.local_addr().unwrap()]);
        let upstream = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            let query = read_message(&mut stream).await.unwrap();
            write_message(&mut stream, &reply(&query, ResponseCode::NXDomain)).await.unwrap();
        };
        assert_eq!(tokio::join!(respond(&over_tcp, BASE, &query, Transport::Tcp), upstream).0, expect);
    }
}
