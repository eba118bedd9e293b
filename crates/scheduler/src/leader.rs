//! The leader's background work: planning and marking nodes lost.
//!
//! This module does no I/O. [`control`](crate::control) feeds it events, heartbeats and time, and proposes the commands
//! it returns. A new leader starts from the replicated state alone.

use cluster::liveness::{Heartbeat, Liveness};
use cluster::plan;
use cluster::{
    AppId, ClusterId, ClusterTime, Command, Event, Member, NodeId, Settings, State, Step, Timestamp, WorkQueue,
};
use model::protocol::HeartbeatTiming;
use std::collections::{BTreeMap, BTreeSet};

/// The leader's working state. Recreated for each term, so no timer or liveness verdict carries over.
#[derive(Debug)]
pub struct Leader {
    bootstrap: Bootstrap,
    /// Settings from this server's configuration.
    settings: Settings,
    queue: WorkQueue,
    liveness: Liveness,
    /// The apps in the plan that is in flight. Only one plan is in flight at a time, because a second would be based on
    /// a state without the first.
    plan_in_flight: Option<Vec<AppId>>,
    /// Whether an [`LeaderProposal::Other`] is in flight.
    other_in_flight: bool,
    /// Nodes that are being marked lost.
    losses_in_flight: BTreeSet<NodeId>,
    /// Estimated number of instances that the next plan must consider.
    pending_work: usize,
}

/// Local information that the leader needs before the replicated state has it.
#[derive(Clone, Debug, Default)]
pub struct Bootstrap {
    /// The ID to assign if the cluster has none.
    pub cluster: ClusterId,
    /// This server's ID.
    pub id: u64,
    /// This server's addresses and disk ID.
    pub member: Member,
    /// Keeps writing the previous version's format even after all servers are upgraded.
    pub pin_format_version: bool,
    /// The initial servers. The first leader whose format version allows it records them in the state.
    pub initial_members: BTreeMap<u64, Member>,
}

/// A command that the leader wants to propose. Report its completion with [`Leader::on_completed`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LeaderProposal {
    /// The next steps of the plan.
    Plan(Command),
    /// Any other command, such as bootstrapping the cluster or applying settings.
    Other(Command),
    /// Marks a node lost.
    MarkLost(NodeId),
}

impl LeaderProposal {
    /// Returns the command to submit.
    pub fn command(&self) -> Command {
        match self {
            Self::Plan(command) | Self::Other(command) => command.clone(),
            Self::MarkLost(node) => Command::MarkLost { node: node.clone() },
        }
    }
}

/// Delay before a plan's apps are re-evaluated, whatever the outcome of its steps.
const REEVALUATE_MS: u64 = 1_000;

/// Minimum time between log entries that only record a deployment's progress.
const PROGRESS_INTERVAL_MS: u64 = 100;

/// While a timer is pending, cluster time is written to the log at least this often. Time since the last entry is
/// waited out again if all servers restart.
const TIME_CHECKPOINT_MS: u64 = 30_000;

/// Limit on node-loss commands in flight. A hundred nodes with their instances occupy the log for tens of milliseconds,
/// delaying other writes.
const MAX_LOSSES_IN_FLIGHT: usize = 100;

/// A plan is large from this many instances, which take a few hundred microseconds.
const LARGE_PLAN: usize = 64;

impl Leader {
    /// Starts a term at monotonic time `clock` and cluster time `moment`. A deposed leader may keep responding to
    /// agents for up to `step_down_ms`.
    pub fn new(
        state: &State,
        bootstrap: Bootstrap,
        settings: Settings,
        step_down_ms: u64,
        (clock, moment): (Timestamp, ClusterTime),
    ) -> Self {
        let loss_after_ms = settings.node_loss_after_ms;
        // Agents still use the previous leader's heartbeat interval, which may have been configured differently.
        let find_ms = |loss_after_ms| HeartbeatTiming::of(loss_after_ms).find_leader_ms(step_down_ms);
        let find_ms = find_ms(loss_after_ms).max(find_ms(state.settings().node_loss_after_ms));
        Self {
            bootstrap,
            settings,
            queue: WorkQueue::everything(state),
            liveness: Liveness::new(state, loss_after_ms, find_ms, clock, moment),
            plan_in_flight: None,
            other_in_flight: false,
            losses_in_flight: BTreeSet::new(),
            pending_work: LARGE_PLAN,
        }
    }

