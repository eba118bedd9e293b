//! Builds the images of apps that have `build`, and pushes or uploads them.
//!
//! | Module | Purpose |
//! |---|---|
//! | `plan` | decides what to build and how to name it |
//! | `docker` | runs the Docker CLI |
//! | `placement` | decides where a build runs |
//! | `on_node` | runs a build on a node |
//! | `source` | reads a build's files, arguments and secrets |
//! | `transcript` | prints a build's output |
//! | `upload` | sends an image to the cluster |

mod docker;
mod on_node;
mod placement;
mod plan;
mod source;
mod transcript;
mod upload;

pub(crate) use placement::{BuildOn, Placement};

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::file::Source;
use crate::output::table::Tone;
use appfile::{App, Build, BuildSecret, Diagnostic, Recipe};
use clap::Args;
use docker::Docker;
use on_node::NodeBuild;
use plan::{Job, RemoteImage, Target};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use wire::v3::{ImageList, Node, NodeList};

/// Image references by app ID.
pub(crate) type Images = BTreeMap<String, String>;

/// Options for the commands that build before they deploy.
#[derive(Clone, Debug, Args)]
pub(crate) struct BuildOptions {
    /// Do not build the apps that have `build`
    #[arg(long)]
    pub(crate) no_build: bool,
    /// Build without pushing or uploading; the cluster must use this machine's Docker daemon, as `ekiden dev` does
    #[arg(long, conflicts_with = "no_build")]
    pub(crate) no_push: bool,
    #[command(flatten)]
    pub(crate) placement: Placement,
}

/// Which names a build is pushed under.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Push {
    /// Names the image as for a push, but pushes nothing.
    Nothing,
    /// Pushes only the build's own tag, so that the tag in `image` does not move.
    UniqueTag,
    /// Also pushes the tag in `image`.
    AllTags,
}

/// The builds that some app files need.
#[derive(Debug, Default)]
pub(crate) struct Builds {
    jobs: Vec<Job>,
    /// Whether `--no-push` is set.
    is_local: bool,
    placement: Placement,
    /// The group for the jobs of builds on a node, if it is not that of their apps.
    job_group: Option<String>,
}

impl Builds {
    /// Finds the builds of the `selected` apps, and checks that their directories and Dockerfiles exist.
    pub(crate) fn find(session: &Session<'_>, sources: &[Source], selected: impl Fn(&App) -> bool) -> Result<Self> {
        let mut jobs = Vec::new();
        for source in sources {
            let dir = Path::new(&source.file).parent().unwrap_or(Path::new(""));
            for app in source.apps().iter().filter(|it| selected(it)) {
                let Some(build) = &app.build else { continue };
                let recipe = locate(build, &session.path(".").join(dir))
                    .map_err(|fault| Error::in_file(&source.file, source.text(), &[fault]))?;
                let context = dir.join(&build.recipe.context).components().collect::<PathBuf>().display().to_string();
                let remote = build.image.as_deref().and_then(RemoteImage::parse);
                let target = Target { app: app.id.clone(), owner: app.id.clone(), remote };
                jobs.push(Job { recipe, context, targets: vec![target] });
            }
        }
        Ok(Self { jobs: plan::merge(jobs)?, ..Self::default() })
    }

    /// Applies the command's options.
    #[must_use]
    pub(crate) fn with_options(mut self, options: &BuildOptions) -> Self {
        (self.is_local, self.placement) = (options.no_push, options.placement);
        if self.is_local {
            self.jobs.iter_mut().flat_map(|it| &mut it.targets).for_each(|it| it.remote = None);
        }
        self
    }

    /// Uploads each image for the app that `owner` returns, instead of the one in the file.
    #[must_use]
    pub(crate) fn owned_by(mut self, owner: impl Fn(&str) -> String) -> Self {
        for target in self.jobs.iter_mut().flat_map(|job| &mut job.targets) {
            target.owner = owner(&target.app);
        }
        self
    }

