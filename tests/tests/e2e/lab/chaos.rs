//! Chaos test: `make chaos MINUTES=5 SEED=1`, with `FAULTS=Blackout` for a single kind of fault.
//! `STACK=1` adds gateways, a database and an autoscaled app; see [`super::stack`].
//!
//! Some apps are changed continuously, each by one writer that tracks acknowledgements, while readers query any server.
//! The combined history must be linearizable. Other apps stay unchanged, and a client calls them through Consul. After
//! each round the faults are healed, and every server, Docker daemon and Consul must converge. No container may have
//! exited without a reason.

use super::faults::{Fault, Lcg};
use super::stack::Stack;
use super::witness::Witness;
use super::{Lab, N, StopOnDrop, consul_endpoints, consul_endpoints_with_mode, web};
use crate::harness::app::with;
use crate::harness::cluster::{Cluster, text};
use crate::harness::wait::{print_measurement, timed};
use crate::harness::{Tool, eventually, have, http, seconds};
use cluster::State;
use serde_json::{Value, json};
use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard};
use std::thread;
use std::time::{Duration, Instant};
use tests::histories::{App, History, Op, OpResult};

/// The apps that writers change.
const CHANGED: [&str; 5] = ["/chaos/a", "/chaos/b", "/chaos/c", "/chaos/d", RECREATED];

/// The app that is also deleted and recreated.
const RECREATED: &str = "/chaos/e";

/// The number of unchanged apps, with three instances each.
const N_QUIET: u64 = 16;

/// The convergence target. A slower round fails the test at the end, so that the remaining rounds still run.
const HEALS_WITHIN: Duration = seconds(60);

/// The hard limit for convergence.
const HEAL_TIMEOUT: Duration = seconds(240);

/// After this time, the reason for not converging is printed.
const REPORT_AFTER: Duration = seconds(30);

/// The operations of one round.
type SharedHistory = Mutex<History>;

fn lock(heard: &SharedHistory) -> MutexGuard<'_, History> {
    heard.lock().expect("lock is not poisoned")
}

/// The maximum number of timed-out writes that may still apply. A request sent before a partition can arrive after it
/// heals.
const N_LATE: usize = 8;

/// The only writer of one app.
struct Writer {
    app: &'static str,
    tried: AtomicU64,
    acknowledged: AtomicU64,
    /// The most recent writes with an unknown outcome.
    late: Mutex<VecDeque<Op>>,
}

impl Writer {
    fn write(&self, lab: &Lab, heard: &SharedHistory, over: &AtomicBool, mut dice: Lcg) {
        while !over.load(Ordering::Relaxed) {
            let n = self.tried.fetch_add(1, Ordering::Relaxed) + 1;
            let mut change = json!({ "labels": { "revision": n.to_string() } });
            let mut instances = None;
            match dice.roll(8) {
                0 => change["env"] = json!({ "REVISION": n.to_string() }),
                1 => instances = Some(1 + dice.roll(4) as u32),
                _ => {}
            }
            let (mut op, mut method) = (Op::Put { mark: n.to_string(), instances }, "PUT");
            if self.app == RECREATED {
                // The app may not exist, so send a full definition.
                (instances, change) = (Some(3), with(web(self.app, 3), change));
                (op, method) = match dice.roll(3) {
                    0 => (Op::Remove, "DELETE"),
                    _ => (Op::Put { mark: n.to_string(), instances }, "PUT"),
                };
            }
            if let Some(instances) = instances {
                change["instances"] = json!(instances);
            }
            // Each attempt is a separate operation, because one that timed out may still apply.
            let (path, body) = (format!("/v2/apps{}?force=true", self.app), change.to_string());
            let body = if method == "DELETE" { "" } else { &body };
            let is_done = lab.servers.iter().any(|member| {
                let id = lock(heard).call(self.app, op.clone());
                let reported = match http::send(member.http, method, &path, body.as_bytes()) {
                    Ok(it) if it.status < 300 => {
                        OpResult::Done { version: Some(text(&it.json()["version"]).to_owned()) }
                    }
                    Ok(it) if it.status == 404 => OpResult::NoApp,
                    Ok(it) if it.status < 500 => OpResult::Failed,
                    _ => OpResult::Unknown,
                };
                let is_done = matches!(reported, OpResult::Done { .. });
                if matches!(reported, OpResult::Unknown) {
                    let mut late = self.late();
                    late.push_back(op.clone());
                    let n_over = late.len().saturating_sub(N_LATE);
                    late.drain(..n_over);
                }
                lock(heard).returned(id, reported);
                is_done
            });
            if is_done {
                self.acknowledged.store(n, Ordering::Relaxed);
            }
            thread::sleep(Duration::from_millis(300 + dice.roll(1_500)));
        }
    }

