//! Where HTTP/1 messages begin and end on a connection that carries several.

use crate::client::connect;
use crate::cluster::{Cluster, EDGE, FAR};
use crate::connections::{accept, manual_app};
use crate::wire::Message;
use crate::within;
use socket2::SockRef;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;

const NEXT: &str = "GET /next HTTP/1.1\r\nhost: a.test\r\n\r\n";

/// Starts an app that responds to each complete request with its first line, body and number of trailers.
async fn echo_app() -> SocketAddr {
    let (listener, address) = manual_app().await;
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(async move {
                let mut stream = BufReader::new(stream);
                while let Ok(mut request) = Message::read_head(&mut stream).await {
                    request.read_body(&mut stream).await;
                    if !request.is_complete {
                        break;
                    }
                    let text =
                        format!("{} [{}] {}", request.start, request.body.escape_ascii(), request.trailers.len());
                    let response = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{text}", text.len());
                    stream.write_all(response.as_bytes()).await.unwrap();
                }
            });
        }
    });
    address
}

async fn response(client: &mut BufReader<TcpStream>) -> Message {
    let mut response = within(Message::read_head(client)).await.unwrap();
    within(response.read_body(client)).await;
    response
}

async fn assert_closed(client: &mut BufReader<TcpStream>) {
    let mut rest = String::new();
    let _ = within(client.read_to_string(&mut rest)).await;
    assert_eq!(rest, "");
}

#[tokio::test]
async fn pipelined_requests_are_answered_in_order_however_they_are_split() {
    let requests = [
        ("POST /1 HTTP/1.1\r\nhost: a.test\r\ncontent-length: 5\r\n\r\nGET /\r\n", "POST /1 [GET /] 0"),
        ("GET /2?a=<\" HTTP/1.1\r\nhost: a.test\r\n\r\n", "GET /2?a=%3C%22 [] 0"),
        ("PUT /3 HTTP/1.1\nhost: a.test\ntransfer-encoding: chunked\n\n1\r\n<\r\n0\r\nsum: 1\r\n\r\n", "PUT /3 [<] 1"),
        ("GET /4 HTTP/1.0\r\nhost: a.test\r\nconnection: keep-alive\r\n\r\n", "GET /4 [] 0"),
        (NEXT, "GET /next [] 0"),
    ];
    let bytes = requests.map(|it| it.0).concat().into_bytes();
    for node in [EDGE, FAR] {
        let mut cluster = Cluster::start();
        cluster.web("a", node, echo_app().await);
        for piece in [1, 7, 50, bytes.len()] {
            let mut client = BufReader::new(connect(cluster.http).await);
            client.get_ref().set_nodelay(true).unwrap();
            for piece in bytes.chunks(piece) {
                client.write_all(piece).await.unwrap();
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            for (_, expect) in requests {
                assert_eq!(String::from_utf8(response(&mut client).await.body).unwrap(), expect, "by {piece}");
            }
        }
    }
}

#[tokio::test]
async fn nothing_is_read_after_a_request_whose_end_is_in_doubt() {
    for node in [EDGE, FAR] {
        let mut cluster = Cluster::start();
        cluster.web("a", node, echo_app().await);
        for (host, rest, status) in [
            ("a.test", "transfer-encoding: chunked\r\ncontent-length: 3\r\n\r\n0\r\n\r\n", "200"),
            ("a.test", "transfer-encoding: chunked\r\n\r\n1\r\nab\r\n0\r\n\r\n", "400"),
            ("a.test", "transfer-encoding: chunked\r\n\r\n1;\na\r\n0\r\n\r\n", "400"),
            ("a.test", "transfer-encoding: chunked\r\n\r\n0\r\n", "400"),
            ("other.test", "transfer-encoding: chunked\r\n\r\n", "404"),
            ("other.test", "expect: 100-continue\r\ncontent-length: 100\r\n\r\n", "404"),
        ] {
            let mut client = BufReader::new(connect(cluster.http).await);
            client.write_all(format!("POST / HTTP/1.1\r\nhost: {host}\r\n{rest}{NEXT}").as_bytes()).await.unwrap();
            assert_eq!(response(&mut client).await.start, status, "{rest:?}");
            assert_closed(&mut client).await;
        }
    }
}

#[tokio::test]
async fn the_unread_body_of_a_refused_request_is_skipped() {
    let mut cluster = Cluster::start();
    cluster.web("a", EDGE, echo_app().await);
    let body = NEXT.replace("next", "body").repeat(10_000);
    let mut client = BufReader::new(connect(cluster.http).await);
    let head = format!("POST / HTTP/1.1\r\nhost: other.test\r\ncontent-length: {}\r\n\r\n", body.len());
    client.write_all([&head, &body, NEXT].concat().as_bytes()).await.unwrap();
    assert_eq!(response(&mut client).await.start, "404");
    assert_eq!(response(&mut client).await.body, b"GET /next [] 0");
}

#[tokio::test]
async fn what_an_app_sends_beyond_its_response_reaches_no_other_request() {
    let (mut cluster, (listener, address)) = (Cluster::with(|it| it.workers = 1), manual_app().await);
    cluster.web("a", EDGE, address);
    let mut client = BufReader::new(connect(cluster.http).await);
    let text = |body: &str| format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len());
    let mut apps = Vec::new();
    for (body, is_late) in [("one", false), ("two", true), ("three", false)] {
        client.write_all(NEXT.as_bytes()).await.unwrap();
        let (mut app, _) = accept(&listener).await;
        let (now, later) = if is_late { (String::new(), text("extra")) } else { (text("extra"), String::new()) };
        app.write_all((text(body) + &now).as_bytes()).await.unwrap();
        assert_eq!(response(&mut client).await.body, body.as_bytes());
        app.write_all(later.as_bytes()).await.unwrap();
        tokio::time::sleep(Duration::from_millis(50)).await;
        apps.push(app);
    }
}

