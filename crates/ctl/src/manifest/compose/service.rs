//! A service becomes an app: one arm for each key that there is.

use super::Around;
use super::budget::Budget;
use super::forms::{amount, boolean, duration, hosts, is_true, items, name, pairs, seconds, texts};
use super::log::Log;
use super::mounts::{SOCKET, plain};
use super::secrets::Secrets;
use super::variables::{Lookup, Variable};
use super::yaml::Annotations;
use crate::manifest::appfile::{Data, Field, Node, Place};
use serde_json::{Map, Value, json};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use wire::definition::nearest;

/// What all services of a file share.
pub(super) struct Project<'a> {
    /// The group that the apps are in, and the Docker network on which they find each other.
    pub(super) name: String,
    /// What Compose calls it, as in the names of the images that it builds.
    pub(super) own_name: &'a str,
    pub(super) around: &'a Around<'a>,
    pub(super) annotations: &'a Annotations,
    /// The top-level `volumes`, `secrets` and `configs`, by kind and name.
    pub(super) declared: BTreeMap<&'a str, BTreeMap<&'a str, &'a Node>>,
    /// The services that mount each named volume.
    pub(super) volume_users: BTreeMap<String, BTreeSet<&'a str>>,
    /// The services that become apps.
    pub(super) services: BTreeSet<&'a str>,
    /// Those of them that run once and end.
    pub(super) jobs: BTreeSet<String>,
    /// The variables that were interpolated into each string.
    pub(super) used: &'a BTreeMap<Place, Vec<Variable>>,
    pub(super) get: Lookup<'a>,
    pub(super) budget: &'a Budget,
    pub(super) secrets: RefCell<Secrets>,
}

impl Project<'_> {
    /// Resolves a path of the Compose file, which may be relative or start with `~`.
    pub(super) fn path(&self, written: &str) -> PathBuf {
        let in_home = written.strip_prefix('~').and_then(|rest| Some(format!("{}/{rest}", (self.around.var)("HOME")?)));
        plain(&self.around.dir.join(in_home.as_deref().unwrap_or(written)))
    }
}

