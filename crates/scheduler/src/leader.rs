//! What a leader does besides answering: plans, and gives nodes up.
//!
//! Pure: the shell in [`control`](crate::control) feeds it events, signs of life and the time, and proposes the
//! commands it asks for. A new leader starts with nothing but the state.

use cluster::liveness::{Liveness, Sign};
use cluster::plan;
use cluster::{Agenda, AppId, ClusterId, Command, Event, Member, Moment, NodeId, Settings, State, Timestamp};
use model::protocol::Pace;
use std::collections::{BTreeMap, BTreeSet};

/// A leader's own work. Made anew for each term of office: no timer and no judgement of an earlier one survives.
#[derive(Debug)]
pub struct Leader {
    beginning: Beginning,
    /// What this member's operator has set.
    settings: Settings,
    agenda: Agenda,
    liveness: Liveness,
    /// The apps of the plan that was proposed and is not answered yet. There is never a second one: it would be made
    /// from a state without the first.
    under_way: Option<Vec<AppId>>,
    /// A command that is neither a plan nor about a node was proposed and is not answered yet.
    asked: bool,
    /// The nodes that are being given up.
    losing: BTreeSet<NodeId>,
    /// About how many instances the next plan has to think about.
    n_noted: usize,
}

/// What a leader knows of the cluster before the state says it.
#[derive(Clone, Debug, Default)]
pub struct Beginning {
    /// The name that a cluster without one gets.
    pub cluster: ClusterId,
    /// Which member leads.
    pub id: u64,
    /// What that one says of itself.
    pub member: Member,
    /// Nothing is to be written that the version before cannot read, also once all members have this one.
    pub holds_formats: bool,
    /// With whom it founded the cluster, all of them: the first leader that may says it to the others.
    pub founders: BTreeMap<u64, Member>,
}

/// A command that the leader wants in the log. Answer it by [`Leader::answered`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ask {
    /// The next steps of the plan.
    Plan(Command),
    /// Found the cluster, or take the operator's settings.
    Other(Command),
    /// Give a node up.
    Lose(NodeId),
}

impl Ask {
    /// The command that is wanted.
    pub fn command(&self) -> Command {
        match self {
            Self::Plan(command) | Self::Other(command) => command.clone(),
            Self::Lose(node) => Command::Lose { node: node.clone() },
        }
    }
}

/// An app of a plan is looked at again after so long, whatever became of the plan's steps.
const LOOK_AGAIN_MS: u64 = 1_000;

/// While something waits for its time, the log says at least so often how late it is: what passes in between is waited
/// for again when all members start anew.
const MARK_EVERY_MS: u64 = 30_000;

/// So many nodes are given up at once, at most; the others follow with the next answers. A hundred of them with all
/// their instances take the log some ten milliseconds, and others want to write too.
const LOSING_MAX: usize = 100;

/// From so many instances on a plan is much. Thinking about as many takes some hundred microseconds.
const MUCH: usize = 64;

impl Leader {
    /// Takes office at `clock`, milliseconds of a monotonic clock, and at `moment` of the cluster's own time. A leader that was deposed without its knowledge goes
    /// on answering agents for at most `step_down_ms`.
    pub fn new(
        state: &State,
        beginning: Beginning,
        settings: Settings,
        step_down_ms: u64,
        (clock, moment): (Timestamp, Moment),
    ) -> Self {
        let loss_after_ms = settings.node_loss_after_ms;
        // Agents keep the pace that the last leader told them, whose operator may have set something else.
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

    /// The leader before, whose `link` is `host:port`, had been silent for `silent_ms` at `clock`, and regularly heard of
    /// until then. Where the whole machine is silent, a node on it has been for as long.
    pub fn suspect(&mut self, state: &State, link: &str, silent_ms: u64, clock: Timestamp) {
        let loss_after_ms = self.settings.node_loss_after_ms;
        let rest_ms = Liveness::at_least_ms(loss_after_ms).saturating_sub(silent_ms);
        // Its agent keeps the pace of that leader.
        let rest_ms = rest_ms.max(Pace::of(loss_after_ms.max(state.settings().node_loss_after_ms)).seek_ms());
        let host = link.rsplit_once(':').map_or(link, |it| it.0).trim_matches(['[', ']']);
        for node in state.nodes().filter(|it| it.description.address == host) {
            self.liveness.suspect(node.id().clone(), clock.plus_ms(rest_ms));
        }
    }

    /// Takes note of what happened. `state` is the state after it.
    pub fn note<'a>(&mut self, state: &State, events: impl IntoIterator<Item = &'a Event>) {
        for event in events {
            self.n_noted = self.n_noted.saturating_add(weight(event));
            self.liveness.note(event);
            self.agenda.note(state, std::slice::from_ref(event));
        }
    }

    /// Looks at everything again: what happened was not heard of.
    pub fn note_gap(&mut self, state: &State) {
        self.agenda = Agenda::everything(state);
        self.liveness.note_gap(state);
        self.n_noted = MUCH;
    }

