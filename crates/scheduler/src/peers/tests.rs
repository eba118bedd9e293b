//! Transport tests over real sockets: ordering, reconnects and rejections.

use std::collections::BTreeMap;
use std::sync::mpsc;
use std::sync::{Arc, LazyLock, Mutex};
use std::time::{Duration, SystemTime};

use identity::{Ca, Role, Subject};
use raft::eraftpb::{Entry, Message, MessageType};

use super::*;

/// The CA of the cluster `test`.
pub(crate) static AUTHORITY: LazyLock<Ca> = LazyLock::new(|| Ca::generate("test", SystemTime::now()).unwrap());

/// Returns an identity in the cluster `test`.
pub(crate) fn identity(role: Role) -> Identity {
    let subject = Subject { cluster: "test".to_owned(), role, since: 0 };
    Identity::new(AUTHORITY.issue_credentials(&subject, SystemTime::now()).unwrap()).unwrap()
}

pub(crate) fn config(id: u64, addresses: &[(u64, String)]) -> Config {
    let addresses = addresses.iter().cloned().collect::<BTreeMap<_, _>>();
    let mut initial_members: Vec<u64> = addresses.keys().copied().chain([id]).collect();
    initial_members.sort_unstable();
    let member = Member { disk: id, ..Member::default() };
    Config { cluster: "test".to_owned(), id, member, initial_members, addresses, identity: identity(Role::Member(id)) }
}

/// Returns the membership of a cluster that has no state yet.
pub(crate) fn empty_membership() -> MembershipSource {
    Arc::new(|| (Arc::new(cluster::State::new()), crate::member::Membership::default()))
}

pub(super) fn inbox() -> (Inbox, mpsc::Receiver<PeerEvent>) {
    let (sender, receiver) = mpsc::channel();
    (Arc::new(move |news| drop(sender.send(news))), receiver)
}

/// Returns server 1's hello to server 2 while both are bootstrapping.
pub(super) fn hello() -> Hello {
    let member = Member { disk: 1, ..Member::default() };
    Hello { protocol: PROTOCOL, cluster: "test".to_owned(), from: 1, to: 2, member, founders: vec![1, 2] }
}

fn message(index: u64, data: usize) -> Message {
    let entry = Entry { data: vec![1; data].into(), ..Entry::default() };
    Message {
        msg_type: MessageType::MsgAppend,
        from: 1,
        to: 2,
        index,
        entries: vec![entry].into(),
        ..Message::default()
    }
}

/// Listens as server 2. Returns the address, the listener and its events.
async fn listening() -> (String, Listener, mpsc::Receiver<PeerEvent>) {
    let socket = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = socket.local_addr().unwrap().to_string();
    let (inbox, news) = inbox();
    let listener = Listener::new(config(2, &[(1, String::new())]), inbox, empty_membership());
    let accepting = listener.clone();
    tokio::spawn(async move {
        while let Ok((stream, _)) = socket.accept().await {
            let accepting = accepting.clone();
            tokio::spawn(async move { accepting.accept(stream).await.map(drop) });
        }
    });
    (address, listener, news)
}

