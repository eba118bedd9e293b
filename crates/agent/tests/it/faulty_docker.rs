//! Tests of the agent against a mock Docker daemon that injects faults.

use crate::common::{RunningAgent, Scheduler, app, container_of, docker, docker_is_available, wait_for};
use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::service::service_fn;
use hyper::{Method, Request, Response};
use hyper_util::rt::TokioIo;
use model::TerminationKind;
use model::protocol::ObservedState;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::net::UnixListener;

/// The mock daemon's state.
#[derive(Default)]
struct MockDocker {
    containers: BTreeMap<String, (&'static str, Value)>,
    /// The ID that it reports for every container.
    container_id: Option<String>,
    images: BTreeSet<String>,
    /// Every request, such as `GET /info`.
    calls: Vec<String>,
    /// The newest API version that it reports. It then rejects every other call that does not name that version.
    api_version: Option<&'static str>,
    /// The raw credentials of each pull.
    credentials: Vec<String>,
    /// Faults by request prefix. Each is injected once, in order.
    faults: Vec<(&'static str, Fault)>,
}

/// A fault to inject into a request.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    /// Responds with this status and message without doing anything.
    Status(u16, &'static str),
    /// Sends only half of the response.
    Truncated,
    /// Performs the request but drops the response.
    Dropped,
}

impl MockDocker {
    fn respond(&mut self, method: &Method, path: &str, query: &str, body: &Value) -> (u16, Value) {
        let parts: Vec<&str> = path.split('/').filter(|it| !it.is_empty()).collect();
        let parts = match (self.api_version, parts.split_first()) {
            (Some(version), Some((&"version", _))) => return (200, json!({"ApiVersion": version})),
            (Some(version), Some((first, rest))) if first.strip_prefix('v') == Some(version) => rest.to_vec(),
            (Some(_), _) => return (400, json!({"message": "client version is not supported"})),
            (None, _) => parts,
        };
        let missing = || (404, json!({"message": "No such container"}));
        match (method, parts.as_slice()) {
            (&Method::GET, ["info"]) => (200, json!({"ServerVersion": "made up", "LiveRestoreEnabled": true})),
            (&Method::GET, ["containers", "json"]) => {
                let shown = |(state, body): &(&str, Value)| json!({"State": state, "Labels": body["Labels"]});
                (200, self.containers.values().map(shown).collect())
            }
            (&Method::POST, ["containers", "create"]) => {
                let name = value_of(query, "name");
                let image = body["Image"].as_str().unwrap_or_default();
                if self.containers.contains_key(&name) {
                    (409, json!({"message": format!("Conflict. The container name \"/{name}\" is already in use")}))
                } else if self.images.contains(image) {
                    self.containers.insert(name.clone(), ("created", body.clone()));
                    (201, json!({"Id": name, "Warnings": []}))
                } else {
                    (404, json!({"message": format!("No such image: {image}")}))
                }
            }
            (&Method::POST, ["images", "create"]) => {
                self.images.insert(value_of(query, "fromImage"));
                (200, json!({"status": "done"}))
            }
            (_, ["containers", name, ..]) if !self.containers.contains_key(*name) => missing(),
            (&Method::GET, ["containers", name, "json"]) => {
                (200, json!({"Id": self.container_id, "State": {"Status": self.containers[*name].0, "ExitCode": 143}}))
            }
            (&Method::POST, ["containers", name, action @ ("start" | "stop")]) => {
                let state = if *action == "start" { "running" } else { "exited" };
                self.containers.entry((*name).to_owned()).and_modify(|it| it.0 = state);
                (204, Value::Null)
            }
            (&Method::DELETE, ["containers", name]) => {
                self.containers.remove(*name);
                (204, Value::Null)
            }
            _ => (404, json!({"message": format!("no {method} {path}")})),
        }
    }
}

fn value_of(query: &str, key: &str) -> String {
    let value = query.split('&').find_map(|it| it.strip_prefix(key)?.strip_prefix('='));
    value.unwrap_or_default().replace("%3A", ":").replace("%2F", "/")
}

async fn serve(
    engine: Arc<Mutex<MockDocker>>,
    request: Request<Incoming>,
) -> Result<Response<Full<Bytes>>, std::io::Error> {
    let (parts, body) = request.into_parts();
    let body = http_body_util::BodyExt::collect(body).await.map_err(std::io::Error::other)?.to_bytes();
    let body: Value = serde_json::from_slice(&body).unwrap_or_default();
    let (path, query) = (parts.uri.path().to_owned(), parts.uri.query().unwrap_or_default().to_owned());
    let call = format!("{} {path}", parts.method);
    if path == "/images/create" {
        tokio::time::sleep(Duration::from_millis(300)).await;
    }
    let mut engine = engine.lock().unwrap();
    engine.calls.push(call.clone());
    if let Some(value) = parts.headers.get("x-registry-auth") {
        engine.credentials.push(value.to_str().unwrap().to_owned());
    }
    let trouble = engine.faults.iter().position(|(begins, _)| call.starts_with(begins));
    let trouble = trouble.map(|it| engine.faults.remove(it).1);
    let (status, response) = match trouble {
        Some(Fault::Status(status, message)) => (status, json!({"message": message})),
        _ => engine.respond(&parts.method, &path, &query, &body),
    };
    let mut bytes = if response == Value::Null { Vec::new() } else { response.to_string().into_bytes() };
    match trouble {
        Some(Fault::Dropped) => return Err(std::io::ErrorKind::ConnectionReset.into()),
        Some(Fault::Truncated) => bytes.truncate(bytes.len() / 2),
        _ => {}
    }
    let response = Response::builder().status(status).header("content-type", "application/json");
    Ok(response.body(Full::new(bytes.into())).unwrap())
}

/// An agent running against the mock daemon.
struct Harness {
    scheduler: Scheduler,
    docker: Arc<Mutex<MockDocker>>,
    _agent: RunningAgent,
    _dir: tempfile::TempDir,
}

impl Harness {
    async fn new(images: &[&str], credentials: Option<&str>) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let socket = dir.path().join("docker.sock");
        let docker = Arc::new(Mutex::new(MockDocker::default()));
        docker.lock().unwrap().images = images.iter().map(|it| (*it).to_owned()).collect();
        listen(&socket, &docker);
        let scheduler = Scheduler::new().await;
        let mut args = scheduler.args(dir.path());
        args.docker.host = Some(format!("unix://{}", socket.display()));
        args.docker.config = Some(config(dir.path(), credentials));
        // Disable the log limit, whose extra requests would change the counts.
        args.docker.log_max_mib = Some(0);
        let agent = RunningAgent::new(args);
        Self { scheduler, docker, _agent: agent, _dir: dir }
    }

    fn inject(&self, troubles: &[(&'static str, Fault)]) {
        self.docker.lock().unwrap().faults.extend_from_slice(troubles);
    }

    fn calls(&self, call: &str) -> usize {
        self.docker.lock().unwrap().calls.iter().filter(|it| it.starts_with(call)).count()
    }
}

fn listen(socket: &Path, engine: &Arc<Mutex<MockDocker>>) {
    let listener = UnixListener::bind(socket).unwrap();
    let engine = Arc::clone(engine);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let engine = Arc::clone(&engine);
            let service = service_fn(move |request| serve(Arc::clone(&engine), request));
            tokio::spawn(hyper::server::conn::http1::Builder::new().serve_connection(TokioIo::new(stream), service));
        }
    });
}

