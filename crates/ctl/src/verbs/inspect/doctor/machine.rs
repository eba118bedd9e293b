//! What a node needs of its machine: whether it answers here.

use std::path::Path;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpStream, UnixStream};

/// Where the engine listens unless it was told otherwise.
const DOCKER: &str = "/var/run/docker.sock";
const CONSUL: &str = "127.0.0.1:8500";

/// What runs on this machine answers at once.
const PATIENCE: Duration = Duration::from_secs(2);

/// Whether the Docker engine answers, and which version it is.
pub(super) async fn docker() -> Result<String, String> {
    if !Path::new(DOCKER).exists() {
        return Err(format!("there is no engine at {DOCKER}"));
    }
    let answer = within(async { ask(UnixStream::connect(DOCKER).await?, "/version").await }).await;
    let answer = answer.map_err(|why| format!("the engine at {DOCKER} does not answer: {why}"))?;
    let version = answer["Version"].as_str().unwrap_or("of no known version");
    Ok(format!("the engine answers, {version}"))
}

/// Whether a Consul agent answers, and which version it is.
pub(super) async fn consul() -> Result<String, String> {
    let answer = within(async { ask(TcpStream::connect(CONSUL).await?, "/v1/agent/self").await }).await;
    let answer = answer.map_err(|why| format!("no agent answers at {CONSUL}: {why}"))?;
    let version = answer["Config"]["Version"].as_str().unwrap_or("of no known version");
    Ok(format!("an agent answers, {version}"))
}

async fn within(answer: impl Future<Output = std::io::Result<serde_json::Value>>) -> Result<serde_json::Value, String> {
    match tokio::time::timeout(PATIENCE, answer).await {
        Ok(answer) => answer.map_err(|it| it.to_string()),
        Err(_) => Err(format!("nothing for {} s", PATIENCE.as_secs())),
    }
}

/// One question by HTTP 1.0, which ends the connection behind its answer.
async fn ask(mut stream: impl AsyncRead + AsyncWrite + Unpin, path: &str) -> std::io::Result<serde_json::Value> {
    stream.write_all(format!("GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n").as_bytes()).await?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await?;
    let body = answer.split_once("\r\n\r\n").map_or("", |it| it.1);
    serde_json::from_str(body).map_err(|_| std::io::Error::other(answer.lines().next().unwrap_or("nothing").to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_answer_is_read_to_its_end() {
        let (mine, mut theirs) = tokio::io::duplex(1024);
        let answer = b"HTTP/1.0 200 OK\r\n\r\n{\"Version\": \"20.10\"}";
        theirs.write_all(answer).await.unwrap();
        theirs.shutdown().await.unwrap();
        assert_eq!(ask(mine, "/version").await.unwrap()["Version"], "20.10");
        let (mine, mut theirs) = tokio::io::duplex(1024);
        theirs.write_all(b"HTTP/1.0 403 Forbidden\r\n\r\n").await.unwrap();
        theirs.shutdown().await.unwrap();
        assert_eq!(ask(mine, "/").await.unwrap_err().to_string(), "HTTP/1.0 403 Forbidden");
    }
}
