//! Clients for each protocol.

use crate::app::{Body, full};
use crate::within;
use bytes::Bytes;
use futures::{SinkExt as _, StreamExt as _};
use http::{HeaderMap, Request, Response};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use hyper::client::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use model::gateway::TlsCertificate;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{DigitallySignedStruct, SignatureScheme};
use serde_json::Value;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;

/// An HTTP connection.
pub(crate) enum Client {
    Http1(http1::SendRequest<Body>),
    Http2(http2::SendRequest<Body>),
}

/// A complete response.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) status: u16,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
}

impl Client {
    pub(crate) async fn http1(address: SocketAddr) -> Self {
        Self::over(connect(address).await, false).await
    }

    pub(crate) async fn http2(address: SocketAddr) -> Self {
        Self::over(connect(address).await, true).await
    }

    pub(crate) async fn over(io: impl AsyncRead + AsyncWrite + Unpin + Send + 'static, is_http2: bool) -> Self {
        if is_http2 {
            let (sender, connection) = http2::handshake(TokioExecutor::new(), TokioIo::new(io)).await.unwrap();
            tokio::spawn(connection);
            Self::Http2(sender)
        } else {
            let (sender, connection) = http1::handshake(TokioIo::new(io)).await.unwrap();
            tokio::spawn(connection);
            Self::Http1(sender)
        }
    }

    /// Sends a request and waits for the response's headers.
    pub(crate) async fn start(&mut self, mut request: Request<Body>) -> Response<Incoming> {
        match self {
            Self::Http1(sender) => {
                let host = request.uri().authority().unwrap().as_str().parse().unwrap();
                request.headers_mut().insert("host", host);
                *request.uri_mut() = request.uri().path_and_query().unwrap().clone().into();
                within(sender.ready()).await.unwrap();
                within(sender.send_request(request)).await.unwrap()
            }
            Self::Http2(sender) => within(sender.send_request(request)).await.unwrap(),
        }
    }

    pub(crate) async fn send(&mut self, request: Request<Body>) -> Answer {
        let (head, body) = self.start(request).await.into_parts();
        let body = within(body.collect()).await.unwrap().to_bytes();
        Answer { status: head.status.as_u16(), headers: head.headers, body }
    }

    pub(crate) async fn get(&mut self, target: &str) -> Answer {
        self.send(request("GET", target, &[], full(""))).await
    }
}

impl Answer {
    /// Returns the app's description of the request.
    #[track_caller]
    pub(crate) fn seen(&self) -> Value {
        assert_eq!(self.status, 200, "{self:?}");
        serde_json::from_slice(&self.body).unwrap()
    }

    pub(crate) fn text(&self) -> &str {
        str::from_utf8(&self.body).unwrap()
    }
}

/// Builds a request for a target such as `a.test/path`.
pub(crate) fn request(method: &str, target: &str, headers: &[(&str, &str)], body: Body) -> Request<Body> {
    let request = Request::builder().method(method).uri(format!("http://{target}"));
    headers.iter().fold(request, |request, (name, value)| request.header(*name, *value)).body(body).unwrap()
}

/// Sends one GET request on a new connection.
pub(crate) async fn get(address: SocketAddr, target: &str) -> Answer {
    Client::http1(address).await.get(target).await
}

pub(crate) async fn connect(address: SocketAddr) -> TcpStream {
    let stream = TcpStream::connect(address).await.unwrap();
    stream.set_nodelay(true).unwrap();
    stream
}

/// Sends text on a new connection, and returns everything until the gateway closes it.
pub(crate) async fn raw(address: SocketAddr, text: &str) -> String {
    let mut stream = connect(address).await;
    let _ = stream.write_all(text.as_bytes()).await;
    read_all(&mut stream).await
}

/// Reads until the connection is closed or reset.
pub(crate) async fn read_all(stream: &mut TcpStream) -> String {
    let mut read = Vec::new();
    let _ = within(stream.read_to_end(&mut read)).await;
    String::from_utf8(read).unwrap()
}

/// Sends text, closes the sending side, and returns the reply.
pub(crate) async fn finish(mut stream: TcpStream, text: &str) -> String {
    let _ = within(stream.write_all(text.as_bytes())).await;
    let _ = stream.shutdown().await;
    read_all(&mut stream).await
}

/// Opens a WebSocket and checks that it works.
pub(crate) async fn websocket(address: SocketAddr, host: &str) -> WebSocketStream<TcpStream> {
    let opening = tokio_tungstenite::client_async(format!("ws://{host}/ws"), connect(address).await);
    let mut socket = within(opening).await.unwrap().0;
    assert_echoes(&mut socket, Message::text("hi")).await;
    socket
}

pub(crate) async fn assert_echoes(socket: &mut WebSocketStream<TcpStream>, message: Message) {
    socket.send(message.clone()).await.unwrap();
    assert!(within(socket.next()).await.unwrap().unwrap() == message);
}

pub(crate) async fn close_code(mut socket: WebSocketStream<TcpStream>) -> u16 {
    let Message::Close(Some(frame)) = within(socket.next()).await.unwrap().unwrap() else {
        panic!("not a close frame")
    };
    frame.code.into()
}

/// Connects with TLS, accepting any certificate.
pub(crate) async fn tls(address: SocketAddr, name: &str, alpn: &str) -> std::io::Result<TlsStream<TcpStream>> {
    let builder = rustls::ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let builder = builder.with_safe_default_protocol_versions().unwrap().dangerous();
    let mut config = builder.with_custom_certificate_verifier(Arc::new(AcceptAny)).with_no_client_auth();
    config.alpn_protocols = vec![alpn.into()];
    let name = ServerName::try_from(name.to_owned()).unwrap();
    within(tokio_rustls::TlsConnector::from(Arc::new(config)).connect(name, connect(address).await)).await
}

pub(crate) fn presents(stream: &TlsStream<TcpStream>, certificate: &TlsCertificate) -> bool {
    let presented = &stream.get_ref().1.peer_certificates().unwrap()[0];
    *presented == CertificateDer::from_pem_slice(certificate.chain.as_bytes()).unwrap()
}

#[derive(Debug)]
struct AcceptAny;

type Verified<T> = Result<T, rustls::Error>;

impl ServerCertVerifier for AcceptAny {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Verified<ServerCertVerified> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Verified<HandshakeSignatureValid> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Verified<HandshakeSignatureValid> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ECDSA_NISTP256_SHA256]
    }
}
