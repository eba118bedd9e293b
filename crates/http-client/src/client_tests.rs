//! Requests through mock proxies on loopback.

use super::*;
use crate::testing::{MockProxy, proxies, read_head};
use crate::tls::{Certificate, TlsError};
use http_body_util::BodyExt;
use hyper_util::rt::TokioIo;
use link::causes::with_causes;
use std::path::PathBuf;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpListener;

/// A file of the test CA, which has signed a certificate for `localhost`.
fn testdata(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../agent/src/fetch/testdata").join(name)
}

fn client(proxies: Proxies) -> Client {
    Client::new(proxies, Duration::from_secs(30), &Trust::File(testdata("ca.pem")), true).unwrap()
}

fn through(variable: &str, url: &str) -> Client {
    client(proxies(&[(variable, url)]).including_loopback())
}

/// Sends the request's head back as a stream that stays open, or accepts an upgrade and echoes one byte.
async fn respond(mut stream: impl AsyncRead + AsyncWrite + Unpin) -> io::Result<()> {
    let head = read_head(&mut stream).await?;
    let response = if head.contains("upgrade: websocket") {
        "HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n".to_owned()
    } else {
        format!("HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n{:x}\r\n{head}\r\n", head.len())
    };
    stream.write_all(response.as_bytes()).await?;
    stream.flush().await?;
    let byte = stream.read_u8().await?;
    stream.write_u8(byte).await?;
    stream.flush().await
}

/// Starts a server, and returns its `host:port`.
async fn server(scheme: &'static str) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let read = |name: &str| std::fs::read(testdata(name)).unwrap();
    let acceptor = Certificate::new(&read("server.pem"), &read("server.key")).unwrap().acceptor([127, 0, 0, 1].into());
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            if scheme == "http" {
                tokio::spawn(respond(stream));
            } else if let Ok(stream) = acceptor.accept(stream).await {
                tokio::spawn(respond(stream));
            }
        }
    });
    format!("localhost:{port}")
}

/// Returns the head of the request as the server received it.
async fn get(client: &Client, url: &str) -> Result<String, legacy::Error> {
    let mut body = client.request(Request::get(url).body(Full::default()).unwrap()).await?.into_body();
    let chunk = body.frame().await.unwrap().unwrap().into_data().unwrap();
    Ok(String::from_utf8(chunk.to_vec()).unwrap())
}

#[tokio::test]
async fn sends_plain_http_to_the_proxy_with_its_full_url() {
    let (proxy, server) = (MockProxy::start().await, server("http").await);
    let url = format!("http://{server}/a?b");
    let head = get(&through("http_proxy", &proxy.url()), &url).await.unwrap();
    assert!(head.contains(&format!("host: {server}")), "{head}");
    assert_eq!(proxy.requests(), [format!("GET {url}")]);
}

#[tokio::test]
async fn tunnels_https_and_still_verifies_the_server() {
    let (proxy, server) = (MockProxy::start().await, server("https").await);
    let client = through("HTTPS_PROXY", &proxy.url());
    let head = get(&client, &format!("https://{server}/a")).await.unwrap();
    assert!(head.starts_with("GET /a ") && !head.contains("proxy-authorization"), "{head}");
    assert_eq!(proxy.requests(), [format!("CONNECT {server}")]);

    let error = get(&client, &format!("https://{}/", server.replace("localhost", "127.0.0.1"))).await.unwrap_err();
    assert!(matches!(TlsError::from_error(&error), Some(TlsError::NameMismatch { .. })), "{error:?}");
}

#[tokio::test]
async fn tunnels_websockets_with_and_without_tls() {
    for scheme in ["http", "https"] {
        let (proxy, server) = (MockProxy::start().await, server(scheme).await);
        let request = Request::get(format!("{scheme}://{server}/")).header("connection", "upgrade");
        let request = request.header("upgrade", "websocket").body(Full::default()).unwrap();
        let client = through("ALL_PROXY", &proxy.url());
        let response = client.request(request).await.unwrap();
        let mut socket = TokioIo::new(hyper::upgrade::on(response).await.unwrap());
        socket.write_u8(7).await.unwrap();
        socket.flush().await.unwrap();
        assert_eq!(socket.read_u8().await.unwrap(), 7);
        assert_eq!(proxy.requests(), [format!("CONNECT {server}")]);
    }
}

#[tokio::test]
async fn connects_to_loopback_directly() {
    let (proxy, server) = (MockProxy::start().await, server("http").await);
    let head = get(&client(proxies(&[("ALL_PROXY", &proxy.url())])), &format!("http://{server}/")).await.unwrap();
    assert!(!head.contains("proxy-authorization"), "{head}");
    assert_eq!(proxy.requests().len(), 0);
}

#[tokio::test]
async fn names_the_proxy_that_failed_but_not_its_password() {
    let (proxy, server) = (MockProxy::start().await, server("https").await);
    let client = through("https_proxy", &format!("http://user:s3cret@{}", proxy.address));
    let error = with_causes(&get(&client, &format!("https://{server}/")).await.unwrap_err());
    assert!(error.contains(&format!("through the proxy {} (https_proxy)", proxy.address)), "{error}");
    assert!(error.contains("authorization required") && !error.contains("s3cret"), "{error}");
}

#[tokio::test]
async fn connects_through_a_socks5_proxy() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = through("all_proxy", &format!("socks5h://{}", listener.local_addr().unwrap()));
    let proxy = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        let (mut greeting, mut request) = ([0; 3], [0; 16]);
        stream.read_exact(&mut greeting).await.unwrap();
        stream.write_all(&[5, 0]).await.unwrap();
        stream.read_exact(&mut request).await.unwrap();
        stream.write_all(&[5, 0, 0, 1, 0, 0, 0, 0, 0, 0]).await.unwrap();
        tokio::spawn(respond(stream));
        request
    };
    let url = format!("http://localhost:{}/a", listener.local_addr().unwrap().port());
    let (request, head) = tokio::join!(proxy, get(&client, &url));
    assert!(request.starts_with(b"\x05\x01\x00\x03\x09localhost"), "{request:?}");
    assert!(head.unwrap().starts_with("GET /a "));
}
