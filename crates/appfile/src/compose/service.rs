//! Converts a Compose service to an app, key by key.

use super::ImportContext;
use super::expansion_limits::Budget;
use super::forms::normalize_path;
use super::forms::{amount, boolean, duration, hosts, is_true, items, pairs, seconds};
use super::log::ImportLog;
use super::mentions::Mentions;
use super::relations::Relations;
use super::secrets::Secrets;
use super::variables::{Lookup, Variable};
use super::yaml::Annotations;
use crate::{Data, Field, Node, Position};
use serde_json::{Map, Value, json};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use wire::definition::nearest;

/// The reason for not importing a mount of the Docker socket.
pub(super) const DOCKER_SOCKET_WARNING: &str = "access to the Docker socket gives full control of the host; run this service outside Ekiden, or inspect \
         containers with `ekiden status` and `ekiden logs`";

/// How often a job is retried that Compose restarts until it succeeds.
const JOB_RETRIES: u32 = 9;

/// State shared by all services of a file.
pub(super) struct Project<'a> {
    /// The name of the apps' group.
    pub(super) name: String,
    /// Compose's project name, as used in the names of built images.
    pub(super) compose_name: &'a str,
    pub(super) context: &'a ImportContext<'a>,
    pub(super) annotations: &'a Annotations,
    /// The top-level `volumes`, `secrets` and `configs`, by kind and name.
    pub(super) declared: BTreeMap<&'a str, BTreeMap<&'a str, &'a Node>>,
    /// The services that become apps.
    pub(super) services: BTreeSet<&'a str>,
    /// The services that run once and exit.
    pub(super) jobs: BTreeSet<String>,
    /// The jobs that the file does not declare as such, each with the reason for the guess.
    pub(super) guessed_jobs: BTreeMap<String, &'static str>,
    pub(super) relations: Relations,
    pub(super) mentions: Mentions<'a>,
    /// The variables that were interpolated into each string.
    pub(super) used: &'a BTreeMap<Position, Vec<Variable>>,
    pub(super) get: Lookup<'a>,
    pub(super) budget: &'a Budget,
    pub(super) secrets: RefCell<Secrets>,
}

impl Project<'_> {
    /// Resolves a path of the Compose file, which may be relative or start with `~`.
    pub(super) fn path(&self, written: &str) -> PathBuf {
        let in_home =
            written.strip_prefix('~').and_then(|rest| Some(format!("{}/{rest}", (self.context.var)("HOME")?)));
        normalize_path(&self.context.dir.join(in_home.as_deref().unwrap_or(written)))
    }
}

