//! Shared helpers for tests on a real Docker daemon: a mock scheduler, apps and cleanup.

use agent::config::DockerArgs;
use agent::{Args, LABEL_CLUSTER};
use identity::{Ca, Identity, Role, Subject};
use link::{Greeting, Link};
use model::protocol::{Assignment, FromAgent, Observation, ObservedState, ToAgent};
use model::testing;
use model::{
    AppSpec, ClusterId, Health, HealthCheck, HealthKind, InstanceId, NodeId, Resources, Timestamp, Unreachable,
};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, LazyLock, Mutex};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
pub(crate) use test_ports::port as free_port;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

pub(crate) const IMAGE: &str = "ekiden-agent-test:1";

static AUTHORITY: LazyLock<Ca> = LazyLock::new(|| Ca::generate("test", SystemTime::now()).unwrap());

pub(crate) fn identity(role: Role) -> Identity {
    let subject = Subject { cluster: "test".to_owned(), role, since: 0 };
    Identity::new(AUTHORITY.issue_credentials(&subject, SystemTime::now()).unwrap()).unwrap()
}

/// Returns whether Docker and the test image are available. Skips the test if not.
pub(crate) fn docker_is_available() -> bool {
    if !docker(&["info"]).0 {
        return test_skip::skip("docker is not installed: run scripts/setup docker");
    }
    make_image()
}

/// Runs the Docker client.
pub(crate) fn docker(args: &[&str]) -> (bool, String) {
    match Command::new("timeout").arg("60").arg("docker").args(args).output() {
        Ok(it) => (it.status.success(), String::from_utf8_lossy(&it.stdout).trim().to_owned()),
        Err(_) => (false, String::new()),
    }
}

pub(crate) fn cache() -> PathBuf {
    let home = || PathBuf::from(std::env::var_os("HOME").unwrap_or_default()).join(".cache");
    std::env::var_os("XDG_CACHE_HOME").map_or_else(home, PathBuf::from).join("ekiden/bin")
}

/// Builds the test image from a static busybox, without a registry.
fn make_image() -> bool {
    if docker(&["image", "inspect", IMAGE]).0 {
        return true;
    }
    let busybox = cache().join("busybox");
    if !busybox.exists() {
        return test_skip::skip("busybox is not installed: run scripts/setup busybox");
    }
    let dir = tempfile::tempdir().unwrap();
    std::fs::create_dir_all(dir.path().join("bin")).unwrap();
    std::fs::create_dir_all(dir.path().join("tmp")).unwrap();
    std::fs::copy(&busybox, dir.path().join("bin/busybox")).unwrap();
    for applet in ["sh", "sleep", "httpd", "cat", "echo", "nc", "test", "true", "false", "env", "kill", "tail", "mkdir"]
    {
        std::os::unix::fs::symlink("busybox", dir.path().join("bin").join(applet)).unwrap();
    }
    let script = format!("tar -C {} -c . | docker import --change 'ENV PATH=/bin' - {IMAGE}", dir.path().display());
    let import = Command::new("sh").args(["-c", &script]).output().unwrap();
    assert!(import.status.success(), "{}", String::from_utf8_lossy(&import.stderr));
    true
}

