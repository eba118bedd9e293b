//! The requests that a bucket receives, and buckets that reject some of them.

use super::stores::passed;
use crate::blocking_pool::BlockingPool;
use crate::config::SnapshotKeys;
use crate::data::Data;
use crate::data::fake_bucket::{BucketRequest, FakeBucket};
use crate::data::objects::Store;
use crate::data::restic::{Version, until_stalled};
use crate::data::snapshots::Selection;
use crate::dirs::Dirs;
use model::protocol::{DataResponse, DataState, DeliveredDefaults};
use model::{PathId, Plaintext, Verification, VerificationOutcome};
use std::collections::BTreeSet;
use std::time::Duration;
use tempfile::TempDir;

fn node(config: store::Config) -> (Data, TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let keys = SnapshotKeys::Configured { file: "/etc/key".into(), keys: vec![Plaintext::new(*b"a")] };
    (Data::new(config, keys, Dirs::new(dir.path()), BlockingPool::for_data()), dir)
}

#[tokio::test]
async fn the_requests_for_one_name_do_not_depend_on_other_names() {
    let mut counts = BTreeSet::new();
    for others in [0, 3000] {
        let (bucket, names) = (FakeBucket::start(), [PathId::parse("/shop/db").unwrap()]);
        bucket.add_snapshots("/shop/db", 3);
        let (data, _dir) = node(bucket.config());
        for app in ["/shop", "/shop/db/nested", "/shop/db2"] {
            bucket.add_snapshots(app, others);
        }
        if others > 0 {
            data.store().unwrap().uploads.put(&"_wal/other/summaries/1-1.json".into(), b"{}").await.unwrap();
            bucket.take_requests();
        }
        data.list(Selection::Names(&[])).await.unwrap();
        assert!(bucket.take_requests().is_empty());
        assert_eq!(data.list(Selection::Names(&names)).await.unwrap().len(), 3);
        data.list_windows(Some(&names)).await.unwrap();
        let newest = data.find_snapshot_or_moment(&"/shop/db".parse().unwrap()).await.unwrap();
        data.remove(&newest.id()).await.unwrap();
        counts.insert(bucket.take_requests().len());
    }
    assert_eq!(counts.len(), 1, "{counts:?}");
}

#[tokio::test]
async fn the_probe_costs_one_request_and_creates_no_directory() {
    let (bucket, pool) = (FakeBucket::start(), BlockingPool::for_data());
    bucket.add_snapshots("/db", 1100);
    let (data, dir) = node(bucket.config());
    assert_eq!(data.probe_store(&pool).await, None);
    assert_eq!(bucket.take_requests().len(), 1);
    bucket.on_request(|_| Some(403));
    assert!(data.probe_store(&pool).await.unwrap().starts_with("cannot list snapshot store"));

    let unused = dir.path().join("unused");
    let (data, _dir) = node(store::Config { store: unused.display().to_string(), ..bucket.config() });
    assert_eq!(data.probe_store(&pool).await, None);
    assert!(!unused.exists());
}

#[tokio::test]
async fn descriptions_are_read_once_and_changes_by_other_nodes_still_show() {
    let bucket = FakeBucket::start();
    bucket.add_snapshots("/db", 1100);
    let (data, _dir) = node(bucket.config());
    let list = async || data.in_current_store().store().unwrap().list(None).await.unwrap();
    let all = list().await;
    assert_eq!(all.iter().filter(|(_, state)| *state == DataState::Kept).count(), 1100);
    // The top level, two pages each of descriptions and of restic's snapshots, and the repository's configuration.
    assert_eq!(bucket.take_requests().len(), 1100 + 6);
    data.apply_defaults(&DeliveredDefaults::default());
    assert_eq!(list().await, all);
    assert_eq!(bucket.take_requests().len(), 6);

    let (other, first) = (Store::open(&bucket.config()).unwrap(), &all[0].0);
    other.find(&first.id()).await.unwrap();
    assert_eq!(bucket.take_requests().iter().filter(|request| request.method == "GET").count(), 1);
    for outcome in [VerificationOutcome::Passed, VerificationOutcome::Failed("damaged".to_owned())] {
        let result = Verification { outcome, ..passed() };
        other.save_verification(first, &result).await.unwrap();
        assert_eq!(list().await[0].0.verification.as_deref(), Some(&result));
    }
    other.remove(&first.name, first.taken).await.unwrap();
    assert_eq!(list().await, all[1..]);
}

