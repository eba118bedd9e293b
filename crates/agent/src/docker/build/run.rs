//! Runs a `RUN` in a container, and commits the result.
//!
//! The command is an exec, because a commit would copy the container's own variables, and so the build's arguments and
//! secrets, into the image.

use super::{Build, BuildError, StageState};
use crate::docker::output::split;
use crate::docker::spec::ContainerRequest;
use crate::docker::uploaded::BUILD_CACHE;
use crate::docker::volumes::MountSet;
use crate::docker::{Error, READ_DEADLINE, StagingDir, WRITE_DEADLINE};
use bollard::exec::{CreateExecOptions, StartExecResults};
use bollard::models::{ContainerConfig, ContainerCreateBody, HealthConfig};
use bollard::query_parameters::{CommitContainerOptions, CreateContainerOptions, StartContainerOptions};
use futures::TryStreamExt as _;
use image_build::dockerfile::{Mount, Run, Variables, expand};
use model::{Digest, Plaintext};
use serde_json::json;
use sha2::{Digest as _, Sha256};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::Duration;

/// `/dev` is a tmpfs, so this mount leaves no file in the image.
const PAUSE_PATH: &str = "/dev/.ekiden-pause";

const COMMIT_DEADLINE: Duration = Duration::from_mins(30);

/// The exit code after `SIGKILL`.
const KILLED: i64 = 137;

