//! The leader's manager of the routes' certificates: the I/O shell around [`cluster::certificates`].
//!
//! It runs once per term and starts from the replicated state alone. Losing leadership cancels its orders, and the next
//! leader resumes them.

mod advice;
mod edges;
mod issuing;
mod user_lists;

pub(crate) use edges::key_purpose;
pub use issuing::CertificateConfig;

use crate::control::Control;
use cluster::certificates::{self, Inputs, Needs};
use cluster::gateway::{CertificateChange, CertificateSource, TlsCertificate};
use cluster::state::format_version::GATEWAYS;
use cluster::{Command, State, Timestamp};
use control::ControlPlane;
use edges::EdgeCertificates;
use issuing::Issuing;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep};

/// How often the clock and the edges' connections are checked.
const TICK: Duration = Duration::from_millis(500);

/// The pause after a change in the state, so that a busy log does not wake the manager for every entry.
const CHANGE_PAUSE: Duration = Duration::from_millis(20);

/// The longest time between two evaluations. Certificates expire without any change in the state.
const EVALUATION_INTERVAL_MS: u64 = 10_000;

/// The time between evaluations while a key cannot be decrypted.
const KEY_RETRY_MS: u64 = 2_000;

/// How long a new leader waits for the remaining edges before it orders. The CA may ask any of them for a challenge.
const EDGE_RECONNECT_WAIT: Duration = Duration::from_secs(30);

/// An evaluation reads every route, so the manager rests this many times as long as the last one took.
const REST_FACTOR: u32 = 10;

/// Manages the certificates whenever this server is the leader, until the replica stops.
pub(crate) async fn run(control: Control, config: CertificateConfig) {
    let mut statuses = control.replica().statuses();
    while let Ok(term) = statuses.wait_for(|it| it.leading).await.map(|it| it.term) {
        let issuing = Arc::new(Issuing::new(control.clone(), config.clone()));
        let mut manager = Manager {
            control: &control,
            issuing: Arc::clone(&issuing),
            edges: EdgeCertificates::default(),
            published: None,
            awaits_edges_until: Some(Instant::now() + EDGE_RECONNECT_WAIT),
            tasks: JoinSet::new(),
            busy: BTreeMap::new(),
        };
        tokio::select! {
            biased;
            () = control.replica().deposed(term) => {}
            () = manager.run() => {}
            () = advice::follow(&issuing) => {}
        }
    }
}

/// The working state of one term. Dropping it cancels the tasks.
struct Manager<'a> {
    control: &'a Control,
    issuing: Arc<Issuing>,
    edges: EdgeCertificates,
    /// `None` until the first evaluation, for which edges wait.
    published: Option<imbl::OrdMap<String, Arc<TlsCertificate>>>,
    /// Set until all edges have connected to this leader.
    awaits_edges_until: Option<Instant>,
    tasks: JoinSet<()>,
    /// The certificates being obtained.
    busy: BTreeMap<String, (CertificateSource, AbortHandle)>,
}

impl Manager<'_> {
    async fn run(&mut self) {
        let mut watch = self.control.replica().watch();
        loop {
            let (has_edge, started) = (self.can_order(), Instant::now());
            // A finished task's result is already in the state, so the state must be read second.
            self.busy.retain(|_, (_, task)| !task.is_finished());
            let state = self.control.local();
            let (next, commands) = self.evaluate(&state, has_edge, self.control.now());
            let (inputs, rest) = (Inputs::of(&state), started.elapsed() * REST_FACTOR);
            drop(state);
            for command in commands {
                self.issuing.submit(command).await;
            }
            sleep(rest).await;
            while self.control.now() < next
                && self.can_order() == has_edge
                && Inputs::of(&self.control.local()) == inputs
            {
                tokio::select! {
                    Ok(()) = watch.changed() => sleep(CHANGE_PAUSE).await,
                    Some(_) = self.tasks.join_next() => break,
                    () = sleep(TICK) => {}
                }
            }
        }
    }

    /// Returns whether an edge is connected, and the others have had time to connect.
    fn can_order(&mut self) -> bool {
        if !self.control.publisher().has_edge() {
            return false;
        }
        if self.awaits_edges_until.is_some_and(|it| Instant::now() < it) {
            let (state, connected) = (self.control.local(), self.control.publisher().activity().connected);
            if state.edges().any(|it| !connected.contains_key(&it)) {
                return false;
            }
        }
        self.awaits_edges_until = None;
        true
    }

    /// Publishes the certificates and the lists of users, and starts the orders that are due.
    /// Returns when to look again, and the commands to submit.
    fn evaluate(&mut self, state: &State, has_edge: bool, now: Timestamp) -> (Timestamp, Vec<Command>) {
        let needs = certificates::needs(state, now);
        let served = certificates::served(state, &needs, now);
        let user_lists = user_lists::decrypt(state, self.control.hub().vault());
        let has_all_lists = user_lists.values().all(|it| !it.0.is_empty());
        self.control.publisher().set_secrets(user_lists);
        let lost = self.edges.update(&served, self.control.hub().vault());
        if self.published.replace(self.edges.certificates()) != self.published {
            self.control.publisher().set_certificates(self.edges.certificates());
        }
        let next =
            now.plus_ms(if self.edges.is_complete() && has_all_lists { EVALUATION_INTERVAL_MS } else { KEY_RETRY_MS });
        let issuers = self.issuing.issuers();
        if !state.supports(GATEWAYS) {
            return (next, Vec::new());
        }
        let change = |it| Command::ChangeCertificates { change: Box::new(it) };
        let mut commands: Vec<_> = lost.into_iter().map(|name| Command::RenewCertificate { name }).collect();
        if state.certificates().issuers != issuers {
            commands.push(change(CertificateChange::Issuers(issuers)));
            return (next, commands);
        }
        self.cancel_outdated(&needs);
        let plan = certificates::plan(state, &needs, &self.busy.keys().cloned().collect(), has_edge, now);
        for (name, source) in plan.obtain {
            let task = self.tasks.spawn(Arc::clone(&self.issuing).obtain(name.clone(), source.clone()));
            self.busy.insert(name, (source, task));
        }
        if !plan.delete.is_empty() {
            commands.push(change(CertificateChange::Deleted { names: plan.delete }));
        }
        (plan.next.map_or(next, |it| it.min(next)), commands)
    }

    /// Cancels the tasks whose names now have another source, so that a slow order does not delay a user's certificate.
    fn cancel_outdated(&self, needs: &Needs) {
        for (name, (source, task)) in &self.busy {
            if needs.get(name).is_some_and(|it| it.source.as_ref().is_ok_and(|it| it != source)) {
                task.abort();
            }
        }
    }
}