#[tokio::test]
async fn a_listing_with_any_failed_request_is_not_complete() {
    let bucket = FakeBucket::start();
    bucket.add_snapshots("/shop/db", 2);
    node(bucket.config()).0.list(Selection::All).await.unwrap();
    for failing in bucket.take_requests() {
        for status in [400, 403] {
            let key = failing.key.clone();
            bucket.on_request(move |request| (request.key == key).then_some(status));
            if let Ok(listed) = node(bucket.config()).0.list(Selection::All).await {
                assert!(matches!(listed.last(), Some(DataResponse::Incomplete { .. })), "{failing:?}: {listed:?}");
            }
        }
    }
}

#[tokio::test]
async fn the_check_fails_if_any_request_of_a_backup_or_restore_does() {
    let bucket = FakeBucket::start();
    let (data, _dir) = node(bucket.config());
    let mut rules: Vec<fn(&BucketRequest) -> bool> = vec![
        |request| request.method == "PUT",
        |request| request.method == "GET",
        |request| request.method == "HEAD",
        |request| request.method == "LIST",
        |request| request.headers.contains_key("range"),
        |request| request.query.contains_key("uploads"),
        |request| request.query.contains_key("partNumber"),
        |request| request.method == "POST" && request.query.contains_key("uploadId"),
    ];
    if Version::installed().await.is_ok() {
        rules.push(|request| !request.headers["user-agent"].contains("object_store"));
    }
    for (index, is_denied) in rules.into_iter().enumerate() {
        bucket.on_request(move |request| is_denied(request).then_some(403));
        assert!(data.check_store().await.is_err(), "rule {index}");
    }
    bucket.on_request(|_| None);
    let endpoint = bucket.config().endpoint.map(|endpoint| format!("{endpoint}/bucket"));
    let error = node(store::Config { endpoint, ..bucket.config() }).0.check_store().await.unwrap_err();
    assert!(error.contains("include the bucket's name"), "{error}");
}

#[tokio::test]
async fn the_check_warns_of_a_service_that_has_no_multipart_uploads() {
    for status in [200, 501] {
        let bucket = FakeBucket::start();
        bucket.on_request(move |request| request.query.contains_key("uploads").then_some(status));
        let (data, _dir) = node(bucket.config());
        assert!(data.check_store().await.unwrap().unwrap().contains("8 MiB"), "{status}");
    }
}

#[tokio::test]
async fn the_check_passes_with_object_lock_and_without_checksums_and_shares_no_key() {
    for has_object_lock in [true, false] {
        let bucket = FakeBucket::start();
        bucket.on_request(move |request| {
            let has_checksum = request.headers.contains_key("x-amz-checksum-sha256");
            (request.method == "PUT" && has_checksum != has_object_lock).then_some(400)
        });
        let (data, _dir) = node(bucket.config());
        tokio::try_join!(data.check_store(), data.check_store()).unwrap();
        let writes = bucket.take_requests().into_iter().filter(|request| request.method == "PUT");
        assert_eq!(writes.map(|request| request.key).collect::<BTreeSet<_>>().len(), 4);
        assert!(data.store().unwrap().objects.list_with_delimiter(None).await.unwrap().common_prefixes.is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn restic_has_stalled_only_if_it_neither_transfers_nor_computes() {
    for (step, is_stalled) in
        [(Some((100, 1)), true), (Some((10_000, 0)), false), (Some((0, 50)), false), (None, false)]
    {
        let mut samples = 0;
        let watch = until_stalled(|| {
            samples += 1;
            step.map(|(bytes, ticks)| (bytes * samples, ticks * samples))
        });
        assert_eq!(tokio::time::timeout(Duration::from_hours(1), watch).await.is_ok(), is_stalled, "{step:?}");
    }
}
