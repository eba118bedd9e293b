//! The state that all gateway connections share.

use super::canaries::Canaries;
use super::feed::Feed;
use super::history::History;
use super::load::Load;
use super::traffic::{self, Window};
use super::usage::UsageCollector;
use crate::outcomes::LatestReports;
use crate::replica::Handle;
use cluster::autoscale::TrafficSample;
use cluster::{AppId, State, Timestamp};
use control::{GatewayActivity, TrafficHistory};
use imbl::OrdMap;
use model::gateway::{CanaryTraffic, Challenge, Logouts, RouteSecret, TlsCertificate, Traffic};
use model::outcomes::GatewayOutcomes;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant, SystemTime};
use tokio::sync::watch;

/// How long edges have to apply a challenge. A dead one is disconnected sooner.
const CHALLENGE_TIMEOUT: Duration = Duration::from_secs(20);

/// Maximum connections per node. A node has two while its gateway is upgraded.
const CONNECTIONS_PER_NODE_MAX: usize = 8;

/// Maximum number of problems kept per gateway.
const PROBLEMS_MAX: usize = 32;

/// Maximum length of a problem.
const PROBLEM_CHARS_MAX: usize = 512;

/// Publishes the routing table, certificates and challenges to gateways. Clones share state.
#[derive(Clone)]
pub struct Publisher {
    inner: Arc<Inner>,
}

struct Inner {
    replica: Handle<State>,
    started: Instant,
    feed: Mutex<Weak<Feed>>,
    keys: watch::Sender<Keys>,
    /// The connections by ID.
    gateways: watch::Sender<BTreeMap<u64, Connected>>,
    next_id: AtomicU64,
    window: Mutex<Window>,
    history: Mutex<History>,
    usage: UsageCollector,
    canaries: Mutex<Canaries>,
    logouts: Mutex<Logouts>,
    outcomes: LatestReports<GatewayOutcomes>,
}

/// The part of the table that only edges receive.
#[derive(Clone, Default)]
pub(super) struct Keys {
    /// The leader term in which the certificates were set.
    pub(super) term: Option<u64>,
    /// Increases with each published challenge.
    pub(super) generation: u64,
    pub(super) certificates: OrdMap<String, Arc<TlsCertificate>>,
    pub(super) challenges: OrdMap<String, Challenge>,
    /// The lists of users for basic authentication, by their secrets' paths.
    pub(super) secrets: OrdMap<String, Arc<RouteSecret>>,
    /// The encoded login service, if this server has an OIDC provider. It is the same in every term.
    pub(super) login: Option<Arc<RouteSecret>>,
    /// The encoded [`Logouts`], once an edge has reported any.
    pub(super) logouts: Option<Arc<RouteSecret>>,
}

/// A connected gateway.
#[derive(Default)]
struct Connected {
    agent: u64,
    is_edge: bool,
    /// The newest [`Keys::generation`] that it has applied.
    applied: u64,
    problems: Vec<String>,
    closed_ports: Vec<u16>,
    /// Its routes with requests in progress.
    active: Vec<Traffic>,
    /// Its recent traffic to autoscaled apps.
    load: Load,
}

impl Publisher {
    pub(crate) fn new(replica: Handle<State>) -> Self {
        let inner = Inner {
            replica,
            started: Instant::now(),
            feed: Mutex::default(),
            keys: watch::Sender::default(),
            gateways: watch::Sender::default(),
            next_id: AtomicU64::new(0),
            window: Mutex::default(),
            history: Mutex::default(),
            usage: UsageCollector::default(),
            canaries: Mutex::default(),
            logouts: Mutex::default(),
            outcomes: LatestReports::default(),
        };
        Self { inner: Arc::new(inner) }
    }

    /// Sets the certificates of the edges. An edge gets no table in a leader's term before the term's first call, which
    /// also drops the challenges of earlier terms.
    pub fn set_certificates(&self, certificates: OrdMap<String, Arc<TlsCertificate>>) {
        let term = Some(self.inner.replica.status().term);
        self.inner.keys.send_modify(|keys| {
            if keys.term != term {
                keys.challenges.clear();
            }
            (keys.term, keys.certificates) = (term, certificates);
        });
    }

    /// Sets the lists of users of the edges. A term's first call must come before that of [`Self::set_certificates`].
    pub(crate) fn set_secrets(&self, secrets: OrdMap<String, Arc<RouteSecret>>) {
        self.inner.keys.send_if_modified(|keys| std::mem::replace(&mut keys.secrets, secrets) != keys.secrets);
    }

