//! Tests of the binary and its package, without Docker.

mod admin_token;
mod bootstrap;
mod browser;
mod command_line;
mod connection_limits;
mod dev;
mod enrollment;
mod folders;
mod gateway;
mod install_script;
mod package;
mod released;
mod shell;

use std::fs::File;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// The timeout for any wait.
const TIMEOUT: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// A server process that is killed on drop.
struct TestServer {
    child: Child,
    address: SocketAddr,
    dir: tempfile::TempDir,
}

impl TestServer {
    /// Runs the shell command `before`, starts a server in the same shell, and waits until it is the leader.
    fn start(before: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let (address, link) = (free_address(), free_address());
        let log = File::create(dir.path().join("log")).unwrap();
        let data = dir.path().join("data");
        bootstrap::run_ekiden(&["server", "init", "--data-dir", data.to_str().unwrap()]).unwrap();
        let child = Command::new("sh")
            .args(["-c", &format!("{before}; exec \"$@\""), "sh", env!("CARGO_BIN_EXE_ekiden"), "server"])
            .arg("--data-dir")
            .arg(&data)
            .args(["--listen", &address.to_string(), "--link-listen", &link.to_string(), "--tick-ms", "20"])
            .stdin(Stdio::null())
            .stdout(log.try_clone().unwrap())
            .stderr(log)
            .spawn()
            .unwrap();
        let member = Self { child, address, dir };
        member.eventually("the server becomes the leader", || match member.send(&request("GET", "/v2/info", "", "")) {
            Ok(response) if response.contains("\"elected\":true") => Ok(()),
            other => Err(format!("{other:?}")),
        });
        member
    }

    /// Sends raw text and reads until the server closes the connection.
    fn send(&self, text: &str) -> std::io::Result<String> {
        let mut stream = TcpStream::connect(self.address)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        stream.write_all(text.as_bytes())?;
        let mut bytes = Vec::new();
        let read = stream.read_to_end(&mut bytes);
        if bytes.is_empty() {
            read?;
        }
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }

    /// Polls until `look` succeeds.
    fn eventually<T>(&self, what: &str, mut look: impl FnMut() -> Result<T, String>) -> T {
        let began = Instant::now();
        loop {
            match look() {
                Ok(found) => return found,
                Err(seen) if began.elapsed() > TIMEOUT => {
                    let log = std::fs::read_to_string(self.log()).unwrap_or_default();
                    panic!("timed out after {TIMEOUT:?}: {what}; last result: {seen}; log: {log}");
                }
                Err(_) => std::thread::sleep(POLL_INTERVAL),
            }
        }
    }

    fn log(&self) -> PathBuf {
        self.dir.path().join("log")
    }
}

impl Drop for TestServer {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Returns a loopback address that no other test has been given.
fn free_address() -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], test_ports::port()))
}

/// Formats a request with `Connection: close`.
fn request(method: &str, path: &str, headers: &str, body: &str) -> String {
    let length = body.len();
    format!(
        "{method} {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\nContent-Length: {length}\r\n{headers}\r\n{body}"
    )
}

/// Returns the status code of a request that any viewer may make.
fn status_with(port: u16, token: &str) -> Option<String> {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).ok()?;
    let headers = if token.is_empty() { String::new() } else { format!("Authorization: Bearer {token}\r\n") };
    stream.write_all(request("GET", "/v2/apps", &headers, "").as_bytes()).ok()?;
    let mut head = [0; 12];
    stream.read_exact(&mut head).ok()?;
    Some(String::from_utf8_lossy(&head[9..]).into_owned())
}

#[test]
fn non_loopback_api_requires_token_unless_insecure() {
    for (host, option, open) in [
        ("0.0.0.0", "--insecure=false", false),
        ("127.0.0.1", "--insecure=false", true),
        ("0.0.0.0", "--insecure", true),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let port = free_address().port();
        let (log, data) = (dir.path().join("log"), dir.path().join("data"));
        let out = File::create(&log).unwrap();
        let mut child = Command::new(env!("CARGO_BIN_EXE_ekiden"))
            .args(["dev", "--listen", &format!("{host}:{port}"), option])
            .args(["--docker", "unix:///nowhere/docker.sock", "--data-dir"])
            .arg(&data)
            .stdin(Stdio::null())
            .stdout(out.try_clone().unwrap())
            .stderr(out)
            .spawn()
            .unwrap();
        let began = Instant::now();
        let token = || std::fs::read_to_string(data.join("admin-token")).unwrap_or_default().trim().to_owned();
        while status_with(port, &token()).as_deref() != Some("200") && began.elapsed() < TIMEOUT {
            std::thread::sleep(POLL_INTERVAL);
        }
        let without = status_with(port, "");
        let _ = child.kill();
        let _ = child.wait();
        let output = std::fs::read_to_string(&log).unwrap();
        assert_eq!(without.as_deref(), Some(if open { "200" } else { "401" }), "{host} {option}: {output}");
        assert_eq!(token().is_empty(), open, "{host} {option}");
        assert_eq!(output.contains("admin-token"), !open, "{output}");
        assert_eq!(
            output.contains("can change the cluster until a token is created"),
            option == "--insecure",
            "{output}"
        );
    }
}