    /// Runs the jobs of builds on a node in this group.
    #[must_use]
    pub(crate) fn with_jobs_in(self, group: &str) -> Self {
        Self { job_group: Some(group.to_owned()), ..self }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.jobs.is_empty()
    }

    /// Returns whether a deploy would build this app's image.
    pub(crate) fn includes(&self, app: &str) -> bool {
        self.targets().any(|it| it.app == app)
    }

    /// Prints what a deploy would build.
    pub(crate) fn describe(&self, session: &mut Session<'_>) {
        for job in &self.jobs {
            session.note(&job.describe());
        }
    }

    /// Adds the builds, if there are any, to a command's JSON output.
    pub(crate) fn add_to(&self, output: &mut Value) {
        if !self.is_empty() {
            output["builds"] = self.jobs.iter().map(Job::to_json).collect();
        }
    }

    /// Returns stand-ins for the images, with which a server can check a deploy before the build.
    pub(crate) fn pending_images(&self) -> Images {
        self.targets().map(|it| (it.app.clone(), it.pending_image())).collect()
    }

    /// Returns the images that the apps have now, where they are in the repository that a build would use.
    pub(crate) async fn deployed_images(&self, session: &Session<'_>) -> Result<Images> {
        let mut images = Images::new();
        for target in self.targets() {
            let repository = target.repository();
            let is_built = |it: &String| it.strip_prefix(&repository).is_some_and(|it| it.starts_with([':', '@']));
            let image = deployed_image(session, &target.app).await?.filter(is_built);
            images.extend(image.map(|it| (target.app.clone(), it)));
        }
        Ok(images)
    }

    /// Checks that the nodes will be able to get the images, then builds them for the nodes' platforms.
    pub(crate) async fn run_for_cluster(&self, session: &mut Session<'_>, push: Push) -> Result<Images> {
        let nodes = list_nodes(session).await?;
        let built = Box::pin(self.run_for(session, &nodes, push)).await;
        built.map_err(|err| Error { message: format!("{}; nothing was deployed", err.message).into(), ..err })
    }

    /// Builds the images for a later deploy. Only an app that names no registry needs the cluster to be reachable.
    pub(crate) async fn run_and_push(&self, session: &mut Session<'_>) -> Result<Images> {
        let nodes = match (list_nodes(session).await, self.without_registry()) {
            (Ok(nodes), _) => nodes,
            (Err(err), Some(app)) => {
                return Err(err.detail(format!("the image of {app} goes to the cluster, as `image` names no registry")));
            }
            (Err(err), None) => {
                if self.jobs.iter().any(|job| job.recipe.platform.is_none()) {
                    let what = format!(
                        "building for this machine's architecture, because the nodes' is unknown ({})",
                        err.message
                    );
                    session.note_toned(
                        "warning: ",
                        Tone::Busy,
                        &format!("{what}; to choose one, set `platform` in `build`"),
                    );
                }
                Vec::new()
            }
        };
        Box::pin(self.run_for(session, &nodes, Push::AllTags)).await
    }

