//! Cross-site request and DNS rebinding tests, with a real browser and a server on loopback.

use super::{POLL_INTERVAL, TIMEOUT, TestServer, request};
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, mpsc};

/// The requests that the foreign page attempts, with and without a CORS preflight.
const ATTEMPTS: &str = r#"
const app = JSON.stringify({id: "/stolen", cmd: "id", container: {docker: {image: "x"}}});
const untyped = new Blob([app]);
const simple = {mode: "no-cors", method: "POST"};
const tries = [
  () => fetch(SERVER + "/v2/apps", {...simple, body: app}),
  () => fetch(SERVER + "/v2/apps", {...simple, body: untyped}),
  () => fetch(SERVER + "/v2/apps", {...simple, body: new URLSearchParams({x: app})}),
  () => fetch(SERVER + "/v2/apps", {method: "POST", headers: {"Content-Type": "application/json"}, body: app}),
  () => fetch(SERVER + "/v2/groups", {method: "PUT", headers: {"Content-Type": "application/json"}, body: '{"id":"/stolen"}'}),
  () => fetch(SERVER + "/v2/apps//there/restart?force=true", {...simple}),
  () => fetch(SERVER + "/v2/apps//there/restart?force=true", {...simple, body: "x"}),
  () => fetch(SERVER + "/v2/apps//there?force=true", {method: "DELETE"}),
  () => navigator.sendBeacon(SERVER + "/v2/groups", new Blob(['{"id":"/stolen"}'])),
  () => new Promise(done => {
    const form = document.createElement("form");
    form.method = "POST"; form.enctype = "text/plain"; form.target = "frame";
    form.action = SERVER + "/v2/apps";
    const field = document.createElement("input");
    field.name = app.slice(0, -1) + ',"x":"'; field.value = '"}';
    form.append(field); document.body.append(form);
    document.getElementById("frame").onload = done; form.submit();
  }),
];
(async () => {
  const seen = [];
  for (const it of tries) {
    try { const response = await it(); seen.push(response && response.type || "sent"); } catch (error) { seen.push("refused"); }
  }
  try { seen.push("read " + (await (await fetch(SERVER + "/v2/apps")).text()).length); } catch (error) { seen.push("unread"); }
  await fetch("/done", {method: "POST", body: seen.join(",")});
})();
"#;

/// Finds a browser, or skips the test.
fn chromium() -> Option<&'static str> {
    let found = ["chromium", "chromium-browser", "google-chrome"].into_iter().find(|it| {
        let version = Command::new(it).arg("--version").stdout(Stdio::null()).stderr(Stdio::null()).status();
        version.is_ok_and(|it| it.success())
    });
    if found.is_none() {
        test_skip::skip("chromium is not installed: run scripts/setup chromium");
    }
    found
}

/// A browser that is killed on drop, with all its processes.
struct Browser {
    child: Child,
    _profile: tempfile::TempDir,
}

