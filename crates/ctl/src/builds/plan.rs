//! Decides which images to build, what to name them and how they reach the nodes. This module does no I/O.

use crate::error::{Error, Kind, Result};
use appfile::{LOCAL_REGISTRY, Recipe, local_repository};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use wire::v3::{Node, oci_architecture};

/// Stands for the digest of an image that is not built yet. A reference with a digest is never looked up.
const PENDING_DIGEST: &str = "@sha256:0000000000000000000000000000000000000000000000000000000000000000";

/// The keys in a node's `versions` that describe its Docker daemon.
const DAEMON_ID: &str = "docker-id";
const ARCHITECTURE: &str = "architecture";

/// One run of Docker's builder.
#[derive(Clone, Debug)]
pub(crate) struct Job {
    /// With absolute paths.
    pub(crate) recipe: Recipe,
    /// The context directory, for messages.
    pub(crate) context: String,
    pub(crate) targets: Vec<Target>,
}

/// An app that runs a job's image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Target {
    pub(crate) app: String,
    /// The ID of the app that an upload is for. It differs from `app` in a preview.
    pub(crate) owner: String,
    /// Where to push the image. Without it, the image is uploaded, or stays in this machine's Docker daemon.
    pub(crate) remote: Option<RemoteImage>,
}

/// An image name in a registry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RemoteImage {
    pub(crate) repository: String,
    pub(crate) tag: String,
}

/// This machine's Docker daemon.
#[derive(Clone, Debug)]
pub(crate) struct Daemon {
    pub(crate) id: String,
    /// As `uname -m` prints it.
    pub(crate) architecture: String,
}

impl RemoteImage {
    /// Returns `None` unless the image names a registry, so that source code is never pushed to Docker Hub by accident.
    pub(crate) fn parse(image: &str) -> Option<Self> {
        let (host, _) = image.split_once('/')?;
        if host == LOCAL_REGISTRY || !(host.contains(['.', ':']) || host == "localhost") {
            return None;
        }
        let (repository, tag) = image.rsplit_once(':').filter(|it| !it.1.contains('/')).unwrap_or((image, "latest"));
        Some(Self { repository: repository.to_owned(), tag: tag.to_owned() })
    }

    pub(crate) fn name(&self) -> String {
        format!("{}:{}", self.repository, self.tag)
    }
}

impl Target {
    pub(crate) fn repository(&self) -> String {
        self.remote.as_ref().map_or_else(|| local_repository(&self.app), |it| it.repository.clone())
    }

    /// Returns a name that belongs to this image alone. It keeps the image from being pruned as untagged, which would
    /// break rollbacks, and concurrent builds cannot move it.
    pub(crate) fn unique_name(&self, image_id: &str) -> String {
        let id: String = image_id.trim_start_matches("sha256:").chars().take(16).collect();
        format!("{}:build-{id}", self.repository())
    }

    /// Returns a valid reference to use before the image exists.
    pub(crate) fn pending_image(&self) -> String {
        self.repository() + PENDING_DIGEST
    }
}

impl Job {
    /// Returns the app IDs, comma-separated.
    pub(crate) fn apps(&self) -> String {
        self.targets.iter().map(|it| it.app.as_str()).collect::<Vec<_>>().join(", ")
    }

    /// Describes what a deploy would do.
    pub(crate) fn describe(&self) -> String {
        let target = self.recipe.target.as_ref().map(|it| format!(" (target {it})")).unwrap_or_default();
        let pushed = self.pushed_names();
        let then = if pushed.is_empty() {
            ", without a registry".to_owned()
        } else {
            format!(", and push {}", pushed.join(", "))
        };
        format!("a deploy would build {} from `{}`{target}{then}", self.apps(), self.context)
    }

    pub(crate) fn to_json(&self) -> Value {
        json!({
            "apps": self.targets.iter().map(|it| &it.app).collect::<Vec<_>>(),
            "context": self.recipe.context.to_string_lossy(),
            "dockerfile": self.recipe.dockerfile.to_string_lossy(),
            "push": self.pushed_names(),
        })
    }

    fn pushed_names(&self) -> Vec<String> {
        let mut names: Vec<String> = self.targets.iter().filter_map(|it| Some(it.remote.as_ref()?.name())).collect();
        names.sort();
        names.dedup();
        names
    }
}

