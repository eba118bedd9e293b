//! In-process tests of complete replicas with real threads, sockets and files.

use std::collections::BTreeMap;
use std::path::Path;

use prometheus::Registry;

use super::*;
use crate::log::{Dir, Memory};
use crate::machine::{Outcome, Stamp};
use crate::peers::{self, Listener};

/// A state machine that adds numbers.
#[derive(Clone, Debug, Default)]
struct Sum(u64);

impl StateMachine for Sum {
    type Reply = u64;
    type Event = u64;
    type View = u64;

    fn apply(&mut self, _: u64, _: Stamp, command: &[u8]) -> Result<Outcome<Self>, Unreadable> {
        let number = u64::from_le_bytes(command[..8].try_into().unwrap());
        self.0 += number;
        Ok(Outcome { reply: self.0, event: Some(number) })
    }

    fn check(command: &[u8]) -> Result<(), Unreadable> {
        if command.len() < 8 { Err(Unreadable { reason: "too short".to_owned() }) } else { Ok(()) }
    }

    fn view(&self) -> u64 {
        self.0
    }

    fn save(view: &u64) -> Vec<u8> {
        view.to_le_bytes().to_vec()
    }

    fn restore(data: &[u8]) -> Result<Self, Unreadable> {
        Ok(Self(u64::from_le_bytes(data.try_into().unwrap())))
    }
}

fn add(number: u64) -> Payload {
    let payload = Payload::new(|it: &mut Vec<u8>| -> Result<(), ()> {
        it.extend_from_slice(&number.to_le_bytes());
        it.resize(9 + 256, 0);
        Ok(())
    });
    payload.unwrap()
}

fn metrics() -> Metrics {
    Metrics::new(&Registry::new())
}

fn start_single(dir: &Path, config: Config) -> Handle<Sum> {
    start_single_on(Arc::new(open_when_unlocked(dir)), config)
}

/// Opens the directory, retrying while it is locked. A process spawned by another test briefly inherits all open files.
fn open_when_unlocked(dir: &Path) -> Dir {
    let deadline = Instant::now() + Duration::from_secs(10);
    loop {
        match Dir::open(dir) {
            Err(log::Error::Locked { .. }) if Instant::now() < deadline => thread::sleep(Duration::from_millis(5)),
            opened => return opened.unwrap(),
        }
    }
}

fn start_single_on(disk: Arc<dyn Disk>, config: Config) -> Handle<Sum> {
    start_single_with_metrics(disk, config, metrics())
}

fn start_single_with_metrics(disk: Arc<dyn Disk>, config: Config, metrics: Metrics) -> Handle<Sum> {
    let starting = ReplicaBuilder::new();
    let peers = Peers::dial(&peers::tests::config(1, &[]), &starting.inbox());
    let fatal = |error| panic!("{error}");
    starting.run(config, disk, Sum::default, peers, metrics, fatal).unwrap()
}

/// Stops the replica and waits until it releases the directory.
fn stop_and_wait(handle: Handle<Sum>, dir: &Path) {
    handle.stop();
    drop(handle);
    while matches!(Dir::open(dir), Err(log::Error::Locked { .. })) {
        thread::sleep(Duration::from_millis(5));
    }
}

struct Trio {
    handles: BTreeMap<u64, Handle<Sum>>,
    _dirs: Vec<tempfile::TempDir>,
}

impl Trio {
    async fn start() -> Self {
        let dirs: Vec<_> = (1..=3).map(|_| tempfile::tempdir().unwrap()).collect();
        let disks = dirs.iter().map(|it| -> Arc<dyn Disk> { Arc::new(Dir::open(it.path()).unwrap()) }).collect();
        Self { _dirs: dirs, ..Self::start_on(disks, |_| {}).await }
    }

    /// Starts on in-memory disks, which can be made full.
    async fn in_memory(configure: impl Fn(&mut Config)) -> (Self, BTreeMap<u64, Memory>) {
        let disks: BTreeMap<u64, Memory> = (1..=3).map(|id| (id, Memory::new())).collect();
        let shared = disks.values().map(|it| -> Arc<dyn Disk> { Arc::new(it.clone()) }).collect();
        (Self::start_on(shared, configure).await, disks)
    }

    async fn start_on(disks: Vec<Arc<dyn Disk>>, configure: impl Fn(&mut Config)) -> Self {
        let mut sockets = BTreeMap::new();
        let mut addresses = BTreeMap::new();
        for id in 1..=3 {
            let socket = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
            addresses.insert(id, socket.local_addr().unwrap().to_string());
            sockets.insert(id, socket);
        }
        let mut trio = Self { handles: BTreeMap::new(), _dirs: Vec::new() };
        for ((id, socket), disk) in sockets.into_iter().zip(disks) {
            let mut others = addresses.clone();
            others.remove(&id);
            let peers = peers::tests::config(id, &others.into_iter().collect::<Vec<_>>());
            let starting = ReplicaBuilder::new();
            let listener = Listener::new(peers.clone(), starting.inbox(), peers::tests::empty_membership());
            tokio::spawn(async move {
                while let Ok((stream, _)) = socket.accept().await {
                    let listener = listener.clone();
                    tokio::spawn(async move { listener.accept(stream).await.map(drop) });
                }
            });
            let outgoing = Peers::dial(&peers, &starting.inbox());
            let mut config = Config::new(id, vec![1, 2, 3]);
            config.tick = Duration::from_millis(20);
            // A slow sync must not trigger an election.
            config.member.election_ticks = (50, 80);
            configure(&mut config);
            let fatal = |error| panic!("{error}");
            let handle = starting.run(config, disk, Sum::default, outgoing, metrics(), fatal);
            trio.handles.insert(id, handle.unwrap());
        }
        trio
    }

