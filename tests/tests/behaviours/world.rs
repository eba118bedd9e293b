//! The test harness: the API on an in-memory control plane whose clock and agents are driven manually.

use api::server::{Limits, serve};
use api::shared::metrics::HttpMetrics;
use api::testing::FakeControlPlane;
use api::{Api, Config};
use axum::Router;
use axum::body::{Body, BodyDataStream};
use cluster::{
    AppId, AppSpec, Applied, CheckResult, Command, Condition, DeploymentId, Expect, Goal, Health, Instance, InstanceId,
    NodeDescription, NodeId, Outcome, PersistentVolume, PortRange, Principal, Readiness, ReadinessCheck, Rejected,
    Resources, State, Termination, TerminationKind, Unreachable, UpgradeStrategy, Volume, VolumeMode,
};
use futures::StreamExt;
use http::{HeaderMap, Request};
use http_body_util::BodyExt;
use model::protocol::ObservedState;
use prometheus::Registry;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::runtime::{Builder, Runtime};
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

/// An API router, its control plane and the runtime that they run on.
pub(crate) struct World {
    pub(crate) fake: FakeControlPlane,
    router: Router,
    runtime: Runtime,
}

/// A fully buffered response.
pub(crate) struct TestResponse {
    pub(crate) status: u16,
    pub(crate) headers: HeaderMap,
    pub(crate) text: String,
    pub(crate) json: Value,
}

impl TestResponse {
    /// Returns a header's value, or an empty string.
    pub(crate) fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", |it| it.to_str().unwrap())
    }

    /// Returns the validation errors at `path`, or an empty string.
    pub(crate) fn errors(&self, path: &str) -> String {
        let details = self.json["details"].as_array().cloned().unwrap_or_default();
        let errors = details.iter().filter(|it| it["path"] == path).map(|it| it["errors"].to_string());
        errors.collect()
    }
}

pub(crate) fn router(fake: &FakeControlPlane) -> Router {
    let metrics = HttpMetrics::register(&Registry::new()).unwrap();
    Api::new(fake.clone(), Config::default(), metrics, CancellationToken::new()).router()
}

impl World {
    /// Creates a cluster with nodes `n1` and `n2`, each with four cores and 4 GiB.
    pub(crate) fn new() -> Self {
        let world = Self::bare();
        for name in ["n1", "n2"] {
            world.add_node(name, &[]);
        }
        world
    }

    /// Creates a cluster without nodes.
    pub(crate) fn bare() -> Self {
        let fake = FakeControlPlane::new();
        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        Self { router: router(&fake), fake, runtime }
    }

    /// Registers a new or returning node.
    pub(crate) fn add_node(&self, name: &str, attributes: &[(&str, &str)]) {
        let node = NodeDescription {
            id: NodeId::new(name),
            agent: name.bytes().fold(7, |sum, it| (sum * 31 + u64::from(it)) % 0xffff_fffb),
            address: format!("{name}.example"),
            capacity: Resources { cpu_milli: 4_000, memory_bytes: 4_096 << 20, disk_bytes: 100 << 30 },
            ports: PortRange::default(),
            attributes: attributes.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect(),
            versions: BTreeMap::new(),
            grants: cluster::Grants::default(),
        };
        let _ = self.fake.apply(Principal::Agent(NodeId::new(name)), Command::Register { node });
        self.plan();
    }

    /// Marks a node lost.
    pub(crate) fn lose(&self, node: &str) {
        self.fake.apply(Principal::Leader, Command::MarkLost { node: NodeId::new(node) }).unwrap();
        self.plan();
    }

    pub(crate) fn state(&self) -> State {
        self.fake.state()
    }

    /// Sends a request such as `GET /v2/apps`, with a JSON body or none.
    pub(crate) fn request(&self, line: &str, body: impl Into<Value>) -> TestResponse {
        let body = body.into();
        let text = if body.is_null() { String::new() } else { body.to_string() };
        self.send(line, &[("content-type", "application/json")], &text)
    }

    /// Sends a request with these headers.
    pub(crate) fn send(&self, line: &str, headers: &[(&str, &str)], body: &str) -> TestResponse {
        let (method, uri) = line.split_once(' ').unwrap();
        let mut request = Request::builder().method(method).uri(uri).header("host", "ekiden:8080");
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let request = request.body(Body::from(body.to_owned())).unwrap();
        self.runtime.block_on(async {
            let response = self.router.clone().oneshot(request).await.unwrap();
            let (parts, body) = response.into_parts();
            let bytes = body.collect().await.unwrap().to_bytes();
            let text = String::from_utf8(bytes.to_vec()).unwrap();
            let json = serde_json::from_str(&text).unwrap_or(Value::Null);
            TestResponse { status: parts.status.as_u16(), headers: parts.headers, text, json }
        })
    }

