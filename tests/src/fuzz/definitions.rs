//! Fuzz targets that check that accepted definitions keep their meaning.

use super::history::check;
use super::server::Server;
use serde_json::{Map, Value, json};
use wire::definition;
use wire::v2;

fn object(bytes: &[u8]) -> Option<Map<String, Value>> {
    match serde_json::from_slice(bytes) {
        Ok(Value::Object(fields)) => Some(fields),
        _ => None,
    }
}

/// Serializes a definition without its `version`, which is unset.
fn serialize_definition(it: impl serde::Serialize) -> Map<String, Value> {
    match serde_json::to_value(it) {
        Ok(Value::Object(mut fields)) => {
            fields.remove("version");
            fields
        }
        other => panic!("definition serialized as {other:?}"),
    }
}

pub(super) fn app(bytes: &[u8]) {
    let Some(Ok((app, _))) = object(bytes).map(|it| definition::check(&it)) else { return };
    let (again, warnings) = definition::check(&serialize_definition(&app)).expect("the serialized app is accepted");
    assert_eq!(again, app, "the app changed in a round trip");
    assert!(warnings.is_empty(), "the serialized app has warnings: {warnings:?}");
    let typed = serde_json::to_value(&app).and_then(serde_json::from_value::<v2::App>);
    let typed = typed.expect("the client type parses the serialized app");
    assert_eq!(typed, app, "the client type parsed a different app");
}

pub(super) fn pod(bytes: &[u8]) {
    let Some(Ok((pod, _))) = object(bytes).map(|it| definition::check_pod(&it)) else { return };
    let (again, warnings) = definition::check_pod(&serialize_definition(&pod)).expect("the serialized pod is accepted");
    assert_eq!(again, pod, "the pod changed in a round trip");
    assert!(warnings.is_empty(), "the serialized pod has warnings: {warnings:?}");
}

pub(super) fn group(bytes: &[u8]) {
    let server = Server::new();
    let put = |body: &[u8]| server.request("PUT /v2/groups/g?force=true", &[], body);
    if put(bytes).is_none_or(|it| it.status != 200) {
        return;
    }
    let before = definitions(&server);
    let there = server.request("GET /v2/groups/g", &[], b"").expect("valid request");
    if there.status == 200 {
        let again = put(there.text.as_bytes()).expect("valid request");
        assert_eq!(again.status, 200, "writing the group back was rejected: {}", again.text);
        assert_eq!(definitions(&server), before, "writing the group back changed it");
    }
    check(&server.fake);
}

/// Returns the desired definition of every app and pod.
fn definitions(server: &Server) -> Vec<cluster::AppSpec> {
    server.fake.state().apps().filter(|it| !it.removing).map(|it| it.current.spec.clone()).collect()
}

/// The request line and content type of each way to change an app.
const UPDATE_REQUESTS: [(&str, &str); 3] = [
    ("PATCH /v2/apps/a?force=true", "application/json"),
    ("PATCH /v2/apps/a?force=true", "application/merge-patch+json"),
    ("PUT /v2/apps/a?force=true", "application/json"),
];

/// The first byte selects the existing app and the kind of request.
pub(super) fn patch(bytes: &[u8]) {
    let Some((choice, change)) = bytes.split_first() else { return };
    let (line, kind) = UPDATE_REQUESTS[usize::from(choice / 8) % UPDATE_REQUESTS.len()];
    let samples = wire::testing::samples();
    let mut app = samples[usize::from(choice % 8) % samples.len()].clone();
    app["id"] = json!("/a");
    let server = Server::new();
    let posted = server.request("POST /v2/apps", &[], app.to_string().as_bytes()).expect("valid request");
    assert_eq!(posted.status, 201, "{}", posted.text);
    let send = || server.request(line, &[("content-type", kind)], change);
    if send().is_none_or(|it| it.status != 200) {
        return;
    }
    let before = definitions(&server);
    // A change that names a version is not idempotent.
    let names_version = object(change).is_some_and(|it| it.contains_key("version"));
    if !names_version {
        let again = send().expect("valid request");
        assert_eq!(again.status, 200, "repeating the change was rejected: {}", again.text);
        assert_eq!(definitions(&server), before, "the change is not idempotent");
    }
    let there = server.request("GET /v2/apps/a", &[], b"").expect("valid request");
    let there: Value = serde_json::from_str(&there.text).expect("JSON");
    let back =
        server.request("PUT /v2/apps/a?force=true", &[], there["app"].to_string().as_bytes()).expect("valid request");
    assert_eq!(back.status, 200, "writing the app back was rejected: {}", back.text);
    assert_eq!(definitions(&server), before, "writing the app back changed it");
    check(&server.fake);
}
