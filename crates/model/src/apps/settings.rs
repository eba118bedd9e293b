//! The settings that Ekiden adds to Marathon's app definition, each declared once.
//!
//! A declaration gives a setting's type, app file key, `/v2` label, range, default and help. The app file, its schema
//! and help, diffs, error positions, the UI's types and the reference pages all derive from these tables. To add a
//! setting, add it here and read its field where it has an effect.

mod declaration;
mod dropped;
mod labels;
mod values;

pub use declaration::{
    Declaration, Entry, Kind, PAGE_BYTES_MAX, PAGE_FILE_PREFIX, Setting, SettingProblem, SettingsTable,
};
pub use dropped::{DROPPED_REPORTED_MS, Dropped, Protection, removed_labels};
pub use labels::{LABEL_PREFIX, Labels, ROUTE_LABEL_PREFIX, ROUTES_MAX, Target, route_label, split_numbered};
pub use values::{List, OnNodeLoss, RuntimeEnv, SettingValue, TlsMode, Verify, Words};

use crate::gateway::AppProtocol;
use crate::{AppId, CronExpression, SnapshotName, Zone};
use crate::{CanarySteps, Percentage, Ratio};
use declaration::declare;
use std::collections::BTreeMap;

/// The longest duration in a definition, in seconds: one year.
pub const SECONDS_MAX: u64 = 31_536_000;

/// The most instances of an app.
pub const INSTANCES_MAX: u64 = 50_000;

/// The longest drain timeout and stop delay, in seconds.
pub const DRAIN_SECONDS_MAX: u64 = 3_600;

const ANY_SECONDS: Kind = Kind::Seconds { min: 0, max: SECONDS_MAX };
const DRAIN_SECONDS: Kind = Kind::Seconds { min: 0, max: DRAIN_SECONDS_MAX };
const POSITIVE: Kind = Kind::Count { min: 1, max: u32::MAX as u64 };
const INSTANCES: Kind = Kind::Count { min: 1, max: INSTANCES_MAX };
const LOAD: Kind = Kind::Count { min: 1, max: 1_000_000 };

