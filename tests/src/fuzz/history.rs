//! Checks that two servers that apply the same entries reach the same state. One of them decodes each entry from its
//! log encoding and restarts from a snapshot midway.

use crate::check::{Checks, SimEvent};
use crate::sim::machine::AppliedEntry;
use api::testing::FakeControlPlane;
use cluster::plan;
use cluster::state::format_version::FORMAT_VERSION;
use cluster::testing::histories::{self, SeededRng};
use cluster::{
    AppId, Applied, Ciphertext, ClusterId, ClusterTime, Command, CordonOptions, DeployCommand, DeploymentOptions,
    Entry, EnvironmentOptions, Expect, GroupUpdate, Hash128, IdempotencyKey, LockOptions, Member, NodeId, PathId,
    Principal, Quota, Rejected, RunPolicy, Scaling, Settings, State, Timestamp, UnassignedContainer, WorkQueue,
};
use scheduler::machine::{Stamp, StateMachine};
use serde::Serialize;
use std::collections::BTreeMap;

/// Maximum changes per input.
const CHANGES_MAX: usize = 80;

/// The log encoding of a command.
#[derive(Serialize)]
struct LogRecord<'a> {
    principal: &'a Principal,
    command: &'a Command,
}

pub(super) fn encode_command(principal: &Principal, command: &Command) -> Vec<u8> {
    rmp_serde::to_vec_named(&LogRecord { principal, command }).expect("a command can be encoded")
}

/// Applies an entry through its log encoding.
pub(super) fn apply(state: &mut State, entry: &Entry) -> Result<Applied, Rejected> {
    let bytes = encode_command(&entry.principal, &entry.command);
    if entry.command.is_user_command() && matches!(entry.principal, Principal::User { .. }) {
        <State as StateMachine>::check(&bytes).expect("user commands can be forwarded");
    }
    let stamp = Stamp { time: entry.time, moment: entry.moment };
    let outcome = <State as StateMachine>::apply(state, entry.index, stamp, &bytes).expect("the log entry decodes");
    let events = outcome.event.map_or_else(Vec::new, |it| it.events.clone());
    outcome.reply.map(|it| Applied { events, ..it })
}

/// Round-trips a state through a snapshot.
pub(super) fn restarted(state: &State) -> State {
    <State as StateMachine>::restore(&<State as StateMachine>::save(&state.view())).expect("the snapshot decodes")
}

/// Replays the control plane's log on a second server and checks the invariants.
pub(super) fn check(fake: &FakeControlPlane) {
    compare(&fake.log(), &fake.state());
}

fn compare(log: &[Entry], state: &State) {
    let (mut other, mut checks) = (State::new(), Checks::for_entries());
    for (n, entry) in log.iter().enumerate() {
        let before = other.clone();
        let result = apply(&mut other, entry);
        if n == log.len() / 2 {
            other = restarted(&other);
        }
        let taken = AppliedEntry { entry: entry.clone(), result, before, after: other.clone() };
        let lived_ms = other.moment().0;
        checks.observe(&SimEvent::Applied { member: 1, first: true, taken: &taken, lived_ms, wall: None });
        if let Some(violation) = checks.violation() {
            panic!("{violation}, caused by {:?}", entry.command);
        }
    }
    assert!(other == *state, "two servers with the same log have different states");
}

