//! Scenario tests of agent sessions: connects, reports, timeouts, leader changes and full disks.

mod identity;
mod idle;
mod queries;

use super::*;
use agent_core::{AssignmentAssembler, Input};
use cluster::plan;
use cluster::{
    ClusterId, ClusterTime, Diagnostics, Entry, Expect, Health, NodeCondition, NodeDescription, NodeStatus, PortRange,
    Principal, Readiness, Resources, Termination, TerminationKind, WorkQueue,
};
use link::{MAX_FRAME_BYTES, encode};
use model::protocol::{Assignment, ObservedState, PROTOCOL};
use serde_json::{Map, Value, json};
use std::sync::Arc;

const CLUSTER: ClusterId = ClusterId(7);

/// A server's sessions and state, with their pending log requests.
struct Harness {
    sessions: Sessions,
    state: State,
    queue: WorkQueue,
    clock: u64,
    pending: Vec<Effect>,
    next_link: LinkId,
}

fn node(n: u32) -> NodeDescription {
    NodeDescription {
        id: NodeId::new(&format!("n{n}")),
        agent: u64::from(n),
        address: format!("10.0.0.{n}"),
        capacity: Resources { cpu_milli: 1 << 20, memory_bytes: 1 << 50, disk_bytes: 1 << 50 },
        ports: PortRange::default(),
        attributes: BTreeMap::new(),
        versions: BTreeMap::new(),
        grants: cluster::Grants::default(),
    }
}

fn app(definition: &Value) -> cluster::AppSpec {
    let definition = definition.as_object().expect("an object");
    let Ok(id) = wire::parse::app_id(definition) else { panic!("an id") };
    match wire::parse::app(&id, definition, &cluster::Settings::default()) {
        Ok((spec, _)) => spec,
        Err(problems) => panic!("invalid app: {problems:?}"),
    }
}

/// Returns an app with small instances.
fn small(instances: u32, label: &str) -> cluster::AppSpec {
    app(&json!({
        "id": "/a", "instances": instances, "cpus": 0.01, "mem": 8, "cmd": "x", "labels": { "l": label },
        "container": { "docker": { "image": "i" } }
    }))
}

impl Harness {
    /// Creates the leader of a cluster with one node, `n1`.
    fn new() -> Self {
        let members = BTreeMap::from([(1, "a:1".to_owned()), (2, "b:1".to_owned())]);
        let mut desk = Self {
            sessions: Sessions::new(Config { members, authorities: Vec::new(), loss_after_ms: 10_000 }),
            state: State::new(),
            queue: WorkQueue::default(),
            clock: 1_000,
            pending: Vec::new(),
            next_link: 0,
        };
        desk.sessions.become_leader(Timestamp(1_000));
        desk.apply(Command::Bootstrap { cluster: CLUSTER });
        desk.apply(Command::Register { node: node(1) });
        desk
    }

    fn apply(&mut self, command: Command) {
        let index = self.state.index() + 1;
        let at = self.clock + index;
        let (time, moment) = (Timestamp(at), ClusterTime(at));
        let entry = Entry { index, time, moment, principal: Principal::Leader, command };
        let applied = self.state.apply(entry).expect("the command is accepted");
        self.queue.on_events(&self.state, &applied.events);
        for event in &applied.events {
            self.sessions.on_event(&self.state, event);
        }
        self.effects();
    }

    /// Creates or updates an app and launches its instances.
    fn put(&mut self, spec: cluster::AppSpec) {
        self.apply(Command::PutApps { apps: vec![(spec, Expect::Any)], force: true });
        loop {
            let steps = plan(&self.state, &mut self.queue, self.state.moment()).steps;
            if steps.is_empty() {
                return;
            }
            self.apply(Command::Execute { steps });
        }
    }

    fn effects(&mut self) {
        let asked = self.sessions.effects().into_iter().filter(|it| !matches!(it, Effect::Wake(_)));
        self.pending.extend(asked);
    }

    fn receive(&mut self, link: LinkId, message: FromAgent) {
        self.sessions.on_message(link, message, &self.state, Timestamp(self.clock));
        self.effects();
    }

