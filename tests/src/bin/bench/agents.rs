//! Simulated agents. Their instances run as soon as they are assigned and pass all checks.

use crate::frames;
use crate::servers::BenchCluster;
use agent_core::{DialOutcome, Dialer};
use anyhow::{Context as _, Result, bail};
use cluster::{
    AppId, CheckResult, Health, InstanceId, NodeDescription, NodeId, PortRange, Readiness, Resources, Timestamp,
};
use identity::{Ca, Identity, Role, Stream, Subject};
use link::{Greeting, Link};
use model::outcomes::{AgentOutcomes, StoreOutcome};
use model::protocol::{
    AgentQuery, Assignment, FromAgent, InstanceUsage, Observation, PROTOCOL, StatsResponse, ToAgent, Usage,
};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, SystemTime};
use tokio::task::JoinHandle;
use tokio::time::timeout;

const GIB: u64 = 1 << 30;
/// How long to wait for a server's welcome message.
const WELCOME_TIMEOUT: Duration = Duration::from_secs(5);
/// How often a real agent repeats the unchanged results of its probes.
const OUTCOMES_INTERVAL: Duration = Duration::from_secs(10);

/// Connected agents. Dropping this disconnects them.
pub(crate) struct Agents {
    tasks: Vec<JoinHandle<Result<()>>>,
    seen: Arc<AgentCounters>,
}

/// Counters shared by all agents.
#[derive(Default)]
pub(crate) struct AgentCounters {
    /// Instances that are assigned and not told to stop.
    running: AtomicU64,
    /// Agents whose first report is committed.
    settled: AtomicU64,
    /// Instances whose usage was sent to the leader.
    sampled: AtomicU64,
    /// Assignments are acknowledged unread.
    skips_assignments: AtomicBool,
}

/// How an agent reaches the leader.
#[derive(Clone)]
struct Route {
    leader: String,
    identity: Identity,
}

impl Agents {
    /// Connects `n_nodes` agents to the leader, one at a time.
    pub(crate) async fn start(members: &BenchCluster, n_nodes: usize) -> Result<Self> {
        let mut agents = Self { tasks: Vec::new(), seen: Arc::default() };
        let leader = members.rpc.to_string();
        for n in 0..n_nodes {
            let route = Route { leader: leader.clone(), identity: identity(&members.ca, n)? };
            let (link, alive_every) = connect_with_retry(&route, n).await;
            agents.tasks.push(tokio::spawn(serve(link, alive_every, route, Arc::clone(&agents.seen))));
        }
        Ok(agents)
    }

    /// Connects `n_nodes` agents concurrently. They reconnect if the overloaded leader closes their connections.
    pub(crate) fn start_concurrently(members: &BenchCluster, n_nodes: usize) -> Result<Self> {
        let seen: Arc<AgentCounters> = Arc::default();
        let identities = (0..n_nodes).map(|n| identity(&members.ca, n)).collect::<Result<Vec<_>>>()?;
        let dial = |(n, identity)| {
            let (seen, route) = (Arc::clone(&seen), Route { leader: members.rpc.to_string(), identity });
            tokio::spawn(async move {
                loop {
                    let (link, alive_every) = connect_with_retry(&route, n).await;
                    let _ = serve(link, alive_every, route.clone(), Arc::clone(&seen)).await;
                }
            })
        };
        Ok(Self { tasks: identities.into_iter().enumerate().map(dial).collect(), seen })
    }

    pub(crate) fn n_running(&self) -> u64 {
        self.seen.running.load(Ordering::Relaxed)
    }

    /// Returns the number of agents that have all their assignments and whose reports are committed.
    pub(crate) fn n_settled(&self) -> u64 {
        self.seen.settled.load(Ordering::Relaxed)
    }

    /// Returns the number of usage samples sent to the leader.
    pub(crate) fn n_sampled(&self) -> u64 {
        self.seen.sampled.load(Ordering::Relaxed)
    }

    /// Makes the agents acknowledge assignments unread. Use it only while no instance starts or stops, since real agents
    /// then report nothing either.
    pub(crate) fn stop_decoding_assignments(&self) {
        self.seen.skips_assignments.store(true, Ordering::Relaxed);
    }

    /// Disconnects `n` agents permanently.
    pub(crate) fn disconnect(&mut self, n: usize) {
        for task in self.tasks.drain(..n) {
            task.abort();
        }
    }

