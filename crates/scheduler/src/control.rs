//! A server's control plane: the interface that the REST API calls, and the leader loop.
//!
//! The leader loop is the I/O shell around [`Leader`]. It feeds events, heartbeats and time to that pure core and
//! proposes the commands it returns. It also notifies agent sessions of changes.

mod agent_queries;
mod metrics;
mod readiness;
mod replicas;
mod volume_copy;

use crate::gateways::Publisher;
use crate::hub::Hub;
use crate::leader::{Bootstrap, Leader, LeaderProposal};
use crate::machine::StateMachine;
use crate::member::{RequestError, Status};
use crate::replica::{self, Handle, Next};
use crate::sessions;
use crate::state_machine::payload;
use agent_queries::AGENT_RESPONSE_TIMEOUT;
use async_trait::async_trait;
use cluster::autoscale::TrafficSample;
use cluster::replication::{Outcome, Probe};
use cluster::{
    AppId, AppSpec, Applied, Ciphertext, ClusterId, ClusterTime, Command, Member, NodeId, PathId, Plaintext, Principal,
    Rejected, Settings, State, Timestamp,
};
use control::truncated_sha256;
use control::{
    Channel, ControlPlane, CopyError, EventBatch, EventItem, ExecSession, Freshness, GatewayActivity, Leadership,
    MemberState, OpenBreaker, SubmitError, VolumeCopy,
};
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use identity::{Identity, JoinRole};
use link::Greeting;
use metrics::Metrics;
use model::gateway::CanaryTraffic;
use model::protocol::{
    AgentQuery, CopyProgress, DataQuery, DataResponse, ExecQuery, FromExec, ImageQuery, ImageResponse, LogQuery,
    LogResponse, OrphanResponse, StatsQuery, StatsResponse, UsageHistoryResponse, VolumeUsage,
};
use prometheus::Registry;
use std::collections::BTreeMap;
use std::hash::{BuildHasher, Hasher, RandomState};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};
use tokio::sync::{mpsc, oneshot};

/// How often the leader checks node liveness and timers.
const TICK: Duration = Duration::from_millis(100);

/// Capacity of the queue of exec input waiting to be sent to the agent.
const EXEC_INPUT_CAPACITY: usize = 16;

/// How often a follower checks for idle connections.
const FOLLOWER_TICK: Duration = Duration::from_secs(1);

/// Timeout for a leadership transfer.
const LEADER_TRANSFER_TIMEOUT: Duration = Duration::from_secs(3);

/// How long to wait for a newly bootstrapped cluster to record its servers.
const BOOTSTRAP_TIMEOUT: Duration = Duration::from_secs(5);

/// Timeout for reading disk usage.
const DISK_STAT_TIMEOUT: Duration = Duration::from_secs(1);

/// A handle to one server's control plane. Clones share state.
#[derive(Clone)]
pub struct Control {
    inner: Arc<Inner>,
}

struct Inner {
    replica: Handle<State>,
    id: u64,
    /// The directory that holds the Raft log.
    data_dir: PathBuf,
    bootstrap: Bootstrap,
    /// The settings that this server writes to the state when it becomes the leader.
    settings: Settings,
    /// The servers known at startup, including this one.
    initial_members: BTreeMap<u64, Member>,
    hub: Hub,
    /// Unresponsive nodes that the circuit breaker keeps this leader from marking lost.
    held: Mutex<Option<OpenBreaker>>,
    metrics: Metrics,
}

/// Why the leader loop exited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LeaderExit {
    /// This server is no longer the leader.
    Deposed,
    /// The replica has stopped.
    Stopped,
}