    fn dial(&mut self, node: NodeDescription, relay: bool) -> LinkId {
        self.next_link += 1;
        assert!(self.sessions.open(self.next_link, PROTOCOL, false, Timestamp(self.clock)));
        self.receive(
            self.next_link,
            FromAgent::Hello { protocol: PROTOCOL, cluster: None, node, life: 0, accepted: false, relay, opens: true },
        );
        self.next_link
    }

    /// Completes all pending log requests with `response`, applying their commands on success.
    fn complete_requests(&mut self, response: &LogResult) -> Vec<Effect> {
        let asked = std::mem::take(&mut self.pending);
        for effect in &asked {
            let (Effect::Submit { question, .. } | Effect::Read { question }) = effect else { continue };
            if let (Effect::Submit { command, .. }, LogResult::Done) = (effect, response) {
                self.apply(command.clone());
            }
            self.sessions.on_log_result(*question, response.clone(), &self.state, Timestamp(self.clock));
            self.effects();
        }
        asked
    }

    fn advance(&mut self, ms: u64) {
        self.clock += ms;
        self.sessions.tick(&self.state, Timestamp(self.clock));
        self.effects();
    }

    /// Drains a connection's pending actions.
    fn actions(&mut self, link: LinkId) -> Vec<LinkAction> {
        let mut letters = Vec::new();
        while let Some(letter) = self.sessions.next(link) {
            let end = letter == LinkAction::Close;
            letters.push(letter);
            if end {
                break;
            }
        }
        letters
    }

    fn join(&mut self, n: u32) -> LinkId {
        let link = self.dial(node(n), false);
        self.complete_requests(&LogResult::Done);
        let letters = self.actions(link);
        let [welcome, news, keep] = &letters[..] else { panic!("{letters:?}") };
        assert!(
            matches!((welcome, news), (LinkAction::Send(ToAgent::Welcome { .. }), LinkAction::Update { .. })),
            "{letters:?}"
        );
        assert!(matches!(keep, LinkAction::Send(ToAgent::Keep { .. })), "{letters:?}");
        self.sessions.heard();
        link
    }

    fn heartbeats(&mut self) -> Vec<String> {
        self.sessions.heard().into_keys().map(|it| it.to_string()).collect()
    }
}

fn redirected(leader: Option<&str>) -> [LinkAction; 2] {
    [LinkAction::Send(ToAgent::Elsewhere { leader: leader.map(str::to_owned) }), LinkAction::Close]
}

#[test]
fn only_new_node_needs_log_entry() {
    let mut desk = Harness::new();
    let known = desk.dial(node(1), false);
    assert!(matches!(desk.pending[..], [Effect::Read { .. }]), "{:?}", desk.pending);
    assert_eq!(desk.actions(known), [], "no welcome before leadership is confirmed");
    desk.complete_requests(&LogResult::Done);
    assert!(matches!(desk.actions(known)[0], LinkAction::Send(ToAgent::Welcome { pace: Some(_), .. })));

    let new = desk.dial(node(2), false);
    assert!(matches!(&desk.pending[..], [Effect::Submit { command: Command::Register { .. }, .. }]));
    desk.complete_requests(&LogResult::Done);
    assert!(matches!(desk.actions(new)[0], LinkAction::Send(ToAgent::Welcome { .. })));
    assert_eq!(desk.sessions.len(), 2);
}

#[test]
fn sessions_end_with_leadership() {
    let mut desk = Harness::new();
    let open = desk.join(1);
    let joining = desk.dial(node(2), false);
    desk.receive(open, FromAgent::Alive);
    desk.sessions.become_follower(Some(2));
    desk.effects();
    assert_eq!(desk.actions(open), redirected(Some("b:1")), "not even a heartbeat response is sent");
    desk.complete_requests(&LogResult::Done);
    assert_eq!(desk.actions(joining), redirected(Some("b:1")), "the result arrived too late");
    desk.receive(open, FromAgent::Alive);
    assert_eq!((desk.actions(open), desk.heartbeats()), (vec![LinkAction::Close], vec![]));
    let late = desk.dial(node(3), false);
    assert_eq!(desk.actions(late), redirected(Some("b:1")));
    assert!(desk.sessions.is_empty());
}

