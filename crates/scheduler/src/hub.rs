//! The server side of agent connections: the I/O shell around [`Sessions`].
//!
//! One task per connection receives and sends concurrently, so a heartbeat never waits for a commit or for an agent
//! that is not reading. A follower relays agents that cannot reach the leader.

use crate::blobs::{self, BlobLink};
use crate::gateways::{self, Publisher};
use crate::member::RequestError;
use crate::outcomes::LatestReports;
use crate::replica::{Handle, SubmitError};
use crate::sessions::{Config, Effect, LinkAction, LinkId, LogResult, SentAssignments, Sessions};
use crate::state_machine::payload;
use crate::vault::Vault;
use cluster::{NodeId, Principal, Rejected, State, Timestamp};
use identity::{Identity, Stream};
use link::{
    Budget, Error, Frame, Greeting, Link, MAX_FRAME_BYTES, Receiver, SMALL_FRAME_BYTES, Sender, decode, encode,
};
use model::NodeDefaults;
use model::gateway::GATEWAY_TICKET;
use model::outcomes::{AgentOutcomes, Outcomes};
use model::protocol::{
    AgentQuery, BlobRequest, BlobResponse, DeliveredDefaults, FromAgent, IMAGE_TICKET, ImageRequest, ToAgent,
};
use model::protocol::{NEEDED_IMAGES_TICKET, NeededImagesRequest};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::future::poll_fn;
use std::hash::{BuildHasher as _, Hasher as _, RandomState};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Poll, Waker};
use std::time::{Duration, Instant, SystemTime};
use tokio::io::AsyncWriteExt as _;
use tokio::sync::{Notify, Semaphore, oneshot};
use tokio::time::timeout;

/// Timeout for sending a frame. Longer than the timeout in [`Sessions`] for acknowledging assignments, so that the
/// latter fires first and names the node.
const SEND_TIMEOUT: Duration = Duration::from_secs(15);

/// How long an agent has to open the connection for a query.
const STREAM_OPEN_TIMEOUT: Duration = Duration::from_secs(3);

/// Timeout for connecting to the leader on behalf of a waiting agent.
const RELAY_CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// The interval at which cluster settings with a missing secret are sent again.
const RESEND_DEFAULTS_AFTER: Duration = Duration::from_secs(10);

/// Idle timeout for a relayed session, regardless of its TCP state.
const RELAY_IDLE_TIMEOUT: Duration = Duration::from_mins(1);

/// Frame size limit before an agent is admitted. A typical hello is a few hundred bytes, and any that passes
/// `NodeDescription::validation_error` fits.
const HELLO_BYTES_MAX: usize = SMALL_FRAME_BYTES;

/// Total size of the frames being read from all agents at once. Further reads wait.
const READING_BYTES_MAX: usize = 4 * MAX_FRAME_BYTES;

/// A server's agent sessions and pending queries. Clones share state.
#[derive(Clone)]
pub struct Hub {
    inner: Arc<Inner>,
}

struct Inner {
    /// Queries waiting for an agent to connect back, as agent ID and receiver by ticket.
    pending_streams: Mutex<BTreeMap<u64, (u64, oneshot::Sender<Stream>)>>,
    /// Authenticates this server to the leader when relaying.
    identity: Identity,
    replica: Handle<State>,
    publisher: Publisher,
    /// Decrypts secrets.
    vault: Arc<Vault>,
    /// Server addresses known at startup.
    members: BTreeMap<u64, String>,
    started: Instant,
    table: Mutex<SessionTable>,
    /// Read buffer budget shared by all connections.
    read_budget: Budget,
    blob_relays: Semaphore,
    outcomes: LatestReports<AgentOutcomes>,
}

struct SessionTable {
    sessions: Sessions,
    /// Wakes each connection's task when there is something to send.
    wakers: BTreeMap<LinkId, Waker>,
    next_link: LinkId,
}

