//! Builds the images of apps that have `build`, and pushes them.
//!
//! | Module | Purpose |
//! |---|---|
//! | `plan` | decides what to build and how to name it |
//! | `docker` | runs the Docker CLI |

mod docker;
mod plan;

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::file::Source;
use crate::output::table::Tone;
use appfile::{App, Build, BuildSecret, Diagnostic, Recipe};
use clap::Args;
use docker::Docker;
use plan::{Job, RemoteImage, Target};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use wire::v3::NodeList;

/// Image references by app ID.
pub(crate) type Images = BTreeMap<String, String>;

/// Options for the commands that build before they deploy.
#[derive(Clone, Debug, Args)]
pub(crate) struct BuildOptions {
    /// Do not build the apps that have `build`
    #[arg(long)]
    pub(crate) no_build: bool,
    /// Build without pushing; the cluster must use this machine's Docker daemon, as `ekiden dev` does
    #[arg(long, conflicts_with = "no_build")]
    pub(crate) no_push: bool,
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
                let target =
                    Target { app: app.id.clone(), remote: build.image.as_deref().and_then(RemoteImage::parse) };
                jobs.push(Job { recipe, context, targets: vec![target] });
            }
        }
        Ok(Self { jobs: plan::merge(jobs)?, is_local: false })
    }

    /// Applies `--no-push`.
    #[must_use]
    pub(crate) fn with_options(mut self, options: &BuildOptions) -> Self {
        self.is_local = options.no_push;
        if self.is_local {
            self.jobs.iter_mut().flat_map(|it| &mut it.targets).for_each(|it| it.remote = None);
        }
        self
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.jobs.is_empty()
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

    /// Fails if an app names no registry.
    pub(crate) fn require_registry(&self) -> Result<()> {
        let Some(Target { app, .. }) = self.targets().find(|it| it.remote.is_none()) else { return Ok(()) };
        let what = format!("cannot push the image of {app}: `image` names no registry");
        Err(Error::new(Kind::Invalid, what).hint(plan::registry_hint(app)))
    }

    /// Checks that the nodes will be able to get the images, then builds them for the nodes' platform.
    pub(crate) async fn run_for_cluster(&self, session: &mut Session<'_>, push: Push) -> Result<Images> {
        let (NodeList { nodes, .. }, _) = session.request::<NodeList>(Request::get("/v3/nodes")).await?;
        let docker = self.connect(session).await?;
        plan::check_delivery(&self.jobs, &nodes, &docker.daemon)
            .map_err(|err| if self.is_local { err.hint("remove `--no-push`") } else { err })?;
        let built = self.run_with(session, &docker, plan::foreign_platform(&nodes, &docker.daemon), push).await;
        built.map_err(|err| Error { message: format!("{}; nothing was deployed", err.message).into(), ..err })
    }

    /// Builds the images without contacting a cluster.
    pub(crate) async fn run(&self, session: &mut Session<'_>, push: Push) -> Result<Images> {
        let docker = self.connect(session).await?;
        self.run_with(session, &docker, None, push).await
    }

    async fn connect(&self, session: &Session<'_>) -> Result<Docker> {
        let mut docker = Docker::connect(session).await?;
        for job in &self.jobs {
            docker.load_secrets(session, &job.recipe)?;
        }
        Ok(docker)
    }

    /// Pushes nothing until every build has succeeded, and moves no tag in a registry until every image is there.
    async fn run_with(
        &self,
        session: &mut Session<'_>,
        docker: &Docker,
        default_platform: Option<&str>,
        push: Push,
    ) -> Result<Images> {
        let given_name = |it: &Target| it.remote.as_ref().filter(|_| push != Push::UniqueTag).map(RemoteImage::name);
        let mut images = Images::new();
        for job in &self.jobs {
            let platform = job.recipe.platform.clone().or_else(|| default_platform.map(str::to_owned));
            let suffix = platform.as_ref().map(|it| format!(" for {it}")).unwrap_or_default();
            session.note(&format!("building {} from `{}`{suffix}", job.apps(), job.context));
            let names = |id: &str| -> Vec<String> {
                job.targets.iter().flat_map(|it| given_name(it).into_iter().chain([it.unique_name(id)])).collect()
            };
            let id = docker.build(session, &Recipe { platform, ..job.recipe.clone() }, &job.apps(), names).await?;
            images.extend(job.targets.iter().map(|it| (it.app.clone(), it.unique_name(&id))));
            session.note_toned("✓ ", Tone::Good, &format!("built {}", job.apps()));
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
    recipe.dockerfile = find(dockerfile, Path::is_file)
        .ok_or_else(|| missing(format!("the Dockerfile `{}` does not exist", dockerfile.display())))?;
    for secret in recipe.secrets.values_mut() {
        if let BuildSecret::File(path) = secret {
            *path = dir.join(&*path).components().collect();
        }
    }
    Ok(recipe)
}