#[test]
fn sends_cluster_info_once_per_change() {
    let mut desk = Harness::new();
    let link = desk.join(1);
    let (members, authorities) = (BTreeMap::from([(3, "c:1".to_owned())]), vec!["5f".to_owned()]);
    for _ in 0..2 {
        desk.sessions.set_cluster_info(members.clone(), authorities.clone());
        desk.effects();
    }
    assert_eq!(desk.actions(link), [LinkAction::Send(ToAgent::Keep { members, authorities })]);
}

#[test]
fn follower_relays_agent_on_request() {
    let mut desk = Harness::new();
    desk.sessions.become_follower(Some(2));
    let link = desk.dial(node(1), true);
    let hello = FromAgent::Hello {
        protocol: PROTOCOL,
        cluster: None,
        node: node(1),
        life: 0,
        accepted: false,
        relay: false,
        opens: true,
    };
    assert_eq!(
        desk.actions(link),
        [LinkAction::Relay { to: 2, hello }],
        "the relayed hello must not request another relay"
    );
    desk.receive(link, FromAgent::Alive);
    assert_eq!(desk.actions(link), []);
    desk.sessions.become_follower(None);
    assert_eq!(desk.actions(link), redirected(None), "the relay closes when the leader changes");
    let nowhere = desk.dial(node(1), true);
    assert_eq!(desk.actions(nowhere), redirected(None));
}

#[test]
fn heartbeats_count_while_registration_is_blocked() {
    let mut desk = Harness::new();
    let moved = NodeDescription { address: "10.9.9.9".to_owned(), ..node(1) };
    let link = desk.dial(moved, false);
    assert_eq!(desk.heartbeats(), ["n1"], "the hello counts as a heartbeat");
    desk.complete_requests(&LogResult::RetryLater);
    assert_eq!(desk.actions(link), [], "the agent keeps waiting");
    for _ in 0..20 {
        desk.advance(1_000);
        desk.receive(link, FromAgent::Alive);
        assert_eq!(desk.heartbeats(), ["n1"]);
        assert_eq!(desk.actions(link), [LinkAction::Send(ToAgent::Alive)]);
        desk.complete_requests(&LogResult::RetryLater);
    }
    desk.advance(1_000);
    assert!(
        matches!(&desk.pending[..], [Effect::Submit { command: Command::Register { .. }, .. }]),
        "{:?}",
        desk.pending
    );
    desk.complete_requests(&LogResult::Done);
    assert!(matches!(desk.actions(link)[0], LinkAction::Send(ToAgent::Welcome { .. })), "the disk has space again");

    // Heartbeats from another agent that claims the node's name do not count.
    let other = NodeDescription { agent: 99, ..node(1) };
    desk.dial(other, false);
    desk.heartbeats();
    desk.receive(desk.next_link, FromAgent::Alive);
    assert_eq!(desk.heartbeats(), Vec::<String>::new());
}

#[test]
fn blocked_report_does_not_delay_heartbeats() {
    let mut desk = Harness::new();
    desk.put(small(1, "x"));
    let link = desk.join(1);
    let instance = desk.state.instances().next().unwrap().id;
    let running = |instance| observation(instance, Health::Unknown);
    desk.receive(link, FromAgent::Report { sequence: 1, observations: vec![running(instance)], destroyed: vec![] });
    desk.receive(link, FromAgent::Heartbeat { generation: desk.state.index(), time: None, outcomes: None });
    assert_eq!(desk.actions(link), [LinkAction::Send(ToAgent::Alive)], "its report is not in the log yet");
    assert_eq!(desk.heartbeats(), ["n1"]);
    desk.complete_requests(&LogResult::RetryLater);
    desk.advance(400);
    assert_eq!(desk.pending, []);
    desk.advance(100);
    desk.complete_requests(&LogResult::Done);
    assert_eq!(desk.actions(link), [LinkAction::Send(ToAgent::Reported { sequence: 1 })]);
    assert!(desk.state.instance(instance).unwrap().is_running());
}

fn observation(instance: InstanceId, health: Health) -> Observation {
    let readiness = Readiness { ready: true, response: None, closed_port: None };
    let seen = ObservedState::Running { ip: Some("172.17.0.2".to_owned()), health, checks: vec![], readiness };
    Observation { instance, checks_version: Timestamp(0), trial: None, seen, evidence: None, volume_missing: false }
}

