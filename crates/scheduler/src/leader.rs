//! The leader's background work: planning and marking nodes lost.
//!
//! This module does no I/O. [`control`](crate::control) feeds it events, heartbeats and time, and proposes the commands
//! it returns. A new leader starts from the replicated state alone.

use cluster::liveness::{Liveness, Sign};
use cluster::plan;
use cluster::{Agenda, AppId, ClusterId, Command, Event, Member, Moment, NodeId, Settings, State, Timestamp};
use model::protocol::Pace;
use std::collections::{BTreeMap, BTreeSet};

/// The leader's working state. Recreated for each term, so no timer or liveness verdict carries over.
#[derive(Debug)]
pub struct Leader {
    beginning: Beginning,
    /// Settings from this server's configuration.
    settings: Settings,
    agenda: Agenda,
    liveness: Liveness,
    /// The apps in the plan that is in flight. Only one plan is in flight at a time, because a second would be based on
    /// a state without the first.
    under_way: Option<Vec<AppId>>,
    /// Whether an [`Ask::Other`] is in flight.
    asked: bool,
    /// Nodes that are being marked lost.
    losing: BTreeSet<NodeId>,
    /// Estimated number of instances that the next plan must consider.
    n_noted: usize,
}

/// Local information that the leader needs before the replicated state has it.
#[derive(Clone, Debug, Default)]
pub struct Beginning {
    /// The ID to assign if the cluster has none.
    pub cluster: ClusterId,
    /// This server's ID.
    pub id: u64,
    /// This server's addresses and disk ID.
    pub member: Member,
    /// Keeps writing the previous version's format even after all servers are upgraded.
    pub holds_formats: bool,
    /// The initial servers. The first leader whose format version allows it records them in the state.
    pub founders: BTreeMap<u64, Member>,
}

/// A command that the leader wants to propose. Report its completion with [`Leader::answered`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ask {
    /// The next steps of the plan.
    Plan(Command),
    /// Any other command, such as bootstrapping the cluster or applying settings.
    Other(Command),
    /// Marks a node lost.
    Lose(NodeId),
}

impl Ask {
    /// Returns the command to submit.
    pub fn command(&self) -> Command {
        match self {
            Self::Plan(command) | Self::Other(command) => command.clone(),
            Self::Lose(node) => Command::Lose { node: node.clone() },
        }
    }
}

/// Delay before a plan's apps are re-evaluated, whatever the outcome of its steps.
const LOOK_AGAIN_MS: u64 = 1_000;

/// While a timer is pending, cluster time is written to the log at least this often. Time since the last entry is
/// waited out again if all servers restart.
const MARK_EVERY_MS: u64 = 30_000;

/// Limit on node-loss commands in flight. A hundred nodes with their instances occupy the log for tens of milliseconds,
/// delaying other writes.
const LOSING_MAX: usize = 100;

/// A plan is large from this many instances, which take a few hundred microseconds.
const MUCH: usize = 64;

impl Leader {
    /// Starts a term at monotonic time `clock` and cluster time `moment`. A deposed leader may keep responding to
    /// agents for up to `step_down_ms`.
    pub fn new(
        state: &State,
        beginning: Beginning,
        settings: Settings,
        step_down_ms: u64,
        (clock, moment): (Timestamp, Moment),
    ) -> Self {
        let loss_after_ms = settings.node_loss_after_ms;
        // Agents still use the previous leader's heartbeat interval, which may have been configured differently.
        let find_ms = |loss_after_ms| Pace::of(loss_after_ms).find_ms(step_down_ms);
        let find_ms = find_ms(loss_after_ms).max(find_ms(state.settings().node_loss_after_ms));
        Self {
            beginning,
            settings,
            agenda: Agenda::everything(state),
            liveness: Liveness::new(state, loss_after_ms, find_ms, clock, moment),
            under_way: None,
            asked: false,
            losing: BTreeSet::new(),
            n_noted: MUCH,
        }
    }

    /// Shortens the timeout of nodes on the previous leader's host, which may have failed with it. `link` is that
    /// leader's `host:port`. At `clock`, it had been unresponsive for `silent_ms` after regular contact.
    pub fn suspect(&mut self, state: &State, link: &str, silent_ms: u64, clock: Timestamp) {
        let loss_after_ms = self.settings.node_loss_after_ms;
        let rest_ms = Liveness::at_least_ms(loss_after_ms).saturating_sub(silent_ms);
        // The agent uses the previous leader's heartbeat interval.
        let rest_ms = rest_ms.max(Pace::of(loss_after_ms.max(state.settings().node_loss_after_ms)).seek_ms());
        let host = link.rsplit_once(':').map_or(link, |it| it.0).trim_matches(['[', ']']);
        for node in state.nodes().filter(|it| it.description.address == host) {
            self.liveness.suspect(node.id().clone(), clock.plus_ms(rest_ms));
        }
    }

