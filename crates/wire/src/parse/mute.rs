//! Parses requests to mute a problem.

use super::Problems;
use super::lock::{single_line, strict_result};
use super::read::Object;
use crate::problem_kinds::Kind;
use crate::time;
use model::{MutedProblem, PathId, Timestamp};
use serde_json::{Map, Value};

/// Every mute expires, so that an accepted risk is reviewed at least once a year.
const MUTE_MS_MAX: u64 = 366 * 24 * 60 * 60 * 1000;

/// Parses the body of `POST /v3/problems/mutes` into the problem, the expiry time and the reason.
///
/// # Errors
/// Returns all validation errors.
pub fn mute(body: &Map<String, Value>, now: Timestamp) -> Result<(MutedProblem, Timestamp, String), Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(&mut problems, &["code", "subject", "reason", "for", "until"]);
    let [code, subject, reason] = ["code", "subject", "reason"].map(|name| {
        let text = single_line(&mut problems, &object, name);
        if text.is_empty() {
            problems.invalid(&object.at(name), "is required");
        }
        text
    });
    if !code.is_empty() && Kind::parse(&code).is_none() {
        problems.invalid("/code", "must be the code of a problem, such as node-lost");
    }
    if subject.starts_with('/') && !PathId::parse(&subject).is_ok_and(|path| path.to_string() == subject) {
        problems.invalid("/subject", "must be a name, or a path such as /shop/web");
    }
    let (field, until) = match (object.text(&mut problems, "for"), object.text(&mut problems, "until")) {
        (Some(text), None) => {
            let ms = time::parse_duration(text).ok().and_then(|duration| u64::try_from(duration.as_millis()).ok());
            ("/for", ms.map(|ms| now.plus_ms(ms)))
        }
        (None, Some(text)) => ("/until", Timestamp::parse_with_offset(text)),
        _ => ("/for", None),
    };
    let until = until.filter(|until| (1..=MUTE_MS_MAX).contains(&until.since_ms(now)));
    if until.is_none() {
        let rule = "the mute must end within 366 days: give either 'for', such as 2h, or 'until', an RFC 3339 time";
        problems.invalid(field, rule);
    }
    strict_result(problems, (MutedProblem { code, subject }, until.unwrap_or(now), reason))
}
