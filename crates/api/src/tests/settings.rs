//! The cluster settings.

use super::harness::TestApi;
use cluster::state::format_version::FORMAT_VERSION;
use cluster::{Command, Grants, PROTOCOL_REVISION, PROTOCOL_REVISION_KEY, Principal};
use serde_json::{Value, json};

const KEY: &str = "the-snapshot-key-of-32-characters";

fn setup(grants: &Grants) -> TestApi {
    let world = TestApi::new();
    world.fake.apply(Principal::Leader, Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    for known in world.fake.state().nodes() {
        let mut node = cluster::NodeDescription { grants: grants.clone(), ..(*known.description).clone() };
        node.versions.insert(PROTOCOL_REVISION_KEY.to_owned(), PROTOCOL_REVISION.to_string());
        world.fake.apply(Principal::Agent(node.id.clone()), Command::Register { node }).unwrap();
    }
    world
}

#[tokio::test]
async fn secrets_are_neither_returned_nor_stored_in_plaintext() {
    let world = setup(&Grants::default());
    let store = json!({ "url": "s3://b/prod/", "accessKeyId": "id", "secretAccessKey": "the-secret" });
    let changed = world.call("PATCH /v3/settings", json!({ "snapshotStore": store, "snapshotKeys": [KEY] })).await;
    assert_eq!(changed.json()["snapshotStore"], json!({ "url": "s3://b/prod", "accessKeyId": "id" }));
    let shown = world.call("GET /v3/settings?check=true", Value::Null).await;
    assert!(!changed.text.contains("the-") && !shown.text.contains("the-"), "{}", shown.text);
    let state = world.fake.state();
    assert_ne!(state.node_defaults().keys[0].sealed.as_bytes(), KEY.as_bytes());
}

#[tokio::test]
async fn a_bad_change_changes_nothing() {
    let world = setup(&Grants::default());
    let with_store = |store: Value| json!({ "exec": true, "snapshotStore": store, "snapshotKeys": [KEY] });
    for (body, reason) in [
        (with_store(json!({ "url": "/read-only" })), "read-only file system"),
        (with_store(json!({ "url": "backups" })), "absolute path"),
        (with_store(json!({ "url": "s3://" })), "absolute path"),
        (with_store(json!({ "url": "/mnt", "region": "eu" })), "only to an s3"),
        (with_store(json!({ "url": "s3://b", "endpoint": "minio:9000" })), "must be a URL"),
        (with_store(json!({ "url": "s3://b", "accessKeyId": "id" })), "or neither"),
        (json!({ "snapshotStore": { "url": "/mnt" } }), "needs a snapshot key"),
        (json!({ "snapshotKeys": ["short"] }), "openssl rand"),
    ] {
        let response = world.call("PATCH /v3/settings", body).await;
        assert!(response.status == 422 && response.text.contains(reason), "{} {}", response.status, response.text);
        assert!(cluster::is_default(world.fake.state().node_defaults()));
    }
    let forced = world.call("PATCH /v3/settings?force=true", with_store(json!({ "url": "/read-only" }))).await;
    assert_eq!(forced.status, 200, "{}", forced.text);
}

#[tokio::test]
async fn a_recovery_key_needs_a_working_store_and_agents_that_encrypt() {
    const FIRST: &str = "age1t7rxyev2z3rw82stdlrrepyc39nvn86l5078zqkf5uasdy86jp6svpy7pa";
    const SECOND: &str = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p";
    let dir = tempfile::tempdir().unwrap();
    let change =
        |url: &std::path::Path, key| json!({ "snapshotStore": { "url": url }, "recoveryKey": { "publicKey": key } });
    let (old, world) = (TestApi::new(), setup(&Grants::default()));
    old.fake.apply(Principal::Leader, Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    for (api, body, reason) in [
        (&old, change(dir.path(), FIRST), "too old to encrypt"),
        (&world, change(&dir.path().join("unmounted"), FIRST), "fails on the leader"),
        (&world, change(dir.path(), "AGE-SECRET-KEY-1"), "age public key"),
        (&world, json!({ "recoveryKey": { "publicKey": FIRST } }), "needs a store"),
    ] {
        let response = api.call("PATCH /v3/settings", body).await;
        assert!(response.status >= 400 && response.text.contains(reason), "{} {}", response.status, response.text);
        assert!(cluster::is_default(api.fake.state().node_defaults()));
    }

    let first = world.call("PATCH /v3/settings", change(dir.path(), FIRST)).await;
    assert!(first.status == 200 && !first.text.contains(FIRST), "{}", first.text);
    let data_key = || world.fake.state().node_defaults().recovery.clone().unwrap().data_key;
    let wrong_copy = world.call("PATCH /v3/settings", json!({ "recoveryKey": { "publicKey": SECOND } })).await;
    assert!(wrong_copy.status == 422 && wrong_copy.text.contains("not the cluster's"), "{}", wrong_copy.text);
    for (body, is_confirmed, rotates) in [
        (json!({ "recoveryKey": { "publicKey": FIRST, "confirmed": true } }), true, false),
        (json!({ "recoveryKey": { "publicKey": FIRST } }), true, false),
        (json!({ "snapshotKeys": [KEY] }), true, true),
        (json!({ "recoveryKey": { "publicKey": SECOND, "replace": true } }), false, true),
    ] {
        let before = data_key();
        let settings = world.call("PATCH /v3/settings", body).await.json();
        assert_eq!((&settings["recovery"]["keyConfirmed"], data_key() != before), (&json!(is_confirmed), rotates));
    }
}

#[tokio::test]
async fn a_node_overrides_exec_in_both_directions() {
    let plain = Grants::default;
    for (grants, expected) in
        [(plain(), [false, true]), (plain().with_exec(), [true; 2]), (plain().without_exec(), [false; 2])]
    {
        let world = setup(&grants);
        for (exec, expected) in [false, true].into_iter().zip(expected) {
            assert_eq!(world.call("PATCH /v3/settings", json!({ "exec": exec })).await.status, 200);
            let shown = world.call("GET /v3/settings?check=true", Value::Null).await.json();
            assert_eq!(shown["nodes"][0]["exec"], expected, "{grants:?} with exec = {exec}");
        }
    }
}
