//! `POST /v3/deploy`: what apps shall be, how long that may take, and where it comes from.

use super::read::Object;
use super::seen::Seen;
use super::{Problems, Warning};
use crate::words::clip;
use cluster::{AppId, Build, Commit, Provenance, Terms};
use serde_json::{Map, Value, json};

/// What is asked for.
#[derive(Clone, Debug, Default)]
pub struct Wishes {
    /// What each app shall be; none is there twice.
    pub apps: Vec<(AppId, Wish)>,
    /// Take over from deployments that hold one of them.
    pub force: bool,
    /// How it is to be carried out, and where it comes from.
    pub terms: Terms,
    /// What their images' names stand for is looked up again.
    pub refresh: bool,
    /// It is to be done only as it was planned under this name.
    pub plan: Option<String>,
}

/// What an app shall be.
#[derive(Clone, Debug)]
pub enum Wish {
    /// This, whole; or one of its versions.
    Whole(Map<String, Value>),
    /// What it is, with this merge patch (RFC 7396).
    Patch(Map<String, Value>),
}

const KNOWN: &[&str] =
    &["apps", "force", "comment", "deadline", "rollback", "git", "ci", "plan", "refresh", "release", "environment"];
/// What stands beside a patch.
const OF_PATCH: &[&str] = &["id", "version", "set", "image"];

/// A comment is cut to so many bytes.
const COMMENT_BYTES_MAX: usize = 1024;
/// An address is cut to so many bytes.
const URL_BYTES_MAX: usize = 1024;
/// What else is told of a commit or a build is cut to so many bytes each.
const FACT_BYTES_MAX: usize = 256;

/// Nobody waits longer for progress: 30 days.
const DEADLINE_MAX_S: u64 = 30 * 24 * 60 * 60;

/// Reads what is asked for.
///
/// # Errors
/// Everything that is wrong with it, but for the definitions: they are read where it is known what is there.
pub fn order(body: &Map<String, Value>) -> Result<(Wishes, Vec<Warning>), Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(&mut problems, KNOWN);
    let terms = Terms {
        deadline_ms: deadline_ms(&mut problems, &object),
        rolls_back: object.boolean(&mut problems, "rollback"),
        provenance: Provenance {
            comment: told(&mut problems, &object, "comment", COMMENT_BYTES_MAX),
            git: object.object(&mut problems, "git").map(|it| commit(&mut problems, &it)).unwrap_or_default(),
            ci: object.object(&mut problems, "ci").map(|it| build(&mut problems, &it)).unwrap_or_default(),
            release: told(&mut problems, &object, "release", FACT_BYTES_MAX),
            environment: told(&mut problems, &object, "environment", FACT_BYTES_MAX),
            ..Provenance::default()
        },
    };
    let force = object.boolean(&mut problems, "force").unwrap_or(false);
    let refresh = object.boolean(&mut problems, "refresh").unwrap_or(false);
    let plan = object.text(&mut problems, "plan").map(str::to_owned);
    let apps = apps(&mut problems, &object);
    problems.into_result(Wishes { apps, force, terms, refresh, plan })
}

fn apps(problems: &mut Problems, object: &Object) -> Vec<(AppId, Wish)> {
    let (mut apps, mut seen) = (Vec::new(), Seen::new());
    if object.get("apps").is_none() {
        problems.shape("/apps", "error.path.missing");
    }
    let items = object.objects(problems, "apps");
    if items.as_ref().is_some_and(Vec::is_empty) && problems.is_empty() {
        problems.invalid("/apps", "must name an app at least");
    }
    for item in items.unwrap_or_default() {
        match super::app_id(item.map()) {
            Err(part) => problems.absorb(item.path(), part),
            Ok(id) if !seen.is_new(id.clone()) => {
                problems.invalid(&item.at("id"), format!("'{id}' is given twice"));
            }
            Ok(id) => apps.push((id, wish(problems, &item))),
        }
    }
    apps
}

/// A patch is known by its `set`, or by an `image` beside the id: no definition has such fields.
fn wish(problems: &mut Problems, item: &Object) -> Wish {
    if item.get("set").is_none() && item.get("image").is_none() {
        return Wish::Whole(item.map().clone());
    }
    for (name, _) in item.fields().filter(|(name, value)| !value.is_null() && !OF_PATCH.contains(&name.as_str())) {
        problems.invalid(&item.at(name), "a definition is whole, or a patch: move this into 'set'");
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
            _ => problems.invalid(&item.at("image"), "is 'container.docker.image' in short: give one of them"),
        }
    }
    if let Some(version) = item.get("version") {
        patch.insert("version".to_owned(), version.clone());
    }
    Wish::Patch(patch)
}

