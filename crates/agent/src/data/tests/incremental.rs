//! Incremental snapshots, with the real restic.

use super::stores::{Minio, directory, keep_in, snapshot};
use super::volumes::{overwrite, volumes};
use crate::blocking_pool::BlockingPool;
use crate::config::SnapshotKeys;
use crate::data::Data;
use crate::data::changes::{Survey, renew_change_time, survey};
use crate::data::fake_bucket::FakeBucket;
use crate::data::incremental::{Backup, Method, obstacle};
use crate::data::restic::{Error, Supervision, Version, location, shows_damage};
use crate::data::snapshot_error::SnapshotError;
use crate::data::snapshots::Selection;
use crate::dirs::Dirs;
use model::protocol::{DataResponse, DataState, StoreLayout};
use model::{ClusterId, DataSnapshot, InstanceId, NodeId, Plaintext};
use std::fs::{self, File, Permissions};
use std::os::unix::fs::{FileExt as _, MetadataExt as _, PermissionsExt as _, chown, symlink};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicU64;
use std::time::SystemTime;
use tempfile::TempDir;
use tokio_util::sync::CancellationToken;
use walkdir::WalkDir;

const VOLUME: InstanceId = InstanceId::derive(ClusterId(1), 1, 0);

struct Node {
    data: Data,
    dir: TempDir,
}

fn keys(passwords: &[&str]) -> SnapshotKeys {
    let keys = passwords.iter().map(|password| Plaintext::new(password.as_bytes())).collect();
    SnapshotKeys::Configured { file: "/etc/key".into(), keys }
}

async fn has_restic() -> bool {
    Version::installed().await.map_or_else(|reason| test_skip::skip(&reason), |_| true)
}

fn random(bytes: usize) -> Vec<u8> {
    let mut contents = vec![0; bytes];
    fastrand::fill(&mut contents);
    contents
}

fn files(dir: &Path) -> Vec<PathBuf> {
    let entries = WalkDir::new(dir).into_iter().map(Result::unwrap);
    entries.filter(|entry| entry.file_type().is_file()).map(walkdir::DirEntry::into_path).collect()
}

fn size(dir: &Path) -> u64 {
    files(dir).iter().map(|file| file.metadata().unwrap().len()).sum()
}

impl Node {
    fn new(store: &store::Config, keys: SnapshotKeys) -> Self {
        let dir = tempfile::Builder::new().prefix("a %b# ").tempdir().unwrap();
        fs::create_dir_all(dir.path().join("volumes/-data")).unwrap();
        Self { data: Data::new(store.clone(), keys, Dirs::new(dir.path()), BlockingPool::for_data()), dir }
    }

    fn file(&self, name: &str) -> PathBuf {
        self.dir.path().join("volumes/-data").join(name)
    }

    async fn begin(&self) -> Box<Backup> {
        match self
            .data
            .begin_backup(VOLUME, &[snapshot(0, 0).name], volumes(&self.dir.path().join("volumes")))
            .await
            .unwrap()
        {
            Method::Incremental(backup) => backup,
            Method::Archive(reason) => panic!("{reason}"),
        }
    }

    /// Takes a snapshot, and runs `meanwhile` just before the pause.
    async fn take(&self, taken: u64, meanwhile: impl FnOnce()) -> DataSnapshot {
        let (mut backup, mut snapshot) = (self.begin().await, snapshot(taken, 0));
        let staging = backup.store_drafts().await.unwrap();
        meanwhile();
        let pass = backup.store_paused(&staging).await.unwrap();
        let last_pass = backup.upload(&staging, pass).await;
        backup.finish(last_pass, &mut snapshot).await.unwrap();
        snapshot
    }

    async fn take_stopped(&self, taken: u64) -> DataSnapshot {
        let (mut backup, mut snapshot) = (self.begin().await, snapshot(taken, 0));
        let last_pass = backup.store_stopped().await;
        backup.finish(last_pass, &mut snapshot).await.unwrap();
        snapshot
    }

