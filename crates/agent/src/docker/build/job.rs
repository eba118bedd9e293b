//! The job that reserves a build's resources.
//!
//! Its container waits for input: a byte makes it succeed, and the end of the input makes it fail. The build's commands
//! share its PID namespace, so they end with it, also if the agent crashes.

use super::BuildError;
use crate::docker::exec::write_input;
use crate::docker::spec::{self, HostContext};
use crate::docker::{Docker, pause};
use bollard::container::AttachContainerResults;
use bollard::models::HostConfig;
use model::protocol::Assignment;
use model::{InstanceId, LOGIN_NAME, Plaintext};
use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// The period of the CPU limit. It is the kernel's default.
const CPU_PERIOD_US: u64 = 100_000;

/// The kernel's smallest quota.
const CPU_QUOTA_MIN_US: u64 = 1_000;

/// How long the job's container may take to read its byte.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);

/// The limits and registry credentials of the jobs that have not run their one build yet.
#[derive(Default)]
pub(in crate::docker) struct WaitingJobs(Mutex<BTreeMap<InstanceId, (HostConfig, Option<Plaintext>)>>);

/// A job whose build has begun. Dropping it fails the job.
pub(crate) struct BuildJob {
    pub(super) instance: InstanceId,
    pub(super) container: String,
    /// The settings of a command's container.
    pub(super) host_config: HostConfig,
    pub(super) login: Option<Plaintext>,
    /// The directory for the build's files. It is removed with the job's container.
    pub(crate) dir: PathBuf,
    connection: tokio::sync::Mutex<AttachContainerResults>,
}

impl WaitingJobs {
    /// Adds an instance that is about to start, if it belongs to a build.
    pub(in crate::docker) fn add(&self, assignment: &Assignment, host: &HostContext) {
        let Some(spec) = assignment.spec.as_ref().filter(|spec| spec.is_build_job()) else { return };
        let quota = (spec.run.resources.cpu_milli * CPU_PERIOD_US / 1000).max(CPU_QUOTA_MIN_US);
        let mut config = spec::host_config(spec.run.resources, host);
        (config.cpu_period, config.cpu_quota) = (Some(CPU_PERIOD_US as i64), Some(quota as i64));
        let login = assignment.secrets.get(LOGIN_NAME).cloned();
        self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(assignment.instance, (config, login));
    }

    pub(in crate::docker) fn take(&self, instance: InstanceId) -> Option<(HostConfig, Option<Plaintext>)> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).remove(&instance)
    }
}

impl BuildJob {
    pub(crate) async fn begin(docker: &Docker, instance: InstanceId) -> Result<Self, BuildError> {
        let (container, _) = docker.main_pid(instance, "").await?.ok_or(BuildError::NotWaiting)?;
        let (mut host_config, login) = docker.inner.waiting_builds.take(instance).ok_or(BuildError::NotWaiting)?;
        let shared = Some(format!("container:{container}"));
        (host_config.network_mode, host_config.pid_mode) = (shared.clone(), shared);
        host_config.auto_remove = Some(true);
        let connection = docker.open_stdin(&container).await?.into();
        let dir = docker.inner.place.dirs.sandbox(instance, "build");
        let job = Self { instance, container, host_config, login, dir, connection };
        tokio::fs::DirBuilder::new().recursive(true).mode(0o700).create(&job.dir).await?;
        tokio::fs::write(job.pause_program(), pause::native_program(pause::IMAGE)?).await?;
        tokio::fs::set_permissions(job.pause_program(), std::fs::Permissions::from_mode(0o755)).await?;
        Ok(job)
    }

    /// Returns the program that keeps a command's container running.
    pub(super) fn pause_program(&self) -> PathBuf {
        self.dir.join("pause")
    }

    /// Returns the name of the current command's container.
    pub(super) fn step_container(&self) -> String {
        format!("ekiden-build-{}", self.instance)
    }

    /// Waits until something else ends the job.
    pub(crate) async fn stopped(&self, docker: &Docker) {
        docker.exited(&self.container).await;
    }

    pub(crate) async fn end(self, docker: &Docker, has_succeeded: bool) {
        if has_succeeded {
            write_input(&mut self.connection.lock().await.input, b"\n").await;
            let _ = tokio::time::timeout(EXIT_TIMEOUT, self.stopped(docker)).await;
        } else {
            // Docker removes a container by itself only if it has started.
            let _ = docker.remove_one(&self.step_container(), true).await;
        }
        let _ = tokio::fs::remove_dir_all(&self.dir).await;
    }
}
