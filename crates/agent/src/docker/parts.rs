//! Inspects, stops and removes all containers of an instance. An app has one; a pod has a network container plus the
//! user's. [`agent_core::fold`] combines their states.
//!
//! Labels determine which instance owns a container. Lookups try the expected name first, which is faster, and search
//! by label before reporting a container as gone. A container with the name but not the labels is ignored.

use super::names::member_name;
use super::spec::{LABEL_GRACE, LABEL_INSTANCE, LABEL_RESERVATION};
use super::{Docker, Error, LIST_DEADLINE, READ_DEADLINE, STOP_MARGIN, WRITE_DEADLINE, inspected};
use crate::processes;
use agent_core::{Container, ContainerRole, InstanceContainer, OperationResult, fold};
use bollard::models::ContainerSummary;
use bollard::query_parameters::{
    InspectContainerOptions, KillContainerOptions, ListContainersOptions, RemoveContainerOptions, StopContainerOptions,
};
use model::InstanceId;
use std::collections::{BTreeSet, HashMap};
use std::path::PathBuf;
use std::time::Duration;

/// A container of an instance.
pub(super) struct FoundContainer {
    /// The container ID: 64 hex digits.
    id: String,
    /// Its current name or ID.
    pub(super) name: String,
    /// Its role and state.
    pub(super) part: InstanceContainer,
    /// Its own kill grace period in milliseconds, if it has one.
    grace_ms: Option<u64>,
    /// The PID of its main process, while it runs.
    pid: Option<i32>,
    /// Its log file, if the log driver writes one.
    pub(super) log: Option<PathBuf>,
}

impl FoundContainer {
    fn is_named(&self, container: &str) -> bool {
        match &self.part.role {
            ContainerRole::Sole => container.is_empty(),
            ContainerRole::Member(name) => name == container,
            ContainerRole::Network { .. } => false,
        }
    }
}

impl Docker {
    /// Returns the combined state of an instance's containers.
    pub(crate) async fn inspect(&self, instance: InstanceId) -> Result<Container, Error> {
        let parts: Vec<InstanceContainer> = self.parts(instance).await?.into_iter().map(|it| it.part).collect();
        Ok(fold(&parts))
    }

    /// Returns the ID and the host PID of each running container of an instance.
    pub(crate) async fn main_pids(&self, instance: InstanceId) -> Result<Vec<(String, i32)>, Error> {
        Ok(self.parts(instance).await?.into_iter().filter_map(|it| Some((it.id, it.pid?))).collect())
    }

    /// Returns the ID and the host PID of one running container. `container` is empty except in pods.
    pub(crate) async fn main_pid(&self, instance: InstanceId, container: &str) -> Result<Option<(String, i32)>, Error> {
        let found = self.parts(instance).await?.into_iter().find(|found| found.is_named(container));
        Ok(found.and_then(|found| Some((found.id, found.pid?))))
    }

    /// Returns the last known host PID of the process that holds an instance's network.
    pub(crate) fn network_pid(&self, instance: InstanceId) -> Option<i32> {
        self.inner.names.pid(instance)
    }

    /// Returns the Docker name of an instance's container. `container` is empty except in pods.
    pub(super) async fn container_name(&self, instance: InstanceId, container: &str) -> Option<String> {
        let parts = self.parts(instance).await.ok()?;
        parts.into_iter().find(|found| found.is_named(container)).map(|found| found.name)
    }

    /// Inspects the container with this name, if it belongs to `instance`.
    pub(super) async fn find_container(
        &self,
        name: &str,
        instance: InstanceId,
    ) -> Result<Option<FoundContainer>, Error> {
        let options = None::<InspectContainerOptions>;
        let seen = match self.call("inspect", READ_DEADLINE, |it| it.inspect_container(name, options)).await {
            Ok(seen) => seen,
            Err(Error::Refused { status: 404, .. }) => return Ok(None),
            Err(error) => return Err(error),
        };
        let labels = seen.config.as_ref().and_then(|it| it.labels.as_ref());
        let is_its = labels.and_then(|it| it.get(LABEL_INSTANCE)).is_some_and(|it| *it == instance.to_string());
        // If the daemon omits the configuration, trust the name.
        if seen.config.is_some() && !is_its {
            return Ok(None);
        }
        let pid = seen.state.as_ref().and_then(|it| i32::try_from(it.pid?).ok()).filter(|it| *it > 0);
        let grace_ms = labels.and_then(|it| it.get(LABEL_GRACE)?.parse().ok());
        let log = seen.log_path.clone().filter(|it| !it.is_empty()).map(PathBuf::from);
        let (id, mut part) = (seen.id.clone().unwrap_or_default(), inspected(&seen));
        if let Some(pid) = pid.filter(|_| !matches!(part.role, ContainerRole::Member(_))) {
            self.inner.names.set_pid(instance, pid);
            self.inner.names.add_bound_ports(instance, super::published::of_inspected(&seen));
        }
        if let Container::Exited(exit) = &mut part.container {
            self.inner.event_filter.complete(&id, exit).await;
        }
        Ok(Some(FoundContainer { id, name: name.to_owned(), part, grace_ms, pid, log }))
    }