/// A number of seconds, or a time such as `10m`; 0 waits for ever.
fn deadline_ms(problems: &mut Problems, object: &Object) -> Option<u64> {
    let seconds = match object.get("deadline")? {
        Value::String(text) => seconds(text),
        Value::Number(number) => number.as_u64(),
        _ => None,
    };
    let deadline_ms = seconds.filter(|it| *it <= DEADLINE_MAX_S).map(|it| it * 1000);
    if deadline_ms.is_none() {
        problems.invalid(&object.at("deadline"), "must be a time such as 30s, 10m or 2h, at most 30d; 0 is none");
    }
    deadline_ms
}

/// A time such as `90s`, `10m`, `2h`, `1d`, or a number of seconds.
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
    let mut fact = |name| told(problems, object, name, FACT_BYTES_MAX);
    Commit { sha: fact("sha"), branch: fact("branch"), subject: fact("subject"), pr: fact("pr"), repo: fact("repo") }
}

pub(super) fn build(problems: &mut Problems, object: &Object) -> Build {
    object.check_known(problems, &["url", "build", "actor"]);
    let url = told(problems, object, "url", URL_BYTES_MAX);
    let mut fact = |name| told(problems, object, name, FACT_BYTES_MAX);
    Build { url, build: fact("build"), actor: fact("actor") }
}

/// The first line of a text, or a number, for people. What is too long is cut: nobody's deployment fails for a commit
/// with a long subject.
fn told(problems: &mut Problems, object: &Object, name: &str, bytes_max: usize) -> String {
    let text = match object.get(name) {
        None => return String::new(),
        Some(Value::String(text)) => text.trim().lines().next().unwrap_or_default().to_owned(),
        Some(Value::Number(number)) => number.to_string(),
        Some(_) => {
            problems.shape(&object.at(name), "error.expected.jsstring");
            return String::new();
        }
    };
    clip(&text, bytes_max)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(body: Value) -> Result<Wishes, Vec<(String, String)>> {
        let Value::Object(body) = body else { unreachable!() };
        let told = |it: Problems| it.details().into_iter().map(|it| (it.path, it.errors.join("; "))).collect();
        order(&body).map(|it| it.0).map_err(told)
    }

    #[test]
    fn an_image_is_a_short_patch() {
        let long = json!({ "container": { "docker": { "image": "x:2" } } });
        for item in [
            json!({ "id": "/a", "set": long }),
            json!({ "id": "/a", "set": { "image": "x:2" } }),
            json!({ "id": "/a", "image": "x:2" }),
        ] {
            let order = read(json!({ "apps": [item] })).unwrap();
            let [(_, Wish::Patch(patch))] = &order.apps[..] else { panic!("{order:?}") };
            assert_eq!(Value::Object(patch.clone()), long);
        }
        let order = read(json!({ "apps": [{ "id": "/a", "cmd": "x" }] })).unwrap();
        assert!(matches!(&order.apps[..], [(_, Wish::Whole(_))]));
    }

    #[test]
    fn what_cannot_be_meant_is_refused_at_its_place() {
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
    fn what_is_told_of_a_build_is_cut_and_never_in_the_way() {
        let long = "x".repeat(5_000);
        let git = json!({ "sha": long, "branch": long, "subject": "one\ntwo", "pr": 7, "repo": long });
        let ci = json!({ "url": long, "build": long, "actor": long });
        let order = read(json!({ "apps": [{ "id": "/a" }], "comment": long, "git": git, "ci": ci })).unwrap();
        let Provenance { comment, git, ci, .. } = order.terms.provenance;
        assert_eq!((&*git.subject, &*git.pr), ("one", "7"));
        let all = [comment, git.sha, git.branch, git.repo, ci.url, ci.build, ci.actor];
        assert!(all.iter().map(String::len).sum::<usize>() < 4096);
    }

    #[test]
    fn deadlines_are_times_as_people_write_them() {
        for (given, ms) in [
            (json!("10m"), 600_000),
            (json!(30), 30_000),
            (json!("0"), 0),
            (json!("1d"), 86_400_000),
            (json!("5"), 5_000),
        ] {
            let order = read(json!({ "apps": [{ "id": "/a" }], "deadline": given })).unwrap();
            assert_eq!(order.terms.deadline_ms, Some(ms), "{given}");
        }
    }
}
