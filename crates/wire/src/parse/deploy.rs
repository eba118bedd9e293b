//! Parses `POST /v3/deploy`: the desired apps, the deadline and the provenance.

use super::duplicates::Seen;
use super::read::Object;
use super::{Problems, Warning};
use crate::shell::clip;
use model::{AppId, Build, Commit, DeploymentOptions, Provenance};
use serde_json::{Map, Value, json};

/// A deploy request.
#[derive(Clone, Debug, Default)]
pub struct DeployRequest {
    /// The change to each app. IDs are unique.
    pub apps: Vec<(AppId, RequestedApp)>,
    /// Whether to override deployments that have locked one of the apps.
    pub force: bool,
    /// Deployment options and provenance.
    pub options: DeploymentOptions,
    /// Whether to resolve image names to digests again.
    pub refresh: bool,
    /// Whether backing services get the newest built-in template, even if that restarts them.
    pub upgrades_services: bool,
    /// If set, the deploy must match the plan with this ID.
    pub plan: Option<String>,
}

/// A requested change to one app.
#[derive(Clone, Debug)]
pub enum RequestedApp {
    /// A complete definition, or a reference to an earlier version.
    Full(Map<String, Value>),
    /// A merge patch (RFC 7396) for the current definition.
    Patch(Map<String, Value>),
}

const KNOWN: &[&str] = &[
    "apps",
    "force",
    "comment",
    "deadline",
    "rollback",
    "takeOver",
    "git",
    "ci",
    "plan",
    "refresh",
    "upgradeServices",
    "release",
    "environment",
];
/// The fields allowed in a patch item.
const PATCH_FIELDS: &[&str] = &["id", "version", "set", "image"];

/// Comments are truncated to this length.
const COMMENT_BYTES_MAX: usize = 1024;
/// URLs are truncated to this length.
const URL_BYTES_MAX: usize = 1024;
/// Other commit and build metadata is truncated to this length.
const METADATA_BYTES_MAX: usize = 256;

/// The longest progress deadline: 30 days.
const DEADLINE_MAX_S: u64 = 30 * 24 * 60 * 60;

/// Parses a deploy request.
///
/// # Errors
/// Returns all validation errors except those in app definitions, which are parsed later against the cluster state.
pub fn deploy_request(body: &Map<String, Value>) -> Result<(DeployRequest, Vec<Warning>), Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    let request = deploy_fields(&mut problems, &object, &[]);
    if object.get("apps").is_none() {
        problems.wrong_type("/apps", "error.path.missing");
    }
    if request.apps.is_empty() && problems.is_empty() {
        problems.invalid("/apps", "must contain at least one app");
    }
    problems.into_result(request)
}

/// Parses the fields of a deploy request from an object that may also have the fields `others`.
pub(super) fn deploy_fields(problems: &mut Problems, object: &Object, others: &[&str]) -> DeployRequest {
    object.check_known(problems, &[KNOWN, others].concat());
    let options = DeploymentOptions {
        deadline_ms: deadline_ms(problems, object),
        rolls_back: object.boolean(problems, "rollback"),
        takes_over: object.boolean(problems, "takeOver").unwrap_or(false),
        provenance: Provenance {
            comment: metadata_text(problems, object, "comment", COMMENT_BYTES_MAX),
            git: object.object(problems, "git").map(|it| commit(problems, &it)).unwrap_or_default(),
            ci: object.object(problems, "ci").map(|it| build(problems, &it)).unwrap_or_default(),
            release: metadata_text(problems, object, "release", METADATA_BYTES_MAX),
            environment: metadata_text(problems, object, "environment", METADATA_BYTES_MAX),
            ..Provenance::default()
        },
    };
    let force = object.boolean(problems, "force").unwrap_or(false);
    let refresh = object.boolean(problems, "refresh").unwrap_or(false);
    let plan = object.text(problems, "plan").map(str::to_owned);
    let apps = apps(problems, object);
    let upgrades_services = object.boolean(problems, "upgradeServices").unwrap_or(false);
    DeployRequest { apps, force, options, refresh, upgrades_services, plan }
}