    /// Returns all containers of an instance.
    pub(super) async fn parts(&self, instance: InstanceId) -> Result<Vec<FoundContainer>, Error> {
        if let Some(parts) = self.parts_by_name(instance).await? {
            return Ok(parts);
        }
        let mut parts = Vec::new();
        for container in self.labelled(LABEL_INSTANCE, instance).await? {
            if let Some(id) = container.id {
                parts.extend(self.find_container(&id, instance).await?);
            }
        }
        // If there are duplicates, prefer the running one.
        parts.sort_by_key(|it| !matches!(it.part.container, Container::Running { .. }));
        Ok(parts)
    }

    /// Looks up an instance's containers by name. Returns `None` if any is missing.
    async fn parts_by_name(&self, instance: InstanceId) -> Result<Option<Vec<FoundContainer>>, Error> {
        let first_name = self.inner.names.get(instance);
        let Some(first) = self.find_container(&first_name, instance).await? else { return Ok(None) };
        let members = match &first.part.role {
            ContainerRole::Network { members } => members.clone(),
            ContainerRole::Sole | ContainerRole::Member(_) => Vec::new(),
        };
        let mut parts = vec![first];
        for name in members {
            match self.find_container(&member_name(&first_name, &name), instance).await? {
                Some(found) => parts.push(found),
                None => return Ok(None),
            }
        }
        Ok(Some(parts))
    }

    /// Lists the containers whose `label` is this instance ID.
    async fn labelled(&self, label: &str, instance: InstanceId) -> Result<Vec<ContainerSummary>, Error> {
        let filters = HashMap::from([("label".to_owned(), vec![format!("{label}={instance}")])]);
        let options = ListContainersOptions { all: true, filters: Some(filters), ..Default::default() };
        let mut found = self.call("list", LIST_DEADLINE, |it| it.list_containers(Some(options))).await?;
        let names_it = |it: &ContainerSummary| it.labels.as_ref()?.get(label).map(|it| *it == instance.to_string());
        found.retain(|it| names_it(it) == Some(true));
        Ok(found)
    }

    /// Returns the instances whose containers, running or not, mount a reservation's volumes.
    pub(crate) async fn with_reservation(&self, reservation: InstanceId) -> Result<Vec<String>, Error> {
        let found = self.mounting(reservation).await?;
        Ok(found.into_iter().filter_map(|container| container.labels?.remove(LABEL_INSTANCE)).collect())
    }

    /// Returns the running instances, of any app, that can write to a reservation's volumes.
    pub(crate) async fn volume_writers(&self, reservation: InstanceId) -> Result<BTreeSet<InstanceId>, Error> {
        let mut writers = BTreeSet::new();
        for container in self.mounting(reservation).await? {
            let label = container.labels.as_ref().and_then(|labels| labels.get(LABEL_INSTANCE));
            if let Some(instance) = label.and_then(|label| label.parse().ok())
                && !only_reads(&container, reservation)
                && self.main_pid(instance, "").await?.is_some()
            {
                writers.insert(instance);
            }
        }
        Ok(writers)
    }

    async fn mounting(&self, reservation: InstanceId) -> Result<Vec<ContainerSummary>, Error> {
        let mut found = self.labelled(LABEL_RESERVATION, reservation).await?;
        found.extend(self.labelled(&super::spec::shared_label(reservation), reservation).await?);
        Ok(found)
    }