impl Hub {
    /// Creates a hub that submits agent reports to `replica`.
    pub fn new(replica: Handle<State>, config: Config, identity: Identity) -> Self {
        let members = config.members.clone();
        let table = Mutex::new(SessionTable { sessions: Sessions::new(config), wakers: BTreeMap::new(), next_link: 0 });
        let read_budget = Budget::new(READING_BYTES_MAX);
        let vault = Arc::new(Vault::load(&identity));
        Self {
            inner: Arc::new(Inner {
                pending_streams: Mutex::default(),
                publisher: Publisher::new(replica.clone()),
                identity,
                replica,
                vault,
                members,
                started: Instant::now(),
                table,
                read_budget,
                blob_relays: Semaphore::new(blobs::RELAYS_MAX),
                outcomes: LatestReports::default(),
            }),
        }
    }

    /// Returns the vault that encrypts and decrypts secrets.
    pub(crate) fn vault(&self) -> &Arc<Vault> {
        &self.inner.vault
    }

    /// Returns the publisher that serves gateways.
    pub fn publisher(&self) -> &Publisher {
        &self.inner.publisher
    }

    /// Returns the latest results of the agents' and gateways' probes.
    pub(crate) fn outcomes(&self) -> Outcomes {
        let now = Instant::now();
        Outcomes { agents: self.inner.outcomes.read(now), gateways: self.publisher().outcomes().read(now) }
    }

    /// Returns a server's RPC address.
    pub fn rpc_address(&self, id: u64) -> Option<String> {
        let state = self.state();
        let reported = state.members().get(&id).map(|it| &it.link);
        reported.or_else(|| self.inner.members.get(&id)).cloned()
    }

    /// Returns monotonic time in milliseconds.
    pub fn clock(&self) -> Timestamp {
        Timestamp(self.inner.started.elapsed().as_millis() as u64)
    }

    /// Updates the server addresses and trusted CAs, and sends any changes to agents.
    pub fn update_servers(&self, members: BTreeMap<u64, String>) {
        let authorities = self.inner.identity.trusted_cas();
        self.sessions(|it| it.set_cluster_info(members, authorities));
    }

    /// Runs `act` on the session state machine and performs the resulting effects.
    pub fn sessions<R>(&self, act: impl FnOnce(&mut Sessions) -> R) -> R {
        self.sessions_from(None, act)
    }

    /// Like [`sessions`](Self::sessions), but does not wake the `caller`'s task, which must poll
    /// [`next_action`](Self::next_action) afterwards. A task that wakes itself also wakes an idle worker thread, which
    /// costs more than handling a heartbeat.
    fn sessions_from<R>(&self, caller: Option<LinkId>, act: impl FnOnce(&mut Sessions) -> R) -> R {
        let mut asked = Vec::new();
        let res = {
            let mut table = self.table();
            let res = act(&mut table.sessions);
            for effect in table.sessions.effects() {
                if let Effect::Wake(link) = effect {
                    if caller != Some(link)
                        && let Some(waker) = table.wakers.get(&link)
                    {
                        waker.wake_by_ref();
                    }
                } else {
                    asked.push(effect);
                }
            }
            res
        };
        for effect in asked {
            let hub = self.clone();
            tokio::spawn(async move { hub.perform(effect).await });
        }
        res
    }

    /// Waits for a connection's next action. Every poll looks for one, whether or not the task was woken for it.
    async fn next_action(&self, link: LinkId) -> LinkAction {
        poll_fn(|context| {
            let mut table = self.table();
            if let Some(action) = table.sessions.next(link) {
                return Poll::Ready(action);
            }
            table.wakers.entry(link).or_insert_with(|| Waker::noop().clone()).clone_from(context.waker());
            Poll::Pending
        })
        .await
    }

    /// Performs a submit or read effect and passes the result back to the sessions.
    async fn perform(&self, effect: Effect) {
        let (question, response) = match effect {
            Effect::Submit { question, agent, command } => {
                let response = match self.inner.replica.submit(payload(&Principal::Agent(agent), &command)).await {
                    Ok(response) => match response.reply {
                        Ok(_) | Err(Rejected::NoChange) => LogResult::Done,
                        Err(rejected) => LogResult::Rejected { reason: rejected.to_string() },
                    },
                    Err(error) => failure_result(error),
                };
                (question, response)
            }
            Effect::Read { question } => {
                let response = self.inner.replica.read().await;
                (question, response.map_or_else(failure_result, |_| LogResult::Done))
            }
            Effect::Wake(_) => return,
        };
        let (state, clock) = (self.state(), self.clock());
        self.sessions(|it| it.on_log_result(question, response, &state, clock));
    }