    /// Builds on the nodes or on this machine, and delivers the images.
    async fn run_for(&self, session: &mut Session<'_>, nodes: &[Node], push: Push) -> Result<Images> {
        if self.placement.build_on == Some(BuildOn::Node) {
            if self.is_local {
                return Err(Error::new(Kind::Usage, "`--no-push` cannot be used with `--build-on node`"));
            }
            if !can_build(session).await? {
                let what = "the cluster has servers or agents that are too old to build images";
                return Err(Error::new(Kind::Invalid, what).hint(on_node::CLIENT_HINT));
            }
            return self.run_on_nodes(session, nodes).await;
        }
        let may_use_node = self.placement.build_on.is_none() && !self.is_local;
        let docker = match Docker::connect(session).await {
            Ok(docker) => docker,
            Err(err) if self.targets().any(|target| target.remote.is_some()) => {
                return Err(err.detail("a node can build an image instead, unless `image` names a registry"));
            }
            Err(_) if may_use_node && can_build(session).await? => return self.run_on_nodes(session, nodes).await,
            Err(err) => return Err(err),
        };
        let prefers_node = self.jobs.iter().all(|job| plan::prefers_node(job, nodes, &docker.daemon));
        if may_use_node && prefers_node && can_build(session).await? {
            // This machine may have what the node lacks: BuildKit, more memory, or access to a base image.
            match self.run_on_nodes(session, nodes).await {
                Ok(images) => return Ok(images),
                Err(err) => {
                    let reason = err.details.last().map_or(&*err.message, String::as_str);
                    let warning = format!("building on this machine, because a node could not: {reason}");
                    session.note_toned("warning: ", Tone::Busy, &warning);
                }
            }
        }
        let docker = self.load_secrets(session, docker)?;
        let uploads = self.must_upload(session, nodes, &docker).await?;
        self.run_with(session, &docker, Delivery { nodes, push, uploads }).await
    }

    /// Checks every Dockerfile before the first build starts.
    async fn run_on_nodes(&self, session: &mut Session<'_>, nodes: &[Node]) -> Result<Images> {
        let builds: Result<Vec<_>> = self.jobs.iter().map(|job| NodeBuild::prepare(session, job, nodes)).collect();
        let mut images = Images::new();
        for build in builds? {
            images.extend(Box::pin(build.run(session, self.placement, self.job_group.as_deref())).await?);
        }
        Ok(images)
    }

    /// Builds the images without contacting a cluster or a registry.
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<Images> {
        let docker = Docker::connect(session)
            .await
            .map_err(|err| err.detail("with `--push`, a node can build the image instead"))?;
        let docker = self.load_secrets(session, docker)?;
        self.run_with(session, &docker, Delivery { nodes: &[], push: Push::Nothing, uploads: false }).await
    }

    /// Returns an app that names no registry.
    fn without_registry(&self) -> Option<&str> {
        self.targets().find(|target| target.remote.is_none()).map(|target| target.app.as_str())
    }

    /// Returns whether the images without a registry must be uploaded. Fails if they must but cannot.
    async fn must_upload(&self, session: &Session<'_>, nodes: &[Node], docker: &Docker) -> Result<bool> {
        let Some((app, reason)) = self.without_registry().zip(plan::why_not_local(nodes, &docker.daemon)) else {
            return Ok(false);
        };
        if self.is_local {
            let what = format!("the image of {app} cannot stay on this machine, because {reason}");
            return Err(Error::new(Kind::Invalid, what).hint("remove `--no-push`"));
        }
        let blocker = match session.request_optional::<ImageList>(Request::get("/v3/images")).await? {
            Some((list, _)) => list.cannot_upload,
            None => Some("its servers are not upgraded yet".to_owned()),
        };
        let Some(blocker) = blocker else { return Ok(true) };
        let what = format!("the image of {app} must be pushed to a registry, because {reason}");
        let detail = format!("the cluster cannot store images: {blocker}");
        Err(Error::new(Kind::Invalid, what).detail(detail).hint(plan::registry_hint(app)))
    }

    fn load_secrets(&self, session: &Session<'_>, mut docker: Docker) -> Result<Docker> {
        for job in &self.jobs {
            docker.load_secrets(session, &job.recipe)?;
        }
        Ok(docker)
    }