#[test]
fn submits_only_changed_observations() {
    let mut desk = Harness::new();
    desk.put(small(50, "x"));
    let all = |desk: &Harness, odd: Option<usize>| -> Vec<Observation> {
        let health = |n| if odd == Some(n) { Health::Unhealthy } else { Health::Healthy };
        desk.state.instances().enumerate().map(|(n, it)| observation(it.id, health(n))).collect()
    };
    let observed = |asked: &[Effect]| -> usize {
        let reports = asked.iter().filter_map(|it| match it {
            Effect::Submit { command: Command::Report { observations, .. }, .. } => Some(observations.len()),
            _ => None,
        });
        reports.sum()
    };
    let first = desk.join(1);
    desk.receive(first, FromAgent::Report { sequence: 1, observations: all(&desk, None), destroyed: vec![] });
    let asked = desk.complete_requests(&LogResult::Done);
    assert_eq!(observed(&asked), 50);

    let again = desk.join(1);
    desk.receive(again, FromAgent::Report { sequence: 1, observations: all(&desk, None), destroyed: vec![] });
    assert_eq!(desk.pending, [], "a new connection reports everything, but nothing has changed");
    assert_eq!(desk.actions(again), [LinkAction::Send(ToAgent::Reported { sequence: 1 })]);
    desk.receive(again, FromAgent::Report { sequence: 2, observations: all(&desk, Some(7)), destroyed: vec![] });
    assert_eq!(observed(&desk.pending), 1);

    // The report in flight is not in the state yet. Filtering this one against the state would wrongly drop it.
    let third = desk.dial(node(1), false);
    let known = desk.pending.pop().unwrap();
    let Effect::Read { question } = known else { panic!("{known:?}") };
    desk.sessions.on_log_result(question, LogResult::Done, &desk.state, Timestamp(desk.clock));
    desk.actions(third);
    desk.receive(third, FromAgent::Report { sequence: 1, observations: all(&desk, None), destroyed: vec![] });
    assert_eq!(observed(&desk.pending), 1 + 50);
    desk.complete_requests(&LogResult::Done);
    let healthy = desk.state.instances().filter(|it| it.health == Health::Healthy).count();
    assert_eq!(healthy, 50, "the later report wins");
}

#[test]
fn drops_unneeded_diagnostics() {
    let mut desk = Harness::new();
    desk.put(small(2, "x"));
    let [killed, dead] = desk.state.instances().map(|it| it.id).collect::<Vec<_>>()[..] else { panic!("two") };
    desk.apply(Command::Kill { instances: vec![killed], scale: false, force: false, wipe: false });
    let end =
        |kind| ObservedState::Ended(Termination { kind, exit_code: Some(1), message: "exited with code 1".to_owned() });
    let observation = |instance, kind| Observation {
        instance,
        checks_version: Timestamp(0),
        trial: None,
        seen: end(kind),
        evidence: Some(Arc::new(Diagnostics { exit_code: Some(1), ..Diagnostics::default() })),
        volume_missing: false,
    };
    let link = desk.join(1);
    let observations = vec![observation(killed, TerminationKind::Killed), observation(dead, TerminationKind::Failed)];
    desk.receive(link, FromAgent::Report { sequence: 1, observations, destroyed: vec![] });
    let Some(Effect::Submit { command: Command::Report { observations, .. }, .. }) = desk.pending.last() else {
        panic!("{:?}", desk.pending)
    };
    let reported: Vec<_> = observations.iter().map(|it| (it.instance, it.evidence.is_some())).collect();
    assert_eq!(reported, [(killed, false), (dead, true)]);
}

#[test]
fn new_session_replaces_old_once_admitted() {
    let mut desk = Harness::new();
    let first = desk.join(1);
    let second = desk.dial(node(1), false);
    assert_eq!(desk.actions(first), []);
    desk.complete_requests(&LogResult::Done);
    assert_eq!(desk.actions(first), [LinkAction::Close]);
    desk.sessions.closed(first, Timestamp(desk.clock));
    assert_eq!(desk.sessions.len(), 1);
    desk.apply(Command::Degrade {
        node: NodeId::new("n1"),
        reason: Some("x".to_owned()),
        consul_error: None,
        clock: None,
    });
    desk.apply(Command::MarkLost { node: NodeId::new("n1") });
    assert!(desk.actions(second).contains(&LinkAction::Close), "a lost node must register again");
    assert!(desk.sessions.is_empty());
}