    /// Sends a query to a node's agent over a new connection that the agent opens.
    ///
    /// # Errors
    /// Returns a user-facing reason if the agent cannot be reached.
    pub async fn query(&self, node: &NodeId, question: &AgentQuery) -> Result<Link<Stream>, String> {
        let state = self.state();
        let agent = state.node(node).ok_or_else(|| format!("node {node} not found"))?.description.agent;
        // Lower tickets are reserved for streams that nodes open on their own.
        let ticket = RandomState::new().build_hasher().finish().max(IMAGE_TICKET + 1);
        let (asking, arrived) = oneshot::channel();
        {
            let mut all = self.pending_streams();
            // Drop entries whose callers gave up on a hung agent.
            all.retain(|_, it| !it.1.is_closed());
            all.insert(ticket, (agent, asking));
        }
        let arrived = if self.sessions(|it| it.open_stream(node, ticket)) {
            timeout(STREAM_OPEN_TIMEOUT, arrived).await.ok().and_then(Result::ok).ok_or_else(|| {
                format!("the agent on {node} did not open a connection within {} s", STREAM_OPEN_TIMEOUT.as_secs())
            })
        } else {
            Err(format!("the agent on {node} is not connected, or is too old to support queries"))
        };
        self.pending_streams().remove(&ticket);
        let mut link = Link::limited(arrived?, MAX_FRAME_BYTES, self.inner.read_budget.clone());
        link.send(question).await.map_err(|it| format!("cannot query the agent on {node}: {it}"))?;
        Ok(link)
    }

    /// Hands an agent's connection to the query that is waiting for it. Relays it if the query came from the leader and
    /// the agent can only reach this server.
    pub async fn accept_stream(&self, ticket: u64, relay: bool, agent: u64, mut stream: Stream) {
        if ticket == NEEDED_IMAGES_TICKET && self.inner.replica.status().leading {
            // The agent removes no image if it gets no response.
            let _ = timeout(SEND_TIMEOUT, self.send_needed_images(stream)).await;
            return;
        }
        if ticket == IMAGE_TICKET && self.inner.replica.status().leading {
            let mut link = Link::limited(stream, SMALL_FRAME_BYTES, self.inner.read_budget.clone());
            let Ok(Ok(request)) = timeout(SEND_TIMEOUT, link.receive()).await else { return };
            if let Err(reason) = Box::pin(self.serve_image_request(request, &mut link)).await {
                let _ = blobs::respond(&mut link, &BlobResponse::Failed(reason)).await;
            }
            return;
        }
        if ticket == GATEWAY_TICKET && self.inner.replica.status().leading {
            let link = Link::limited(stream, MAX_FRAME_BYTES, self.inner.read_budget.clone());
            return gateways::serve(self.publisher(), agent, link).await;
        }
        let asking = match self.pending_streams().entry(ticket) {
            Entry::Occupied(it) if it.get().0 == agent => Some(it.remove().1),
            // The ticket belongs to another agent.
            Entry::Occupied(_) => return,
            Entry::Vacant(_) => None,
        };
        if let Some(asking) = asking {
            // The caller may have given up.
            let _ = asking.send(stream);
            return;
        }
        let Some(leader) = self.inner.replica.status().leader.filter(|_| relay) else { return };
        let greeting = Greeting::Stream { ticket, relay: false, passed_on: Some(agent) };
        let Ok(Ok(mut to_leader)) = timeout(RELAY_CONNECT_TIMEOUT, self.greet(leader, &greeting)).await else { return };
        let _ = tokio::io::copy_bidirectional(&mut stream, &mut to_leader).await;
    }

    /// Responds to an agent's [`NeededImagesRequest`], from a state that has every acknowledged change.
    async fn send_needed_images(&self, stream: Stream) -> Option<()> {
        let mut link = Link::limited(stream, MAX_FRAME_BYTES, self.inner.read_budget.clone());
        let request: NeededImagesRequest = link.receive().await.ok()?;
        self.inner.replica.read().await.ok()?;
        let state = Some(self.state()).filter(|it| it.cluster() == request.cluster)?;
        let list = if request.is_short_of_space { State::essential_images } else { State::needed_images };
        let needed = tokio::task::spawn_blocking(move || list(&state, &request.repositories)).await.ok()?;
        link.send(&needed).await.ok()
    }