    /// Processes events. `state` must already include them.
    pub fn note<'a>(&mut self, state: &State, events: impl IntoIterator<Item = &'a Event>) {
        for event in events {
            self.n_noted = self.n_noted.saturating_add(weight(event));
            self.liveness.note(event);
            self.agenda.note(state, std::slice::from_ref(event));
        }
    }

    /// Re-evaluates everything after missed events.
    pub fn note_gap(&mut self, state: &State) {
        self.agenda = Agenda::everything(state);
        self.liveness.note_gap(state);
        self.n_noted = MUCH;
    }

    /// Records [`Member::n_lapses`](crate::member::Member::n_lapses).
    pub const fn note_own_lapses(&mut self, n: u32) {
        self.liveness.note_own_lapses(n);
    }

    /// Records a heartbeat.
    pub fn hear(&mut self, node: NodeId, sign: impl Into<Sign>) {
        self.liveness.hear(node, sign);
    }

    /// Returns the unresponsive nodes if the circuit breaker is open, otherwise an empty list.
    pub fn held(&self, state: &State) -> Vec<NodeId> {
        let is_held = |it: &&NodeId| state.node(it).is_some_and(|it| !it.is_lost());
        let silent = self.liveness.breaker_open().then(|| self.liveness.silent().filter(is_held).cloned());
        silent.into_iter().flatten().collect()
    }

    /// Returns the time-driven proposals. Call several times per second. `clock` is monotonic time and `now` is cluster
    /// time.
    pub fn tick(&mut self, state: &State, clock: Timestamp, now: Moment) -> Vec<Ask> {
        let lost = self.liveness.lost(state, clock);
        let settings = cluster::state::level::writable_settings(&self.settings, state.level());
        let command = if state.cluster() == ClusterId::default() {
            Command::Found { cluster: self.beginning.cluster }
        } else if *state.settings() != settings {
            Command::Configure { settings }
        } else if let Some(rise) = state.rise(self.all_members(state)) {
            rise
        } else if let Some(members) = self.new_members(state) {
            Command::AddMembers { members }
        } else if let Some(legacy) = self.liveness.legacy(state) {
            legacy
        } else {
            // Commands in flight are not in the state yet and must not be proposed twice.
            let room = LOSING_MAX.saturating_sub(self.losing.len());
            let news: Vec<_> = lost.into_iter().filter(|it| !self.losing.contains(it)).take(room).collect();
            self.losing.extend(news.iter().cloned());
            let late = now.since_ms(state.moment()) >= MARK_EVERY_MS && self.agenda.awaits_time(state);
            let compares = state.is_to_be_compared(now);
            if !news.is_empty() || !self.losing.is_empty() || !(late || compares) {
                return news.into_iter().map(Ask::Lose).collect();
            }
            // An empty plan records cluster time in the log, so a restarted server resumes from there.
            if compares { Command::Compare {} } else { Command::Execute { steps: Vec::new() } }
        };
        if std::mem::replace(&mut self.asked, true) { Vec::new() } else { vec![Ask::Other(command)] }
    }

    /// Returns the servers that must all support a format version before it is used.
    fn all_members(&self, state: &State) -> Vec<u64> {
        let there: Vec<u64> = state.members().keys().copied().collect();
        if there.is_empty() { self.beginning.founders.keys().copied().collect() } else { there }
    }

    /// Returns the server records that the state lacks: the initial servers, or this server's new address. Other
    /// servers report their own changes.
    fn new_members(&self, state: &State) -> Option<BTreeMap<u64, Member>> {
        let Beginning { id, member, founders, .. } = &self.beginning;
        let news = match state.members().get(id) {
            None if state.members().is_empty() => founders.clone(),
            Some(it) if it != member && (it.disk == 0 || it.disk == member.disk) => {
                BTreeMap::from([(*id, member.clone())])
            }
            _ => return None,
        };
        (state.level() >= cluster::state::level::MEMBERS && !news.is_empty()).then_some(news)
    }

    /// Returns whether [`plan`](Self::plan) has work to do at `now`.
    pub fn is_due(&self, state: &State, now: Moment) -> bool {
        let founded = state.cluster() != ClusterId::default();
        founded && self.under_way.is_none() && self.agenda.is_due(now.max(state.moment()))
    }

    /// Returns whether [`plan`](Self::plan) may run long enough to delay other tasks.
    pub const fn has_much_to_plan(&self) -> bool {
        self.n_noted >= MUCH
    }

    /// Returns the next steps, unless there are none or a plan is in flight. `state` must include all processed events
    /// and the last completed plan. `now` is cluster time. May be slow when many instances need placing.
    pub fn plan(&mut self, state: &State, now: Moment) -> Option<Ask> {
        if !self.is_due(state, now) {
            return None;
        }
        let plan = plan(state, &mut self.agenda, now.max(state.moment()));
        if !self.agenda.is_due(now.max(state.moment())) {
            self.n_noted = 0;
        }
        if plan.steps.is_empty() {
            return None;
        }
        self.under_way = Some(plan.apps);
        Some(Ask::Plan(Command::Execute { steps: plan.steps }))
    }

    /// Records that a proposal has completed, successfully or not.
    pub fn answered(&mut self, ask: &Ask, now: Moment) {
        match ask {
            Ask::Other(_) => self.asked = false,
            Ask::Lose(node) => drop(self.losing.remove(node)),
            Ask::Plan(_) => {
                for app in self.under_way.take().into_iter().flatten() {
                    self.agenda.look_again(app, now.plus_ms(LOOK_AGAIN_MS));
                }
            }
        }
    }
}