#[test]
fn degrades_node_that_does_not_ack_assignments() {
    let mut desk = Harness::new();
    let link = desk.join(1);
    let generation = desk.state.index();
    let status = |desk: &Harness| desk.state.node(&NodeId::new("n1")).unwrap().status.clone();
    desk.receive(link, FromAgent::Heartbeat { generation: generation - 1, time: None, outcomes: None });
    desk.sessions.sending(link, generation, false, Timestamp(desk.clock));
    for _ in 0..9 {
        desk.advance(1_000);
        desk.receive(link, FromAgent::Heartbeat { generation: generation - 1, time: None, outcomes: None });
    }
    assert_eq!(desk.pending, []);
    desk.advance(1_000);
    desk.complete_requests(&LogResult::Done);
    assert!(desk.actions(link).contains(&LinkAction::Close));
    let NodeStatus::Degraded { reason } = status(&desk) else { panic!("{:?}", status(&desk)) };
    assert!(reason.contains("has not acknowledged its assignments for 10 s"), "{reason}");

    // The agent's own healthy report does not clear the condition.
    let link = desk.join(1);
    desk.receive(link, FromAgent::Degraded { reason: None, consul_error: None });
    desk.complete_requests(&LogResult::Done);
    assert!(matches!(status(&desk), NodeStatus::Degraded { .. }));
    desk.sessions.sending(link, generation, false, Timestamp(desk.clock));
    desk.receive(link, FromAgent::Heartbeat { generation, time: None, outcomes: None });
    desk.complete_requests(&LogResult::Done);
    assert_eq!(status(&desk), NodeStatus::Ready);
}

#[test]
fn records_clock_skew_and_recovery_once() {
    let mut desk = Harness::new();
    desk.apply(Command::RaiseFormatVersion { format_version: cluster::state::format_version::CLOCKS.since() });
    let link = desk.join(1);
    let mut see = |ahead_ms| {
        for _ in 0..5 {
            desk.sessions.compare_clocks(link, ahead_ms, &desk.state);
            desk.effects();
        }
        let n_written = desk.pending.len();
        desk.complete_requests(&LogResult::Done);
        (n_written, desk.state.node(&NodeId::new("n1")).unwrap().conditions())
    };
    assert_eq!(see(20), (0, Vec::new()));
    let wrong = vec![(NodeCondition::ClockSkew, "its clock is 60 s behind the leader's".to_owned())];
    assert_eq!(see(-60_000), (1, wrong.clone()));
    assert_eq!(see(-60_400), (0, wrong));
    assert_eq!(see(-3), (1, Vec::new()));
}

#[test]
fn records_orphan_footprints_once_format_allows() {
    let mut desk = Harness::new();
    let link = desk.join(1);
    let footprint = Some(cluster::Footprint::default());
    let (instance, app, node) = (InstanceId::derive(CLUSTER, 900, 0), "/a".to_owned(), "n1".to_owned());
    let unknown =
        UnassignedContainer { instance, app, node, agent: Some(1), running: true, footprint: footprint.clone() };
    for (format_version, expect) in [
        (cluster::state::format_version::FOOTPRINTS.since() - 1, None),
        (cluster::state::format_version::FOOTPRINTS.since(), footprint),
    ] {
        desk.apply(Command::RaiseFormatVersion { format_version });
        desk.receive(link, FromAgent::Unassigned { unassigned: vec![unknown.clone()], inventory: None });
        desk.complete_requests(&LogResult::Done);
        assert_eq!(desk.state.node(&NodeId::new("n1")).unwrap().orphans[&instance].footprint, expect);
    }
}

#[test]
fn records_node_condition_after_disk_recovers() {
    let mut desk = Harness::new();
    let link = desk.join(1);
    let words = |it: &str| FromAgent::Degraded { reason: Some(it.to_owned()), consul_error: None };
    desk.receive(link, words("Docker does not answer"));
    desk.complete_requests(&LogResult::RetryLater);
    // A newer condition arrives before the retry and gets a later retry time.
    desk.clock += 700;
    desk.receive(link, words("Docker's disk is full"));
    desk.complete_requests(&LogResult::RetryLater);
    for _ in 0..30 {
        desk.advance(100);
        desk.receive(link, FromAgent::Alive);
    }
    desk.complete_requests(&LogResult::Done);
    let status = &desk.state.node(&NodeId::new("n1")).unwrap().status;
    assert_eq!(*status, NodeStatus::Degraded { reason: "Docker's disk is full".to_owned() });
}

