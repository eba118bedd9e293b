//! Checks the definitions in the directory `EKIDEN_MARATHON_SAMPLES`, such as the examples in Marathon's documentation.
//! Each must round-trip or be rejected for a reason given in `docs/reference/api-v2.md`.

use crate::tests::harness::{TestApi, app};
use serde_json::{Map, Value, json};
use std::path::{Path, PathBuf};

/// An app or group found in a sample file.
enum Sample {
    App(Value),
    Group(Value),
}

fn files(directory: &Path, found: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files(&path, found);
        } else if path.extension().is_some_and(|it| it == "json") {
            found.push(path);
        }
    }
    found.sort();
}

/// Completes a partial definition to a small app.
fn complete_app(fields: Value) -> Value {
    let mut whole = app("/part", 0);
    let map: Map<String, Value> = match fields {
        Value::Object(map) if map.contains_key("containerPath") => {
            whole["container"]["volumes"] = json!([map]);
            Map::new()
        }
        Value::Object(map) if map.contains_key("protocol") => {
            [("healthChecks".to_owned(), json!([map]))].into_iter().collect()
        }
        Value::Object(map) if map.contains_key("docker") => {
            [("container".to_owned(), json!(map)), ("healthChecks".to_owned(), json!([]))].into_iter().collect()
        }
        Value::Object(map) => map,
        _ => Map::new(),
    };
    if map.get("container").is_some_and(|it| it["docker"].get("network").is_some()) {
        whole.as_object_mut().unwrap().remove("networks");
    }
    whole.as_object_mut().unwrap().extend(map);
    whole["instances"] = json!(0);
    whole
}

fn samples(value: Value) -> Vec<Sample> {
    const OF_PARTS: &[&str] = &["protocol", "containerPath", "docker", "container", "killSelection", "constraints"];
    let has = |name: &str| value.get(name).is_some();
    if let Value::Array(items) = value {
        return items.into_iter().flat_map(samples).collect();
    }
    if has("containers") || has("affectedApps") || has("appId") || has("task") || has("tasks") {
        return Vec::new();
    }
    if has("groups") {
        return vec![Sample::Group(value)];
    }
    for list in ["apps", "queue"] {
        if has(list) {
            return samples(value[list].clone());
        }
    }
    if has("app") {
        return samples(value["app"].clone());
    }
    if has("id") && ["cmd", "args", "container"].into_iter().any(has) {
        return vec![Sample::App(value)];
    }
    if !has("id") && OF_PARTS.iter().any(|it| has(it)) {
        return vec![Sample::App(complete_app(value))];
    }
    Vec::new()
}

/// Returns whether the documentation lists a restriction for this field.
fn is_documented(docs: &str, path: &str) -> bool {
    let mut names: Vec<&str> = path.split('/').filter(|it| !it.is_empty()).collect();
    names.reverse();
    let names = names.iter().map(|it| it.split('(').next().unwrap_or_default());
    let row = |name: &str| {
        let quoted = format!("{name}`");
        docs.lines().filter_map(|it| it.strip_prefix("| ")?.split_once(" | ")).any(|(field, text)| {
            field.contains(&quoted)
                && ["refused", "Refused", "at least", "allow-list", "only"].iter().any(|it| text.contains(it))
        })
    };
    names.into_iter().any(row)
}

fn assert_documented_rejection(docs: &str, file: &str, response: &crate::tests::harness::TestResponse) {
    assert_eq!(response.status, 422, "{file}: {}", response.text);
    for detail in response.json()["details"].as_array().unwrap_or_else(|| panic!("{file}: {}", response.text)) {
        let path = detail["path"].as_str().unwrap();
        // Marathon also rejects definitions with top-level errors.
        assert!(path == "/" || is_documented(docs, path), "{file}: {path} is not documented: {}", detail["errors"]);
        println!("{file}: rejected: {path}: {}", detail["errors"][0]);
    }
}

#[tokio::test]
async fn samples_are_accepted_or_rejected_as_documented() {
    let Some(directory) = std::env::var_os("EKIDEN_MARATHON_SAMPLES") else {
        test_skip::skip("EKIDEN_MARATHON_SAMPLES is not set");
        return;
    };
    let docs = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/api-v2.md")).unwrap();
    let mut found = Vec::new();
    files(Path::new(&directory), &mut found);
    let (mut accepted, mut refused) = (0, 0);
    for path in &found {
        let file = path.file_name().unwrap().to_string_lossy().into_owned();
        let Ok(value) = serde_json::from_str::<Value>(&std::fs::read_to_string(path).unwrap()) else { continue };
        if file.starts_with("event-bus") {
            continue;
        }
        for sample in samples(value) {
            let world = TestApi::with_commands();
            match sample {
                Sample::Group(group) => {
                    let response = world.call("PUT /v2/groups", group).await;
                    if response.status == 200 {
                        accepted += 1;
                    } else {
                        refused += 1;
                        assert_documented_rejection(&docs, &file, &response);
                    }
                }
                Sample::App(mut app) => {
                    app.as_object_mut().unwrap().remove("version");
                    let response = world.call("POST /v2/apps", app).await;
                    if response.status != 201 {
                        refused += 1;
                        assert_documented_rejection(&docs, &file, &response);
                        continue;
                    }
                    accepted += 1;
                    world.fake.settle();
                    let id = response.json()["id"].as_str().unwrap().to_owned();
                    let read = world.call(&format!("GET /v2/apps{id}"), Value::Null).await.json()["app"].clone();
                    let put = world.call(&format!("PUT /v2/apps{id}?force=true&strict=true"), read.clone()).await;
                    assert_eq!((put.status, &put.json()["version"]), (200, &read["version"]), "{file}: {}", put.text);
                }
            }
        }
    }
    println!("{} files: {accepted} accepted, {refused} rejected", found.len());
    assert!(accepted > 0 && refused > 0);
}
