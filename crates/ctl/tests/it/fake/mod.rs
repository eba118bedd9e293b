//! Test doubles: a scripted HTTP server, and a user at a terminal or in a CI job.

pub(crate) mod wire;

use clap::FromArgMatches as _;
use ctl::{Args, CliCommand, Global, Io, PollIntervals};
use std::collections::VecDeque;
use std::future::{Future, pending};
use std::io::{self, BufRead, BufReader, Cursor, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

/// The current time in all tests: 2026-11-21T05:24:52.000Z.
pub(crate) const NOW_MS: u64 = 1_795_238_692_000;

/// A server that returns scripted responses.
pub(crate) struct FakeServer {
    url: String,
    script: Arc<Mutex<Script>>,
}

#[derive(Default)]
struct Script {
    responses: VecDeque<ScriptedResponse>,
    requests: Vec<String>,
    /// The user names that requests carried.
    users: Vec<String>,
}

struct ScriptedResponse {
    request: String,
    status: u16,
    headers: String,
    body: String,
    times: Times,
}

/// How often a response is served.
#[derive(Clone, Copy, PartialEq)]
enum Times {
    Once,
    Repeat,
}

impl FakeServer {
    /// Starts a server with an empty script.
    pub(crate) fn new() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("bind a port");
        let url = format!("http://{}", listener.local_addr().expect("local address"));
        let script = Arc::new(Mutex::new(Script::default()));
        let served = Arc::clone(&script);
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let script = Arc::clone(&served);
                thread::spawn(move || drop(serve(&stream, &script)));
            }
        });
        Self { url, script }
    }

    /// Queues a response for this method and path. It repeats if no later one is queued.
    pub(crate) fn on(self, request: &str, status: u16, body: impl std::fmt::Display) -> Self {
        self.push_response(request, status, "", body.to_string(), Times::Repeat)
    }

    /// Queues a response for this method and path that is served only once.
    pub(crate) fn once(self, request: &str, status: u16, body: impl std::fmt::Display) -> Self {
        self.push_response(request, status, "", body.to_string(), Times::Once)
    }

    /// Like `on`, with an extra response header.
    pub(crate) fn with_header(self, request: &str, status: u16, header: &str, body: impl std::fmt::Display) -> Self {
        self.push_response(request, status, &format!("{header}\r\n"), body.to_string(), Times::Repeat)
    }

    /// Queues a redirect that is served only once.
    pub(crate) fn redirects_once(self, request: &str, location: &str) -> Self {
        self.push_response(request, 302, &format!("location: {location}\r\n"), String::new(), Times::Once)
    }

    fn push_response(self, request: &str, status: u16, headers: &str, body: String, times: Times) -> Self {
        let response =
            ScriptedResponse { request: request.to_owned(), status, headers: headers.to_owned(), body, times };
        self.script.lock().expect("lock is not poisoned").responses.push_back(response);
        self
    }

    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    /// Returns the requests other than `GET`, with their bodies.
    pub(crate) fn changes(&self) -> Vec<String> {
        let script = self.script.lock().expect("lock is not poisoned");
        script.requests.iter().filter(|it| !it.starts_with("GET ")).cloned().collect()
    }

    /// Returns the user names that requests carried.
    pub(crate) fn users(&self) -> Vec<String> {
        self.script.lock().expect("lock is not poisoned").users.clone()
    }

    /// Returns all requests in order, including the `Last-Event-ID` of event subscribers.
    pub(crate) fn requests(&self) -> Vec<String> {
        self.script.lock().expect("lock is not poisoned").requests.clone()
    }

    /// Runs a command line as a CI job and returns stdout, stderr and the exit code as one string.
    pub(crate) async fn run(&self, line: &str) -> String {
        self.run_as(&User::default(), line).await
    }

    /// Like `run`, with stdout redirected.
    pub(crate) async fn run_into(&self, stdout: Box<dyn Write>, line: &str) -> String {
        User::default().run_into(Some(stdout), &self.url, line).await
    }

    /// Runs a command line as `user` and returns stdout, stderr and the exit code as one string.
    pub(crate) async fn run_as(&self, user: &User, line: &str) -> String {
        let output = user.run(&self.url, line).await;
        output.replace(&self.url, "http://fake")
    }
}

