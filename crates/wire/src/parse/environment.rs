//! Parses preview environment requests.

use super::Problems;
use super::lock::{single_line, strict_result};
use super::read::Object;
use super::{files, image, limits};
use crate::limits::INSTANCES_MAX;
use crate::time;
use model::{
    AppId, AppSpec, CopyOptions, ENVIRONMENT_MS_MAX, EnvironmentOptions, ParseSnapshotNameError, PathId, ReleaseMode,
};
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// A `PUT /v3/environments/{id}` request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EnvironmentRequest {
    /// The environment's options.
    pub options: EnvironmentOptions,
    /// The apps to copy from the base, by their path in it.
    pub apps: BTreeMap<AppId, CopyOptions>,
    /// Whether to copy all other apps too.
    pub full: bool,
    /// Whether to override deployments that have locked one of the apps.
    pub force: bool,
    /// What to do with the release commands of the copies.
    pub release: ReleaseMode,
}

/// Parses the body of `PUT /v3/environments/{id}`.
///
/// # Errors
/// Returns all validation errors. Fields with no effect are errors too, because a mistyped `ttl` would keep the
/// environment forever.
pub fn environment(body: &Map<String, Value>) -> Result<EnvironmentRequest, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(
        &mut problems,
        &[
            "base",
            "networkOf",
            "ttl",
            "sleepAfter",
            "asleep",
            "link",
            "full",
            "force",
            "apps",
            "allowBaseMigration",
            "skipRelease",
        ],
    );
    let base = object
        .text(&mut problems, "base")
        .and_then(|it| PathId::parse(it).map_err(|error| problems.invalid("/base", error.to_string())).ok());
    let network_of = object
        .text(&mut problems, "networkOf")
        .and_then(|it| AppId::parse(it).map_err(|error| problems.invalid("/networkOf", error.to_string())).ok());
    let link = single_line(&mut problems, &object, "link");
    if !link.is_empty() && !link.starts_with("https://") && !link.starts_with("http://") {
        problems.invalid("/link", "must be a URL that starts with http:// or https://");
    }
    let for_ms = duration_ms(&mut problems, &object, "ttl", 1);
    let sleep_after_ms = duration_ms(&mut problems, &object, "sleepAfter", 0);
    let suspended = object.boolean(&mut problems, "asleep");
    let (apps, full) = (apps(&mut problems, &object), object.boolean(&mut problems, "full").unwrap_or(false));
    if suspended.is_some() && (full || !apps.is_empty()) {
        problems
            .invalid("/asleep", "cannot be combined with 'apps' or 'full': changing an environment always resumes it");
    }
    let allowed = object.boolean(&mut problems, "allowBaseMigration");
    let release = match (allowed.unwrap_or(false), object.boolean(&mut problems, "skipRelease").unwrap_or(false)) {
        (_, true) => ReleaseMode::Skip,
        (true, false) => ReleaseMode::AllowBase,
        (false, false) => ReleaseMode::OwnDatabaseOnly,
    };
    // New copies bring new code, which an earlier permission does not cover.
    let allows_base_migration =
        (allowed.is_some() || full || !apps.is_empty()).then_some(release == ReleaseMode::AllowBase);
    let requested = EnvironmentRequest {
        release,
        options: EnvironmentOptions {
            base,
            network_of,
            link,
            for_ms,
            sleep_after_ms,
            suspended,
            allows_base_migration,
        },
        apps,
        full,
        force: object.boolean(&mut problems, "force").unwrap_or(false),
    };
    strict_result(problems, requested)
}

/// Parses a duration of at least `least_ms`.
fn duration_ms(problems: &mut Problems, object: &Object, name: &str, least_ms: u64) -> Option<u64> {
    let typed = object.text(problems, name)?;
    let why = match time::parse_duration(typed).map(|it| it.as_millis()) {
        Ok(ms) if (u128::from(least_ms)..=u128::from(ENVIRONMENT_MS_MAX)).contains(&ms) => return Some(ms as u64),
        Ok(_) => format!("must be a positive duration of at most 90d; got '{typed}'"),
        Err(error) => error,
    };
    problems.invalid(&object.at(name), why);
    None
}

fn apps(problems: &mut Problems, object: &Object) -> BTreeMap<AppId, CopyOptions> {
    let mut apps = BTreeMap::new();
    let Some(entries) = object.entries(problems, "apps") else { return apps };
    for (name, _) in entries.fields() {
        let id = AppId::parse(name).map_err(|error| problems.invalid(&entries.at(name), error.to_string()));
        let requested = entries.object(problems, name).map(|it| copy(problems, &it)).unwrap_or_default();
        if let Ok(id) = id
            && apps.insert(id, requested).is_some()
        {
            problems.invalid(&entries.at(name), "is specified twice");
        }
    }
    apps
}

fn copy(problems: &mut Problems, object: &Object) -> CopyOptions {
    object.check_known(problems, &["image", "instances", "env", "files", "data"]);
    let env = limits::labels(problems, object, "env");
    for name in env.keys().filter(|it| it.is_empty() || it.contains('=')) {
        problems.invalid(&format!("{}/{name}", object.at("env")), "a variable's name must not be empty or contain '='");
    }
    let data = object.text(problems, "data").and_then(|it| {
        it.parse().map_err(|error: ParseSnapshotNameError| problems.invalid(&object.at("data"), error.to_string())).ok()
    });
    CopyOptions {
        data,
        image: object.get("image").map(|_| image::read(problems, object, "image")),
        instances: object.int(problems, "instances", 0, INSTANCES_MAX).map(|it| it as u32),
        env,
        files: object.get("files").map(|_| files::read(problems, object)),
    }
}

/// Reports the limits that a copied app would exceed.
pub fn check_copy(problems: &mut Problems, place: &str, copy: &AppSpec) {
    let mut part = Problems::default();
    limits::check_instances(&mut part, copy);
    limits::check_definition(&mut part, copy);
    files::check_mounts(&mut part, &copy.run);
    problems.merge_nested(place, part);
}