    /// Takes note of [`Member::n_lapses`](crate::member::Member::n_lapses).
    pub const fn note_own_lapses(&mut self, n: u32) {
        self.liveness.note_own_lapses(n);
    }

    /// Takes note of a sign of life.
    pub fn hear(&mut self, node: NodeId, sign: impl Into<Sign>) {
        self.liveness.hear(node, sign);
    }

    /// The silent nodes, where they are so many that none is given up; else none.
    pub fn held(&self, state: &State) -> Vec<NodeId> {
        let is_held = |it: &&NodeId| state.node(it).is_some_and(|it| !it.is_lost());
        let silent = self.liveness.breaker_open().then(|| self.liveness.silent().filter(is_held).cloned());
        silent.into_iter().flatten().collect()
    }

    /// What the leader wants in the log because time passed; to be asked several times a second. `clock` is the
    /// monotonic clock's time, `now` the cluster's own.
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
            // What is under way is not in the state yet, and must not be asked for again.
            let room = LOSING_MAX.saturating_sub(self.losing.len());
            let news: Vec<_> = lost.into_iter().filter(|it| !self.losing.contains(it)).take(room).collect();
            self.losing.extend(news.iter().cloned());
            let late = now.since_ms(state.moment()) >= MARK_EVERY_MS && self.agenda.awaits_time(state);
            let compares = state.is_to_be_compared(now);
            if !news.is_empty() || !self.losing.is_empty() || !(late || compares) {
                return news.into_iter().map(Ask::Lose).collect();
            }
            // An empty plan: the log knows how late it is, and a member that starts goes on from there.
            if compares { Command::Compare {} } else { Command::Execute { steps: Vec::new() } }
        };
        if std::mem::replace(&mut self.asked, true) { Vec::new() } else { vec![Ask::Other(command)] }
    }

    /// Who belongs to the control plane: what is new is written once each of them reads it.
    fn all_members(&self, state: &State) -> Vec<u64> {
        let there: Vec<u64> = state.members().keys().copied().collect();
        if there.is_empty() { self.beginning.founders.keys().copied().collect() } else { there }
    }

    /// What the state lacks of the members: who founded the cluster, or where this one is reached now. Of the others each
    /// says so itself.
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

    /// Whether [`plan`](Self::plan) has something to think about at `now`.
    pub fn is_due(&self, state: &State, now: Moment) -> bool {
        let founded = state.cluster() != ClusterId::default();
        founded && self.under_way.is_none() && self.agenda.is_due(now.max(state.moment()))
    }

    /// Whether [`plan`](Self::plan) may take so long that others would feel it.
    pub const fn has_much_to_plan(&self) -> bool {
        self.n_noted >= MUCH
    }

    /// The next steps, if there are any and no plan is under way. `state` has everything that was noted and the last
    /// answered plan; `now` is the cluster's own time. May take long when much is to be placed.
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

    /// Takes note that a command was answered, whatever the answer.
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

/// About how many instances there are to think about after an event.
fn weight(event: &Event) -> usize {
    match event {
        Event::AppPut { version, .. } => version.spec.instances as usize,
        // Room may have come for all that wait.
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
    fn what_is_on_the_machine_of_the_leader_before_has_been_silent_for_as_long() {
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
        assert_eq!(lost_at(&format!("{address}:4800"), 1_100), Some(3_900), "the rest of its time");
        assert_eq!(lost_at(&format!("{address}:4800"), 4_000), Some(1_750), "the time to find a leader");
        assert_eq!(lost_at("elsewhere:4800", 1_100), Some(10_000));
    }

    #[test]
    fn a_node_whose_line_breaks_while_it_is_registered_has_its_whole_time() {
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
                    // At first it is new, then it is back.
                    Command::Register { node: newcomer.clone() }
                } else {
                    continue;
                };
                let (index, time, moment) = (state.index() + 1, Timestamp(clock), Moment(clock));
                let entry = Entry { index, time, moment, principal: Principal::Leader, command };
                let events = state.apply(entry).expect("it is applied").events;
                if misses_events { leader.note_gap(&state) } else { leader.note(&state, &events) }
            }
            assert_eq!(lost_at, [30_000, 50_000]);
        }
    }

    #[test]
    fn many_nodes_are_given_up_at_once_each_once_and_never_most_of_them() {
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
        assert_eq!(first.len(), LOSING_MAX, "a tenth of them in one tick, not in ten seconds");
        assert_eq!(lose(&mut leader, &state, 750, 10_100), [], "they are on their way");
        for (n, ask) in first.iter().enumerate() {
            let index = state.index() + 1;
            let (time, moment, command) = (Timestamp(20_000), Moment(20_000), ask.command());
            let entry = Entry { index, time, moment, principal: Principal::Leader, command };
            state.apply(entry).expect("it is lost");
            leader.answered(ask, Moment(20_000 + n as u64));
        }
        let second = lose(&mut leader, &state, 750, 10_200);
        assert_eq!(second.len(), LOSING_MAX);
        assert!(second.iter().all(|it| !first.contains(it)));
        for ask in &second {
            leader.answered(ask, Moment(20_000));
        }

        // More than half of those that are left: the leader is the one who is cut off.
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
