//! Parses secret values and the secret references in apps.

use super::Problems;
use super::lock::strict_result;
use super::read::{Object, text};
use crate::limits::LONG_TEXT_BYTES_MAX;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use model::{AppId, PathId, Plaintext, SECRET_BYTES_MAX, SECRETS_PER_APP_MAX, Secret};
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// A `PUT /v3/secrets/{id}` request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetSecretRequest {
    /// The value, or `None` if the server should generate one.
    pub value: Option<Plaintext>,
    /// Whether to restart the apps that use the secret.
    pub restart: bool,
}

/// Parses the body of `PUT /v3/secrets/{id}`. Errors never include any part of the value.
///
/// # Errors
/// Returns all validation errors.
pub fn secret(body: &Map<String, Value>) -> Result<SetSecretRequest, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(&mut problems, &["value", "base64", "generate", "restart"]);
    let generate = object.boolean(&mut problems, "generate").unwrap_or(false);
    let mut given = |name| {
        let value = object.get(name)?;
        text(&mut problems, value, &object.at(name), LONG_TEXT_BYTES_MAX)
    };
    let (plain, encoded) = (given("value"), given("base64"));
    let value = match (plain, encoded) {
        (None, None) if generate => vec![0],
        (Some(plain), None) if !generate => plain.as_bytes().to_vec(),
        (None, Some(encoded)) if !generate => STANDARD.decode(encoded).unwrap_or_else(|_| {
            problems.invalid("/base64", "must be padded base64");
            vec![0]
        }),
        _ if problems.is_empty() => {
            problems.invalid("/", "must have exactly one of 'value' (a string), 'base64' and 'generate'");
            vec![0]
        }
        _ => vec![0],
    };
    if value.is_empty() {
        problems.invalid("/", "the value is empty: use `ekiden secret rm` to remove a secret");
    } else if value.len() > SECRET_BYTES_MAX {
        problems
            .invalid("/", format!("the value is too long: {} bytes, but the limit is {SECRET_BYTES_MAX}", value.len()));
    }
    let restart = object.boolean(&mut problems, "restart").unwrap_or(false);
    strict_result(problems, SetSecretRequest { value: (!generate).then(|| Plaintext::new(value)), restart })
}

/// The secrets that an app or pod declares, by local name.
pub(super) type DeclaredSecrets = BTreeMap<String, PathId>;

/// Parses the `secrets` of an app or pod.
pub(super) fn declared(problems: &mut Problems, object: &Object, id: &AppId, base_ids: &[AppId]) -> DeclaredSecrets {
    let Some(all) = object.entries(problems, "secrets") else { return DeclaredSecrets::new() };
    let mut named = DeclaredSecrets::new();
    for (name, _) in all.fields() {
        let Some(secret) = all.object(problems, name) else { continue };
        secret.check_known(problems, &["source"]);
        if name.is_empty() {
            problems.invalid(&all.at(name), "must have a name");
        }
        // Keep an invalid entry so that references to it do not cause further errors.
        named.insert(name.clone(), source(problems, &secret, id, base_ids).unwrap_or_else(PathId::root));
    }
    if named.len() > SECRETS_PER_APP_MAX {
        problems.invalid(
            all.path(),
            format!("is too long: {} entries, but the limit is {SECRETS_PER_APP_MAX}", named.len()),
        );
    }
    named
}

fn source(problems: &mut Problems, secret: &Object, id: &AppId, base_ids: &[AppId]) -> Option<PathId> {
    let text = secret.required_text(problems, "source")?;
    let path = match PathId::parse(text) {
        Ok(path) if !path.is_root() => path,
        Ok(_) => {
            problems.invalid(&secret.at("source"), "must name a secret, such as 'pay/db-password'");
            return None;
        }
        Err(error) => {
            problems.invalid(&secret.at("source"), error.to_string());
            return None;
        }
    };
    if !std::iter::once(id).chain(base_ids).any(|it| Secret::is_for(&path, it)) {
        let group = path.parent();
        let why = format!(
            "'{path}' is for apps in the group '{group}': an app can only use secrets of its own group and its \
             parent groups"
        );
        problems.invalid(&secret.at("source"), why);
    }
    Some(path)
}

/// Parses a reference to a secret, which must be declared.
pub(super) fn reference(problems: &mut Problems, object: &Object, named: &DeclaredSecrets) -> Option<String> {
    let name = object.required_text(problems, "secret")?;
    if !named.contains_key(name) {
        problems
            .invalid(object.path(), format!("references an undefined secret named '{name}': declare it in 'secrets'"));
    }
    Some(name.to_owned())
}
