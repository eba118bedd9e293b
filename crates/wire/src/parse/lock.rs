//! Parses lock, pin and rollback requests. Unknown fields are errors, because a mistyped duration would block other
//! users.

use super::Problems;
use super::read::Object;
use crate::time;
use model::{AppId, LOCK_MS_MAX, LOCK_TEXT_BYTES_MAX, LockOptions, PathId, Version};
use serde_json::{Map, Value};
use std::collections::BTreeSet;

/// A `POST /v3/locks` request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LockRequest {
    /// The path to lock.
    pub path: PathId,
    /// Whether it is a pin.
    pub is_pin: bool,
    /// The reason and duration.
    pub options: LockOptions,
}

/// A `POST /v3/apps/{id}/rollback` request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RollbackRequest {
    /// The target version. Defaults to the last successful one.
    pub to: Option<Version>,
    /// The pin to place on that version, if any.
    pub pin: Option<LockOptions>,
}

/// A `POST /v3/rollback` request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BatchRollbackRequest {
    /// The apps or groups, each with its target version if one is given.
    pub targets: Vec<(AppId, Option<Version>)>,
    /// The pin to place on each restored version, if any.
    pub pin: Option<LockOptions>,
}

/// Parses the body of `POST /v3/locks`.
///
/// # Errors
/// Returns all validation errors.
pub fn lock(body: &Map<String, Value>) -> Result<LockRequest, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(&mut problems, &["path", "kind", "reason", "for", "link"]);
    let path = object
        .required_text(&mut problems, "path")
        .and_then(|it| PathId::parse(it).map_err(|error| problems.invalid("/path", error.to_string())).ok());
    let is_pin = object.one_of(&mut problems, "kind", &["manual", "pin"]) == Some("pin");
    let options = lock_options(&mut problems, &object);
    let locking = LockRequest { path: path.unwrap_or_else(PathId::root), is_pin, options };
    strict_result(problems, locking)
}

/// Parses the body of `POST /v3/apps/{id}/rollback`.
///
/// # Errors
/// Returns all validation errors.
pub fn rollback_request(body: &Map<String, Value>) -> Result<RollbackRequest, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(&mut problems, &["to", "pin", "reason", "for", "link"]);
    let request = RollbackRequest { to: target_version(&mut problems, &object), pin: pin(&mut problems, &object) };
    strict_result(problems, request)
}

/// Parses the body of `POST /v3/rollback`.
///
/// # Errors
/// Returns all validation errors.
pub fn batch_rollback_request(body: &Map<String, Value>) -> Result<BatchRollbackRequest, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(&mut problems, &["apps", "pin", "reason", "for", "link"]);
    let (mut targets, mut seen) = (Vec::new(), BTreeSet::new());
    for item in object.objects(&mut problems, "apps").unwrap_or_default() {
        item.check_known(&mut problems, &["id", "to"]);
        let to = target_version(&mut problems, &item);
        match item.required_text(&mut problems, "id").map(AppId::parse) {
            Some(Ok(id)) if !seen.insert(id.clone()) => problems.invalid(&item.at("id"), "is listed twice"),
            Some(Ok(id)) => targets.push((id, to)),
            Some(Err(error)) => problems.invalid(&item.at("id"), error.to_string()),
            None => {}
        }
    }
    if targets.is_empty() && problems.is_empty() {
        problems.invalid("/apps", "must name at least one app or group");
    }
    let request = BatchRollbackRequest { targets, pin: pin(&mut problems, &object) };
    strict_result(problems, request)
}

fn target_version(problems: &mut Problems, object: &Object<'_>) -> Option<Version> {
    let text = object.text(problems, "to")?;
    let version = time::parse(text);
    if version.is_none() {
        problems.invalid(&object.at("to"), format!("must be a version such as 2026-11-21T08:00:00.000Z; got '{text}'"));
    }
    version
}

fn pin(problems: &mut Problems, object: &Object<'_>) -> Option<LockOptions> {
    let pins = object.boolean(problems, "pin").unwrap_or(true);
    let options = lock_options(problems, object);
    if !pins && options != LockOptions::default() {
        problems.invalid("/pin", "must not be false when 'reason', 'link' or 'for' is set");
    }
    pins.then_some(options)
}

fn lock_options(problems: &mut Problems, object: &Object<'_>) -> LockOptions {
    let [reason, link] = ["reason", "link"].map(|it| single_line(problems, object, it));
    if !link.is_empty() && !link.starts_with("https://") && !link.starts_with("http://") {
        problems.invalid(&object.at("link"), "must be a URL that starts with http:// or https://");
    }
    LockOptions { reason, link, for_ms: ttl_ms(problems, object) }
}

/// Parses a single line of user-visible text.
pub(super) fn single_line(problems: &mut Problems, object: &Object<'_>, name: &str) -> String {
    let text = object.text(problems, name).unwrap_or_default().trim();
    if text.len() > LOCK_TEXT_BYTES_MAX {
        let error = format!("is too long: {} bytes, but the limit is {LOCK_TEXT_BYTES_MAX}", text.len());
        problems.invalid(&object.at(name), error);
    } else if text.chars().any(char::is_control) {
        problems.invalid(&object.at(name), "must be one line of text");
    }
    text.to_owned()
}

/// Parses the optional `for` duration, in milliseconds.
pub(super) fn ttl_ms(problems: &mut Problems, object: &Object<'_>) -> Option<u64> {
    object.text(problems, "for").and_then(|it| match time::parse_duration(it) {
        Ok(lasts) if (1..=u128::from(LOCK_MS_MAX)).contains(&lasts.as_millis()) => Some(lasts.as_millis() as u64),
        Ok(_) => {
            problems.invalid(&object.at("for"), format!("must be a positive duration of at most a week; got '{it}'"));
            None
        }
        Err(error) => {
            problems.invalid(&object.at("for"), error);
            None
        }
    })
}

/// Returns `read`, treating fields that have no effect as errors.
pub(super) fn strict_result<T>(problems: Problems, read: T) -> Result<T, Problems> {
    let (read, warnings) = problems.into_result(read)?;
    let void = Problems::from_no_effect_warnings(&warnings);
    if void.is_empty() { Ok(read) } else { Err(void) }
}
