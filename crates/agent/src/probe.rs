//! Runs health and readiness checks.

mod listeners;
mod offline;
mod tcp;

pub(crate) use listeners::is_visible;
pub(crate) use offline::{OfflineProbe, socket_inside};

use crate::docker::Docker;
use crate::http_get::{self, GetRequest, Tls};
use agent_core::{FailedResponse as Failed, HttpGet, Probe, ProbeOutcome};
use hyper::header::CONTENT_TYPE;
use hyper::{HeaderMap, StatusCode};
use link::causes::with_causes;
use model::{ClosedPort, InstanceId, ReadinessResponse, Redactor};
use std::time::Duration;
use tcp::TcpCheck;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::{Instant, timeout_at};

/// Bytes of a readiness response body to keep.
const MAX_BODY: usize = 1_000;

/// Bytes of a failed health check's response body to keep.
const MAX_FAILED_BODY: usize = 1_000;

/// Bytes of the content type to keep.
const MAX_CONTENT_TYPE: usize = 200;

/// Runs checks against instances. Clones share state.
#[derive(Clone)]
pub(crate) struct Prober {
    tls: Tls,
}

/// Why a request got no response.
struct RequestError {
    /// The error message.
    message: String,
    /// Whether the connection was refused.
    refused: bool,
}

impl From<String> for RequestError {
    fn from(message: String) -> Self {
        Self { message, refused: false }
    }
}

impl From<RequestError> for ProbeOutcome {
    fn from(it: RequestError) -> Self {
        if it.refused { Self::Refused(it.message) } else { Self::Failure(it.message) }
    }
}

/// The relevant parts of an HTTP response.
struct ProbeResponse {
    status: StatusCode,
    content_type: String,
    body: Vec<u8>,
}

impl Prober {
    pub(crate) fn new() -> Self {
        // An instance's certificate names a service, not the probed address. Marathon does not verify it either.
        Self { tls: Tls::insecure() }
    }

    /// Runs a health check. Returns within `deadline`, or slightly later if it must call Docker. A command's output is
    /// shown only with a `redactor`.
    pub(crate) async fn probe(
        &self,
        docker: &Docker,
        instance: InstanceId,
        probe: &Probe,
        deadline: Duration,
        redactor: Option<&Redactor>,
    ) -> ProbeOutcome {
        match probe {
            Probe::Http { get, ignore_1xx, forwarded_to, host_network } => {
                let ProbeResponse { status, body, .. } = match self
                    .get(get, MAX_FAILED_BODY, is_failure, deadline)
                    .await
                {
                    Ok(response) => response,
                    Err(error) if *host_network || error.message == timeout_message(deadline) => return error.into(),
                    Err(error) => {
                        return explain(docker, instance, forwarded_to.unwrap_or(get.port), error.into()).await;
                    }
                };
                if !is_failure(status) {
                    return ProbeOutcome::Success;
                }
                if status.is_informational() && *ignore_1xx {
                    return ProbeOutcome::Ignored;
                }
                let is_shown = !body.is_empty() && (!host_network || owns_port(docker, instance, get).await);
                let body = if is_shown { String::from_utf8_lossy(&body).into_owned() } else { String::new() };
                ProbeOutcome::HttpFailure(Failed { status: status.as_u16(), cause: format!("returned {status}"), body })
            }
            Probe::Tcp { host, port, forwarded_to, host_network } => {
                let check = TcpCheck { docker, instance, host, port: *port, timeout: deadline };
                let outcome = match forwarded_to {
                    Some(container_port) => check.published(*container_port).await,
                    None if *host_network => return check.on_host_network().await,
                    None => check.direct().await,
                };
                if matches!(outcome, ProbeOutcome::Refused(_)) {
                    return explain(docker, instance, forwarded_to.unwrap_or(*port), outcome).await;
                }
                outcome
            }
            Probe::Command { container, command } => {
                docker.run_check_command(instance, container, command, deadline, redactor).await
            }
        }
    }

    /// Runs a readiness check. `sharer` is set for an instance on the host network, where any process may own the port.
    /// The body is then returned only if the instance owns it, so that an app cannot read other services' responses.
    pub(crate) async fn ready(
        &self,
        get: &HttpGet,
        deadline: Duration,
        sharer: Option<(&Docker, InstanceId)>,
    ) -> Result<ReadinessResponse, String> {
        let ProbeResponse { status, content_type, body } =
            self.get(get, MAX_BODY, |_| true, deadline).await.map_err(|it| it.message)?;
        let status = status.as_u16();
        if let Some((docker, instance)) = sharer
            && !owns_port(docker, instance, get).await
        {
            let body = "(hidden: cannot verify that this port on the node belongs to the instance)";
            return Ok(ReadinessResponse { status, content_type: "text/plain".to_owned(), body: body.to_owned() });
        }
        let body = String::from_utf8_lossy(&body).into_owned();
        Ok(ReadinessResponse { status, content_type, body })
    }

