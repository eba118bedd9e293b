//! An in-memory control plane for tests, without network or disk.

mod blobs;

use async_trait::async_trait;
use cluster::autoscale::TrafficSample;
use cluster::plan;
use cluster::replication::{Outcome, Probe};
use cluster::{
    AppId, AppSpec, Applied, CheckResult, Ciphertext, ClusterId, ClusterTime, Command, Condition, DataSnapshot, Entry,
    Goal, Health, Instance, NodeDescription, NodeId, PathId, Plaintext, PortRange, Principal, Rejected, Resources,
    Settings, State, Timestamp, WorkQueue,
};
use control::PeerConnection;
use control::{
    Channel, ControlPlane, EventBatch, EventItem, ExecSession, Freshness, Leadership, MemberState, OpenBreaker,
    SubmitError,
};
use futures::stream::{self, BoxStream, StreamExt};
use model::gateway::CanaryTraffic;
use model::protocol::{
    AdoptableOrphan, CopyProgress, DataQuery, DataResponse, DataState, ExecQuery, FromExec, ImageResponse, LogQuery,
    LogResponse, Observation, ObservedState, OrphanResponse, StatsQuery, StatsResponse, ToExec, UsageHistoryResponse,
    VolumeUsage,
};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use tokio::net::TcpStream;
use tokio::sync::{broadcast, mpsc};
use tokio_util::sync::CancellationToken;

/// The fake clock's start time: 2026-11-21T00:00:00.000Z.
const START: Timestamp = Timestamp(1_795_219_200_000);
/// Buffer size of a connection between two servers.
const CHANNEL_BYTES: usize = 64 << 10;
/// Number of events buffered for a slow subscriber.
const EVENT_BUFFER: usize = 1024;

/// An in-memory control plane. Clones share state.
#[derive(Clone, Debug)]
pub struct FakeControlPlane(Arc<Mutex<Inner>>);

#[derive(Debug)]
struct Inner {
    state: State,
    now: Timestamp,
    leadership: Leadership,
    /// Increases with each change of leadership.
    term: u64,
    /// Channels for connecting to other servers, by API address.
    peers: BTreeMap<String, mpsc::Sender<PeerConnection>>,
    others: Vec<String>,
    history: Vec<EventItem>,
    first_kept: u64,
    subscribers: broadcast::Sender<EventItem>,
    failure: Option<SubmitError>,
    panics: bool,
    n_step_downs: u32,
    last: Option<Command>,
    log: Vec<Entry>,
    /// The state snapshots handed out so far.
    views: Vec<Weak<State>>,
    n_held: usize,
    /// Each agent's response to log queries.
    logs: BTreeMap<NodeId, Vec<LogResponse>>,
    queries: Vec<LogQuery>,
    /// Each agent's response to usage queries.
    stats: BTreeMap<NodeId, Vec<StatsResponse>>,
    stats_queries: Vec<StatsQuery>,
    usage_history: BTreeMap<NodeId, Vec<UsageHistoryResponse>>,
    /// The registry's digest for each image name.
    images: BTreeMap<String, String>,
    image_queries: Vec<String>,
    /// Each agent's records of its orphans.
    remembered: BTreeMap<NodeId, Vec<AdoptableOrphan>>,
    /// Data snapshots.
    data: Vec<DataSnapshot>,
    held: Option<OpenBreaker>,
    gateways: control::GatewayActivity,
    outcomes: model::outcomes::Outcomes,
    traffic_history: Option<control::TrafficHistory>,
    blobs: blobs::Disks,
}

impl Inner {
    fn moment(&self) -> ClusterTime {
        ClusterTime(1 + self.now.since_ms(START))
    }
}

impl Default for FakeControlPlane {
    fn default() -> Self {
        Self::new()
    }
}

