//! Recognizes databases, and the definitions that refer to them.

use super::hostnames::dns_names;
use crate::state::State;
use model::catalog::service_names;
use model::gateway::{hosts_in, service_name};
use model::{AppSpec, HostPortSpec, Network, Volume};

/// Images of caches. They may have a volume, but no schema.
const CACHES: [&str; 4] = ["redis", "valkey", "memcached", "keydb"];

/// Parts of variable names that suggest a database connection.
const DATABASE_WORDS: [&str; 7] = ["DB", "DATABASE", "PG", "SQL", "POSTGRES", "MONGO", "DSN"];

/// Endings of variable names that suggest an address.
const ADDRESS_ENDINGS: [&str; 8] = ["URL", "URI", "DSN", "HOST", "HOSTNAME", "ADDR", "ADDRESS", "STRING"];

/// Prefixes of the URL schemes of databases.
const SCHEMES: [&str; 9] =
    ["postgres", "postgis", "mysql", "mariadb", "mongodb", "mssql", "sqlserver", "clickhouse", "jdbc:"];

/// Whether an app of the base may be a database.
pub(crate) fn is_database(spec: &AppSpec) -> bool {
    let stores = spec.run.volumes.iter().any(|it| matches!(it, Volume::Persistent(_) | Volume::External(_)));
    let image = spec.run.image.rsplit('/').next().unwrap_or_default();
    stores && !CACHES.iter().any(|it| image.contains(it))
}

/// Whether `app` depends on `database` or names it in a variable.
pub(crate) fn refers_to(state: &State, app: &AppSpec, database: &AppSpec) -> bool {
    let values: Vec<&str> = app.run.env.values().map(String::as_str).collect();
    let is_service = |name: &str| {
        let path = name.strip_suffix(".host").or_else(|| name.strip_suffix(".port")).unwrap_or(name);
        database.id.as_str().ends_with(&format!("/{}", path.trim_start_matches('/')))
    };
    app.policy.dependencies.iter().any(|it| it.covers(database.id.as_str()))
        || app.run.named_services().into_iter().any(is_service)
        || has_name(state, &values, database)
}

/// Whether one of `values` has a host name of `app`.
pub(super) fn has_name(state: &State, values: &[&str], app: &AppSpec) -> bool {
    let hosts = values.iter().flat_map(|value| hosts_in(value)).map(|(host, _)| host).collect();
    state.is_named_in(app, &hosts)
        || dns_names(&app.run).any(|name| values.iter().any(|value| words(value).any(|word| word == name)))
}

/// Whether a variable's name suggests the address of a database.
pub(super) fn suggests_address(variable: &str) -> bool {
    suggests_database(variable) && ADDRESS_ENDINGS.iter().any(|ending| variable.to_ascii_uppercase().ends_with(ending))
}

/// Whether a variable holds the address of a database outside the container.
pub(super) fn is_address(variable: &str, value: &str) -> bool {
    let url = value.split_once("://");
    let has_scheme = url.is_some_and(|(scheme, _)| SCHEMES.iter().any(|known| scheme.starts_with(known)));
    let rest = url.map_or(value, |(_, rest)| rest);
    let is_file =
        rest.is_empty() || rest.starts_with(['/', '.']) || value.starts_with("file:") || value.contains("sqlite");
    let is_loopback = hosts_in(value).any(|(host, _)| matches!(host, "localhost" | "127.0.0.1"));
    // An HTTP address, as in `SENTRY_DSN`, is rarely that of a database.
    let is_http = url.is_some_and(|(scheme, _)| scheme.starts_with("http"));
    (has_scheme || suggests_address(variable)) && !is_file && !is_loopback && !is_http
}

/// Whether a variable holds the database's Consul name or fixed host port, which always lead to the base. On the host
/// network, so does its full service name.
pub(super) fn has_fixed_address(state: &State, app: &AppSpec, value: &str, database: &AppSpec) -> bool {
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

pub(super) fn suggests_database(variable: &str) -> bool {
    let variable = variable.to_ascii_uppercase();
    variable.split('_').any(|part| DATABASE_WORDS.iter().any(|it| part.starts_with(it) || part.ends_with(it)))
}