    /// Sends nothing until every build has succeeded, and moves no tag in a registry until every image is delivered.
    async fn run_with(&self, session: &mut Session<'_>, docker: &Docker, delivery: Delivery<'_>) -> Result<Images> {
        let push = delivery.push;
        let given_name = |target: &Target| delivery.given_name(target);
        let mut built = Vec::new();
        for job in &self.jobs {
            built.push(build(session, docker, job, delivery).await?);
        }
        let mut images = Images::new();
        for (job, variants) in self.jobs.iter().zip(built) {
            images.extend(job.targets.iter().map(|target| (target.app.clone(), target.unique_name(&variants[0].id))));
            let mut uploaded = job.targets.iter().filter(|target| delivery.is_uploaded(target)).peekable();
            let Some(first) = uploaded.peek() else { continue };
            let saved = save(session, first, &variants).await?;
            for target in uploaded {
                images.insert(target.app.clone(), upload::upload(session, &target.owner, &saved).await?);
            }
        }
        let remote = || self.targets().filter(|it| it.remote.is_some() && push != Push::Nothing);
        let mut digests = BTreeMap::new();
        for name in remote().map(|it| images[&it.app].clone()).chain(remote().filter_map(given_name)) {
            if let std::collections::btree_map::Entry::Vacant(entry) = digests.entry(name) {
                session.note(&format!("pushing {}", entry.key()));
                let digest = docker.push(session, entry.key()).await?;
                entry.insert(digest);
            }
        }
        for target in remote() {
            let pinned = format!("{}@{}", target.repository(), digests[&images[&target.app]]);
            images.insert(target.app.clone(), pinned);
        }
        Ok(images)
    }

    fn targets(&self) -> impl Iterator<Item = &Target> {
        self.jobs.iter().flat_map(|it| &it.targets)
    }
}

/// How images reach the nodes.
#[derive(Clone, Copy)]
struct Delivery<'a> {
    nodes: &'a [Node],
    push: Push,
    /// Whether the images without a registry are uploaded.
    uploads: bool,
}

impl Delivery<'_> {
    fn is_uploaded(&self, target: &Target) -> bool {
        self.uploads && target.remote.is_none()
    }

    /// Returns the name in `image`, if the build gets it.
    fn given_name(&self, target: &Target) -> Option<String> {
        target.remote.as_ref().filter(|_| self.push != Push::UniqueTag).map(RemoteImage::name)
    }
}

/// A job's image for one architecture.
struct Variant {
    id: String,
    architecture: String,
}

/// Builds a job for each platform. The first image is the one to push.
async fn build(session: &mut Session<'_>, docker: &Docker, job: &Job, delivery: Delivery<'_>) -> Result<Vec<Variant>> {
    let is_uploaded = job.targets.iter().any(|target| delivery.is_uploaded(target));
    let mut variants: Vec<Variant> = Vec::new();
    for platform in plan::platforms(&job.recipe, &plan::architectures(delivery.nodes), &docker.daemon, is_uploaded) {
        let suffix = platform.as_ref().map(|platform| format!(" for {platform}")).unwrap_or_default();
        session.note(&format!("building {} from `{}`{suffix}", job.apps(), job.context));
        let names = |id: &str| -> Vec<String> {
            let given = job.targets.iter().filter_map(|target| delivery.given_name(target));
            let unique = job.targets.iter().map(|target| target.unique_name(id));
            given.filter(|_| variants.is_empty()).chain(unique).collect()
        };
        let architecture = plan::architecture_of(platform.as_deref(), &docker.daemon).to_owned();
        let built = docker.build(session, &Recipe { platform, ..job.recipe.clone() }, &job.apps(), names).await;
        let id = built.map_err(|err| if variants.is_empty() { err } else { err.hint(CROSS_BUILD_HINT) })?;
        variants.push(Variant { id, architecture });
    }
    session.note_toned("✓ ", Tone::Good, &format!("built {}", job.apps()));
    let n_delivered = if job.targets.iter().all(|target| delivery.is_uploaded(target)) { variants.len() } else { 1 };
    let built: Vec<&str> = variants.iter().take(n_delivered).map(|variant| variant.architecture.as_str()).collect();
    if let Some(warning) = plan::architecture_warning(&job.apps(), &built, delivery.nodes) {
        session.note_toned("warning: ", Tone::Busy, &warning);
    }
    Ok(variants)
}

const CROSS_BUILD_HINT: &str = "\
the nodes have several architectures: set up Docker's buildx plugin and QEMU, or set `platform` in `build` and keep \
the app on such nodes with `constraints`";

