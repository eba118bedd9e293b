//! The snapshot store in a directory, in MinIO, and in a bucket that misbehaves.

use crate::blocking_pool::BlockingPool;
use crate::config::SnapshotKeys;
use crate::data::objects::Store;
use crate::data::snapshots::Selection;
use crate::data::take::evicted;
use crate::data::{Data, compress};
use crate::dirs::Dirs;
use futures::{StreamExt as _, TryStreamExt as _};
use model::protocol::{DataState, StoreLayout, TakeSnapshotRequest};
use model::{
    AppId, ClusterId, DataSnapshot, InstanceId, NodeId, PathId, Plaintext, Timestamp, Verification, VerificationOutcome,
};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command};
use std::sync::Arc;
use std::time::{Duration, Instant};
use store::download;

pub(super) fn snapshot(taken: u64, size: usize) -> DataSnapshot {
    let (name, app) = (PathId::parse("/pay/db").unwrap(), AppId::parse("/staging/db").unwrap());
    let volumes = vec!["data".to_owned()];
    DataSnapshot {
        name,
        taken: Timestamp(taken),
        app,
        volumes,
        bytes: 5,
        kept_bytes: size as u64,
        origin: model::SnapshotOrigin::default(),
        verification: None,
        verification_attempt: None,
        format: model::SnapshotFormat::default(),
    }
}

pub(super) fn passed() -> Verification {
    let outcome = VerificationOutcome::Passed;
    Verification { started: Timestamp(9), duration_ms: 1, node: NodeId::new("n1"), outcome }
}

pub(super) fn directory(path: &Path) -> store::Config {
    store::Config { store: path.display().to_string(), endpoint: None, region: None, key: None }
}

async fn keep(store: &Store, snapshot: &DataSnapshot, bytes: &[u8]) {
    keep_in(store, snapshot, bytes, StoreLayout::Nested).await;
}

pub(super) async fn keep_in(store: &Store, snapshot: &DataSnapshot, bytes: &[u8], layout: StoreLayout) {
    store.save(snapshot, bytes, layout).await.unwrap();
}

async fn read(store: &Store, snapshot: &DataSnapshot) -> Vec<u8> {
    let mut from = store.read(snapshot).await.unwrap();
    let read = tokio::task::spawn_blocking(move || {
        let mut all = Vec::new();
        from.read_to_end(&mut all).map(|_| all)
    });
    read.await.unwrap().unwrap()
}

async fn latest(store: &Store) -> Result<DataSnapshot, String> {
    store.find(&"/pay/db".parse().unwrap()).await
}

