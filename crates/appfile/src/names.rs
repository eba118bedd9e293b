//! The app file's own keys and their descriptions, used by the parser, the help, the JSON Schema and the documentation
//! test.

/// A key and its description.
pub(crate) type KeyDoc = (&'static str, &'static str);

/// Top-level keys.
pub(super) const FILE: &[KeyDoc] = &[
    ("project", "The group that contains the apps: with `project: pay`, the app `api` is `/pay/api`."),
    ("defaults", "Default settings for every app."),
    ("apps", "The apps, by name."),
    ("environments", "Overrides that `--env NAME` merges into the file; null removes a key."),
];

/// An app's short forms. `ports` is one only as a map, and `mem` and `disk` only with a unit.
pub(super) const APP: &[KeyDoc] = &[
    ("image", "The container image. The app uses bridge networking unless `network` is set."),
    ("build", "The directory to build the image from, or a map. It is pushed if `image` names a registry."),
    ("run", "Overrides the image's command: a shell command or a list of arguments."),
    ("use", "Databases and caches by name: `db: postgres:17`, or a map. The app gets a variable such as DATABASE_URL."),
    ("network", "`bridge`, `host`, or the name of a Docker network."),
    ("ports", "Ports by name: `http: 8080`, `dns: 53/udp`, or a map."),
    ("ingress", "The public address: a host name such as `pay.example.com`, a map, or a list of either."),
    ("drainTimeout", "How long a stopping instance may finish its requests before the stop signal. Defaults to `30s`."),
    ("stopDelay", "How long to wait before the stop signal, so that another proxy notices: `10s`."),
    ("autoscale", "Sets the number of instances from the load: `{ min: 2, max: 10, cpu: 70% }`."),
    ("health", "The health check: a path such as `/healthz`, a map, or a list of maps."),
    ("volumes", "Volumes, by name."),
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
];

/// An image build.
pub(super) const BUILD: &[KeyDoc] = &[
    ("context", "The directory to build, relative to the app file. Defaults to `.`."),
    ("dockerfile", "The Dockerfile, relative to the app file. Defaults to the one in `context`."),
    ("target", "The stage to build."),
    ("args", "Build arguments, by name: a value, or `{ env: VARIABLE }`."),
    ("secrets", "Build secrets, by ID: `{ env: VARIABLE }` or `{ file: PATH }`."),
    ("platform", "The platform to build for: `linux/arm64`."),
];

/// A backing service.
pub(super) const SERVICE: &[KeyDoc] = &[
    ("type", "`postgres`, `mysql`, `mariadb`, `redis`, `valkey`, `memcached`, or the name of your own template."),
    ("version", "The image's tag, starting with the major version: `17` or `17.2-alpine`."),
    ("image", "An image to run instead of the template's. It must have the same major version."),
    ("variable", "The variable in which this app gets the address, instead of the type's usual one."),
    ("cpus", "The service's CPU share."),
    ("mem", "The service's memory limit: `1GiB`."),
    ("size", "The size of the service's volume: `10GiB`."),
    ("user", "The user that the service runs as, instead of the image's database user."),
    ("place", "The service's placement constraints."),
    ("env", "More environment variables for the service's container."),
    ("data", "The data snapshot that a new volume starts from."),
    ("backup", "Takes snapshots of the service's data on a schedule."),
    ("anonymize", "A shell command that removes sensitive data from a preview's copy."),
];

/// The keys of a port.
pub(super) const PORT: &[KeyDoc] = &[
    ("port", "The container port."),
    ("host", "The host port: 0 for any free port, `false` to keep it unpublished on a named network."),
    ("protocol", "`tcp`, `udp` or `udp,tcp`."),
    ("appProtocol", "What the app speaks: `http`, `h2c`, `grpc` or `tcp`. Routes use HTTP/1.1 by default."),
    ("service", "The service port for load balancers."),
    ("labels", "The port's labels."),
];

/// A route.
pub(super) const INGRESS: &[KeyDoc] = &[
    ("host", "The host name. `*.example.com` matches one label, and `*` every host."),
    ("path", "Serves only this path and those below it: `/api`."),
    ("stripPath", "Whether to remove `path` before forwarding a request."),
    ("port", "The app's port, by name or number. Defaults to the first TCP port."),
    ("tls", "`auto` to obtain a certificate, `off`, or `{ secret: NAME }` for your own. Defaults to `auto`."),
    ("redirect", "Whether to redirect HTTP to HTTPS. Defaults to true unless `tls` is `off`."),
    ("sticky", "Whether to keep each client on one instance, with a cookie."),
    ("tcp", "Instead of `host`: a port of the edge nodes, whose connections are forwarded as they are."),
];

