//! The default size limit for container logs.
//!
//! Docker's default, `json-file` without a size, lets one container fill the disk. The daemon does not report whether
//! its operator configured a limit, but a container created without log options shows it. So the agent creates,
//! inspects and removes one probe container.

use super::{Docker, Error, READ_DEADLINE, WRITE_DEADLINE, pause};
use bollard::models::{ContainerCreateBody, HostConfig};
use bollard::query_parameters::{CreateContainerOptions, RemoveContainerOptions};

/// The default limit in MiB, the same as in Kubernetes.
const DEFAULT_MIB: u64 = 50;

/// The size limit of a container's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LogLimit {
    /// Use the daemon's setting.
    Daemon,
    /// This many MiB, unless the app overrides it.
    Overridable(u64),
    /// This many MiB, regardless of the app's setting.
    Strict(u64),
}

impl Docker {
    /// Probes the daemon early, so that the first start need not.
    pub(crate) async fn prepare(&self) {
        self.log_limit().await;
    }

    /// Returns this node's log limit. Falls back to the daemon's setting if the probe fails.
    pub(super) async fn log_limit(&self) -> LogLimit {
        match self.inner.place.log_max_mib {
            Some(0) => LogLimit::Daemon,
            Some(mib) => LogLimit::Strict(mib),
            // Probe only once: a failure would repeat before every start.
            None => *self.inner.log_limit.get_or_init(|| self.default_log_limit()).await,
        }
    }

    async fn default_log_limit(&self) -> LogLimit {
        self.probe_log_limit().await.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot detect Docker's log size limit; using Docker's settings");
            LogLimit::Daemon
        })
    }

    /// Returns the settings of a container that asks for none.
    pub(super) async fn default_host_config(&self) -> Result<HostConfig, Error> {
        let name = format!("ekiden-look-{:016x}", self.inner.place.agent);
        let body = || ContainerCreateBody {
            image: Some(pause::IMAGE.to_owned()),
            cmd: Some(vec![pause::PROGRAM.to_owned()]),
            ..ContainerCreateBody::default()
        };
        let create = || {
            let options = CreateContainerOptions { name: Some(name.clone()), ..Default::default() };
            self.call("create", WRITE_DEADLINE, |it| it.create_container(Some(options), body()))
        };
        match create().await {
            Err(Error::Refused { status: 404, .. }) => {
                self.generate_image(pause::IMAGE).await?;
                create().await?;
            }
            // A conflict means that an earlier agent process was interrupted while probing.
            Ok(_) | Err(Error::Refused { status: 409, .. }) => {}
            Err(error) => return Err(error),
        }
        let seen = self.call("inspect", READ_DEADLINE, |it| it.inspect_container(&name, None)).await;
        let options = Some(RemoveContainerOptions { force: true, ..Default::default() });
        self.call("remove", WRITE_DEADLINE, |it| it.remove_container(&name, options)).await?;
        Ok(seen?.host_config.unwrap_or_default())
    }

    async fn probe_log_limit(&self) -> Result<LogLimit, Error> {
        let log = self.default_host_config().await?.log_config.unwrap_or_default();
        let is_bounded = log.config.is_some_and(|it| it.contains_key("max-size"));
        let bound = if log.typ.as_deref() == Some("json-file") && !is_bounded {
            LogLimit::Overridable(DEFAULT_MIB)
        } else {
            LogLimit::Daemon
        };
        tracing::info!(?bound, driver = log.typ, "detected Docker's log size limit");
        Ok(bound)
    }
}
