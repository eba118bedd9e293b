//! The variables that repeat the parts of a service's URL, such as `DATABASE_HOST`.

use crate::{PASSWORD_SUFFIX, RunSpec};
use std::collections::{BTreeMap, BTreeSet};

/// The variable that lists, separated by spaces, the parts that apply only if the image does not set them.
pub const ENV_DEFAULTS: &str = "EKIDEN_ENV_DEFAULTS";

/// The endings of a URL's variable that the other variables replace.
const SUFFIXES: [&str; 4] = ["_URL", "_URI", "_DSN", "_SERVERS"];

/// The value of a variable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VariableValue {
    Text(String),
    /// The app's name for a secret.
    Secret(String),
}

/// Returns what the names of the parts start with.
pub fn url_variable_prefix(variable: &str) -> &str {
    SUFFIXES.iter().find_map(|suffix| variable.strip_suffix(suffix)).unwrap_or(variable)
}

/// Returns the parts of the URL in `variable`, given as the texts before and after its host. `secret` is the app's name
/// for the password.
pub fn url_parts(variable: &str, [before, host, after]: [&str; 3], secret: &str) -> Vec<(String, VariableValue)> {
    let login = before.split_once("://").and_then(|(_, rest)| rest.strip_suffix('@')).unwrap_or_default();
    let user = login.split(':').next().unwrap_or_default();
    let address = after.split(['?', '#']).next().unwrap_or_default();
    let (port, database) = address.split_once('/').unwrap_or((address, ""));
    let port = port.strip_prefix(':').unwrap_or_default();

    let (prefix, password) = (url_variable_prefix(variable), format!("${{secret.{secret}|url}}"));
    let mut parts = Vec::new();
    for (name, value) in [("HOST", host), ("PORT", port), ("USER", user), ("NAME", database)] {
        if !value.is_empty() && !value.contains(&password) {
            parts.push((format!("{prefix}_{name}"), VariableValue::Text(value.to_owned())));
        }
    }
    if before.contains(&password) || after.contains(&password) {
        parts.push((format!("{prefix}_PASSWORD"), VariableValue::Secret(secret.to_owned())));
    }
    parts
}

impl RunSpec {
    /// Returns a plain or secret variable.
    pub fn variable(&self, name: &str) -> Option<VariableValue> {
        let secret = || self.secret_env.get(name).cloned().map(VariableValue::Secret);
        self.env.get(name).cloned().map(VariableValue::Text).or_else(secret)
    }

    /// Sets or removes a plain or secret variable.
    pub fn set_variable(&mut self, name: &str, value: Option<VariableValue>) {
        self.env.remove(name);
        self.secret_env.remove(name);
        match value {
            Some(VariableValue::Text(text)) => self.env.insert(name.to_owned(), text),
            Some(VariableValue::Secret(secret)) => self.secret_env.insert(name.to_owned(), secret),
            None => None,
        };
    }

    /// Returns the name of the service that the URL in `variable` would lead to, and the parts that `use` gives it.
    pub fn parts_of_url(&self, variable: &str) -> Option<(&str, Vec<(String, VariableValue)>)> {
        let url = self.env.get(variable)?;
        let start = url.find('@').map(|at| at + 1).or_else(|| url.find("://").map(|at| at + 3)).unwrap_or(0);
        let (before, rest) = url.split_at(start);
        let (host, after) = rest.split_at(rest.find([':', '/', '?']).unwrap_or(rest.len()));
        let service = host.split('.').next().filter(|_| host != url)?;
        Some((service, url_parts(variable, [before, host, after], &format!("{service}{PASSWORD_SUFFIX}"))))
    }

    /// Returns the variables over which the image's take precedence. One that a user has changed is not among them.
    pub fn default_variables(&self) -> BTreeSet<String> {
        let Some(listed) = self.env.get(ENV_DEFAULTS) else { return BTreeSet::new() };
        let parts: BTreeMap<String, VariableValue> =
            self.env.keys().filter_map(|name| self.parts_of_url(name)).flat_map(|(_, parts)| parts).collect();
        let is_unchanged =
            |name: &&str| parts.get(*name).is_some_and(|part| self.variable(name).as_ref() == Some(part));
        listed.split(' ').filter(is_unchanged).map(str::to_owned).collect()
    }
}
