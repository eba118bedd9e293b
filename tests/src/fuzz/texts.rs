//! Fuzzes the parsers of ids, patterns, times and other small text formats.

use cluster::{AppId, DeploymentId, NodeId, PathId};
use model::pattern::{LogSearch, compile};
use model::protocol::{bytes, check_parameter, device, publish, ulimit};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;
use std::fmt::Debug;

/// Asserts that a value round-trips through the log encoding. An unreadable entry would halt every server.
fn assert_log_round_trip<T: Serialize + DeserializeOwned + PartialEq + Debug>(it: &T) {
    let bytes = rmp_serde::to_vec_named(it).expect("the value encodes");
    assert_eq!(rmp_serde::from_slice::<T>(&bytes).as_ref().ok(), Some(it), "the value changed in a log round trip");
}

/// The first line is the text to parse. The other lines are matched against it as a pattern.
pub(super) fn all(input: &[u8]) {
    let Ok(text) = std::str::from_utf8(input) else { return };
    let (first, rest) = text.split_once('\n').unwrap_or((text, ""));
    ids(first);
    pattern(first, rest);
    times(first);
    image(first);
    let _ = (bytes(first), device(first), publish(first), ulimit(first));
    if let Some((key, value)) = first.split_once('=') {
        let _ = check_parameter(key, value);
    }
}

fn ids(text: &str) {
    let group = PathId::parse("/a/b").expect("a path");
    for id in [AppId::parse(text), AppId::parse_in(&group, text)].into_iter().flatten() {
        assert_eq!(AppId::parse(id.as_str()).as_ref(), Ok(&id), "the id changed when parsed again");
        assert_eq!(PathId::from(&id).as_str(), id.as_str());
        assert!(id.group().contains(id.as_str()), "an app is in its group");
        assert_log_round_trip(&id);
    }
    for path in [PathId::parse(text), PathId::parse_in(&group, text)].into_iter().flatten() {
        assert_eq!(PathId::parse(path.as_str()).as_ref(), Ok(&path), "the path changed when parsed again");
        assert!(path.covers(path.as_str()));
        assert_log_round_trip(&path);
    }
    if NodeId::is_valid(text) {
        assert_log_round_trip(&NodeId::new(text));
    }
    if let Ok(id) = text.parse::<DeploymentId>() {
        assert_eq!(id.to_string(), text.to_ascii_lowercase());
        assert_log_round_trip(&id);
    }
}

fn pattern(pattern: &str, values: &str) {
    let compiled = compile([Some(pattern)].into_iter()).remove(0).expect("one result per pattern");
    let is_plain = pattern.chars().all(|it| it.is_alphanumeric() || it == '-');
    let search = LogSearch::new(pattern);
    assert!(!is_plain || compiled.is_ok() || pattern.len() > 1_000, "plain text is a pattern");
    for value in values.lines() {
        let matches = compiled.as_ref().is_ok_and(|it| it.matches(value));
        assert!(!is_plain || compiled.is_err() || matches == (value == pattern), "'{pattern}' describes '{value}'");
        // A full match implies a partial match.
        assert!(!matches || search.as_ref().is_ok_and(|it| it.is_in(value)), "'{pattern}' is not found in '{value}'");
    }
}

fn times(text: &str) {
    if let Some(time) = wire::time::parse(text) {
        assert_eq!(wire::time::parse(&wire::time::print(time)), Some(time), "the time changed when parsed again");
    }
    if let Some(ns) = wire::time::parse_nanos(text) {
        assert_eq!(wire::time::parse_nanos(&wire::time::print_nanos(ns)), Some(ns));
    }
    if let Ok(duration) = wire::time::parse_duration(text) {
        let ms = duration.as_millis();
        assert!(ms > u128::from(u64::MAX) || wire::time::parse_duration(&format!("{ms}ms")) == Ok(duration));
    }
}

fn image(text: &str) {
    let app = json!({ "id": "/a", "container": { "docker": { "image": text } } });
    if wire::definition::check(app.as_object().expect("an object")).is_err() {
        return;
    }
    // Policies allow images by registry, so the registry must be the one that Docker would use.
    let is_host = |it: &str| it.contains(['.', ':']) || it == "localhost" || it.contains(char::is_uppercase);
    let host = text.split_once('/').map(|it| it.0).filter(|it| is_host(it));
    assert_eq!(cluster::registry_of(text), host.unwrap_or(cluster::DOCKER_HUB), "wrong registry for '{text}'");
}
