//! Decides what a change of variables does to a definition. This module does no I/O.

use crate::error::{Error, Kind, Result};
use serde_json::{Map, Value, json};
use sha2::{Digest, Sha256};

/// The 63 characters of an ID's segment, minus a dot and an eight-digit hash.
const READABLE_CHARS_MAX: usize = 54;

/// What the user wants for a variable.
#[derive(Clone)]
pub(super) enum Wanted {
    Plain(String),
    Secret(String),
    /// A secret whose value the server chooses.
    Generated,
    Unset,
}

/// The new state of a variable in a definition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Change {
    Plain(String),
    /// The path of the secret. The app declares it under the variable's name.
    Secret(String),
    Unset,
}

/// Returns whether a word can be the name of a variable.
pub(crate) fn is_variable_name(word: &str) -> bool {
    word.starts_with(|it: char| it.is_ascii_alphabetic() || it == '_')
        && word.chars().all(|it| it.is_ascii_alphanumeric() || "_.-".contains(it))
}

/// Returns the path of the secret for a variable of `owner`, which has the form of an app's ID.
///
/// The dot keeps `DB_PASSWORD` apart from the password of the service `db`, and from secrets that users name.
pub(super) fn secret_path(owner: &str, variable: &str) -> String {
    let (group, app) = owner.rsplit_once('/').unwrap_or(("", owner));
    let words: Vec<&str> = variable.split(|it: char| !it.is_ascii_alphanumeric()).filter(|it| !it.is_empty()).collect();
    let mut name = format!("{app}.{}", words.join("-").to_ascii_lowercase());
    // Other spellings of the same words, such as `api_key` for `API_KEY`, are other variables.
    if words.join("_").to_ascii_uppercase() != variable || name.len() > READABLE_CHARS_MAX {
        let sum = Sha256::digest(format!("{app}/{variable}"));
        let readable: String = name.chars().take(READABLE_CHARS_MAX).collect();
        name = format!(
            "{}.{:08x}",
            readable.trim_end_matches(['-', '.']),
            u32::from_be_bytes([sum[0], sum[1], sum[2], sum[3]])
        );
    }
    format!("{group}/{name}").trim_start_matches('/').to_owned()
}

/// Returns the path of the secret that a variable refers to.
pub(super) fn source<'a>(definition: &'a Value, variable: &str) -> Option<&'a str> {
    let name = definition["env"][variable]["secret"].as_str()?;
    Some(definition["secrets"][name]["source"].as_str()?.trim_start_matches('/'))
}

/// Returns the entries of `env` and `secrets` to replace, with `null` for those to remove. A declared secret is removed
/// with the last variable that uses it.
pub(super) fn entries(
    definition: &Value,
    changes: &[(String, Change)],
) -> Result<[(&'static str, Map<String, Value>); 2]> {
    let (mut env, mut secrets, mut others) = (Map::new(), Map::new(), definition.clone());
    if let Some(all) = others.get_mut("env").and_then(Value::as_object_mut) {
        all.retain(|name, _| changes.iter().all(|it| it.0 != *name));
    }
    let others = others.to_string();
    let is_used = |name: &str| {
        let references =
            [format!("\"secret\":{}", json!(name)), format!("${{secret.{name}}}"), format!("${{secret.{name}|")];
        references.iter().any(|it| others.contains(it))
    };
    for (variable, _) in changes {
        let before = definition["env"][variable]["secret"].as_str().filter(|it| !is_used(it));
        secrets.extend(before.map(|it| (it.to_owned(), Value::Null)));
    }
    for (variable, change) in changes {
        let value = match change {
            Change::Plain(value) => json!(value),
            Change::Unset => Value::Null,
            Change::Secret(path) => {
                let declared = definition["secrets"][variable]["source"].as_str();
                if is_used(variable) && declared.is_some_and(|it| it.trim_start_matches('/') != path) {
                    let err =
                        Error::new(Kind::Invalid, format!("the app already uses another secret named `{variable}`"));
                    return Err(err.hint("rename it in `secrets`, or change its value with `ekiden secret set`"));
                }
                secrets.insert(variable.clone(), json!({ "source": path }));
                json!({ "secret": variable })
            }
        };
        env.insert(variable.clone(), value);
    }
    Ok([("env", env), ("secrets", secrets)])
}

/// Returns the merge patch for a deployed app, which is empty if the app needs no change.
pub(super) fn patch(definition: &Value, changes: &[(String, Change)]) -> Result<Map<String, Value>> {
    let changed = entries(definition, changes)?.into_iter().filter_map(|(key, mut entries)| {
        entries.retain(|name, value| !is_same(&definition[key][name], value));
        (!entries.is_empty()).then(|| (key.to_owned(), Value::Object(entries)))
    });
    Ok(changed.collect())
}

/// Compares two entries of `env` or `secrets`. A secret's path can have a leading slash.
pub(super) fn is_same(one: &Value, other: &Value) -> bool {
    let path = |it: &Value| it["source"].as_str().map(|it| it.trim_start_matches('/').to_owned());
    one == other || (path(one).is_some() && path(one) == path(other))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn each_variable_has_a_valid_path_of_its_own() {
        assert_eq!(secret_path("/blog/web", "DB_PASSWORD"), "blog/web.db-password");
        assert_eq!(secret_path("/web", "KEY"), "web.key");
        let long = "A_".repeat(60);
        let names = ["A_B", "a_b", "A__B", "A.B", "_A_B", "_", &format!("{long}B"), &format!("{long}C")];
        let paths: BTreeSet<String> = names.iter().map(|it| secret_path("/blog/web", it)).collect();
        assert_eq!(paths.len(), names.len());
        for path in paths {
            assert_eq!(wire::definition::secret_path(&path), Ok(path));
        }
    }

    #[test]
    fn a_declared_secret_goes_with_its_last_user() {
        let app = json!({
            "env": { "A": { "secret": "a" }, "B": { "secret": "b" }, "URL": "x:${secret.b|url}", "SAME": "1" },
            "secrets": { "a": { "source": "/p/a" }, "b": { "source": "/p/b" } },
        });
        let changes = [("A", Change::Plain("1".into())), ("B", Change::Unset), ("SAME", Change::Plain("1".into()))];
        let patch = patch(&app, &changes.map(|(name, it)| (name.to_owned(), it))).unwrap();
        assert_eq!(Value::Object(patch), json!({ "env": { "A": "1", "B": null }, "secrets": { "a": null } }));
    }

    #[test]
    fn a_secret_that_is_mounted_is_not_replaced() {
        let app =
            json!({ "container": { "volumes": [{ "secret": "KEY" }] }, "secrets": { "KEY": { "source": "p/a" } } });
        assert!(patch(&app, &[("KEY".to_owned(), Change::Secret("p/web.key".to_owned()))]).is_err());
    }
}
