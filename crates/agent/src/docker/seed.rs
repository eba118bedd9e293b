//! Gives new persistent volumes the files, owner and mode that the image has at their mount paths.
//!
//! The daemon copies them itself when it creates a container with an empty Docker volume. The agent therefore creates a
//! container whose volumes are backed by staging directories, and removes it without starting it. The result is the
//! same as under Docker, and the image needs no program for it.

use super::spec::ContainerRequest;
use super::{Docker, Error, READ_DEADLINE, StartListener, local_rejection};
use crate::dirs::{self, Dirs};
use bollard::models::{
    ContainerCreateBody, HostConfig, Mount, MountType, MountVolumeOptions, MountVolumeOptionsDriverConfig,
};
use bollard::query_parameters::CreateContainerOptions;
use model::protocol::Assignment;
use model::{InstanceId, LOGIN_NAME};
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// An image can have gigabytes at a volume's path.
const COPY_DEADLINE: Duration = Duration::from_mins(10);

/// A volume to fill.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Seed {
    /// The `container_path` of the persistent volume.
    volume: String,
    /// The path at which the container mounts it.
    target: String,
}

impl Docker {
    /// Creates those of an instance's volumes that are new and start with the image's files. Removes the image from
    /// `to_pull` if it had to be pulled for that. Returns false if the start was abandoned.
    pub(super) async fn seed_volumes(
        &self,
        assignment: &Assignment,
        container: &ContainerRequest,
        to_pull: &mut BTreeSet<String>,
        listener: &StartListener,
        abandoned: &CancellationToken,
    ) -> Result<bool, Error> {
        self.open_shared_volumes(assignment).await?;
        for reservation in assignment.mounted_reservations().collect::<Vec<InstanceId>>() {
            if !self.seed_reservation(assignment, reservation, container, to_pull, listener, abandoned).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn seed_reservation(
        &self,
        assignment: &Assignment,
        reservation: InstanceId,
        container: &ContainerRequest,
        to_pull: &mut BTreeSet<String>,
        listener: &StartListener,
        abandoned: &CancellationToken,
    ) -> Result<bool, Error> {
        let Some(image) = &container.body.image else { return Ok(true) };
        let wanted = seeds(assignment, reservation, container, &self.inner.place.dirs);
        if wanted.is_empty() || self.new_volumes(reservation, wanted.clone()).await?.is_empty() {
            return Ok(true);
        }
        if to_pull.remove(image) || self.lacks_image(image).await? {
            let pull = self.pull(image, assignment.secrets.get(LOGIN_NAME), listener);
            let Some(pulled) = abandoned.run_until_cancelled(pull).await else { return Ok(false) };
            pulled?;
        }
        let Some(_turn) = abandoned.run_until_cancelled(self.inner.seeding.lock()).await else { return Ok(false) };
        let new = self.new_volumes(reservation, wanted).await?;
        if !new.is_empty() {
            (listener.progress)(format!("copying the files of image {image} into new volumes"));
            Box::pin(self.copy_from_image(reservation, image, new)).await?;
        }
        Ok(true)
    }

    /// Removes the container and the directories that an unfinished copy left behind.
    pub(crate) async fn discard_seeds(&self, reservation: InstanceId) -> Result<(), Error> {
        if !self.run_disk_work(move |dirs| Ok(dirs.seed_staging(reservation).exists())).await? {
            return Ok(());
        }
        self.remove_one(&container_name(reservation), true).await?;
        self.run_disk_work(move |dirs| dirs.discard_seeds(reservation)).await
    }

    async fn new_volumes(&self, reservation: InstanceId, wanted: Vec<Seed>) -> Result<Vec<Seed>, Error> {
        self.run_disk_work(move |dirs| {
            let if_new = |seed: Seed| Ok(dirs.is_new_volume(reservation, &seed.volume)?.then_some(seed));
            wanted.into_iter().map(if_new).filter_map(Result::transpose).collect()
        })
        .await
    }

    async fn lacks_image(&self, image: &str) -> Result<bool, Error> {
        match self.call("inspect-image", READ_DEADLINE, |it| it.inspect_image(image)).await {
            Ok(_) => Ok(false),
            Err(Error::Refused { .. }) => Ok(true),
            Err(error) => Err(error),
        }
    }

    async fn copy_from_image(&self, reservation: InstanceId, image: &str, seeds: Vec<Seed>) -> Result<(), Error> {
        let name = container_name(reservation);
        self.remove_one(&name, true).await?;
        let mounts = self.run_disk_work(move |dirs| {
            dirs.discard_seeds(reservation)?;
            let stage = |seed: Seed| Ok(volume_in(&dirs.stage_seed(reservation, &seed.volume)?, seed.target));
            seeds.into_iter().map(stage).collect::<Result<Vec<Mount>, dirs::Error>>()
        });
        let host_config =
            HostConfig { mounts: Some(mounts.await?), network_mode: Some("none".to_owned()), ..HostConfig::default() };
        // It has none of the agent's labels, so it is never taken for an instance. Docker requires a command.
        let body = ContainerCreateBody {
            image: Some(image.to_owned()),
            entrypoint: Some(vec!["/never-started".to_owned()]),
            host_config: Some(host_config),
            ..ContainerCreateBody::default()
        };
        let options = CreateContainerOptions { name: Some(name.clone()), ..Default::default() };
        // Only this response proves that the copy is complete. A name conflict means that an earlier one is in progress.
        let created = self.call("create", COPY_DEADLINE, |it| it.create_container(Some(options), body)).await;
        if let Err(Error::Refused { status, message }) = created {
            self.discard_seeds(reservation).await?;
            let message =
                format!("cannot copy the image's files into a new volume (`seed: false` skips it): {message}");
            return Err(Error::Refused { status, message });
        }
        created?;
        self.remove_one(&name, true).await?;
        self.run_disk_work(move |dirs| dirs.commit_seeds(reservation)).await
    }

    /// Runs disk work outside the directory pool, which would report a large volume as a hung disk.
    async fn run_disk_work<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Dirs) -> Result<T, dirs::Error> + Send + 'static,
    ) -> Result<T, Error> {
        let dirs = self.inner.place.dirs.clone();
        let done = tokio::task::spawn_blocking(move || work(&dirs)).await;
        done.map_err(|error| local_rejection(error.to_string()))?.map_err(|error| local_rejection(error.to_string()))
    }
}

