//! Former names of configuration keys and environment variables, which are still accepted.
//!
//! Keys and flags are parsed through serde and clap aliases. This module adds what those lack: aliases for environment
//! variables, and errors that name the key as the user wrote it.

use super::{ServerArgs, Violations};
use serde::de::DeserializeOwned;

/// A key's current path, and the former name of the path's last part.
type Alias = (&'static str, &'static str);

/// A configuration file format.
pub(crate) trait ConfigFile: DeserializeOwned {
    /// The renamed keys, each of which also needs a `#[serde(alias)]`. A section comes after its keys.
    const ALIASES: &[Alias];
}

impl ConfigFile for ServerArgs {
    const ALIASES: &[Alias] = &[
        ("rpc_listen", "link_listen"),
        ("servers", "members"),
        ("snapshot_threshold", "snapshot_every"),
        ("pin_format_version", "hold_formats"),
        ("heartbeat_timeout", "node_loss_after"),
        ("allowed_hosts", "hosts"),
        ("settings.min_healthy_time", "min_live"),
        ("settings.deregister_after_failures", "leave_after"),
        ("tls.disabled", "off"),
        ("backup.interval", "every"),
        ("backup.retain", "keep"),
        ("backup.post_command", "then"),
        ("oidc.session_ttl", "lasts"),
        ("oidc", "login"),
    ];
}

impl ConfigFile for agent::Args {
    const ALIASES: &[Alias] =
        &[("fetch.allowed_networks", "reach"), ("diagnostics.retention_hours", "keep_h"), ("diagnostics", "evidence")];
}

/// The container image sets this variable under its former name, so that users can override it under either name.
const SET_BY_IMAGE: &str = "EKIDEN_RPC_LISTEN";

/// The current and former names of environment variables.
const VARIABLES: [(&str, &str); 10] = [
    (SET_BY_IMAGE, "EKIDEN_LINK_LISTEN"),
    // `EKIDEN_SERVERS` belongs to the agent and has another format.
    ("EKIDEN_INITIAL_SERVERS", "EKIDEN_MEMBERS"),
    ("EKIDEN_SNAPSHOT_THRESHOLD", "EKIDEN_SNAPSHOT_EVERY"),
    ("EKIDEN_PIN_FORMAT_VERSION", "EKIDEN_HOLD_FORMATS"),
    ("EKIDEN_HEARTBEAT_TIMEOUT", "EKIDEN_NODE_LOSS_AFTER"),
    ("EKIDEN_ALLOWED_HOSTS", "EKIDEN_HOSTS"),
    ("EKIDEN_MIN_HEALTHY_TIME", "EKIDEN_MIN_LIVE"),
    ("EKIDEN_DEREGISTER_AFTER_FAILURES", "EKIDEN_LEAVE_AFTER"),
    ("EKIDEN_TLS_DISABLED", "EKIDEN_TLS_OFF"),
    ("EKIDEN_FETCH_ALLOWED_NETWORKS", "EKIDEN_FETCH_REACH"),
];

fn is_set(variable: &str) -> bool {
    std::env::var_os(variable).is_some()
}

/// Returns the environment variable to read: `name`, or its former name if only that is set.
pub(super) fn variable(name: &'static str) -> &'static str {
    VARIABLES.iter().find(|(new, old)| *new == name && is_set(old) && !is_set(new)).map_or(name, |it| it.1)
}

/// Reports environment variables that are set under both names.
pub(super) fn check_environment(violations: &mut Violations) {
    for (new, old) in VARIABLES {
        if new != SET_BY_IMAGE && is_set(new) && is_set(old) {
            violations.add(old, conflict(new));
        }
    }
}

fn conflict(new: &str) -> String {
    format!("is the former name of `{new}`, which is also set; remove one of them")
}

/// The keys that a file sets under their former names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct FormerKeys(Vec<Alias>);

impl FormerKeys {
    /// Finds the former names in a file. Fails if a key is set under both names.
    pub(super) fn find<T: ConfigFile>(file: &toml::Table) -> Result<Self, Violations> {
        let (mut found, mut violations) = (Self::default(), Violations::default());
        // Sections first, to find their keys under the name that the file uses.
        for &(path, old) in T::ALIASES.iter().rev() {
            let written = found.as_written(path);
            let (table, new) = match written.split_once('.') {
                Some((section, key)) => (file.get(section).and_then(toml::Value::as_table), key),
                None => (Some(file), path),
            };
            let Some(table) = table.filter(|it| it.contains_key(old)) else { continue };
            found.0.insert(0, (path, old));
            if table.contains_key(new) {
                violations.add(&found.as_written(path), conflict(new));
            }
        }
        violations.or(found)
    }

    /// Returns a key path with the names that the file uses.
    pub(super) fn as_written(&self, key: &str) -> String {
        self.0.iter().fold(key.to_owned(), |key, (path, old)| match key.strip_prefix(path) {
            Some(rest) if rest.is_empty() || rest.starts_with(['.', ',']) => {
                format!("{}{old}{rest}", path.trim_end_matches(|it| it != '.'))
            }
            _ => key,
        })
    }
}

/// Removes former names from the list of valid keys in serde's error for an unknown key.
pub(super) fn hide_former_keys<T: ConfigFile>(error: &str) -> String {
    const EXPECTED: &str = "expected one of ";
    let Some((problem, keys)) = error.rsplit_once(EXPECTED) else { return error.to_owned() };
    let current: Vec<_> =
        keys.split(", ").filter(|key| !T::ALIASES.iter().any(|it| it.1 == key.trim_matches('`'))).collect();
    format!("{problem}{EXPECTED}{}", current.join(", "))
}

#[cfg(test)]
mod tests;