    /// Sends a `GET` that must succeed and returns its JSON.
    pub(crate) fn get(&self, path: &str) -> Value {
        let response = self.request(&format!("GET {path}"), Value::Null);
        assert_eq!(response.status, 200, "{path}: {}", response.text);
        response.json
    }

    /// Sends a change that must succeed and runs the scheduler, but not the agents. Returns the deployment id.
    pub(crate) fn change(&self, line: &str, body: impl Into<Value>) -> String {
        let response = self.request(line, body);
        assert!((200..300).contains(&response.status), "{line}: {} {}", response.status, response.text);
        self.plan();
        response.header("marathon-deployment-id").to_owned()
    }

    /// Like `change`, and then lets the cluster converge.
    pub(crate) fn change_and_settle(&self, line: &str, body: impl Into<Value>) -> String {
        let id = self.change(line, body);
        self.settle();
        id
    }

    /// Creates an app and waits for its deployment.
    pub(crate) fn run(&self, app: impl Into<Value>) {
        self.change_and_settle("POST /v2/apps", app);
        assert!(!self.is_deploying(), "the deployment has finished");
    }

    /// Applies a user's command and runs the scheduler.
    pub(crate) fn command(&self, command: Command) -> Result<Applied, Rejected> {
        let applied = self.fake.apply(Principal::anonymous("10.0.0.1"), command);
        self.plan();
        applied
    }

    pub(crate) fn put(&self, spec: AppSpec) -> Result<DeploymentId, Rejected> {
        let applied = self.command(Command::PutApps { apps: vec![(spec, Expect::Any)], force: false });
        applied.map(|it| it.deployment.unwrap())
    }

    /// Puts an app and lets the cluster converge.
    pub(crate) fn run_spec(&self, spec: AppSpec) {
        self.put(spec).unwrap();
        self.settle();
    }

    /// Runs the scheduler until it is idle.
    pub(crate) fn plan(&self) {
        self.fake.plan();
    }

    /// Advances the clock and runs the scheduler.
    pub(crate) fn advance(&self, seconds: u64) {
        self.fake.advance_ms(seconds * 1000);
        self.plan();
    }

    /// Simulates a failover, which keeps only the replicated state.
    pub(crate) fn fail_over(&self) {
        let bytes = rmp_serde::to_vec_named(&self.state()).unwrap();
        let state: State = rmp_serde::from_slice(&bytes).unwrap();
        self.fake.restore(state.indexed());
        self.plan();
    }

    /// Lets the agents of all reachable nodes act on their assignments once. Started instances get this health. Returns
    /// whether there was any work.
    pub(crate) fn run_agents(&self, health: Health) -> bool {
        let state = self.state();
        let mut busy = false;
        for instance in state.instances().filter(|it| !state.is_unreachable(it)) {
            match (instance.goal, &instance.condition) {
                (Goal::Stop(_), _) | (_, Condition::Ended(_)) => self.report(instance.id, ObservedState::Removed),
                (Goal::Run, Condition::Staging) => self.running(instance.id, health),
                (Goal::Run, Condition::Running) => continue,
            }
            busy = true;
        }
        for node in state.nodes().filter(|it| !it.is_lost()) {
            let destroyed: Vec<InstanceId> = state.pending_volume_deletes(node).collect();
            if !destroyed.is_empty() {
                let node = node.id().clone();
                let report = Command::Report { node: node.clone(), observations: Vec::new(), destroyed };
                self.fake.apply(Principal::Agent(node), report).unwrap();
                busy = true;
            }
        }
        self.plan();
        busy
    }

    /// Runs the agents, with healthy instances, until the cluster converges.
    pub(crate) fn settle(&self) {
        self.plan();
        for _ in 0..1_000 {
            if !self.run_agents(Health::Healthy) {
                return;
            }
        }
        panic!("the cluster did not converge");
    }

    /// Reports an agent's observation of an instance.
    pub(crate) fn report(&self, instance: InstanceId, seen: ObservedState) {
        let instance = Arc::clone(self.state().instance(instance).unwrap());
        self.fake.report(&instance, seen);
        self.plan();
    }

    /// Reports an instance as running, with this health if it has health checks.
    pub(crate) fn running(&self, id: InstanceId, health: Health) {
        self.report_running(id, health, Readiness::default());
    }

    /// Reports an instance as running and ready.
    pub(crate) fn ready(&self, id: InstanceId, health: Health) {
        self.report_running(id, health, Readiness { ready: true, response: None, closed_port: None });
    }