    /// Sets the encoded [`model::gateway::login::LoginService`].
    pub(crate) fn set_login_service(&self, service: RouteSecret) {
        self.inner.keys.send_if_modified(|keys| keys.login.replace(Arc::new(service)) != keys.login);
    }

    /// Passes the logouts that an edge has reported on to all edges.
    pub(super) fn add_logouts(&self, reported: &Logouts) {
        let mut logouts = lock(&self.inner.logouts);
        logouts.merge(reported, SystemTime::UNIX_EPOCH.elapsed().map_or(0, |time| time.as_secs()));
        let encoded = Arc::new(RouteSecret(rmp_serde::to_vec(&*logouts).unwrap_or_default()));
        self.inner.keys.send_if_modified(|keys| keys.logouts.replace(encoded) != keys.logouts);
    }

    /// Sends a challenge to the edges, and waits until every connected one has applied it.
    ///
    /// # Errors
    /// Returns a user-facing reason if no edge is connected, or one does not respond.
    pub async fn publish_challenge(&self, host: String, challenge: Challenge) -> Result<(), String> {
        let mut generation = 0;
        self.inner.keys.send_modify(|keys| {
            keys.challenges.insert(host, challenge);
            keys.generation += 1;
            generation = keys.generation;
        });
        let mut gateways = self.inner.gateways.subscribe();
        let applied = gateways.wait_for(|all| all.values().all(|it| !it.is_edge || it.applied >= generation));
        let has_edge = tokio::time::timeout(CHALLENGE_TIMEOUT, applied).await;
        match has_edge.map(|all| all.is_ok_and(|all| all.values().any(|it| it.is_edge))) {
            Ok(true) => Ok(()),
            Ok(false) => Err("no edge gateway is connected".to_owned()),
            Err(_) => {
                Err(format!("an edge gateway did not apply the challenge within {} s", CHALLENGE_TIMEOUT.as_secs()))
            }
        }
    }

    /// Withdraws a host's challenge.
    pub fn remove_challenge(&self, host: &str) {
        self.inner.keys.send_if_modified(|keys| keys.challenges.remove(host).is_some());
    }

    /// Returns whether an edge is connected.
    pub fn has_edge(&self) -> bool {
        self.inner.gateways.borrow().values().any(|it| it.is_edge)
    }

    /// Returns what the gateways have reported.
    pub fn activity(&self) -> GatewayActivity {
        let (mut traffic, window_ms) = lock(&self.inner.window).sum(self.now_ms());
        let (mut connected, mut ports_by_agent) = (BTreeMap::new(), BTreeMap::new());
        // Of two connections from one node, the newer gateway's problems count.
        for gateway in self.inner.gateways.borrow().values() {
            connected.insert(gateway.agent, gateway.problems.clone());
            ports_by_agent.insert(gateway.agent, gateway.closed_ports.clone());
            gateway.active.iter().for_each(|it| traffic::add(&mut traffic, it));
        }
        let mut closed_ports: BTreeMap<u16, Vec<u64>> = BTreeMap::new();
        for (agent, ports) in ports_by_agent {
            for port in ports {
                closed_ports.entry(port).or_default().push(agent);
            }
        }
        GatewayActivity { connected, closed_ports, traffic, window_ms }
    }

    /// Returns the traffic of autoscaled apps, each averaged over its own period in milliseconds. Every gateway on a
    /// node that is not lost is expected to report.
    pub(crate) fn load(&self, state: &State, apps: Vec<(AppId, u64)>) -> Vec<(AppId, TrafficSample)> {
        let (gateways, now_ms) = (self.inner.gateways.borrow(), self.now_ms());
        let fresh = || gateways.values().filter(|it| it.load.is_fresh(now_ms));
        let reporting: BTreeSet<u64> = fresh().map(|it| it.agent).collect();
        let agents = state.nodes().filter(|it| !it.is_lost()).map(|it| it.description.agent);
        let missing = agents.filter(|it| state.gateway(*it).is_some() && !reporting.contains(it)).count() as u32;
        let sum = |(app, period_ms)| {
            let mut sum = TrafficSample { gateways: reporting.len() as u32, missing, ..TrafficSample::default() };
            fresh().for_each(|it| it.load.add_to(&mut sum, &app, period_ms));
            (app, sum)
        };
        apps.into_iter().map(sum).collect()
    }