impl Control {
    /// Creates the control plane for a running replica whose log is in `data_dir`.
    pub fn new(
        replica: Handle<State>,
        (bootstrap, data_dir): (Bootstrap, PathBuf),
        initial_members: BTreeMap<u64, Member>,
        settings: Settings,
        identity: Identity,
        registry: &Registry,
    ) -> Self {
        let hub = Hub::new(
            replica.clone(),
            sessions::Config {
                members: rpc_addresses(&initial_members),
                authorities: identity.trusted_cas(),
                loss_after_ms: settings.node_loss_after_ms,
            },
            identity,
        );
        let id = bootstrap.id;
        let (held, metrics) = (Mutex::default(), Metrics::new(registry));
        let inner = Inner { replica, id, data_dir, bootstrap, settings, initial_members, hub, held, metrics };
        Self { inner: Arc::new(inner) }
    }

    /// Runs the leader loop whenever this server is the leader, until the replica stops. `step_down` bounds how long a
    /// deposed leader takes to notice. Until `upgrade_deadline`, nodes that were registered by a release without
    /// certificates are not marked lost before their agents have connected.
    pub async fn run(self, tick: Duration, step_down: Duration, upgrade_deadline: Option<Instant>) {
        let mut seen = self.inner.replica.watch();
        loop {
            let status = seen.borrow_and_update().status;
            self.hub().update_servers(rpc_addresses(&self.members()));
            if status.leading {
                tracing::info!("this server became the leader");
                self.hub().sessions(|it| it.become_leader(self.hub().clock()));
                // Releases with certificates record the servers in the state right after the first election.
                let is_upgrade = self.local().members().is_empty() && self.local().n_nodes() > 0;
                let grace =
                    upgrade_deadline.filter(|_| is_upgrade).map(|it| it.saturating_duration_since(Instant::now()));
                if self.lead(tick, step_down.max(grace.unwrap_or_default())).await == LeaderExit::Stopped {
                    return self.hub().sessions(sessions::Sessions::close);
                }
                self.set_breaker_nodes(Vec::new());
                tracing::info!("this server is no longer the leader");
            } else {
                self.hub().sessions(|it| it.become_follower(status.leader));
                let changed = seen.wait_for(|it| it.status != status);
                match tokio::time::timeout(FOLLOWER_TICK, changed).await {
                    Ok(Err(_)) => return self.hub().sessions(sessions::Sessions::close),
                    Ok(Ok(_)) => {}
                    Err(_) => {
                        self.announce_formats();
                        self.submit_state_checksum();
                        // Followers close idle connections too.
                        self.hub().sessions(|it| it.tick(&self.local(), self.hub().clock()));
                    }
                }
            }
        }
    }

    /// Submits this server's state checksum if a comparison is pending.
    fn submit_state_checksum(&self) {
        // With a pinned format version, the checksum would be compared with those of older binaries, which may
        // serialize the state differently.
        if self.inner.bootstrap.pin_format_version {
            return;
        }
        let Some((index, state)) = self.inner.replica.take_compared() else { return };
        let (control, member) = (self.clone(), self.inner.id);
        tokio::spawn(async move {
            let sum = tokio::task::spawn_blocking(move || truncated_sha256(State::save(&state))).await;
            let Ok(sum) = sum else { return };
            // Ignore errors: another comparison follows soon.
            let _ = control.submit(Principal::Member(member), Command::Compared { member, index, sum }).await;
        });
    }

    /// Announces the format versions this binary supports, unless the state already has them.
    fn announce_formats(&self) {
        let Some(command) = self.local().announcement(self.inner.id, self.inner.bootstrap.pin_format_version) else {
            return;
        };
        let control = self.clone();
        tokio::spawn(async move {
            // Ignore errors: the announcement is repeated until it is applied.
            let _ = control.submit(Principal::Member(control.inner.id), command).await;
        });
    }

    /// Returns the agent connection hub.
    pub fn hub(&self) -> &Hub {
        &self.inner.hub
    }

    /// Returns the publisher that serves gateways.
    pub fn publisher(&self) -> &Publisher {
        self.hub().publisher()
    }

    /// Returns the local state, which may be stale.
    pub fn local(&self) -> Arc<State> {
        self.inner.replica.local()
    }