    fn late(&self) -> MutexGuard<'_, VecDeque<Op>> {
        self.late.lock().expect("lock is not poisoned")
    }

    /// Asserts that the app has the last acknowledged change, or one with an unknown outcome.
    fn check(&self, lab: &Lab) {
        let app = match read(lab.servers[0], self.app) {
            OpResult::Found(app) => app,
            // The linearizability check decides whether this is valid.
            OpResult::NoApp if self.app == RECREATED => return,
            other => panic!("LOST: reading {} returned {other:?}", self.app),
        };
        let revision: u64 = app.mark.as_deref().unwrap_or_default().parse().expect("a numeric revision");
        let (acknowledged, tried) = (self.acknowledged.load(Ordering::Relaxed), self.tried.load(Ordering::Relaxed));
        let is_late = self.late().iter().any(|it| matches!(it, Op::Put { mark, .. } if *mark == revision.to_string()));
        let is_it = is_late || (acknowledged..=tried).contains(&revision);
        assert!(is_it, "LOST: {acknowledged} was acknowledged, but the app is {app:?}");
    }
}

/// Reads an app from one server.
fn read(member: Cluster, app: &str) -> OpResult {
    let response = match http::get(member.http, &format!("/v2/apps{app}")) {
        Ok(it) if it.status == 200 => it.json(),
        Ok(it) if it.status == 404 => return OpResult::NoApp,
        _ => return OpResult::Failed,
    };
    let it = &response["app"];
    let of = |it: &Value| Some(text(it).to_owned());
    let instances = it["instances"].as_u64().map(|it| it as u32);
    OpResult::Found(App { mark: of(&it["labels"]["revision"]), instances, version: of(&it["version"]) })
}

/// Reads the changing apps from random servers until the round ends.
fn read_loop(lab: &Lab, heard: &SharedHistory, over: &AtomicBool, mut dice: Lcg) {
    while !over.load(Ordering::Relaxed) {
        let app = CHANGED[dice.roll(CHANGED.len() as u64) as usize];
        let id = lock(heard).call(app, Op::Read);
        let reported = read(lab.servers[dice.roll(N) as usize], app);
        lock(heard).returned(id, reported);
        thread::sleep(Duration::from_millis(100));
    }
}

/// A client that looks apps up in Consul and calls them.
#[derive(Default)]
struct ConsulClient {
    succeeded: AtomicU64,
    /// Lookups with no result or no response, which are expected during faults.
    failed: AtomicU64,
}