    async fn leader(&self) -> u64 {
        let mut watch = self.handles[&1].watch();
        let seen = watch.wait_for(|it| it.status.leader.is_some()).await.unwrap();
        seen.status.leader.unwrap()
    }
}

#[tokio::test]
async fn acknowledged_commands_survive_restart() {
    let dir = tempfile::tempdir().unwrap();
    let mut sum = 0;
    for round in 1..=4 {
        let mut config = Config::new(1, vec![1]);
        config.member.snapshot_entries = 15;
        config.log.segment_bytes = 4096;
        let handle = start_single(dir.path(), config);
        assert_eq!(handle.read().await, Ok(sum));
        for number in 1..=20 {
            sum += number * round;
            assert_eq!(handle.submit(add(number * round)).await.unwrap().reply, sum);
        }
        assert_eq!(handle.local(), sum);
        stop_and_wait(handle, dir.path());
    }
    let files = std::fs::read_dir(dir.path()).unwrap().count();
    assert!(files < 12, "{files} files: the log is compacted");
}

#[tokio::test]
async fn writes_do_not_wake_leadership_subscribers() {
    let dir = tempfile::tempdir().unwrap();
    let handle = start_single(dir.path(), Config::new(1, vec![1]));
    let mut statuses = handle.statuses();
    let term = statuses.wait_for(|it| it.leading).await.unwrap().term;
    for number in 1..=20 {
        handle.submit(add(number)).await.unwrap();
    }
    assert!(!statuses.has_changed().unwrap());
    assert!(futures::FutureExt::now_or_never(handle.deposed(term)).is_none());
    handle.deposed(term - 1).await;
    handle.stop();
    handle.deposed(term).await;
}

#[tokio::test]
async fn replays_events_and_reports_gaps() {
    let dir = tempfile::tempdir().unwrap();
    let mut config = Config::new(1, vec![1]);
    config.events_bytes = 10;
    let handle = start_single(dir.path(), config);
    handle.submit(add(0)).await.unwrap();
    let mut live = handle.events(None);
    let first = handle.submit(add(1)).await.unwrap().index;
    assert_eq!(live.next().await, Next::Events(vec![(first, 1)]));
    for number in 2..=20 {
        handle.submit(add(number)).await.unwrap();
    }
    let mut late = handle.events(Some(first));
    let Next::Gap(through) = late.next().await else { panic!("a gap") };
    let Next::Events(events) = late.next().await else { panic!("events") };
    assert_eq!(events.len(), 10);
    assert_eq!(events[0].0, through + 1);
    let mut resumed = handle.events(Some(events[6].0));
    assert_eq!(resumed.next().await, Next::Events(events[7..].to_vec()));
    drop(live);
    stop_and_wait(handle, dir.path());
    assert!(matches!(late.next().await, Next::End));
}