impl FakeControlPlane {
    /// Creates a single-server cluster without nodes.
    pub fn new() -> Self {
        let fake = Self(Arc::new(Mutex::new(Inner {
            state: State::new(),
            now: START,
            term: 1,
            leadership: Leadership {
                leading: true,
                leader_http: Some("leader:8080".to_owned()),
                this_http: "leader:8080".to_owned(),
            },
            peers: BTreeMap::new(),
            others: Vec::new(),
            history: Vec::new(),
            first_kept: 0,
            subscribers: broadcast::channel(EVENT_BUFFER).0,
            failure: None,
            blobs: blobs::Disks::default(),
            outcomes: model::outcomes::Outcomes::default(),
            panics: false,
            n_step_downs: 0,
            last: None,
            log: Vec::new(),
            views: Vec::new(),
            n_held: 0,
            logs: BTreeMap::new(),
            queries: Vec::new(),
            stats: BTreeMap::new(),
            stats_queries: Vec::new(),
            usage_history: BTreeMap::new(),
            images: BTreeMap::new(),
            image_queries: Vec::new(),
            remembered: BTreeMap::new(),
            data: Vec::new(),
            held: None,
            gateways: control::GatewayActivity::default(),
            traffic_history: None,
        })));
        let _ = fake.apply(Principal::Leader, Command::Bootstrap { cluster: ClusterId(0x00e1_de40_e1de) });
        // Deployments pile up because agents act only on demand, and the clock does not advance, so no minimum healthy
        // time could pass.
        let settings = Settings { max_deployments: u32::MAX, min_live_ms: 0, ..Settings::default() };
        let _ = fake.apply(Principal::Leader, Command::Configure { settings });
        fake
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the last submitted command.
    pub fn last_command(&self) -> Option<Command> {
        self.inner().last.clone()
    }

    /// Returns all log entries, including rejected ones.
    pub fn log(&self) -> Vec<Entry> {
        self.inner().log.clone()
    }

    /// Returns the current state.
    pub fn state(&self) -> State {
        self.inner().state.clone()
    }

    /// Replaces the state, as if restored from a snapshot.
    pub fn restore(&self, state: State) {
        self.inner().state = state;
    }

    /// Sets the leadership status.
    pub fn set_leadership(&self, leadership: Leadership) {
        let mut inner = self.inner();
        inner.leadership = leadership;
        inner.term += 1;
    }

    /// Connects to the server at this address through a channel, identifying as server 2.
    pub fn connect_peer(&self, member: String, way: mpsc::Sender<PeerConnection>) {
        self.inner().peers.insert(member, way);
    }

    /// Sets the API addresses of the other servers.
    pub fn set_others(&self, others: Vec<String>) {
        self.inner().others = others;
    }

    /// Makes later writes and linearizable reads fail with this error, or clears it.
    pub fn set_failure(&self, failure: Option<SubmitError>) {
        self.inner().failure = failure;
    }

    /// Sets an agent's response to log queries.
    pub fn set_logs(&self, node: &str, responses: Vec<LogResponse>) {
        self.inner().logs.insert(NodeId::new(node), responses);
    }

    /// Returns the snapshots in the store.
    pub fn data_snapshots(&self) -> Vec<DataSnapshot> {
        self.inner().data.clone()
    }

    /// Makes the store list its newest snapshot as broken.
    pub fn truncate_last_snapshot(&self) {
        self.inner().data.last_mut().expect("the store has a snapshot").kept_bytes = 0;
    }

    /// Returns the log queries sent to agents.
    pub fn log_queries(&self) -> Vec<LogQuery> {
        self.inner().queries.clone()
    }

    /// Sets an agent's response to usage queries.
    pub fn set_stats(&self, node: &str, responses: Vec<StatsResponse>) {
        self.inner().stats.insert(NodeId::new(node), responses);
    }

    /// Connects a node's agent and sets its responses to usage history queries.
    pub fn set_usage_history(&self, node: &str, responses: Vec<UsageHistoryResponse>) {
        let mut inner = self.inner();
        inner.usage_history.insert(NodeId::new(node), responses);
        inner.stats.entry(NodeId::new(node)).or_default();
    }

    /// Returns the usage queries sent to agents.
    pub fn stats_queries(&self) -> Vec<StatsQuery> {
        self.inner().stats_queries.clone()
    }

    /// Sets an image's digest and ensures that a node can look it up. `-` makes the registry unreachable.
    pub fn set_image(&self, name: &str, digest: &str) {
        let mut inner = self.inner();
        inner.images.insert(name.to_owned(), digest.to_owned());
        inner.stats.entry(NodeId::new("n1")).or_default();
    }

    /// Returns the image names that were looked up.
    pub fn image_queries(&self) -> Vec<String> {
        self.inner().image_queries.clone()
    }

    /// Opens the node-loss circuit breaker with these nodes unresponsive.
    pub fn open_breaker(&self, silent: &[&str]) {
        let mut inner = self.inner();
        inner.held =
            Some(OpenBreaker { unresponsive: silent.iter().map(|it| NodeId::new(it)).collect(), since: inner.now });
    }

    /// Sets the traffic history of every app.
    pub fn set_traffic_history(&self, history: control::TrafficHistory) {
        self.inner().traffic_history = Some(history);
    }

    /// Sets the results of the agents' and gateways' probes.
    pub fn set_outcomes(&self, outcomes: model::outcomes::Outcomes) {
        self.inner().outcomes = outcomes;
    }

    /// Sets what the gateways have reported.
    pub fn set_gateway_activity(&self, activity: control::GatewayActivity) {
        self.inner().gateways = activity;
    }

    /// Sets an agent's records of its orphans.
    pub fn set_orphan_records(&self, node: &str, remembered: Vec<AdoptableOrphan>) {
        self.inner().remembered.insert(NodeId::new(node), remembered);
    }

    /// Makes the next state read panic, to simulate a bug.
    pub fn panic_once(&self) {
        self.inner().panics = true;
    }

    /// Returns the number of step-down requests. The fake remains the leader.
    pub fn n_step_downs(&self) -> u32 {
        self.inner().n_step_downs
    }

    /// Returns how many state snapshots were still held when commands were submitted.
    pub fn n_held_snapshots(&self) -> usize {
        self.inner().n_held
    }

    /// Discards all past events.
    pub fn discard_events(&self) {
        let mut inner = self.inner();
        inner.first_kept = inner.state.index() + 1;
        inner.history.clear();
    }

    /// Advances the clock.
    pub fn advance_ms(&self, ms: u64) {
        let mut inner = self.inner();
        inner.now = inner.now.plus_ms(ms);
    }

    /// Adds a node with the given cores and memory.
    pub fn add_node(&self, name: &str, cores: u64, mem_mib: u64) {
        let node = NodeDescription {
            id: NodeId::new(name),
            agent: name.bytes().fold(7, |sum, it| (sum * 31 + u64::from(it)) % 0xffff_fffb),
            address: format!("{name}.example"),
            capacity: Resources { cpu_milli: cores * 1000, memory_bytes: mem_mib << 20, disk_bytes: 100 << 30 },
            ports: PortRange::default(),
            attributes: [("rack".to_owned(), format!("r-{name}"))].into(),
            versions: [("docker".to_owned(), "20.10".to_owned())].into(),
            grants: cluster::Grants::default().with_exec(),
        };
        let _ = self.apply(Principal::Agent(NodeId::new(name)), Command::Register { node });
    }

    /// Applies one command.
    ///
    /// # Errors
    ///
    /// Fails if the state machine rejects it.
    pub fn apply(&self, principal: Principal, command: Command) -> Result<Applied, Rejected> {
        let mut inner = self.inner();
        inner.now = inner.now.plus_ms(1);
        let (index, time, moment) = (inner.state.index() + 1, inner.now, inner.moment());
        let entry = Entry { index, time, moment, principal: principal.clone(), command };
        inner.log.push(entry.clone());
        let applied = inner.state.apply(entry)?;
        if !applied.events.is_empty() {
            let (index, time, events) = (applied.index, inner.state.time(), applied.events.clone());
            let item = EventItem::Batch(Arc::new(EventBatch { index, time, principal, events }));
            inner.history.push(item.clone());
            // There may be no subscribers.
            let _ = inner.subscribers.send(item);
        }
        Ok(applied)
    }

    /// Runs the planner until it has no more steps. Agents do not act.
    pub fn plan(&self) {
        loop {
            let (state, now) = (self.state(), self.inner().moment());
            let steps = plan(&state, &mut WorkQueue::everything(&state), now).steps;
            if steps.is_empty() || self.apply(Principal::Leader, Command::Execute { steps }).is_err() {
                return;
            }
        }
    }

    /// Runs the planner and simulates healthy agents until the cluster converges.
    pub fn settle(&self) {
        loop {
            self.plan();
            let state = self.state();
            let reachable = state.instances().filter(|instance| !state.is_unreachable(instance));
            let reports: Vec<_> = reachable.filter_map(|instance| Some((instance.clone(), next(instance)?))).collect();
            if reports.is_empty() {
                return;
            }
            for (instance, seen) in reports {
                self.report(&instance, seen);
            }
        }
    }

    /// Submits an agent's observation of an instance.
    pub fn report(&self, instance: &Instance, seen: ObservedState) {
        let observations = vec![Observation {
            instance: instance.id,
            checks_version: Timestamp::default(),
            trial: None,
            seen,
            evidence: None,
            volume_missing: false,
        }];
        let report = Command::Report { node: instance.node.clone(), observations, destroyed: Vec::new() };
        let _ = self.apply(Principal::Agent(instance.node.clone()), report);
    }

    /// Returns an observation of a running instance with one health check.
    pub fn seen_running(healthy: bool) -> ObservedState {
        let at = Some(START);
        let check = CheckResult {
            alive: healthy,
            consecutive_failures: u32::from(!healthy),
            below_threshold: false,
            first_success: at.filter(|_| healthy),
            last_success: at.filter(|_| healthy),
            last_failure: at.filter(|_| !healthy),
            last_failure_cause: (!healthy).then(|| "503 Service Unavailable".to_owned()),
        };
        let health = if healthy { Health::Healthy } else { Health::Unhealthy };
        ObservedState::Running {
            ip: Some("172.17.0.2".to_owned()),
            health,
            checks: vec![check],
            readiness: cluster::Readiness::default(),
        }
    }
}

/// Returns a well-behaved agent's next observation, or `None` once the instance is in its desired state.
fn next(instance: &Instance) -> Option<ObservedState> {
    match (instance.goal, &instance.condition) {
        (Goal::Stop(_), _) | (_, Condition::Ended(_)) => Some(ObservedState::Removed),
        (Goal::Run, Condition::Staging) => Some(FakeControlPlane::seen_running(true)),
        (Goal::Run, Condition::Running) => None,
    }
}

#[async_trait]
impl ControlPlane for FakeControlPlane {
    async fn submit(&self, principal: Principal, command: Command) -> Result<Applied, SubmitError> {
        {
            let mut inner = self.inner();
            inner.views.retain(|it| it.strong_count() > 0);
            inner.n_held += inner.views.len();
            inner.last = Some(command.clone());
            if let Some(failure) = &inner.failure {
                return Err(failure.clone());
            }
        }
        Ok(self.apply(principal, command)?)
    }