    /// Returns the servers recorded in the state, or those known at startup if it has none yet.
    pub fn members(&self) -> BTreeMap<u64, Member> {
        let state = self.local();
        if state.members().is_empty() {
            return self.inner.initial_members.clone();
        }
        state.members().iter().map(|(id, it)| (*id, it.clone())).collect()
    }

    /// Records a server that is joining or has changed its address.
    pub async fn enroll(&self, id: u64, member: Member) {
        let state = self.local();
        // The initial servers must be recorded first.
        if state.members().is_empty() || state.members().get(&id) == Some(&member) {
            return;
        }
        let command = Command::AddMembers { members: BTreeMap::from([(id, member)]) };
        match self.submit(Principal::Member(self.inner.id), command).await {
            Ok(_) | Err(SubmitError::Rejected(Rejected::NoChange)) => {}
            // The server will retry.
            Err(error) => tracing::warn!(member = id, %error, "cannot record a server's details"),
        }
    }

    /// Admits the holder of a join token, on behalf of [`identity::registry::handle_request`]. Returns the ID of a new server
    /// or, for an agent that rejoins as an existing node, the log index at which its old certificates were revoked.
    ///
    /// # Errors
    /// Returns a user-facing reason if admission fails.
    pub async fn admit(&self, invited: JoinRole) -> Result<u64, String> {
        match invited {
            JoinRole::Member(named) => self.admit_member(named).await,
            JoinRole::Agent(None) => Ok(0),
            JoinRole::Agent(Some(agent)) => {
                match self.submit(Principal::Member(self.inner.id), Command::Revoke { agent }).await {
                    Ok(applied) => Ok(applied.index),
                    // Revocation is unavailable until all servers support it.
                    Err(SubmitError::Rejected(Rejected::FormatNotEnabled)) => Ok(0),
                    Err(error) => Err(format!("cannot revoke the agent's previous certificate: {error}")),
                }
            }
        }
    }

    /// Returns the requested server ID if it was never used, or allocates the next one if none is requested.
    async fn admit_member(&self, named: Option<u64>) -> Result<u64, String> {
        if let Some(member) = named {
            let state = self.local();
            let has_come = state.members().get(&member).is_some_and(|it| it.disk != 0);
            return match (state.is_former_member(member), has_come) {
                (true, _) => Err(Rejected::FormerMember { member }.to_string()),
                (_, true) => Err(Rejected::LostDisk { member }.to_string()),
                _ => Ok(member),
            };
        }
        let mut watch = self.inner.replica.watch();
        let next = watch.wait_for(|it| it.view.next_member().is_some());
        let _ = tokio::time::timeout(BOOTSTRAP_TIMEOUT, next).await;
        while let Some(member) = self.view(Freshness::Linearizable).await.map_err(|it| it.to_string())?.next_member() {
            match self.submit(Principal::Member(self.inner.id), Command::InviteMember { member }).await {
                Ok(_) => return Ok(member),
                // A concurrent request took this ID.
                Err(SubmitError::Rejected(Rejected::NoChange)) => {}
                Err(error) => return Err(error.to_string()),
            }
        }
        Err("cannot assign a server ID because the cluster has no leader yet: specify one with `join-token \
                 server --id`"
            .to_owned())
    }

    /// Rejects removing a server if the cluster would lose its quorum.
    fn check_quorum_without(&self, member: u64) -> Result<(), Rejected> {
        if self.local().members().keys().eq([&member]) {
            return Err(Rejected::LastMember);
        }
        let group = self.inner.replica.watch().borrow().group.clone();
        if group.has_quorum_without(member) {
            return Ok(());
        }
        let silent: Vec<String> = group.unresponsive.iter().map(|it| format!("server {it}")).collect();
        Err(Rejected::NoQuorum { member, unresponsive: silent.join(", ") })
    }

