//! Tokens as users ask for them. Unknown fields are refused: who mistypes a scope would give away all.

use super::Problems;
use super::lock::without_void;
use super::read::Object;
use crate::time;
use cluster::{PathId, Principal, Role, Sum, TokenTerms};
use serde_json::{Map, Value};

/// No longer text is looked at as a token.
const TOKEN_BYTES_MAX: usize = 256;
/// No provider's code is longer: browsers carry them in addresses.
const CODE_BYTES_MAX: usize = 8 * 1024;
/// No device asks more seldom, seconds.
const INTERVAL_S_MAX: u64 = 60;

/// Reads the body of `POST /v3/tokens`. The sum of the token is for the caller to fill in.
///
/// # Errors
/// Everything that is wrong with it.
pub fn token(body: &Map<String, Value>) -> Result<TokenTerms, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(&mut problems, &["name", "role", "scope", "for", "replace"]);
    let name = object.required_text(&mut problems, "name").unwrap_or_default().trim().to_owned();
    if !name.is_empty() && !Principal::is_name(&name) {
        let max = Principal::NAME_CHARS_MAX;
        problems.invalid("/name", format!("must have at most {max} characters, and only those that can be seen"));
    } else if name.is_empty() && body.contains_key("name") {
        problems.invalid("/name", "must say whose it is to be");
    }
    let role = object.word(&mut problems, "role", &Role::ALL.map(Role::name)).and_then(Role::parse);
    let scope = object.text(&mut problems, "scope").map_or_else(
        || Some(PathId::root()),
        |it| PathId::parse(it).map_err(|error| problems.invalid("/scope", error.to_string())).ok(),
    );
    let for_ms = object.text(&mut problems, "for").and_then(|it| match time::parse_duration(it) {
        Ok(lasts) if lasts.as_millis() > 0 => Some(u64::try_from(lasts.as_millis()).unwrap_or(u64::MAX)),
        Ok(_) => {
            problems.invalid("/for", "must be a while");
            None
        }
        Err(error) => {
            problems.invalid("/for", error);
            None
        }
    });
    let replaces = object.boolean(&mut problems, "replace").unwrap_or(false);
    let role = role.unwrap_or(Role::Viewer);
    let terms = TokenTerms {
        name,
        sum: Sum(0, 0),
        role,
        scope: scope.unwrap_or_else(PathId::root),
        for_ms,
        replaces,
        of_login: false,
    };
    without_void(problems, terms)
}

/// Reads the body of `POST /v3/session`: a token.
///
/// # Errors
/// There is none.
pub fn session(body: &Map<String, Value>) -> Result<String, Problems> {
    let [token] = codes(body, ["token"], TOKEN_BYTES_MAX, &[])?;
    Ok(token)
}

/// Reads the body of `POST /v3/login/code`: the code, and the state.
///
/// # Errors
/// One of them is missing.
pub fn login(body: &Map<String, Value>) -> Result<[String; 2], Problems> {
    codes(body, ["code", "state"], CODE_BYTES_MAX, &[])
}

/// Reads the body of `POST /v3/login/device/look`: the device's code, and the interval that it keeps, seconds.
///
/// # Errors
/// There is no code.
pub fn device(body: &Map<String, Value>) -> Result<(String, Option<u64>), Problems> {
    let mut problems = Problems::default();
    let interval_s = Object::root(body).int(&mut problems, "intervalSeconds", 1, INTERVAL_S_MAX);
    let [code] = codes(body, ["deviceCode"], CODE_BYTES_MAX, &["intervalSeconds"])?;
    without_void(problems, (code, interval_s))
}

/// Texts that programs have made, and that must all be there.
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
            problems.invalid(&object.at(name), "is longer than any of its kind");
        }
        code
    });
    without_void(problems, codes)
}
