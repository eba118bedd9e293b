//! The app file's keys and their descriptions, for the parser, the help and the JSON Schema.
//!
//! Only the keys that expand to Marathon's fields are written here. Each table also has the keys that
//! [`wire::settings`] declares for it.

use super::settings;
use wire::settings::{AppSettings, Declaration, PortSettings, RouteSettings, SettingsTable};

/// A key and its description.
type KeyDoc = (&'static str, &'static str);

/// The keys of one map in an app file.
#[derive(Clone, Copy, Debug)]
pub struct Table {
    /// Says where the map is, as in "A port in `ports`:".
    pub heading: &'static str,
    /// The keys that have their own code. They take precedence over a declared key of the same name.
    own: &'static [KeyDoc],
    declarations: &'static [Declaration],
    /// The path of the map in the declared keys, or `None` for the keys that have only one part.
    block: Option<&'static str>,
}

/// One key of a [`Table`].
#[derive(Clone, Debug)]
pub struct Key {
    pub name: &'static str,
    /// A description that includes the range and the default.
    pub help: String,
}

impl Table {
    const fn plain(heading: &'static str, own: &'static [KeyDoc]) -> Self {
        Self { heading, own, declarations: &[], block: None }
    }

    const fn declared<T: SettingsTable>(
        heading: &'static str,
        block: Option<&'static str>,
        own: &'static [KeyDoc],
    ) -> Self {
        Self { heading, own, declarations: T::DECLARATIONS, block }
    }

    /// Returns the table of a map directly inside an app.
    const fn block(heading: &'static str, name: &'static str, own: &'static [KeyDoc]) -> Self {
        Self::declared::<AppSettings>(heading, Some(name), own)
    }

    const fn in_route(heading: &'static str, path: &'static str, own: &'static [KeyDoc]) -> Self {
        Self::declared::<RouteSettings>(heading, Some(path), own)
    }

    /// Returns all keys with their descriptions.
    pub fn keys(self) -> impl Iterator<Item = Key> {
        let own = self.own.iter().map(|&(name, help)| Key { name, help: help.to_owned() });
        own.chain(self.settings().map(|(name, setting)| Key { name, help: settings::describe(setting) }))
    }

    pub(super) fn names(self) -> Vec<&'static str> {
        self.own.iter().map(|&(name, _)| name).chain(self.settings().map(|(name, _)| name)).collect()
    }

    /// Returns the setting that a key sets without code of its own.
    pub(super) fn setting(self, key: &str) -> Option<&'static Declaration> {
        self.settings().find_map(|(name, setting)| (name == key).then_some(setting))
    }

    /// Returns the keys that have no code of their own, with their settings.
    pub(super) fn settings(self) -> impl Iterator<Item = (&'static str, &'static Declaration)> {
        self.declarations.iter().filter(move |setting| setting.parent() == self.block).filter_map(move |setting| {
            let name = setting.key?.rsplit('.').next()?;
            self.own.iter().all(|&(own, _)| own != name).then_some((name, setting))
        })
    }
}

/// Top-level keys.
pub(super) const FILE: Table = Table::plain(
    "Top level:",
    &[
        (
            "version",
            "`2` selects the current defaults. Without it, Marathon's apply; `ekiden convert` upgrades a file.",
        ),
        ("project", "The group that contains the apps: with `project: pay`, the app `api` is `/pay/api`."),
        ("defaults", "Default settings for every app."),
        ("apps", "The apps, by name."),
        ("environments", "Overrides that `--env NAME` merges into the file; null removes a key."),
    ],
);

/// The Marathon fields that most apps need.
const BASICS: Table = Table::plain(
    "An app's basic keys:",
    &[
        ("instances", "The number of containers to run. Defaults to 1."),
        ("cpus", "The cores reserved for each instance, which may use more. Defaults to 0.1, or 1 without `version`."),
        ("mem", "The memory limit of each instance: `512MiB`. Defaults to `128MiB`."),
        (
            "env",
            "Variables by name: `LOG_LEVEL: info`, `API_KEY: { secret: key }`, or text with `${secret.key}` in it.",
        ),
        ("secrets", "The secrets that `env` and `volumes` may use, by local name: `key: { source: /shop/api-key }`."),
        ("dependencies", "The apps that must be healthy before this one is deployed: `[api]`."),
        ("user", "The user that the container runs as."),
        ("labels", "Your own labels, by name."),
    ],
);

