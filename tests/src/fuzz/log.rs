//! Fuzz targets for a server's on-disk data.

use super::history::restarted;
use cluster::plan;
use cluster::testing::histories;
use cluster::{
    AppId, ClusterId, ClusterTime, Command, Entry, Expect, NodeDescription, PortRange, Principal, Resources, State,
    Timestamp, WorkQueue, testing,
};
use scheduler::log::{Disk, Log, Memory, Options, Recovered};
use scheduler::machine::{Stamp, StateMachine};
use std::sync::{Arc, LazyLock};

/// The file name of a log's first segment.
const SEGMENT: &str = "segment-0000000000000001";

/// If the first byte is odd, the rest is the whole segment file. Otherwise the rest is a list of payloads with two-byte
/// length prefixes, which are wrapped in frames with valid checksums.
pub(super) fn segment(bytes: &[u8]) {
    let Some((choice, rest)) = bytes.split_first() else { return };
    let file = if choice % 2 == 1 { rest.to_vec() } else { frames(rest) };
    let disk = Memory::new();
    disk.write_at(SEGMENT, 0, &file).expect("a disk");
    disk.sync(SEGMENT).expect("a disk");
    disk.sync_dir().expect("a disk");
    let open = || Log::open(Arc::new(disk.clone()), Options { segment_bytes: 4096 });
    let seen = |it: &Recovered| (it.hard_state.clone(), it.snapshot.clone(), it.entries.clone());
    if let Ok((_, first)) = open() {
        let mut pairs = first.entries.iter().zip(first.entries.iter().skip(1));
        assert!(pairs.all(|(before, it)| before.index + 1 == it.index), "entries are missing");
        disk.crash(|_| 0);
        let (_, again) = open().expect("the log reopens");
        assert!(seen(&first) == seen(&again), "the log's content changed on reopening");
    }
}

/// Encodes frames like `crates/scheduler/src/log/segment.rs` and `frame.rs`.
fn frames(mut bytes: &[u8]) -> Vec<u8> {
    let mut file = Vec::new();
    file.extend(*b"ekidenWL");
    for number in [1_u64, 1, 1] {
        file.extend(number.to_le_bytes());
    }
    file.extend(crc32fast::hash(&file).to_le_bytes());
    file.resize(64, 0);
    let mut number = 0_u64;
    while let Some((length, rest)) = bytes.split_first_chunk::<2>() {
        let length = usize::from(u16::from_le_bytes(*length)).min(rest.len());
        number += 1;
        let mut frame = Vec::new();
        frame.extend((length as u32).to_le_bytes());
        frame.extend([0; 4]);
        frame.extend(number.to_le_bytes());
        frame.extend(&rest[..length]);
        let mut sum = crc32fast::Hasher::new();
        sum.update(&1_u64.to_le_bytes());
        sum.update(&frame);
        file.extend(*b"EKfr");
        file.extend(sum.finalize().to_le_bytes());
        file.extend(frame);
        file.resize(file.len().next_multiple_of(8), 0);
        bytes = &rest[length..];
    }
    file.resize(file.len() + 64, 0);
    file
}

/// A cluster with two nodes (agents 1 and 2) and a four-instance app.
pub(super) static CLUSTER: LazyLock<State> = LazyLock::new(|| {
    let (mut state, mut agenda) = (State::new(), WorkQueue::default());
    let node = |n: u64| NodeDescription {
        capacity: Resources { cpu_milli: 8_000, memory_bytes: 8 << 30, disk_bytes: 1 << 40 },
        ports: PortRange::default(),
        ..testing::node(n)
    };
    let app = cluster::AppSpec { instances: 4, ..histories::fresh(&AppId::parse("/a").expect("an id")) };
    for command in [
        Command::Bootstrap { cluster: ClusterId(1) },
        Command::Register { node: node(1) },
        Command::Register { node: node(2) },
        Command::PutApps { apps: vec![(app, Expect::Any)], force: false },
    ] {
        step(&mut state, &mut agenda, command);
    }
    settle(&mut state, &mut agenda);
    assert_eq!(state.n_instances(), 4);
    state
});

fn step(state: &mut State, agenda: &mut WorkQueue, command: Command) {
    let index = state.index() + 1;
    let (time, moment, principal) = (Timestamp(index), ClusterTime(index), Principal::Leader);
    if let Ok(applied) = state.apply(Entry { index, time, moment, principal, command }) {
        agenda.on_events(state, &applied.events);
    }
}

/// Runs the scheduler until it has nothing to do, for at most 20 rounds.
fn settle(state: &mut State, agenda: &mut WorkQueue) {
    for _ in 0..20 {
        let steps = plan(state, agenda, state.moment()).steps;
        if steps.is_empty() {
            return;
        }
        step(state, agenda, Command::Execute { steps });
    }
}

/// The input is one encoded command.
pub(super) fn entry(bytes: &[u8]) {
    let mut state = CLUSTER.clone();
    if <State as StateMachine>::check(bytes).is_err() {
        return;
    }
    let stamp = Stamp { time: Timestamp(5_000), moment: ClusterTime(5_000) };
    let index = state.index() + 1;
    let outcome = <State as StateMachine>::apply(&mut state, index, stamp, bytes).expect("a validated command decodes");
    if let Some(event) = outcome.event {
        let mut agenda = WorkQueue::everything(&state);
        agenda.on_events(&state, &event.events);
        settle(&mut state, &mut agenda);
    }
    assert!(restarted(&state) == state, "the state changed in a snapshot round trip");
}

/// The input is a snapshot.
pub(super) fn snapshot(bytes: &[u8]) {
    let Ok(state) = <State as StateMachine>::restore(bytes) else { return };
    assert!(restarted(&state) == state, "the state changed in a snapshot round trip");
}
