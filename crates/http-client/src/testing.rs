//! An HTTP proxy on loopback, for tests.

use super::Proxies;
use http::Uri;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};

/// Proxy settings from a list of environment variables.
pub fn proxies(vars: &[(&str, &str)]) -> Proxies {
    Proxies::from_vars(|name| vars.iter().find(|it| it.0 == name).map(|it| it.1.to_owned()))
}

/// Reads the head of an HTTP request, and nothing after it.
pub async fn read_head(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<String> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(stream.read_u8().await?.into());
    }
    Ok(head)
}

/// Requires the credentials `user:p@ss`, and relays each connection to the requested port on 127.0.0.1.
#[derive(Debug)]
pub struct MockProxy {
    /// The address that it listens on.
    pub address: SocketAddr,
    requests: Arc<Mutex<Vec<String>>>,
}

impl MockProxy {
    /// Starts the proxy on a free port.
    pub async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let proxy = Self { address: listener.local_addr().expect("a bound socket"), requests: Arc::default() };
        let requests = Arc::clone(&proxy.requests);
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(relay(client, Arc::clone(&requests)));
            }
        });
        proxy
    }

    /// Its URL, with the credentials.
    pub fn url(&self) -> String {
        format!("http://user:p%40ss@{}", self.address)
    }

    /// The method and target of the first request on each connection.
    pub fn requests(&self) -> Vec<String> {
        self.requests.lock().expect("no relay panics").clone()
    }
}

async fn relay(mut client: TcpStream, requests: Arc<Mutex<Vec<String>>>) -> io::Result<()> {
    let head = read_head(&mut client).await?;
    let mut words = head.split(' ');
    let (method, target) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
    requests.lock().expect("no relay panics").push(format!("{method} {target}"));
    if !head.contains("Basic dXNlcjpwQHNz") {
        return client.write_all(b"HTTP/1.1 407 Proxy Authentication Required\r\ncontent-length: 0\r\n\r\n").await;
    }
    let port = target.parse::<Uri>().ok().and_then(|it| it.port_u16()).ok_or(io::ErrorKind::InvalidInput)?;
    let mut server = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await?;
    if method == "CONNECT" {
        client.write_all(b"HTTP/1.1 200 Connection established\r\n\r\n").await?;
    } else {
        server.write_all(head.as_bytes()).await?;
    }
    copy_bidirectional(&mut client, &mut server).await.map(drop)
}