    fn report_running(&self, id: InstanceId, health: Health, readiness: Readiness) {
        let state = self.state();
        let spec = state.spec_of(state.instance(id).unwrap()).unwrap();
        let n_checks = spec.policy.health_checks.len();
        let (alive, at) = (health == Health::Healthy, Some(state.time()));
        let result = CheckResult {
            alive,
            consecutive_failures: u32::from(!alive),
            below_threshold: false,
            first_success: at.filter(|_| alive),
            last_success: at.filter(|_| alive),
            last_failure: at.filter(|_| !alive),
            last_failure_cause: (!alive).then(|| "503 Service Unavailable".to_owned()),
        };
        let checks = if health == Health::Unknown { Vec::new() } else { vec![result; n_checks] };
        let health = if n_checks == 0 { Health::Unknown } else { health };
        self.report(id, ObservedState::Running { ip: Some("172.17.0.2".to_owned()), health, checks, readiness });
    }

    /// Reports that an instance has exited.
    pub(crate) fn end(&self, id: InstanceId, kind: TerminationKind) {
        let code = i64::from(kind != TerminationKind::Finished);
        self.report(
            id,
            ObservedState::Ended(Termination { kind, exit_code: Some(code), message: format!("exit code {code}") }),
        );
    }

    /// Reports that an instance has failed and that its container is removed.
    pub(crate) fn crash(&self, id: InstanceId) {
        self.end(id, TerminationKind::Failed);
        self.report(id, ObservedState::Removed);
    }

    /// Returns the app's instances that should run and have not exited, oldest first.
    pub(crate) fn instances(&self, app: &str) -> Vec<Arc<Instance>> {
        let state = self.state();
        let Some(app) = state.app(&id(app)) else { return Vec::new() };
        state.instances_of(app).filter(|it| it.is_desired()).cloned().collect()
    }

    /// Returns the ids of `instances`.
    pub(crate) fn instance_ids(&self, app: &str) -> Vec<InstanceId> {
        self.instances(app).iter().map(|it| it.id).collect()
    }

    /// Summarizes an app's instances by version and condition, such as `2 new healthy, 1 old stopping`.
    pub(crate) fn summary(&self, app: &str) -> String {
        let state = self.state();
        let Some(app) = state.app(&id(app)) else { return "gone".to_owned() };
        let mut groups: BTreeMap<String, u32> = BTreeMap::new();
        for it in state.instances_of(app) {
            let age = if app.is_current(it) { "new" } else { "old" };
            let condition = match (&it.goal, &it.condition) {
                (Goal::Stop(_), _) => "stopping",
                (_, Condition::Staging) => "staging",
                (_, Condition::Running) if it.health == Health::Healthy => "healthy",
                (_, Condition::Running) => "running",
                (_, Condition::Ended(_)) => "ended",
            };
            *groups.entry(format!("{age} {condition}")).or_default() += 1;
        }
        let groups: Vec<_> = groups.into_iter().map(|(what, n)| format!("{n} {what}")).collect();
        groups.join(", ")
    }

    /// Returns the app's task ids from the API.
    pub(crate) fn tasks(&self, app: &str) -> Vec<String> {
        let tasks = self.get(&format!("/v2/apps{app}/tasks"))["tasks"].as_array().cloned().unwrap();
        tasks.iter().map(|it| it["id"].as_str().unwrap().to_owned()).collect()
    }

    /// Returns the app from the API.
    pub(crate) fn app(&self, app: &str) -> Value {
        self.get(&format!("/v2/apps{app}"))["app"].clone()
    }

    pub(crate) fn is_deploying(&self) -> bool {
        self.state().n_active_deployments() > 0
    }

    /// Returns a deployment's outcome, or `None` while it is in progress.
    pub(crate) fn outcome(&self, id: &str) -> Option<Outcome> {
        self.state().deployment(id.parse().unwrap()).unwrap().outcome.clone()
    }

    /// Submits an app that must be rejected with 422.
    pub(crate) fn rejected(&self, app: impl Into<Value>) -> TestResponse {
        let response = self.request("POST /v2/apps", app);
        assert_eq!(response.status, 422, "{}", response.text);
        response
    }

    /// Creates an app and returns the response body.
    pub(crate) fn created(&self, app: impl Into<Value>) -> Value {
        let response = self.request("POST /v2/apps", app);
        assert_eq!(response.status, 201, "{}", response.text);
        response.json
    }

    /// Serves another server's API on a loopback port.
    pub(crate) fn serve(&self, router: Router) -> SocketAddr {
        let metrics = HttpMetrics::register(&Registry::new()).unwrap();
        self.runtime.block_on(async {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let address = listener.local_addr().unwrap();
            tokio::spawn(serve(listener, router, Limits::default(), metrics, CancellationToken::new()));
            address
        })
    }