    /// Returns the restored volume.
    async fn restore(&self, snapshot: &DataSnapshot) -> Result<PathBuf, Error> {
        let target = tempfile::tempdir_in(&self.dir).unwrap().keep();
        let watch = Supervision { cancelled: &CancellationToken::new(), bytes_written: &AtomicU64::new(0) };
        self.data.extract(snapshot.restic().unwrap(), Some(&target), watch).await?;
        Ok(target.join("-data"))
    }

    async fn states(&self) -> Vec<DataState> {
        let listed = self.data.list(Selection::All).await.unwrap().into_iter();
        listed.filter_map(|it| if let DataResponse::Snapshot(_, state) = it { Some(state) } else { None }).collect()
    }

    async fn remove(&self, snapshot: &DataSnapshot) {
        self.data.remove(&snapshot.id()).await.unwrap();
        let errors = self.data.prune().await;
        assert!(errors.is_empty(), "{errors:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn another_node_restores_the_files_as_they_were_in_the_pause() {
    if !has_restic().await {
        return;
    }
    let store = tempfile::tempdir().unwrap();
    let [source, target] = [&["a"][..], &["b", "a"]].map(|known| Node::new(&directory(store.path()), keys(known)));
    fs::write(source.file("secret-name"), "secret contents").unwrap();
    fs::hard_link(source.file("secret-name"), source.file("linked")).unwrap();
    chown(source.file("linked"), Some(12), Some(34)).unwrap();
    fs::set_permissions(source.file("linked"), Permissions::from_mode(0o6750)).unwrap();
    File::create(source.file("sparse")).unwrap().write_all_at(b"end", 32 << 20).unwrap();
    fs::create_dir(source.file("replaced")).unwrap();
    fs::write(source.file("deleted"), "").unwrap();
    let stored = source
        .take(1, || {
            fs::write(source.file("late"), "late").unwrap();
            fs::remove_file(source.file("deleted")).unwrap();
            fs::remove_dir(source.file("replaced")).unwrap();
            symlink(target.dir.path(), source.file("replaced")).unwrap();
        })
        .await;

    let restored = target.restore(&stored).await.unwrap();
    let [first, linked, sparse] =
        ["secret-name", "linked", "sparse"].map(|name| restored.join(name).metadata().unwrap());
    assert_eq!((linked.ino(), linked.uid(), linked.gid(), linked.mode() & 0o7777), (first.ino(), 12, 34, 0o6750));
    assert!(sparse.blocks() * 512 < 8 << 20, "{sparse:?}");
    assert_eq!(sparse.modified().unwrap(), source.file("sparse").metadata().unwrap().modified().unwrap());
    for name in ["linked", "sparse", "late"] {
        assert!(fs::read(restored.join(name)).unwrap() == fs::read(source.file(name)).unwrap(), "{name}");
    }
    assert_eq!(fs::read_link(restored.join("replaced")).unwrap(), target.dir.path());
    assert!(!restored.join("deleted").exists());
    for file in files(store.path()) {
        assert!(!fs::read(&file).unwrap().windows(6).any(|text| text == b"secret"), "{file:?}");
    }

    let without_key = Node::new(&directory(store.path()), keys(&["c"]));
    assert!(
        matches!(&without_key.states().await[..], [DataState::Broken(why)] if why.contains("lacks the key ca978112"))
    );
    assert_eq!(target.states().await, [DataState::Kept]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_adds_only_its_changes_and_removing_it_frees_them() {
    if !has_restic().await {
        return;
    }
    let store = tempfile::tempdir().unwrap();
    let node = Node::new(&directory(store.path()), SnapshotKeys::Generated);
    for number in 0..200 {
        fs::write(node.file(&number.to_string()), random(32 << 10)).unwrap();
    }
    let first = node.take_stopped(1).await;
    let full = size(store.path());
    for name in ["7", "107"] {
        fs::write(node.file(name), random(32 << 10)).unwrap();
    }
    let second = node.take(2, || {}).await;
    assert!(size(store.path()) - full < full / 20 && second.kept_bytes < first.kept_bytes / 20, "{second:?}");

    node.remove(&first).await;
    let restored = node.restore(&second).await.unwrap();
    for name in ["6", "7"] {
        assert!(fs::read(restored.join(name)).unwrap() == fs::read(node.file(name)).unwrap(), "{name}");
    }
    node.remove(&second).await;
    assert!(size(store.path()) < 4096, "{:?}", files(store.path()));
}

#[tokio::test(flavor = "multi_thread")]
async fn damage_is_recorded_and_does_not_reach_the_next_snapshot() {
    if !has_restic().await {
        return;
    }
    let store = tempfile::tempdir().unwrap();
    let node = Node::new(&directory(store.path()), keys(&["a"]));
    fs::write(node.file("rows"), random(100_000)).unwrap();
    let (earlier, damaged) = (node.take_stopped(0).await, node.take_stopped(1).await);
    let pack = files(store.path()).into_iter().max_by_key(|file| file.metadata().unwrap().len()).unwrap();
    let mut bytes = fs::read(&pack).unwrap();
    bytes[500] ^= 1;
    for contents in [Some(&bytes[..]), Some(&bytes[..500]), None] {
        contents.map_or_else(|| fs::remove_file(&pack), |contents| fs::write(&pack, contents)).unwrap();
        let restored = node.restore(&damaged).await;
        assert!(matches!(restored, Err(Error::Damaged(_))), "{restored:?}");
    }
    node.data.record_damage(&damaged, NodeId::new("n1")).await.unwrap();
    for snapshot in [&damaged, &earlier] {
        assert!(node.data.store().unwrap().find(&snapshot.id()).await.unwrap().has_failed_verification());
    }

    let next = node.take_stopped(2).await;
    node.remove(&earlier).await;
    node.remove(&damaged).await;
    assert!(fs::read(node.restore(&next).await.unwrap().join("rows")).unwrap() == fs::read(node.file("rows")).unwrap());
    let stored = next.restic().unwrap();
    fs::remove_file(store.path().join(format!("_restic/{}/snapshots/{}", stored.repository, stored.id))).unwrap();
    assert!(matches!(&node.states().await[..], [DataState::Broken(why)] if why.contains("is missing")));
}

#[tokio::test(flavor = "multi_thread")]
async fn another_node_may_prune_a_bucket_between_the_passes() {
    let Some(minio) = Minio::start() else {
        test_skip::skip("minio is not on PATH: run make test");
        return;
    };
    if !has_restic().await {
        return;
    }
    minio.wait_until_ready().await;
    let [source, other] = [(); 2].map(|()| Node::new(&minio.config(Minio::PASSWORD), keys(&["a"])));
    fs::write(source.file("rows"), "first").unwrap();
    let first = source.take_stopped(1).await;
    fs::write(source.file("more"), "second").unwrap();
    let (mut backup, mut second) = (source.begin().await, snapshot(2, 0));
    let staging = backup.store_drafts().await.unwrap();
    other.remove(&first).await;
    let pass = backup.store_paused(&staging).await.unwrap();
    let last_pass = backup.upload(&staging, pass).await;
    backup.finish(last_pass, &mut second).await.unwrap();
    assert!(other.data.prune().await.is_empty());

    let restored = other.restore(&second).await.unwrap();
    assert_eq!(["rows", "more"].map(|name| fs::read_to_string(restored.join(name)).unwrap()), ["first", "second"]);
    let repository = other.data.store().unwrap().repository(&second.restic().unwrap().repository).unwrap();
    assert_eq!(repository.list("snapshots").await.unwrap().len(), 1, "the draft is gone");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_pause_sends_no_request_and_a_backup_reads_nothing_of_other_apps() {
    if !has_restic().await {
        return;
    }
    let bucket = FakeBucket::start();
    bucket.add_snapshots("/pay/db/other", 100);
    let node = Node::new(&bucket.config(), keys(&["a"]));
    fs::write(node.file("early"), random(1 << 20)).unwrap();
    let (mut backup, mut stored) = (node.begin().await, snapshot(1, 0));
    let staging = backup.store_drafts().await.unwrap();
    fs::write(node.file("late"), "late").unwrap();
    let mut requests = bucket.take_requests();

    let pass = backup.store_paused(&staging).await.unwrap();
    assert!(bucket.take_requests().is_empty());
    assert!(size(&staging.dir) < 100 << 10, "only the changes are staged");
    fs::write(node.file("late"), "after the pause").unwrap();
    let last_pass = backup.upload(&staging, pass).await;
    backup.finish(last_pass, &mut stored).await.unwrap();

    let restored = node.restore(&stored).await.unwrap();
    assert_eq!(fs::read_to_string(restored.join("late")).unwrap(), "late");
    assert!(fs::read(restored.join("early")).unwrap() == fs::read(node.file("early")).unwrap());
    requests.extend(bucket.take_requests());
    assert!(requests.iter().all(|request| !request.key.contains("other")));

    // A node without a cache gets what it needs before the pause.
    let other = Node::new(&bucket.config(), keys(&["a"]));
    let (other, stored) = (&other.data, stored.restic().unwrap());
    let repository = other.store().unwrap().repository(&stored.repository).unwrap();
    other.stage(&other.open(&repository).await.unwrap(), &repository, &stored.id).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_fails_if_a_prune_has_deleted_data_that_it_needs() {
    if !has_restic().await {
        return;
    }
    let store = tempfile::tempdir().unwrap();
    let (node, rows) = (Node::new(&directory(store.path()), keys(&["a"])), random(100_000));
    fs::write(node.file("rows"), &rows).unwrap();
    let first = node.take_stopped(1).await;
    fs::write(node.file("rows"), "replaced").unwrap();
    let mut backup = node.begin().await;
    let staging = backup.store_drafts().await.unwrap();
    fs::write(node.file("rows"), &rows).unwrap();
    let pass = backup.store_paused(&staging).await.unwrap();
    node.remove(&first).await;
    let uploaded = backup.upload(&staging, pass).await;
    assert!(matches!(uploaded, Err(SnapshotError::Restic(Error::Damaged(_)))), "{uploaded:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pass_during_which_a_file_is_overwritten_never_becomes_the_snapshot() {
    if !has_restic().await {
        return;
    }
    let bucket = FakeBucket::start();
    let node = Node::new(&bucket.config(), keys(&["a"]));
    let file = node.file("rows");
    fs::write(&file, "old").unwrap();
    let (mut backup, mut stored) = (node.begin().await, snapshot(1, 0));
    bucket.on_request(move |request| {
        if request.method == "PUT" && request.key.contains("/snapshots/") {
            overwrite(&file).unwrap();
        }
        None
    });
    let first_pass = backup.store_stopped().await;
    assert!(matches!(first_pass, Err(SnapshotError::Changed)), "{first_pass:?}");
    assert_eq!(node.states().await, []);

    bucket.on_request(|_| None);
    let last_pass = backup.store_stopped().await;
    backup.finish(last_pass, &mut stored).await.unwrap();
    assert_eq!(fs::read_to_string(node.restore(&stored).await.unwrap().join("rows")).unwrap(), "new");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_of_the_default_store_restores_without_its_node() {
    if !has_restic().await {
        return;
    }
    let store = tempfile::tempdir().unwrap();
    let [lost, new] =
        [SnapshotKeys::Generated, SnapshotKeys::Missing].map(|keys| Node::new(&directory(store.path()), keys));
    // Release 0.4.0 kept the key only here.
    fs::write(lost.dir.path().join("snapshot-key"), "generated earlier\n").unwrap();
    fs::write(lost.file("rows"), "rows").unwrap();
    let stored = lost.take_stopped(1).await;
    drop(lost);
    assert_eq!(new.states().await, [DataState::Kept]);
    assert_eq!(fs::read_to_string(new.restore(&stored).await.unwrap().join("rows")).unwrap(), "rows");
}

#[tokio::test]
async fn a_store_of_archives_keeps_its_format_until_a_key_is_configured() {
    let store = tempfile::tempdir().unwrap();
    let [node, configured] =
        [SnapshotKeys::Generated, keys(&["a"])].map(|keys| Node::new(&directory(store.path()), keys));
    keep_in(node.data.store().unwrap(), &snapshot(1, 4), b"data", StoreLayout::Escaped).await;
    assert!(node.data.encryption_key().await.unwrap().is_none());
    assert!(configured.data.encryption_key().await.unwrap().is_some());
    node.remove(&snapshot(1, 4)).await;
    assert!(node.data.encryption_key().await.unwrap().is_none(), "also after the old archives have expired");
    assert!(files(store.path()).is_empty(), "a configured key is never stored");
}

#[test]
fn only_unsettled_files_get_a_new_change_time() {
    let temp = tempfile::tempdir().unwrap();
    let file = temp.path().join("file");
    fs::write(&file, "rows").unwrap();
    let times = || file.metadata().map(|it| ((it.ctime(), it.ctime_nsec()), it.modified().unwrap())).unwrap();
    let (changed, modified) = times();
    survey(temp.path(), Some(SystemTime::now() + std::time::Duration::from_secs(1))).unwrap();
    assert_eq!(times(), (changed, modified));
    survey(temp.path(), Some(SystemTime::UNIX_EPOCH)).unwrap();
    assert!(times().0 > changed && times().1 == modified);

    let (volume, before) = (tempfile::tempdir().unwrap(), times());
    symlink(temp.path(), volume.path().join("directory")).unwrap();
    symlink(&file, volume.path().join("file")).unwrap();
    for path in ["directory/file", "file"] {
        let _ = renew_change_time(&File::open(&volume).unwrap(), Path::new(path));
        assert_eq!(times(), before, "{path} was followed");
    }
}

#[test]
fn volumes_that_an_old_restic_would_change_are_archived() {
    let sparse = Survey { bytes: 100 << 30, hole_bytes: 99 << 30, ..Survey::default() };
    let raw_link = Survey { has_raw_link: true, ..Survey::default() };
    for (survey, first_version) in [(Survey { hole_bytes: 50 << 30, ..sparse }, 14), (sparse, 15), (raw_link, 17)] {
        for minor in 14..=18 {
            assert_eq!(obstacle(&survey, Version::new(minor)).is_none(), minor >= first_version, "{survey:?} {minor}");
        }
    }
}

#[test]
fn errors_of_the_network_and_of_the_node_are_not_damage() {
    let load = "Load(<data/aef32b6cd2>, 1112863, 0) returned error, retrying after 552ms:";
    assert!(shows_damage(&format!("{load} The specified key does not exist."), false));
    for line in [
        &format!("{load} unexpected EOF"),
        &format!("{load} connection refused"),
        "ignoring error for /data/a: write /part/data/a: no space left on device",
        "ignoring error for /data/a: lchown /part/data/a: no such file or directory",
    ] {
        assert!(!shows_damage(line, false), "{line}");
    }
}

#[test]
fn a_bucket_has_the_configured_endpoint_or_that_of_the_environment() {
    let mut store = directory(Path::new("s3://backups/prod/"));
    assert_eq!(location(&store, "r", |_| None), "s3:https://s3.amazonaws.com/backups/prod/r");
    let environment = |name: &str| (name == "AWS_ENDPOINT").then(|| "http://a:1/".to_owned());
    assert_eq!(location(&store, "r", environment), "s3:http://a:1/backups/prod/r");
    store.endpoint = Some("https://b".to_owned());
    assert_eq!(location(&store, "r", environment), "s3:https://b/backups/prod/r");
}