fn apps(problems: &mut Problems, object: &Object) -> Vec<(AppId, RequestedApp)> {
    let (mut apps, mut seen) = (Vec::new(), Seen::new());
    for item in object.objects(problems, "apps").unwrap_or_default() {
        match super::app_id(item.map()) {
            Err(part) => problems.merge_nested(item.path(), part),
            Ok(id) if !seen.is_new(id.clone()) => {
                problems.invalid(&item.at("id"), format!("'{id}' is specified twice"));
            }
            Ok(id) => apps.push((id, requested_app(problems, &item))),
        }
    }
    apps
}

/// An item is a patch if it has `set` or a top-level `image`, which no definition has.
fn requested_app(problems: &mut Problems, item: &Object) -> RequestedApp {
    if item.get("set").is_none() && item.get("image").is_none() {
        return RequestedApp::Full(item.map().clone());
    }
    for (name, _) in item.fields().filter(|(name, value)| !value.is_null() && !PATCH_FIELDS.contains(&name.as_str())) {
        problems.invalid(&item.at(name), "cannot mix a patch with a full definition: move this field into 'set'");
    }
    let set = item.object(problems, "set");
    let mut patch = set.as_ref().map(|it| it.map().clone()).unwrap_or_default();
    let short = set.iter().chain([item]).find(|it| it.get("image").is_some());
    patch.remove("image");
    if let Some(image) = short.and_then(|it| it.text(problems, "image")) {
        let docker = patch.entry("container").or_insert_with(|| json!({}));
        match docker.as_object_mut().map(|it| it.entry("docker").or_insert_with(|| json!({}))) {
            Some(Value::Object(docker)) if !docker.contains_key("image") => {
                docker.insert("image".to_owned(), image.into());
            }
            _ => problems
                .invalid(&item.at("image"), "is shorthand for 'container.docker.image': specify only one of them"),
        }
    }
    if let Some(version) = item.get("version") {
        patch.insert("version".to_owned(), version.clone());
    }
    RequestedApp::Patch(patch)
}

/// Parses seconds or a duration such as `10m`. 0 disables the deadline.
fn deadline_ms(problems: &mut Problems, object: &Object) -> Option<u64> {
    let seconds = match object.get("deadline")? {
        Value::String(text) => seconds(text),
        Value::Number(number) => number.as_u64(),
        _ => None,
    };
    let deadline_ms = seconds.filter(|it| *it <= DEADLINE_MAX_S).map(|it| it * 1000);
    if deadline_ms.is_none() {
        problems.invalid(
            &object.at("deadline"),
            "must be a duration such as 30s, 10m or 2h, at most 30d, or 0 for no deadline",
        );
    }
    deadline_ms
}

/// Parses a duration such as `90s`, `10m`, `2h` or `1d`, or a number of seconds.
pub fn seconds(text: &str) -> Option<u64> {
    let number = text.trim_end_matches(|it: char| it.is_ascii_alphabetic());
    let unit_s = match &text[number.len()..] {
        "" | "s" => 1,
        "m" => 60,
        "h" => 3_600,
        "d" => 86_400,
        _ => return None,
    };
    number.parse::<u64>().ok()?.checked_mul(unit_s)
}

pub(super) fn commit(problems: &mut Problems, object: &Object) -> Commit {
    object.check_known(problems, &["sha", "branch", "subject", "pr", "repo"]);
    let mut fact = |name| metadata_text(problems, object, name, METADATA_BYTES_MAX);
    Commit { sha: fact("sha"), branch: fact("branch"), subject: fact("subject"), pr: fact("pr"), repo: fact("repo") }
}

pub(super) fn build(problems: &mut Problems, object: &Object) -> Build {
    object.check_known(problems, &["url", "build", "actor"]);
    let url = metadata_text(problems, object, "url", URL_BYTES_MAX);
    let mut fact = |name| metadata_text(problems, object, name, METADATA_BYTES_MAX);
    Build { url, build: fact("build"), actor: fact("actor") }
}