/// Each change takes three bytes, which select a time step and one of the commands that are possible in the current
/// state.
pub(super) fn changes(bytes: &[u8]) {
    let (mut state, mut agenda, mut log, mut now) = (State::new(), WorkQueue::default(), Vec::new(), 1_000);
    let mut apply = |state: &mut State, agenda: &mut WorkQueue, now, principal, command| {
        let (time, moment) = (Timestamp(now), ClusterTime(now));
        let entry = Entry { index: state.index() + 1, time, moment, principal, command };
        log.push(entry.clone());
        if let Ok(applied) = state.apply(entry) {
            agenda.on_events(state, &applied.events);
        }
    };
    let settings = Settings { min_live_ms: 2_000, launch_timeout_ms: 15_000, ..Settings::default() };
    apply(&mut state, &mut agenda, now, Principal::Leader, Command::Bootstrap { cluster: ClusterId(1) });
    apply(&mut state, &mut agenda, now, Principal::Leader, Command::Configure { settings });
    for change in bytes.as_chunks::<3>().0.iter().take(CHANGES_MAX) {
        now += [0, 100, 3_000, 100_000][usize::from(change[0] & 3)];
        let mut dice = SeededRng(u64::from(u16::from_le_bytes([change[1], change[2]])));
        let (principal, command) = if change[0] & 4 == 0 {
            (Principal::Leader, histories::next(&state, &mut dice))
        } else {
            rare_command(&state, &mut dice)
        };
        apply(&mut state, &mut agenda, now, principal, command);
        let steps = plan(&state, &mut agenda, ClusterTime(now)).steps;
        if !steps.is_empty() {
            apply(&mut state, &mut agenda, now, Principal::Leader, Command::Execute { steps });
        }
    }
    compare(&log, &state);
}

/// Generates the commands that the `cluster` crate's generator does not cover.
fn rare_command(state: &State, dice: &mut SeededRng) -> (Principal, Command) {
    let user = Principal::named("10.0.0.1", ["ada", "bob"][dice.roll(2)]);
    let id = |text: &str| AppId::parse(text).expect("an id");
    let path = |text: &str| PathId::parse(text).expect("a path");
    let app = id(["/a", "/b", "/g/c"][dice.roll(3)]);
    let place = path(["/a", "/g", "/g/c", "/"][dice.roll(4)]);
    let node = NodeId::new(["n0", "n1", "n2"][dice.roll(3)]);
    let force = dice.roll(2) == 0;
    let options =
        LockOptions { reason: "x".to_owned(), link: String::new(), for_ms: (dice.roll(2) == 0).then_some(50_000) };
    let deployments: Vec<_> = state.deployments().map(|it| it.id).collect();
    let deployment = dice.pick(&deployments).copied();
    let instances: Vec<_> = state.instances().map(|it| it.id).collect();
    let instance = dice.pick(&instances).copied();
    let fresh = |id: &AppId, n: usize| cluster::AppSpec { instances: n as u32, ..histories::fresh(id) };
    let n = dice.roll(4);
    let command = match dice.roll(26) {
        0 => Command::Lock { path: place, options },
        1 => Command::Pin { app, options },
        2 => match state.locks().next() {
            Some(lock) => Command::Unlock { lock: lock.id, broken: force.then(|| "x".to_owned()) },
            None => Command::Lock { path: place, options },
        },
        3 | 4 => {
            let versions: Vec<_> = state.app(&app).into_iter().flat_map(|it| it.versions.keys().copied()).collect();
            let version = dice.pick(&versions).copied().unwrap_or_default();
            Command::RestoreApp { app, version, pin: (n == 0).then_some(options), force }
        }
        5 => deployment.map_or(Command::Compare {}, |deployment| Command::Pause { deployment }),
        6 => deployment.map_or(Command::Compare {}, |deployment| Command::Continue { deployment }),
        7 | 8 => {
            let apps = vec![fresh(&id("/g/c"), n), fresh(&id("/g/d"), 1)];
            let dependencies = force.then(|| vec![path("/a")]);
            let update = GroupUpdate { id: path("/g"), apps: (n > 0).then_some(apps), groups: None, dependencies };
            Command::PutGroup { update, absent: n == 3, force }
        }
        9 => {
            let versions: Vec<_> = state.tree_versions().collect();
            Command::RestoreGroup { group: place, version: dice.pick(&versions).copied().unwrap_or_default(), force }
        }
        10 => Command::RemoveGroup { group: place, force },
        11 | 12 => {
            let once =
                (n > 0).then_some(IdempotencyKey { key: Hash128(1, n as u64), body: Hash128(2, dice.roll(2) as u64) });
            let options = DeploymentOptions {
                deadline_ms: Some(20_000),
                rolls_back: Some(force),
                ..DeploymentOptions::default()
            };
            let apps = vec![(fresh(&app, n), Expect::Any)];
            Command::Deploy { request: Box::new(DeployCommand { apps, force, once, options, passwords: Vec::new() }) }
        }
        13 => Command::SetSecret { path: path("/g/s"), sealed: Ciphertext::new(vec![n as u8]), restart: force, force },
        14 => Command::RemoveSecret { path: path("/g/s") },
        15 => {
            let quota = Quota { instances: Some(n as u64 * 3), ..Quota::default() };
            Command::SetRunPolicy {
                path: place,
                policy: force.then(|| Box::new(RunPolicy { quota, ..RunPolicy::default() })),
            }
        }
        16 => {
            instance.map_or(Command::Compare {}, |instance| Command::RecordExec { instance, command: "ls".to_owned() })
        }
        17 => Command::ScaleApps { apps: vec![Scaling { app, instances: n as u32, expect: Expect::Any }], force },
        18 => Command::Cordon { node, options: force.then(CordonOptions::default) },
        19 => return (Principal::Agent(node.clone()), degraded(node, n)),
        20 => return (Principal::Agent(node.clone()), orphan_report(state, node, instance, n)),
        21 if force => {
            let lost = state.nodes().take(n).map(|it| it.id().clone()).collect();
            return (Principal::Leader, Command::SetBreakerNodes { lost });
        }
        21 => Command::RemoveOrphans { instances: instance.into_iter().collect() },
        22 => return (Principal::Leader, membership_change(state, n)),
        23 => {
            let base = force.then(|| path("/g"));
            let options = EnvironmentOptions {
                base,
                for_ms: (n > 1).then_some(50_000),
                sleep_after_ms: n.is_multiple_of(3).then_some(10_000),
                ..EnvironmentOptions::default()
            };
            let apps = vec![(fresh(&id("/e/c"), n), Expect::Any)];
            let request = Box::new(DeployCommand {
                apps,
                force,
                once: None,
                options: DeploymentOptions::default(),
                passwords: Vec::new(),
            });
            Command::PutEnvironment { path: path("/e"), options, request }
        }
        24 => Command::EndEnvironment { path: path("/e") },
        _ => return (Principal::Member(1), Command::Announce { member: 1, format_version: 1 + n as u32 }),
    };
    (user, command)
}