    /// Tells an agent where an uploaded image is, or relays one of its blobs.
    async fn serve_image_request(&self, request: ImageRequest, link: &mut Link<Stream>) -> Result<(), String> {
        let (node, request) = match request {
            ImageRequest::Locate(name) => return blobs::respond(link, &self.locate_image(&name)?).await,
            ImageRequest::Read { node, digest } => (node, BlobRequest::Read(digest)),
            ImageRequest::Verify { node, digest } => (node, BlobRequest::Verify(digest)),
        };
        blobs::relay(&request, self.blob_link(&node), link, &self.inner.blob_relays).await
    }

    fn locate_image(&self, name: &str) -> Result<BlobResponse, String> {
        let state = self.state();
        let image = state.stored_image(name).ok_or("the cluster does not store it")?;
        let connected: Vec<NodeId> = self.sessions(|it| it.queryable_nodes().cloned().collect());
        let sources = cluster::image_copies::sources(&state, image, &connected);
        Ok(BlobResponse::Located { image: model::StoredImage::clone(image), sources })
    }

    /// Connects to a node's store of uploaded images.
    pub(crate) async fn blob_link(&self, node: &NodeId) -> Result<BlobLink, String> {
        Ok(BlobLink::new(node, self.query(node, &AgentQuery::Blobs).await?))
    }

    /// Connects to another server and sends `greeting`.
    pub async fn greet(&self, to: u64, greeting: &Greeting) -> Result<Stream, Error> {
        let mut stream = self.connect(to).await?;
        let greeting = encode(greeting)?;
        stream.write_u32(greeting.len() as u32).await?;
        stream.write_all(&greeting).await?;
        stream.flush().await?;
        Ok(stream)
    }

    /// Connects to another server.
    async fn connect(&self, to: u64) -> Result<Stream, Error> {
        let address = self.rpc_address(to).ok_or(Error::Closed)?;
        Ok(self.inner.identity.connect(&address, Some(to)).await?)
    }

    fn pending_streams(&self) -> MutexGuard<'_, BTreeMap<u64, (u64, oneshot::Sender<Stream>)>> {
        self.inner.pending_streams.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn state(&self) -> Arc<State> {
        self.inner.replica.local()
    }

    fn open(&self, protocol: u32, passed_on: bool) -> Option<LinkId> {
        let mut table = self.table();
        table.next_link += 1;
        let link = table.next_link;
        table.sessions.open(link, protocol, passed_on, self.clock()).then_some(link)
    }

    fn closed(&self, link: LinkId) {
        let mut table = self.table();
        table.wakers.remove(&link);
        table.sessions.closed(link, self.clock());
    }