    /// Fails if an agent has lost its connection to the leader.
    pub(crate) async fn check(&mut self) -> Result<()> {
        for task in self.tasks.iter_mut().filter(|it| it.is_finished()) {
            task.await?.context("a simulated agent")?;
        }
        Ok(())
    }
}

impl Drop for Agents {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

/// Connects, retrying with a real agent's backoff. A server limits concurrent unauthenticated connections, and a new
/// leader accepts no agents at first.
async fn connect_with_retry(route: &Route, n: usize) -> (Link<Stream>, Duration) {
    let mut dialer = Dialer::new(vec![route.leader.clone()], n as u64);
    loop {
        let call = dialer.next_attempt();
        if let Ok(Ok(it)) = timeout(WELCOME_TIMEOUT, handshake(&route.leader, &route.identity, n)).await {
            return it;
        }
        let pause_ms = dialer.record_outcome(&call, DialOutcome::Unreachable, 0);
        tokio::time::sleep(Duration::from_millis(pause_ms)).await;
    }
}

/// Issues the TLS identity of agent `n`.
pub(crate) fn identity(authority: &Ca, n: usize) -> Result<Identity> {
    let subject = Subject { cluster: "ekiden".to_owned(), role: Role::Agent(node(n).agent), since: 0 };
    Ok(Identity::new(authority.issue_credentials(&subject, SystemTime::now())?)?)
}

async fn handshake(leader: &str, identity: &Identity, n: usize) -> Result<(Link<Stream>, Duration)> {
    let mut link = Link::new(identity.connect(leader, None).await?);
    link.send(&Greeting::<()>::Agent { protocol: PROTOCOL, passed_on: None }).await?;
    link.send(&FromAgent::Hello {
        protocol: PROTOCOL,
        cluster: None,
        node: node(n),
        life: 0,
        accepted: false,
        relay: false,
        opens: true,
    })
    .await?;
    match link.receive().await? {
        ToAgent::Welcome { alive_every_ms, .. } => Ok((link, Duration::from_millis(alive_every_ms))),
        other => bail!("registration failed: {other:?}"),
    }
}

fn node(n: usize) -> NodeDescription {
    NodeDescription {
        id: NodeId::new(&format!("node-{n:03}")),
        agent: n as u64 + 1,
        address: format!("10.0.{}.{}", n / 250, n % 250 + 1),
        capacity: Resources { cpu_milli: 256_000, memory_bytes: 1_024 * GIB, disk_bytes: 1_024 * GIB },
        ports: PortRange::default(),
        attributes: BTreeMap::new(),
        versions: BTreeMap::new(),
        grants: cluster::Grants::default(),
    }
}

/// The running instances of one agent. Dropping this subtracts them from the shared count.
struct RunningInstances {
    instances: BTreeMap<InstanceId, AppId>,
    is_settled: bool,
    seen: Arc<AgentCounters>,
}

impl RunningInstances {
    fn set(&mut self, assignment: &Assignment) {
        if assignment.stop {
            self.remove(assignment.instance);
        } else {
            let is_new = self.instances.insert(assignment.instance, assignment.app.clone()).is_none();
            self.seen.running.fetch_add(is_new.into(), Ordering::Relaxed);
        }
    }

    fn remove(&mut self, instance: InstanceId) {
        let was_running = self.instances.remove(&instance).is_some();
        self.seen.running.fetch_sub(was_running.into(), Ordering::Relaxed);
    }