/// Merges the jobs that have the same recipe. Fails if different builds would be pushed under one name.
pub(crate) fn merge(wanted: Vec<Job>) -> Result<Vec<Job>> {
    let mut jobs: Vec<Job> = Vec::new();
    for job in wanted {
        match jobs.iter_mut().find(|it| it.recipe == job.recipe) {
            Some(same) => same.targets.extend(job.targets),
            None => jobs.push(job),
        }
    }
    let mut owners = BTreeMap::new();
    for job in &jobs {
        for name in job.pushed_names() {
            if let Some(other) = owners.insert(name.clone(), job) {
                let what =
                    format!("{} and {} have different builds but the same image, {name}", other.apps(), job.apps());
                return Err(Error::new(Kind::Invalid, what).hint("give each build its own name or tag in `image`"));
            }
        }
    }
    Ok(jobs)
}

/// Returns why the nodes cannot run an image straight from this machine's Docker daemon, if they cannot.
pub(crate) fn why_not_local(nodes: &[Node], daemon: &Daemon) -> Option<String> {
    let is_other = |node: &&Node| daemon.id.is_empty() || node.versions.get(DAEMON_ID) != Some(&daemon.id);
    match live(nodes).find(is_other) {
        Some(node) if node.versions.contains_key(DAEMON_ID) => {
            Some(format!("node {} uses another Docker daemon", node.name))
        }
        Some(node) => Some(format!("node {} has not reported which Docker daemon it uses", node.name)),
        None => live(nodes).next().is_none().then(|| "the cluster has no nodes".to_owned()),
    }
}

/// Explains how to name a registry for an app.
pub(crate) fn registry_hint(app: &str) -> String {
    let name = app.rsplit('/').next().unwrap_or(app);
    format!("set `image: registry.example/{name}` next to `build`; for Docker Hub, write `docker.io/USER/{name}`")
}

/// Returns the nodes' architectures, as an image's configuration names them.
pub(crate) fn architectures(nodes: &[Node]) -> BTreeSet<&str> {
    live(nodes).filter_map(node_architecture).collect()
}

pub(crate) fn node_architecture(node: &Node) -> Option<&str> {
    node.versions.get(ARCHITECTURE).map(|machine| oci_architecture(machine))
}

/// Returns the architectures that an uploaded image must have.
pub(crate) fn wanted_architectures<'a>(recipe: &'a Recipe, nodes: &'a [Node]) -> BTreeSet<&'a str> {
    recipe.platform.as_deref().map_or_else(|| architectures(nodes), |platform| [named_architecture(platform)].into())
}

/// Returns whether a node can build an image that this daemon could build only under emulation.
pub(crate) fn prefers_node(job: &Job, nodes: &[Node], daemon: &Daemon) -> bool {
    let wanted = wanted_architectures(&job.recipe, nodes);
    job.pushed_names().is_empty()
        && wanted.is_subset(&architectures(nodes))
        && wanted.iter().any(|architecture| *architecture != oci_architecture(&daemon.architecture))
}

fn named_architecture(platform: &str) -> &str {
    oci_architecture(platform.split('/').nth(1).unwrap_or(platform))
}

/// Returns the platforms to build a recipe for, where `None` leaves the choice to Docker. A push carries only one.
pub(crate) fn platforms(
    recipe: &Recipe,
    architectures: &BTreeSet<&str>,
    daemon: &Daemon,
    is_uploaded: bool,
) -> Vec<Option<String>> {
    if recipe.platform.is_some() || architectures.is_empty() {
        return vec![recipe.platform.clone()];
    }
    let own = oci_architecture(&daemon.architecture);
    let foreign = architectures.iter().filter(|architecture| **architecture != own);
    let native = architectures.contains(own).then_some(None);
    let all = native.into_iter().chain(foreign.map(|architecture| Some(format!("linux/{architecture}"))));
    all.take(if is_uploaded { usize::MAX } else { 1 }).collect()
}

/// Returns the architecture of a platform from [`platforms`].
pub(crate) fn architecture_of<'a>(platform: Option<&'a str>, daemon: &'a Daemon) -> &'a str {
    named_architecture(platform.unwrap_or(&daemon.architecture))
}

/// Warns about the nodes that cannot run an image that is built only for these architectures.
pub(crate) fn architecture_warning(apps: &str, built: &[&str], nodes: &[Node]) -> Option<String> {
    let differs = |machine: &String| !built.contains(&oci_architecture(machine));
    let others = live(nodes).filter(|node| node.versions.get(ARCHITECTURE).is_some_and(differs));
    let others: Vec<&str> = others.map(|node| node.name.as_str()).collect();
    let (built, names) = (built.join(" and "), others.join(", "));
    let fix = "keep it off them with `constraints`";
    (!others.is_empty()).then(|| format!("the image of {apps} is for {built}, and cannot run on {names}; {fix}"))
}

