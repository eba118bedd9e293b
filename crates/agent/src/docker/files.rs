//! Prepares the files from an app's definition for its container.

use super::spec::ContainerRequest;
use super::{Docker, Error, local_rejection};
use model::protocol::Assignment;
use model::{MountedFile, MountedFiles, RunSpec};
use std::path::Path;

impl Docker {
    /// Writes the files that a container mounts. The sources of its other mounts must exist.
    pub(super) async fn write_files(&self, assignment: &Assignment, container: &ContainerRequest) -> Result<(), Error> {
        let Some(run) = assignment.spec.as_ref().map(|spec| &spec.run).filter(|run| !run.files.is_empty()) else {
            return Ok(());
        };
        let (run, container) = (run.clone(), container.clone());
        let (dirs, instance) = (self.inner.place.dirs.clone(), assignment.instance);
        let written =
            self.inner.place.pool.run(move || dirs.write_files(instance, &with_mount_points(&run, &container)));
        let written = written.await.map_err(|error| local_rejection(error.to_string()))?;
        written.map_err(|error| local_rejection(error.to_string()))
    }

    /// Makes a container's user the owner of the files that other users cannot use, between creating and starting it.
    pub(super) async fn chown_files(&self, assignment: &Assignment, container: &ContainerRequest) -> Result<(), Error> {
        let files = assignment.spec.iter().flat_map(|spec| &spec.run.files);
        let paths: Vec<String> = files.filter(|(_, file)| file.needs_owner()).map(|(path, _)| path.clone()).collect();
        if paths.is_empty() {
            return Ok(());
        }
        let user = self.container_uid(&container.name).await?;
        let (dirs, instance) = (self.inner.place.dirs.clone(), assignment.instance);
        let changed = self.inner.place.pool.run(move || {
            paths.iter().try_for_each(|path| {
                std::os::unix::fs::lchown(dirs.mounted_file(instance, path), Some(user), None)
                    .map_err(|error| format!("cannot make user {user} the owner of the file {path}: {error}"))
            })
        });
        changed.await.map_err(|error| local_rejection(error.to_string()))?.map_err(local_rejection)
    }
}

/// Adds a mount point for each mount inside one of the directories, because Docker cannot create it in a read-only one.
fn with_mount_points(run: &RunSpec, container: &ContainerRequest) -> MountedFiles {
    let mut files = run.files.clone();
    let Some(host) = &container.body.host_config else { return files };
    let mounts = host.mounts.iter().flatten().filter_map(|mount| Some((mount.target.as_ref()?, mount.source.as_ref())));
    let in_memory = host.tmpfs.iter().flatten().map(|(target, _)| (target, None));
    for (target, source) in mounts.chain(in_memory).filter(|(target, _)| run.is_in_mounted_directory(target)) {
        let is_file = source.map(Path::new).is_some_and(|path| path.is_absolute() && path.exists() && !path.is_dir());
        let empty = MountedFile::Regular { content: Vec::new(), mode: MountedFile::DEFAULT_MODE };
        let mount_point = if is_file { empty } else { MountedFile::Directory };
        files.entry(target.trim_end_matches('/').to_owned()).or_insert(mount_point);
    }
    files
}