impl Build<'_> {
    /// Returns the ID of the resulting image.
    pub(super) async fn run(&self, state: &StageState, run: &Run) -> Result<String, BuildError> {
        let inputs = json!([self.app, state.image, state.args, format!("{run:?}")]).to_string();
        let tag = Digest::from_hash(Sha256::digest(inputs).into()).hex().to_owned();
        let name = format!("{BUILD_CACHE}:{tag}");
        if let Ok(cached) = self.record(name.clone()).await {
            self.print("cached\n").await;
            return Ok(cached);
        }
        let mut variables = state.variables();
        let container = self.container(state, run, &mut variables).await?;
        self.start(&container).await?;
        let shell = state.config.shell.clone().unwrap_or_else(crate::docker::spec::shell);
        let command = shell.into_iter().filter(|_| run.needs_shell).chain(run.command.iter().cloned());
        self.execute(&container.name, command.collect(), &variables).await?;

        let mut config: ContainerConfig = serde_json::from_value(json!(state.config)).map_err(std::io::Error::from)?;
        // Without a value, the image would get the container's.
        config.entrypoint.get_or_insert_default();
        let options = CommitContainerOptions {
            container: Some(container.name.clone()),
            repo: Some(BUILD_CACHE.to_owned()),
            tag: Some(tag),
            pause: true,
            ..Default::default()
        };
        self.docker.call("commit", COMMIT_DEADLINE, |docker| docker.commit_container(options, config)).await?;
        let image = self.record(name).await?;
        self.docker.remove_one(&container.name, true).await?;
        Ok(image)
    }

    /// Describes the command's container, and adds the secrets that are variables.
    async fn container(
        &self,
        state: &StageState,
        run: &Run,
        variables: &mut Variables,
    ) -> Result<ContainerRequest, BuildError> {
        let inside = |path: &str| {
            let path = expand(path, &state.variables()).map_err(BuildError::Invalid)?;
            let working_dir = Path::new("/").join(state.config.working_dir.as_deref().unwrap_or_default());
            Ok::<_, BuildError>(working_dir.join(path).display().to_string())
        };
        let (mut mounts, staging) = (MountSet::default(), StagingDir::new(self.docker.inner.place.agent));
        mounts.bind(&self.job.pause_program(), PAUSE_PATH, true);
        for mount in &run.mounts {
            match mount {
                Mount::Temporary { path } => {
                    let dir = self.job.dir.join(format!("mount-{:016x}", crate::state::random_id()));
                    tokio::fs::create_dir(&dir).await?;
                    tokio::fs::set_permissions(&dir, std::fs::Permissions::from_mode(0o777)).await?;
                    mounts.bind(&dir, &inside(path)?, false);
                }
                Mount::Secret { id, path, variable, is_required } => {
                    let value = match self.request.secrets.get(id) {
                        Some(value) => value,
                        None if *is_required => return Err(BuildError::NoSecret(id.clone())),
                        None => continue,
                    };
                    variables.extend(variable.clone().map(|name| (name, String::from_utf8_lossy(value).into_owned())));
                    if let Some(path) = path {
                        let staged = staging.secret_of(self.job.instance, "build", mounts.to_stage.len());
                        mounts.secret(Plaintext::new(value.clone()), staged, &inside(path)?);
                    }
                }
            }
        }
        let mut host_config = self.job.host_config.clone();
        if run.is_offline {
            host_config.network_mode = Some("none".to_owned());
        }
        let wanted = mounts.apply_to(&mut host_config);
        let disabled = HealthConfig { test: Some(vec!["NONE".to_owned()]), ..Default::default() };
        let body = ContainerCreateBody {
            image: Some(state.image.clone()),
            entrypoint: Some(vec![PAUSE_PATH.to_owned()]),
            healthcheck: state.config.healthcheck.as_ref().map(|_| disabled),
            host_config: Some(host_config),
            ..Default::default()
        };
        Ok(ContainerRequest { name: self.job.step_container(), force_pull: false, body, wanted })
    }

    async fn start(&self, container: &ContainerRequest) -> Result<(), BuildError> {
        let staged = self.docker.bind(std::slice::from_ref(container)).await;
        let _staged = staged.map_err(|error| BuildError::Invalid(error.to_string()))?;
        let options = Some(CreateContainerOptions { name: Some(container.name.clone()), ..Default::default() });
        let body = container.body.clone();
        self.docker.call("create", WRITE_DEADLINE, |docker| docker.create_container(options, body)).await?;
        self.docker.chown_secrets(container).await?;
        let options = None::<StartContainerOptions>;
        Ok(self.docker.call("start", WRITE_DEADLINE, |docker| docker.start_container(&container.name, options)).await?)
    }

    async fn execute(&self, container: &str, command: Vec<String>, variables: &Variables) -> Result<(), BuildError> {
        let options = CreateExecOptions {
            cmd: Some(command),
            env: Some(crate::docker::spec::env_list(variables)),
            attach_stdout: Some(true),
            attach_stderr: Some(true),
            ..Default::default()
        };
        let exec = self.docker.call("exec", WRITE_DEADLINE, |docker| docker.create_exec(container, options)).await?.id;
        let started = self.docker.call("exec", WRITE_DEADLINE, |docker| docker.start_exec(&exec, None)).await?;
        if let StartExecResults::Attached { mut output, .. } = started {
            while let Some(chunk) = output.try_next().await.map_err(Error::from)? {
                self.print(split(chunk).1).await;
            }
        }
        // A command may close its output and keep running.
        let code = loop {
            match self.docker.call("exec", READ_DEADLINE, |docker| docker.inspect_exec(&exec)).await {
                Ok(seen) if seen.running == Some(true) => tokio::time::sleep(Duration::from_millis(100)).await,
                Ok(seen) => break seen.exit_code,
                Err(Error::Refused { .. }) => break None,
                Err(error) => return Err(error.into()),
            }
        };
        match code {
            Some(0) => Ok(()),
            None | Some(KILLED) => Err(self.why_killed().await),
            Some(code) => Err(BuildError::Exit(code)),
        }
    }

    /// Docker does not say why an exec was killed, and reports the end of the job a moment later.
    async fn why_killed(&self) -> BuildError {
        match tokio::time::timeout(Duration::from_secs(3), self.job.stopped(self.docker)).await {
            Ok(()) => BuildError::Stopped,
            Err(_) => BuildError::OutOfMemory { mib: self.job.host_config.memory.unwrap_or_default() as u64 >> 20 },
        }
    }
}