#[tokio::test]
async fn line_breaks_that_follow_an_upgrade_request_reach_the_app() {
    for node in [EDGE, FAR] {
        let (mut cluster, (listener, address)) = (Cluster::start(), manual_app().await);
        cluster.web("a", node, address);
        let mut client = connect(cluster.http).await;
        let upgrade = "connection: upgrade\r\nupgrade: tcp\r\n\r\n";
        client.write_all(format!("GET / HTTP/1.1\r\nhost: a.test\r\n{upgrade}\r\n<").as_bytes()).await.unwrap();
        let (mut app, _) = accept(&listener).await;
        app.write_all(format!("HTTP/1.1 101 Upgraded\r\n{upgrade}").as_bytes()).await.unwrap();
        for expect in *b"\r\n<" {
            assert_eq!(within(app.read_u8()).await.unwrap(), expect);
        }
    }
}

#[tokio::test]
async fn a_trailer_cannot_replace_a_header_of_the_request() {
    for node in [EDGE, FAR] {
        let mut cluster = Cluster::start();
        cluster.web("a", node, echo_app().await);
        let mut client = BufReader::new(connect(cluster.http).await);
        let request = "POST / HTTP/1.1\r\nhost: a.test\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\
                       host: b.test\r\nauthorization: a\r\ncontent-type: a/b\r\ncontent-length: 1\r\nsum: 1\r\n\r\n";
        client.write_all(request.as_bytes()).await.unwrap();
        assert_eq!(response(&mut client).await.body, b"POST / [] 1");
    }
}

#[tokio::test]
async fn a_half_close_waits_for_a_slow_response_to_a_pipelined_request() {
    let (mut cluster, (listener, address)) = (Cluster::start(), manual_app().await);
    cluster.web("a", EDGE, address);
    let mut client = BufReader::new(connect(cluster.http).await);
    SockRef::from(client.get_ref()).set_tcp_cork(true).unwrap();
    client.write_all((NEXT.replace("a.test", "other.test") + NEXT).as_bytes()).await.unwrap();
    client.shutdown().await.unwrap();
    let (mut app, _) = accept(&listener).await;
    tokio::time::sleep(Duration::from_millis(1300)).await;
    app.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").await.unwrap();
    for status in ["404", "200"] {
        assert_eq!(response(&mut client).await.start, status);
    }
}