declare! {
    /// The settings of an app or pod.
    pub struct AppSettings {
        /// How long a stopping instance may finish its requests before the stop signal.
        drain_timeout_s: u64 { key: "drainTimeout", label: "EKIDEN_DRAIN_TIMEOUT", kind: DRAIN_SECONDS, default: "30" },
        /// How long to wait before the stop signal, so that another proxy notices.
        stop_delay_s: u64 { key: "stopDelay", label: "EKIDEN_STOP_DELAY", kind: DRAIN_SECONDS, default: "0" },
        /// `port` sets `PORT` to the first container port, `marathon` sets `HOST` and `PORT` to the node's address and
        /// port, and `none` sets neither. Defaults to `port` in a version 2 file, and otherwise to `marathon`.
        runtime_env: RuntimeEnv {
            key: "runtimeEnv", label: "EKIDEN_RUNTIME_ENV",
            kind: Kind::Choice(&["port", "marathon", "none"]), requires: 12
        },

        /// The deployment fails if it makes no progress for this long; 0 disables the deadline.
        deadline_s: u64 { key: "update.deadline", label: "EKIDEN_DEPLOYMENT_DEADLINE", kind: ANY_SECONDS },
        /// Whether to roll back a failed deployment.
        auto_rollback: bool { key: "update.autoRollback", label: "EKIDEN_DEPLOYMENT_ROLLBACK", kind: Kind::Flag },
        /// How long a new instance must stay up before it counts as healthy.
        min_healthy_time_s: u64 { key: "update.minHealthyTime", label: "EKIDEN_MIN_LIVE", kind: ANY_SECONDS },
        /// Makes an update a canary release: the new version's share of the requests at each step, such as
        /// `[5%, 25%, 50%]`.
        canary_steps: CanarySteps {
            key: "update.canary.steps", label: "EKIDEN_CANARY_STEPS", kind: Kind::List, requires: 12
        },
        /// How long each step is observed before it can pass.
        // Gateways report every two seconds.
        canary_interval_s: u64 {
            key: "update.canary.interval", label: "EKIDEN_CANARY_INTERVAL",
            kind: Kind::Seconds { min: 5, max: 86_400 }, default: "120", requires: 12
        },
        /// By how much the new version's error rate may exceed the old version's.
        canary_max_error_rate: Percentage {
            key: "update.canary.maxErrorRate", label: "EKIDEN_CANARY_MAX_ERROR_RATE",
            kind: Kind::Text, default: "1%", requires: 12
        },
        /// The highest ratio of the new version's latency to the old version's.
        canary_max_latency: Ratio {
            key: "update.canary.maxLatency", label: "EKIDEN_CANARY_MAX_LATENCY",
            kind: Kind::Text, default: "1.5", requires: 12
        },
        /// The number of requests that each version must answer before a step can pass.
        canary_min_requests: u32 {
            key: "update.canary.minRequests", label: "EKIDEN_CANARY_MIN_REQUESTS",
            kind: POSITIVE, default: "100", requires: 12
        },
        /// The number of consecutive health check failures after which an instance is deregistered.
        deregister_after_failures: u32 { label: "EKIDEN_LEAVE_AFTER", kind: POSITIVE },
        /// More short names of the app, separated by commas.
        service_aliases: String { label: "EKIDEN_SERVICE_ALIASES", kind: Kind::Text },
        /// Whether a deploy fails if a node has no gateway that provides service names. By default, it fails for an app
        /// of a version 2 file whose variables name another app.
        require_service_names: bool {
            key: "requireServiceNames", label: "EKIDEN_REQUIRE_SERVICE_NAMES", kind: Kind::Flag, requires: 12
        },
        /// Whether running instances receive traffic while none is healthy.
        route_unhealthy: bool {
            key: "routeUnhealthy", label: "EKIDEN_ROUTE_UNHEALTHY", kind: Kind::Flag, default: "false", requires: 12
        },
        /// Apps of the same group, separated by commas. In a deployment step, this app waits until they run, healthy or not.
        starts_after: String { key: "startsAfter", label: "EKIDEN_STARTS_AFTER", kind: Kind::Text, requires: 12 },
        /// Whether an app's health check commands are a program and its arguments, quoted as in a shell but run without one.
        health_exec: bool { label: "EKIDEN_HEALTH_EXEC", kind: Kind::Flag, default: "false", requires: 12 },

        /// The fewest instances. With 0, the app sleeps after `scaleDownAfter` without traffic, and a request wakes it.
        autoscale_min: u32 {
            key: "autoscale.min", label: "EKIDEN_AUTOSCALE_MIN",
            kind: Kind::Count { min: 0, max: INSTANCES_MAX }, default: "1"
        },
        /// The most instances. Required.
        autoscale_max: u32 { key: "autoscale.max", label: "EKIDEN_AUTOSCALE_MAX", kind: INSTANCES, requires: 11 },
        /// The target CPU use per instance, as a percentage of `cpus`.
        // CPU shares are not a limit, so an instance can use several times its `cpus`.
        autoscale_cpu: u32 {
            key: "autoscale.cpu", label: "EKIDEN_AUTOSCALE_CPU", kind: Kind::Percent { min: 1, max: 1_000 }
        },
        /// The target requests per second per instance, as counted by the gateway.
        autoscale_rps: u32 { key: "autoscale.rps", label: "EKIDEN_AUTOSCALE_RPS", kind: LOAD },
        /// The target requests in progress per instance, as counted by the gateway.
        autoscale_concurrency: u32 { key: "autoscale.concurrency", label: "EKIDEN_AUTOSCALE_CONCURRENCY", kind: LOAD },
        /// The time between decisions.
        // Gateways report every two seconds, so a shorter interval would see no new data.
        autoscale_interval_s: u32 {
            key: "autoscale.interval", label: "EKIDEN_AUTOSCALE_INTERVAL",
            kind: Kind::Seconds { min: 2, max: 300 }, default: "15"
        },
        /// How long the load must stay low before instances are removed.
        autoscale_scale_down_after_s: u32 {
            key: "autoscale.scaleDownAfter", label: "EKIDEN_AUTOSCALE_SCALE_DOWN_AFTER",
            kind: Kind::Seconds { min: 1, max: 86_400 }, default: "300"
        },

        /// Makes the app a job, which runs to completion.
        job: bool { key: "job", label: "EKIDEN_JOB", kind: Kind::Flag },
        /// A cron schedule, such as `30 3 * * *`. Without one, the job runs when it is deployed.
        job_schedule: CronExpression { key: "job.schedule", label: "EKIDEN_SCHEDULE", kind: Kind::Text, requires: 5 },
        /// The schedule's time zone, such as `Europe/Berlin`.
        job_zone: Zone { key: "job.zone", label: "EKIDEN_TIME_ZONE", kind: Kind::Text, default: "UTC" },
        /// The number of attempts before a run fails.
        job_attempts: u64 { key: "job.attempts", label: "EKIDEN_ATTEMPTS", kind: POSITIVE, default: "1" },
        /// An attempt fails if it takes longer than this.
        job_timeout_s: u64 {
            key: "job.timeout", label: "EKIDEN_TIMEOUT",
            kind: Kind::Seconds { min: 1, max: SECONDS_MAX }, default: "86400"
        },
        /// Whether a job may run in a preview although it could change data that the preview shares with its base.
        job_allows_base_migration: bool { label: "EKIDEN_ALLOW_BASE_MIGRATION", kind: Kind::Flag, default: "false" },
        /// Whether a job's standard input stays open until a client attaches and closes it. Set by `ekiden run`.
        job_stdin: bool { label: "EKIDEN_STDIN", kind: Kind::Flag, default: "false", requires: 13 },
        /// The initial number of columns of such a job's terminal.
        terminal_width: u32 { label: "EKIDEN_TERMINAL_WIDTH", kind: Kind::Count { min: 1, max: 65_535 }, default: "80" },
        /// The initial number of rows of such a job's terminal.
        terminal_height: u32 { label: "EKIDEN_TERMINAL_HEIGHT", kind: Kind::Count { min: 1, max: 65_535 }, default: "24" },

        /// The release command, as a line for `/bin/sh -c`.
        release_line: String { label: "EKIDEN_RELEASE_COMMAND", kind: Kind::Command },
        /// The release command, as a program and its arguments, quoted as in a shell but run without one.
        release_exec: Words { label: "EKIDEN_RELEASE_EXEC", kind: Kind::Text },
        /// A name that apps share if their images are built from one source. They wait for each other's release commands.
        build_source: String { label: "EKIDEN_BUILD_SOURCE", kind: Kind::Text },

        /// The persistent volumes that start with the image's files, separated by spaces. Set by a volume's `seed`.
        seeded_volumes: Words { label: "EKIDEN_SEED_VOLUMES", kind: Kind::Text, requires: 12 },

        /// The snapshot that new volumes start from, such as `/staging-db@latest`.
        data_snapshot: SnapshotName { key: "data.snapshot", label: "EKIDEN_DATA", kind: Kind::Text },
        /// A shell command in the container that writes the app's data to stdout, such as `pg_dump app`.
        data_dump: String { key: "data.dump", label: "EKIDEN_DUMP", kind: Kind::Command },
        /// A shell command in the container that reads the output of `dump` from stdin, such as `psql app`.
        data_restore: String { key: "data.restore", label: "EKIDEN_RESTORE", kind: Kind::Command },
        /// A shell command that removes sensitive data from a preview's copy, before any app can reach it.
        // Earlier servers would give a preview the raw data.
        data_anonymize: String { key: "data.anonymize", label: "EKIDEN_ANONYMIZE", kind: Kind::Command, requires: 11 },

        /// A cron schedule, such as `30 3 * * *` or `@daily`.
        backup_schedule: CronExpression {
            key: "backup.schedule", label: "EKIDEN_BACKUP_SCHEDULE", kind: Kind::Text, requires: 11
        },
        /// The schedule's time zone, such as `Europe/Berlin`.
        backup_zone: Zone { key: "backup.zone", label: "EKIDEN_BACKUP_TIME_ZONE", kind: Kind::Text, default: "UTC" },
        /// The number of scheduled backups to keep.
        // The same limit as for manual snapshots: listing a store reads every snapshot's description.
        backup_keep: u32 {
            key: "backup.keep", label: "EKIDEN_BACKUP_KEEP", kind: Kind::Count { min: 1, max: 1_000 }, default: "7"
        },
        /// The interval between test restores of a backup, such as `1d`, or `off`.
        backup_verify: Verify { key: "backup.verify", label: "EKIDEN_BACKUP_VERIFY", kind: Kind::Text, default: "7d" },
        /// A shell command that checks the restored data in a test restore, instead of the health checks.
        backup_check: String { key: "backup.check", label: "EKIDEN_BACKUP_CHECK", kind: Kind::Command },
        /// Archives the WAL of a PostgreSQL service, so that it can be restored to any time in `window`.
        backup_continuous: bool {
            key: "backup.continuous", label: "EKIDEN_BACKUP_CONTINUOUS", kind: Kind::Flag, requires: 12
        },
        /// How far back a continuous backup reaches.
        backup_window_s: u64 {
            key: "backup.window", label: "EKIDEN_BACKUP_WINDOW",
            kind: Kind::Seconds { min: 3_600, max: SECONDS_MAX }, default: "604800"
        },

        /// `restore` starts the app from its last verified backup if the node with its volume stays lost.
        on_node_loss: OnNodeLoss {
            key: "onNodeLoss", label: "EKIDEN_ON_NODE_LOSS",
            kind: Kind::Choice(&["wait", "restore"]), default: "wait", requires: 12
        },
        /// How long the node must stay lost before `onNodeLoss: restore` acts.
        restore_after_s: u64 { key: "restoreAfter", label: "EKIDEN_RESTORE_AFTER", kind: ANY_SECONDS, default: "600" },

        /// Marks a backing service with its type and major version, such as `postgres:17`.
        backing_service: String { label: "EKIDEN_BACKING_SERVICE", kind: Kind::Text, requires: 11 },
        /// The command that starts a backing service's client in its container.
        connect_command: String { label: "EKIDEN_CONNECT_COMMAND", kind: Kind::Text },
        /// Makes a service's instances replicas of one database: the command that gives each its role.
        replica_command: String { label: "EKIDEN_REPLICA_COMMAND", kind: Kind::Command, requires: 12 },
        /// How long a standby's node must stay lost before another node gets a new standby.
        replace_after_s: u64 { key: "replaceAfter", label: "EKIDEN_REPLACE_AFTER", kind: ANY_SECONDS, default: "600" },
    }
    with {
        /// The routes, by the number in their labels.
        routes: BTreeMap<usize, RouteSettings>,
        /// The labels that start with [`LABEL_PREFIX`] and name no setting. They are kept, and have no effect.
        unknown: Labels,
    }
}