    /// Returns one usage sample per instance.
    fn usage(&self) -> Vec<InstanceUsage> {
        let sample = |(instance, app): (&InstanceId, &AppId)| InstanceUsage {
            instance: *instance,
            app: app.clone(),
            slot: None,
            cpu_milli: 100,
            memory_limit_bytes: Some(GIB),
            ended_ms: None,
            failed: false,
            missing: Vec::new(),
            used: Usage::default().map(|()| vec![Some(50_000)]),
        };
        self.instances.iter().map(sample).collect()
    }
}

impl Drop for RunningInstances {
    fn drop(&mut self) {
        self.seen.running.fetch_sub(self.instances.len() as u64, Ordering::Relaxed);
        self.seen.settled.fetch_sub(self.is_settled.into(), Ordering::Relaxed);
    }
}

/// Responds to a usage query over a new connection, as a real agent does.
async fn send_usage(route: Route, ticket: u64, usage: Vec<InstanceUsage>, seen: Arc<AgentCounters>) -> Result<()> {
    let mut link = Link::new(route.identity.connect(&route.leader, None).await?);
    link.send(&Greeting::<()>::Stream { ticket, relay: true, passed_on: None }).await?;
    if let AgentQuery::Stats(_) = link.receive().await? {
        seen.sampled.fetch_add(usage.len() as u64, Ordering::Relaxed);
        link.send(&StatsResponse::Usage(usage)).await?;
        link.send(&StatsResponse::End).await?;
    }
    Ok(())
}

async fn serve(link: Link<Stream>, alive_every: Duration, route: Route, seen: Arc<AgentCounters>) -> Result<()> {
    let (mut sender, mut receiver) = link.split();
    let mut alive = tokio::time::interval(alive_every);
    let mut outcomes_due = tokio::time::Instant::now();
    let (mut sequence, mut obeyed, mut waits) = (0, 0, false);
    let mut pending: BTreeMap<InstanceId, Observation> = BTreeMap::new();
    let mut running = RunningInstances { instances: BTreeMap::new(), is_settled: false, seen: Arc::clone(&seen) };
    loop {
        let frame = tokio::select! {
            frame = receiver.receive_encoded() => frame?.bytes,
            now = alive.tick() => {
                let outcomes = (now >= outcomes_due).then(passed_probes).map(Box::new);
                if outcomes.is_some() {
                    outcomes_due = now + OUTCOMES_INTERVAL;
                }
                sender.send(&FromAgent::Heartbeat { generation: obeyed, time: Some(SystemTime::now().into()), outcomes }).await?;
                continue;
            }
        };
        if seen.skips_assignments.load(Ordering::Relaxed)
            && let Some(generation) = frames::first_number(&frame, "Assign", "generation")
        {
            obeyed = generation;
            continue;
        }
        let message = link::decode(&frame)?;
        match message {
            ToAgent::Assign { generation, time, assignments, forget, .. } => {
                obeyed = generation;
                for it in forget {
                    running.remove(it);
                }
                for it in &assignments {
                    running.set(it);
                }
                pending.extend(assignments.iter().map(|it| (it.instance, observe(it, time))));
            }
            ToAgent::Reported { .. } => waits = false,
            ToAgent::Open { ticket } => {
                tokio::spawn(send_usage(route.clone(), ticket, running.usage(), Arc::clone(&seen)));
            }
            ToAgent::Elsewhere { .. } | ToAgent::Refused { .. } => bail!("redirected or rejected: {message:?}"),
            _ => {}
        }
        if obeyed > 0 && !waits && pending.is_empty() && !std::mem::replace(&mut running.is_settled, true) {
            seen.settled.fetch_add(1, Ordering::Relaxed);
        }
        // Like a real agent, keep at most one report in flight.
        if !waits && !pending.is_empty() {
            (sequence, waits) = (sequence + 1, true);
            let observations = std::mem::take(&mut pending).into_values().collect();
            sender.send(&FromAgent::Report { sequence, observations, destroyed: Vec::new() }).await?;
        }
    }
}

fn passed_probes() -> AgentOutcomes {
    let store = Some(StoreOutcome { url: "s3://backups/ekiden".to_owned(), error: None });
    AgentOutcomes { disks: Some(Vec::new()), databases: Some(Vec::new()), store }
}

fn observe(assignment: &Assignment, time: Timestamp) -> Observation {
    let seen = match &assignment.spec {
        Some(spec) if !assignment.stop => {
            let n_checks = spec.policy.health_checks.len();
            let success = CheckResult {
                alive: true,
                consecutive_failures: 0,
                below_threshold: false,
                first_success: Some(time),
                last_success: Some(time),
                last_failure: None,
                last_failure_cause: None,
            };
            model::protocol::ObservedState::Running {
                ip: Some("172.17.0.2".to_owned()),
                health: if n_checks == 0 { Health::Unknown } else { Health::Healthy },
                checks: vec![success; n_checks],
                readiness: Readiness { ready: true, response: None, closed_port: None },
            }
        }
        _ => model::protocol::ObservedState::Removed,
    };
    Observation {
        instance: assignment.instance,
        checks_version: assignment.policy,
        trial: None,
        seen,
        evidence: None,
        volume_missing: false,
    }
}