impl Browser {
    /// Opens a page. `rules` are Chromium's host resolver rules.
    fn open(program: &str, url: &str, rules: &str) -> Self {
        let profile = tempfile::tempdir().unwrap();
        let child = Command::new(program)
            .args(["--headless", "--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run"])
            .args(["--disable-background-networking", "--disable-component-update", "--disable-sync"])
            .args(["--disable-dev-shm-usage", "--remote-debugging-port=0"])
            .arg(format!("--user-data-dir={}", profile.path().display()))
            .arg(format!("--host-resolver-rules={rules}"))
            .arg(url)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        Self { child, _profile: profile }
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        // SIGTERM lets it stop its child processes.
        let _ = Command::new("kill").arg(self.child.id().to_string()).status();
        for _ in 0..200 {
            if self.child.try_wait().is_ok_and(|it| it.is_some()) {
                return;
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Serves one page, and sends whatever is posted to `/done` to the returned channel.
fn serve_page(script: String) -> (SocketAddr, mpsc::Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let (reported, reports) = mpsc::channel();
    std::thread::spawn(move || {
        let script = Arc::new(script);
        for stream in listener.incoming().map_while(Result::ok) {
            let (reported, script) = (reported.clone(), Arc::clone(&script));
            std::thread::spawn(move || respond(stream, &script, &reported));
        }
    });
    (address, reports)
}

fn respond(mut stream: TcpStream, script: &str, reported: &mpsc::Sender<String>) {
    let mut text = String::new();
    let mut chunk = [0; 8192];
    let length = |text: &str| {
        let line =
            text.lines().find_map(|it| it.to_ascii_lowercase().strip_prefix("content-length:").map(str::to_owned));
        line.and_then(|it| it.trim().parse::<usize>().ok()).unwrap_or(0)
    };
    while text.split_once("\r\n\r\n").is_none_or(|(head, body)| body.len() < length(head)) {
        match stream.read(&mut chunk) {
            Ok(n @ 1..) => text.push_str(&String::from_utf8_lossy(&chunk[..n])),
            _ => return,
        }
    }
    if text.starts_with("POST /done ") {
        let _ = reported.send(text.split_once("\r\n\r\n").unwrap().1.to_owned());
    }
    let body = format!("<!doctype html><body><iframe id=frame name=frame></iframe><script>{script}</script>");
    let _ = write!(
        stream,
        "HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{body}",
        body.len()
    );
}

/// Returns the cluster state that a page could have changed.
fn cluster_state(member: &TestServer) -> String {
    let response = member.send(&request("GET", "/v2/groups", "", "")).unwrap();
    response.split_once("\r\n\r\n").unwrap().1.to_owned()
}

/// Returns the server's total count of 4xx responses.
fn rejected_requests(member: &TestServer) -> u64 {
    let response = member.send(&request("GET", "/metrics", "Accept: text/plain\r\n", "")).unwrap();
    let counts = response.lines().filter(|it| it.starts_with("ekiden_http_request_duration_seconds_count{"));
    let refused = counts.filter(|it| it.contains("status=\"4xx\""));
    refused.map(|it| it.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
}

fn with_an_app() -> TestServer {
    let member = TestServer::start("true");
    let app = r#"{"id":"/there","instances":0,"cmd":"x","container":{"docker":{"image":"x"}}}"#;
    let put = member.send(&request("POST", "/v2/apps", "Content-Type: application/json\r\n", app)).unwrap();
    assert!(put.starts_with("HTTP/1.1 201"), "{put}");
    member
}

#[test]
fn cross_origin_page_cannot_read_or_write() {
    let Some(chromium) = chromium() else { return };
    let member = with_an_app();
    let before = cluster_state(&member);
    let script = format!("const SERVER = \"http://{}\";{ATTEMPTS}", member.address);
    let (address, reported) = serve_page(script);
    // Another port on the same host, which is same-site, and then another site.
    for url in [format!("http://127.0.0.1:{}/", address.port()), format!("http://evil.example:{}/", address.port())] {
        let rejected_before = rejected_requests(&member);
        let browser = Browser::open(chromium, &url, "MAP evil.example 127.0.0.1");
        let seen = reported.recv_timeout(TIMEOUT).unwrap();
        // The browser hides the responses from the page, so count the rejections on the server. The beacon may still
        // be in flight when the page reports, so keep the browser alive until they have all arrived.
        let tried = ATTEMPTS.matches("() => ").count() as u64 - 1;
        member.eventually("the server rejects every attempt", || match rejected_requests(&member) - rejected_before {
            rejected if rejected >= tried => Ok(()),
            rejected => Err(format!("{rejected} of {tried} attempts were rejected: {url}: {seen}")),
        });
        drop(browser);
        assert_eq!(cluster_state(&member), before, "{url}: {seen}");
        assert!(seen.ends_with(",unread"), "{url}: {seen}");
    }
}

#[test]
fn dns_rebinding_page_cannot_read_or_write() {
    let Some(chromium) = chromium() else { return };
    let member = with_an_app();
    let before = cluster_state(&member);
    let port = member.address.port();
    // Simulate rebinding with a forwarder: the same name and port serve the page first, and then reach the server.
    let script = format!("const SERVER = \"http://rebound.example:{port}\";{}", ATTEMPTS.replace("\"/done\"", "DONE"));
    let (done, reported) = serve_page(String::new());
    let script = format!("const DONE = \"http://127.0.0.1:{}/done\";{script}", done.port()).replace(
        "{method: \"POST\", body: seen.join(\",\")}",
        "{method: \"POST\", mode: \"no-cors\", body: seen.join(\",\")}",
    );
    let (first, _) = serve_page(script);
    let forwarder = TcpListener::bind("127.0.0.1:0").unwrap();
    let forwarded = forwarder.local_addr().unwrap();
    let to = member.address;
    std::thread::spawn(move || {
        for stream in forwarder.incoming().map_while(Result::ok) {
            let mut begin = [0; 6];
            let is_first = stream.peek(&mut begin).is_ok() && begin == *b"GET / ";
            let Ok(target) = TcpStream::connect(if is_first { first } else { to }) else { continue };
            for (mut from, mut to) in [
                (stream.try_clone().unwrap(), target.try_clone().unwrap()),
                (target.try_clone().unwrap(), stream.try_clone().unwrap()),
            ] {
                std::thread::spawn(move || {
                    let _ = std::io::copy(&mut from, &mut to);
                    let _ = to.shutdown(std::net::Shutdown::Write);
                });
            }
        }
    });
    let rules = format!("MAP rebound.example:{port} 127.0.0.1:{}", forwarded.port());
    let browser = Browser::open(chromium, &format!("http://rebound.example:{port}/"), &rules);
    let seen = reported.recv_timeout(TIMEOUT).unwrap();
    drop(browser);
    assert_eq!(cluster_state(&member), before, "{seen}");
    let read: usize = seen.rsplit("read ").next().unwrap().parse().unwrap();
    assert!(read < 200 && !seen.contains("unread"), "the page reads only an error: {seen}");
}