/// Estimates how many instances an event affects.
fn weight(event: &Event) -> usize {
    match event {
        Event::AppPut { version, .. } => version.spec.instances as usize,
        // Capacity may have become available for every pending instance.
        Event::InstanceRemoved { .. }
        | Event::NodeChanged { .. }
        | Event::NodeRemoved { .. }
        | Event::OrphansChanged { .. } => MUCH,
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
                Leader::new(&state, Beginning::default(), Settings::default(), 1_600, (Timestamp(0), Moment(0)));
            leader.suspect(&state, link, silent_ms, Timestamp(0));
            (50..12_000).step_by(50).find(|clock| {
                for node in state.nodes().skip(1) {
                    leader.hear(node.id().clone(), Timestamp(*clock));
                }
                let asked = leader.tick(&state, Timestamp(*clock), state.moment());
                asked.iter().any(|it| matches!(it, Ask::Lose(_)))
            })
        };
        let address = &state.nodes().next().expect("three").description.address;
        assert_eq!(lost_at(&format!("{address}:4800"), 1_100), Some(3_900), "the remainder of its timeout");
        assert_eq!(lost_at(&format!("{address}:4800"), 4_000), Some(1_750), "the time to find a leader");
        assert_eq!(lost_at("elsewhere:4800", 1_100), Some(10_000));
    }

    #[test]
    fn node_disconnected_during_registration_gets_full_timeout() {
        let newcomer = cluster_of(2).nodes().last().map(|it| (*it.description).clone()).expect("two");
        for misses_events in [false, true] {
            let mut state = cluster_of(1);
            let first = state.nodes().map(|it| it.id().clone()).next().expect("one");
            let start = (Timestamp(0), Moment(0));
            let mut leader = Leader::new(&state, Beginning::default(), Settings::default(), 0, start);
            let mut lost_at = Vec::new();
            for clock in (100..60_000).step_by(100) {
                leader.hear(first.clone(), Timestamp(clock));
                let mut asked = leader.tick(&state, Timestamp(clock), state.moment()).into_iter();
                let command = if let Some(ask) = asked.find(|it| matches!(it, Ask::Lose(_))) {
                    lost_at.push(clock);
                    leader.answered(&ask, state.moment());
                    ask.command()
                } else if clock % 20_000 == 0 {
                    // The first registration is new and the later ones are rejoins.
                    Command::Register { node: newcomer.clone() }
                } else {
                    continue;
                };
                let (index, time, moment) = (state.index() + 1, Timestamp(clock), Moment(clock));
                let entry = Entry { index, time, moment, principal: Principal::Leader, command };
                let events = state.apply(entry).expect("the entry applies").events;
                if misses_events { leader.note_gap(&state) } else { leader.note(&state, &events) }
            }
            assert_eq!(lost_at, [30_000, 50_000]);
        }
    }

    #[test]
    fn marks_nodes_lost_in_batches_but_never_a_majority() {
        let mut state = cluster_of(1_000);
        let mut leader = Leader::new(&state, Beginning::default(), Settings::default(), 0, (Timestamp(0), Moment(0)));
        let lose = |leader: &mut Leader, state: &State, n_heard: usize, clock: u64| -> Vec<Ask> {
            for node in state.nodes().take(n_heard) {
                leader.hear(node.id().clone(), Timestamp(clock));
            }
            leader.tick(state, Timestamp(clock), state.moment())
        };
        for clock in (100..10_000).step_by(100) {
            assert_eq!(lose(&mut leader, &state, 750, clock), []);
        }
        let first = lose(&mut leader, &state, 750, 10_000);
        assert_eq!(first.len(), LOSING_MAX, "a full batch in a single tick");
        assert_eq!(lose(&mut leader, &state, 750, 10_100), [], "the first batch is still in flight");
        for (n, ask) in first.iter().enumerate() {
            let index = state.index() + 1;
            let (time, moment, command) = (Timestamp(20_000), Moment(20_000), ask.command());
            let entry = Entry { index, time, moment, principal: Principal::Leader, command };
            state.apply(entry).expect("the node is marked lost");
            leader.answered(ask, Moment(20_000 + n as u64));
        }
        let second = lose(&mut leader, &state, 750, 10_200);
        assert_eq!(second.len(), LOSING_MAX);
        assert!(second.iter().all(|it| !first.contains(it)));
        for ask in &second {
            leader.answered(ask, Moment(20_000));
        }

        // More than half of the remaining nodes are unresponsive, so the leader is probably partitioned.
        for clock in (10_300..25_000).step_by(100) {
            let asked = lose(&mut leader, &state, 200, clock);
            for ask in &asked {
                leader.answered(ask, Moment(20_000));
            }
            assert!(
                clock < 20_200 || (asked.is_empty() && !leader.held(&state).is_empty()),
                "{} at {clock}",
                asked.len()
            );
        }
    }
}
