//! A minimal HTTP/1.1 client, so that client overhead does not skew results. It has one request in flight per
//! connection.

use anyhow::{Context as _, Result, bail};
use serde_json::Value;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

/// A server address with its TLS settings and token.
#[derive(Clone)]
pub(crate) struct ApiEndpoint {
    pub(crate) address: SocketAddr,
    /// `None` for plain HTTP.
    pub(crate) tls: Option<TlsConnector>,
    pub(crate) token: Option<String>,
}

impl From<SocketAddr> for ApiEndpoint {
    fn from(address: SocketAddr) -> Self {
        Self { address, tls: None, token: None }
    }
}

impl ApiEndpoint {
    /// Encodes a request, including the token.
    pub(crate) fn request(&self, method: &str, path: &str, body: &str) -> Vec<u8> {
        let who = self.token.as_ref().map(|it| format!("authorization: token={it}\r\n")).unwrap_or_default();
        encode_request(method, path, &who, body)
    }
}

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// A keep-alive connection.
pub(crate) struct Connection {
    stream: Box<dyn Stream>,
    buffer: Vec<u8>,
    /// The body of a chunked response.
    body: Vec<u8>,
}

/// A response. The body borrows the connection's buffer.
pub(crate) struct HttpResponse<'a> {
    pub(crate) status: u16,
    pub(crate) body: &'a [u8],
}

impl Connection {
    pub(crate) async fn open(door: impl Into<ApiEndpoint>) -> Result<Self> {
        let ApiEndpoint { address, tls, .. } = door.into();
        let stream = TcpStream::connect(address).await.with_context(|| address.to_string())?;
        stream.set_nodelay(true)?;
        let stream: Box<dyn Stream> = match tls {
            None => Box::new(stream),
            Some(tls) => Box::new(tls.connect(address.ip().into(), stream).await.context("TLS")?),
        };
        Ok(Self { stream, buffer: Vec::with_capacity(4096), body: Vec::new() })
    }

    /// Sends a request built by [`request`] and reads the whole response.
    pub(crate) async fn exchange(&mut self, request: &[u8]) -> Result<HttpResponse<'_>> {
        self.stream.write_all(request).await?;
        self.buffer.clear();
        let head = loop {
            self.read().await?;
            if let Some(at) = self.buffer.windows(4).position(|it| it == b"\r\n\r\n") {
                break at + 4;
            }
        };
        let text = std::str::from_utf8(&self.buffer[..head])?;
        let status = text.get(9..12).and_then(|it| it.parse().ok()).context("no status")?;
        let length = text.lines().find_map(|line| {
            let (name, value) = line.split_once(':')?;
            name.eq_ignore_ascii_case("content-length").then(|| value.trim().parse::<usize>().ok())?
        });
        let Some(length) = length else {
            if status == 204 || status == 304 {
                return Ok(HttpResponse { status, body: &[] });
            }
            if text.to_ascii_lowercase().contains("\r\ntransfer-encoding: chunked\r\n") {
                self.chunks(head).await?;
                return Ok(HttpResponse { status, body: &self.body });
            }
            bail!("response has no length: {text}")
        };
        self.buffer.reserve((head + length).saturating_sub(self.buffer.len()));
        while self.buffer.len() < head + length {
            self.read().await?;
        }
        Ok(HttpResponse { status, body: &self.buffer[head..head + length] })
    }

    /// Reads the chunks after the headers into `body`.
    async fn chunks(&mut self, head: usize) -> Result<()> {
        self.body.clear();
        self.buffer.drain(..head);
        self.buffer.reserve(256 * 1024);
        loop {
            let line = loop {
                if let Some(at) = self.buffer.windows(2).position(|it| it == b"\r\n") {
                    break at;
                }
                self.read().await?;
            };
            let size = usize::from_str_radix(std::str::from_utf8(&self.buffer[..line])?, 16)?;
            let (start, end) = (line + 2, line + 2 + size);
            while self.buffer.len() < end + 2 {
                self.read().await?;
            }
            self.body.extend_from_slice(&self.buffer[start..end]);
            self.buffer.drain(..end + 2);
            if size == 0 {
                return Ok(());
            }
        }
    }

    async fn read(&mut self) -> Result<()> {
        if self.stream.read_buf(&mut self.buffer).await? == 0 {
            bail!("the server closed the connection");
        }
        Ok(())
    }
}

/// Encodes an unauthenticated request.
pub(crate) fn request(method: &str, path: &str, body: &str) -> Vec<u8> {
    encode_request(method, path, "", body)
}

/// Encodes a request with an extra header line.
fn encode_request(method: &str, path: &str, line: &str, body: &str) -> Vec<u8> {
    let content = if body.is_empty() && method == "GET" {
        String::new()
    } else {
        format!("content-type: application/json\r\ncontent-length: {}\r\n", body.len())
    };
    let head = format!("{method} {path} HTTP/1.1\r\nhost: bench\r\naccept: application/json\r\n{line}{content}");
    format!("{head}\r\n{body}").into_bytes()
}

/// Sends one request on a new connection. Returns the status and the JSON body, or null if it is not JSON.
pub(crate) async fn send_request(
    door: impl Into<ApiEndpoint>,
    method: &str,
    path: &str,
    body: &str,
) -> Result<(u16, Value)> {
    let door = door.into();
    let request = door.request(method, path, body);
    let exchange = async {
        let mut connection = Connection::open(door).await?;
        let response = connection.exchange(&request).await?;
        Ok((response.status, serde_json::from_slice(response.body).unwrap_or(Value::Null)))
    };
    // The CLI waits as long.
    tokio::time::timeout(Duration::from_mins(1), exchange).await.with_context(|| format!("{method} {path}"))?
}
