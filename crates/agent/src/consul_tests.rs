//! Tests of Consul synchronization against a mock.

use super::*;
use model::catalog::Gone;
use model::{ClusterId, InstanceId, NodeId};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

#[derive(Clone, Default)]
struct Made {
    entries: Arc<Mutex<BTreeMap<String, Service>>>,
    /// The Consul servers' catalog.
    known: Arc<Mutex<BTreeMap<String, Service>>>,
    /// The Consul agent silently fails to sync with its servers.
    cut: Arc<Mutex<bool>>,
    away: Arc<Mutex<bool>>,
    /// Registrations with this name are rejected.
    picky: Option<&'static str>,
    calls: Arc<Mutex<Vec<String>>>,
}

impl Made {
    fn answer(&self, call: String) -> Result<(), Error> {
        self.calls.lock().unwrap().push(call);
        if *self.away.lock().unwrap() { Err(Error::new("away")) } else { Ok(()) }
    }

    fn pass_on(&self) {
        if !*self.cut.lock().unwrap() {
            self.known.lock().unwrap().clone_from(&self.entries.lock().unwrap());
        }
    }

    fn names(&self) -> Vec<String> {
        self.entries.lock().unwrap().values().map(|it| it.name.clone()).collect()
    }
}

impl Registry for Made {
    async fn list(&self) -> Result<Vec<Service>, Error> {
        self.answer("list".into())?;
        Ok(self.entries.lock().unwrap().values().cloned().collect())
    }

    async fn catalog(&self) -> Result<Option<Vec<Service>>, Error> {
        self.answer("catalog".into())?;
        Ok(Some(self.known.lock().unwrap().values().cloned().collect()))
    }

    async fn register(&self, service: &Service) -> Result<(), Error> {
        self.answer(format!("register {}", service.name))?;
        if self.picky == Some(service.name.as_str()) {
            return Err(Error::new("refused"));
        }
        self.entries.lock().unwrap().insert(service.id.clone(), service.clone());
        self.pass_on();
        Ok(())
    }