    /// Subscribes to the event stream.
    pub(crate) fn listen(&self, query: &str) -> Events<'_> {
        let request = Request::builder().uri(format!("/v2/events{query}")).header("accept", "text/event-stream");
        let request = request.body(Body::empty()).unwrap();
        let response = self.runtime.block_on(self.router.clone().oneshot(request)).unwrap();
        assert_eq!(response.status(), 200);
        Events { runtime: &self.runtime, body: response.into_body().into_data_stream(), text: String::new() }
    }
}

/// A stream of events.
pub(crate) struct Events<'a> {
    runtime: &'a Runtime,
    body: BodyDataStream,
    text: String,
}

impl Events<'_> {
    /// The next event's type and data.
    pub(crate) fn next(&mut self) -> (String, Value) {
        loop {
            if let Some((block, rest)) = self.text.split_once("\r\n\r\n") {
                let field = |name: &str| block.lines().find_map(|it| it.strip_prefix(name)).map(str::to_owned);
                let event = field("event: ").zip(field("data: "));
                self.text = rest.to_owned();
                let Some((name, data)) = event else { continue };
                return (name, serde_json::from_str(&data).unwrap());
            }
            let body = &mut self.body;
            let next = async { tokio::time::timeout(Duration::from_secs(5), body.next()).await };
            let chunk = self.runtime.block_on(next).expect("timed out waiting for an event");
            self.text.push_str(std::str::from_utf8(&chunk.unwrap().unwrap()).unwrap());
        }
    }

    /// Returns all events up to and including the first of this type.
    pub(crate) fn until(&mut self, name: &str) -> Vec<(String, Value)> {
        let mut events = vec![self.next()];
        while events.last().is_some_and(|it| it.0 != name) {
            events.push(self.next());
        }
        events
    }
}

pub(crate) fn id(text: &str) -> AppId {
    AppId::parse(text).unwrap()
}

/// A small app on the bridge network, with a health check.
pub(crate) fn app(id: &str, instances: u32) -> Value {
    let container = json!({
        "docker": { "image": "web:1" },
        "portMappings": [{ "containerPort": 80, "name": "web" }],
    });
    json!({
        "id": id, "instances": instances, "cpus": 0.1, "mem": 32, "container": container,
        "networks": [{ "mode": "container/bridge" }], "healthChecks": [{ "path": "/health" }],
    })
}

/// A small app on the host network, without a health check.
pub(crate) fn plain(id: &str, instances: u32) -> Value {
    let container = json!({ "docker": { "image": "busybox:1" } });
    json!({ "id": id, "instances": instances, "cmd": "sleep 1000", "cpus": 0.1, "mem": 32, "container": container })
}

/// Overrides fields of an app.
pub(crate) fn with(mut app: Value, fields: impl Into<Value>) -> Value {
    if let Value::Object(fields) = fields.into() {
        app.as_object_mut().unwrap().extend(fields);
    }
    app
}

/// Parses an app into its internal form.
pub(crate) fn spec(app: &Value) -> AppSpec {
    let fields = app.as_object().unwrap();
    wire::parse::app(&id(app["id"].as_str().unwrap()), fields, &cluster::Settings::default()).unwrap().0
}

/// Adds a readiness check.
pub(crate) fn with_readiness_check(mut spec: AppSpec) -> AppSpec {
    let port_name = spec.run.ports[0].name.clone().unwrap();
    spec.policy.readiness_checks = vec![ReadinessCheck {
        name: "ready".to_owned(),
        tls: false,
        path: "/ready".to_owned(),
        port_name,
        interval_ms: 1_000,
        timeout_ms: 500,
        codes: vec![200],
        keep_response: true,
    }];
    spec
}

/// Adds a 10 MiB persistent volume.
pub(crate) fn resident(mut spec: AppSpec) -> AppSpec {
    let container_path = "data".to_owned();
    let volume = PersistentVolume { container_path, size_mib: 10, mode: VolumeMode::Rw };
    spec.run.volumes = vec![Volume::Persistent(volume)];
    spec.policy.unreachable = Unreachable::Disabled;
    spec.policy.upgrade = UpgradeStrategy { min_health_ppm: 500_000, max_over_ppm: 0 };
    spec
}

/// Asserts a response's status and message.
pub(crate) fn assert_error(response: &TestResponse, status: u16, message: &str) {
    assert_eq!((response.status, &response.json["message"]), (status, &json!(message)), "{}", response.text);
}
