//! Decides whether the release command of a preview could migrate a database of the base.
//!
//! Ekiden does not know what a release command connects to, so this errs on the side of refusing.

use super::CopyOptions;
use super::hostnames::dns_names;
use crate::state::State;
use model::catalog::service_names;
use model::gateway::{hosts_in, service_name};
use model::{AppId, AppSpec, HostPortSpec, Network, Volume};

/// Images of caches. They may have a volume, but no schema.
const CACHES: [&str; 4] = ["redis", "valkey", "memcached", "keydb"];

/// Parts of variable names that suggest a database connection.
const DATABASE_WORDS: [&str; 7] = ["DB", "DATABASE", "PG", "SQL", "POSTGRES", "MONGO", "DSN"];

/// An app of the base that stores data.
#[derive(Clone, Copy, Debug)]
pub(super) struct Database<'a> {
    pub(super) spec: &'a AppSpec,
    /// Whether the preview has its own copy.
    pub(super) is_copied: bool,
}

/// What a preview's release command shares with the base.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Shared {
    /// This app of the base, of which the preview has no copy.
    App(AppId),
    /// This app of the base, by an address that does not lead to the preview's copy.
    FixedAddress(AppId),
    /// A database outside the base, whose address the copy inherits.
    External,
}

/// Whether an app of the base may be a database.
pub(crate) fn is_database(spec: &AppSpec) -> bool {
    let stores = spec.run.volumes.iter().any(|it| matches!(it, Volume::Persistent(_) | Volume::External(_)));
    let image = spec.run.image.rsplit('/').next().unwrap_or_default();
    stores && !CACHES.iter().any(|it| image.contains(it))
}

/// Returns the database that a copy of `original` would share with the base.
pub(super) fn shared_database(
    state: &State,
    original: &AppSpec,
    requested: &CopyOptions,
    databases: &[Database<'_>],
) -> Option<Shared> {
    let is_inherited = |name: &&String| !requested.env.contains_key(*name);
    let values: Vec<&str> = original.run.env.iter().filter(|it| is_inherited(&it.0)).map(|it| it.1.as_str()).collect();
    let others = || databases.iter().filter(|it| it.spec.id != original.id);
    if let Some(database) =
        others().find(|it| values.iter().any(|value| has_fixed_address(state, original, value, it.spec)))
    {
        return Some(Shared::FixedAddress(database.spec.id.clone()));
    }
    let mut variables = original.run.env.keys().chain(original.run.secret_env.keys());
    // The user has pointed the copy at another database.
    if variables.any(|it| requested.env.contains_key(it) && suggests_database(it)) {
        return None;
    }
    let mut used: Vec<_> = others().filter(|it| is_named_by(state, original, &values, it.spec)).collect();
    if used.is_empty() {
        used = others().collect();
    }
    if let Some(database) = used.iter().find(|it| !it.is_copied) {
        return Some(Shared::App(database.spec.id.clone()));
    }
    let has_address = original.run.has_secrets() || original.run.env.keys().any(|it| suggests_database(it));
    (used.is_empty() && has_address).then_some(Shared::External)
}

/// Whether `app` depends on `database` or names it in a variable.
pub(crate) fn refers_to(state: &State, app: &AppSpec, database: &AppSpec) -> bool {
    let values: Vec<&str> = app.run.env.values().map(String::as_str).collect();
    is_named_by(state, app, &values, database)
}

/// Like [`refers_to`], with only these values of its variables.
fn is_named_by(state: &State, app: &AppSpec, values: &[&str], database: &AppSpec) -> bool {
    let hosts = values.iter().flat_map(|it| hosts_in(it)).map(|it| it.0).collect();
    let is_service = |name: &str| {
        let path = name.strip_suffix(".host").or_else(|| name.strip_suffix(".port")).unwrap_or(name);
        database.id.as_str().ends_with(&format!("/{}", path.trim_start_matches('/')))
    };
    app.policy.dependencies.iter().any(|it| it.covers(database.id.as_str()))
        || app.run.named_services().into_iter().any(is_service)
        || state.is_named_in(database, &hosts)
        || dns_names(&database.run).any(|name| values.iter().any(|value| words(value).any(|it| it == name)))
}

/// Whether a variable holds the database's Consul name or fixed host port, which always lead to the base. On the host
/// network, so does its full service name.
fn has_fixed_address(state: &State, app: &AppSpec, value: &str, database: &AppSpec) -> bool {
    let is_host = app.run.network == Network::Host;
    if is_host && words(value).any(|it| it == service_name(&database.id)) {
        return true;
    }
    let with_port = hosts_in(value).filter(|it| it.1.is_some()).map(|it| it.0).collect();
    let is_resolved = value.contains("${service.")
        || words(value).any(|it| dns_names(&database.run).any(|name| name == it))
        || (!is_host && state.name_support().is_some() && state.is_named_in(database, &with_port));
    let is_port = |word: &str| {
        let mut ports = database.run.host_ports();
        ports.any(|(port, _)| word.parse().is_ok_and(|it| port == HostPortSpec::Fixed(it)))
    };
    let has_port = !is_resolved && value.split(':').skip(1).filter_map(|it| words(it).next()).any(is_port);
    has_port
        || service_names(database).iter().any(|it| words(value).any(|word| word.starts_with(&format!("{it}.service."))))
}

fn words(value: &str) -> impl Iterator<Item = &str> {
    value.split(|it: char| !it.is_ascii_alphanumeric() && !matches!(it, '-' | '.' | '_'))
}

fn suggests_database(variable: &str) -> bool {
    let variable = variable.to_ascii_uppercase();
    variable.split('_').any(|part| DATABASE_WORDS.iter().any(|it| part.starts_with(it) || part.ends_with(it)))
}