    fn member_field<T>(&self, id: u64, get: impl Fn(&Member) -> T) -> Option<T> {
        self.local().members().get(&id).or_else(|| self.inner.initial_members.get(&id)).map(get)
    }

    /// Returns the underlying replica.
    pub fn replica(&self) -> &Handle<State> {
        &self.inner.replica
    }

    /// Runs the leader loop for one term.
    async fn lead(&self, tick: Duration, step_down: Duration) -> LeaderExit {
        let mut watch = self.inner.replica.watch();
        let (Status { term, previous_leader, .. }, applied, view) = {
            let seen = watch.borrow_and_update();
            (seen.status, seen.applied, Arc::clone(&seen.view))
        };
        let mut events = self.inner.replica.events(Some(applied));
        let (clock, step_down_ms) = (self.hub().clock(), step_down.as_millis() as u64);
        let now = (clock, self.moment());
        let mut leader =
            Leader::new(&view, self.inner.bootstrap.clone(), self.inner.settings.clone(), step_down_ms, now);
        if let Some((link, ticks)) =
            previous_leader.and_then(|(id, ticks)| Some((self.member_field(id, |it| it.link.clone())?, ticks)))
        {
            leader.suspect(&view, &link, ticks * tick.as_millis() as u64, clock);
        }
        let (completed, mut responses) = mpsc::unbounded_channel();
        let mut tick = tokio::time::interval(TICK);
        self.announce_formats();
        loop {
            let mut ticked = false;
            tokio::select! {
                next = events.next() => match next {
                    Next::Events(batch) => self.handle_events(&mut leader, &mut watch, &batch).await,
                    Next::Gap(through) => {
                        let _ = watch.wait_for(|it| it.applied >= through).await;
                        leader.on_event_gap(&watch.borrow().view);
                        self.hub().sessions(sessions::Sessions::on_event_gap);
                    }
                    Next::End => return LeaderExit::Stopped,
                },
                Some(ask) = responses.recv() => leader.on_completed(&ask, self.moment()),
                _ = tick.tick() => ticked = true,
            }
            let (status, view) = {
                let seen = watch.borrow();
                (seen.status, Arc::clone(&seen.view))
            };
            if !status.leading || status.term != term {
                return LeaderExit::Deposed;
            }
            if ticked {
                let clock = self.hub().clock();
                self.hub().update_servers(rpc_addresses(&self.members()));
                let heard = self.hub().sessions(|it| {
                    it.tick(&view, clock);
                    it.heard()
                });
                for (node, at) in heard {
                    leader.on_heartbeat(node, at);
                }
                leader.record_own_lapses(watch.borrow().n_lapses);
                self.propose(leader.tick(&view, clock, self.moment()), &completed);
                self.set_breaker_nodes(leader.breaker_nodes(&view));
                self.submit_state_checksum();
            }
            if leader.is_due(&view, self.moment()) {
                let began = Instant::now();
                // Placing thousands of instances must not block this thread's other tasks. `block_in_place` costs two
                // thread switches, as much as planning one app, so small plans skip it.
                let ask = if leader.has_large_plan() {
                    tokio::task::block_in_place(|| leader.plan(&view, self.moment()))
                } else {
                    leader.plan(&view, self.moment())
                };
                self.inner.metrics.plan.observe(began.elapsed().as_secs_f64());
                self.propose(ask.and_then(|it| leader.postpone_progress(it, &view, self.moment())), &completed);
            }
        }
    }

    /// Records the unresponsive nodes that the circuit breaker protects.
    fn set_breaker_nodes(&self, unresponsive: Vec<NodeId>) {
        self.inner.metrics.breaker.set((!unresponsive.is_empty()).into());
        let mut held = self.inner.held.lock().unwrap_or_else(PoisonError::into_inner);
        let since = held.as_ref().map_or_else(|| self.now(), |it| it.since);
        *held = (!unresponsive.is_empty()).then_some(OpenBreaker { unresponsive, since });
    }