/// An app's short forms. `ports` is one only as a map, and `mem` and `disk` only with a unit.
pub(super) const APP: Table = Table::declared::<AppSettings>(
    "An app's other keys:",
    None,
    &[
        ("image", "The container image. The app uses bridge networking unless `network` is set."),
        ("build", "The directory to build the image from, or a map. It is pushed if `image` names a registry."),
        ("run", "Overrides the image's command: a shell command or a list of arguments."),
        (
            "use",
            "Databases and caches by name: `db: postgres:17`, or a map. The app gets a variable such as DATABASE_URL.",
        ),
        ("network", "`bridge`, `host`, or the name of a Docker network."),
        ("ports", "Ports by name: `http: 8080`, `dns: 53/udp`, or a map."),
        ("ingress", "The public address: a host name such as `pay.example.com`, a map, or a list of either."),
        ("autoscale", "Sets the number of instances from the load: `{ min: 2, max: 10, cpu: 70% }`."),
        ("health", "The health check: a path such as `/healthz`, a map, or a list of maps."),
        ("volumes", "Volumes, by name."),
        ("files", "Small read-only files and directories, by path in the container: `/etc/app.conf: ./app.conf`."),
        ("place", "Placement constraints."),
        ("update", "Rolling update settings."),
        ("restart", "The launch backoff after failures."),
        ("job", "Makes the app a job that runs to completion: `true` to run it on deploy, or a map with a schedule."),
        ("data", "The data snapshot that new volumes start from, or a map that also has dump and restore commands."),
        ("backup", "Takes snapshots of the app's data on a schedule."),
        (
            "release",
            "A command that must finish before each new version rolls out, such as a migration; written like `run`. If \
         it fails, no instance is replaced.",
        ),
    ],
);

/// An image build.
pub(super) const BUILD: Table = Table::plain(
    "`build`:",
    &[
        ("context", "The directory to build, relative to the app file. Defaults to `.`."),
        ("dockerfile", "The Dockerfile, relative to the app file. Defaults to the one in `context`."),
        ("target", "The stage to build."),
        ("args", "Build arguments, by name: a value, or `{ env: VARIABLE }`."),
        ("secrets", "Build secrets, by ID: `{ env: VARIABLE }` or `{ file: PATH }`."),
        ("platform", "The platform to build for: `linux/arm64`."),
    ],
);

/// A backing service.
pub(super) const SERVICE: Table = Table::plain(
    "A service in `use`:",
    &[
        ("type", "`postgres`, `mysql`, `mariadb`, `redis`, `valkey`, `memcached`, or the name of your own template."),
        ("version", "The image's tag, starting with the major version: `17` or `17.2-alpine`."),
        ("image", "An image to run instead of the template's. It must have the same major version."),
        ("variable", "The variable in which this app gets the address, instead of the type's usual one."),
        ("replicas", "For PostgreSQL: the number of servers on different nodes, of which one is the primary."),
        ("replaceAfter", "How long a standby's node must stay lost before another node gets a new standby: `10m`."),
        ("cpus", "The service's CPU share."),
        ("mem", "The service's memory limit: `1GiB`."),
        ("size", "The size of the service's volume: `10GiB`."),
        ("user", "The user that the service runs as, instead of the image's database user."),
        ("place", "The service's placement constraints."),
        ("env", "More environment variables for the service's container."),
        ("data", "The data snapshot that a new volume starts from."),
        ("backup", "Backs up the service's data on a schedule, or continuously."),
        ("onNodeLoss", "`restore` starts the service from its last verified backup if its node stays lost."),
        ("restoreAfter", "How long the node must stay lost before that: `10m`."),
        ("anonymize", "A shell command that removes sensitive data from a preview's copy."),
    ],
);