    /// Sends a `GET` request. If `wants_body`, reads up to `max_body` bytes until the deadline. Never follows
    /// redirects, so a check can reach only its own instance.
    async fn get(
        &self,
        get: &HttpGet,
        max_body: usize,
        wants_body: impl Fn(StatusCode) -> bool,
        deadline: Duration,
    ) -> Result<ProbeResponse, RequestError> {
        let until = Instant::now() + deadline;
        let asked = timeout_at(until, self.send_request(get)).await;
        let mut response = asked.unwrap_or_else(|_| Err(timeout_message(deadline).into()))?;
        let mut body = Vec::new();
        while wants_body(response.status)
            && body.len() < max_body
            && let Ok(Ok(Some(chunk))) = timeout_at(until, response.chunk()).await
        {
            body.extend_from_slice(&chunk);
        }
        body.truncate(max_body);
        Ok(ProbeResponse { status: response.status, content_type: content_type(&response.headers), body })
    }

    async fn send_request(&self, get: &HttpGet) -> Result<http_get::GetResponse, RequestError> {
        let HttpGet { host, port, path, .. } = get;
        let authority = authority(get);
        let stream = TcpStream::connect((host.as_str(), *port)).await;
        let stream = stream.map_err(|it| RequestError {
            refused: is_refusal(&it),
            message: format!("cannot connect to {authority}: {it}"),
        })?;
        let tls = get.tls.then_some(&self.tls);
        let response = http_get::get(stream, &GetRequest { tls, host, authority: &authority, target: path }).await;
        let scheme = if get.tls { "https" } else { "http" };
        response.map_err(|it| format!("GET {scheme}://{authority}{path}: {}", with_causes(&it)).into())
    }
}

/// Replaces the cause of a failed connection with where the container listens, if its port is closed.
async fn explain(docker: &Docker, instance: InstanceId, container_port: u16, outcome: ProbeOutcome) -> ProbeOutcome {
    let listening = tcp::look_up(docker, instance, listeners::addresses).await.flatten();
    match (outcome, listening.and_then(|it| ClosedPort::of(container_port, &it))) {
        (ProbeOutcome::Refused(_), Some(closed)) => ProbeOutcome::Refused(closed.to_string()),
        (ProbeOutcome::Failure(_), Some(closed)) => ProbeOutcome::Failure(closed.to_string()),
        (outcome, _) => outcome,
    }
}

/// Returns whether this status fails a health check.
fn is_failure(status: StatusCode) -> bool {
    !(status.is_success() || status.is_redirection())
}

fn is_refusal(error: &std::io::Error) -> bool {
    error.kind() == std::io::ErrorKind::ConnectionRefused
}

/// Returns whether only the instance listens on the probed address.
async fn owns_port(docker: &Docker, instance: InstanceId, get: &HttpGet) -> bool {
    let (Ok(containers), Ok(addresses)) =
        (docker.main_pids(instance).await, lookup_host((get.host.as_str(), get.port)).await)
    else {
        return false;
    };
    let addresses: Vec<_> = addresses.collect();
    tokio::task::spawn_blocking(move || listeners::is_exclusive(&containers, &addresses)).await.unwrap_or(false)
}

fn content_type(headers: &HeaderMap) -> String {
    headers.get(CONTENT_TYPE).map(|it| text(it.as_bytes())).unwrap_or_default()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(&bytes[..bytes.len().min(MAX_CONTENT_TYPE)]).into_owned()
}

/// Formats `host:port`, with brackets around an IPv6 address.
fn authority(get: &HttpGet) -> String {
    if get.host.contains(':') { format!("[{}]:{}", get.host, get.port) } else { format!("{}:{}", get.host, get.port) }
}

