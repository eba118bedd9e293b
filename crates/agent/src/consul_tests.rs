//! Tests of Consul synchronization against a mock.

use super::*;
use model::catalog::GoneWriters;
use model::{ClusterId, InstanceId, NodeId};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

#[derive(Clone, Default)]
struct MockConsul {
    entries: Arc<Mutex<BTreeMap<String, Service>>>,
    /// The Consul servers' catalog.
    catalog: Arc<Mutex<BTreeMap<String, Service>>>,
    /// The Consul agent silently fails to sync with its servers.
    partitioned: Arc<Mutex<bool>>,
    unavailable: Arc<Mutex<bool>>,
    /// Registrations with this name are rejected.
    rejected_name: Option<&'static str>,
    calls: Arc<Mutex<Vec<String>>>,
}

impl MockConsul {
    fn record_call(&self, call: String) -> Result<(), Error> {
        self.calls.lock().unwrap().push(call);
        if *self.unavailable.lock().unwrap() { Err(Error::new("away")) } else { Ok(()) }
    }

    fn sync_catalog(&self) {
        if !*self.partitioned.lock().unwrap() {
            self.catalog.lock().unwrap().clone_from(&self.entries.lock().unwrap());
        }
    }

    fn names(&self) -> Vec<String> {
        self.entries.lock().unwrap().values().map(|it| it.name.clone()).collect()
    }
}

impl Registry for MockConsul {
    async fn list(&self) -> Result<Vec<Service>, Error> {
        self.record_call("list".into())?;
        Ok(self.entries.lock().unwrap().values().cloned().collect())
    }

    async fn catalog(&self) -> Result<Option<Vec<Service>>, Error> {
        self.record_call("catalog".into())?;
        Ok(Some(self.catalog.lock().unwrap().values().cloned().collect()))
    }

    async fn register(&self, service: &Service) -> Result<(), Error> {
        self.record_call(format!("register {}", service.name))?;
        if self.rejected_name == Some(service.name.as_str()) {
            return Err(Error::new("refused"));
        }
        self.entries.lock().unwrap().insert(service.id.clone(), service.clone());
        self.sync_catalog();
        Ok(())
    }

    async fn deregister(&self, id: &str) -> Result<(), Error> {
        self.record_call(format!("deregister {id}"))?;
        // Removing an unknown service does not trigger a sync.
        if self.entries.lock().unwrap().remove(id).is_some() {
            self.sync_catalog();
        }
        Ok(())
    }
}

fn service(n: u32, name: &str, rev: u64) -> Service {
    let instance = InstanceId::derive(ClusterId(1), 1, n).to_string();
    let meta = [
        ("ekiden-cluster", ClusterId(1).to_string()),
        ("ekiden-node", "n1".to_owned()),
        ("ekiden-instance", instance.clone()),
        ("ekiden-rev", rev.to_string()),
    ];
    let meta = meta.into_iter().map(|(key, value)| (key.to_owned(), value)).collect();
    Service { id: instance, name: name.into(), tags: vec![], address: "10.0.0.1".into(), port: 31_000, meta }
}

fn target(revision: u64, services: &[Service]) -> SyncRequest {
    let services = services.iter().map(|it| (it.id.clone(), it.clone())).collect();
    let desired = DesiredServices { services, ..DesiredServices::default() };
    let owner = Owner { cluster: ClusterId(1), node: NodeId::new("n1"), agent: 0xa1 };
    SyncRequest { revision, generation: 9, owner, desired }
}

/// The sync task running against the mock.
struct Harness {
    consul: MockConsul,
    targets: watch::Sender<Option<SyncRequest>>,
    results: mpsc::UnboundedReceiver<Input>,
    written: BTreeSet<Writer>,
}

impl Harness {
    fn new(consul: MockConsul) -> Self {
        let (targets, watched) = watch::channel(None);
        let (sender, results) = mpsc::unbounded_channel();
        let metrics = Metrics::new(&prometheus::Registry::new()).unwrap();
        tokio::spawn(sync_loop(consul.clone(), watched, sender, metrics));
        Self { consul, targets, results, written: BTreeSet::new() }
    }

    async fn sync(&mut self, order: SyncRequest) -> Input {
        self.targets.send(Some(order)).unwrap();
        loop {
            match self.results.recv().await.unwrap() {
                Input::ConsulWriters { writers } => self.written = writers,
                response => return response,
            }
        }
    }

    fn calls(&self) -> Vec<String> {
        std::mem::take(&mut *self.consul.calls.lock().unwrap())
    }
}

#[tokio::test(start_paused = true)]
async fn registers_once_then_only_reads() {
    let mut desk = Harness::new(MockConsul::default());
    let web = service(1, "web", 1);
    assert_eq!(desk.sync(target(1, std::slice::from_ref(&web))).await, Input::Published { revision: 1 });
    assert_eq!(desk.calls(), ["list", "register web", "catalog"]);
    for _ in 0..3 {
        assert_eq!(desk.results.recv().await.unwrap(), Input::Published { revision: 1 });
        assert_eq!(desk.calls(), ["list", "catalog"], "nothing is written in the steady state");
    }
    desk.consul.entries.lock().unwrap().clear();
    desk.results.recv().await.unwrap();
    assert_eq!(desk.consul.names(), ["web"], "a registration deleted by someone else is restored");
    assert_eq!(desk.sync(target(2, &[])).await, Input::Published { revision: 2 });
    assert_eq!(desk.consul.names(), [] as [&str; 0]);
}