#[tokio::test]
async fn a_request_must_name_its_host_once() {
    let mut cluster = Cluster::start();
    cluster.web("a", EDGE, echo_app().await);
    for (head, status) in [
        ("GET a.test HTTP/1.1\r\nhost: b.test", "400"),
        ("OPTIONS a.test:80 HTTP/1.1\r\nhost: a.test", "400"),
        ("GET a.test HTTP/1.0", "400"),
        ("GET http://a.test/ HTTP/1.1", "400"),
        ("GET http://a.test/ HTTP/1.1\r\nhost: a.test\r\nhost: a.test", "400"),
        ("GET http://a.test/ HTTP/1.1\r\nhost: a.test, b.test", "400"),
        ("GET http://a.test/ HTTP/1.1\r\nhost: b.test", "200"),
        ("GET http://a.test/ HTTP/1.0", "200"),
    ] {
        let mut client = BufReader::new(connect(cluster.http).await);
        client.write_all(format!("{head}\r\n\r\n").as_bytes()).await.unwrap();
        assert_eq!(response(&mut client).await.start, status, "{head}");
    }
}

#[tokio::test]
async fn the_error_for_a_malformed_response_names_its_cause() {
    for node in [EDGE, FAR] {
        let (mut cluster, (listener, address)) = (Cluster::start(), manual_app().await);
        cluster.web("a", node, address);
        for (head, cause) in [
            ("1.0 200 OK\r\ntransfer-encoding: chunked", "HTTP/1.0"),
            ("1.1 200 OK\r\ntransfer-encoding: chunked, identity", "Transfer-Encoding"),
            ("1.1 200 OK\r\ntransfer-encoding: chunked\r\ntransfer-encoding: identity", "Transfer-Encoding"),
            ("1.1 200 OK\r\ntransfer-encoding: chunked, chunked", "Transfer-Encoding"),
            ("1.1 200 OK\r\ncontent-length: 1, 2", "Content-Length"),
            ("1.1 OK", "invalid status"),
        ] {
            let mut client = BufReader::new(connect(cluster.http).await);
            client.write_all(NEXT.replace("GET", "POST").as_bytes()).await.unwrap();
            let (mut app, _) = accept(&listener).await;
            app.write_all(format!("HTTP/{head}\r\n\r\n1\r\na\r\n0\r\n\r\n").as_bytes()).await.unwrap();
            let text = String::from_utf8(response(&mut client).await.body).unwrap();
            assert!(text.starts_with("502") && text.contains(cause), "{head}: {text}");
        }
    }
}

#[tokio::test]
async fn a_connection_on_which_a_forbidden_body_may_follow_is_not_reused() {
    let (mut cluster, (listener, address)) = (Cluster::with(|config| config.workers = 1), manual_app().await);
    cluster.web("a", EDGE, address);
    let (mut client, mut open) = (BufReader::new(connect(cluster.http).await), Vec::new());
    for (method, status, header) in [
        ("GET", "204", "transfer-encoding: chunked"),
        ("GET", "304", "transfer-encoding: chunked"),
        ("HEAD", "200", "transfer-encoding: chunked"),
        ("GET", "204", "content-length: 2"),
        ("GET", "304", "content-length: 2"),
        ("POST", "200", "content-length: 0"),
    ] {
        client.write_all(NEXT.replace("GET", method).as_bytes()).await.unwrap();
        let (mut app, _) = accept(&listener).await;
        app.write_all(format!("HTTP/1.1 {status} X\r\n{header}\r\n\r\n").as_bytes()).await.unwrap();
        assert_eq!(within(Message::read_head(&mut client)).await.unwrap().start, status);
        open.push(app);
    }
}
