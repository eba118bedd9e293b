//! Checks that every list and map in a definition has a size limit and is parsed in linear time.
//!
//! The fields come from the OpenAPI schemas, so that none is missed. Work is counted, not timed ([`wire::work`]).

use crate::tests::harness::{TestApi, app};
use cluster::{AppId, PathId, Settings};
use serde_json::{Map, Value, json};
use wire::limits::{APPS_MAX, ENTRIES_MAX, ITEMS_MAX, LISTS, items_max};
use wire::{json, parse, work};

/// Allowed growth in percent when the input doubles. Lookups add a logarithmic factor: a fifth more from 32 to 64
/// items.
const GROWTH_PERCENT_MAX: u64 = 250;

/// The type of request body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    App,
    Pod,
    Group,
    Updates,
    TaskIds,
    InstanceIds,
}

/// Returns settings with a default image for plain commands.
fn settings_with_command_image() -> Settings {
    Settings { command_image: "alpine:3".to_owned(), ..Settings::default() }
}

/// Returns the validation errors of a body.
fn validate(kind: Kind, text: &str) -> Vec<String> {
    let value = json::parse(text.as_bytes()).unwrap();
    let id = AppId::parse("/a").unwrap();
    let settings = Settings::default();
    let fields = || value.as_object().cloned().unwrap_or_else(Map::new);
    let items = || value.as_array().cloned().unwrap_or_default();
    let read = match kind {
        Kind::App => parse::app(&id, &fields(), &settings).map(drop),
        Kind::Pod => parse::pod(&id, &fields(), &settings_with_command_image()).map(drop),
        Kind::Group => parse::group(&PathId::root(), &fields(), &settings, cluster::Version::default()).map(drop),
        Kind::Updates => parse::updates(items()).map(drop),
        Kind::TaskIds => parse::task_ids(&fields()).map(drop),
        Kind::InstanceIds => parse::pod_instance_ids(&items()).map(drop),
    };
    let details = read.err().map(|it| it.details()).unwrap_or_default();
    details.into_iter().map(|it| format!("{}: {}", it.path, it.errors.join(", "))).collect()
}

/// Returns the stored size of a valid definition.
fn stored_bytes(kind: Kind, text: &str) -> usize {
    let value = json::parse(text.as_bytes()).unwrap();
    let (id, fields) = (AppId::parse("/a").unwrap(), value.as_object().unwrap());
    let read = match kind {
        Kind::Pod => parse::pod(&id, fields, &settings_with_command_image()),
        _ => parse::app(&id, fields, &Settings::default()),
    };
    wire::limits::definition_bytes(&read.unwrap().0)
}

fn pod() -> Value {
    json!({
        "id": "/a",
        "containers": [{ "name": "main", "resources": { "cpus": 0.1, "mem": 32 }, "exec": { "command": { "shell": "x" } } }],
    })
}

fn base(kind: Kind) -> Value {
    match kind {
        Kind::App => app("/a", 1),
        Kind::Pod => pod(),
        Kind::Group | Kind::TaskIds => json!({}),
        Kind::Updates | Kind::InstanceIds => json!([]),
    }
}

/// Sets the value at a JSON pointer, creating missing parents.
fn put(document: &mut Value, pointer: &str, value: Value) {
    let mut place = document;
    for part in pointer.split('/').skip(1) {
        place = if let Ok(n) = part.parse::<usize>() {
            if !place.is_array() {
                *place = json!([{}]);
            }
            &mut place.as_array_mut().unwrap()[n]
        } else {
            if !place.is_object() {
                *place = json!({});
            }
            &mut place[part]
        };
    }
    *place = value;
}

/// Collects the pointers of all lists and string maps in a schema.
fn collect_containers(schema: &Value, at: &str, lists: &mut Vec<String>, maps: &mut Vec<String>) {
    if schema["type"] == "array" {
        lists.push(at.to_owned());
        collect_containers(&schema["items"], &format!("{at}/0"), lists, maps);
    } else if schema["additionalProperties"]["type"] == "string" {
        maps.push(at.to_owned());
    }
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        collect_containers(field, &format!("{at}/{name}"), lists, maps);
    }
}