fn config(dir: &Path, credentials: Option<&str>) -> PathBuf {
    let file = dir.join("config.json");
    std::fs::write(&file, credentials.unwrap_or("{}")).unwrap();
    file
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pulls_image_once_with_credentials() {
    // `pay:s~?>~?>` yields a '+' or '/' in standard base64, both here and in the header's JSON.
    let credentials = r#"{"auths": {"registry.example": {"auth": "cGF5OnN+Pz5+Pz4="}}}"#;
    let desk = Harness::new(&[], Some(credentials)).await;
    let mut spec = app("true");
    spec.run.image = "registry.example/pay:1".into();
    let launched: Vec<_> = (0..12).map(|_| desk.scheduler.launch(spec.clone())).collect();
    desk.scheduler.assign(&launched);
    for it in &launched {
        wait_for("a running instance", || desk.scheduler.is_running(it.instance)).await;
    }
    assert_eq!(desk.calls("POST /images/create"), 1);
    let sent = desk.docker.lock().unwrap().credentials.clone();
    assert_eq!(sent.len(), 1);
    assert!(!sent[0].contains(['+', '/']), "Docker only accepts URL-safe base64: {}", sent[0]);
    let staging = "pulling image registry.example/pay:1";
    let history = &desk.scheduler.reports.lock().unwrap().history;
    assert!(history.iter().any(|(_, it)| matches!(&it.seen, ObservedState::Staging { message } if message == staging)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lost_responses_cause_no_duplicates_or_leaks() {
    let desk = Harness::new(&[crate::common::IMAGE], None).await;
    for call in ["POST /containers/create", "POST /containers/", "GET /containers/", "DELETE /containers/"] {
        let it = desk.scheduler.launch(app("true"));
        desk.inject(&[(call, Fault::Dropped), (call, Fault::Truncated)]);
        let before = desk.calls("POST /containers/create");
        desk.scheduler.assign(std::slice::from_ref(&it));
        wait_for("a running instance", || desk.scheduler.is_running(it.instance)).await;
        assert!(desk.calls("POST /containers/create") <= before + 3, "{call}");
        desk.scheduler.stop(it.instance);
        wait_for("removal", || desk.scheduler.is_removed(it.instance)).await;
        assert!(desk.docker.lock().unwrap().containers.is_empty(), "{call}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn retries_transient_docker_errors() {
    let desk = Harness::new(&[crate::common::IMAGE], None).await;
    let it = desk.scheduler.launch(app("true"));
    let starting = Fault::Status(503, "the engine starts");
    let containerd = Fault::Status(500, "dial unix /run/containerd/containerd.sock: connect: connection refused");
    desk.inject(&[("POST /containers/create", starting), ("POST /containers/create", containerd)]);
    desk.scheduler.assign(std::slice::from_ref(&it));
    wait_for("a running instance", || desk.scheduler.is_running(it.instance)).await;
    let zombie = Fault::Status(500, "tried to kill container, but did not receive an exit event");
    let stop = "POST /containers/";
    desk.inject(&[(stop, zombie), (stop, zombie), ("DELETE", Fault::Status(409, "removal is in progress"))]);
    desk.scheduler.stop(it.instance);
    wait_for("removal", || desk.scheduler.is_removed(it.instance)).await;
    assert!(desk.docker.lock().unwrap().containers.is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn full_disk_fails_start_and_degrades_node() {
    let desk = Harness::new(&[crate::common::IMAGE], None).await;
    let it = desk.scheduler.launch(app("true"));
    let full = Fault::Status(500, "write /var/lib/docker/tmp/x: no space left on device");
    desk.inject(&[("POST /containers/create", full)]);
    desk.scheduler.assign(std::slice::from_ref(&it));
    let end = desk.scheduler.ended(it.instance).await;
    assert_eq!(end.kind, TerminationKind::NotStarted);
    assert!(end.message.contains("Docker's disk is full"), "{}", end.message);
    wait_for("a degraded node", || desk.scheduler.reports.lock().unwrap().degraded.is_some()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn kills_processes_that_an_interrupted_start_left_behind() {
    if !docker_is_available() || !test_skip::has_root_for("killing a container's processes") {
        return;
    }
    // Real containers provide the processes and cgroups.
    let run = || docker(&["run", "--detach", "--rm", "--network", "none", crate::common::IMAGE, "sleep", "120"]).1;
    let is_running = |id: &str| docker(&["inspect", "--format", "{{.State.Running}}", id]).1 == "true";
    let (leftover, other) = (run(), run());
    assert!(is_running(&leftover));
    let harness = Harness::new(&[crate::common::IMAGE], None).await;
    harness.docker.lock().unwrap().container_id = Some(leftover.clone());
    let it = harness.scheduler.launch(app("true"));
    let start = format!("POST /containers/{}/start", container_of(it.instance)).leak();
    harness.inject(&[(start, Fault::Status(409, "task already exists"))]);
    harness.scheduler.assign(std::slice::from_ref(&it));
    assert_eq!(harness.scheduler.ended(it.instance).await.kind, TerminationKind::NotStarted);
    wait_for("the leftover process to exit", || !is_running(&leftover)).await;
    assert!(is_running(&other));
    docker(&["kill", &other]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_listings_do_not_stop_instances() {
    let desk = Harness::new(&[crate::common::IMAGE], None).await;
    let it = desk.scheduler.launch(app("true"));
    desk.scheduler.assign(std::slice::from_ref(&it));
    wait_for("a running instance", || desk.scheduler.is_running(it.instance)).await;
    let (list, look) = ("GET /containers/json", "GET /containers/");
    let hidden = std::mem::take(&mut desk.docker.lock().unwrap().containers);
    let lists = desk.calls(list);
    // The containers seem to be gone, but every list and inspect request fails. A failed start triggers those requests.
    desk.inject(&[(list, Fault::Truncated), (list, Fault::Status(500, "what?")), (list, Fault::Status(200, "so?"))]);
    desk.inject(&[(look, Fault::Status(500, "what?")), (look, Fault::Dropped), ("POST", Fault::Status(503, "wait"))]);
    let other = desk.scheduler.launch(app("true"));
    desk.scheduler.assign(std::slice::from_ref(&other));
    wait_for("lists", || desk.calls(list) >= lists + 3).await;
    desk.docker.lock().unwrap().containers = hidden;
    wait_for("the other instance", || desk.scheduler.is_running(other.instance)).await;
    assert!(desk.scheduler.is_running(it.instance));
    assert_eq!(desk.calls(&format!("POST /containers/{}/start", container_of(it.instance))), 1, "it was started once");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn negotiates_api_version_with_daemon() {
    let desk = Harness::new(&[crate::common::IMAGE], None).await;
    for version in ["1.44", "1.41"] {
        desk.docker.lock().unwrap().api_version = Some(version);
        let it = desk.scheduler.launch(app("true"));
        desk.scheduler.assign(std::slice::from_ref(&it));
        wait_for("a running instance", || desk.scheduler.is_running(it.instance)).await;
        assert_eq!(desk.calls(&format!("POST /v{version}/containers/{}/start", container_of(it.instance))), 1);
    }
}
