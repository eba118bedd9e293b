//! Pauses containers while their volumes are read.

use super::{Docker, Error, LABEL_AGENT, LIST_DEADLINE, WRITE_DEADLINE};
use bollard::query_parameters::ListContainersOptions;
use model::InstanceId;
use model::catalog::format_agent_id;
use std::collections::{BTreeMap, HashMap};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, sleep};

const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Paused instances (`None`) and recently resumed ones, with the time of resumption.
#[derive(Debug, Default)]
pub(super) struct PauseLog(Mutex<BTreeMap<InstanceId, Option<Instant>>>);

impl PauseLog {
    /// Records a pause, and prunes instances that resumed long ago.
    fn begin(&self, instance: InstanceId) {
        let mut stills = self.lock();
        stills.retain(|_, it| it.is_none_or(|it| it.elapsed() < WRITE_DEADLINE));
        stills.insert(instance, None);
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<InstanceId, Option<Instant>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A paused container. It stays paused until it is explicitly resumed.
#[must_use]
pub(crate) struct PausedContainer<'a> {
    docker: &'a Docker,
    instance: InstanceId,
    name: String,
}

impl PausedContainer<'_> {
    /// Resumes the container, retrying until that succeeds.
    pub(crate) async fn resume(self) {
        let Self { docker, instance, name } = self;
        while let Err(error) = docker.thaw(&name).await {
            tracing::warn!(%instance, %error, "cannot unpause container; retrying");
            sleep(RETRY_DELAY).await;
        }
        docker.inner.paused.lock().insert(instance, Some(Instant::now()));
    }
}

impl Docker {
    /// Pauses an app's container.
    pub(crate) async fn freeze(&self, instance: InstanceId) -> Result<PausedContainer<'_>, Error> {
        let unknown = || Error::Refused { status: 404, message: "its container does not exist".to_owned() };
        let name = self.container_name(instance, "").await.ok_or_else(unknown)?;
        self.inner.paused.begin(instance);
        let frozen = self.call("pause", WRITE_DEADLINE, |it| it.pause_container(&name)).await;
        let still = PausedContainer { docker: self, instance, name };
        if let Err(error) = frozen {
            // The daemon may have paused it despite the error.
            still.resume().await;
            return Err(error);
        }
        Ok(still)
    }

    /// Returns whether an instance was paused at any time since `begun`, which invalidates a check result.
    pub(crate) fn was_paused_since(&self, instance: InstanceId, begun: Instant) -> bool {
        self.inner.paused.lock().get(&instance).is_some_and(|it| it.is_none_or(|it| it >= begun))
    }

    /// Repeats a request that Docker refuses while a snapshot pauses the instance.
    pub(super) async fn between_pauses<T, F: Future<Output = Result<T, Error>>>(
        &self,
        instance: InstanceId,
        request: impl Fn() -> F,
    ) -> Result<T, Error> {
        loop {
            let begun = Instant::now();
            match request().await {
                Err(Error::Refused { .. }) if self.was_paused_since(instance, begun) => sleep(RETRY_DELAY).await,
                result => return result,
            }
        }
    }

    /// Unpauses all containers that an earlier process of this agent left paused.
    pub(crate) async fn thaw_all(&self) -> Result<(), Error> {
        let of_ours = format!("{LABEL_AGENT}={}", format_agent_id(self.inner.place.agent));
        let filters =
            HashMap::from([("label".to_owned(), vec![of_ours]), ("status".to_owned(), vec!["paused".to_owned()])]);
        let options = ListContainersOptions { filters: Some(filters), ..Default::default() };
        for container in self.call("list", LIST_DEADLINE, |it| it.list_containers(Some(options))).await? {
            if let Some(id) = container.id {
                self.thaw(&id).await?;
            }
        }
        Ok(())
    }

    async fn thaw(&self, name: &str) -> Result<(), Error> {
        match self.call("unpause", WRITE_DEADLINE, |it| it.unpause_container(name)).await {
            // It is gone or already running.
            Ok(()) | Err(Error::Refused { .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }
}