fn live(nodes: &[Node]) -> impl Iterator<Item = &Node> {
    nodes.iter().filter(|it| it.status != "lost")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn job(app: &str, context: &str, image: &str) -> Job {
        let recipe = Recipe { context: context.into(), ..Recipe::default() };
        let targets = vec![Target { app: app.to_owned(), owner: app.to_owned(), remote: RemoteImage::parse(image) }];
        Job { recipe, context: context.to_owned(), targets }
    }

    fn node(status: &str, versions: &Value) -> Node {
        let resources = json!({ "cpus": 1, "mem": 1, "disk": 1 });
        let node = json!({
            "name": "vm", "address": "10.0.0.1", "status": status, "capacity": resources, "used": resources,
            "ports": { "first": 1, "last": 2 }, "usedPorts": 0, "attributes": {}, "versions": versions, "nInstances": 0,
        });
        serde_json::from_value(node).unwrap()
    }

    fn daemon(id: &str) -> Daemon {
        Daemon { id: id.to_owned(), architecture: "aarch64".to_owned() }
    }

    #[test]
    fn pushes_only_to_a_named_registry() {
        for (image, expect) in [
            ("web", None),
            ("web:1", None),
            ("anna/web", None),
            ("ekiden.localhost/web", None),
            ("docker.io/anna/web", Some("docker.io/anna/web:latest")),
            ("localhost/web:2", Some("localhost/web:2")),
            ("registry:5000/web", Some("registry:5000/web:latest")),
        ] {
            assert_eq!(RemoteImage::parse(image).map(|it| it.name()).as_deref(), expect, "{image}");
        }
    }

    #[test]
    fn equal_recipes_are_built_once() {
        let jobs =
            merge(vec![job("/a", "x", "r.example/a"), job("/b", "y", ""), job("/c", "x", "r.example/a")]).unwrap();
        let expect = [
            "a deploy would build /a, /c from `x`, and push r.example/a:latest",
            "a deploy would build /b from `y`, without a registry",
        ];
        assert_eq!(jobs.iter().map(Job::describe).collect::<Vec<_>>(), expect);
        let error = merge(vec![job("/a", "x", "r.example/a"), job("/b", "y", "r.example/a:latest")]).unwrap_err();
        assert!(error.message.starts_with("/a and /b have different builds"), "{error}");
    }

    #[test]
    fn local_image_needs_every_node_on_this_daemon() {
        let on = |status, id: &str| node(status, &json!({ DAEMON_ID: id }));
        for (nodes, id, expect) in [
            (vec![on("ready", "A")], "A", true),
            (vec![on("ready", "A"), on("lost", "B")], "A", true),
            (vec![on("ready", "A"), on("cordoned", "B")], "A", false),
            (vec![on("ready", "")], "", false),
            (vec![node("ready", &json!({}))], "A", false),
            (vec![], "A", false),
        ] {
            assert_eq!(why_not_local(&nodes, &daemon(id)).is_none(), expect, "{nodes:?}");
        }
    }

    #[test]
    fn an_upload_covers_every_architecture_and_a_push_warns_about_the_rest() {
        let amd64 = || Some("linux/amd64".to_owned());
        for (machines, is_uploaded, expect, warns) in [
            (&["x86_64", "x86_64"][..], false, vec![amd64()], false),
            (&["x86_64", "aarch64"], false, vec![None], true),
            (&["x86_64", "aarch64"], true, vec![None, amd64()], false),
            (&["x86_64", "riscv64"], false, vec![amd64()], true),
            (&["aarch64"], true, vec![None], false),
            (&[], true, vec![None], false),
        ] {
            let nodes: Vec<Node> = machines.iter().map(|it| node("ready", &json!({ ARCHITECTURE: it }))).collect();
            let daemon = daemon("A");
            let chosen = platforms(&Recipe::default(), &architectures(&nodes), &daemon, is_uploaded);
            assert_eq!(chosen, expect, "{machines:?}");
            let built: Vec<&str> = chosen.iter().map(|it| architecture_of(it.as_deref(), &daemon)).collect();
            assert_eq!(architecture_warning("/a", &built, &nodes).is_some(), warns, "{machines:?}");
        }
    }
}