/// An app being built from a service.
pub(super) struct AppBuilder<'a> {
    /// The Compose service name.
    pub(super) service: &'a str,
    pub(super) project: &'a Project<'a>,
    pub(super) log: &'a mut ImportLog,
    pub(super) fields: Map<String, Value>,
    /// Its mounts of named volumes.
    pub(super) named_mounts: Vec<NamedMount>,
    /// Docker parameters.
    pub(super) parameters: Vec<(&'static str, String)>,
    /// Comments for the app file, by the field that they precede. An empty name means the app itself.
    pub(super) comments: Vec<(&'static str, String)>,
}

/// A service's mount of a named volume.
pub(super) struct NamedMount {
    pub(super) at: Position,
    /// The volume's name in the Compose file.
    pub(super) source: String,
    /// Its key in the app's `volumes`.
    pub(super) key: String,
    pub(super) read_only: bool,
    pub(super) has_driver: bool,
}

/// Keys that map to a repeatable Docker parameter.
const OPTIONS: [(&str, &str); 6] = [
    ("dns", "dns"),
    ("dns_opt", "dns-option"),
    ("dns_search", "dns-search"),
    ("group_add", "group-add"),
    ("tmpfs", "tmpfs"),
    ("stop_signal", "stop-signal"),
];

/// Keys that do not affect how an app runs.
const IGNORED_KEYS: [&str; 5] = ["attach", "develop", "extends", "profiles", "version"];

/// Unsupported keys without which a service cannot work, with an alternative for each.
const BLOCKING_KEYS: [(&str, &str); 8] = [
    ("cgroup", "each container has its own cgroup"),
    ("device_cgroup_rules", "list the individual devices instead"),
    ("external_links", "use the app's full name, such as `db.shop.ekiden.internal`"),
    ("gpus", "GPUs are not scheduled; restrict the app to nodes that have one with `place: { only: { gpu: … } }`"),
    ("models", "run the model as a separate app and pass its address in `env`"),
    ("post_start", "run it as part of the command, before the main program"),
    ("provider", "Docker does not run this service; run it separately and pass its address in `env`"),
    ("runtime", "set `default-runtime` in daemon.json on some nodes, and select them with `place`"),
];

/// Unsupported keys without which a service still works, with an alternative for each.
const UNSUPPORTED_KEYS: [(&str, &str); 22] = [
    ("annotations", "use `labels` instead"),
    ("blkio_config", "use `place` to run disk-heavy apps on dedicated nodes"),
    ("cgroup_parent", "the agent chooses the parent cgroup"),
    ("cpu_count", "use `cpus` instead"),
    ("cpu_percent", "use `cpus` instead"),
    ("cpu_period", "use `cpus` instead"),
    ("cpu_quota", "use `cpus` instead"),
    ("cpu_rt_period", "use `cpus` instead"),
    ("cpu_rt_runtime", "use `cpus` instead"),
    ("cpu_shares", "use `cpus` instead, which is already a share"),
    ("cpuset", "use `cpus` instead; instances are not pinned to CPUs"),
    ("credential_spec", "it applies only to Windows"),
    ("domainname", "put the fully qualified name in the `hostname` parameter"),
    ("isolation", "it applies only to Windows"),
    ("label_file", "copy its content to `labels`"),
    ("mac_address", "Docker assigns the MAC address"),
    ("mem_swappiness", "set `vm.swappiness` on the nodes"),
    ("oom_kill_disable", "raise `mem` instead; an instance that exceeds it is killed and restarted"),
    ("pre_stop", "handle SIGTERM in the program instead"),
    ("storage_opt", "set it in daemon.json on the nodes"),
    ("userns_mode", "set `userns-remap` in daemon.json on the nodes"),
    ("uts", "each container has its own host name"),
];

/// Supported keys, for suggesting corrections.
const KNOWN: [&str; 50] = [
    "attach",
    "build",
    "cap_add",
    "cap_drop",
    "command",
    "configs",
    "container_name",
    "cpus",
    "depends_on",
    "deploy",
    "devices",
    "dns",
    "dns_opt",
    "dns_search",
    "entrypoint",
    "env_file",
    "environment",
    "expose",
    "extends",
    "extra_hosts",
    "group_add",
    "healthcheck",
    "hostname",
    "image",
    "init",
    "labels",
    "links",
    "logging",
    "mem_limit",
    "mem_reservation",
    "network_mode",
    "networks",
    "pids_limit",
    "platform",
    "ports",
    "privileged",
    "profiles",
    "pull_policy",
    "read_only",
    "restart",
    "secrets",
    "security_opt",
    "shm_size",
    "stop_grace_period",
    "stop_signal",
    "tmpfs",
    "user",
    "volumes",
    "volumes_from",
    "working_dir",
];

impl<'a> AppBuilder<'a> {
    /// Converts a service whose `extends` is already resolved.
    pub(super) fn read(service: &'a Field, node: &Node, project: &'a Project<'a>, log: &'a mut ImportLog) -> Self {
        let mut app = Self {
            service: &service.name,
            project,
            log,
            fields: Map::new(),
            named_mounts: Vec::new(),
            parameters: Vec::new(),
            comments: Vec::new(),
        };
        // A memory limit removes this.
        app.put("resourceLimits", json!({ "mem": "unlimited" }));
        for key in node.fields().unwrap_or_default() {
            if !key.name.starts_with("x-") {
                app.log.imported(key);
                app.key(key, node);
                if UNSUPPORTED_KEYS.iter().chain(&BLOCKING_KEYS).all(|it| it.0 != key.name) {
                    app.report_values(&key.name, &key.node);
                }
            }
        }
        if app.is_job() {
            app.job(service.at, node);
        }
        app.dependencies();
        app.run(node);
        app.environment(node);
        app.network(node);
        app.update(node);
        app.finish();
        app
    }

    fn key(&mut self, key: &Field, service: &Node) {
        let node = &key.node;
        match key.name.as_str() {
            _ if node.is_null() => {}
            "tty" | "init" | "read_only" | "privileged" if boolean(node).is_none() => self.invalid_value(key),
            "deploy" | "healthcheck" | "logging" | "ulimits" if node.fields().is_none() => self.invalid_value(key),
            "image" | "user" | "working_dir" if node.as_written().is_none() => self.invalid_value(key),
            "user" | "working_dir" | "stop_signal" if node.as_written() == Some("") => {}
            "image" => self.put_text("image", node),
            "build" => self.build(key, service),
            "user" => self.put_text("user", node),
            "tty" => self.put("tty", is_true(node)),
            // Handled later, together with related keys.
            "command" | "entrypoint" | "environment" | "env_file" | "ports" | "expose" | "networks"
            | "network_mode" | "hostname" | "depends_on" | "links" | "volumes_from" => {}
            "healthcheck" if self.is_job() => {
                self.log.differs(key.at, "jobs have no health check; exit code 0 means success");
            }
            "healthcheck" => self.health(node),
            "dns" if self.project.services.len() > 1 => {
                self.skip(key, "it would replace the resolver for service names; set the name servers on the nodes");
            }
            "deploy" => self.deploy(node),
            "scale" => self.instances(key),
            "volumes" => self.volumes(node),
            "secrets" | "configs" => self.files(key),
            "cpus" => self.cpus(key),
            "mem_limit" => self.memory(key),
            "mem_reservation" => self.reservation(key),
            "labels" => self.labels(node),
            "restart" => self.restart(key),
            "logging" => self.logging(node),
            "stop_grace_period" => match self.whole_seconds(key) {
                Some(it) => self.put("taskKillGracePeriodSeconds", it),
                None => self.invalid_value(key),
            },
            "working_dir" => self.option("workdir", node),
            "init" | "read_only" | "privileged" | "use_api_socket" if !is_true(node) => {}
            "init" => self.parameters.push(("init", "true".to_owned())),
            "read_only" => self.parameters.push(("read-only", "true".to_owned())),
            "shm_size" | "memswap_limit" => self.size(key),
            "pids_limit" => match node.as_written() {
                Some("-1" | "0") => {}
                _ => self.option("pids-limit", node),
            },
            "oom_score_adj" => match node.as_written() {
                Some(it) if it.starts_with('-') => {
                    self.skip(
                        key,
                        "negative values are not supported; the node decides what to protect from the OOM killer",
                    );
                }
                _ => self.option("oom-score-adj", node),
            },
            "extra_hosts" => hosts(node).iter().for_each(|it| self.option("add-host", it)),
            "sysctls" => self.sysctls(node),
            "ulimits" => self.ulimits(node),
            "container_name" => {
                let what = "Ekiden names containers, because an app can have several; other apps still resolve \
                         this name";
                self.log.differs(key.at, what);
            }
            "stdin_open" => self.log.differs(key.at, "nothing is attached to stdin; use `ekiden exec` for a shell"),
            "platform" => self.log.differs(key.at, "images run on the node's platform; select nodes with `place`"),
            "pull_policy" | "pull_refresh_after" => self.pull(key),
            "privileged" | "cap_add" | "devices" | "security_opt" | "pid" | "ipc" => self.privilege(key),
            "cap_drop" => self.dropped_capabilities(node, service),
            "cgroup" if node.as_written() == Some("private") => {}
            "runtime" if node.as_written() == Some("runc") => {}
            "use_api_socket" => self.block(key, DOCKER_SOCKET_WARNING),
            name if IGNORED_KEYS.contains(&name) => {}
            name => self.other(name, key),
        }
    }

    /// Handles Docker parameters, unsupported keys and unknown keys.
    fn other(&mut self, name: &str, key: &Field) {
        let known = |table: &[(&str, &'static str)]| table.iter().find(|it| it.0 == name).map(|it| it.1);
        if let Some(option) = known(&OPTIONS) {
            for it in items(&key.node) {
                self.option(option, &it);
            }
        } else if let Some(instead) = known(&BLOCKING_KEYS) {
            self.block(key, instead);
        } else if let Some(instead) = known(&UNSUPPORTED_KEYS) {
            self.skip(key, instead);
        } else {
            let unsupported = UNSUPPORTED_KEYS.iter().chain(&BLOCKING_KEYS).map(|it| it.0);
            let known: Vec<&str> = KNOWN.iter().copied().chain(unsupported).collect();
            let meant = nearest(name, &known).map(|it| format!("; did you mean `{it}`?")).unwrap_or_default();
            self.log.skipped(key.at, format!("not a Compose key{meant}"));
        }
    }

    /// Sets a field of the app.
    pub(super) fn put(&mut self, field: &str, value: impl Into<Value>) {
        self.fields.insert(field.to_owned(), value.into());
    }

    fn put_text(&mut self, field: &str, node: &Node) {
        if let Some(text) = node.as_written() {
            self.put(field, text);
        }
    }

    /// Adds a Docker parameter.
    pub(super) fn option(&mut self, option: &'static str, node: &Node) {
        self.parameters.extend(node.as_written().map(|it| (option, it.to_owned())));
    }

    /// Returns the entries of a string map or a `NAME=value` list, and reports malformed ones.
    pub(super) fn strings(&mut self, name: &str, node: &Node) -> Vec<Field> {
        let mut wrong: Vec<Position> = match &node.data {
            Data::List(items) => items.iter().filter(|it| it.as_written().is_none()).map(|it| it.at).collect(),
            _ => Vec::new(),
        };
        let is_valid = |it: &Field| !it.name.is_empty() && (it.node.is_null() || it.node.as_written().is_some());
        let (valid, invalid): (Vec<_>, Vec<_>) = pairs(node).into_iter().partition(is_valid);
        wrong.extend(invalid.iter().map(|it| it.at));
        for at in wrong {
            let message = "expected `NAME: value` in a map or `NAME=value` in a list";
            self.comments.push(("", format!("An entry of `{name}` was skipped: {message}.")));
            self.log.blocked(at, message);
        }
        valid
    }

    /// Parses a duration, with a remark if it has to be rounded up.
    pub(super) fn whole_seconds(&mut self, key: &Field) -> Option<u64> {
        let seconds = seconds(&key.node)?;
        if duration(&key.node).is_some_and(|it| it.subsec_nanos() > 0) {
            self.log.differs(key.at, format!("it is rounded up to {seconds}s, because Ekiden counts whole seconds"));
        }
        Some(seconds)
    }

    /// Records a skipped key, in the report and as a comment in the app file.
    pub(super) fn skip(&mut self, key: &Field, instead: impl Into<String>) {
        let instead = instead.into();
        self.comments.push(("", format!("`{}` was skipped: {instead}.", key.name)));
        self.log.skipped(key.at, instead);
    }

    /// Records a key without which the service cannot work. The message gives the cause and the fix.
    pub(super) fn block(&mut self, key: &Field, cause_and_fix: impl Into<String>) {
        let message = cause_and_fix.into();
        self.comments.push(("", format!("`{}` was skipped: {message}.", key.name)));
        self.log.blocked(key.at, message);
    }

    /// Flags a field for review, in the report and as a comment in the app file.
    pub(super) fn flag_for_review(&mut self, at: Position, field: &'static str, what: impl Into<String>) {
        let what = what.into();
        let mut sentence = what.clone();
        if let Some(first) = sentence.get_mut(..1) {
            first.make_ascii_uppercase();
        }
        self.comments.push((field, format!("{sentence}.")));
        self.log.differs(at, what);
    }

    pub(super) fn invalid_value(&mut self, key: &Field) {
        let what = format!("invalid value `{}`", key.node.as_written().unwrap_or(key.node.kind()));
        self.block(key, what);
    }

    pub(super) fn labels(&mut self, node: &Node) {
        let entries = self.strings("labels", node);
        let labels = self.fields.entry("labels").or_insert_with(|| json!({}));
        for it in entries {
            labels[it.name] = it.node.as_written().unwrap_or_default().into();
        }
    }

    pub(super) fn is_job(&self) -> bool {
        self.project.jobs.contains(self.service)
    }

    pub(super) fn has_replicas(&self) -> bool {
        self.fields.get("instances").and_then(Value::as_u64).is_some_and(|it| it > 1)
    }

    /// Makes the app a job, which is retried if the service is restarted after a failure.
    fn job(&mut self, at: Position, service: &Node) {
        let policy = service.get("restart").and_then(Node::as_written).unwrap_or_default();
        let retries =
            policy.strip_prefix("on-failure").map(|it| it.trim_start_matches(':').parse().unwrap_or(JOB_RETRIES));
        self.put("job", retries.map_or(json!(true), |it: u32| json!({ "attempts": it.saturating_add(1) })));
        if let Some(why) = self.project.guessed_jobs.get(self.service) {
            let what =
                format!("it is imported as a job that runs once, because {why}; remove `job` if it keeps running");
            self.flag_for_review(at, "job", what);
        }
    }

    fn restart(&mut self, key: &Field) {
        let is_always = matches!(key.node.as_written(), Some("always" | "unless-stopped"));
        if self.is_job() && is_always {
            self.log.differs(key.at, "a job runs once; set `job: { attempts: 3 }` to retry it");
        } else if !self.is_job() && !is_always {
            self.log.differs(key.at, "an app is always restarted when it exits; set `job: true` if it should run once");
        }
    }

    fn logging(&mut self, node: &Node) {
        for key in node.fields().unwrap_or_default() {
            self.log.imported(key);
            match key.name.as_str() {
                "driver" => self.option("log-driver", &key.node),
                "options" => {
                    for it in self.strings("options", &key.node) {
                        self.parameters
                            .extend(it.node.as_written().map(|value| ("log-opt", format!("{}={value}", it.name))));
                    }
                }
                _ => self.other(&key.name, key),
            }
        }
    }

    fn size(&mut self, key: &Field) {
        let option = if key.name == "shm_size" { "shm-size" } else { "memory-swap" };
        match (key.node.as_written(), amount(&key.node)) {
            (Some("-1"), _) => self.option(option, &key.node),
            (Some(written), Some(_)) => {
                // Docker's units have no `B` suffix.
                let text = written.to_ascii_lowercase();
                self.parameters.push((option, text.trim_end_matches('b').trim_end_matches('i').to_owned()));
            }
            _ => self.invalid_value(key),
        }
    }

    fn sysctls(&mut self, node: &Node) {
        for it in self.strings("sysctls", node) {
            if it.name.starts_with("net.") {
                self.parameters.push(("sysctl", format!("{}={}", it.name, it.node.as_written().unwrap_or_default())));
            } else {
                self.skip(&it, "only `net.*` can be set per container; set this one on the nodes");
            }
        }
    }

    fn ulimits(&mut self, node: &Node) {
        for it in node.fields().unwrap_or_default() {
            let of = |name| it.node.get(name).and_then(Node::as_written);
            let limits = match (it.node.as_written(), of("soft"), of("hard")) {
                (Some(both), ..) => both.to_owned(),
                (_, Some(soft), Some(hard)) => format!("{soft}:{hard}"),
                (_, Some(one), None) | (_, None, Some(one)) => one.to_owned(),
                _ => {
                    self.invalid_value(it);
                    continue;
                }
            };
            self.parameters.push(("ulimit", format!("{}={limits}", it.name)));
        }
    }

    fn pull(&mut self, key: &Field) {
        if key.node.as_written() == Some("always") {
            self.docker("forcePullImage", true);
        } else {
            let what = "an image is pulled only if the node lacks it; `ekiden deploy --refresh` resolves the tag again";
            self.log.differs(key.at, what);
        }
    }

    /// Sets a `container.docker` field, which has no short form.
    fn docker(&mut self, name: &str, value: impl Into<Value>) {
        self.fields.entry("container").or_insert_with(|| json!({ "docker": {} }))["docker"][name] = value.into();
    }

    fn finish(&mut self) {
        if !self.fields.contains_key("image") && !self.fields.contains_key("build") {
            self.comments.push(("", "This app has no image. Set one.".to_owned()));
        }
        let mut parameters = std::mem::take(&mut self.parameters);
        // `deploy` can repeat some parameters.
        let mut seen = BTreeSet::new();
        parameters.retain(|it| seen.insert(it.clone()));
        if !parameters.is_empty() {
            let listed: Vec<Value> =
                parameters.into_iter().map(|(key, value)| json!({ "key": key, "value": value })).collect();
            self.docker("parameters", listed);
        }
    }

    /// Writes what the app waits for.
    fn dependencies(&mut self) {
        let (awaited, started) = self.project.relations.awaited_by(self.service);
        if !awaited.is_empty() {
            self.put("dependencies", awaited);
        }
        if !started.is_empty() {
            self.put("startsAfter", started.join(","));
        }
    }
}