/// A route's own certificate.
pub(super) const TLS: &[KeyDoc] =
    &[("secret", "The secret that holds the certificate chain and the private key as PEM.")];

/// The keys of a route, each with the last part of its label.
pub(super) const ROUTE_LABELS: [(&str, &str); 8] = [
    ("host", "HOST"),
    ("tcp", "TCP"),
    ("path", "PATH"),
    ("stripPath", "STRIP_PATH"),
    ("port", "PORT"),
    ("tls", "TLS"),
    ("redirect", "REDIRECT"),
    ("sticky", "STICKY"),
];

/// The keys for an app's drain times, each with its label.
pub(super) const DRAIN_LABELS: [(&str, &str); 2] =
    [("drainTimeout", "EKIDEN_DRAIN_TIMEOUT"), ("stopDelay", "EKIDEN_STOP_DELAY")];

/// The port label for `appProtocol`.
pub(super) const APP_PROTOCOL_LABEL: &str = "EKIDEN_APP_PROTOCOL";

/// Returns a label of an app's `n`th route.
pub(super) fn route_label(n: usize, field: &str) -> String {
    format!("EKIDEN_INGRESS_{n}_{field}")
}

/// Autoscaling settings.
pub(super) const AUTOSCALE: &[KeyDoc] = &[
    ("min", "The fewest instances, at least 1. Defaults to 1."),
    ("max", "The most instances. Required."),
    ("cpu", "The target CPU use per instance, as a percentage of `cpus`: `70%`."),
    ("rps", "The target requests per second per instance, as counted by the gateway."),
    ("concurrency", "The target requests in progress per instance, as counted by the gateway."),
    ("interval", "The time between decisions, from `2s` to `5m`. Defaults to `15s`."),
    ("scaleDownAfter", "How long the load must stay low before instances are removed. Defaults to `5m`."),
];

/// The keys of `autoscale`, each with its label.
pub(super) const AUTOSCALE_LABELS: [(&str, &str); 7] = [
    ("min", "EKIDEN_AUTOSCALE_MIN"),
    ("max", "EKIDEN_AUTOSCALE_MAX"),
    ("cpu", "EKIDEN_AUTOSCALE_CPU"),
    ("rps", "EKIDEN_AUTOSCALE_RPS"),
    ("concurrency", "EKIDEN_AUTOSCALE_CONCURRENCY"),
    ("interval", "EKIDEN_AUTOSCALE_INTERVAL"),
    ("scaleDownAfter", "EKIDEN_AUTOSCALE_SCALE_DOWN_AFTER"),
];

/// A health check.
pub(super) const HEALTH: &[KeyDoc] = &[
    ("http", "The path to request over HTTP."),
    ("https", "The path to request over HTTPS."),
    ("tcp", "The name of the port to connect to, or `true` for the first port."),
    ("command", "A shell command to run in the container; exit code 0 means healthy."),
    ("port", "The port to check, by name or number. Defaults to the first port."),
    ("interval", "The interval between checks: `10s`."),
    ("timeout", "A check fails if it takes longer than this."),
    ("grace", "How long failures are ignored after the start."),
    ("delay", "The delay before the first check."),
    ("max_failures", "The instance is killed after this many consecutive failures."),
];

/// A volume.
pub(super) const VOLUME: &[KeyDoc] = &[
    ("path", "The mount path in the container."),
    ("size", "The size of a persistent volume on the node, which replacement instances reuse: `10GiB`."),
    ("from", "A host directory or file to mount."),
    ("driver", "The Docker volume plugin that provides the volume of this name."),
    ("secret", "One of the app's `secrets`, mounted as a file."),
    ("readOnly", "Whether to mount the volume read-only."),
];

/// Placement constraints, which refer to `hostname` or a node attribute.
pub(super) const PLACE: &[KeyDoc] = &[
    ("spread", "Spreads instances evenly over the values of this attribute."),
    ("unique", "No two instances share a value of this attribute."),
    ("together", "All instances share a value of this attribute."),
    ("only", "Uses only nodes with this value, or one of these values: `{ rack: r1 }`."),
    ("not", "Excludes nodes with these values."),
    ("max", "The maximum number of instances per value: `{ rack: 2 }`."),
];