    /// Shortens the timeout of nodes on the previous leader's host, which may have failed with it. `link` is that
    /// leader's `host:port`. At `clock`, it had been unresponsive for `silent_ms` after regular contact.
    pub fn suspect(&mut self, state: &State, link: &str, silent_ms: u64, clock: Timestamp) {
        let loss_after_ms = self.settings.node_loss_after_ms;
        let rest_ms = Liveness::regular_timeout_ms(loss_after_ms).saturating_sub(silent_ms);
        // The agent uses the previous leader's heartbeat interval.
        let rest_ms =
            rest_ms.max(HeartbeatTiming::of(loss_after_ms.max(state.settings().node_loss_after_ms)).reconnect_ms());
        let host = link.rsplit_once(':').map_or(link, |it| it.0).trim_matches(['[', ']']);
        for node in state.nodes().filter(|it| it.description.address == host) {
            self.liveness.suspect(node.id().clone(), clock.plus_ms(rest_ms));
        }
    }

    /// Processes events. `state` must already include them.
    pub fn on_events<'a>(&mut self, state: &State, events: impl IntoIterator<Item = &'a Event>) {
        for event in events {
            self.pending_work = self.pending_work.saturating_add(weight(event));
            self.liveness.on_event(event);
            self.queue.on_events(state, std::slice::from_ref(event));
        }
    }

    /// Re-evaluates everything after missed events.
    pub fn on_event_gap(&mut self, state: &State) {
        self.queue = WorkQueue::everything(state);
        self.liveness.on_missed_events(state);
        self.pending_work = LARGE_PLAN;
    }

    /// Records [`Member::n_lapses`](crate::member::Member::n_lapses).
    pub const fn record_own_lapses(&mut self, n: u32) {
        self.liveness.set_contact_losses(n);
    }

    /// Records a heartbeat.
    pub fn on_heartbeat(&mut self, node: NodeId, sign: impl Into<Heartbeat>) {
        self.liveness.record_heartbeat(node, sign);
    }

    /// Returns the unresponsive nodes if the circuit breaker is open, otherwise an empty list.
    pub fn breaker_nodes(&self, state: &State) -> Vec<NodeId> {
        let is_held = |it: &&NodeId| state.node(it).is_some_and(|it| !it.is_lost());
        let silent = self.liveness.breaker_open().then(|| self.liveness.timed_out().filter(is_held).cloned());
        silent.into_iter().flatten().collect()
    }

    /// Returns the time-driven proposals. Call several times per second. `clock` is monotonic time and `now` is cluster
    /// time.
    pub fn tick(&mut self, state: &State, clock: Timestamp, now: ClusterTime) -> Vec<LeaderProposal> {
        let lost = self.liveness.lost(state, clock);
        let settings = cluster::state::format_version::writable_settings(&self.settings, state.format_version());
        let command = if state.cluster() == ClusterId::default() {
            Command::Bootstrap { cluster: self.bootstrap.cluster }
        } else if *state.settings() != settings {
            Command::Configure { settings }
        } else if let Some(rise) = state.format_upgrade(self.all_members(state)) {
            rise
        } else if let Some(members) = self.new_members(state) {
            Command::AddMembers { members }
        } else if let Some(legacy) = self.liveness.breaker_update(state) {
            legacy
        } else {
            // Commands in flight are not in the state yet and must not be proposed twice.
            let room = MAX_LOSSES_IN_FLIGHT.saturating_sub(self.losses_in_flight.len());
            let news: Vec<_> = lost.into_iter().filter(|it| !self.losses_in_flight.contains(it)).take(room).collect();
            self.losses_in_flight.extend(news.iter().cloned());
            let late = now.since_ms(state.moment()) >= TIME_CHECKPOINT_MS && self.queue.has_timers(state);
            let compares = state.is_comparison_due(now);
            if !news.is_empty() || !self.losses_in_flight.is_empty() || !(late || compares) {
                return news.into_iter().map(LeaderProposal::MarkLost).collect();
            }
            // An empty plan records cluster time in the log, so a restarted server resumes from there.
            if compares { Command::Compare {} } else { Command::Execute { steps: Vec::new() } }
        };
        if std::mem::replace(&mut self.other_in_flight, true) {
            Vec::new()
        } else {
            vec![LeaderProposal::Other(command)]
        }
    }

    /// Returns the servers that must all support a format version before it is used.
    fn all_members(&self, state: &State) -> Vec<u64> {
        let there: Vec<u64> = state.members().keys().copied().collect();
        if there.is_empty() { self.bootstrap.initial_members.keys().copied().collect() } else { there }
    }

    /// Returns the server records that the state lacks: the initial servers, or this server's new address. Other
    /// servers report their own changes.
    fn new_members(&self, state: &State) -> Option<BTreeMap<u64, Member>> {
        let Bootstrap { id, member, initial_members, .. } = &self.bootstrap;
        let news = match state.members().get(id) {
            None if state.members().is_empty() => initial_members.clone(),
            Some(it) if it != member && (it.disk == 0 || it.disk == member.disk) => {
                BTreeMap::from([(*id, member.clone())])
            }
            _ => return None,
        };
        (state.supports(cluster::state::format_version::MEMBERS) && !news.is_empty()).then_some(news)
    }

    /// Returns whether [`plan`](Self::plan) has work to do at `now`.
    pub fn is_due(&self, state: &State, now: ClusterTime) -> bool {
        let founded = state.cluster() != ClusterId::default();
        founded && self.plan_in_flight.is_none() && self.queue.is_due(now.max(state.moment()))
    }

    /// Returns whether [`plan`](Self::plan) may run long enough to delay other tasks.
    pub const fn has_large_plan(&self) -> bool {
        self.pending_work >= LARGE_PLAN
    }

    /// Returns the next steps, unless there are none or a plan is in flight. `state` must include all processed events
    /// and the last completed plan. `now` is cluster time. May be slow when many instances need placing.
    pub fn plan(&mut self, state: &State, now: ClusterTime) -> Option<LeaderProposal> {
        if !self.is_due(state, now) {
            return None;
        }
        let plan = plan(state, &mut self.queue, now.max(state.moment()));
        if !self.queue.is_due(now.max(state.moment())) {
            self.pending_work = 0;
        }
        if plan.steps.is_empty() {
            return None;
        }
        self.plan_in_flight = Some(plan.apps);
        Some(LeaderProposal::Plan(Command::Execute { steps: plan.steps }))
    }

    /// Drops a plan that only records the progress of deployments that have just made some, and plans its apps again
    /// later. Otherwise each scaling request would be followed by a second log entry, which delays the next write.
    pub fn postpone_progress(
        &mut self,
        proposal: LeaderProposal,
        state: &State,
        now: ClusterTime,
    ) -> Option<LeaderProposal> {
        let LeaderProposal::Plan(Command::Execute { steps }) = &proposal else { return Some(proposal) };
        let is_early = |step: &Step| {
            let Step::Progress { deployment, .. } = step else { return false };
            state.deployment(*deployment).is_some_and(|it| now < it.progress_at.plus_ms(PROGRESS_INTERVAL_MS))
        };
        if !steps.iter().all(is_early) {
            return Some(proposal);
        }
        for app in self.plan_in_flight.take().into_iter().flatten() {
            self.queue.requeue_at(app, now.plus_ms(PROGRESS_INTERVAL_MS));
        }
        None
    }

    /// Records that a proposal has completed, successfully or not.
    pub fn on_completed(&mut self, ask: &LeaderProposal, now: ClusterTime) {
        match ask {
            LeaderProposal::Other(_) => self.other_in_flight = false,
            LeaderProposal::MarkLost(node) => drop(self.losses_in_flight.remove(node)),
            LeaderProposal::Plan(_) => {
                for app in self.plan_in_flight.take().into_iter().flatten() {
                    self.queue.requeue_at(app, now.plus_ms(REEVALUATE_MS));
                }
            }
        }
    }
}