/// Returns the `n`th distinct item for a list.
fn item(pointer: &str, n: usize) -> Value {
    let inner = pointer.rsplit('/').find(|it| it.parse::<usize>().is_err()).unwrap();
    let name = format!("n{n}");
    match inner {
        "apps" => app(&name, 1),
        "containers" => {
            json!({ "name": name, "resources": { "cpus": 0.1, "mem": 32 }, "exec": { "command": { "shell": "x" } } })
        }
        "endpoints" => json!({ "name": name, "hostPort": 1 + n % 65_000 }),
        "groups" => json!({ "id": name }),
        "healthChecks" => json!({ "protocol": "COMMAND", "command": { "value": name } }),
        "constraints" if pointer.contains("placement") => json!({ "fieldName": name, "operator": "UNIQUE" }),
        "constraints" => json!([name, "UNIQUE"]),
        "networks" => json!({ "mode": "container/bridge" }),
        "fetch" | "artifacts" => json!({ "uri": format!("http://a/{name}") }),
        "uris" => json!(format!("http://a/{name}")),
        "parameters" => json!({ "key": "hostname", "value": name }),
        "portDefinitions" => json!({ "port": n, "name": name }),
        "portMappings" => json!({ "containerPort": n, "hostPort": n, "name": name, "servicePort": n }),
        "ports" if pointer.contains("discovery") => json!({ "number": n, "name": name }),
        "ports" | "httpStatusCodesForReady" => json!(100 + n),
        "readinessChecks" => json!({ "name": name, "portName": "web" }),
        "volumes" if pointer.contains("container") => {
            json!({ "containerPath": format!("/{name}"), "hostPath": "/x", "mode": "RO" })
        }
        "volumes" => json!({ "name": name }),
        "volumeMounts" => json!({ "name": name, "mountPath": format!("/{name}") }),
        _ => json!(name),
    }
}

/// JSON pointers, each with its body type.
type Pointers = Vec<(Kind, String)>;

/// Returns all lists and all maps.
fn lists_and_maps() -> (Pointers, Pointers) {
    let document: Value = serde_json::from_str(&crate::router::routes::OPENAPI_DOCUMENT).unwrap();
    let (mut all_lists, mut all_maps) = (Vec::new(), Vec::new());
    for (kind, name) in [(Kind::App, "AppDefinition"), (Kind::Pod, "PodDefinition")] {
        let (mut lists, mut maps) = (Vec::new(), Vec::new());
        collect_containers(&document["components"]["schemas"][name], "", &mut lists, &mut maps);
        assert!(lists.len() > 8 && maps.len() > 2, "{lists:?} {maps:?}");
        all_lists.extend(lists.into_iter().map(|it| (kind, it)));
        all_maps.extend(maps.into_iter().map(|it| (kind, it)));
    }
    // Legacy fields are accepted but not in the schema.
    for pointer in
        ["/ports", "/uris", "/container/docker/portMappings", "/ipAddress/discovery/ports", "/ipAddress/groups"]
    {
        all_lists.push((Kind::App, pointer.to_owned()));
    }
    for pointer in ["/apps", "/groups", "/dependencies", "/groups/0/apps"] {
        all_lists.push((Kind::Group, pointer.to_owned()));
    }
    // `argv` is an alternative to `shell`.
    all_lists.push((Kind::Pod, "/containers/0/exec/command/argv".to_owned()));
    all_lists.push((Kind::TaskIds, "/ids".to_owned()));
    (all_lists, all_maps)
}

fn with(kind: Kind, pointer: &str, value: Value) -> String {
    let mut document = base(kind);
    if pointer.starts_with("/groups/0") {
        put(&mut document, "/groups/0/id", json!("g"));
    }
    if pointer.starts_with("/container/docker/portMappings") {
        document["container"].as_object_mut().unwrap().remove("portMappings");
    }
    if pointer.ends_with("/argv") {
        document["containers"][0]["exec"]["command"] = json!({});
    }
    if pointer.starts_with("/ipAddress") {
        document.as_object_mut().unwrap().remove("networks");
    }
    put(&mut document, pointer, value);
    document.to_string()
}

/// Asserts that doubling the input roughly doubles the work.
fn assert_linear(what: &str, kind: Kind, n: usize, make: impl Fn(usize) -> String) {
    let (one, two) = (make(n), make(2 * n));
    let (of_one, of_two) = (work::measure(|| drop(validate(kind, &one))), work::measure(|| drop(validate(kind, &two))));
    assert!(
        of_two * 100 <= of_one * GROWTH_PERCENT_MAX,
        "{kind:?} {what}: {n} items took {of_one} units, {} took {of_two}",
        2 * n
    );
    assert!(validate(kind, &two).len() <= 102, "{kind:?} {what}: the number of errors is bounded");
}