/// The keys of a port.
pub(super) const PORT: Table = Table::declared::<PortSettings>(
    "A port in `ports`:",
    None,
    &[
        ("port", "The container port."),
        ("host", "Publishes the port on the node: a number, or 0 for any free port. Routes do not need it."),
        ("protocol", "`tcp`, `udp` or `udp,tcp`."),
        ("service", "The service port for load balancers."),
        ("labels", "The port's labels."),
    ],
);

/// A health check.
pub(super) const HEALTH: Table = Table::block(
    "`health`:",
    "health",
    &[
        ("http", "The path to request over HTTP."),
        ("https", "The path to request over HTTPS."),
        ("tcp", "The name of the port to connect to, or `true` for the first port."),
        ("command", "A shell command, or a list that runs without a shell; exit code 0 means healthy."),
        ("port", "The port to check, by name or number. Defaults to the first port."),
        ("interval", "The interval between checks: `10s`."),
        ("timeout", "A check fails if it takes longer than this."),
        ("grace", "How long failures are ignored after the start."),
        ("delay", "The delay before the first check."),
        ("maxFailures", "The instance is killed after this many consecutive failures; 0 means never."),
    ],
);

/// A volume.
pub(super) const VOLUME: Table = Table::plain(
    "A volume in `volumes`:",
    &[
        ("path", "The mount path in the container."),
        ("size", "The size of a persistent volume on the node, which replacement instances reuse: `10GiB`."),
        (
            "seed",
            "Whether a new persistent volume gets the image's files and owner at `path`. On by default in version 2.",
        ),
        ("app", "Mounts the persistent volume of this other app in the same group, and runs on its node."),
        ("volume", "With `app`: the volume's name in that app, if it differs."),
        ("from", "A host directory or file to mount."),
        ("driver", "The Docker volume plugin that provides the volume of this name."),
        ("secret", "One of the app's `secrets`, mounted as a file."),
        ("readOnly", "Whether to mount the volume read-only."),
    ],
);

/// A file or directory that is part of the app.
pub(super) const MOUNTED_FILE: Table = Table::plain(
    "An entry in `files` (at most 256 files and 256 KiB per app):",
    &[
        ("source", "The file or directory to read, relative to the app file."),
        ("content", "The file's text, instead of `source`."),
        ("mode", "The permissions in octal. Defaults to `0644`, or `0755` for an executable source."),
        ("base64", "The content of a binary file, as exports write it."),
        ("directory", "`true` for a directory that has only the entries below it, as exports write it."),
    ],
);

/// Placement constraints, which refer to `hostname` or a node attribute.
pub(super) const PLACE: Table = Table::block(
    "`place`:",
    "place",
    &[
        ("spread", "Spreads instances evenly over the values of this attribute."),
        ("unique", "No two instances share a value of this attribute."),
        ("together", "All instances share a value of this attribute."),
        ("only", "Uses only nodes with this value, or one of these values: `{ rack: r1 }`."),
        ("not", "Excludes nodes with these values."),
        ("max", "The maximum number of instances per value: `{ rack: 2 }`."),
    ],
);

/// Rolling update settings.
pub(super) const UPDATE: Table = Table::block(
    "`update`:",
    "update",
    &[
        ("minHealthy", "How many instances must stay healthy: `50%`, or a number."),
        ("maxExtra", "How many instances may run above the desired count: `25%`, or a number."),
        ("canary", "Shifts traffic in steps and judges each: `{ steps: [5%, 25%, 50%], interval: 2m }`."),
    ],
);
pub(super) const CANARY: Table = Table::block("`canary` in `update`:", "update.canary", &[]);

/// The launch backoff.
pub(super) const RESTART: Table = Table::block(
    "`restart`:",
    "restart",
    &[
        ("backoff", "The initial and maximum delay: `1s..5m`."),
        ("factor", "The factor by which the delay grows after each failure."),
    ],
);

