//! Checks that this host has the services that a node needs.

use super::finding::{Finding, Status};
use crate::platform::{self, DOCKER_SOCKET as DOCKER};
use std::path::Path;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;

const CONSUL: &str = "127.0.0.1:8500";

/// Local services respond quickly.
const TIMEOUT: Duration = Duration::from_secs(2);

pub(super) async fn check() -> [Finding; 2] {
    let finding = |check, result: Result<String, String>, status, remedy: &str| match result {
        Ok(version) => Finding::passed(check, version),
        Err(error) => Finding::new(check, status, error, remedy),
    };
    let optional = "for service discovery, run a Consul agent and set `consul.address` in agent.toml";
    [
        finding(
            "docker",
            docker().await,
            Status::Wrong,
            "a node needs Docker; install it and run `systemctl start docker`",
        ),
        finding("consul", consul().await, Status::Odd, optional),
    ]
}

/// Returns the Docker daemon's version, or why it is unavailable.
async fn docker() -> Result<String, String> {
    if cfg!(unix) && !Path::new(DOCKER).exists() {
        return Err(format!("no Docker socket at {DOCKER}"));
    }
    let response = with_timeout(async { get_json(platform::connect_to_docker().await?, "/version").await }).await;
    let response = response.map_err(|why| format!("the Docker daemon at {DOCKER} is not responding: {why}"))?;
    let version = response["Version"].as_str().unwrap_or("unknown");
    Ok(format!("running, version {version}"))
}

/// Returns the Consul agent's version, or why it is unavailable.
async fn consul() -> Result<String, String> {
    let response = with_timeout(async { get_json(TcpStream::connect(CONSUL).await?, "/v1/agent/self").await }).await;
    let response = response.map_err(|why| format!("no Consul agent is responding at {CONSUL}: {why}"))?;
    let version = response["Config"]["Version"].as_str().unwrap_or("unknown");
    Ok(format!("running, version {version}"))
}

async fn with_timeout(
    response: impl Future<Output = std::io::Result<serde_json::Value>>,
) -> Result<serde_json::Value, String> {
    match tokio::time::timeout(TIMEOUT, response).await {
        Ok(response) => response.map_err(|it| it.to_string()),
        Err(_) => Err(format!("timed out after {} s", TIMEOUT.as_secs())),
    }
}

/// Sends an HTTP/1.0 request, so that the server closes the connection after its response.
async fn get_json(mut stream: impl AsyncRead + AsyncWrite + Unpin, path: &str) -> std::io::Result<serde_json::Value> {
    stream.write_all(format!("GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n").as_bytes()).await?;
    let mut response = String::new();
    stream.read_to_string(&mut response).await?;
    let body = response.split_once("\r\n\r\n").map_or("", |it| it.1);
    serde_json::from_str(body)
        .map_err(|_| std::io::Error::other(response.lines().next().unwrap_or("nothing").to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn reads_response_until_eof() {
        let (mine, mut theirs) = tokio::io::duplex(1024);
        let response = b"HTTP/1.0 200 OK\r\n\r\n{\"Version\": \"20.10\"}";
        theirs.write_all(response).await.unwrap();
        theirs.shutdown().await.unwrap();
        assert_eq!(get_json(mine, "/version").await.unwrap()["Version"], "20.10");
        let (mine, mut theirs) = tokio::io::duplex(1024);
        theirs.write_all(b"HTTP/1.0 403 Forbidden\r\n\r\n").await.unwrap();
        theirs.shutdown().await.unwrap();
        assert_eq!(get_json(mine, "/").await.unwrap_err().to_string(), "HTTP/1.0 403 Forbidden");
    }
}
