//! Builds an image within the resources and privileges of a job.
//!
//! Docker's builders give `RUN` more capabilities than an app has, and BuildKit applies no resource limit. So the agent
//! runs each command in a container like an app's, and leaves only the other instructions to the classic builder.
//!
//! | Module | Purpose |
//! |---|---|
//! | `job` | The job's container, which holds the network and ends the build's processes when it stops |
//! | `run` | Runs a `RUN` |
//! | `classic` | Passes another instruction to Docker's builder |

mod classic;
mod job;
mod run;

pub(crate) use job::BuildJob;
pub(super) use job::WaitingJobs;

use super::{Docker, Error, READ_DEADLINE};
use bollard::models::ImageConfig;
use futures::TryStreamExt as _;
use image_build::BuildRequest;
use image_build::dockerfile::{self, Action, Plan, Source, Variables};
use model::protocol::FromExec;
use model::{AppId, Stream, oci_architecture};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use tokio::io::AsyncWriteExt as _;
use tokio::sync::mpsc;

/// Why a build failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BuildError {
    #[error("the job is not waiting for a build: it has run one, or its agent has restarted")]
    NotWaiting,
    #[error("the Dockerfile reads {0}, which the request does not list")]
    UnlistedImage(String),
    #[error("a build on a node does not support the ONBUILD instructions of its base image")]
    Triggers,
    #[error("the secret `{0}` is required; add it to `secrets` in `build`")]
    NoSecret(String),
    #[error("the command exited with code {0}")]
    Exit(i64),
    #[error("the command was killed, probably at its limit of {mib} MiB of memory; raise `--build-mem`")]
    OutOfMemory { mib: u64 },
    #[error("the build's job was stopped, or has timed out")]
    Stopped,
    #[error("{0}")]
    Invalid(String),
    #[error(transparent)]
    Dockerfile(#[from] dockerfile::Error),
    #[error(transparent)]
    Docker(#[from] Error),
    #[error(transparent)]
    Io(#[from] std::io::Error),
}

/// A build in progress.
pub(crate) struct Build<'a> {
    pub(crate) docker: &'a Docker,
    pub(crate) job: &'a BuildJob,
    /// The app that the image is for. Apps do not share the results of commands, which may have read secrets.
    pub(crate) app: &'a AppId,
    /// The images that the server has checked against the run policies.
    pub(crate) allowed_images: &'a BTreeSet<String>,
    pub(crate) request: &'a BuildRequest,
    /// The packed files.
    pub(crate) context: &'a Path,
    pub(crate) output: &'a mpsc::Sender<FromExec>,
}

/// A stage after some of its steps.
#[derive(Clone)]
struct StageState {
    /// An image ID, or [`SCRATCH`].
    image: String,
    config: ImageConfig,
    args: Variables,
}

const SCRATCH: &str = "scratch";

impl Build<'_> {
    /// Builds the image, and writes it to a file as `docker save` does.
    pub(crate) async fn save_to(&self, path: &Path) -> Result<(), BuildError> {
        let image = self.build().await?;
        let mut file = tokio::fs::File::create(path).await?;
        let mut chunks = std::pin::pin!(self.docker.client()?.export_image(&image));
        while let Some(chunk) = chunks.try_next().await.map_err(Error::from)? {
            file.write_all(&chunk).await?;
        }
        Ok(file.flush().await?)
    }

    async fn build(&self) -> Result<String, BuildError> {
        let plan = Plan::new(self.request, oci_architecture(&self.docker.daemon_info().await?.architecture))?;
        let (mut stages, mut image) = (BTreeMap::new(), SCRATCH.to_owned());
        let (mut number, count) = (0, plan.stages.iter().map(|stage| stage.steps.len()).sum::<usize>());
        for stage in &plan.stages {
            let mut state = self.resolve(&stage.base, &plan, &stages).await?;
            // Docker would run them, outside the job's limits.
            if state.config.on_build.as_ref().is_some_and(|triggers| !triggers.is_empty()) {
                return Err(BuildError::Triggers);
            }
            for step in &stage.steps {
                number += 1;
                self.print(format!("[{number}/{count}] {}\n", step.text)).await;
                let result = Box::pin(self.apply(&step.action, &mut state, &plan, &stages)).await;
                result.map_err(|error| dockerfile::Error::Line { line: step.line, reason: error.to_string() })?;
            }
            image.clone_from(&state.image);
            stages.insert(stage.index, state);
        }
        if image == SCRATCH { Err(BuildError::Invalid("the image is empty".to_owned())) } else { Ok(image) }
    }

    async fn apply(
        &self,
        action: &Action,
        state: &mut StageState,
        plan: &Plan,
        stages: &BTreeMap<usize, StageState>,
    ) -> Result<(), BuildError> {
        let image = match action {
            Action::Declare(arguments) => {
                let declared = plan.declare(arguments, &state.variables()).map_err(BuildError::Invalid)?;
                state.args.extend(declared);
                return Ok(());
            }
            Action::Run(run) => self.run(state, run).await?,
            Action::Enter(path) => self.enter(state, path).await?,
            Action::Configure(text) => self.pass(state, text, classic::Files::None).await?,
            // `--` ends the flags, however Docker splits the rest.
            Action::Copy { command, from: None, mode, paths } => {
                self.pass(state, &format!("{command} -- {paths}"), classic::Files::Context { mode: *mode }).await?
            }
            Action::Copy { command, from: Some(source), paths, .. } => {
                let source = self.resolve(source, plan, stages).await?.image;
                self.pass(state, &format!("{command} --from={source} -- {paths}"), classic::Files::None).await?
            }
        };
        (state.image, state.config) = self.inspect(&image).await?;
        Ok(())
    }

    /// Returns an earlier stage or an image, which it pulls as an app's if the node lacks it.
    async fn resolve(
        &self,
        source: &Source,
        plan: &Plan,
        stages: &BTreeMap<usize, StageState>,
    ) -> Result<StageState, BuildError> {
        let (image, config) = match source {
            Source::Stage(index) => return Ok(stages[index].clone()),
            Source::Scratch => (SCRATCH.to_owned(), ImageConfig::default()),
            Source::Image(name) if !self.allowed_images.contains(name) => {
                return Err(BuildError::UnlistedImage(name.clone()));
            }
            Source::Image(name) => {
                self.docker.reject_private_image(name).await?;
                if self.inspect(name).await.is_err() {
                    self.print(format!("pulling {name}\n")).await;
                    self.docker.pull_image(name, self.job.login.as_ref()).await?;
                }
                self.inspect(name).await?
            }
        };
        Ok(StageState { image, config, args: plan.initial_args() })
    }

    async fn inspect(&self, name: &str) -> Result<(String, ImageConfig), Error> {
        let image = self.docker.call("inspect-image", READ_DEADLINE, |docker| docker.inspect_image(name)).await?;
        Ok((image.id.unwrap_or_default(), image.config.unwrap_or_default()))
    }

    /// Records the use of a step's image, so that it is collected like a pulled one.
    async fn record(&self, name: String) -> Result<String, Error> {
        let (id, _) = self.inspect(&name).await?;
        self.docker.inner.images.ledger.record_pull(&id, &name, true);
        Ok(id)
    }

    async fn print(&self, text: impl Into<Vec<u8>>) {
        let _ = self.output.send(FromExec::Output(Stream::Stderr, text.into())).await;
    }
}

impl StageState {
    /// Returns what the next instruction sees. `ENV` overrides `ARG`.
    fn variables(&self) -> Variables {
        let env = self.config.env.iter().flatten().filter_map(|entry| entry.split_once('='));
        self.args.clone().into_iter().chain(env.map(|(name, value)| (name.to_owned(), value.to_owned()))).collect()
    }
}