#[test]
fn closed_connection_means_a_restart_only_for_an_agent_that_cannot_announce_one() {
    for (version, is_expected) in [("0.1.0", true), ("0.5.0", false)] {
        let mut harness = Harness::new();
        let agent = NodeDescription { versions: [("agent".to_owned(), version.to_owned())].into(), ..node(1) };
        let link = harness.dial(agent.clone(), false);
        harness.complete_requests(&LogResult::Done);
        harness.sessions.closed(link, Timestamp(harness.clock));
        harness.advance(100);
        harness.complete_requests(&LogResult::Done);
        assert_eq!(harness.state.node(&agent.id).unwrap().is_restarting(), is_expected, "{version}");

        let link = harness.dial(agent.clone(), false);
        harness.complete_requests(&LogResult::Done);
        harness.receive(link, FromAgent::Degraded { reason: None, consul_error: None });
        harness.complete_requests(&LogResult::Done);
        assert_eq!(harness.state.node(&agent.id).unwrap().status, NodeStatus::Ready);
    }
}

#[test]
fn agent_that_keeps_up_is_not_stalled() {
    let mut desk = Harness::new();
    let link = desk.join(1);
    for generation in 100..150 {
        desk.sessions.sending(link, generation, false, Timestamp(desk.clock));
        desk.advance(500);
        // Always one generation behind.
        desk.receive(link, FromAgent::Heartbeat { generation: generation - 1, time: None, outcomes: None });
    }
    assert_eq!(desk.pending, []);
    assert!(!desk.actions(link).contains(&LinkAction::Close));
}

#[test]
fn rejects_or_truncates_invalid_agent_input() {
    let mut desk = Harness::new();
    let attributes = BTreeMap::from([("rack".to_owned(), "x".repeat(7 << 20))]);
    for node in [
        NodeDescription { attributes, ..node(2) },
        NodeDescription { address: "10.0.0.1\r\n\x1b[2J".to_owned(), ..node(2) },
        NodeDescription { id: NodeId::new("a\nb"), ..node(2) },
    ] {
        let link = desk.dial(node, false);
        let letters = desk.actions(link);
        let [LinkAction::Send(ToAgent::Refused { reason }), LinkAction::Close] = &letters[..] else {
            panic!("{letters:?}")
        };
        assert!(reason.len() < 400 && !reason.contains(char::is_control), "{reason:?}");
    }
    assert_eq!(desk.pending, []);
    let link = desk.join(1);
    let long = format!("\x1b[31m{}", "x".repeat(1 << 20));
    desk.receive(link, FromAgent::Degraded { reason: Some(long), consul_error: None });
    desk.complete_requests(&LogResult::Done);
    let NodeStatus::Degraded { reason } = desk.state.node(&NodeId::new("n1")).unwrap().status.clone() else {
        panic!("the node should be degraded")
    };
    assert!(reason.len() < 4_096 && !reason.contains('\x1b'));
    let many = vec![observation(InstanceId::derive(CLUSTER, 1, 1), Health::Healthy); 100_000];
    desk.receive(link, FromAgent::Report { sequence: 1, observations: many, destroyed: vec![] });
    assert_eq!(desk.actions(link).last(), Some(&LinkAction::Close));
}

#[test]
fn evicts_connections_that_send_no_hello() {
    let mut desk = Harness::new();
    let open = desk.join(1);
    for link in 1_000..1_000 + 2 * MAX_AWAITING_HELLO as u64 {
        assert!(desk.sessions.open(link, PROTOCOL, false, Timestamp(desk.clock)));
    }
    assert_eq!(desk.actions(1_000), [LinkAction::Close], "the oldest is closed");
    assert_eq!(desk.actions(1_000 + 2 * MAX_AWAITING_HELLO as u64 - 1), []);
    desk.advance(HELLO_TIMEOUT_MS);
    assert_eq!(desk.actions(1_000 + 2 * MAX_AWAITING_HELLO as u64 - 1), [LinkAction::Close], "the rest time out");
    assert_eq!(desk.actions(open), []);
}