async fn keeps_finds_and_removes(config: &store::Config) {
    let store = Store::open(config).unwrap();
    // Large enough for a multipart upload.
    let bytes: Vec<u8> = (0..12_000_000_u32).map(|it| (it / 7) as u8).collect();
    let [old, new] = [1_000, 2_000].map(|it| snapshot(it, bytes.len()));
    keep_in(&store, &old, &bytes, StoreLayout::Escaped).await;
    keep(&store, &new, &bytes).await;
    assert_eq!(latest(&store).await.as_ref(), Ok(&new));
    assert_eq!(store.find(&old.id()).await.as_ref(), Ok(&old));
    assert!(store.find(&"/pay".parse().unwrap()).await.unwrap_err().contains("no such snapshot"));
    assert!(read(&store, &old).await == bytes && read(&store, &new).await == bytes);
    assert_eq!(store.list(None).await.unwrap(), [&old, &new].map(|it| (it.clone(), DataState::Kept)));
    for it in [&old, &new] {
        store.save_verification(it, &passed()).await.unwrap();
        assert!(Store::open(config).unwrap().find(&it.id()).await.unwrap().is_verified());
    }
    for it in [&old, &new, &new] {
        store.remove(&it.name, it.taken).await.unwrap();
    }
    assert!(store.list(None).await.unwrap().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_directory_is_a_store() {
    let temp = tempfile::tempdir().unwrap();
    keeps_finds_and_removes(&directory(&temp.path().join("new/snapshots"))).await;
    assert_eq!(fs::read_dir(temp.path().join("new/snapshots")).unwrap().count(), 0, "every object is removed");
}

/// A MinIO server with the bucket `snapshots`. It is killed on drop.
pub(super) struct Minio {
    process: Child,
    port: u16,
    dir: tempfile::TempDir,
}

impl Minio {
    const USER: &str = "ekiden";
    pub(super) const PASSWORD: &str = "not-a-secret";

    /// Returns `None` if MinIO is not installed.
    pub(super) fn start() -> Option<Self> {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir_all(dir.path().join("data/snapshots")).unwrap();
        let log = fs::File::create(dir.path().join("log")).unwrap();
        let port = test_ports::port();
        let mut command = Command::new("minio");
        command.args(["server", "--address", &format!("127.0.0.1:{port}"), "--certs-dir", "certs", "data"]);
        command.envs([("MINIO_ROOT_USER", Self::USER), ("MINIO_ROOT_PASSWORD", Self::PASSWORD)]);
        command.envs([("MINIO_BROWSER", "off"), ("MINIO_UPDATE", "off")]);
        command.current_dir(dir.path()).stdout(log.try_clone().unwrap()).stderr(log);
        Some(Self { process: command.spawn().ok()?, port, dir })
    }

    pub(super) fn config(&self, password: &str) -> store::Config {
        store::Config {
            store: "s3://snapshots/prod".to_owned(),
            endpoint: Some(format!("http://127.0.0.1:{}", self.port)),
            region: Some("us-east-1".to_owned()),
            key: Some((Self::USER.to_owned(), Plaintext::new(password.as_bytes().to_vec()))),
        }
    }

    pub(super) async fn wait_until_ready(&self) {
        let store = Store::open(&self.config(Self::PASSWORD)).unwrap();
        let deadline = Instant::now() + Duration::from_mins(2);
        while let Err(error) = store.list(None).await {
            let log = fs::read_to_string(self.dir.path().join("log")).unwrap();
            assert!(Instant::now() < deadline, "MinIO is not ready: {error}\n{log}");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
}

impl Drop for Minio {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bucket_is_a_store() {
    let Some(minio) = Minio::start() else {
        test_skip::skip("minio is not on PATH: run make test");
        return;
    };
    minio.wait_until_ready().await;
    keeps_finds_and_removes(&minio.config(Minio::PASSWORD)).await;
    assert!(Store::open(&minio.config("wrong-password")).unwrap().list(None).await.is_err());
}

#[tokio::test]
async fn a_damaged_newest_snapshot_is_an_error_and_can_be_removed() {
    let (old, new) = (snapshot(1_000, 4), snapshot(2_000, 4));
    let json = |it: &DataSnapshot| serde_json::to_string(it).unwrap();
    let empty_dump = DataSnapshot { volumes: Vec::new(), bytes: 0, ..new.clone() };
    for (extension, contents, expected) in [
        ("json", String::new(), "is damaged"),
        ("json", json(&old), "belongs to"),
        ("json", json(&empty_dump), "is an empty dump"),
        ("zst", "da".to_owned(), "has 2 of 4 bytes"),
    ] {
        let temp = tempfile::tempdir().unwrap();
        let store = Store::open(&directory(temp.path())).unwrap();
        for it in [&old, &new] {
            keep(&store, it, b"data").await;
        }
        let dir = temp.path().join("pay/db");
        fs::write(dir.join("unrelated.json"), "{}").unwrap();
        fs::write(dir.join(format!("{}.{extension}", new.taken)), contents).unwrap();

        let error = latest(&store).await.unwrap_err();
        assert!(error.contains(expected), "{error}");
        let states: Vec<_> = store.list(None).await.unwrap().into_iter().map(|it| it.1).collect();
        assert_eq!(states, [DataState::Kept, DataState::Broken(error)]);
        store.remove(&new.name, new.taken).await.unwrap();
        assert_eq!(latest(&store).await.as_ref(), Ok(&old));
    }
}

#[tokio::test]
async fn ignores_the_snapshots_of_a_store_inside_it() {
    let temp = tempfile::tempdir().unwrap();
    keep(&Store::open(&directory(&temp.path().join("prod"))).unwrap(), &snapshot(1_000, 4), b"data").await;
    assert_eq!(Store::open(&directory(temp.path())).unwrap().list(None).await, Ok(Vec::new()));
}

/// A manual snapshot that this cluster took of this volume, which is named after its app.
fn manual(taken: u64, cluster: u64, volume: u64) -> DataSnapshot {
    let mut snapshot = DataSnapshot { app: AppId::parse("/pay/db").unwrap(), ..snapshot(taken, 4) };
    snapshot.origin.cluster = Some(ClusterId(cluster));
    snapshot.origin.volume = Some(InstanceId::derive(ClusterId(cluster), volume, 0));
    snapshot
}

#[tokio::test]
async fn a_name_does_not_select_the_snapshot_of_a_new_volume() {
    let temp = tempfile::tempdir().unwrap();
    let store = Store::open(&directory(temp.path())).unwrap();
    let (real, empty) = (manual(1_000, 1, 1), manual(2_000, 1, 2));
    for it in [&real, &empty] {
        keep(&store, it, b"data").await;
    }
    assert!(latest(&store).await.unwrap_err().contains(&real.id().to_string()));
    assert_eq!(store.find(&empty.id()).await, Ok(empty));
}

#[test]
fn keep_spares_foreign_and_verified_snapshots_and_those_of_an_earlier_volume() {
    let verified = |taken| DataSnapshot { verification: Some(Box::new(passed())), ..manual(taken, 1, 2) };
    let (unknown, foreign, new) = (snapshot(1, 4), manual(2, 7, 1), manual(8, 1, 2));
    let request = TakeSnapshotRequest {
        name: new.name.clone(),
        at: new.taken,
        app: new.app.clone(),
        instance: None,
        reservation: new.origin.volume,
        data_id: None,
        volumes: Vec::new(),
        dump: None,
        keep: 1,
        cluster: new.origin.cluster,
        due: None,
        initial_data: None,
        layout: StoreLayout::Nested,
    };
    let stored = [unknown, foreign, manual(3, 1, 1), manual(4, 1, 1), verified(5), verified(6), manual(7, 1, 2), new];
    assert_eq!(evicted(&stored.map(|it| (it, DataState::Kept)), &request), [3, 5, 7].map(Timestamp));
}

#[tokio::test]
async fn a_directory_that_has_disappeared_is_an_error() {
    let temp = tempfile::tempdir().unwrap();
    let store = Store::open(&directory(temp.path())).unwrap();
    drop(temp);
    assert!(latest(&store).await.unwrap_err().starts_with("cannot list snapshot store"));
}

/// A read-only S3 service that closes the connection after 1000 bytes of each object.
struct Bucket {
    objects: BTreeMap<String, Vec<u8>>,
    /// Requests whose path contains this text get this status.
    failure: Option<(&'static str, u16)>,
}

impl Bucket {
    /// Serves two snapshots of these bytes.
    fn open(bytes: &[u8], failure: Option<(&'static str, u16)>) -> Store {
        let mut objects = BTreeMap::new();
        for it in [1_000, 2_000].map(|it| snapshot(it, bytes.len())) {
            objects.insert(format!("pay%252fdb/{}.json", it.taken), serde_json::to_vec(&it).unwrap());
            objects.insert(format!("pay%252fdb/{}.zst", it.taken), bytes.to_vec());
        }
        let (bucket, listener) = (Self { objects, failure }, TcpListener::bind("127.0.0.1:0").unwrap());
        let endpoint = Some(format!("http://{}", listener.local_addr().unwrap()));
        std::thread::spawn(move || listener.incoming().for_each(|it| bucket.respond(&it.unwrap())));
        let key = Some(("id".to_owned(), Plaintext::new(b"secret".to_vec())));
        Store::open(&store::Config { store: "s3://bucket".to_owned(), endpoint, region: None, key }).unwrap()
    }

    fn respond(&self, mut stream: &TcpStream) {
        let head: Vec<String> =
            BufReader::new(stream).lines().map(Result::unwrap).take_while(|it| !it.is_empty()).collect();
        let path = head[0].split(' ').nth(1).unwrap().replace("%3A", ":").replacen("%25", "%", 1);
        let mut send = |status: u16, headers: &str, length: usize, body: &[u8]| {
            let head = format!("HTTP/1.1 {status} -\r\nconnection: close\r\ncontent-length: {length}\r\n{headers}\r\n");
            let _ = stream.write_all(&[head.as_bytes(), body].concat());
        };
        if let Some((_, status)) = self.failure.filter(|it| path.contains(it.0)) {
            return send(status, "", 0, b"");
        }
        let Some(object) = path.strip_prefix("/bucket/").and_then(|it| self.objects.get(it)) else {
            let mut list = "<ListBucketResult>".to_owned();
            for (key, object) in &self.objects {
                let (size, time) = (object.len(), "<LastModified>2026-01-01T00:00:00Z</LastModified>");
                write!(list, "<Contents><Key>{key}</Key><Size>{size}</Size>{time}</Contents>").unwrap();
            }
            list += "</ListBucketResult>";
            return send(200, "", list.len(), list.as_bytes());
        };
        let range = head.iter().find_map(|it| it.strip_prefix("range: bytes=")?.split_once('-'));
        let (start, size) = (range.map_or(0, |it| it.0.parse().unwrap()), object.len());
        let headers = format!("content-range: bytes {start}-{}/{size}\r\n", size - 1);
        // Every other part has the status that `rclone serve s3` sends.
        send(
            if usize::is_multiple_of(start, 2000) { 200 } else { 206 },
            &headers,
            size - start,
            &object[start..size.min(start + 1000)],
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_download_continues_for_as_long_as_it_makes_progress() {
    let mut bytes = vec![0; 30_000];
    fastrand::Rng::with_seed(1).fill(&mut bytes);
    let store = Bucket::open(&bytes, None);
    assert!(read(&store, &latest(&store).await.unwrap()).await == bytes);
}

#[tokio::test(start_paused = true)]
async fn a_download_without_progress_fails() {
    use object_store::ObjectStoreExt as _;
    let objects = Arc::new(object_store::memory::InMemory::new());
    objects.put(&"short".into(), "data".into()).await.unwrap();
    for (path, expected) in [("short", "download failed after 4 of 9 bytes"), ("missing", "not found")] {
        let stream = download::resuming(objects.clone(), path.into(), 9, futures::stream::empty().boxed());
        let error = stream.try_collect::<Vec<_>>().await.unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_request_never_selects_an_older_snapshot() {
    for failure in [("02.000Z.json", 403), ("02.000Z.json", 404), ("02.000Z.json", 500), ("list-type", 403)] {
        let error = latest(&Bucket::open(b"data", Some(failure))).await.unwrap_err();
        assert!(error.contains("snapshot store s3://bucket") && error.contains(&failure.1.to_string()), "{error}");
    }
    let newest = latest(&Bucket::open(b"data", Some(("01.000Z.json", 403)))).await;
    assert_eq!(newest, Ok(snapshot(2_000, 4)), "an unreadable older snapshot does not matter");
}

fn compressed(content: &[u8]) -> Vec<u8> {
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut compressed = compress::create(file.path()).unwrap();
    compressed.write_all(content).unwrap();
    compress::finish(compressed).unwrap();
    fs::read(file.path()).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn damage_anywhere_in_a_snapshot_replaces_its_passed_verification() {
    let content: Vec<u8> = (0..50_000_u32).flat_map(|n| n.wrapping_mul(0x9e37_79b9).to_le_bytes()).collect();
    let intact = compressed(&content);
    for damaged_at in [None, Some(0), Some(intact.len() / 2), Some(intact.len() - 1)] {
        let temp = tempfile::tempdir().unwrap();
        let config = directory(&temp.path().join("snapshots"));
        let (store, stored, mut bytes) = (Store::open(&config).unwrap(), snapshot(1, intact.len()), intact.clone());
        if let Some(offset) = damaged_at {
            bytes[offset] ^= 0xff;
        }
        keep(&store, &stored, &bytes).await;
        store.save_verification(&stored, &passed()).await.unwrap();
        let data = Data::new(config, SnapshotKeys::Missing, Dirs::new(temp.path()), BlockingPool::for_data());
        data.record_damage(&stored, NodeId::new("n1")).await.unwrap();
        assert_eq!(latest(&store).await.unwrap().has_failed_verification(), damaged_at.is_some(), "{damaged_at:?}");
    }
}

#[test]
fn a_read_error_is_not_damage() {
    let (bytes, temp) = (compressed(b"rows"), tempfile::tempdir().unwrap());
    let unreadable = fs::File::open(temp.path()).unwrap();
    assert!(compress::find_damage(bytes[..8].chain(unreadable)).is_err());
    assert!(compress::find_damage(&bytes[..8]).unwrap().is_some());
}

#[tokio::test]
async fn snapshots_stay_listed_and_readable_after_the_cluster_changes_its_store() {
    use model::protocol::{DataResponse, DeliveredDefaults, DeliveredSecret, DeliveredStore};
    let [node, old, new] = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let shared = |path: &Path| {
        let url = path.display().to_string();
        let location = model::StoreLocation { url, endpoint: None, region: None, access_key_id: None };
        DeliveredStore { location, secret_access_key: DeliveredSecret(None) }
    };
    let own = directory(&node.path().join("snapshots"));
    let data = Data::new(own, SnapshotKeys::Generated, Dirs::new(node.path()), BlockingPool::for_data());
    let changes = [(None, vec![]), (Some(old.path()), vec![]), (Some(new.path()), vec![shared(old.path())])];
    for (taken, (store, earlier_stores)) in (1..).zip(changes) {
        data.apply_defaults(&DeliveredDefaults { store: store.map(shared), earlier_stores, ..Default::default() });
        keep(data.in_current_store().store().unwrap(), &snapshot(taken, 1), &[taken as u8]).await;
    }
    assert_eq!(data.list(Selection::All).await.unwrap().len(), 3);
    for taken in 1..=3 {
        let holder = data.in_store_of(&snapshot(taken, 1).id()).await.unwrap();
        assert_eq!(read(holder.store().unwrap(), &snapshot(taken, 1)).await, [taken as u8]);
    }
    assert!(data.in_current_store().encryption_key().await.is_err(), "a missing key must not mean no encryption");

    // An earlier store that is gone is reported, and blocks neither the list nor retention.
    drop(old);
    data.remove(&snapshot(1, 1).id()).await.unwrap();
    let listed = data.list(Selection::All).await.unwrap();
    assert!(matches!(&listed[..], [DataResponse::Snapshot(..), DataResponse::Incomplete { .. }]), "{listed:?}");
    assert!(data.in_store_of(&"/pay/db".parse().unwrap()).await.unwrap_err().contains("--forget-store"));
}

#[tokio::test]
async fn a_data_key_encrypts_new_dumps_and_a_drill_only_reads_them() {
    use model::protocol::{DeliveredDefaults, DeliveredSecret, DeliveredStore};
    use sha2::{Digest as _, Sha256};
    let [node, shared] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let url = shared.path().display().to_string();
    let location = model::StoreLocation { url, endpoint: None, region: None, access_key_id: None };
    let store = Some(DeliveredStore { location, secret_access_key: DeliveredSecret(None) });
    let key = store::encryption::Key::generate().text();
    let plain = DeliveredDefaults { store, ..Default::default() };
    let data_key = Some(model::snapshot_key_id(&Sha256::digest(key.expose())));
    let without_key = DeliveredDefaults { data_key, ..plain.clone() };
    let encrypted = DeliveredDefaults { keys: vec![DeliveredSecret(Some(key))], ..without_key.clone() };
    let own = directory(&node.path().join("snapshots"));
    let data = Data::new(own, SnapshotKeys::Generated, Dirs::new(node.path()), BlockingPool::for_data());
    let save = async |defaults: &DeliveredDefaults, taken| {
        data.apply_defaults(defaults);
        data.in_current_store().store()?.save(&snapshot(taken, 5), &b"a row"[..], StoreLayout::Nested).await
    };

    assert_eq!(save(&plain, 1).await, Ok(5));
    assert!(save(&without_key, 2).await.unwrap_err().contains("has not received the key"));
    let size = save(&encrypted, 3).await.unwrap() as usize;
    let file = shared.path().join(format!("pay/db/{}.zst", Timestamp(3)));
    let mut object = fs::read(&file).unwrap();
    assert!(object.len() == size && !object.windows(5).any(|bytes| bytes == b"a row"));

    data.apply_defaults(&DeliveredDefaults { is_read_only: true, ..encrypted }.for_agents());
    let holder = data.in_store_of(&snapshot(3, size).id()).await.unwrap();
    let store = holder.store().unwrap();
    for stored in [snapshot(1, 5), snapshot(3, size)] {
        assert_eq!(read(store, &store.find(&stored.id()).await.unwrap()).await, b"a row");
        assert!(store.save_verification(&stored, &passed()).await.unwrap_err().contains("drill"));
        assert!(store.remove(&stored.name, stored.taken).await.unwrap_err().contains("drill"));
    }
    assert_eq!(store.list(None).await.unwrap().len(), 2);

    object[size - 1] ^= 1;
    fs::write(&file, object).unwrap();
    let damaged = store.read(&snapshot(3, size)).await.unwrap();
    assert!(compress::find_damage(damaged).unwrap().unwrap().contains("encrypted data is damaged"));
}