pub(super) const INGRESS: Table = Table::declared::<RouteSettings>(
    "A route in `ingress`:",
    None,
    &[
        ("tls", "`auto` to obtain a certificate, `off`, `passthrough`, or `{ secret: NAME }`. Defaults to `auto`."),
        ("auth", "Requires authentication: one of `basic`, `forward` and `oidc`."),
        ("hsts", "Tells browsers to insist on HTTPS: a duration such as `365d`, or a map."),
        ("rateLimit", "The requests that one client address may send: `100/s`, or a map."),
        ("maintenance", "`true` responds with status 503. `{ allow: [ADDRESS] }` exempts some clients."),
        ("errorPages", "HTML files for the gateway's own responses, by status. Each may have 64 KiB."),
    ],
);
const TLS: Table = Table::in_route("A certificate in `tls`:", "tls", &[]);
const AUTH: Table = Table::in_route(
    "A route's `auth`:",
    "auth",
    &[
        ("basic", "Asks for a user name and a password: `{ secret: NAME }`."),
        ("forward", "Asks another service about each request: `{ app: APP }` or `{ url: URL }`."),
        ("oidc", "Requires a login: `true` admits anyone who may view the app, and `{ allow: [USER] }` these users."),
    ],
);
const BASIC: Table = Table::in_route("`auth.basic`:", "auth.basic", &[]);
const FORWARD: Table = Table::in_route("`auth.forward`:", "auth.forward", &[]);
const OIDC: Table = Table::in_route("`auth.oidc`:", "auth.oidc", &[]);
const HSTS: Table = Table::in_route("A route's `hsts`:", "hsts", &[]);
const RATE_LIMIT: Table = Table::in_route("A route's `rateLimit`:", "rateLimit", &[]);
const MAINTENANCE: Table = Table::in_route("A route's `maintenance`:", "maintenance", &[]);
const ERROR_PAGES: Table = Table::in_route("A route's `errorPages`:", "errorPages", &[]);

/// The maps inside a route, each with the setting that a plain value in its place sets.
pub(super) const ROUTE_MAPS: [(Table, Option<&Declaration>); 9] = [
    (TLS, Some(&RouteSettings::DECLARED.tls)),
    (AUTH, None),
    (BASIC, None),
    (FORWARD, None),
    (OIDC, Some(&RouteSettings::DECLARED.auth_oidc)),
    (HSTS, Some(&RouteSettings::DECLARED.hsts_max_age_s)),
    (RATE_LIMIT, Some(&RouteSettings::DECLARED.rate_limit)),
    (MAINTENANCE, Some(&RouteSettings::DECLARED.maintenance)),
    (ERROR_PAGES, None),
];

/// Returns the entry of [`ROUTE_MAPS`] for a key of `parent`.
pub(super) fn route_map(parent: Table, key: &str) -> Option<(Table, Option<&'static Declaration>)> {
    let path = parent.block.map_or_else(|| key.to_owned(), |block| format!("{block}.{key}"));
    ROUTE_MAPS.into_iter().find(|(table, _)| table.block == Some(path.as_str()))
}

pub(super) const AUTOSCALE: Table = Table::block("`autoscale`:", "autoscale", &[]);
pub(super) const DATA: Table = Table::block("`data`:", "data", &[]);
pub(super) const BACKUP: Table = Table::block("`backup`:", "backup", &[]);
pub(super) const JOB: Table = Table::block("`job`:", "job", &[]);

/// Every table, in the order of the help.
pub const TABLES: [Table; 27] = [
    FILE,
    BASICS,
    APP,
    BUILD,
    SERVICE,
    PORT,
    INGRESS,
    TLS,
    AUTH,
    BASIC,
    FORWARD,
    OIDC,
    HSTS,
    RATE_LIMIT,
    MAINTENANCE,
    ERROR_PAGES,
    AUTOSCALE,
    HEALTH,
    VOLUME,
    MOUNTED_FILE,
    PLACE,
    UPDATE,
    CANARY,
    RESTART,
    DATA,
    BACKUP,
    JOB,
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn docs_list_every_key_that_is_not_a_declared_setting() {
        let docs = include_str!("../../../docs/reference/app-file.md");
        for table in TABLES {
            for (name, _) in table.own {
                assert!(docs.contains(&format!("`{name}`")), "the app file reference does not mention `{name}`");
            }
        }
    }
}