/// An app on its way.
pub(super) struct App<'a> {
    /// As Compose calls the service.
    pub(super) service: &'a str,
    pub(super) project: &'a Project<'a>,
    pub(super) log: &'a mut Log,
    pub(super) fields: Map<String, Value>,
    /// Options of Docker.
    pub(super) parameters: Vec<(&'static str, String)>,
    /// What a person should know, by the field above which it stands; by no name above the app.
    pub(super) words: Vec<(&'static str, String)>,
}

/// Keys that mean an option of Docker of which there may be several, each a text.
const OPTIONS: [(&str, &str); 7] = [
    ("cap_drop", "cap-drop"),
    ("dns", "dns"),
    ("dns_opt", "dns-option"),
    ("dns_search", "dns-search"),
    ("group_add", "group-add"),
    ("tmpfs", "tmpfs"),
    ("stop_signal", "stop-signal"),
];

/// Keys that say nothing of how an app runs.
const SILENT: [&str; 5] = ["attach", "develop", "extends", "profiles", "version"];

/// Keys of which an app file says nothing, and what does instead.
const LEFT: [(&str, &str); 32] = [
    ("annotations", "give them as `labels`"),
    ("blkio_config", "keep who needs its disk for itself on nodes of its own, by `place`"),
    ("cgroup", "each container has a group of its own"),
    ("cgroup_parent", "the agent decides where containers are accounted"),
    ("cpu_count", "say it by `cpus`"),
    ("cpu_percent", "say it by `cpus`"),
    ("cpu_period", "say it by `cpus`"),
    ("cpu_quota", "say it by `cpus`"),
    ("cpu_rt_period", "say it by `cpus`"),
    ("cpu_rt_runtime", "say it by `cpus`"),
    ("cpu_shares", "say it by `cpus`, which is a share already"),
    ("cpuset", "say it by `cpus`: no instance has processors of its own"),
    ("credential_spec", "it is for Windows"),
    ("device_cgroup_rules", "name the devices themselves"),
    ("domainname", "put the whole name into the option `hostname`"),
    ("external_links", "call it by its name in Consul, such as `db-shop.service.consul`"),
    ("gpus", "GPUs are not counted: hold the app to nodes with one, by `place: { only: { gpu: … } }`"),
    ("isolation", "it is for Windows"),
    ("label_file", "write what it says into `labels`"),
    ("links", "apps of this file find each other by their names; call it by that"),
    ("mac_address", "Docker chooses it"),
    ("mem_swappiness", "set it on the nodes, by `vm.swappiness`"),
    ("models", "run the model as an app of its own, and give its address in `env`"),
    ("oom_kill_disable", "give it more `mem`: who exceeds it is ended and started again"),
    ("post_start", "do it in the command itself, before the program begins"),
    ("pre_stop", "have the program do it when it is told to stop, by SIGTERM"),
    ("provider", "what it makes is not run by Docker: have it beside, and give its address in `env`"),
    ("runtime", "set `default-runtime` in the nodes' daemon.json, and hold the app to them by `place`"),
    ("storage_opt", "set it in the nodes' daemon.json"),
    ("userns_mode", "set `userns-remap` in the nodes' daemon.json"),
    ("uts", "each container has a host name of its own"),
    ("volumes_from", "give both apps the same volume of a `driver`, or run them as one pod"),
];

/// Keys that have an arm of their own.
const KNOWN: [&str; 48] = [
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
    "working_dir",
];

/// What reaches beyond the container: which option of Docker it is, if an operator allows it.
const GRANTED: [(&str, &str); 3] = [("cap_add", "cap-add"), ("devices", "device"), ("security_opt", "security-opt")];

impl<'a> App<'a> {
    /// Reads a service, whatever it extends already in it.
    pub(super) fn read(service: &'a Field, node: &Node, project: &'a Project<'a>, log: &'a mut Log) -> Self {
        let mut app = Self {
            service: &service.name,
            project,
            log,
            fields: Map::new(),
            parameters: Vec::new(),
            words: Vec::new(),
        };
        for key in node.fields().unwrap_or_default() {
            if !key.name.starts_with("x-") {
                app.log.taken(key);
                app.key(key, node);
                if LEFT.iter().all(|it| it.0 != key.name) {
                    app.report_values(&key.name, &key.node);
                }
            }
        }
        if app.is_job() {
            app.put("job", true);
        }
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
            "tty" | "init" | "read_only" | "privileged" if boolean(node).is_none() => self.not_understood(key),
            "deploy" | "healthcheck" | "logging" | "ulimits" if node.fields().is_none() => self.not_understood(key),
            "image" | "user" | "working_dir" if node.as_written().is_none() => self.not_understood(key),
            "user" | "working_dir" | "stop_signal" if node.as_written() == Some("") => {}
            "image" => self.put_text("image", node),
            "build" => self.build(key, service),
            "user" => self.put_text("user", node),
            "tty" => self.put("tty", is_true(node)),
            // All that the process has is read together, and all that it is reached by.
            "command" | "entrypoint" | "environment" | "env_file" | "ports" | "expose" | "networks"
            | "network_mode" | "hostname" => {}
            "healthcheck" if self.is_job() => self.log.differs(key.at, "a job is well when it ends with exit code 0"),
            "healthcheck" => self.health(node),
            "depends_on" => self.dependencies(node),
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
                None => self.not_understood(key),
            },
            "working_dir" => self.option("workdir", node),
            "init" | "read_only" | "privileged" if !is_true(node) => {}
            "init" => self.parameters.push(("init", "true".to_owned())),
            "read_only" => self.parameters.push(("read-only", "true".to_owned())),
            "shm_size" | "memswap_limit" => self.size(key),
            "pids_limit" => match node.as_written() {
                Some("-1" | "0") => {}
                _ => self.option("pids-limit", node),
            },
            "oom_score_adj" => match node.as_written() {
                Some(it) if it.starts_with('-') => {
                    self.left(key, "who goes last when memory is short is for the node to say");
                }
                _ => self.option("oom-score-adj", node),
            },
            "extra_hosts" => hosts(node).iter().for_each(|it| self.option("add-host", it)),
            "sysctls" => self.sysctls(node),
            "ulimits" => self.ulimits(node),
            "container_name" => {
                let what = "instances are named by the cluster, for there may be several; others find it by the name of its service";
                self.log.differs(key.at, what);
            }
            "stdin_open" => self.log.differs(key.at, "nobody is at its stdin: `ekiden exec` runs a shell beside it"),
            "platform" => self.log.differs(key.at, "an image runs on what the nodes are: hold it to some by `place`"),
            "pull_policy" | "pull_refresh_after" => self.pull(key),
            "privileged" => {
                self.left(key, "it gives the node away; where an operator allows `privileged`, `container: { docker: { privileged: true } }`");
            }
            "pid" | "ipc" => {
                self.left(key, "containers have their own; programs that must see each other run in one pod");
            }
            "use_api_socket" => self.left(key, SOCKET),
            name if SILENT.contains(&name) => {}
            name => self.other(name, key),
        }
    }

    /// What is an option of Docker, what is not taken over, and what nobody knows.
    fn other(&mut self, name: &str, key: &Field) {
        let known = |table: &[(&str, &'static str)]| table.iter().find(|it| it.0 == name).map(|it| it.1);
        if let Some(option) = known(&OPTIONS) {
            for it in items(&key.node) {
                self.option(option, &it);
            }
        } else if let Some(option) = known(&GRANTED) {
            let value = texts(&key.node).into_iter().next().unwrap_or_else(|| "…".to_owned());
            self.left(
                key,
                format!(
                    "it reaches beyond the container; where an operator allows `{option}` it is an option of Docker: `container: {{ \
                     docker: {{ parameters: [{{ key: {option}, value: \"{value}\" }}] }} }}`"
                ),
            );
        } else if let Some(instead) = known(&LEFT) {
            self.left(key, instead);
        } else {
            let known: Vec<&str> = KNOWN.iter().copied().chain(LEFT.iter().map(|it| it.0)).collect();
            let meant = nearest(name, &known).map(|it| format!(": did you mean `{it}`?")).unwrap_or_default();
            self.log.left(key.at, format!("Compose knows no such key{meant}"));
        }
    }

    /// Says a field of the app.
    pub(super) fn put(&mut self, field: &str, value: impl Into<Value>) {
        self.fields.insert(field.to_owned(), value.into());
    }

    fn put_text(&mut self, field: &str, node: &Node) {
        if let Some(text) = node.as_written() {
            self.put(field, text);
        }
    }

    /// Sets an option of Docker.
    pub(super) fn option(&mut self, option: &'static str, node: &Node) {
        self.parameters.extend(node.as_written().map(|it| (option, it.to_owned())));
    }

    /// The entries of a map of strings, or of a list of `NAME=value`. Entries of any other shape are reported.
    pub(super) fn strings(&mut self, name: &str, node: &Node) -> Vec<Field> {
        let mut wrong: Vec<Place> = match &node.data {
            Data::List(items) => items.iter().filter(|it| it.as_written().is_none()).map(|it| it.at).collect(),
            _ => Vec::new(),
        };
        let is_valid = |it: &Field| !it.name.is_empty() && (it.node.is_null() || it.node.as_written().is_some());
        let (valid, invalid): (Vec<_>, Vec<_>) = pairs(node).into_iter().partition(is_valid);
        wrong.extend(invalid.iter().map(|it| it.at));
        for at in wrong {
            let message = "expected `NAME: value` in a map or `NAME=value` in a list";
            self.words.push(("", format!("An entry of `{name}` is left out: {message}.")));
            self.log.left(at, message);
        }
        valid
    }

    /// A duration, with a remark if it has to be rounded up.
    pub(super) fn whole_seconds(&mut self, key: &Field) -> Option<u64> {
        let seconds = seconds(&key.node)?;
        if duration(&key.node).is_some_and(|it| it.subsec_nanos() > 0) {
            self.log.differs(key.at, format!("it is rounded up to {seconds}s, because Ekiden counts whole seconds"));
        }
        Some(seconds)
    }

    /// The app file says nothing of it, and names it for whoever reads that.
    pub(super) fn left(&mut self, key: &Field, instead: impl Into<String>) {
        let instead = instead.into();
        self.words.push(("", format!("`{}` is left out: {instead}.", key.name)));
        self.log.left(key.at, instead);
    }

    /// A person should look at what stands there now.
    pub(super) fn ask(&mut self, at: Place, field: &'static str, what: impl Into<String>) {
        let what = what.into();
        let mut sentence = what.clone();
        if let Some(first) = sentence.get_mut(..1) {
            first.make_ascii_uppercase();
        }
        self.words.push((field, format!("{sentence}.")));
        self.log.differs(at, what);
    }

    pub(super) fn not_understood(&mut self, key: &Field) {
        let what = format!("`{}` is not understood", key.node.as_written().unwrap_or(key.node.kind()));
        self.left(key, what);
    }

    fn build(&mut self, key: &Field, service: &Node) {
        let own = format!("{}-{}", self.project.own_name, self.service);
        if service.get("image").is_none() {
            self.put("image", own);
        }
        let what = "`docker compose build` makes it on this machine; elsewhere CI builds and pushes it, and names it by \
                    `ekiden deploy --image`";
        self.ask(key.at, "image", what);
    }

    fn dependencies(&mut self, node: &Node) {
        let (there, gone): (Vec<_>, Vec<_>) =
            pairs(node).into_iter().partition(|it| self.project.services.contains(it.name.as_str()));
        for it in gone {
            self.log.differs(it.at, format!("`{}` is no app of this file, so nobody waits for it", it.name));
        }
        let names: Vec<Value> = there.iter().map(|it| name(&it.name).into()).collect();
        if !names.is_empty() {
            self.put("dependencies", names);
        }
    }

    pub(super) fn labels(&mut self, node: &Node) {
        let entries = self.strings("labels", node);
        let labels = self.fields.entry("labels").or_insert_with(|| json!({}));
        for it in entries {
            labels[it.name] = it.node.as_written().unwrap_or_default().into();
        }
    }

    fn is_job(&self) -> bool {
        self.project.jobs.contains(self.service)
    }

    fn restart(&mut self, key: &Field) {
        if self.is_job() {
            if matches!(key.node.as_written(), Some(it) if it != "no") {
                self.log.differs(key.at, "a job is tried once: `job: { attempts: 3 }` has it tried again");
            }
        } else if !matches!(key.node.as_written(), Some("always" | "unless-stopped")) {
            self.log.differs(key.at, "an app always runs: what ends is started again, ever later where it fails");
        }
    }

    fn logging(&mut self, node: &Node) {
        for key in node.fields().unwrap_or_default() {
            self.log.taken(key);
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
                // Docker has them without the B.
                let text = written.to_ascii_lowercase();
                self.parameters.push((option, text.trim_end_matches('b').trim_end_matches('i').to_owned()));
            }
            _ => self.not_understood(key),
        }
    }

    fn sysctls(&mut self, node: &Node) {
        for it in self.strings("sysctls", node) {
            if it.name.starts_with("net.") {
                self.parameters.push(("sysctl", format!("{}={}", it.name, it.node.as_written().unwrap_or_default())));
            } else {
                self.left(&it, "only `net.*` is the container's own: set it on the nodes");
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
                    self.not_understood(it);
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
            let what = "an image is pulled where a node has not got it; `ekiden deploy --refresh` looks up what a tag stands for";
            self.log.differs(key.at, what);
        }
    }

    /// A field that only Marathon's form has.
    fn docker(&mut self, name: &str, value: impl Into<Value>) {
        self.fields.entry("container").or_insert_with(|| json!({ "docker": {} }))["docker"][name] = value.into();
    }

    fn finish(&mut self) {
        if !self.fields.contains_key("image") {
            self.words.push(("", "It has no image: name one.".to_owned()));
        }
        let mut parameters = std::mem::take(&mut self.parameters);
        // `deploy` has some of them once more.
        let mut seen = BTreeSet::new();
        parameters.retain(|it| seen.insert(it.clone()));
        if !parameters.is_empty() {
            let listed: Vec<Value> =
                parameters.into_iter().map(|(key, value)| json!({ "key": key, "value": value })).collect();
            self.docker("parameters", listed);
        }
    }
}