/// Waits until the condition holds, and panics after a minute.
pub(crate) async fn wait_for(what: &str, mut is_so: impl FnMut() -> bool) {
    let begun = Instant::now();
    while !is_so() {
        assert!(begun.elapsed() < Duration::from_mins(1), "timed out waiting for {what}");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

#[derive(Default)]
pub(crate) struct Reports {
    pub(crate) seen: BTreeMap<InstanceId, ObservedState>,
    pub(crate) history: Vec<(Instant, Observation)>,
    pub(crate) degraded: Option<String>,
    pub(crate) destroyed: BTreeSet<InstanceId>,
    pub(crate) connections: u32,
    pub(crate) orphans: Vec<model::UnassignedContainer>,
}

/// The next update: assignments, and reservations to destroy.
type Change = (Vec<Assignment>, Vec<InstanceId>);

/// A mock single-server control plane.
pub(crate) struct Scheduler {
    pub(crate) cluster: ClusterId,
    pub(crate) address: String,
    pub(crate) reports: Arc<Mutex<Reports>>,
    assignments: Arc<Mutex<BTreeMap<InstanceId, Assignment>>>,
    changed: mpsc::UnboundedSender<Change>,
    served: JoinHandle<()>,
    n: Mutex<u32>,
}

impl Scheduler {
    pub(crate) async fn new() -> Self {
        let nanos = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_nanos() as u64;
        let cluster = ClusterId((nanos ^ (u64::from(std::process::id()) << 32)) & ((1 << 48) - 1));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let reports = Arc::<Mutex<Reports>>::default();
        let assignments = Arc::<Mutex<BTreeMap<InstanceId, Assignment>>>::default();
        let (changed, changes) = mpsc::unbounded_channel();
        let served = tokio::spawn(serve(listener, cluster, Arc::clone(&reports), Arc::clone(&assignments), changes));
        Self { cluster, address, reports, assignments, changed, served, n: Mutex::new(0) }
    }

    pub(crate) fn instance(&self) -> InstanceId {
        let mut n = self.n.lock().unwrap();
        *n += 1;
        InstanceId::derive(self.cluster, 1, *n)
    }

    /// Returns an assignment for a new instance, with free host ports.
    pub(crate) fn launch(&self, spec: AppSpec) -> Assignment {
        let ports = spec.run.ports.iter().map(|_| free_port()).collect();
        Assignment { ports, kill_grace_ms: 1_000, ..testing::assignment(self.instance(), spec) }
    }

    pub(crate) fn assign(&self, assignments: &[Assignment]) {
        let mut orders = self.assignments.lock().unwrap();
        orders.extend(assignments.iter().map(|it| (it.instance, it.clone())));
        self.changed.send((assignments.to_vec(), vec![])).unwrap();
    }

    /// Drops an instance, as if the control plane had never known it.
    pub(crate) fn forget(&self, instance: InstanceId) -> Assignment {
        self.assignments.lock().unwrap().remove(&instance).unwrap()
    }

    pub(crate) fn destroy(&self, reservation: InstanceId) {
        self.changed.send((vec![], vec![reservation])).unwrap();
    }

    pub(crate) fn stop(&self, instance: InstanceId) {
        let order = self.assignments.lock().unwrap()[&instance].clone();
        self.assign(&[Assignment { stop: true, spec: None, ..order }]);
    }

    pub(crate) fn seen(&self, instance: InstanceId) -> Option<ObservedState> {
        self.reports.lock().unwrap().seen.get(&instance).cloned()
    }

    pub(crate) fn is_running(&self, instance: InstanceId) -> bool {
        matches!(self.seen(instance), Some(ObservedState::Running { .. }))
    }

    pub(crate) fn health(&self, instance: InstanceId) -> Option<Health> {
        match self.seen(instance) {
            Some(ObservedState::Running { health, .. }) => Some(health),
            _ => None,
        }
    }

    pub(crate) fn is_removed(&self, instance: InstanceId) -> bool {
        self.seen(instance) == Some(ObservedState::Removed)
    }

    pub(crate) async fn ended(&self, instance: InstanceId) -> model::Termination {
        wait_for("the instance to exit", || matches!(self.seen(instance), Some(ObservedState::Ended(_)))).await;
        let Some(ObservedState::Ended(end)) = self.seen(instance) else { unreachable!() };
        end
    }

    pub(crate) fn args(&self, dir: &Path) -> Args {
        Args {
            name: Some("test-node".into()),
            address: Some("127.0.0.1".into()),
            servers: vec![self.address.clone()],
            data_dir: Some(dir.to_owned()),
            // Ignore how full the test host's disk is.
            docker: DockerArgs { disk_max_percent: Some(100), ..DockerArgs::default() },
            ..Args::default()
        }
    }

    /// Returns this cluster's container IDs and states.
    pub(crate) fn containers(&self) -> Vec<String> {
        let filter = format!("label={LABEL_CLUSTER}={}", self.cluster);
        let (_, text) = docker(&["ps", "-a", "--no-trunc", "--filter", &filter, "--format", "{{.ID}} {{.State}}"]);
        let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
        lines.sort();
        lines
    }
}

impl Drop for Scheduler {
    fn drop(&mut self) {
        self.served.abort();
        let ids: Vec<String> = self.containers().iter().map(|it| it.split(' ').next().unwrap().to_owned()).collect();
        let mut args = vec!["rm", "-f", "-v"];
        args.extend(ids.iter().map(String::as_str));
        if !ids.is_empty() {
            docker(&args);
        }
    }
}

async fn serve(
    listener: TcpListener,
    cluster: ClusterId,
    book: Arc<Mutex<Reports>>,
    orders: Arc<Mutex<BTreeMap<InstanceId, Assignment>>>,
    mut changes: mpsc::UnboundedReceiver<Change>,
) {
    let member = identity(Role::Member(1));
    let mut generation = 1;
    let assign = |generation: u64, (assignments, destroy): Change| ToAgent::Assign {
        generation,
        time: Timestamp(0),
        assignments,
        forget: vec![],
        destroy,
        more: false,
        secrets: Vec::new(),
    };
    loop {
        let (stream, _) = listener.accept().await.unwrap();
        stream.set_nodelay(true).unwrap();
        let Ok(stream) = member.accept(stream).await else { continue };
        let mut link = Link::new(stream);
        let Ok(Greeting::<()>::Agent { .. }) = link.receive().await else { continue };
        let Ok(FromAgent::Hello { node, .. }) = link.receive().await else { continue };
        let welcome = ToAgent::Welcome {
            cluster,
            node: NodeId::new(node.id.as_str()),
            alive_every_ms: 1_000,
            pace: None,
            gaps: Vec::new(),
            direct: true,
        };
        link.send(&welcome).await.unwrap();
        while changes.try_recv().is_ok() {}
        // Count the connection only now, so that changes a test makes after seeing it are delivered.
        book.lock().unwrap().connections += 1;
        let all = orders.lock().unwrap().values().cloned().collect();
        link.send(&assign(generation, (all, vec![]))).await.unwrap();
        loop {
            let message = tokio::select! {
                some = changes.recv() => {
                    generation += 1;
                    let Some(some) = some else { return };
                    assign(generation, some)
                }
                received = link.receive::<FromAgent>() => match received {
                    Ok(FromAgent::Report { sequence, observations, destroyed }) => {
                        let mut book = book.lock().unwrap();
                        book.destroyed.extend(destroyed);
                        for it in observations {
                            if matches!(it.seen, ObservedState::Running { .. })
                                && let Some(order) = orders.lock().unwrap().get_mut(&it.instance)
                            {
                                order.started = true;
                            }
                            book.seen.insert(it.instance, it.seen.clone());
                            book.history.push((Instant::now(), it));
                        }
                        ToAgent::Reported { sequence }
                    }
                    Ok(FromAgent::Degraded { reason, .. }) => {
                        book.lock().unwrap().degraded = reason;
                        continue;
                    }
                    Ok(FromAgent::Unassigned { unassigned, .. }) => {
                        book.lock().unwrap().orphans = unassigned;
                        continue;
                    }
                    Ok(FromAgent::Alive | FromAgent::Heartbeat { .. }) => ToAgent::Alive,
                    Ok(FromAgent::Hello { .. } | FromAgent::Writers { .. } | FromAgent::Pulled(_)) => continue,
                    Err(_) => break,
                },
            };
            if link.send(&message).await.is_err() {
                break;
            }
        }
    }
}

/// A running agent, which stops on drop.
pub(crate) struct RunningAgent {
    shutdown: CancellationToken,
    task: Option<JoinHandle<Result<(), agent::Error>>>,
}

impl RunningAgent {
    pub(crate) fn new(args: Args) -> Self {
        let shutdown = CancellationToken::new();
        let config = args.check().unwrap();
        let nanos = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_nanos() as u64;
        let identity = identity(Role::Agent(agent::node_id_of(&config.data_dir).unwrap_or(nanos)));
        let task = tokio::spawn(agent::run(config, identity, prometheus::Registry::new(), shutdown.clone()));
        Self { shutdown, task: Some(task) }
    }

    /// Shuts the agent down gracefully.
    pub(crate) async fn shut_down(mut self) -> Result<(), agent::Error> {
        self.shutdown.cancel();
        self.task.take().unwrap().await.unwrap()
    }

    /// Aborts the agent, like a crash.
    pub(crate) async fn kill(mut self) {
        let task = self.task.take().unwrap();
        task.abort();
        let _ = task.await;
    }
}

impl Drop for RunningAgent {
    fn drop(&mut self) {
        self.shutdown.cancel();
    }
}

/// Returns an app on the bridge network with one port.
pub(crate) fn app(cmd: &str) -> AppSpec {
    let mut spec = testing::app("/test/web", 1);
    spec.run.cmd = Some(cmd.into());
    spec.run.resources = Resources { cpu_milli: 10, memory_bytes: 32 << 20, disk_bytes: 0 };
    spec.run.image = IMAGE.into();
    spec.policy.unreachable = Unreachable::Disabled;
    spec
}

/// Returns the container name of an instance of [`app`].
pub(crate) fn container_of(instance: InstanceId) -> String {
    format!("web.test.{instance}")
}

/// A web server that responds with 200 at `/ok`.
pub(crate) const WEB: &str = "mkdir -p /tmp/www; echo fine > /tmp/www/ok; exec httpd -f -p 8080 -h /tmp/www";

pub(crate) fn check(kind: HealthKind) -> HealthCheck {
    HealthCheck { grace_ms: 60_000, ..testing::health_check(kind) }
}