declare! {
    /// The settings of one route. Their labels follow `EKIDEN_INGRESS_{n}_`.
    pub struct RouteSettings {
        /// The host name. `*.example.com` matches one label, and `*` every host.
        host: String { key: "host", label: "HOST", kind: Kind::Text },
        /// Serves only this path and those below it, such as `/api`.
        path: String { key: "path", label: "PATH", kind: Kind::Text, default: "/" },
        /// Whether to remove `path` before forwarding a request.
        strip_path: bool { key: "stripPath", label: "STRIP_PATH", kind: Kind::Flag, default: "false" },
        /// `auto` to obtain a certificate, `off`, or `passthrough` if the app terminates TLS. Defaults to `auto` if a
        /// certificate can be issued for the host.
        tls: TlsMode { key: "tls", label: "TLS", kind: Kind::Choice(&["auto", "off", "passthrough"]) },
        /// The secret that holds the certificate chain and the private key as PEM.
        tls_secret: String { key: "tls.secret", label: "TLS_SECRET", kind: Kind::Text },
        /// Whether to redirect HTTP to HTTPS. Defaults to true unless `tls` is `off`.
        redirect: bool { key: "redirect", label: "REDIRECT", kind: Kind::Flag },
        /// Whether to keep each client on one instance, with a cookie.
        sticky: bool { key: "sticky", label: "STICKY", kind: Kind::Flag, default: "false" },
        /// Instead of `host`: a port of the edge nodes, whose connections are forwarded as they are.
        tcp: u16 { key: "tcp", label: "TCP", kind: Kind::Count { min: 1, max: 65_535 } },
        /// The app's port, by name or number. Defaults to the first TCP port.
        port: String { key: "port", label: "PORT", kind: Kind::Text },
        /// The app's port, by position from 0.
        port_index: usize { label: "PORT_INDEX", kind: Kind::Count { min: 0, max: 65_535 } },

        /// Other hosts that get a certificate and redirect to `host`.
        redirect_from: List { key: "redirectFrom", label: "REDIRECT_FROM", kind: Kind::List, requires: 12 },
        /// The only client addresses and networks that are admitted, such as `10.0.0.0/8`.
        allow: List { key: "allow", label: "ALLOW", kind: Kind::List, requires: 12 },
        /// The secret with the users: lines of `user:password`, or of `htpasswd -B`.
        auth_basic_secret: String {
            key: "auth.basic.secret", label: "AUTH_BASIC_SECRET", kind: Kind::Text, requires: 12
        },
        /// The app that decides about each request. A 2xx response admits it.
        auth_forward_app: String { key: "auth.forward.app", label: "AUTH_FORWARD_APP", kind: Kind::Text, requires: 12 },
        /// That app's port number. Defaults to its first port.
        auth_forward_port: u16 {
            key: "auth.forward.port", label: "AUTH_FORWARD_PORT",
            kind: Kind::Count { min: 1, max: 65_535 }, requires: 12
        },
        /// The path to request from that app.
        auth_forward_path: String {
            key: "auth.forward.path", label: "AUTH_FORWARD_PATH", kind: Kind::Text, default: "/", requires: 12
        },
        /// Instead of `app`: the URL of a service outside the cluster.
        auth_forward_url: String { key: "auth.forward.url", label: "AUTH_FORWARD_URL", kind: Kind::Text, requires: 12 },
        /// The headers to copy from the service's response to the request, such as `Remote-User`.
        auth_forward_headers: List {
            key: "auth.forward.headers", label: "AUTH_FORWARD_HEADERS", kind: Kind::List, requires: 12
        },
        /// Requires a login with the cluster's OIDC provider, and admits anyone who may view the app.
        auth_oidc: bool { key: "auth.oidc", label: "AUTH_OIDC", kind: Kind::Flag, requires: 12 },
        /// Admits these users after a login instead: email addresses, `@DOMAIN` or `group:NAME`.
        auth_oidc_allow: List { key: "auth.oidc.allow", label: "AUTH_OIDC_ALLOW", kind: Kind::List, requires: 12 },
        /// The path prefixes that need no authentication, such as `/healthz`.
        auth_except: List { key: "auth.except", label: "AUTH_EXCEPT", kind: Kind::List, requires: 12 },
        /// Whether a cache in front of the edge may store protected responses, and so serve them to any client.
        shared_cache: bool {
            key: "sharedCache", label: "SHARED_CACHE", kind: Kind::Flag, default: "false", requires: 13
        },
        /// Headers to set on responses, by name. An empty value removes the header.
        response_headers: String {
            key: "responseHeaders", label: "RESPONSE_HEADERS", kind: Kind::Headers, requires: 12
        },
        /// How long browsers insist on HTTPS for the host, such as `365d`.
        hsts_max_age_s: u64 {
            key: "hsts.maxAge", label: "HSTS_MAX_AGE",
            kind: Kind::Seconds { min: 0, max: 2 * SECONDS_MAX }, requires: 12
        },
        /// Whether that also applies to the host's subdomains.
        hsts_include_subdomains: bool {
            key: "hsts.includeSubdomains", label: "HSTS_INCLUDE_SUBDOMAINS",
            kind: Kind::Flag, default: "false", requires: 12
        },
        /// Whether the host may be put on the browsers' preload list.
        hsts_preload: bool {
            key: "hsts.preload", label: "HSTS_PRELOAD", kind: Kind::Flag, default: "false", requires: 12
        },
        /// Whether to compress responses for clients that accept it.
        compress: bool { key: "compress", label: "COMPRESS", kind: Kind::Flag, default: "false", requires: 12 },
        /// The requests that one client address may send to each edge, such as `100/s`, `30/m` or `500/h`.
        rate_limit: String { key: "rateLimit.rate", label: "RATE_LIMIT", kind: Kind::Text, requires: 12 },
        /// How many of them may arrive at once. Defaults to the number in `rate`.
        rate_limit_burst: u32 { key: "rateLimit.burst", label: "RATE_LIMIT_BURST", kind: LOAD, requires: 12 },
        /// The largest request body, such as `10MiB`.
        max_body_bytes: u64 { key: "maxBodySize", label: "MAX_BODY_SIZE", kind: Kind::Bytes, requires: 12 },
        /// How long the app has to send a response's headers.
        timeout_s: u64 { key: "timeout", label: "TIMEOUT", kind: Kind::Seconds { min: 1, max: 86_400 }, requires: 12 },
        /// Responds with status 503 instead of forwarding requests.
        maintenance: bool { key: "maintenance", label: "MAINTENANCE", kind: Kind::Flag, requires: 12 },
        /// Does the same, except for these client addresses and networks.
        maintenance_allow: List {
            key: "maintenance.allow", label: "MAINTENANCE_ALLOW", kind: Kind::List, requires: 12
        },
        /// The page for a client without valid credentials.
        error_page_401: String { key: "errorPages.401", label: "ERROR_PAGE_401", kind: Kind::Page, requires: 12 },
        /// The page for a client that is not admitted.
        error_page_403: String { key: "errorPages.403", label: "ERROR_PAGE_403", kind: Kind::Page, requires: 12 },
        /// The page for a body above `maxBodySize`.
        error_page_413: String { key: "errorPages.413", label: "ERROR_PAGE_413", kind: Kind::Page, requires: 12 },
        /// The page for a client above `rateLimit`.
        error_page_429: String { key: "errorPages.429", label: "ERROR_PAGE_429", kind: Kind::Page, requires: 12 },
        /// The page for a failed connection to the app.
        error_page_502: String { key: "errorPages.502", label: "ERROR_PAGE_502", kind: Kind::Page, requires: 12 },
        /// The page for maintenance, or an app without a healthy instance.
        error_page_503: String { key: "errorPages.503", label: "ERROR_PAGE_503", kind: Kind::Page, requires: 12 },
        /// The page for a response that takes too long.
        error_page_504: String { key: "errorPages.504", label: "ERROR_PAGE_504", kind: Kind::Page, requires: 12 },
    }
}