/// Parses informational metadata: a number or the first line of a string. Truncates long values, so that a long commit
/// subject cannot fail a deployment.
fn metadata_text(problems: &mut Problems, object: &Object, name: &str, bytes_max: usize) -> String {
    let text = match object.get(name) {
        None => return String::new(),
        Some(Value::String(text)) => text.trim().lines().next().unwrap_or_default().to_owned(),
        Some(Value::Number(number)) => number.to_string(),
        Some(_) => {
            problems.wrong_type(&object.at(name), "error.expected.jsstring");
            return String::new();
        }
    };
    clip(&text, bytes_max)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(body: Value) -> Result<DeployRequest, Vec<(String, String)>> {
        let Value::Object(body) = body else { unreachable!() };
        let reported = |it: Problems| it.details().into_iter().map(|it| (it.path, it.errors.join("; "))).collect();
        deploy_request(&body).map(|it| it.0).map_err(reported)
    }

    #[test]
    fn image_is_shorthand_for_patch() {
        let long = json!({ "container": { "docker": { "image": "x:2" } } });
        for item in [
            json!({ "id": "/a", "set": long }),
            json!({ "id": "/a", "set": { "image": "x:2" } }),
            json!({ "id": "/a", "image": "x:2" }),
        ] {
            let request = read(json!({ "apps": [item] })).unwrap();
            let [(_, RequestedApp::Patch(patch))] = &request.apps[..] else { panic!("{request:?}") };
            assert_eq!(Value::Object(patch.clone()), long);
        }
        let request = read(json!({ "apps": [{ "id": "/a", "cmd": "x" }] })).unwrap();
        assert!(matches!(&request.apps[..], [(_, RequestedApp::Full(_))]));
    }

    #[test]
    fn reports_errors_at_field_path() {
        for (body, path) in [
            (json!({}), "/apps"),
            (json!({ "apps": [] }), "/apps"),
            (json!({ "apps": [{}] }), "/apps(0)/id"),
            (json!({ "apps": [{ "id": "/a" }, { "id": "a" }] }), "/apps(1)/id"),
            (json!({ "apps": [{ "id": "/a", "set": {}, "cpus": 1 }] }), "/apps(0)/cpus"),
            (json!({ "apps": [{ "id": "/a", "image": "x", "set": { "container": null } }] }), "/apps(0)/image"),
            (json!({ "apps": [{ "id": "/a" }], "deadline": "soon" }), "/deadline"),
            (json!({ "apps": [{ "id": "/a" }], "deadline": "31d" }), "/deadline"),
            (json!({ "apps": [{ "id": "/a" }], "git": { "sha": [] } }), "/git/sha"),
        ] {
            assert_eq!(read(body.clone()).unwrap_err()[0].0, path, "{body}");
        }
    }

    #[test]
    fn truncates_build_metadata() {
        let long = "x".repeat(5_000);
        let git = json!({ "sha": long, "branch": long, "subject": "one\ntwo", "pr": 7, "repo": long });
        let ci = json!({ "url": long, "build": long, "actor": long });
        let request = read(json!({ "apps": [{ "id": "/a" }], "comment": long, "git": git, "ci": ci })).unwrap();
        let Provenance { comment, git, ci, .. } = request.options.provenance;
        assert_eq!((&*git.subject, &*git.pr), ("one", "7"));
        let all = [comment, git.sha, git.branch, git.repo, ci.url, ci.build, ci.actor];
        assert!(all.iter().map(String::len).sum::<usize>() < 4096);
    }

    #[test]
    fn parses_deadline_durations() {
        for (given, ms) in [
            (json!("10m"), 600_000),
            (json!(30), 30_000),
            (json!("0"), 0),
            (json!("1d"), 86_400_000),
            (json!("5"), 5_000),
        ] {
            let request = read(json!({ "apps": [{ "id": "/a" }], "deadline": given })).unwrap();
            assert_eq!(request.options.deadline_ms, Some(ms), "{given}");
        }
    }
}