    fn table(&self) -> MutexGuard<'_, SessionTable> {
        self.inner.table.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn failure_result(error: SubmitError) -> LogResult {
    match error {
        SubmitError::Refused(RequestError::Overloaded | RequestError::DiskFull) => LogResult::RetryLater,
        SubmitError::Refused(RequestError::TooLarge) => LogResult::Rejected { reason: error.to_string() },
        _ => LogResult::Unavailable,
    }
}

/// Serves one agent connection until it closes. `agent` is the ID in its certificate, and `passed_on` is set if another
/// server relayed it.
pub async fn serve(hub: Hub, stream: Stream, protocol: u32, agent: u64, passed_on: bool) {
    let from = stream.peer_addr().ok();
    let Some(link) = hub.open(protocol, passed_on) else {
        return tracing::warn!(?from, "rejected an agent: too many connections");
    };
    let (mut sender, receiver) = Link::limited(stream, HELLO_BYTES_MAX, hub.inner.read_budget.clone()).split();
    let welcomed = Notify::new();
    let mut reader = AgentReader { receiver, welcomed: &welcomed };
    let mut writer = AgentWriter { hub: &hub, link, welcomed: &welcomed, node: None, defaults: None, resend_at: None };
    let ended = tokio::select! {
        // The send loop must run second, because received messages do not wake it.
        biased;
        ended = receive_loop(&hub, link, agent, &mut reader) => ended,
        ended = writer.send_loop(&mut sender) => ended,
    };
    let node = writer.node.take();
    let ended = match ended {
        Ok(Some((to, hello))) => relay(&hub, link, to, hello, (protocol, agent), sender, reader).await,
        Ok(None) => Ok(()),
        Err(error) => Err(error),
    };
    hub.closed(link);
    let ended = ended.err().map_or_else(|| "closed by the server".to_owned(), |it| it.to_string());
    if let Some(node) = node {
        tracing::info!(node, ended, "agent disconnected");
    } else {
        tracing::debug!(?from, ended, "an agent disconnected before it was admitted");
    }
}

/// The server to relay the session to, and the agent's hello.
type RelayRequest = Option<(u64, FromAgent)>;

/// Passes an agent's messages to the sessions. An agent may only register as its own node.
async fn receive_loop(
    hub: &Hub,
    link: LinkId,
    agent: u64,
    reader: &mut AgentReader<'_>,
) -> Result<RelayRequest, Error> {
    loop {
        let mut message: FromAgent = decode(&reader.next().await?.bytes)?;
        if let FromAgent::Heartbeat { outcomes, .. } = &mut message
            && let Some(outcomes) = outcomes.take()
        {
            hub.inner.outcomes.record(agent, outcomes.limited());
        }
        if let FromAgent::Hello { node, .. } = &message
            && node.agent != agent
        {
            let reason = format!("the certificate is for node {agent:016x}, not {:016x}", node.agent);
            hub.sessions(|it| it.reject(link, reason));
            continue;
        }
        let (state, clock) = (hub.state(), hub.clock());
        hub.sessions_from(Some(link), |it| {
            if let FromAgent::Heartbeat { time: Some(theirs), .. } = &message {
                let ours = Timestamp::from(SystemTime::now());
                it.compare_clocks(link, theirs.0.cast_signed().saturating_sub(ours.0.cast_signed()), &state);
            }
            it.on_message(link, message, &state, clock);
        });
    }
}

/// The receiving half of an agent connection. Only accepts small frames until the agent is admitted.
struct AgentReader<'a> {
    receiver: Receiver<Stream>,
    /// Notified before the welcome is sent to the agent.
    welcomed: &'a Notify,
}

impl AgentReader<'_> {
    async fn next(&mut self) -> Result<Frame, Error> {
        loop {
            tokio::select! {
                biased;
                () = self.welcomed.notified() => self.receiver.set_max_frame_bytes(MAX_FRAME_BYTES),
                frame = self.receiver.receive_encoded() => return frame,
            }
        }
    }
}

/// The sending half of an agent connection.
struct AgentWriter<'a> {
    hub: &'a Hub,
    link: LinkId,
    welcomed: &'a Notify,
    /// Set once the agent is admitted.
    node: Option<String>,
    /// The cluster settings that were last sent.
    defaults: Option<Arc<NodeDefaults>>,
    /// When to send them again, because the vault may have got a missing key from another server by then.
    resend_at: Option<Instant>,
}