/// Rolling update settings.
pub(super) const UPDATE: &[KeyDoc] = &[
    ("minHealthy", "How many instances must stay healthy: `50%`, or a number."),
    ("maxExtra", "How many instances may run above the desired count: `25%`, or a number."),
    ("deadline", "The deployment fails if it makes no progress for this long."),
    ("autoRollback", "Whether to roll back a failed deployment."),
    ("minHealthyTime", "How long a new instance must stay up before it counts as healthy."),
];

/// The launch backoff.
pub(super) const RESTART: &[KeyDoc] = &[
    ("backoff", "The initial and maximum delay: `1s..5m`."),
    ("factor", "The factor by which the delay grows after each failure."),
];

/// Data snapshot settings.
pub(super) const DATA: &[KeyDoc] = &[
    ("snapshot", "The snapshot that new volumes start from: `/staging-db@latest`."),
    ("dump", "A shell command in the container that writes the app's data to stdout: `pg_dump app`."),
    ("restore", "A shell command in the container that reads the output of `dump` from stdin: `psql app`."),
    ("anonymize", "A shell command that removes sensitive data from a preview's copy, before any app can reach it."),
];

/// The keys of `data` and their labels.
pub(super) const DATA_LABELS: [(&str, &str); 4] = [
    ("snapshot", "EKIDEN_DATA"),
    ("dump", "EKIDEN_DUMP"),
    ("restore", "EKIDEN_RESTORE"),
    ("anonymize", "EKIDEN_ANONYMIZE"),
];

/// Scheduled backups.
pub(super) const BACKUP: &[KeyDoc] = &[
    ("schedule", "A cron schedule: `30 3 * * *` or `@daily`."),
    ("zone", "The schedule's time zone: `Europe/Berlin`. Defaults to UTC."),
    ("keep", "The number of scheduled backups to keep, from 1 to 1000. Defaults to 7."),
    ("verify", "The interval between test restores of a backup: `1d`, or `off`. Defaults to `7d`."),
    ("check", "A shell line that checks the restored data in a test restore, instead of the health checks."),
];

/// The keys of `backup` and their labels.
pub(super) const BACKUP_LABELS: [(&str, &str); 5] = [
    ("schedule", "EKIDEN_BACKUP_SCHEDULE"),
    ("zone", "EKIDEN_BACKUP_TIME_ZONE"),
    ("keep", "EKIDEN_BACKUP_KEEP"),
    ("verify", "EKIDEN_BACKUP_VERIFY"),
    ("check", "EKIDEN_BACKUP_CHECK"),
];

/// A job.
pub(super) const JOB: &[KeyDoc] = &[
    ("schedule", "A cron schedule: `30 3 * * *`. Without one, the job runs when it is deployed."),
    ("zone", "The schedule's time zone: `Europe/Berlin`. Defaults to UTC."),
    ("attempts", "The number of attempts before a run fails. Defaults to one."),
    ("timeout", "An attempt fails if it takes longer than this: `2h`. Defaults to one day."),
];

/// Renamed keys, as short form, current name and former name. Former names are accepted but never suggested.
pub(super) const ALIASES: [(&str, &str, &str); 3] =
    [("health", "interval", "every"), ("health", "max_failures", "fails"), ("update", "minHealthyTime", "minLive")];

/// Returns the current name of a key in a short form.
pub(super) fn current<'a>(form: &str, key: &'a str) -> &'a str {
    ALIASES.iter().find(|it| it.0 == form && it.2 == key).map_or(key, |it| it.1)
}

/// Returns every table with its heading.
pub fn all() -> [(&'static str, &'static [KeyDoc]); 16] {
    [
        ("Top level:", FILE),
        ("An app:", APP),
        ("`build`:", BUILD),
        ("A service in `use`:", SERVICE),
        ("A port in `ports`:", PORT),
        ("A route in `ingress`:", INGRESS),
        ("A certificate in `tls`:", TLS),
        ("`autoscale`:", AUTOSCALE),
        ("`health`:", HEALTH),
        ("A volume in `volumes`:", VOLUME),
        ("`place`:", PLACE),
        ("`update`:", UPDATE),
        ("`restart`:", RESTART),
        ("`data`:", DATA),
        ("`backup`:", BACKUP),
        ("`job`:", JOB),
    ]
}

/// Returns the keys of a table.
pub(super) fn of(table: &[KeyDoc]) -> Vec<&'static str> {
    table.iter().map(|it| it.0).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn docs_list_every_key() {
        let docs = include_str!("../../../docs/reference/app-file.md");
        for (_, table) in all() {
            for (name, _) in table {
                assert!(docs.contains(&format!("`{name}`")), "the app file reference does not mention `{name}`");
            }
        }
    }
}