    async fn deregister(&self, id: &str) -> Result<(), Error> {
        self.answer(format!("deregister {id}"))?;
        // Removing an unknown service does not trigger a sync.
        if self.entries.lock().unwrap().remove(id).is_some() {
            self.pass_on();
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

fn order(revision: u64, services: &[Service]) -> Order {
    let services = services.iter().map(|it| (it.id.clone(), it.clone())).collect();
    let wish = Wish { services, ..Wish::default() };
    let owner = Owner { cluster: ClusterId(1), node: NodeId::new("n1"), agent: 0xa1 };
    Order { revision, generation: 9, owner, wish }
}

/// The sync task running against the mock.
struct Desk {
    made: Made,
    orders: watch::Sender<Option<Order>>,
    answers: mpsc::UnboundedReceiver<Input>,
    written: BTreeSet<Writer>,
}

impl Desk {
    fn new(made: Made) -> Self {
        let (orders, watched) = watch::channel(None);
        let (sender, answers) = mpsc::unbounded_channel();
        let metrics = Metrics::new(&prometheus::Registry::new()).unwrap();
        tokio::spawn(keep(made.clone(), watched, sender, metrics));
        Self { made, orders, answers, written: BTreeSet::new() }
    }

    async fn order(&mut self, order: Order) -> Input {
        self.orders.send(Some(order)).unwrap();
        loop {
            match self.answers.recv().await.unwrap() {
                Input::Written { writers } => self.written = writers,
                answer => return answer,
            }
        }
    }

    fn calls(&self) -> Vec<String> {
        std::mem::take(&mut *self.made.calls.lock().unwrap())
    }
}

#[tokio::test(start_paused = true)]
async fn registers_once_then_only_reads() {
    let mut desk = Desk::new(Made::default());
    let web = service(1, "web", 1);
    assert_eq!(desk.order(order(1, std::slice::from_ref(&web))).await, Input::Published { revision: 1 });
    assert_eq!(desk.calls(), ["list", "register web", "catalog"]);
    for _ in 0..3 {
        assert_eq!(desk.answers.recv().await.unwrap(), Input::Published { revision: 1 });
        assert_eq!(desk.calls(), ["list", "catalog"], "nothing is written in the steady state");
    }
    desk.made.entries.lock().unwrap().clear();
    desk.answers.recv().await.unwrap();
    assert_eq!(desk.made.names(), ["web"], "a registration deleted by someone else is restored");
    assert_eq!(desk.order(order(2, &[])).await, Input::Published { revision: 2 });
    assert_eq!(desk.made.names(), [] as [&str; 0]);
}

#[tokio::test(start_paused = true)]
async fn keeps_foreign_registrations() {
    let made = Made::default();
    let foreign = Service { id: "db".into(), meta: BTreeMap::new(), ..service(7, "db", 0) };
    let neighbour = Service { id: "n2".into(), ..service(8, "web", 0) };
    let mut neighbour = neighbour;
    neighbour.meta.insert("ekiden-node".into(), "n2".into());
    for it in [foreign, neighbour] {
        made.entries.lock().unwrap().insert(it.id.clone(), it);
    }
    let mut desk = Desk::new(made);
    desk.order(order(1, &[service(1, "api", 1)])).await;
    desk.order(order(2, &[])).await;
    assert_eq!(desk.made.names(), ["db", "web"]);
    let neighbour = Writer::Named(NodeId::new("n2"));
    assert_eq!(desk.written, BTreeSet::from([neighbour.clone()]), "the other writer is reported to the cluster");

    let mut last = order(3, &[]);
    last.wish.gone = Gone { as_of: 9, writers: BTreeSet::from([neighbour]) };
    desk.order(last).await;
    assert_eq!(desk.made.names(), ["db"], "registrations of a removed node are cleaned up");
    desk.order(order(4, &[])).await;
    assert_eq!(desk.written, BTreeSet::new());
}

#[tokio::test(start_paused = true)]
async fn retries_until_consul_is_available() {
    let made = Made::default();
    *made.away.lock().unwrap() = true;
    let mut desk = Desk::new(made);
    assert!(matches!(desk.order(order(1, &[service(1, "web", 1)])).await, Input::PublishFailed { .. }));
    let begun = Instant::now();
    for _ in 0..10 {
        assert!(matches!(desk.answers.recv().await.unwrap(), Input::PublishFailed { .. }));
    }
    let calls = desk.calls().len() as u64;
    assert!(calls < begun.elapsed().as_secs() + 6, "{calls} attempts");
    *desk.made.away.lock().unwrap() = false;
    let healed = Instant::now();
    assert_eq!(desk.answers.recv().await.unwrap(), Input::Published { revision: 1 });
    assert!(healed.elapsed() <= AGAIN_MAX);
    assert_eq!(desk.made.names(), ["web"]);
}

#[tokio::test(start_paused = true)]
async fn reports_published_only_after_catalog_sync() {
    let mut desk = Desk::new(Made::default());
    *desk.made.cut.lock().unwrap() = true;
    let web = service(1, "web", 1);
    let answer = desk.order(order(1, std::slice::from_ref(&web))).await;
    let reason = format!(
        "its agent took what it was told, but Consul's servers do not know {}; the log of the Consul agent says why",
        web.id
    );
    assert_eq!(answer, Input::PublishFailed { reason });
    assert_eq!(desk.calls(), ["list", "register web", "catalog", "register web", "catalog"]);
    *desk.made.cut.lock().unwrap() = false;
    assert_eq!(desk.answers.recv().await.unwrap(), Input::Published { revision: 1 }, "the registration is retried");

    *desk.made.cut.lock().unwrap() = true;
    let Input::PublishFailed { reason } = desk.order(order(2, &[])).await else {
        panic!("the catalog should still list the service")
    };
    assert!(reason.contains("still name"), "{reason}");
    assert_eq!(desk.made.names(), [] as [&str; 0]);
    *desk.made.cut.lock().unwrap() = false;
    assert_eq!(desk.answers.recv().await.unwrap(), Input::Published { revision: 2 });
    assert_eq!(
        desk.made.known.lock().unwrap().len(),
        0,
        "the removal is retried although the Consul agent has dropped the service"
    );
}

#[tokio::test(start_paused = true)]
async fn keeps_newer_registration_missing_from_catalog() {
    let mut desk = Desk::new(Made::default());
    *desk.made.cut.lock().unwrap() = true;
    let newer = service(1, "web", 99);
    desk.made.entries.lock().unwrap().insert(newer.id.clone(), newer.clone());
    desk.order(order(1, &[service(1, "api", 9)])).await;
    assert_eq!(desk.calls(), ["list", "catalog"]);
    assert_eq!(desk.made.names(), ["web"]);
}

#[tokio::test(start_paused = true)]
async fn rejected_registration_does_not_block_others() {
    let mut desk = Desk::new(Made { picky: Some("bad"), ..Made::default() });
    let answer = desk.order(order(1, &[service(1, "bad", 1), service(2, "web", 1)])).await;
    assert!(matches!(answer, Input::PublishFailed { .. }));
    assert_eq!(desk.made.names(), ["web"]);
}

#[tokio::test(start_paused = true)]
async fn rate_limits_registration_bursts() {
    let services: Vec<Service> = (0..200).map(|n| service(n, "web", 1)).collect();
    let mut desk = Desk::new(Made::default());
    let begun = Instant::now();
    assert_eq!(desk.order(order(1, &services)).await, Input::Published { revision: 1 });
    let took = begun.elapsed();
    assert!((Duration::from_millis(1_900)..Duration::from_millis(2_100)).contains(&took), "{took:?}");
}