fn received(news: &mpsc::Receiver<PeerEvent>, n: usize) -> Vec<Message> {
    let mut messages = Vec::new();
    while messages.len() < n {
        match news.recv_timeout(Duration::from_secs(5)).expect("messages arrive") {
            PeerEvent::Messages(more) => messages.extend(more),
            other => panic!("{other:?}"),
        }
    }
    messages
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_arrive_in_order_and_large_snapshots_in_parts() {
    let (address, _listener, received_news) = listening().await;
    let (inbox, sender_news) = inbox();
    let mut peers = Peers::dial(&config(1, &[(2, address)]), &inbox);
    peers.send((1..=50).map(|it| message(it, 10_000)).collect());
    let messages = received(&received_news, 50);
    assert_eq!(messages, (1..=50).map(|it| message(it, 10_000)).collect::<Vec<_>>());

    let mut snapshot = message(51, 0);
    snapshot.set_msg_type(MessageType::MsgSnapshot);
    snapshot.mut_snapshot().data = (0..5_000_001_u32).map(|it| it as u8).collect::<Vec<_>>().into();
    snapshot.mut_snapshot().mut_metadata().index = 9;
    peers.send(vec![message(50, 1), snapshot.clone(), message(52, 1)]);
    let messages = received(&received_news, 3);
    assert_eq!([messages[0].index, messages[1].index], [50, 52], "other messages do not wait for the snapshot");
    assert_eq!(messages[2], snapshot);
    let sent = sender_news.recv_timeout(Duration::from_secs(5)).unwrap();
    assert!(matches!(sent, PeerEvent::SnapshotSent(2, true)), "{sent:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn preserves_order_after_partial_writes() {
    let socket = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (inbox, _sender_news) = inbox();
    let mut peers = Peers::dial(&config(1, &[(2, socket.local_addr().unwrap().to_string())]), &inbox);
    let (inbox, received_news) = self::inbox();
    // The inbox blocks until the gate is dropped.
    let (gate, gated) = std::sync::mpsc::channel::<()>();
    let gated = Mutex::new(gated);
    let inbox: Inbox = Arc::new(move |news| {
        let _ = gated.lock().unwrap().recv();
        inbox(news);
    });
    let listener = Listener::new(config(2, &[(1, String::new())]), inbox, empty_membership());
    let (stream, _) = socket.accept().await.unwrap();
    assert!(matches!(listener.accept(stream).await, Ok(Accepted::Peer(1, _))));
    // While the receiver is blocked, overflow the socket buffers with single messages of varying size.
    let lengths: Vec<usize> = (1..=400).map(|n| n * 7919 % 100_000).collect();
    for (n, length) in lengths.iter().enumerate() {
        peers.send(vec![message(n as u64, *length)]);
    }
    peers.broadcast_clock(cluster::ClusterTime(7));
    drop(gate);
    let mut messages = Vec::new();
    let mut reported = false;
    while messages.len() < lengths.len() || !reported {
        match received_news.recv_timeout(Duration::from_secs(20)).expect("all arrive") {
            PeerEvent::Messages(more) => messages.extend(more),
            PeerEvent::Clock(1, reading, _) => reported = reading.moment == cluster::ClusterTime(7),
            other => panic!("{other:?}"),
        }
    }
    let expect: Vec<_> = lengths.iter().enumerate().map(|(n, length)| message(n as u64, *length)).collect();
    assert!(messages == expect, "{} messages, all of them in order", messages.len());
}

#[tokio::test(flavor = "multi_thread")]
async fn reconnects_to_late_or_restarted_peer() {
    let socket = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = socket.local_addr().unwrap();
    drop(socket);
    let (inbox, news) = inbox();
    let mut peers = Peers::dial(&config(1, &[(2, address.to_string())]), &inbox);
    let first = news.recv_timeout(Duration::from_secs(5)).unwrap();
    assert!(matches!(first, PeerEvent::Unreachable(2)), "{first:?}");

    let socket = tokio::net::TcpListener::bind(address).await.unwrap();
    for _ in 0..2 {
        let (stream, _) = socket.accept().await.unwrap();
        let (inbox, received_news) = self::inbox();
        let listener = Listener::new(config(2, &[(1, String::new())]), inbox, empty_membership());
        assert!(matches!(listener.accept(stream).await, Ok(Accepted::Peer(1, _))));
        peers.send(vec![message(1, 1)]);
        assert_eq!(received(&received_news, 1).len(), 1);
        listener.close();
        drop(received_news);
        // A broken connection is only detected on a write.
        for _ in 0..5 {
            peers.send(vec![message(2, 1)]);
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}

#[tokio::test]
async fn rejects_and_counts_invalid_peers() {
    let listener = Listener::new(config(2, &[(1, String::new())]), inbox().0, empty_membership());
    let hello = hello();
    let check = |hello: Hello| listener.inner.check(&hello);
    assert_eq!(check(hello.clone()), Ok(()));
    let refused = [
        (Hello { protocol: 9, ..hello.clone() }, ConnectionRejection::Protocol { theirs: 9 }),
        (Hello { cluster: "x".to_owned(), ..hello.clone() }, ConnectionRejection::Cluster { theirs: "x".to_owned() }),
        (Hello { to: 3, ..hello.clone() }, ConnectionRejection::WrongRecipient { from: 1, to: 3 }),
        (Hello { from: 7, founders: Vec::new(), ..hello.clone() }, ConnectionRejection::Unknown { from: 7 }),
        (
            Hello { founders: vec![1, 2, 3], ..hello },
            ConnectionRejection::InitialMembersMismatch { from: 1, theirs: vec![1, 2, 3], own: vec![1, 2] },
        ),
    ];
    for (hello, refusal) in refused {
        assert_eq!(check(hello), Err(refusal));
    }

    let socket = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut unknown = tokio::net::TcpStream::connect(socket.local_addr().unwrap()).await.unwrap();
    tokio::io::AsyncWriteExt::write_all(&mut unknown, b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
    let (stream, _) = socket.accept().await.unwrap();
    assert!(matches!(listener.accept(stream).await, Err(ConnectionRejection::NoGreeting)));
    assert_eq!(listener.n_refused(), 1);
}