    /// Stops an instance: each container gets its stop signal, then `SIGKILL` after the grace period. A pod's network
    /// container stops last.
    pub(crate) async fn stop(&self, instance: InstanceId, grace_ms: u64) -> OperationResult {
        let parts = match self.parts(instance).await {
            Ok(parts) => parts,
            Err(error) => return OperationResult::Unavailable { message: error.to_string() },
        };
        let (members, others): (Vec<FoundContainer>, Vec<FoundContainer>) =
            parts.into_iter().partition(|it| matches!(it.part.role, ContainerRole::Member(_)));
        for group in [members, others] {
            let stops = group.iter().map(|it| self.stop_one(&it.name, it.grace_ms.unwrap_or(grace_ms)));
            for stopped in futures::future::join_all(stops).await {
                if let Err(error) = stopped {
                    return self.handle_refusal(instance, error).await;
                }
            }
        }
        self.current_state(instance).await
    }

    async fn stop_one(&self, name: &str, grace_ms: u64) -> Result<(), Error> {
        let seconds = grace_ms.div_ceil(1000).min(i32::MAX as u64) as i32;
        let deadline = Duration::from_millis(grace_ms) + STOP_MARGIN;
        let options = StopContainerOptions { t: Some(seconds), ..Default::default() };
        match self.call("stop", deadline, |it| it.stop_container(name, Some(options))).await {
            Ok(()) | Err(Error::Refused { status: 304 | 404, .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Sends `SIGKILL` to the containers of a stopping instance. The pending stop call reports the result.
    pub(crate) async fn kill(&self, instance: InstanceId) -> Result<(), Error> {
        for part in self.parts(instance).await? {
            let options = KillContainerOptions { signal: "SIGKILL".to_owned() };
            match self.call("kill", WRITE_DEADLINE, |it| it.kill_container(&part.name, Some(options))).await {
                Ok(()) | Err(Error::Refused { status: 404 | 409, .. }) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Removes an instance's containers, anonymous volumes and sandboxes.
    pub(crate) async fn remove(&self, instance: InstanceId) -> OperationResult {
        self.inner.waiting_builds.take(instance);
        let mut parts = match self.parts(instance).await {
            Ok(parts) => parts,
            Err(error) => return OperationResult::Unavailable { message: error.to_string() },
        };
        // Remove the network container last.
        parts.sort_by_key(|it| !matches!(it.part.role, ContainerRole::Member(_)));
        let is_pod = parts.iter().any(|it| it.part.role != ContainerRole::Sole);
        for part in parts {
            if part.part.container == Container::Created {
                kill_leftover_processes(instance, part.id).await;
            }
            if let Err(error) = self.remove_one(&part.name, is_pod).await {
                return self.handle_refusal(instance, error).await;
            }
        }
        let dirs = self.inner.place.dirs.clone();
        let removed = self.inner.place.pool.run(move || dirs.remove_sandboxes(instance)).await;
        if let Ok(Err(error)) = removed {
            tracing::warn!(%instance, %error, "cannot remove the instance's directories; will retry");
        }
        OperationResult::Succeeded(Container::Absent)
    }

    /// Kills and removes an instance's containers.
    pub(crate) async fn force_remove(&self, instance: InstanceId) -> Result<(), Error> {
        for part in self.parts(instance).await? {
            self.remove_one(&part.name, true).await?;
        }
        Ok(())
    }

    /// Removes a container. Pods need `force`, because parts of a half-created pod may still run.
    pub(super) async fn remove_one(&self, name: &str, force: bool) -> Result<(), Error> {
        let options = RemoveContainerOptions { v: true, force, ..Default::default() };
        match self.call("remove", WRITE_DEADLINE, |it| it.remove_container(name, Some(options))).await {
            Ok(()) | Err(Error::Refused { status: 404, .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }
}

/// Returns whether a container is known to mount a reservation's volumes read-only.
fn only_reads(container: &ContainerSummary, reservation: InstanceId) -> bool {
    let (mounts, id) = (container.mounts.iter().flatten(), reservation.to_string());
    let mut mounts = mounts.filter(|mount| mount.source.as_ref().is_some_and(|path| path.contains(&id))).peekable();
    mounts.peek().is_some() && mounts.all(|mount| mount.rw == Some(false))
}

/// Kills the processes of a container that Docker considers never started. A daemon that dies during a start forgets
/// them, and gives their IP address to a later container, which then cannot be reached.
async fn kill_leftover_processes(instance: InstanceId, container: String) {
    let killed = tokio::task::spawn_blocking(move || processes::kill_in_container(&container)).await;
    if let Ok(count @ 1..) = killed {
        tracing::warn!(%instance, count, "killed processes that Docker left behind after an interrupted start");
    }
}