fn serve(stream: &TcpStream, script: &Mutex<Script>) -> io::Result<()> {
    let mut reader = BufReader::new(stream);
    loop {
        let mut line = String::new();
        if reader.read_line(&mut line)? == 0 {
            return Ok(());
        }
        let request = line.trim_end().trim_end_matches(" HTTP/1.1").to_owned();
        let mut length = 0;
        let mut resume = String::new();
        loop {
            let mut header = String::new();
            reader.read_line(&mut header)?;
            if header.trim_end().is_empty() {
                break;
            }
            if let Some(value) = header.to_ascii_lowercase().strip_prefix("content-length:") {
                length = value.trim().parse().expect("valid Content-Length");
            }
            if let Some(user) = header.to_ascii_lowercase().strip_prefix("ekiden-user:") {
                script.lock().expect("lock is not poisoned").users.push(user.trim().to_owned());
            }
            if let Some(id) = header.to_ascii_lowercase().strip_prefix("last-event-id:") {
                resume = format!("after {}", id.trim());
            }
        }
        let mut body = vec![0; length];
        reader.read_exact(&mut body)?;
        let (status, headers, response) =
            script.lock().expect("lock is not poisoned").next(&request, &(resume + &String::from_utf8_lossy(&body)));
        let mut writer = stream;
        let head = format!("HTTP/1.1 {status} X\r\ncontent-length: {}\r\n{headers}\r\n", response.len());
        writer.write_all((head + &response).as_bytes())?;
    }
}