fn degraded(node: NodeId, n: usize) -> Command {
    let why = |it: bool| it.then(|| "a reason".to_owned());
    Command::Degrade { node, reason: why(n & 1 == 0), consul_error: why(n & 2 == 0), clock: None }
}

/// Generates a report of orphaned containers.
fn orphan_report(state: &State, node: NodeId, instance: Option<cluster::InstanceId>, n: usize) -> Command {
    let (app, created_by) = ("/a".to_owned(), node.to_string());
    let unknown = cluster::InstanceId::derive(state.cluster(), 1_000_000, n as u32);
    let instance = instance.filter(|_| n == 0).unwrap_or(unknown);
    let resources = cluster::Resources { cpu_milli: 100 * n as u64, ..Default::default() };
    let footprint = Some(cluster::Footprint { resources, ports: vec![(31_000, cluster::Protocol::Tcp)] });
    let unassigned =
        vec![UnassignedContainer { instance, app, node: created_by, agent: Some(0), running: n > 1, footprint }];
    Command::ReportUnassigned { node, unassigned }
}

/// Generates a membership or format version change.
fn membership_change(state: &State, n: usize) -> Command {
    let member = |id: u64| Member { link: format!("m{id}:4800"), http: format!("m{id}:8080"), disk: id };
    match n {
        0 => Command::AddMembers { members: BTreeMap::from([(1, member(1)), (2, member(2))]) },
        1 => Command::InviteMember { member: state.next_member().unwrap_or(1) },
        2 => Command::RemoveMember { member: 2 },
        _ => Command::RaiseFormatVersion { format_version: (state.format_version() + 1).min(FORMAT_VERSION) },
    }
}