    async fn handle_events(
        &self,
        leader: &mut Leader,
        watch: &mut tokio::sync::watch::Receiver<replica::ReplicaState<Arc<State>>>,
        batch: &[(u64, Arc<EventBatch>)],
    ) {
        let Some((through, _)) = batch.last() else { return };
        // Events are published before the state that includes them.
        let _ = watch.wait_for(|it| it.applied >= *through).await;
        let view = Arc::clone(&watch.borrow().view);
        let events = || batch.iter().flat_map(|(_, it)| &it.events);
        leader.on_events(&view, events());
        events().for_each(|it| self.inner.metrics.count(it));
        self.hub().sessions(|it| events().for_each(|event| it.on_event(&view, event)));
    }

    /// Submits the leader's proposals in the background.
    fn propose(
        &self,
        asks: impl IntoIterator<Item = LeaderProposal>,
        completed: &mpsc::UnboundedSender<LeaderProposal>,
    ) {
        for ask in asks {
            let (control, completed) = (self.clone(), completed.clone());
            tokio::spawn(async move {
                if let LeaderProposal::MarkLost(node) = &ask {
                    tracing::warn!(%node, "node lost: heartbeat timed out");
                }
                if let Err(error) = control.submit(Principal::Leader, ask.command()).await {
                    tracing::debug!(%error, "the leader's proposal failed");
                }
                // The term may have ended.
                let _ = completed.send(ask);
            });
        }
    }
}

impl Control {
    /// Sends a query after which both sides exchange the messages of an exec session.
    async fn open_session(&self, node: &NodeId, query: &AgentQuery) -> Result<ExecSession, String> {
        let (mut sender, receiver) = self.hub().query(node, query).await?.split();
        let (input, mut output) = mpsc::channel(EXEC_INPUT_CAPACITY);
        // Close the connection when the response stream is dropped, even if a send is blocked.
        let (listens, mut left) = oneshot::channel::<()>();
        tokio::spawn(async move {
            let pass_on = async {
                while let Some(word) = output.recv().await {
                    if sender.send(&word).await.is_err() {
                        return;
                    }
                }
            };
            tokio::select! {
                () = pass_on => {}
                _ = &mut left => {}
            }
        });
        // A live agent sends periodic keepalives.
        let responses = stream::unfold((receiver, listens), |(mut receiver, listens)| async move {
            let response = tokio::time::timeout(AGENT_RESPONSE_TIMEOUT, receiver.receive::<FromExec>()).await;
            Some((response.ok()?.ok()?, (receiver, listens)))
        });
        Ok(ExecSession { input, output: responses.boxed() })
    }
}

#[async_trait]
impl ControlPlane for Control {
    async fn submit(&self, principal: Principal, command: Command) -> Result<Applied, SubmitError> {
        if command.format_version() > self.local().format_version() {
            self.wait_for_format_version(command.format_version()).await?;
        }
        if matches!(principal, Principal::User { .. }) {
            self.wait_for_settings().await;
        }
        if let Command::RemoveMember { member } = &command {
            self.check_quorum_without(*member)?;
        }
        let payload = payload(&principal, &command);
        match self.inner.replica.submit(payload).await {
            Ok(response) => Ok(response.reply?),
            Err(error) => Err(self.convert_error(error)),
        }
    }

    async fn view(&self, freshness: Freshness) -> Result<Arc<State>, SubmitError> {
        self.wait_for_settings().await;
        match freshness {
            Freshness::Local => Ok(self.inner.replica.local()),
            Freshness::Linearizable => self.inner.replica.read().await.map_err(|it| self.convert_error(it)),
        }
    }

