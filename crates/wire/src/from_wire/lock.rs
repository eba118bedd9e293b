//! Locks, pins and rollbacks as users ask for them. Unknown fields are refused: who mistypes for how long holds others up.

use super::Problems;
use super::read::Object;
use crate::time;
use cluster::{LOCK_MS_MAX, LOCK_TEXT_BYTES_MAX, LockTerms, PathId, Version};
use serde_json::{Map, Value};

/// What `POST /v3/locks` asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Locking {
    /// On what.
    pub path: PathId,
    /// Whether it is a pin.
    pub pins: bool,
    /// Why, and for how long.
    pub terms: LockTerms,
}

/// What `POST /v3/apps/{id}/rollback` asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GoingBack {
    /// To which version; absent: to the last one that went well.
    pub to: Option<Version>,
    /// How the app is pinned there, if it is.
    pub pin: Option<LockTerms>,
}

/// Reads the body of `POST /v3/locks`.
///
/// # Errors
/// Everything that is wrong with it.
pub fn lock(body: &Map<String, Value>) -> Result<Locking, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(&mut problems, &["path", "kind", "reason", "for", "link"]);
    let path = object
        .required_text(&mut problems, "path")
        .and_then(|it| PathId::parse(it).map_err(|error| problems.invalid("/path", error.to_string())).ok());
    let pins = object.word(&mut problems, "kind", &["manual", "pin"]) == Some("pin");
    let terms = terms(&mut problems, &object);
    let locking = Locking { path: path.unwrap_or_else(PathId::root), pins, terms };
    without_void(problems, locking)
}

/// Reads the body of `POST /v3/apps/{id}/rollback`.
///
/// # Errors
/// Everything that is wrong with it.
pub fn going_back(body: &Map<String, Value>) -> Result<GoingBack, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(&mut problems, &["to", "pin", "reason", "for", "link"]);
    let to = object.text(&mut problems, "to").and_then(|it| {
        let version = time::parse(it);
        if version.is_none() {
            problems.invalid("/to", format!("must be a version such as 2026-11-21T08:00:00.000Z, it is '{it}'"));
        }
        version
    });
    let pins = object.boolean(&mut problems, "pin").unwrap_or(true);
    let terms = terms(&mut problems, &object);
    if !pins && terms != LockTerms::default() {
        problems.invalid("/pin", "must not be false where it is said why, or for how long");
    }
    without_void(problems, GoingBack { to, pin: pins.then_some(terms) })
}

fn terms(problems: &mut Problems, object: &Object<'_>) -> LockTerms {
    let [reason, link] = ["reason", "link"].map(|it| line(problems, object, it));
    if !link.is_empty() && !link.starts_with("https://") && !link.starts_with("http://") {
        problems.invalid(&object.at("link"), "must be a URL, with http:// or https:// before it");
    }
    LockTerms { reason, link, for_ms: lasts(problems, object) }
}

/// A line of text that others read.
pub(super) fn line(problems: &mut Problems, object: &Object<'_>, name: &str) -> String {
    let text = object.text(problems, name).unwrap_or_default().trim();
    if text.len() > LOCK_TEXT_BYTES_MAX {
        let error = format!("is too long: {} bytes, at most {LOCK_TEXT_BYTES_MAX}", text.len());
        problems.invalid(&object.at(name), error);
    } else if text.chars().any(char::is_control) {
        problems.invalid(&object.at(name), "must be one line of text");
    }
    text.to_owned()
}

/// For how long something holds, milliseconds; absent: nobody says.
pub(super) fn lasts(problems: &mut Problems, object: &Object<'_>) -> Option<u64> {
    object.text(problems, "for").and_then(|it| match time::parse_duration(it) {
        Ok(lasts) if (1..=u128::from(LOCK_MS_MAX)).contains(&lasts.as_millis()) => Some(lasts.as_millis() as u64),
        Ok(_) => {
            problems.invalid(&object.at("for"), format!("must be a while, and at most a week; it is '{it}'"));
            None
        }
        Err(error) => {
            problems.invalid(&object.at("for"), error);
            None
        }
    })
}

/// What was read, unless something in it has no effect.
pub(super) fn without_void<T>(problems: Problems, read: T) -> Result<T, Problems> {
    let (read, warnings) = problems.into_result(read)?;
    let void = Problems::of_void(&warnings);
    if void.is_empty() { Ok(read) } else { Err(void) }
}
