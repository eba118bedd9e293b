//! Definitions: what is accepted is kept as it was meant.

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

/// As it is printed, without the version, which nobody has given it.
fn printed(it: impl serde::Serialize) -> Map<String, Value> {
    match serde_json::to_value(it) {
        Ok(Value::Object(mut fields)) => {
            fields.remove("version");
            fields
        }
        other => panic!("a definition is printed as {other:?}"),
    }
}

pub(super) fn app(bytes: &[u8]) {
    let Some(Ok((app, _))) = object(bytes).map(|it| definition::check(&it)) else { return };
    let (again, warnings) = definition::check(&printed(&app)).expect("what was printed is accepted");
    assert_eq!(again, app, "what was printed means something else");
    assert!(warnings.is_empty(), "what was printed is warned of: {warnings:?}");
    let typed = serde_json::to_value(&app).and_then(serde_json::from_value::<v2::App>);
    let typed = typed.expect("clients read what is printed");
    assert_eq!(typed, app, "clients read something else");
}

pub(super) fn pod(bytes: &[u8]) {
    let Some(Ok((pod, _))) = object(bytes).map(|it| definition::check_pod(&it)) else { return };
    let (again, warnings) = definition::check_pod(&printed(&pod)).expect("what was printed is accepted");
    assert_eq!(again, pod, "what was printed means something else");
    assert!(warnings.is_empty(), "what was printed is warned of: {warnings:?}");
}

pub(super) fn group(bytes: &[u8]) {
    let server = Server::new();
    let put = |body: &[u8]| server.ask("PUT /v2/groups/g?force=true", &[], body);
    if put(bytes).is_none_or(|it| it.status != 200) {
        return;
    }
    let before = definitions(&server);
    let there = server.ask("GET /v2/groups/g", &[], b"").expect("a request");
    if there.status == 200 {
        let again = put(there.text.as_bytes()).expect("a request");
        assert_eq!(again.status, 200, "what was read is refused: {}", again.text);
        assert_eq!(definitions(&server), before, "what was read and put back is something else");
    }
    check(&server.fake);
}

/// Every app and pod as it is wanted.
fn definitions(server: &Server) -> Vec<cluster::AppSpec> {
    server.fake.state().apps().filter(|it| !it.removing).map(|it| it.current.spec.clone()).collect()
}

/// How changes of an app are sent.
const WAYS: [(&str, &str); 3] = [
    ("PATCH /v2/apps/a?force=true", "application/json"),
    ("PATCH /v2/apps/a?force=true", "application/merge-patch+json"),
    ("PUT /v2/apps/a?force=true", "application/json"),
];

/// The first byte says what is there, and how it is changed.
pub(super) fn patch(bytes: &[u8]) {
    let Some((choice, change)) = bytes.split_first() else { return };
    let (line, kind) = WAYS[usize::from(choice / 8) % WAYS.len()];
    let samples = wire::testing::samples();
    let mut app = samples[usize::from(choice % 8) % samples.len()].clone();
    app["id"] = json!("/a");
    let server = Server::new();
    let posted = server.ask("POST /v2/apps", &[], app.to_string().as_bytes()).expect("a request");
    assert_eq!(posted.status, 201, "{}", posted.text);
    let send = || server.ask(line, &[("content-type", kind)], change);
    if send().is_none_or(|it| it.status != 200) {
        return;
    }
    let before = definitions(&server);
    // Who names the version that was there means something else by the same words.
    let names_version = object(change).is_some_and(|it| it.contains_key("version"));
    if !names_version {
        let again = send().expect("a request");
        assert_eq!(again.status, 200, "the same change is refused: {}", again.text);
        assert_eq!(definitions(&server), before, "the same change once more changes more");
    }
    let there = server.ask("GET /v2/apps/a", &[], b"").expect("a request");
    let there: Value = serde_json::from_str(&there.text).expect("JSON");
    let back = server.ask("PUT /v2/apps/a?force=true", &[], there["app"].to_string().as_bytes()).expect("a request");
    assert_eq!(back.status, 200, "what was read is refused: {}", back.text);
    assert_eq!(definitions(&server), before, "what was read and put back is something else");
    check(&server.fake);
}