/// Returns the volumes that start with the image's files, each with its first mount outside the sandbox.
fn seeds(assignment: &Assignment, reservation: InstanceId, container: &ContainerRequest, dirs: &Dirs) -> Vec<Seed> {
    let Some(spec) = &assignment.spec else { return Vec::new() };
    let mounts = container.body.host_config.as_ref().and_then(|it| it.mounts.as_deref()).unwrap_or_default();
    let seed = |volume: &str| {
        let source = dirs.volume(reservation, volume).display().to_string();
        let mut targets =
            mounts.iter().filter(|it| it.source.as_ref() == Some(&source)).filter_map(|it| it.target.clone());
        let target = targets.find(|target| !target.starts_with(agent_core::SANDBOX))?;
        Some(Seed { volume: volume.to_owned(), target })
    };
    match assignment.shared.values().find(|mount| mount.reservation == reservation) {
        Some(mount) => mount.seeded.iter().map(String::as_str).filter_map(seed).collect(),
        None => spec.seeded_volumes().filter_map(seed).collect(),
    }
}

fn container_name(reservation: InstanceId) -> String {
    format!("ekiden-seed-{reservation}")
}

/// Returns an anonymous Docker volume that keeps its files in `dir`. Removing it leaves them there.
fn volume_in(dir: &Path, target: String) -> Mount {
    let options = [("type", "none".to_owned()), ("o", "bind".to_owned()), ("device", dir.display().to_string())];
    let options = Some(options.into_iter().map(|(key, value)| (key.to_owned(), value)).collect());
    let driver_config = Some(MountVolumeOptionsDriverConfig { name: Some("local".to_owned()), options });
    Mount {
        typ: Some(MountType::VOLUME),
        target: Some(target),
        volume_options: Some(MountVolumeOptions { driver_config, ..MountVolumeOptions::default() }),
        ..Mount::default()
    }
}
