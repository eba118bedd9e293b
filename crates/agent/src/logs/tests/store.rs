//! Finding logs before and after their containers are removed.

use super::super::log_store::{LogStore, StoredLog};
use crate::blocking_pool::BlockingPool;
use crate::config::DiagnosticsConfig;
use crate::docker::LogFile;
use model::protocol::{LogQuery, LogSource};
use model::{AppId, InstanceId, PathId};
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

const DAY: Duration = Duration::from_hours(24);

fn instance(n: u64) -> InstanceId {
    format!("00000000-0000-8000-8000-{n:012x}").parse().unwrap()
}

fn app(id: &str) -> AppId {
    AppId::parse(id).unwrap()
}

/// A node's log store and Docker's log directory.
struct Node {
    dir: tempfile::TempDir,
    store: LogStore,
}

impl Node {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let config = DiagnosticsConfig { retention: DAY, app_bytes: 1_000 };
        let store = LogStore::new(dir.path(), config, BlockingPool::for_directories());
        fs::create_dir(dir.path().join("engine")).unwrap();
        Self { dir, store }
    }

    /// Creates a container's log in Docker's directory.
    fn log(&self, id: &str, n: u64, container: &str, text: &str) -> LogFile {
        let path = self.dir.path().join(format!("engine/{n}{container}-json.log"));
        fs::write(&path, text).unwrap();
        let source = LogSource { instance: instance(n), container: container.to_owned() };
        LogFile { app: app(id), source, path: Some(path) }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join("logs").join(name)
    }

    fn found(&self, query: &LogQuery) -> Vec<StoredLog> {
        let mut found = self.store.find(query);
        found.sort_by(|a, b| a.source.cmp(&b.source));
        found
    }
}

fn app_query(id: &str) -> LogQuery {
    LogQuery { apps: vec![app(id)], ..LogQuery::default() }
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap()
}

#[tokio::test]
async fn log_path_survives_container_removal() {
    let node = Node::new();
    let log = node.log("/pay/api", 1, "", "one\n");
    let engines = log.path.clone().unwrap();
    node.store.link_active(vec![log.clone()]).await;
    let place = node.path(&format!("pay_api/{}.log", instance(1)));
    assert_eq!(fs::read_link(&place).unwrap(), engines);
    let [found] = &node.found(&app_query("/pay/api"))[..] else { panic!("one") };
    assert_eq!((found.is_retained, &found.path), (false, &fs::canonicalize(&engines).unwrap()));
    let inode = fs::metadata(&place).unwrap().ino();

    fs::rename(&engines, engines.with_extension("log.1")).unwrap();
    fs::write(&engines, "two\n").unwrap();
    node.store.retain(vec![log]).await;
    fs::remove_dir_all(node.dir.path().join("engine")).unwrap();
    assert_eq!(read(&place), "two\n");
    assert_eq!(read(&place.with_extension("log.1")), "one\n", "rotated files are kept too");
    assert_eq!(fs::metadata(place.with_extension("log.1")).unwrap().ino(), inode, "nothing was copied");
    let [found] = &node.found(&app_query("/pay/api"))[..] else { panic!("one") };
    assert_eq!((found.is_retained, &found.path), (true, &place));
}

#[tokio::test]
async fn query_matches_only_requested_logs() {
    let node = Node::new();
    let logs = [
        ("/pay/api", 1, ""),
        ("/pay/api", 2, ""),
        ("/pay/db", 3, ""),
        ("/payment", 4, ""),
        ("/pod", 5, "web"),
        ("/pod", 5, "log"),
    ];
    let logs = logs.map(|(id, n, container)| node.log(id, n, container, "x\n"));
    node.store.link_active(logs.to_vec()).await;
    let numbers = |query: &LogQuery| node.found(query).iter().map(|it| it.source.clone()).collect::<Vec<_>>();
    let source = |n, container: &str| LogSource { instance: instance(n), container: container.to_owned() };
    let group = |path: &str| LogQuery { group: Some(PathId::parse(path).unwrap()), ..LogQuery::default() };
    assert_eq!(numbers(&group("/pay")), [source(1, ""), source(2, ""), source(3, "")], "/payment does not match");
    assert_eq!(numbers(&group("/pay/api")), [source(1, ""), source(2, "")], "a group path also matches an app");
    assert_eq!(numbers(&group("/")).len(), 6);
    assert_eq!(numbers(&app_query("/pay/db")), [source(3, "")]);
    let one = LogQuery { instances: vec![instance(2)], ..LogQuery::default() };
    assert_eq!(numbers(&one), [source(2, "")]);
    let part = LogQuery { container: Some("log".to_owned()), ..app_query("/pod") };
    assert_eq!(numbers(&part), [source(5, "log")]);
    // A container removed by someone else leaves a dangling link.
    fs::remove_file(node.dir.path().join("engine/3-json.log")).unwrap();
    assert_eq!(numbers(&app_query("/pay/db")), []);
}

#[tokio::test]
async fn prunes_by_age_and_size_keeping_newest() {
    let node = Node::new();
    let now = SystemTime::now();
    for n in 1..=4 {
        let log = node.log("/a.log/web", n, "", &"x".repeat(400));
        let file = fs::File::options().write(true).open(log.path.clone().unwrap()).unwrap();
        file.set_modified(now - Duration::from_hours(10 - n)).unwrap();
        node.store.retain(vec![log]).await;
    }
    let kept =
        |node: &Node| node.found(&app_query("/a.log/web")).iter().map(|it| it.source.instance).collect::<Vec<_>>();
    assert_eq!(kept(&node), [instance(3), instance(4)], "the others exceeded the size limit");
    node.store.prune(now + DAY - Duration::from_hours(6) - Duration::from_mins(1));
    assert_eq!(kept(&node), [instance(4)]);
    node.store.prune(now + DAY);
    assert_eq!(kept(&node), []);
    assert!(!node.path("a.log_web").exists(), "the empty directory is removed");
    let alive = node.log("/a.log/web", 9, "", "x\n");
    node.store.link_active(vec![alive]).await;
    node.store.prune(now + 100 * DAY);
    assert_eq!(kept(&node), [instance(9)], "a live container's log is kept however long it is idle");
}

#[tokio::test]
async fn tracks_containers_without_log_file() {
    let node = Node::new();
    let log = LogFile { path: None, ..node.log("/web", 1, "", "") };
    node.store.link_active(vec![log]).await;
    assert_eq!(node.found(&app_query("/web")), []);
    assert_eq!(
        node.store.without_file(&app_query("/web")),
        [LogSource { instance: instance(1), container: String::new() }]
    );
    assert_eq!(node.store.without_file(&app_query("/other")), []);
}
