//! Tests of the agent against a real Docker daemon and a Consul agent that the test starts.

use crate::common::{RunningAgent, Scheduler, WEB, app, check, docker_is_available, wait_for};
use agent::ConsulConfig;
use agent::consul::{Consul, Registry};
use model::catalog::Service;
use model::{CheckPort, Health, HealthKind};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// A private Consul agent in a temporary directory.
struct TestConsul {
    process: Child,
    address: String,
    http: u16,
    dir: tempfile::TempDir,
}

impl TestConsul {
    async fn new() -> Option<Self> {
        let found = std::env::var_os("EKIDEN_CONSUL_BIN").map(PathBuf::from);
        let on_path = || {
            let path = std::env::var_os("PATH").unwrap_or_default();
            std::env::split_paths(&path).map(|it| it.join("consul")).find(|it| it.exists())
        };
        let Some(program) =
            found.or_else(on_path).or(Some(crate::common::cache().join("consul"))).filter(|it| it.exists())
        else {
            test_skip::skip("consul is not installed: run scripts/setup consul");
            return None;
        };
        let dir = tempfile::tempdir().unwrap();
        let http = crate::common::free_port();
        let process = start(&program, dir.path(), http);
        let own = Self { process, address: format!("http://127.0.0.1:{http}"), http, dir };
        own.wait_until_ready().await;
        Some(own)
    }

    fn config(&self) -> ConsulConfig {
        ConsulConfig { address: self.address.clone(), ..ConsulConfig::default() }
    }