    async fn view(&self, freshness: Freshness) -> Result<Arc<State>, SubmitError> {
        let mut inner = self.inner();
        if std::mem::take(&mut inner.panics) {
            drop(inner);
            panic!("injected panic");
        }
        if let Some(failure) = inner.failure.as_ref().filter(|_| freshness == Freshness::Linearizable) {
            return Err(failure.clone());
        }
        let view = Arc::new(inner.state.clone());
        inner.views.push(Arc::downgrade(&view));
        Ok(view)
    }

    fn events(&self, after: Option<u64>) -> BoxStream<'static, EventItem> {
        let inner = self.inner();
        let live = inner.subscribers.subscribe();
        let mut first = Vec::new();
        if let Some(after) = after {
            if after + 1 < inner.first_kept {
                first.push(EventItem::Gap { through: inner.first_kept - 1 });
            }
            first.extend(inner.history.iter().filter(|it| index_of(it) > after).cloned());
        }
        let live = stream::unfold(Some(live), |live| async move {
            let mut live = live?;
            match live.recv().await {
                Ok(item) => Some((item, Some(live))),
                Err(broadcast::error::RecvError::Lagged(_)) => Some((EventItem::Lagged, None)),
                Err(broadcast::error::RecvError::Closed) => None,
            }
        });
        stream::iter(first).chain(live).boxed()
    }