#[test]
fn lists_parse_in_linear_time() {
    let (lists, _) = lists_and_maps();
    for (kind, pointer) in &lists {
        let max = items_max(pointer.rsplit('/').find(|it| it.parse::<usize>().is_err()).unwrap());
        for n in [max.min(2048) / 2, 3000] {
            let list = |n: usize, of: &dyn Fn(usize) -> Value| with(*kind, pointer, (0..n).map(of).collect());
            assert_linear(pointer, *kind, n, |n| list(n, &|n| item(pointer, n)));
            assert_linear(&format!("{pointer}, with identical items"), *kind, n, |n| list(n, &|_| item(pointer, 1)));
            for wrong in [json!(0), json!({}), json!([]), json!("\0"), json!([0])] {
                assert_linear(&format!("{pointer} of {wrong}"), *kind, n, |n| list(n, &|_| wrong.clone()));
            }
        }
    }
    for kind in [Kind::Updates, Kind::InstanceIds] {
        for n in [1000, 20_000, 100_000] {
            for wrong in [json!(0), json!({}), json!("x")] {
                assert_linear("whole", kind, n, |n| vec![wrong.clone(); n].into_iter().collect::<Value>().to_string());
            }
        }
    }
    assert_linear("whole", Kind::Updates, 5000, |n| {
        (0..n).map(|n| json!({ "id": format!("/a{n}") })).collect::<Value>().to_string()
    });
}

#[test]
fn maps_parse_in_linear_time() {
    let (lists, mut maps) = lists_and_maps();
    // Unknown fields turn any object into a user-controlled map.
    maps.extend(lists.iter().map(|(kind, it)| (*kind, it.rsplit_once('/').unwrap().0.to_owned())));
    for (kind, pointer) in &maps {
        for n in [ENTRIES_MAX / 2, 3000] {
            for (what, value) in [("texts", json!("x")), ("numbers", json!(0)), ("NULs", json!("\0"))] {
                assert_linear(&format!("{pointer} of {what}"), *kind, n, |n| {
                    let fields: Map<String, Value> = (0..n).map(|n| (format!("name{n}"), value.clone())).collect();
                    let mut document: Value =
                        serde_json::from_str(&with(*kind, &format!("{pointer}/name"), json!(0))).unwrap();
                    let place = document.pointer_mut(pointer).unwrap();
                    if let Some(place) = place.as_object_mut() {
                        place.extend(fields);
                    }
                    document.to_string()
                });
            }
        }
    }
}

#[test]
fn every_list_and_map_has_reported_limit() {
    let (lists, maps) = lists_and_maps();
    for (kind, pointer) in &lists {
        let name = pointer.rsplit('/').next().unwrap();
        if name.parse::<usize>().is_ok() {
            continue;
        }
        let n = items_max(name) + 1;
        let problems = validate(*kind, &with(*kind, pointer, (0..n).map(|n| item(pointer, n)).collect())).join("\n");
        let is_reported = problems.contains(&format!("is too long: {n} items, but the limit is {}", n - 1))
            || (name == "apps" && problems.contains(&format!("is too long: {n} apps")));
        assert!(is_reported, "{kind:?} {pointer}: {problems}");
    }
    for (kind, pointer) in &maps {
        let fields: Map<String, Value> = (0..=ENTRIES_MAX).map(|n| (format!("n{n}"), json!("x"))).collect();
        let problems = validate(*kind, &with(*kind, pointer, fields.into())).join("\n");
        assert!(
            problems.contains("is too long: 1025 entries, but the limit is 1024"),
            "{kind:?} {pointer}: {problems}"
        );
    }
    for (kind, n) in [(Kind::Updates, APPS_MAX + 1), (Kind::InstanceIds, 50_001)] {
        let problems = validate(kind, &vec![json!("x"); n].into_iter().collect::<Value>().to_string());
        assert_eq!(problems, [format!("/: is too long: {n} items, but the limit is {}", n - 1)], "{kind:?}");
    }
    let of_apply = ["files", "policies", "secrets"];
    for name in of_apply {
        let n = items_max(name) + 1;
        let body = json!({ "directory": "shop", "apps": [], name: vec![json!({}); n] });
        let problems = parse::apply_request(body.as_object().unwrap()).map(drop).unwrap_err().details();
        let expected = format!("is too long: {n} items, but the limit is {}", n - 1);
        assert!(problems.iter().any(|it| it.path == format!("/{name}") && it.errors.contains(&expected)), "{name}");
    }
    let named = |name: &str| of_apply.contains(&name) || lists.iter().any(|(_, it)| it.ends_with(&format!("/{name}")));
    let unused: Vec<_> = LISTS.iter().filter(|(it, _)| !named(it)).collect();
    assert!(unused.is_empty(), "limits for lists that do not exist: {unused:?}");
    assert!(LISTS.iter().all(|(_, max)| *max > ITEMS_MAX));
}

