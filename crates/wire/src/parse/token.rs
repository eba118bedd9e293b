//! Parses token and login requests. Unknown fields are errors, because a mistyped scope would grant access to
//! everything.

use super::Problems;
use super::lock::strict_result;
use super::read::Object;
use crate::time;
use model::{Hash128, PathId, Requester, Role, TokenOptions};
use serde_json::{Map, Value};

/// Length limit for a token.
const TOKEN_BYTES_MAX: usize = 256;
/// Length limit for an authorization code, which must fit in a URL.
const CODE_BYTES_MAX: usize = 8 * 1024;
/// The longest device polling interval, in seconds.
const INTERVAL_S_MAX: u64 = 60;

/// Parses the body of `POST /v3/tokens`. The caller fills in the token's hash.
///
/// # Errors
/// Returns all validation errors.
pub fn token(body: &Map<String, Value>) -> Result<TokenOptions, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(&mut problems, &["name", "role", "scope", "for", "replace"]);
    let name = object.required_text(&mut problems, "name").unwrap_or_default().trim().to_owned();
    if !name.is_empty() && !Requester::is_name(&name) {
        let max = Requester::NAME_CHARS_MAX;
        problems.invalid("/name", format!("must be at most {max} printable characters"));
    } else if name.is_empty() && body.contains_key("name") {
        problems.invalid("/name", "must name the token's owner");
    }
    let role = object.one_of(&mut problems, "role", &Role::ALL.map(Role::name)).and_then(Role::parse);
    let scope = object.text(&mut problems, "scope").map_or_else(
        || Some(PathId::root()),
        |it| PathId::parse(it).map_err(|error| problems.invalid("/scope", error.to_string())).ok(),
    );
    let for_ms = object.text(&mut problems, "for").and_then(|it| match time::parse_duration(it) {
        Ok(lasts) if lasts.as_millis() > 0 => Some(u64::try_from(lasts.as_millis()).unwrap_or(u64::MAX)),
        Ok(_) => {
            problems.invalid("/for", "must be a positive duration");
            None
        }
        Err(error) => {
            problems.invalid("/for", error);
            None
        }
    });
    let replaces = object.boolean(&mut problems, "replace").unwrap_or(false);
    let role = role.unwrap_or(Role::Viewer);
    let options = TokenOptions {
        name,
        sum: Hash128(0, 0),
        role,
        scope: scope.unwrap_or_else(PathId::root),
        for_ms,
        replaces,
        is_oidc_session: false,
    };
    strict_result(problems, options)
}

/// Parses the token in the body of `POST /v3/session`.
///
/// # Errors
/// Fails if it is missing.
pub fn session(body: &Map<String, Value>) -> Result<String, Problems> {
    let [token] = codes(body, ["token"], TOKEN_BYTES_MAX, &[])?;
    Ok(token)
}

/// Parses the code and state in the body of `POST /v3/login/code`.
///
/// # Errors
/// Fails if either is missing.
pub fn login(body: &Map<String, Value>) -> Result<[String; 2], Problems> {
    codes(body, ["code", "state"], CODE_BYTES_MAX, &[])
}

/// Parses the device code and the polling interval in seconds from the body of `POST /v3/login/device/look`.
///
/// # Errors
/// Fails if the code is missing.
pub fn device(body: &Map<String, Value>) -> Result<(String, Option<u64>), Problems> {
    let mut problems = Problems::default();
    let interval_s = Object::root(body).int(&mut problems, "intervalSeconds", 1, INTERVAL_S_MAX);
    let [code] = codes(body, ["deviceCode"], CODE_BYTES_MAX, &["intervalSeconds"])?;
    strict_result(problems, (code, interval_s))
}

/// Reads required machine-generated strings.
fn codes<const N: usize>(
    body: &Map<String, Value>,
    names: [&str; N],
    bytes_max: usize,
    others: &[&str],
) -> Result<[String; N], Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(&mut problems, &[&names, others].concat());
    let codes = names.map(|name| {
        let code = object.required_text(&mut problems, name).unwrap_or_default().trim().to_owned();
        if code.len() > bytes_max {
            problems.invalid(&object.at(name), "is too long");
        }
        code
    });
    strict_result(problems, codes)
}