impl ConsulClient {
    fn visit(&self, apps: &[String], faults: &[Fault], over: &AtomicBool, mut dice: Lcg) {
        while !over.load(Ordering::Relaxed) {
            let app = &apps[dice.roll(apps.len() as u64) as usize];
            let asked = 1 + dice.roll(N);
            let named = consul_endpoints(asked, app).unwrap_or_default();
            let one = named.iter().nth(dice.roll(named.len().max(1) as u64) as usize);
            let address = one.and_then(|(host, port)| format!("{host}:{port}").parse().ok());
            match address.map(|it| http::get(it, "/env")) {
                Some(Ok(response)) if response.status == 200 && response.json()["MARATHON_APP_ID"] == *app => {
                    self.succeeded.fetch_add(1, Ordering::Relaxed);
                }
                Some(Ok(response)) if response.status == 200 => {
                    // A restarting Consul serves stale data while it replays its log. Only its current data is Ekiden's
                    // responsibility.
                    let replays = faults.iter().any(|it| it.restarts_consul_of(asked));
                    let now = (1..=N)
                        .find_map(|it| consul_endpoints_with_mode(it, app, "consistent").ok())
                        .unwrap_or_default();
                    assert!(
                        replays && one.is_none_or(|it| !now.contains(it)),
                        "an app other than {app} responds at {one:?}: {response}"
                    );
                    print_measurement("a stale Consul response pointed to another app", format!("{app} at {one:?}"));
                    self.failed.fetch_add(1, Ordering::Relaxed);
                }
                _ => _ = self.failed.fetch_add(1, Ordering::Relaxed),
            }
            thread::sleep(Duration::from_millis(50));
        }
    }
}

/// Asserts that servers at the same index have identical state, including what `/v2` does not show.
fn compare_states(lab: &Lab) {
    let state_of = |member: &Cluster| {
        let response = http::get(member.http, "/v3/snapshot").map_err(|it| it.to_string())?;
        control::snapshot::read(&response.body).map(|it| it.state).map_err(|it| format!("{}: {it}", response.status))
    };
    let states = eventually("all servers reach the same index", HEALS_WITHIN, || {
        let states = lab.servers.iter().map(state_of).collect::<Result<Vec<_>, _>>()?;
        let indexes: Vec<u64> = states.iter().map(State::index).collect();
        if indexes.iter().all(|it| *it == indexes[0]) { Ok(states) } else { Err(format!("{indexes:?}")) }
    });
    for (n, state) in (1..).zip(&states) {
        assert_eq!(*state, states[0], "server {n} differs from server 1 at index {}", state.index());
    }
}

/// Draws the faults of one round, at most one per host.
fn draw(dice: &mut Lcg, only: Option<&str>) -> Vec<Fault> {
    let mut faults: Vec<Fault> = Vec::new();
    let n = if only.is_some() { 1 } else { 1 + dice.roll(3) as usize };
    while faults.len() < n {
        let fault = Fault::draw(dice);
        if only.is_some_and(|it| !format!("{fault:?}").starts_with(it)) {
            continue;
        }
        if faults.iter().all(|it| it.is_on_other_host(fault)) {
            faults.push(fault);
        } else if faults.contains(&Fault::Blackout) {
            break;
        }
    }
    faults
}