#[test]
fn every_string_has_reported_limit() {
    let document: Value = serde_json::from_str(&crate::router::routes::OPENAPI_DOCUMENT).unwrap();
    let long = "x".repeat(200_000);
    for (kind, name) in [(Kind::App, "AppDefinition"), (Kind::Pod, "PodDefinition")] {
        let mut texts = Vec::new();
        collect_strings(&document["components"]["schemas"][name], "", &mut texts);
        assert!(texts.len() > 20, "{texts:?}");
        for pointer in texts {
            let mut document = base(kind);
            if pointer == "/version" {
                continue; // Parsed by the update handlers, before the definition.
            }
            let value = if pointer.ends_with("/constraints/0/0") { json!([[long, "UNIQUE"]]) } else { json!(long) };
            let at = pointer.strip_suffix("/0/0").filter(|_| value.is_array()).unwrap_or(&pointer);
            put(&mut document, at, value);
            let problems = validate(kind, &document.to_string());
            let words = ["too long", "must be", "must have", "not supported", "is not an image"];
            let is_reported = problems.iter().any(|it| words.iter().any(|word| it.contains(word)));
            // A field that is ignored here must not be stored either.
            assert!(
                is_reported || stored_bytes(kind, &document.to_string()) < 4096,
                "{kind:?} {pointer}: {problems:?}"
            );
            assert!(problems.iter().all(|it| it.len() < 4096), "{pointer}: error messages are short");
        }
    }
}

/// Collects the pointers of all strings that are not enums.
fn collect_strings(schema: &Value, at: &str, texts: &mut Vec<String>) {
    if schema["type"] == "string" && schema.get("enum").is_none() {
        texts.push(at.to_owned());
    }
    if schema["type"] == "array" {
        collect_strings(&schema["items"], &format!("{at}/0"), texts);
    }
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        collect_strings(field, &format!("{at}/{name}"), texts);
    }
}

#[tokio::test]
async fn rejects_oversized_change() {
    let world = TestApi::with_commands();
    let long =
        |id: &str, n: usize| json!({ "id": id, "cmd": "x", "env": { "A": "x".repeat(n / 2), "B": "x".repeat(n / 2) } });
    for n in 0..40 {
        assert_eq!(world.call("POST /v2/apps", long(&format!("/g/a{n}"), 240_000)).await.status, 201);
    }
    // The updates are small, but the resulting definitions exceed the limit.
    let scaled: Value = (0..40).map(|n| json!({ "id": format!("/g/a{n}"), "instances": 0 })).collect();
    let before = world.fake.state().index();
    let response = world.call("PATCH /v2/apps", scaled).await;
    assert_eq!(response.status, 422, "{}", response.text);
    assert!(
        response.text.contains("the change is too long: its definitions exceed 8388608 bytes"),
        "{}",
        response.text
    );
    assert_eq!(world.fake.state().index(), before);
}

#[test]
fn rejects_definition_too_large_for_agent() {
    let mut pod = pod();
    let env = json!({ "A": "x".repeat(100_000), "B": "x".repeat(100_000) });
    let container = |n: usize| json!({ "name": format!("c{n}"), "resources": { "cpus": 0.1, "mem": 32 }, "exec": { "command": { "shell": "x" } }, "environment": env });
    pod["containers"] = (0..6).map(container).collect();
    let read =
        parse::pod(&AppId::parse("/a").unwrap(), pod.as_object().unwrap(), &settings_with_command_image()).unwrap_err();
    let problems: Vec<_> = read.details().into_iter().flat_map(|it| it.errors).collect();
    assert!(problems[0].starts_with("the definition is too long: 12"), "{problems:?}");
    assert!(problems[0].ends_with("bytes, but the limit is 1048576"), "{problems:?}");
}