declare! {
    /// The settings of one of an app's ports.
    pub struct PortSettings {
        /// The application protocol: `http`, `https`, `h2c`, `grpc` or `tcp`. Routes use HTTP/1.1 by default.
        app_protocol: AppProtocol {
            key: "appProtocol", label: "EKIDEN_APP_PROTOCOL",
            kind: Kind::Choice(&["http", "https", "h2c", "grpc", "tcp"])
        },
        /// Whether a port on a bridge is published on the node.
        publish: bool { label: "EKIDEN_PUBLISH", kind: Kind::Flag, default: "true" },
    }
}

declare! {
    /// What the server records about an app in a preview. Clients neither see nor set it; only stored data has the
    /// labels.
    pub struct PreviewRecord {
        /// The apps of the base that the app may not call, because their copies were removed.
        blocked_apps: Vec<AppId> { label: "EKIDEN_BLOCKED_APPS", kind: Kind::Text },
        /// The removed databases of the environment, without which the release command may not run.
        removed_databases: Vec<AppId> { label: "EKIDEN_REMOVED_DATABASES", kind: Kind::Text },
        /// The name that a user gave for the snapshot to which the app's initial data was pinned.
        requested_snapshot: SnapshotName { label: "EKIDEN_DATA_REQUESTED", kind: Kind::Text },
    }
}

impl AppSettings {
    /// Returns the settings of a job that runs when it is deployed.
    pub fn plain_job() -> Self {
        Self { job: true.into(), ..Self::default() }
    }

    /// Returns the settings of the job that runs this app's release command.
    #[must_use]
    pub fn for_release_job(&self) -> Self {
        Self { runtime_env: self.runtime_env.clone(), ..Self::plain_job() }
    }

    /// Returns whether the app is a job. A schedule implies that.
    pub fn is_job(&self) -> bool {
        self.job.value() == Some(true) || self.job_schedule.is_set()
    }

    /// Removes the settings whose app file key is inside `block`, such as `autoscale`.
    pub fn clear_block(&mut self, block: &str) {
        for declaration in Self::DECLARATIONS.iter().filter(|declaration| declaration.block() == Some(block)) {
            self.set_text(declaration.label, None);
        }
    }
}

#[cfg(test)]
mod tests;