    /// Returns an app's traffic from `from` until `now`, as far as this leader term covers it.
    pub(crate) fn history(&self, app: &AppId, from: Timestamp, now: Timestamp) -> Option<TrafficHistory> {
        let term = self.inner.replica.status().term;
        lock(&self.inner.history).read(term, app, from.0, now.0)
    }

    pub(crate) fn outcomes(&self) -> &LatestReports<GatewayOutcomes> {
        &self.inner.outcomes
    }

    pub(crate) fn usage(&self) -> &UsageCollector {
        &self.inner.usage
    }

    /// Returns the traffic of canary releases since the previous call.
    pub(crate) fn take_canary_traffic(&self) -> BTreeMap<AppId, Vec<CanaryTraffic>> {
        std::mem::take(&mut lock(&self.inner.canaries).0)
    }

    pub(crate) fn replica(&self) -> &Handle<State> {
        &self.inner.replica
    }

    pub(super) fn keys(&self) -> watch::Receiver<Keys> {
        self.inner.keys.subscribe()
    }

    /// Records a gateway's connection in this leader term, unless its node has too many.
    pub(super) fn subscribe(&self, term: u64, agent: u64, is_edge: bool) -> Option<Subscription> {
        let id = self.inner.next_id.fetch_add(1, Ordering::Relaxed);
        let has_room = self.inner.gateways.send_if_modified(|all| {
            all.values().filter(|it| it.agent == agent).count() < CONNECTIONS_PER_NODE_MAX
                && all.insert(id, Connected { agent, is_edge, ..Connected::default() }).is_none()
        });
        has_room.then(|| Subscription { publisher: self.clone(), id, feed: self.feed(term) })
    }

    /// Returns this term's feed, and starts it if no connection uses it yet.
    pub(crate) fn feed(&self, term: u64) -> Arc<Feed> {
        let mut shared = lock(&self.inner.feed);
        shared.upgrade().filter(|it| it.term == term).unwrap_or_else(|| {
            *lock(&self.inner.window) = Window::new(self.now_ms());
            let feed = Arc::new(Feed::start(&self.inner.replica, term));
            *shared = Arc::downgrade(&feed);
            feed
        })
    }

    fn now_ms(&self) -> u64 {
        self.inner.started.elapsed().as_millis() as u64
    }
}

/// One connection's place in the [`Publisher`]. Dropping it marks the gateway as disconnected.
pub(super) struct Subscription {
    publisher: Publisher,
    id: u64,
    pub(super) feed: Arc<Feed>,
}

impl Subscription {
    /// Records that the gateway has applied the challenges of this generation.
    pub(super) fn set_applied(&self, generation: u64) {
        self.change(|it| it.applied = generation);
    }

    /// Records a report. The history includes calls between apps; the window has only current routes.
    pub(super) fn report(&self, mut traffic: Vec<Traffic>, problems: &[String], mut closed_ports: Vec<u16>) {
        let state = self.publisher.replica().local();
        lock(&self.publisher.inner.canaries).record(&mut traffic, |it| state.app(it).is_some());
        if state.has_autoscaled_apps() {
            let autoscaled = traffic.iter().filter(|it| state.is_autoscaled(&it.app));
            self.change(|it| it.load.record(autoscaled, self.publisher.now_ms()));
        }
        let now = Timestamp::from(SystemTime::now());
        lock(&self.publisher.inner.history).record(self.feed.term, &traffic, now.0, |it| state.app(it).is_some());
        traffic.retain(|it| state.served_routes(&it.app).any(|(_, route)| route.name() == it.route));
        lock(&self.publisher.inner.window).record(&traffic, self.publisher.now_ms());
        let active = traffic.into_iter().filter(|it| it.active > 0);
        let active = active.map(|it| Traffic { requests: 0, errors: 0, latency: [0; _], ..it }).collect();
        let clip = |it: &String| it.chars().filter(|it| !it.is_control()).take(PROBLEM_CHARS_MAX).collect();
        let problems = problems.iter().take(PROBLEMS_MAX).map(clip).collect();
        closed_ports.sort_unstable();
        closed_ports.dedup();
        self.change(|it| (it.active, it.problems, it.closed_ports) = (active, problems, closed_ports));
    }

    fn change(&self, change: impl FnOnce(&mut Connected)) {
        self.publisher.inner.gateways.send_if_modified(|all| all.get_mut(&self.id).map(change).is_some());
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.publisher.inner.gateways.send_modify(|all| drop(all.remove(&self.id)));
    }
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