    fn events(&self, after: Option<u64>) -> BoxStream<'static, EventItem> {
        let events = self.inner.replica.events(after);
        let items = stream::unfold(Some((events, after.is_some())), |reading| async move {
            let (mut events, may_miss) = reading?;
            let items = event_items(events.next().await, may_miss)?;
            // End the stream so that a lagging subscriber reconnects instead of silently missing events.
            let continues = !matches!(items[..], [EventItem::Lagged]);
            Some((stream::iter(items), continues.then_some((events, false))))
        });
        let mut statuses = self.inner.replica.statuses();
        let stopped_leading = async move {
            // A follower may be about to become the leader, so only losing leadership ends the stream.
            let _ = statuses.wait_for(|it| it.leading).await;
            let _ = statuses.wait_for(|it| !it.leading).await;
        };
        items.flatten().take_until(Box::pin(stopped_leading)).boxed()
    }

    fn queryable_nodes(&self) -> Vec<NodeId> {
        self.hub().sessions(|it| it.queryable_nodes().cloned().collect())
    }

    fn logs(&self, node: &NodeId, query: LogQuery) -> BoxStream<'static, LogResponse> {
        self.query_agent(node, AgentQuery::Logs(query))
    }

    fn stats(&self, node: &NodeId, query: StatsQuery) -> BoxStream<'static, StatsResponse> {
        self.query_agent(node, AgentQuery::Stats(query))
    }

    fn usage_history(&self, node: &NodeId, path: PathId) -> BoxStream<'static, UsageHistoryResponse> {
        self.query_agent(node, AgentQuery::UsageHistory(path))
    }

    fn image(&self, node: &NodeId, name: &str, spec: &AppSpec) -> BoxStream<'static, ImageResponse> {
        let login = self.hub().vault().registry_credentials(spec, &self.local());
        self.query_agent(node, AgentQuery::Image(ImageQuery { name: name.to_owned(), login }))
    }

    fn orphan_records(&self, node: &NodeId) -> BoxStream<'static, OrphanResponse> {
        self.query_agent(node, AgentQuery::Orphans)
    }

    fn data(&self, node: &NodeId, mut query: DataQuery) -> BoxStream<'static, DataResponse> {
        if let DataQuery::Verify(request) = &mut query {
            request.secrets = self.hub().vault().decrypt_for(request.assignment.as_slice(), &self.local());
        }
        let state = self.local();
        self.query_agent(node, query.for_agent(state.node(node).map(|node| &*node.description)))
    }

    async fn copy_volume(
        &self,
        copy: &VolumeCopy,
        on_progress: &(dyn Fn(CopyProgress) + Sync),
    ) -> Result<CopyProgress, CopyError> {
        self.relay_volume(copy, on_progress).await
    }

    async fn volume_usage(&self, node: &NodeId) -> Result<VolumeUsage, String> {
        let mut link = self.hub().query(node, &AgentQuery::VolumeUsage).await?;
        let response = tokio::time::timeout(AGENT_RESPONSE_TIMEOUT, link.receive()).await;
        response.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
    }

    async fn blob_store(&self, node: &NodeId) -> Result<Box<dyn control::BlobStore>, String> {
        Ok(Box::new(self.hub().blob_link(node).await?))
    }

    async fn probe_replica(&self, service: &model::AppId, probe: &Probe) -> Outcome {
        self.ask_replica(service, probe).await
    }

    fn encrypt_secret(&self, path: &PathId, value: &Plaintext) -> Result<Ciphertext, String> {
        self.hub().vault().encrypt(path, value)
    }

    fn decrypt_notification_secret(&self, sealed: &Ciphertext) -> Option<Plaintext> {
        self.hub().vault().decrypt(&model::notification::secret_path(), sealed)
    }

    fn decrypt_settings(&self, settings: &model::NodeDefaults) -> model::protocol::DeliveredDefaults {
        self.hub().vault().decrypt_settings(settings)
    }

    fn decrypt_dns_secret(&self, sealed: &Ciphertext) -> Option<Plaintext> {
        self.hub().vault().decrypt(&model::EdgeDns::secret_path(), sealed)
    }

    fn sign_route_session(&self, message: &[u8]) -> Result<Vec<u8>, String> {
        self.hub().vault().sign(message)
    }

    fn is_secret_value(&self, path: &PathId, sealed: &Ciphertext, value: &Plaintext) -> bool {
        self.hub().vault().matches(path, sealed, value)
    }

    fn examine_secret(
        &self,
        path: &PathId,
        sealed: &Ciphertext,
        examine: &control::SecretExaminer<'_>,
    ) -> Option<String> {
        examine(str::from_utf8(self.hub().vault().decrypt(path, sealed)?.expose()).ok()?)
    }

    async fn exec(&self, node: &NodeId, query: ExecQuery) -> Result<ExecSession, String> {
        self.open_session(node, &AgentQuery::Exec(query)).await
    }

    async fn tunnel(&self, node: &NodeId, query: model::protocol::TunnelQuery) -> Result<ExecSession, String> {
        self.open_session(node, &AgentQuery::Tunnel(query)).await
    }

    fn outcomes(&self) -> model::outcomes::Outcomes {
        self.hub().outcomes()
    }

    fn gateway_activity(&self) -> GatewayActivity {
        self.publisher().activity()
    }

    fn traffic_history(&self, app: &AppId, from: Timestamp, now: Timestamp) -> Option<control::TrafficHistory> {
        self.publisher().history(app, from, now)
    }

    fn traffic_samples(&self, state: &State, apps: Vec<(AppId, u64)>) -> Vec<(AppId, TrafficSample)> {
        self.publisher().load(state, apps)
    }

    fn take_usage(&self) -> cluster::idleness::UsageReports {
        self.publisher().usage().take()
    }

    fn take_canary_traffic(&self) -> BTreeMap<AppId, Vec<CanaryTraffic>> {
        self.publisher().take_canary_traffic()
    }

    fn leader_term(&self) -> Option<u64> {
        let status = self.inner.replica.status();
        status.leading.then_some(status.term)
    }

    fn open_breaker(&self) -> Option<OpenBreaker> {
        self.inner.held.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn leadership(&self) -> Leadership {
        let status = self.inner.replica.status();
        let http = |id: u64| self.member_field(id, |it| it.http.clone()).filter(|it| !it.is_empty());
        Leadership {
            leading: status.leading,
            leader_http: status.leader.and_then(http),
            this_http: http(self.inner.id).unwrap_or_default(),
        }
    }

    async fn connect_to_server(&self, member: &str) -> io::Result<Box<dyn Channel>> {
        let id = self.members().into_iter().find(|(_, it)| it.http == member).map(|(id, _)| id);
        let id =
            id.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, format!("no server has the address {member}")))?;
        match self.hub().greet(id, &Greeting::Http).await {
            Ok(stream) => Ok(Box::new(stream)),
            Err(link::Error::Io(error)) => Err(error),
            Err(error) => Err(io::Error::other(error)),
        }
    }

    fn other_servers(&self) -> Vec<String> {
        let others = self.members().into_iter().filter(|(id, it)| *id != self.inner.id && !it.http.is_empty());
        others.map(|(_, it)| it.http).collect()
    }

    async fn server_status(&self) -> MemberState {
        let dir = self.inner.data_dir.clone();
        // Do not wait for a hung disk.
        let room = tokio::time::timeout(DISK_STAT_TIMEOUT, tokio::task::spawn_blocking(move || disk_space(&dir))).await;
        let watch = self.inner.replica.watch();
        // A second borrow during the first would deadlock with the replica's write between them.
        let (status, applied, is_voter) = {
            let seen = watch.borrow();
            (seen.status, seen.applied, seen.group.voters.contains(&self.inner.id))
        };
        MemberState {
            id: self.inner.id,
            is_voter,
            term: status.term,
            applied,
            clock_ahead_ms: self.inner.replica.clock_ahead_ms(),
            data_dir: self.inner.data_dir.display().to_string(),
            disk: room.ok().and_then(|it| it.ok()?),
            is_full: self.inner.replica.is_full(),
        }
    }

    async fn step_down(&self) -> Result<(), SubmitError> {
        if self.members().len() < 2 {
            let why = "cannot transfer leadership: this is the only server".to_owned();
            return Err(SubmitError::Unavailable { why });
        }
        let mut watch = self.inner.replica.watch();
        if !watch.borrow().status.leading {
            return Err(SubmitError::NotLeader { leader: self.leadership().leader_http });
        }
        self.inner.replica.step_down();
        let left = tokio::time::timeout(LEADER_TRANSFER_TIMEOUT, watch.wait_for(|it| !it.status.leading)).await;
        match left {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) => Err(SubmitError::Unavailable { why: "this server has stopped".to_owned() }),
            Err(_) => {
                let why = format!(
                    "leadership transfer timed out after {} s, so this server is still the leader: check that the \
                     other servers are running and reachable",
                    LEADER_TRANSFER_TIMEOUT.as_secs()
                );
                Err(SubmitError::Unavailable { why })
            }
        }
    }

    fn now(&self) -> Timestamp {
        SystemTime::now().into()
    }

    fn moment(&self) -> ClusterTime {
        self.inner.replica.moment()
    }
}

