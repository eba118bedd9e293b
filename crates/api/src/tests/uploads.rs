//! Uploaded images, with the leader's tasks and fake agents: who may use them, their copies and their collection.

use super::harness::{TestApi, TestResponse, app};
use super::transport::server::TestServer;
use crate::server::Limits;
use crate::testing::FakeControlPlane;
use background::image_copies::{ImageCopyTask, ImageSweepTask};
use background::runner::Task as _;
use cluster::state::format_version::FORMAT_VERSION;
use cluster::state::stored_images::UNUSED_IMAGE_KEPT_MS;
use cluster::{
    Command, Digest, ImageChange, NodeId, PROTOCOL_REVISION, PROTOCOL_REVISION_KEY, PathId, Principal, Rejected, Role,
    TokenOptions,
};
use control::truncated_sha256;
use futures::{SinkExt as _, StreamExt as _};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::client::IntoClientRequest as _;
use tokio_tungstenite::tungstenite::{Error, Message};
use wire::v3::UploadReply;

/// The tokens are named after their scopes.
const ADMIN: &str = "/";

/// Starts a cluster of three nodes.
async fn setup() -> TestServer {
    let world = TestApi::new();
    world.fake.add_node("n3", 4, 4096);
    world.fake.apply(Principal::Leader, Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    for node in ["n1", "n2", "n3"] {
        register(&world.fake, node);
    }
    for scope in [ADMIN, "/pay", "/shop", "/shop/prod"] {
        let role = if scope == ADMIN { Role::Admin } else { Role::Deployer };
        let (sum, name, scope) = (truncated_sha256(scope), scope.to_owned(), PathId::parse(scope).unwrap());
        let options = TokenOptions { sum, name, role, scope, for_ms: None, replaces: false, is_oidc_session: false };
        world.fake.apply(Principal::Leader, Command::AddToken { options }).unwrap();
    }
    let served = TestServer::start(world, Limits::default()).await;
    served.become_leader();
    served
}

fn register(fake: &FakeControlPlane, name: &str) {
    let mut node = cluster::NodeDescription::clone(&fake.state().node(&NodeId::new(name)).unwrap().description);
    node.versions.insert(PROTOCOL_REVISION_KEY.to_owned(), PROTOCOL_REVISION.to_string());
    fake.set_logs(name, Vec::new());
    fake.apply(Principal::Agent(node.id.clone()), Command::Register { node }).unwrap();
}

fn digest(content: &str) -> String {
    Digest::from_hash(Sha256::digest(content).into()).to_string()
}

fn config(layers: &[&str]) -> String {
    let digests: Vec<String> = layers.iter().map(|layer| digest(layer)).collect();
    json!({ "architecture": "amd64", "os": "linux", "rootfs": { "type": "layers", "diff_ids": digests } }).to_string()
}

#[derive(Debug)]
struct Uploaded {
    name: String,
    sent_layers: Vec<String>,
}

async fn upload(served: &TestServer, token: &str, app: &str, layers: &[&str]) -> Uploaded {
    try_upload(served, token, app, &config(layers), layers).await.unwrap()
}

/// Uploads as a client that has only the `known` layers, and sends junk for any other.
async fn try_upload(
    served: &TestServer,
    token: &str,
    app: &str,
    config: &str,
    known: &[&str],
) -> Result<Uploaded, String> {
    let mut request = format!("ws://{}/v3/images/upload?app={app}", served.address).into_client_request().unwrap();
    request.headers_mut().insert("authorization", format!("Bearer {token}").parse().unwrap());
    let stream = TcpStream::connect(served.address).await.unwrap();
    let mut socket = match tokio_tungstenite::client_async(request, stream).await {
        Err(Error::Http(response)) => return Err(response.status().to_string()),
        opened => opened.unwrap().0,
    };
    socket.send(Message::text(json!({ "configs": [config] }).to_string())).await.unwrap();
    let mut sent_layers = Vec::new();
    loop {
        let Message::Text(text) = socket.next().await.unwrap().unwrap() else { continue };
        let missing = match serde_json::from_str(&text).unwrap() {
            UploadReply::Missing(missing) => missing,
            UploadReply::Stored { image, .. } => return Ok(Uploaded { name: image, sent_layers }),
            UploadReply::Failed(reason) => return Err(reason),
            UploadReply::Built { .. } => panic!("nothing was built"),
        };
        for wanted in missing {
            let content = *known.iter().chain([&config]).find(|blob| digest(blob) == wanted).unwrap_or(&"junk");
            sent_layers.extend((content != config).then(|| content.to_owned()));
            socket.send(Message::binary(content.as_bytes().to_vec())).await.unwrap();
            socket.send(Message::binary(Vec::new())).await.unwrap();
        }
    }
}

async fn call(served: &TestServer, token: &str, line: &str, body: &Value) -> TestResponse {
    let bearer = format!("Bearer {token}");
    let headers = [("content-type", "application/json"), ("authorization", bearer.as_str())];
    served.world.send(line, &headers, if body.is_null() { String::new() } else { body.to_string() }).await
}

async fn deploy(served: &TestServer, token: &str, id: &str, image: &str) -> u16 {
    let mut definition = app(id, 0);
    definition["container"]["docker"]["image"] = json!(image);
    let status = call(served, token, "POST /v3/deploy", &json!({ "apps": [definition] })).await.status;
    served.world.fake.settle();
    status
}

async fn release(served: &TestServer, token: &str, id: &str, image: &str) -> u16 {
    let body = json!({ "content": { "file": "apps: {}", "images": { "web": image } } });
    call(served, token, &format!("PUT /v3/releases{id}"), &body).await.status
}

async fn listed(served: &TestServer, token: &str) -> Value {
    call(served, token, "GET /v3/images", &Value::Null).await.json()["images"].take()
}

/// Runs the leader's tasks until they have done all that is due.
async fn run_tasks(fake: &FakeControlPlane) {
    tokio::time::pause();
    let (mut copies, mut sweeps) =
        (ImageCopyTask::new(Arc::new(fake.clone())), ImageSweepTask::new(Arc::new(fake.clone())));
    for _ in 0..4 {
        tokio::time::sleep(Duration::from_mins(6)).await;
        sweeps.run().await;
        copies.run().await;
    }
    tokio::time::resume();
}

#[tokio::test]
async fn only_missing_layers_are_uploaded_even_through_a_follower() {
    let leader = setup().await;
    let follower = TestServer::start(TestApi::new(), Limits::default()).await;
    follower.become_follower(Some(leader.address.to_string()));
    let first = upload(&follower, "/shop", "/shop/web", &["base", "one"]).await;
    assert_eq!(first.sent_layers.len(), 2);
    let second = upload(&follower, "/shop", "/shop/web", &["base", "two"]).await;
    assert_eq!(second.sent_layers, ["two"]);
    let again = upload(&leader, "/shop", "/shop/web", &["base", "one"]).await;
    assert!(again.sent_layers.is_empty() && again.name == first.name && second.name != first.name);
    assert!(upload(&leader, "/shop", "/shop/worker", &["base", "two"]).await.sent_layers.is_empty());
    assert_eq!(listed(&leader, "/shop").await[0]["nodes"], json!(["n1", "n2"]));
}

#[tokio::test]
async fn another_scope_cannot_use_an_image_or_its_layers_although_it_knows_their_names() {
    let served = setup().await;
    let image = upload(&served, "/shop", "/shop/web", &["secret"]).await.name;
    assert_eq!(listed(&served, "/pay").await, json!([]));
    assert_eq!(deploy(&served, "/pay", "/pay/web", &image).await, 422);
    assert_eq!(release(&served, "/pay", "/pay/1", &image).await, 422);
    let borrowing = config(&["secret"]);
    assert_eq!(try_upload(&served, "/pay", "/shop/web", &borrowing, &[]).await.unwrap_err(), "403 Forbidden");
    let error = try_upload(&served, "/pay", "/pay/web", &borrowing, &[]).await.unwrap_err();
    assert!(error.contains("does not match"), "{error}");
    let shadowed =
        format!(r#"{},"RootFS":{{"diff_ids":["{}"]}}}}"#, config(&[]).strip_suffix('}').unwrap(), digest("secret"));
    for config in
        [shadowed.as_str(), "{}", &borrowing.replace("sha256:", "../"), &borrowing.replace("linux", "windows")]
    {
        assert!(try_upload(&served, "/pay", "/pay/web", config, &["secret"]).await.is_err(), "{config}");
    }
    assert_eq!(listed(&served, ADMIN).await.as_array().unwrap().len(), 1);

    // A release shares an image within its project, and an admin with anyone.
    assert_eq!(deploy(&served, "/shop/prod", "/shop/prod/web", &image).await, 422);
    assert_eq!(release(&served, "/shop", "/shop/1", &image).await, 201);
    assert_eq!(deploy(&served, "/shop/prod", "/shop/prod/web", &image).await, 202);
    assert_eq!(deploy(&served, ADMIN, "/pay/web", &image).await, 202);
    assert_eq!(deploy(&served, "/pay", "/pay/worker", &image).await, 202);
}

#[tokio::test]
async fn an_uploaded_image_satisfies_a_policy_that_requires_digests() {
    let served = setup().await;
    assert_eq!(call(&served, ADMIN, "PUT /v3/policies/shop", &json!({ "digests": true })).await.status, 200);
    let image = upload(&served, "/shop", "/shop/web", &["a"]).await.name;
    assert_eq!(deploy(&served, "/shop", "/shop/web", &image).await, 202);
    assert_eq!(deploy(&served, "/shop", "/shop/web", "web:1").await, 422);
}

#[tokio::test]
async fn a_lost_drained_or_wiped_holder_is_replaced_and_the_last_copy_stays() {
    let served = setup().await;
    let fake = &served.world.fake;
    let image = upload(&served, ADMIN, "/web", &["a"]).await.name;
    let holders = async || {
        run_tasks(fake).await;
        let image = listed(&served, ADMIN).await[0].take();
        assert_eq!(image["replicating"], false);
        image["nodes"].clone()
    };
    let agent = fake.state().node(&NodeId::new("n1")).unwrap().description.agent;
    let change = ImageChange::ReleaseHolder { image, agent };
    assert_eq!(fake.apply(Principal::Leader, Command::ChangeImages { change }).unwrap_err(), Rejected::NoChange);

    fake.apply(Principal::Leader, Command::MarkLost { node: NodeId::new("n1") }).unwrap();
    assert_eq!(listed(&served, ADMIN).await[0]["replicating"], true);
    assert_eq!(holders().await, json!(["n2", "n3"]));
    call(&served, ADMIN, "PUT /v3/nodes/n2/cordon", &json!({ "drain": true })).await;
    assert_eq!(holders().await, json!(["n2", "n3"]), "no other node can take over");
    register(fake, "n1");
    assert_eq!(holders().await, json!(["n1", "n3"]));
    assert!(fake.replace_images_on("n2", BTreeMap::new()).is_empty());
    assert_eq!(fake.replace_images_on("n3", BTreeMap::new()).len(), 1);
    assert_eq!(holders().await, json!(["n1", "n3"]));
    assert_eq!(fake.replace_images_on("n3", BTreeMap::new()).len(), 1);
}

#[tokio::test]
async fn only_old_images_that_no_version_or_release_names_are_collected() {
    let served = setup().await;
    let fake = &served.world.fake;
    let mut names = Vec::new();
    for layer in ["unused", "earlier", "current", "removed", "released"] {
        names.push(upload(&served, ADMIN, "/web", &[layer]).await.name);
    }
    for (id, image) in [("/web", &names[1]), ("/web", &names[2]), ("/removed", &names[3])] {
        assert_eq!(deploy(&served, ADMIN, id, image).await, 202);
    }
    assert_eq!(call(&served, ADMIN, "DELETE /v2/apps/removed", &Value::Null).await.status, 200);
    fake.settle();
    assert_eq!(release(&served, ADMIN, "/shop/1", &names[4]).await, 201);
    let essential = fake.state().essential_images(&["ekiden.localhost/web".to_owned()].into());
    assert_eq!(essential, [names[2].clone()].into(), "a node that is short of space keeps only this one");

    fake.advance_ms(UNUSED_IMAGE_KEPT_MS);
    names.push(upload(&served, ADMIN, "/web", &["new"]).await.name);
    run_tasks(fake).await;
    let unused = names.remove(0);
    names.sort();
    assert!(fake.state().stored_images().map(|(name, _)| name).eq(&names));
    assert!(fake.replace_images_on("n1", BTreeMap::new()).keys().eq(&names));
    assert_eq!(deploy(&served, ADMIN, "/web", &unused).await, 422);
}

#[tokio::test]
async fn a_restored_cluster_recovers_the_images_that_its_apps_name() {
    let served = setup().await;
    let fake = &served.world.fake;
    let image = upload(&served, ADMIN, "/web", &["a"]).await.name;
    assert_eq!(deploy(&served, ADMIN, "/web", &image).await, 202);
    // The state after an adoption: it has the app, but has never seen the upload.
    let mut encoded = rmp_serde::to_vec_named(&fake.state()).unwrap();
    let field = encoded.windows(7).position(|bytes| bytes == b"\xa6images").unwrap();
    encoded[field + 1] = b'_';
    fake.restore(rmp_serde::from_slice::<cluster::State>(&encoded).unwrap().indexed());
    assert_eq!(listed(&served, ADMIN).await, json!([]));
    run_tasks(fake).await;
    assert_eq!(listed(&served, ADMIN).await[0]["nodes"], json!(["n1", "n2"]));
}