    fn queryable_nodes(&self) -> Vec<NodeId> {
        let inner = self.inner();
        inner.logs.keys().chain(inner.stats.keys()).cloned().collect::<BTreeSet<_>>().into_iter().collect()
    }

    fn logs(&self, node: &NodeId, query: LogQuery) -> BoxStream<'static, LogResponse> {
        let mut inner = self.inner();
        inner.queries.push(query);
        let responses = inner.logs.get(node).cloned().unwrap_or_default();
        stream::iter(responses).boxed()
    }

    fn stats(&self, node: &NodeId, query: StatsQuery) -> BoxStream<'static, StatsResponse> {
        let mut inner = self.inner();
        inner.stats_queries.push(query);
        let responses = inner.stats.get(node).cloned().unwrap_or_default();
        stream::iter(responses).boxed()
    }

    fn usage_history(&self, node: &NodeId, _: PathId) -> BoxStream<'static, UsageHistoryResponse> {
        stream::iter(self.inner().usage_history.get(node).cloned().unwrap_or_default()).boxed()
    }

    fn image(&self, _node: &NodeId, name: &str, _spec: &AppSpec) -> BoxStream<'static, ImageResponse> {
        let mut inner = self.inner();
        inner.image_queries.push(name.to_owned());
        let response = match inner.images.get(name).map(String::as_str) {
            None => ImageResponse::End,
            Some("-") => ImageResponse::Failed { reason: "no such host".to_owned() },
            Some(text) if !text.starts_with("sha256:") => ImageResponse::Unresolved { reason: text.to_owned() },
            Some(digest) => ImageResponse::Digest(digest.to_owned()),
        };
        stream::iter([response]).boxed()
    }

    fn orphan_records(&self, node: &NodeId) -> BoxStream<'static, OrphanResponse> {
        let remembered = self.inner().remembered.get(node).cloned().unwrap_or_default();
        stream::iter(remembered).map(|it| OrphanResponse::Remembered(Box::new(it))).boxed()
    }

    async fn copy_volume(
        &self,
        copy: &control::VolumeCopy,
        _: &(dyn Fn(CopyProgress) + Sync),
    ) -> Result<CopyProgress, control::CopyError> {
        if copy.app.as_str().contains("uncopyable") {
            return Err(control::CopyError::Failed("the disk is full".to_owned()));
        }
        Ok(CopyProgress::default())
    }

    async fn blob_store(&self, node: &NodeId) -> Result<Box<dyn control::BlobStore>, String> {
        Ok(Box::new(blobs::FakeBlobStore::new(node, self.inner().blobs.clone())))
    }

    /// Every volume uses 95 MiB of a disk of 1000 MiB.
    async fn volume_usage(&self, node: &NodeId) -> Result<VolumeUsage, String> {
        let state = self.state();
        let volumes = state.reservations().filter(|volume| volume.node == *node);
        let used_bytes = volumes.map(|volume| (volume.id, 95 << 20)).collect();
        Ok(VolumeUsage { used_bytes, disk_bytes: 1000 << 20, disk_free_bytes: 500 << 20 })
    }

    /// All nodes share one store, and snapshots complete immediately.
    fn data(&self, _: &NodeId, query: DataQuery) -> BoxStream<'static, DataResponse> {
        let kept = &mut self.inner().data;
        let responses = match query {
            DataQuery::List | DataQuery::ListNamed(_) => {
                let is_listed = |snapshot: &&DataSnapshot| match &query {
                    DataQuery::ListNamed(names) => names.contains(&snapshot.name),
                    _ => true,
                };
                let state = |it: &DataSnapshot| match it.kept_bytes {
                    0 => DataState::Broken("it is truncated".to_owned()),
                    _ => DataState::Kept,
                };
                kept.iter().filter(is_listed).map(|it| DataResponse::Snapshot(it.clone(), state(it))).collect()
            }
            DataQuery::Take(it) if it.dump.as_deref() == Some("false") => {
                vec![DataResponse::Failed { reason: "its dump command ended with exit code 1".to_owned() }]
            }
            DataQuery::Take(it) => {
                kept.push(DataSnapshot { bytes: 4 << 20, kept_bytes: 1 << 20, ..it.snapshot() });
                Vec::new()
            }
            DataQuery::Verify(request) => {
                let outcome = cluster::VerificationOutcome::Passed;
                let passed = cluster::Verification { duration_ms: 1500, outcome, ..request.verification() };
                for snapshot in kept.iter_mut().filter(|it| it.id() == request.snapshot) {
                    snapshot.verification = Some(Box::new(passed.clone()));
                }
                Vec::new()
            }
            DataQuery::ListWindows
            | DataQuery::ListNamedWindows(_)
            | DataQuery::ListArchivers
            | DataQuery::Cancel(_)
            | DataQuery::Evict(_)
            | DataQuery::FlushWal(_) => Vec::new(),
            DataQuery::CheckStores(candidate) => {
                let is_read_only = candidate.is_some_and(|store| store.location.url == "/read-only");
                let write_error = is_read_only.then(|| "read-only file system".to_owned());
                vec![DataResponse::Stores(Box::new(model::protocol::StoreReport { write_error, ..Default::default() }))]
            }
            DataQuery::Remove(it) => {
                kept.retain(|of| of.id() != it);
                Vec::new()
            }
        };
        stream::iter(responses.into_iter().chain([DataResponse::End])).boxed()
    }

    /// Inverts the bits, which is enough to detect leaked plaintext.
    async fn probe_replica(&self, _: &model::AppId, _: &Probe) -> Outcome {
        Outcome::Unreachable("its agent is not connected".to_owned())
    }

    async fn tunnel(&self, _: &NodeId, _: model::protocol::TunnelQuery) -> Result<ExecSession, String> {
        Err("nothing listens on the port".to_owned())
    }

    fn encrypt_secret(&self, path: &PathId, value: &Plaintext) -> Result<Ciphertext, String> {
        if path.as_str() == "/unsealed" {
            return Err("it has no keys".to_owned());
        }
        Ok(Ciphertext::new(value.expose().iter().map(|it| !it).collect()))
    }

    fn decrypt_notification_secret(&self, sealed: &Ciphertext) -> Option<Plaintext> {
        Some(Plaintext::new(sealed.as_bytes().iter().map(|byte| !byte).collect::<Vec<u8>>()))
    }

    fn decrypt_settings(&self, settings: &model::NodeDefaults) -> model::protocol::DeliveredDefaults {
        model::protocol::DeliveredDefaults::new(settings, |sealed| self.decrypt_notification_secret(sealed))
    }

    fn decrypt_dns_secret(&self, sealed: &Ciphertext) -> Option<Plaintext> {
        self.decrypt_notification_secret(sealed)
    }

    fn sign_route_session(&self, message: &[u8]) -> Result<Vec<u8>, String> {
        Ok(message.to_vec())
    }

    fn is_secret_value(&self, path: &PathId, sealed: &Ciphertext, value: &Plaintext) -> bool {
        self.encrypt_secret(path, value).as_ref() == Ok(sealed)
    }

    fn examine_secret(&self, _: &PathId, sealed: &Ciphertext, examine: &control::SecretExaminer<'_>) -> Option<String> {
        examine(&String::from_utf8(sealed.as_bytes().iter().map(|byte| !byte).collect()).ok()?)
    }

    /// Echoes its input and exits when the input ends.
    async fn exec(&self, node: &NodeId, query: ExecQuery) -> Result<ExecSession, String> {
        if query.command == ["nothing"] {
            return Err(format!("the agent of {node} has no such program"));
        }
        let (input, output) = mpsc::channel(16);
        let responses = stream::unfold(output, |mut output| async move {
            let response = match output.recv().await? {
                ToExec::Input(bytes) => FromExec::Output(cluster::Stream::Stdout, bytes),
                ToExec::Resize(size) => {
                    FromExec::Output(cluster::Stream::Stderr, format!("{}x{}", size.width, size.height).into_bytes())
                }
                ToExec::InputEnds => FromExec::Ended { code: 7 },
            };
            Some((response, output))
        });
        Ok(ExecSession { input, output: stream::iter([FromExec::Started]).chain(responses).boxed() })
    }

    fn outcomes(&self) -> model::outcomes::Outcomes {
        self.inner().outcomes.clone()
    }

    fn gateway_activity(&self) -> control::GatewayActivity {
        self.inner().gateways.clone()
    }

    fn open_breaker(&self) -> Option<OpenBreaker> {
        self.inner().held.clone()
    }

    fn traffic_history(&self, _app: &AppId, from: Timestamp, _now: Timestamp) -> Option<control::TrafficHistory> {
        let mut history = self.inner().traffic_history.clone()?;
        history.periods.retain(|it| it.start >= from);
        Some(history)
    }

    fn traffic_samples(&self, _state: &State, apps: Vec<(AppId, u64)>) -> Vec<(AppId, TrafficSample)> {
        apps.into_iter().map(|(app, _)| (app, TrafficSample::default())).collect()
    }

    fn take_usage(&self) -> cluster::idleness::UsageReports {
        cluster::idleness::UsageReports::default()
    }

    fn take_canary_traffic(&self) -> BTreeMap<AppId, Vec<CanaryTraffic>> {
        BTreeMap::new()
    }

    fn leader_term(&self) -> Option<u64> {
        let inner = self.inner();
        inner.leadership.leading.then_some(inner.term)
    }

    fn leadership(&self) -> Leadership {
        self.inner().leadership.clone()
    }

    async fn connect_to_server(&self, member: &str) -> io::Result<Box<dyn Channel>> {
        let Some(way) = self.inner().peers.get(member).cloned() else {
            return Ok(Box::new(TcpStream::connect(member).await?));
        };
        let (ours, theirs) = tokio::io::duplex(CHANNEL_BYTES);
        let address = SocketAddr::from(([127, 0, 0, 1], 4800));
        let arrives = PeerConnection { member: 2, address, stream: Box::new(theirs), close: CancellationToken::new() };
        way.send(arrives).await.map_err(|_| io::ErrorKind::ConnectionRefused)?;
        Ok(Box::new(ours))
    }

    fn other_servers(&self) -> Vec<String> {
        self.inner().others.clone()
    }

    async fn server_status(&self) -> MemberState {
        let inner = self.inner();
        let applied = inner.state.index();
        let data_dir = "/var/lib/ekiden/server".to_owned();
        MemberState {
            id: 1,
            is_voter: true,
            term: 2,
            applied,
            data_dir,
            disk: Some((10 << 30, 40 << 30)),
            ..MemberState::default()
        }
    }

    async fn step_down(&self) -> Result<(), SubmitError> {
        let mut inner = self.inner();
        if let Some(failure) = &inner.failure {
            return Err(failure.clone());
        }
        inner.n_step_downs += 1;
        Ok(())
    }

    fn now(&self) -> Timestamp {
        self.inner().now
    }

    fn moment(&self) -> ClusterTime {
        self.inner().moment()
    }
}

fn index_of(item: &EventItem) -> u64 {
    match item {
        EventItem::Batch(it) => it.index,
        EventItem::Gap { through } => *through,
        EventItem::Lagged => u64::MAX,
    }
}