/// Returns the bytes available to non-root users and the total bytes of the file system that holds `dir`.
fn disk_space(dir: &Path) -> Option<(u64, u64)> {
    let disk = rustix::fs::statvfs(dir).ok()?;
    Some((disk.f_bavail * disk.f_frsize, disk.f_blocks * disk.f_frsize))
}

impl Control {
    /// Returns this server's advertised host.
    fn host(&self) -> &str {
        let http = &self.inner.bootstrap.member.http;
        http.rsplit_once(':').map_or(http, |(host, _)| host)
    }

    fn convert_error(&self, error: replica::SubmitError) -> SubmitError {
        match error {
            replica::SubmitError::Refused(RequestError::NoLeader) => {
                SubmitError::NotLeader { leader: self.leadership().leader_http }
            }
            replica::SubmitError::Refused(RequestError::DiskFull) => {
                let (id, dir) = (self.inner.id, self.inner.data_dir.display());
                let why = format!("the disk of server {id} is full: free up space for {dir} on {}", self.host());
                SubmitError::Unavailable { why }
            }
            replica::SubmitError::Refused(RequestError::Overloaded | RequestError::TooLarge) => {
                SubmitError::Unavailable { why: error.to_string() }
            }
            replica::SubmitError::Refused(RequestError::Unknown) | replica::SubmitError::Stopped => {
                SubmitError::Unknown { why: error.to_string() }
            }
        }
    }
}

/// Converts `next` to items for a subscriber, or `None` at the end. `may_miss` is set if the subscriber requested a log
/// position and has received nothing yet. Any later gap means that it has lagged.
fn event_items(next: Next<Arc<EventBatch>>, may_miss: bool) -> Option<Vec<EventItem>> {
    match next {
        Next::Events(batch) => Some(batch.into_iter().map(|(_, it)| EventItem::Batch(it)).collect()),
        Next::Gap(through) if may_miss => Some(vec![EventItem::Gap { through }]),
        Next::Gap(_) => Some(vec![EventItem::Lagged]),
        Next::End => None,
    }
}

/// Returns each server's RPC address.
fn rpc_addresses(members: &BTreeMap<u64, Member>) -> BTreeMap<u64, String> {
    members.iter().map(|(id, it)| (*id, it.link.clone())).collect()
}

/// Returns a random 48-bit cluster ID.
pub(crate) fn random_cluster() -> ClusterId {
    // `RandomState` is seeded from the OS random number generator.
    let random = RandomState::new().build_hasher().finish();
    ClusterId((random & 0xffff_ffff_ffff).max(1))
}

#[cfg(test)]
mod tests;