/// Returns all messages that are ready to send.
fn frames(sent: &mut SentAssignments, state: &State) -> Vec<ToAgent> {
    let state = Arc::new(state.clone());
    std::iter::from_fn(|| sent.next(&state, &NodeId::new("n1"))).collect()
}

fn all() -> PendingChanges {
    PendingChanges { all: true, ..PendingChanges::default() }
}

fn assignments(frames: &[ToAgent]) -> Vec<Assignment> {
    let of = |it: &ToAgent| if let ToAgent::Assign { assignments, .. } = it { assignments.clone() } else { vec![] };
    frames.iter().flat_map(of).collect()
}

#[test]
fn splits_large_assignment_set_into_frames() {
    let env: Map<String, Value> = (0..4).map(|n| (format!("V{n}"), json!("x".repeat(60_000)))).collect();
    let mut desk = Harness::new();
    desk.put(app(&json!({
        "id": "/big", "instances": 80, "cpus": 0.01, "mem": 8, "cmd": "x", "env": env,
        "container": { "docker": { "image": "i" } }
    })));
    let mut sent = SentAssignments::default();
    sent.add_changes(all());
    let mut parts = AssignmentAssembler::default();
    let mut wholes = Vec::new();
    let frames = frames(&mut sent, &desk.state);
    let bytes: Vec<usize> = frames.iter().map(|it| encode(it).unwrap().len()).collect();
    assert!(bytes.iter().sum::<usize>() > MAX_FRAME_BYTES, "the total exceeds one frame: {bytes:?}");
    assert!(bytes.iter().all(|it| *it < 2 * PART_BYTES + 4_096), "{bytes:?}");
    for frame in frames {
        let ToAgent::Assign { generation, assignments, forget, destroy, more, .. } = frame else { panic!("{frame:?}") };
        assert_eq!(generation, desk.state.index());
        wholes.extend(parts.push(generation, assignments, forget, destroy, more));
    }
    let [Input::Assigned { assignments, complete: true, .. }] = &wholes[..] else {
        panic!("expected one complete set")
    };
    assert_eq!(assignments.len(), 80);
}

#[test]
fn initial_set_comes_from_one_state() {
    let mut desk = Harness::new();
    desk.put(small(5, "x"));
    let mut sent = SentAssignments::in_parts_of(1);
    sent.add_changes(all());
    let before = Arc::new(desk.state.clone());
    let first = sent.next(&before, &NodeId::new("n1")).unwrap();
    desk.put(small(7, "x"));
    let rest = frames(&mut sent, &desk.state);
    let generations: BTreeSet<u64> = std::iter::once(&first)
        .chain(&rest)
        .map(|it| if let ToAgent::Assign { generation, .. } = it { *generation } else { 0 })
        .collect();
    assert_eq!(generations, BTreeSet::from([before.index()]));
    assert_eq!(assignments(&rest).len(), 4, "each part holds at least one assignment");
    sent.add_changes(all());
    assert_eq!(assignments(&frames(&mut sent, &desk.state)).len(), 2, "later changes follow");
}

#[test]
fn scaling_does_not_resend_running_instances() {
    let mut desk = Harness::new();
    desk.put(small(5, "x"));
    let link = desk.join(1);
    let mut sent = SentAssignments::default();
    sent.add_changes(all());
    assert_eq!(assignments(&frames(&mut sent, &desk.state)).len(), 5);
    let mut news = |desk: &mut Harness| {
        for letter in desk.actions(link) {
            let LinkAction::Update { news, .. } = letter else { continue };
            sent.add_changes(news);
        }
        assignments(&frames(&mut sent, &desk.state))
    };
    desk.put(small(6, "x"));
    assert_eq!(news(&mut desk).len(), 1, "only the new instance is sent");
    desk.put(small(6, "y"));
    let changed = news(&mut desk);
    assert_eq!(changed.len(), 6, "a label change resends all instances");
    assert!(changed.iter().all(|it| it.spec.as_ref().is_some_and(|it| it.policy.labels["l"] == "y")));
    desk.receive(link, FromAgent::Alive);
    assert_eq!(desk.actions(link), [LinkAction::Send(ToAgent::Alive)], "a heartbeat triggers no assignment check");
}