    async fn wait_until_ready(&self) {
        let registry = Consul::new(&self.config()).unwrap();
        let begun = Instant::now();
        while registry.list().await.is_err() {
            assert!(begun.elapsed() < Duration::from_mins(1), "Consul did not start");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    fn signal(&self, signal: &str) {
        let pid = self.process.id();
        assert!(Command::new("kill").args([signal, &pid.to_string()]).status().unwrap().success());
        // On a busy host, a thread may respond once more before it stops.
        let stops = |thread: &std::path::Path| {
            let stat = std::fs::read_to_string(thread.join("stat")).unwrap_or_default();
            stat.rsplit_once(") ").is_none_or(|it| it.1.starts_with('T'))
        };
        let threads = || std::fs::read_dir(format!("/proc/{pid}/task")).unwrap().map(|it| it.unwrap().path());
        while signal == "-STOP" && !threads().all(|it| stops(&it)) {
            std::thread::yield_now();
        }
    }

    /// Restarts Consul with no data, like a rebuilt node.
    async fn wipe(&mut self) {
        let program = std::fs::read_link(format!("/proc/{}/exe", self.process.id())).unwrap();
        self.process.kill().unwrap();
        self.process.wait().unwrap();
        self.process = start(&program, self.dir.path(), self.http);
        self.wait_until_ready().await;
    }
}

fn start(program: &std::path::Path, dir: &std::path::Path, http: u16) -> Child {
    // Dev mode persists nothing. All other ports are disabled or free.
    let ports = [
        ("serf-lan-port", crate::common::free_port()),
        ("serf-wan-port", crate::common::free_port()),
        ("server-port", crate::common::free_port()),
    ];
    let mut command = Command::new(program);
    command.args(["agent", "-dev", "-bind", "127.0.0.1", "-node", "test", "-dns-port", "-1", "-grpc-port", "-1"]);
    command.args(["-http-port", &http.to_string()]);
    for (flag, port) in ports {
        command.args([format!("-{flag}"), port.to_string()]);
    }
    command.current_dir(dir).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap()
}

impl Drop for TestConsul {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

async fn entries(registry: &Consul) -> Vec<Service> {
    let mut entries = registry.list().await.unwrap();
    entries.sort_by(|left, right| left.id.cmp(&right.id));
    entries
}

async fn wait_for_entries(registry: &Consul, n: usize) -> Vec<Service> {
    let begun = Instant::now();
    loop {
        let entries = entries(registry).await;
        if entries.len() == n {
            return entries;
        }
        assert!(begun.elapsed() < Duration::from_mins(1), "timed out waiting for {n} entries; found {entries:?}");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

fn foreign() -> Service {
    let (id, name) = ("db-1".to_owned(), "db".to_owned());
    Service { id, name, tags: vec![], address: "10.9.9.9".into(), port: 5432, meta: BTreeMap::new() }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn registers_updates_and_deregisters() {
    let Some(consul) = TestConsul::new().await else { return };
    let registry = Consul::new(&consul.config()).unwrap();
    registry.register(&foreign()).await.unwrap();
    let meta = BTreeMap::from([("ekiden-node".to_owned(), "n1".to_owned())]);
    let tags = vec!["a".to_owned(), "b".to_owned()];
    let ours = Service {
        id: "00000000-1".into(),
        name: "api-pay".into(),
        tags,
        address: "10.0.0.1".into(),
        port: 31_000,
        meta,
    };
    registry.register(&ours).await.unwrap();
    assert_eq!(
        entries(&registry).await,
        [ours.clone(), foreign()],
        "a registration round-trips, including its address"
    );
    let changed = Service { tags: vec![], port: 0, ..ours };
    registry.register(&changed).await.unwrap();
    assert_eq!(entries(&registry).await, [changed.clone(), foreign()]);
    registry.deregister(&changed.id).await.unwrap();
    registry.deregister(&changed.id).await.unwrap();
    assert_eq!(entries(&registry).await, [foreign()]);
    assert!(registry.deregister("../x").await.is_err(), "an ID cannot escape its URL path");
    consul.signal("-STOP");
    let begun = Instant::now();
    assert!(registry.list().await.is_err());
    assert!(begun.elapsed() < Duration::from_secs(5), "a request to a hung Consul times out");
    consul.signal("-CONT");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn registers_only_healthy_instances() {
    let Some(mut consul) = TestConsul::new().await else { return };
    if !docker_is_available() {
        return;
    }
    let registry = Consul::new(&consul.config()).unwrap();
    registry.register(&foreign()).await.unwrap();
    let (scheduler, dir) = (Scheduler::new().await, tempfile::tempdir().unwrap());
    let mut args = scheduler.args(dir.path());
    args.consul.address = Some(consul.address.clone());
    let agent = RunningAgent::new(args.clone());
    let mut spec = app(WEB);
    spec.policy.health_checks =
        vec![check(HealthKind::Http { path: "/ok".into(), port: CheckPort::Index(0), ignore_1xx: false, tls: false })];
    let never = {
        let mut spec = app("sleep 1000");
        spec.policy.health_checks = vec![check(HealthKind::Command { value: "false".into(), is_exec: false })];
        spec
    };
    let (first, second, third) = (scheduler.launch(spec.clone()), scheduler.launch(spec), scheduler.launch(never));
    scheduler.assign(&[first.clone(), second.clone(), third.clone()]);
    wait_for("health", || scheduler.health(first.instance) == Some(Health::Healthy)).await;
    let healthy = Instant::now();
    let found = wait_for_entries(&registry, 3).await;
    println!("registered {:?} after becoming healthy", healthy.elapsed());
    let of_first = found.iter().find(|it| it.id == first.instance.to_string()).unwrap();
    assert_eq!((of_first.name.as_str(), of_first.port), ("web-test", first.ports[0]));
    assert_eq!(of_first.meta["ekiden-app"], "/test/web");
    wait_for("the third instance to run", || scheduler.is_running(third.instance)).await;
    assert!(!found.iter().any(|it| it.id == third.instance.to_string()), "an unhealthy instance is not registered");

    // On a stop, the registration is removed before the container.
    let stopped = Instant::now();
    scheduler.stop(first.instance);
    let left = wait_for_entries(&registry, 2).await;
    println!("deregistered {:?} after the stop command", stopped.elapsed());
    assert!(!left.iter().any(|it| it.id == first.instance.to_string()));
    assert!(
        scheduler.containers().iter().filter(|it| it.ends_with("running")).count() == 3,
        "the container is still running"
    );
    wait_for("removal", || scheduler.is_removed(first.instance)).await;

    // After Consul loses its data, healthy instances are registered again.
    consul.wipe().await;
    let wiped = Instant::now();
    wait_for_entries(&registry, 1).await;
    println!("registered again {:?} after Consul restarted empty", wiped.elapsed());

    // Stops and starts continue while Consul hangs.
    consul.signal("-STOP");
    let hung = Instant::now();
    scheduler.stop(third.instance);
    wait_for("removal", || scheduler.is_removed(third.instance)).await;
    println!("stopped {:?} after the command while Consul was hung", hung.elapsed());
    let fourth = scheduler.launch(app("sleep 1000"));
    scheduler.assign(std::slice::from_ref(&fourth));
    wait_for("a start", || scheduler.is_running(fourth.instance)).await;
    consul.signal("-CONT");
    let healed = Instant::now();
    wait_for_entries(&registry, 2).await;
    println!("registered {:?} after Consul recovered", healed.elapsed());

    // Restarting the agent leaves registrations unchanged.
    let before = entries(&registry).await;
    tokio::time::sleep(Duration::from_millis(300)).await;
    agent.shut_down().await.unwrap();
    assert_eq!(entries(&registry).await, before, "instances stay registered while the agent is down");
    let _agent = RunningAgent::new(args);
    for _ in 0..100 {
        assert_eq!(entries(&registry).await, before);
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    scheduler.stop(second.instance);
    scheduler.stop(fourth.instance);
    wait_for_entries(&registry, 0).await;
    wait_for("removal", || scheduler.is_removed(second.instance) && scheduler.is_removed(fourth.instance)).await;
}