impl Script {
    fn next(&mut self, request: &str, body: &str) -> (u16, String, String) {
        self.requests.push(if body.is_empty() { request.to_owned() } else { format!("{request} {body}") });
        let Some(at) = self.responses.iter().position(|it| it.request == request) else {
            if request.starts_with("GET /v3/recovery?") {
                return (200, String::new(), r#"{"steps":[]}"#.to_owned());
            }
            let route = request.split('?').next().and_then(|path| path.strip_prefix("GET /v3/")).unwrap_or_default();
            if route == "problems" {
                return (200, String::new(), wire::problems(Vec::new()).to_string());
            }
            if route == "volumes" {
                return (200, String::new(), serde_json::json!(::wire::v3::VolumeList::default()).to_string());
            }
            let optional = "apps backups certificates environments gateways images members policies routes settings";
            if optional.split(' ').any(|name| name == route) {
                return (404, String::new(), r#"{"message":"an earlier release has no such route"}"#.to_owned());
            }
            return (500, String::new(), format!(r#"{{"message":"no scripted response for {request}"}}"#));
        };
        let is_last = !self.responses.iter().skip(at + 1).any(|it| it.request == request);
        let response = &self.responses[at];
        let given = (response.status, response.headers.clone(), response.body.clone());
        if !is_last || response.times == Times::Once {
            self.responses.remove(at);
        }
        given
    }
}

/// The environment that a command runs in.
#[derive(Clone, Default)]
pub(crate) struct User {
    pub(crate) stdin: String,
    /// Whether stdin is a terminal.
    pub(crate) stdin_is_terminal: bool,
    /// Whether stdout and stderr are terminals.
    pub(crate) terminal: bool,
    /// The working and config directory.
    pub(crate) dir: PathBuf,
    /// Environment variables.
    pub(crate) vars: Vec<(&'static str, String)>,
    /// Sends Ctrl-C once this text is printed.
    pub(crate) interrupts_after: Option<&'static str>,
    /// Sends Ctrl-C once this file exists.
    pub(crate) interrupts_at: Option<PathBuf>,
    /// Interval between progress lines while nothing changes.
    pub(crate) heartbeat: Option<Duration>,
    /// The login name, or the user who triggered the CI job.
    pub(crate) name: Option<String>,
}

impl User {
    /// An interactive user.
    pub(crate) fn at_terminal() -> Self {
        Self { terminal: true, stdin_is_terminal: true, ..Self::default() }
    }

    /// Runs a command line against `url`. If `url` is empty, `--url` is not set.
    pub(crate) async fn run(&self, url: &str, line: &str) -> String {
        self.run_into(None, url, line).await
    }

    async fn run_into(&self, instead: Option<Box<dyn Write>>, url: &str, line: &str) -> String {
        let (stdout, stderr) = (Captured::default(), Captured::default());
        let mut io = self.io(&stdout, &stderr);
        if let Some(instead) = instead {
            io.stdout = instead;
        }
        let words = std::iter::once("ekiden").chain(line.split_whitespace());
        let program = ctl::client_cli("ekiden");
        let code = match program.clone().try_get_matches_from(words) {
            Ok(matches) => {
                let verb = CliCommand::from_arg_matches(&matches).expect("valid command");
                let mut global = Global::from_arg_matches(&matches).expect("options");
                if !url.is_empty() {
                    global.url = Some(url.to_owned());
                }
                ctl::run(Args { global, verb }, &program, &mut io).await
            }
            Err(err) => panic!("{line}: {err}"),
        };
        let mut seen = String::new();
        for (name, text) in [("stdout", stdout.text()), ("stderr", stderr.text())] {
            if !text.is_empty() {
                seen.extend(["-- ", name, "\n", &text]);
            }
        }
        format!("{seen}-- exit {code}\n")
    }

    fn var(&self) -> ctl::Variables {
        let vars = self.vars.clone();
        Box::new(move |name| vars.iter().find(|it| it.0 == name).map(|it| it.1.clone()))
    }

    fn io(&self, stdout: &Captured, stderr: &Captured) -> Io {
        let interrupted: Pin<Box<dyn Future<Output = ()>>> = match (self.interrupts_after, self.interrupts_at.clone()) {
            (Some(words), _) => {
                let printed = [stdout.clone(), stderr.clone()];
                Box::pin(async move {
                    while !printed.iter().any(|it| it.text().contains(words)) {
                        tokio::time::sleep(Duration::from_millis(5)).await;
                    }
                })
            }
            (None, Some(file)) => Box::pin(async move {
                while !file.exists() {
                    tokio::time::sleep(Duration::from_millis(5)).await;
                }
            }),
            (None, None) => Box::pin(pending()),
        };
        Io {
            stdin: Box::new(Cursor::new(self.stdin.clone().into_bytes())),
            stdout: Box::new(stdout.clone()),
            stderr: Box::new(stderr.clone()),
            stdin_is_terminal: self.stdin_is_terminal,
            stdout_is_terminal: self.terminal,
            stderr_is_terminal: self.terminal,
            no_color: true,
            commit: Some("1a2b3c4d"),
            user: self.name.clone(),
            ci: !self.terminal,
            dir: self.dir.clone(),
            config_dir: self.dir.clone(),
            browse: |_| true,
            var: self.var(),
            interrupted,
            now_ms: || NOW_MS,
            intervals: PollIntervals {
                poll: Duration::from_millis(1),
                heartbeat: self.heartbeat.unwrap_or(Duration::from_secs(30)),
            },
        }
    }
}

/// An in-memory output stream.
#[derive(Clone, Default)]
struct Captured(Arc<Mutex<Vec<u8>>>);

impl Captured {
    fn text(&self) -> String {
        String::from_utf8(self.0.lock().expect("lock is not poisoned").clone()).expect("UTF-8")
    }
}

impl Write for Captured {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().expect("lock is not poisoned").extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Asserts that the output equals `expect`, ignoring a leading newline in `expect`. With `SHOW_SEEN=1` it prints the
/// output instead, which helps when writing a test.
#[track_caller]
pub(crate) fn check(seen: &str, expect: &str) {
    if std::env::var_os("SHOW_SEEN").is_some() {
        let at = std::panic::Location::caller();
        eprintln!("@@{}:{}\n{seen}@@end", at.file(), at.line());
        return;
    }
    let expect = expect.strip_prefix('\n').unwrap_or(expect);
    assert!(seen == expect, "expected:\n{expect}\nseen:\n{seen}");
}

/// Asserts the output of a command that printed `output` and left its deployment running.
#[track_caller]
pub(crate) fn check_started(seen: &str, output: &str) {
    let id = wire::ID;
    check(
        seen,
        &format!("-- stdout\n{id}\n-- stderr\n{output}\nfollow it with `ekiden deployment watch {id}`\n-- exit 0\n"),
    );
}