#[tokio::test(flavor = "multi_thread")]
async fn any_replica_accepts_commands_and_survives_leader_stop() {
    let trio = Trio::start().await;
    let leader = trio.leader().await;
    let mut sum = 0;
    for (number, handle) in (1..).zip(trio.handles.values().cycle()).take(30) {
        sum += number;
        assert_eq!(handle.submit(add(number)).await.unwrap().reply, sum);
    }
    for handle in trio.handles.values() {
        assert_eq!(handle.read().await, Ok(sum));
    }
    trio.handles[&leader].stop();
    trio.handles[&leader].stopped().await;
    for (id, handle) in &trio.handles {
        if *id != leader {
            sum += 1;
            assert_eq!(handle.submit(add(1)).await.unwrap().reply, sum);
            assert_eq!(handle.read().await, Ok(sum));
        }
    }
    assert_eq!(trio.handles[&leader].submit(add(1)).await, Err(SubmitError::Stopped));
    trio.handles.values().for_each(Handle::stop);
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_with_full_disk_transfers_leadership() {
    let (trio, disks) = Trio::in_memory(|it| it.log.segment_bytes = 16_384).await;
    let full = trio.leader().await;
    disks[&full].set_full(true);
    let mut sum = 0;
    // Some commands are rejected until leadership moves.
    let mut watch = trio.handles[&full].watch();
    while watch.borrow_and_update().status.leader.is_none_or(|it| it == full) {
        match trio.handles[&full].submit(add(1)).await {
            Ok(response) => sum = response.reply,
            Err(error) => assert_eq!(error, SubmitError::Refused(RequestError::DiskFull)),
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    let other = &trio.handles[&(full % 3 + 1)];
    for _ in 0..200 {
        sum += 1;
        assert_eq!(
            other.submit(add(1)).await.unwrap().reply,
            sum,
            "the others accept more than the full disk could hold"
        );
    }
    assert!(trio.handles[&full].local() < sum, "the full member has dropped some entries");
    disks[&full].set_full(false);
    watch.wait_for(|it| it.view == sum).await.expect("the member is still running and catches up");
    trio.handles.values().for_each(Handle::stop);
}

#[tokio::test(flavor = "multi_thread")]
async fn defers_snapshot_until_disk_has_space() {
    let (trio, disks) = Trio::in_memory(|it| {
        it.log.segment_bytes = 16_384;
        (it.member.snapshot_entries, it.member.keep_entries, it.member.snapshot_ticks) = (20, 5, 5);
    })
    .await;
    let leader = trio.leader().await;
    let full = leader % 3 + 1;
    disks[&full].set_full(true);
    // Write until it lags far beyond the others' retained logs.
    while trio.handles[&leader].local() < trio.handles[&full].local() + 200 {
        let _ = trio.handles[&leader].submit(add(1)).await;
        // The full disk is detected on another thread.
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    let sum = trio.handles[&leader].local();
    disks[&full].set_full(false);
    trio.handles[&full]
        .watch()
        .wait_for(|it| it.view >= sum)
        .await
        .expect("the member is still running and catches up");
    trio.handles.values().for_each(Handle::stop);
}

/// Returns a counter's value.
fn counter_value(registry: &Registry, name: &str) -> u64 {
    let families = registry.gather();
    let family = families.iter().find(|it| it.name() == name).expect("it is registered");
    family.get_metric()[0].get_counter().get_value() as u64
}

#[tokio::test]
async fn full_disk_rejects_commands_until_space_is_freed() {
    let disk = Memory::new();
    let mut config = Config::new(1, vec![1]);
    config.log.segment_bytes = 8192;
    config.tick = Duration::from_millis(10);
    let registry = Registry::new();
    let handle = start_single_with_metrics(Arc::new(disk.clone()), config, Metrics::new(&registry));
    handle.submit(add(1)).await.unwrap();
    disk.set_full(true);
    let mut done = 1;
    let refused = loop {
        match handle.submit(add(1)).await {
            Ok(response) => done = response.reply,
            Err(error) => break error,
        }
        // The full disk is detected on another thread, and half a segment holds only a dozen commands.
        tokio::time::sleep(Duration::from_millis(20)).await;
    };
    assert_eq!(refused, SubmitError::Refused(RequestError::DiskFull));
    assert_eq!(counter_value(&registry, "ekiden_raft_refused_total"), 1);
    assert!(handle.is_full());
    assert_eq!(handle.read().await, Ok(done), "reads still work");
    disk.set_full(false);
    while handle.submit(add(1)).await.is_err() {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    assert_eq!(handle.read().await, Ok(done + 1));
    assert!(!handle.is_full());
    handle.stop();
    handle.stopped().await;
}

/// Prints commands per second; run with `--release -- --ignored --nocapture`.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "benchmark"]
async fn commands_per_second() {
    let dir = tempfile::tempdir_in(".").unwrap();
    let handle = start_single(dir.path(), Config::new(1, vec![1]));
    for clients in [1, 16, 64, 256] {
        measure("1 member ", &handle, clients).await;
    }
    stop_and_wait(handle, dir.path());
    let trio = Trio::start().await;
    let leader = trio.leader().await;
    for clients in [1, 16, 64, 256] {
        measure("3 members", &trio.handles[&leader], clients).await;
    }
    for clients in [1, 64] {
        measure("follower ", &trio.handles[&(leader % 3 + 1)], clients).await;
    }
    trio.handles.values().for_each(Handle::stop);
}

async fn measure(what: &str, handle: &Handle<Sum>, clients: usize) {
    let began = Instant::now();
    let tasks: Vec<_> = (0..clients)
        .map(|_| {
            let handle = handle.clone();
            tokio::spawn(async move {
                let mut took = Vec::new();
                while began.elapsed() < Duration::from_secs(3) {
                    let asked = Instant::now();
                    handle.submit(add(1)).await.unwrap();
                    took.push(asked.elapsed());
                }
                took
            })
        })
        .collect();
    let mut took = Vec::new();
    for task in tasks {
        took.extend(task.await.unwrap());
    }
    let seconds = began.elapsed().as_secs_f64();
    took.sort_unstable();
    let at = |share: f64| took[(took.len() as f64 * share) as usize];
    let rate = took.len() as f64 / seconds;
    println!("{what} {clients:4} clients {rate:9.0}/s p50 {:?} p99 {:?}", at(0.5), at(0.99));
}