/// Saves a job's images for an upload. Fails if Docker built one for another architecture than it was asked to.
async fn save(session: &Session<'_>, target: &Target, variants: &[Variant]) -> Result<Arc<[image_build::SavedImage]>> {
    let mut images = Vec::new();
    for Variant { id, architecture } in variants {
        let image = Docker::save(session, &target.unique_name(id)).await?;
        if image.architecture != *architecture {
            let what = format!("Docker built {} for {} instead of {architecture}", target.app, image.architecture);
            let hint = "check that the base image exists for that architecture, and that `FROM` has no `--platform`";
            return Err(Error::new(Kind::Invalid, what).hint(hint));
        }
        images.push(image);
    }
    Ok(images.into())
}

async fn can_build(session: &Session<'_>) -> Result<bool> {
    let listed = session.request_optional::<ImageList>(Request::get("/v3/images")).await?;
    Ok(listed.is_some_and(|(list, _)| list.can_build))
}

async fn list_nodes(session: &Session<'_>) -> Result<Vec<Node>> {
    Ok(session.request::<NodeList>(Request::get("/v3/nodes")).await?.0.nodes)
}

/// Returns the images for `--no-build`. An app whose `image` names a registry keeps that name, so it is not listed.
pub(crate) async fn existing_images(session: &Session<'_>, sources: &[Source]) -> Result<Images> {
    let mut images = Images::new();
    for app in sources.iter().flat_map(Source::apps) {
        let Some(build) = app.build.as_ref().filter(|it| it.image.as_deref().and_then(RemoteImage::parse).is_none())
        else {
            continue;
        };
        let owner = app.id.strip_suffix("-release").filter(|_| build.is_release_job).unwrap_or(&app.id);
        let image = deployed_image(session, owner).await?.ok_or_else(|| {
            Error::new(Kind::Usage, format!("{owner} has no image to keep, because it is not deployed yet"))
                .hint("remove `--no-build`, or pass an image with `--image`")
        })?;
        images.insert(app.id.clone(), image);
    }
    Ok(images)
}

/// Fails if an app has `build`, for commands that do not build.
pub(crate) fn reject(apps: &[App], hint: &str) -> Result<()> {
    let Some(app) = apps.iter().find(|it| it.build.is_some()) else { return Ok(()) };
    Err(Error::new(Kind::Usage, format!("{} has `build`, but this command does not build images", app.id)).hint(hint))
}

async fn deployed_image(session: &Session<'_>, id: &str) -> Result<Option<String>> {
    let found = session.request_optional::<Value>(Request::get(format!("/v2/apps{id}"))).await?;
    Ok(found.and_then(|(it, _)| it["app"]["container"]["docker"]["image"].as_str().map(str::to_owned)))
}

/// Makes a recipe's paths absolute, given the directory of its app file.
fn locate(build: &Build, dir: &Path) -> Result<Recipe, Diagnostic> {
    let Recipe { context, dockerfile, .. } = &build.recipe;
    let find =
        |path: &Path, is_wanted: fn(&Path) -> bool| dir.join(path).canonicalize().ok().filter(|it| is_wanted(it));
    let missing = |what: String| Diagnostic::new(build.at, what).hint("paths are relative to the app file");
    let mut recipe = build.recipe.clone();
    recipe.context = find(context, Path::is_dir)
        .ok_or_else(|| missing(format!("the build context `{}` is not a directory", context.display())))?;
    recipe.dockerfile = find(dockerfile, Path::is_file).ok_or_else(|| {
        let fault = missing(format!("the Dockerfile `{}` does not exist", dockerfile.display()));
        if *dockerfile == context.join("Dockerfile") {
            return fault.hint("run `ekiden init` in that directory to write one, or replace `build` with `image`");
        }
        fault
    })?;
    for secret in recipe.secrets.values_mut() {
        if let BuildSecret::File(path) = secret {
            *path = dir.join(&*path).components().collect();
        }
    }
    Ok(recipe)
}