fn timeout_message(deadline: Duration) -> String {
    format!("no response within {} ms", deadline.as_millis())
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    /// Starts a server that sends `response` on every connection, and counts the connections.
    async fn server(response: &'static str) -> (HttpGet, tokio::sync::watch::Receiver<u32>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let (asked, count) = tokio::sync::watch::channel(0);
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                asked.send_modify(|it| *it += 1);
                let mut request = [0; 1024];
                let _ = stream.read(&mut request).await;
                let _ = stream.write_all(response.as_bytes()).await;
            }
        });
        (HttpGet { host: "127.0.0.1".into(), port, path: "/ready".into(), tls: false }, count)
    }

    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test]
    async fn response_has_status_type_and_truncated_body() {
        let long: &'static str =
            format!("HTTP/1.1 503 Busy\r\ncontent-type: text/x\r\ncontent-length: 5000\r\n\r\n{}", "x".repeat(5000))
                .leak();
        let (get, _) = server(long).await;
        let response = Prober::new().ready(&get, SECOND, None).await.unwrap();
        assert_eq!((response.status, response.content_type.as_str(), response.body.len()), (503, "text/x", 1_000));
    }

    #[tokio::test]
    async fn stalled_body_still_yields_status() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let get = HttpGet { host: "127.0.0.1".into(), port, path: "/".into(), tls: false };
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let response = b"HTTP/1.1 503 Busy\r\ncontent-length: 5000\r\n\r\nno database";
            stream.write_all(response).await.unwrap();
            std::future::pending::<()>().await;
        });
        let response = Prober::new().get(&get, 1_000, is_failure, 2 * SECOND).await.ok().unwrap();
        assert_eq!((response.status.as_u16(), response.body.as_slice()), (503, &b"no database"[..]));
    }

    #[tokio::test]
    async fn distinguishes_refused_connection_from_no_response() {
        // Reserve the port without listening on it.
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let port = socket.local_addr().unwrap().port();
        let caller = Prober::new();
        let get = |tls| HttpGet { host: "127.0.0.1".into(), port, path: "/".into(), tls };
        for tls in [false, true] {
            let silence = caller.get(&get(tls), 0, |_| false, SECOND).await.err().unwrap();
            assert!(silence.refused, "tls: {tls}: {}", silence.message);
        }
        let (mute, _) = server("").await;
        let silence = caller.get(&mute, 0, |_| false, Duration::from_millis(100)).await.err().unwrap();
        assert!(!silence.refused, "{}", silence.message);
    }

    #[tokio::test]
    async fn does_not_follow_redirects() {
        let (target, asked) = server("HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").await;
        let redirect: &'static str =
            format!("HTTP/1.1 302 Found\r\nlocation: http://127.0.0.1:{}/\r\ncontent-length: 0\r\n\r\n", target.port)
                .leak();
        let (get, _) = server(redirect).await;
        assert_eq!(Prober::new().ready(&get, SECOND, None).await.unwrap().status, 302);
        assert_eq!(*asked.borrow(), 0);
    }

    #[tokio::test]
    async fn https_check_fails_against_plain_http() {
        let (get, _) = server("HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").await;
        let response = Prober::new().ready(&HttpGet { tls: true, ..get.clone() }, SECOND, None).await;
        let message = response.unwrap_err();
        assert!(message.starts_with(&format!("GET https://127.0.0.1:{}/ready: ", get.port)), "{message}");
    }

    /// A server with a self-signed certificate for another name.
    struct TlsServer(std::process::Child, u16);

    impl TlsServer {
        fn new(dir: &std::path::Path) -> Option<Self> {
            let openssl = |args: &str| {
                let mut command = std::process::Command::new("openssl");
                command.args(args.split(' ')).current_dir(dir);
                command.stdin(std::process::Stdio::piped()).stdout(std::process::Stdio::null());
                command.stderr(std::process::Stdio::null());
                command
            };
            let made = "req -x509 -newkey rsa:2048 -nodes -subj /CN=elsewhere.example -keyout key -out cert -days 1";
            openssl(made).status().ok().filter(std::process::ExitStatus::success)?;
            let port = std::net::TcpListener::bind("127.0.0.1:0").ok()?.local_addr().ok()?.port();
            std::fs::write(dir.join("ready"), "fine").ok()?;
            let server = format!("s_server -accept 127.0.0.1:{port} -key key -cert cert -WWW");
            Some(Self(openssl(&server).spawn().ok()?, port))
        }
    }

    impl Drop for TlsServer {
        fn drop(&mut self) {
            let _ = self.0.kill();
            let _ = self.0.wait();
        }
    }

    #[tokio::test]
    async fn does_not_verify_instance_certificates() {
        let dir = tempfile::tempdir().unwrap();
        let Some(server) = TlsServer::new(dir.path()) else {
            test_skip::skip("openssl is not installed: run scripts/setup openssl");
            return;
        };
        let get = HttpGet { host: "127.0.0.1".into(), port: server.1, path: "/ready".into(), tls: true };
        let caller = Prober::new();
        let mut response = caller.ready(&get, SECOND, None).await;
        for _ in 0..100 {
            if response.is_ok() {
                break;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
            response = caller.ready(&get, SECOND, None).await;
        }
        let response = response.unwrap();
        assert_eq!((response.status, response.body.as_str()), (200, "fine"));
    }

    #[test]
    fn brackets_ipv6_addresses() {
        let get = HttpGet { host: "fd00::2".into(), port: 80, path: "/".into(), tls: false };
        assert_eq!(authority(&get), "[fd00::2]:80");
    }
}