/// Estimates how many instances an event affects.
fn weight(event: &Event) -> usize {
    match event {
        Event::AppPut { version, .. } => version.spec.instances as usize,
        Event::AppAutoscaled { scaled, .. } => scaled.to.abs_diff(scaled.from) as usize,
        // Capacity may have become available for every pending instance.
        Event::InstanceRemoved { .. }
        | Event::NodeChanged { .. }
        | Event::NodeRemoved { .. }
        | Event::OrphansChanged { .. } => LARGE_PLAN,
        _ => 1,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::testing::cluster_of;
    use cluster::{Entry, Principal};

    #[test]
    fn node_on_previous_leaders_host_times_out_sooner() {
        let state = cluster_of(3);
        let lost_at = |link: &str, silent_ms: u64| {
            let mut leader =
                Leader::new(&state, Bootstrap::default(), Settings::default(), 1_600, (Timestamp(0), ClusterTime(0)));
            leader.suspect(&state, link, silent_ms, Timestamp(0));
            (50..12_000).step_by(50).find(|clock| {
                for node in state.nodes().skip(1) {
                    leader.on_heartbeat(node.id().clone(), Timestamp(*clock));
                }
                let asked = leader.tick(&state, Timestamp(*clock), state.moment());
                asked.iter().any(|it| matches!(it, LeaderProposal::MarkLost(_)))
            })
        };
        let address = &state.nodes().next().expect("three").description.address;
        assert_eq!(lost_at(&format!("{address}:4800"), 1_100), Some(3_900), "the remainder of its timeout");
        assert_eq!(lost_at(&format!("{address}:4800"), 4_000), Some(1_750), "the time to find a leader");
        assert_eq!(lost_at("elsewhere:4800", 1_100), Some(10_000));
    }

    #[test]
    fn progress_alone_is_postponed_but_not_lost() {
        for (n_nodes, is_postponed) in [(0, true), (1, false)] {
            let mut state = cluster_of(n_nodes);
            let apply = |state: &mut State, command| {
                let (index, time, moment) = (state.index() + 1, Timestamp(1_000), ClusterTime(1_000));
                state.apply(Entry { index, time, moment, principal: Principal::Leader, command }).unwrap();
            };
            let mut app = cluster::testing::app("/web", 0);
            app.run.resources = cluster::Resources::default();
            let apps = vec![(app, cluster::Expect::Any)];
            apply(&mut state, Command::PutApps { apps, force: false });
            let start = (Timestamp(0), state.moment());
            let mut leader = Leader::new(&state, Bootstrap::default(), Settings::default(), 0, start);
            let mut propose = |ms| {
                let now = ClusterTime(ms);
                leader.plan(&state, now).and_then(|it| leader.postpone_progress(it, &state, now))
            };
            assert_eq!(propose(1_001).is_none(), is_postponed, "a plan with a launch is never postponed");
            assert_eq!(propose(1_100), None);
            assert_eq!(propose(1_101).is_some(), is_postponed);
        }
    }

    #[test]
    fn node_disconnected_during_registration_gets_full_timeout() {
        let newcomer = cluster_of(2).nodes().last().map(|it| (*it.description).clone()).expect("two");
        for misses_events in [false, true] {
            let mut state = cluster_of(1);
            let first = state.nodes().map(|it| it.id().clone()).next().expect("one");
            let start = (Timestamp(0), ClusterTime(0));
            let mut leader = Leader::new(&state, Bootstrap::default(), Settings::default(), 0, start);
            let mut lost_at = Vec::new();
            for clock in (100..60_000).step_by(100) {
                leader.on_heartbeat(first.clone(), Timestamp(clock));
                let mut asked = leader.tick(&state, Timestamp(clock), state.moment()).into_iter();
                let command = if let Some(ask) = asked.find(|it| matches!(it, LeaderProposal::MarkLost(_))) {
                    lost_at.push(clock);
                    leader.on_completed(&ask, state.moment());
                    ask.command()
                } else if clock % 20_000 == 0 {
                    // The first registration is new and the later ones are rejoins.
                    Command::Register { node: newcomer.clone() }
                } else {
                    continue;
                };
                let (index, time, moment) = (state.index() + 1, Timestamp(clock), ClusterTime(clock));
                let entry = Entry { index, time, moment, principal: Principal::Leader, command };
                let events = state.apply(entry).expect("the entry applies").events;
                if misses_events { leader.on_event_gap(&state) } else { leader.on_events(&state, &events) }
            }
            assert_eq!(lost_at, [30_000, 50_000]);
        }
    }

    #[test]
    fn marks_nodes_lost_in_batches_but_never_a_majority() {
        let mut state = cluster_of(1_000);
        let mut leader =
            Leader::new(&state, Bootstrap::default(), Settings::default(), 0, (Timestamp(0), ClusterTime(0)));
        let lose = |leader: &mut Leader, state: &State, n_heard: usize, clock: u64| -> Vec<LeaderProposal> {
            for node in state.nodes().take(n_heard) {
                leader.on_heartbeat(node.id().clone(), Timestamp(clock));
            }
            leader.tick(state, Timestamp(clock), state.moment())
        };
        for clock in (0..10_000).step_by(100) {
            assert_eq!(lose(&mut leader, &state, 750, clock), []);
        }
        let first = lose(&mut leader, &state, 750, 10_000);
        assert_eq!(first.len(), MAX_LOSSES_IN_FLIGHT, "a full batch in a single tick");
        assert_eq!(lose(&mut leader, &state, 750, 10_100), [], "the first batch is still in flight");
        for (n, ask) in first.iter().enumerate() {
            let index = state.index() + 1;
            let (time, moment, command) = (Timestamp(20_000), ClusterTime(20_000), ask.command());
            let entry = Entry { index, time, moment, principal: Principal::Leader, command };
            state.apply(entry).expect("the node is marked lost");
            leader.on_completed(ask, ClusterTime(20_000 + n as u64));
        }
        let second = lose(&mut leader, &state, 750, 10_200);
        assert_eq!(second.len(), MAX_LOSSES_IN_FLIGHT);
        assert!(second.iter().all(|it| !first.contains(it)));
        for ask in &second {
            leader.on_completed(ask, ClusterTime(20_000));
        }

        // More than half of the remaining nodes are unresponsive, so the leader is probably partitioned.
        for clock in (10_300..25_000).step_by(100) {
            let asked = lose(&mut leader, &state, 200, clock);
            for ask in &asked {
                leader.on_completed(ask, ClusterTime(20_000));
            }
            assert!(
                clock < 20_200 || (asked.is_empty() && !leader.breaker_nodes(&state).is_empty()),
                "{} at {clock}",
                asked.len()
            );
        }
    }
}
