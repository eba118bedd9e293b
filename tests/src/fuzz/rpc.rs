//! Fuzz targets for the messages that a server receives from peers and agents.

use super::history::apply;
use super::log::CLUSTER;

use cluster::{ClusterTime, Entry, Instance, Principal, State, Timestamp};
use model::protocol::{FromAgent, PROTOCOL, ToAgent};
use scheduler::log::Recovered;
use scheduler::machine::{Outcome, Stamp, StateMachine, Unreadable};
use scheduler::member::{Config, Input, Member, Now};
use scheduler::peers::PeerEvent;
use scheduler::peers::test_codec::{decode_events, encode_messages};
use scheduler::sessions::{Effect, LinkAction, LogResult, SentAssignments, Sessions};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum messages per input.
const MESSAGES_MAX: usize = 64;

pub(super) fn frames(bytes: &[u8]) {
    let messages = |bytes: &[u8]| {
        let news = decode_events(2, bytes)
            .into_iter()
            .filter_map(|it| if let PeerEvent::Messages(it) = it { Some(it) } else { None });
        news.flatten().collect::<Vec<_>>()
    };
    let taken = messages(bytes);
    assert!(messages(&encode_messages(taken.clone())) == taken, "the messages changed in a round trip");
}

/// A trivial state machine, since this target is about Raft messages rather than commands.
#[derive(Clone, Debug, Default)]
struct Counter(u64);

impl StateMachine for Counter {
    type Reply = u64;
    type Event = ();
    type View = u64;

    fn apply(&mut self, _: u64, _: Stamp, _: &[u8]) -> Result<Outcome<Self>, Unreadable> {
        self.0 += 1;
        Ok(Outcome { reply: self.0, event: None })
    }

    fn check(_: &[u8]) -> Result<(), Unreadable> {
        Ok(())
    }

    fn view(&self) -> u64 {
        self.0
    }

    fn save(view: &u64) -> Vec<u8> {
        view.to_le_bytes().to_vec()
    }

    fn restore(data: &[u8]) -> Result<Self, Unreadable> {
        let bytes = data.try_into().map_err(|_| Unreadable { reason: "not a number".to_owned() })?;
        Ok(Self(u64::from_le_bytes(bytes)))
    }
}

/// Processes the server's pending work. Returns false if it must exit because an entry is from a newer version.
fn drive(member: &mut Member<Counter>) -> bool {
    while let Some(ready) = member.ready() {
        member.persisted(ready.number);
        if member.apply().is_err() {
            return false;
        }
    }
    true
}

/// The input is the frames that two peers send to server 1, one per tick.
pub(super) fn member(bytes: &[u8]) {
    let config = Config { election_ticks: (8, 9), ..Config::new(1, vec![1, 2, 3]) };
    let mut member = Member::new(config, Recovered::default(), Counter::default, Now::default()).expect("a member");
    for (n, news) in (1..).zip(decode_events(2, bytes).into_iter().take(MESSAGES_MAX)) {
        let now = Now { monotonic_ms: n * 100, wall_ms: 1_000_000 + n * 100 };
        match news {
            PeerEvent::Messages(messages) => {
                for message in messages.into_iter().filter(|it| it.to == 1 && (it.from == 2 || it.from == 3)) {
                    member.handle(Input::Peer(message), now);
                }
            }
            PeerEvent::Clock(from, reading, _) => member.handle(Input::Clock(from, reading), now),
            _ => {}
        }
        member.handle(Input::Tick, now);
        if !drive(&mut member) {
            return;
        }
    }
}

/// The agent id in the sender's certificate.
const OWN_AGENT: u64 = 1;

/// The message separator. A message can contain this byte only inside a string.
const SEPARATOR: u8 = 0xc1;

/// Returns the instances on other agents' nodes.
fn foreign_instances(state: &State) -> BTreeMap<cluster::InstanceId, Instance> {
    let is_other = |it: &&Arc<Instance>| state.node(&it.node).is_none_or(|it| it.description.agent != OWN_AGENT);
    state.instances().filter(is_other).map(|it| (it.id, Instance::clone(it))).collect()
}

pub(super) fn agent(bytes: &[u8]) {
    let mut state = CLUSTER.clone();
    let before = foreign_instances(&state);
    let members = BTreeMap::from([(1, "m1:4800".to_owned())]);
    let config = scheduler::sessions::Config { members, authorities: Vec::new(), loss_after_ms: 5_000 };
    let (mut sessions, mut sent) = (Sessions::new(config), SentAssignments::default());
    sessions.become_leader(Timestamp(0));
    sessions.open(1, PROTOCOL, false, Timestamp(0));
    for (n, frame) in (1..).zip(bytes.split(|it| *it == SEPARATOR).take(MESSAGES_MAX)) {
        let clock = Timestamp(n * 300);
        let Ok(message) = link::decode::<FromAgent>(frame) else { return };
        if matches!(&message, FromAgent::Hello { node, .. } if node.agent != OWN_AGENT) {
            // The certificate check would reject this id.
            return;
        }
        sessions.on_message(1, message, &state, clock);
        sessions.tick(&state, clock);
        while run_effects(&mut sessions, &mut sent, &mut state, clock) {}
    }
    for (id, it) in before {
        let now = state.instance(id).unwrap_or_else(|| panic!("{id} was removed from another node"));
        let reported = |it: &Instance| (it.goal, it.condition.clone(), it.health, it.ports.clone(), it.message.clone());
        assert_eq!(reported(now), reported(&it), "{id} on another node was changed");
    }
}

/// Executes the sessions' pending effects. Returns whether there were any.
fn run_effects(sessions: &mut Sessions, sent: &mut SentAssignments, state: &mut State, clock: Timestamp) -> bool {
    let effects = sessions.effects();
    let any = !effects.is_empty();
    for effect in effects {
        match effect {
            Effect::Submit { question, agent, command } => {
                let (index, moment) = (state.index() + 1, ClusterTime(clock.0 + 100));
                let entry = Entry { index, time: clock, moment, principal: Principal::Agent(agent), command };
                let response = match apply(state, &entry) {
                    Ok(_) => LogResult::Done,
                    Err(rejected) => LogResult::Rejected { reason: rejected.to_string() },
                };
                sessions.on_log_result(question, response, state, clock);
            }
            Effect::Read { question } => sessions.on_log_result(question, LogResult::Done, state, clock),
            Effect::Wake(link) => {
                while let Some(letter) = sessions.next(link) {
                    match letter {
                        LinkAction::Send(message) => drop(link::encode(&message).expect("the message encodes")),
                        LinkAction::Update { node, news } => {
                            sent.add_changes(news);
                            let now = Arc::new(state.clone());
                            while let Some(message) = sent.next(&now, &node) {
                                if let ToAgent::Assign { generation, more, .. } = &message {
                                    sessions.sending(link, *generation, *more, clock);
                                }
                            }
                        }
                        LinkAction::Relay { .. } => {}
                        LinkAction::Close => break,
                    }
                }
            }
        }
    }
    any
}