#[tokio::test(start_paused = true)]
async fn keeps_foreign_registrations() {
    let made = MockConsul::default();
    let foreign = Service { id: "db".into(), meta: BTreeMap::new(), ..service(7, "db", 0) };
    let neighbour = Service { id: "n2".into(), ..service(8, "web", 0) };
    let mut neighbour = neighbour;
    neighbour.meta.insert("ekiden-node".into(), "n2".into());
    for it in [foreign, neighbour] {
        made.entries.lock().unwrap().insert(it.id.clone(), it);
    }
    let mut desk = Harness::new(made);
    desk.sync(target(1, &[service(1, "api", 1)])).await;
    desk.sync(target(2, &[])).await;
    assert_eq!(desk.consul.names(), ["db", "web"]);
    let neighbour = Writer::Named(NodeId::new("n2"));
    assert_eq!(desk.written, BTreeSet::from([neighbour.clone()]), "the other writer is reported to the cluster");

    let mut last = target(3, &[]);
    last.desired.gone = GoneWriters { as_of: 9, writers: BTreeSet::from([neighbour]) };
    desk.sync(last).await;
    assert_eq!(desk.consul.names(), ["db"], "registrations of a removed node are cleaned up");
    desk.sync(target(4, &[])).await;
    assert_eq!(desk.written, BTreeSet::new());
}

#[tokio::test(start_paused = true)]
async fn retries_until_consul_is_available() {
    let made = MockConsul::default();
    *made.unavailable.lock().unwrap() = true;
    let mut desk = Harness::new(made);
    assert!(matches!(desk.sync(target(1, &[service(1, "web", 1)])).await, Input::PublishFailed { .. }));
    let begun = Instant::now();
    for _ in 0..10 {
        assert!(matches!(desk.results.recv().await.unwrap(), Input::PublishFailed { .. }));
    }
    let calls = desk.calls().len() as u64;
    assert!(calls < begun.elapsed().as_secs() + 6, "{calls} attempts");
    *desk.consul.unavailable.lock().unwrap() = false;
    let healed = Instant::now();
    assert_eq!(desk.results.recv().await.unwrap(), Input::Published { revision: 1 });
    assert!(healed.elapsed() <= RETRY_DELAY_MAX);
    assert_eq!(desk.consul.names(), ["web"]);
}

#[tokio::test(start_paused = true)]
async fn reports_published_only_after_catalog_sync() {
    let mut desk = Harness::new(MockConsul::default());
    *desk.consul.partitioned.lock().unwrap() = true;
    let web = service(1, "web", 1);
    let response = desk.sync(target(1, std::slice::from_ref(&web))).await;
    let reason = format!(
        "the Consul agent accepted the update, but the Consul servers do not list {}; see the Consul agent's log",
        web.id
    );
    assert_eq!(response, Input::PublishFailed { reason });
    assert_eq!(desk.calls(), ["list", "register web", "catalog", "register web", "catalog"]);
    *desk.consul.partitioned.lock().unwrap() = false;
    assert_eq!(desk.results.recv().await.unwrap(), Input::Published { revision: 1 }, "the registration is retried");

    *desk.consul.partitioned.lock().unwrap() = true;
    let Input::PublishFailed { reason } = desk.sync(target(2, &[])).await else {
        panic!("the catalog should still list the service")
    };
    assert!(reason.contains("still list"), "{reason}");
    assert_eq!(desk.consul.names(), [] as [&str; 0]);
    *desk.consul.partitioned.lock().unwrap() = false;
    assert_eq!(desk.results.recv().await.unwrap(), Input::Published { revision: 2 });
    assert_eq!(
        desk.consul.catalog.lock().unwrap().len(),
        0,
        "the removal is retried although the Consul agent has dropped the service"
    );
}

#[tokio::test(start_paused = true)]
async fn keeps_newer_registration_missing_from_catalog() {
    let mut desk = Harness::new(MockConsul::default());
    *desk.consul.partitioned.lock().unwrap() = true;
    let newer = service(1, "web", 99);
    desk.consul.entries.lock().unwrap().insert(newer.id.clone(), newer.clone());
    desk.sync(target(1, &[service(1, "api", 9)])).await;
    assert_eq!(desk.calls(), ["list", "catalog"]);
    assert_eq!(desk.consul.names(), ["web"]);
}

#[tokio::test(start_paused = true)]
async fn rejected_registration_does_not_block_others() {
    let mut desk = Harness::new(MockConsul { rejected_name: Some("bad"), ..MockConsul::default() });
    let response = desk.sync(target(1, &[service(1, "bad", 1), service(2, "web", 1)])).await;
    assert!(matches!(response, Input::PublishFailed { .. }));
    assert_eq!(desk.consul.names(), ["web"]);
}

#[tokio::test(start_paused = true)]
async fn rate_limits_registration_bursts() {
    let services: Vec<Service> = (0..200).map(|n| service(n, "web", 1)).collect();
    let mut desk = Harness::new(MockConsul::default());
    let begun = Instant::now();
    assert_eq!(desk.sync(target(1, &services)).await, Input::Published { revision: 1 });
    let took = begun.elapsed();
    assert!((Duration::from_millis(1_900)..Duration::from_millis(2_100)).contains(&took), "{took:?}");
}