#[test]
#[ignore = "needs the lab hosts and disrupts them: make chaos MINUTES=5"]
fn converges_after_faults_without_losing_writes() {
    if !have(&[Tool::Docker, Tool::Consul, Tool::Faketime]) {
        return;
    }
    let number = |name: &str, default: u64| std::env::var(name).ok().and_then(|it| it.parse().ok()).unwrap_or(default);
    let (minutes, seed) = (number("MINUTES", 5), number("SEED", 1));
    let only = std::env::var("FAULTS").ok().filter(|it| !it.is_empty());
    let lab = Lab::form();
    let writers = CHANGED.map(|app| Writer {
        app,
        tried: AtomicU64::new(0),
        acknowledged: AtomicU64::new(0),
        late: Mutex::default(),
    });
    for app in CHANGED {
        let app = with(web(app, 3), json!({ "labels": { "revision": "0" } }));
        lab.request("POST", "/v2/apps", &app).expect("the app is accepted");
    }
    let quiet: Vec<String> = (1..=number("QUIET", N_QUIET)).map(|it| format!("/quiet/{it}")).collect();
    for app in &quiet {
        lab.request("POST", "/v2/apps", &web(app, 3)).expect("the app is accepted");
    }
    let stack = (number("STACK", 0) > 0).then(|| Stack::deploy(&lab));
    eventually("the cluster converges before the first fault", HEAL_TIMEOUT, || lab.check_converged());

    let (mut dice, began, mut n_rounds, mut longest) = (Lcg(seed), Instant::now(), 0, Duration::ZERO);
    let (mut n_writes, mut n_reads, mut n_spared) = (0, 0, 0);
    let (caller, mut kinds) = (ConsulClient::default(), BTreeMap::<String, u32>::new());
    while began.elapsed() < Duration::from_secs(60 * minutes) {
        n_rounds += 1;
        let faults = draw(&mut dice, only.as_deref());
        print_measurement(&format!("round {n_rounds} of seed {seed}"), format!("{faults:?}"));
        let witness = Witness::start(&lab);
        let (heard, over) = (SharedHistory::default(), AtomicBool::new(false));
        for app in CHANGED {
            let OpResult::Found(there) = read(lab.servers[0], app) else { continue };
            let id =
                lock(&heard).call(app, Op::Put { mark: there.mark.unwrap_or_default(), instances: there.instances });
            lock(&heard).returned(id, OpResult::Done { version: there.version });
        }
        for writer in &writers {
            writer.late().iter().for_each(|it| _ = lock(&heard).call(writer.app, it.clone()));
        }
        thread::scope(|scope| {
            // Stop the threads on a panic too, or the scope would wait forever.
            let _ends = StopOnDrop(&over);
            let (lab, heard, over, quiet, faults) = (&lab, &heard, &over, &quiet, &faults);
            for writer in &writers {
                let dice = Lcg(dice.roll(u64::MAX >> 33));
                scope.spawn(move || writer.write(lab, heard, over, dice));
            }
            for _ in 0..3 {
                let dice = Lcg(dice.roll(u64::MAX >> 33));
                scope.spawn(move || read_loop(lab, heard, over, dice));
            }
            let (caller, more) = (&caller, Lcg(dice.roll(u64::MAX >> 33)));
            scope.spawn(move || caller.visit(quiet, faults, over, more));
            if let Some(stack) = &stack {
                (1..=N).for_each(|edge| drop(scope.spawn(move || stack.write(edge, over))));
            }
            for fault in faults {
                fault.inject();
                thread::sleep(Duration::from_secs(2 + dice.roll(18)));
            }
            faults.iter().rev().for_each(|it| it.heal());
        });
        let (healing, mut is_reported) = (Instant::now(), false);
        let ((), took) = timed("the cluster converges again", HEAL_TIMEOUT, || {
            let trouble = lab.check_converged();
            if let Err(trouble) = &trouble
                && healing.elapsed() > REPORT_AFTER
                && !std::mem::replace(&mut is_reported, true)
            {
                print_measurement("not converged yet", trouble);
            }
            trouble
        });
        compare_states(&lab);
        for writer in &writers {
            writer.check(&lab);
        }
        if let Some(stack) = &stack {
            stack.check(&lab);
        }
        n_spared +=
            witness.verify(&lab, &faults, &quiet).unwrap_or_else(|it| panic!("unexpected container events: {it}"));
        let history = lock(&heard).check().unwrap_or_else(|it| panic!("not linearizable: {it}"));
        (n_writes, n_reads) = (n_writes + history.writes, n_reads + history.reads);
        let seen = format!("{} writes and {} reads were linearizable", history.writes, history.reads);
        print_measurement("converged after", format!("{took:.1?}; no acknowledged write was lost; {seen}"));
        longest = longest.max(took);
        for fault in faults {
            *kinds.entry(fault.kind()).or_default() += 1;
        }
    }
    if let Some(stack) = &stack {
        stack.finish(&lab);
    }
    let (succeeded, failed) = (caller.succeeded.load(Ordering::Relaxed), caller.failed.load(Ordering::Relaxed));
    print_measurement("rounds", format!("{n_rounds}; slowest recovery {longest:.1?}; faults: {kinds:?}"));
    print_measurement("containers verified to have survived a round", n_spared);
    print_measurement("linearizable", format!("{n_writes} writes and {n_reads} reads"));
    print_measurement("requests through Consul during faults", format!("{succeeded} succeeded, {failed} failed"));
    assert!(longest <= HEALS_WITHIN, "a round took {longest:.1?} to recover; the limit is {HEALS_WITHIN:?}");
}