impl AgentWriter<'_> {
    async fn send_loop(&mut self, sender: &mut Sender<Stream>) -> Result<RelayRequest, Error> {
        let mut sent = SentAssignments::default();
        loop {
            let action = self.hub.next_action(self.link).await;
            // Assignments and queries may depend on the settings. Otherwise a change goes out with a heartbeat.
            if let Some(defaults) = self.changed_defaults() {
                send(sender, &ToAgent::Defaults(Box::new(defaults))).await?;
            }
            match action {
                LinkAction::Send(mut message) => {
                    self.observe(&message);
                    if let ToAgent::Pull(request) = &mut message {
                        let state = self.hub.state();
                        let target = state.app(&request.app).and_then(|app| app.target_version());
                        request.login = target.and_then(|it| self.hub.vault().registry_credentials(&it.spec, &state));
                    }
                    send(sender, &message).await?;
                }
                LinkAction::Update { node, news } => {
                    sent.add_changes(news);
                    while let Some(mut message) = sent.next(&self.hub.state(), &node) {
                        if let ToAgent::Assign { generation, more, assignments, secrets, .. } = &mut message {
                            *secrets = self.hub.vault().decrypt_for(assignments, &self.hub.state());
                            let clock = self.hub.clock();
                            self.hub.sessions(|it| it.sending(self.link, *generation, *more, clock));
                        }
                        send(sender, &message).await?;
                    }
                }
                LinkAction::Relay { to, hello } => return Ok(Some((to, hello))),
                LinkAction::Close => return Ok(None),
            }
        }
    }

    fn changed_defaults(&mut self) -> Option<DeliveredDefaults> {
        let (node, state) = (self.node.as_deref()?, self.hub.state());
        let defaults = state.node_defaults();
        let is_current =
            self.defaults.as_ref() == Some(defaults) && self.resend_at.is_none_or(|at| Instant::now() < at);
        if is_current || !state.node(&NodeId::new(node))?.description.follows_defaults() {
            return None;
        }
        let delivered = self.hub.vault().decrypt_settings(defaults).for_agents();
        self.defaults = Some(Arc::clone(defaults));
        self.resend_at = (!delivered.is_complete()).then(|| Instant::now() + RESEND_DEFAULTS_AFTER);
        Some(delivered)
    }

    fn observe(&mut self, message: &ToAgent) {
        match message {
            ToAgent::Welcome { node, .. } => {
                self.welcomed.notify_one();
                tracing::info!(%node, "agent connected");
                self.node = Some(node.to_string());
            }
            ToAgent::Refused { reason } => tracing::warn!(reason, "agent rejected"),
            _ => {}
        }
    }
}

async fn send(sender: &mut Sender<Stream>, message: &ToAgent) -> Result<(), Error> {
    timeout(SEND_TIMEOUT, sender.send(message)).await.unwrap_or(Err(Error::Closed))
}

/// Relays frames between an agent and the leader until either side disconnects or the leader changes. A leader change
/// also cancels a pending connection attempt, because agents often request a relay to a leader that has just died.
async fn relay(
    hub: &Hub,
    link: LinkId,
    to: u64,
    hello: FromAgent,
    (protocol, agent): (u32, u64),
    mut to_agent: Sender<Stream>,
    mut from_agent: AgentReader<'_>,
) -> Result<(), Error> {
    let passing = async {
        let dialled = timeout(RELAY_CONNECT_TIMEOUT, dial(hub, to, &hello, protocol, agent)).await;
        let Ok(Ok((mut to_leader, mut from_leader))) = dialled else {
            // The agent already knows this leader and cannot reach it either.
            return send(&mut to_agent, &ToAgent::Elsewhere { leader: None }).await;
        };
        tracing::debug!(leader = to, "relaying an agent to the leader");
        let welcomed = from_agent.welcomed;
        let up = async {
            loop {
                let frame = timeout(RELAY_IDLE_TIMEOUT, from_agent.next()).await.unwrap_or(Err(Error::Closed))?;
                to_leader.send_encoded(frame.bytes.clone()).await?;
            }
        };
        let down = async {
            let mut is_welcome = false;
            loop {
                let frame = from_leader.receive_encoded().await?.bytes;
                if !is_welcome && matches!(decode(&frame), Ok(ToAgent::Welcome { .. })) {
                    is_welcome = true;
                    welcomed.notify_one();
                }
                timeout(SEND_TIMEOUT, to_agent.send_encoded(frame)).await.unwrap_or(Err(Error::Closed))?;
            }
        };
        tokio::select! {
            ended = up => ended,
            ended = down => ended,
        }
    };
    let over = async {
        loop {
            match hub.next_action(link).await {
                LinkAction::Send(farewell) => return Some(farewell),
                LinkAction::Close => return None,
                LinkAction::Update { .. } | LinkAction::Relay { .. } => {}
            }
        }
    };
    let farewell = tokio::select! {
        ended = passing => return ended,
        farewell = over => farewell,
    };
    match farewell {
        Some(farewell) => send(&mut to_agent, &farewell).await,
        None => Ok(()),
    }
}

async fn dial(
    hub: &Hub,
    to: u64,
    hello: &FromAgent,
    protocol: u32,
    agent: u64,
) -> Result<(Sender<Stream>, Receiver<Stream>), Error> {
    let mut link = Link::new(hub.connect(to).await?);
    link.send(&Greeting::<()>::Agent { protocol, passed_on: Some(agent) }).await?;
    link.send(hello).await?;
    Ok(link.split())
}
