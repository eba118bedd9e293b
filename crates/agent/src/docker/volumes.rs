//! Decides which host paths an app may mount.
//!
//! The check applies to the resolved path, after following symlinks. `bind_mounts.rs` ensures that it cannot change
//! before the mount.

use agent_core::mount_point;
use bollard::models::{
    HostConfig, Mount, MountType, MountVolumeOptions, MountVolumeOptionsDriverConfig as DriverConfig,
};
use model::{ExternalVolume, Plaintext, VolumeMode};
use std::path::{Component, Path, PathBuf};

/// A host path or secret that a container mounts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct MountRequest {
    /// The path in the app definition: on the host for a volume, in the container for a secret.
    pub(super) path: String,
    /// The staging path that is passed to Docker.
    pub(super) staging_path: PathBuf,
    /// The file's content, for a secret.
    pub(super) secret: Option<Plaintext>,
}

/// Never mounted, even if allowed: write access to these gives control of the node.
const NEVER: &[&str] =
    &["/proc", "/sys", "/dev", "/etc", "/boot", "/run/docker", "/var/lib/docker", "/run/docker.sock"];

/// Why a volume cannot be mounted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VolumeError {
    /// The path is relative, or has components that Docker would misread.
    #[error("volume '{path}' must be an absolute path without '..' and ':'")]
    Malformed { path: String },
    /// The path is outside the allowed directories.
    #[error("volume '{path}' is not under a directory that this node allows (the agent's volumes_allowed: {allowed})")]
    NotAllowed {
        /// The resolved path.
        path: String,
        /// The allowed directories.
        allowed: String,
    },
    /// The path is allowed, but is inside or above one that is never mounted.
    #[error(
        "volume '{path}' overlaps the system path {system}, which volumes_allowed cannot allow; use another directory"
    )]
    System { path: String, system: &'static str },
    /// The path is missing from the sandbox, or is a symlink that leads out of it.
    #[error("volume '{path}' is not among the files fetched into the sandbox")]
    NotFetched { path: String },
    /// The path could not be opened or staged.
    #[error("volume '{path}' cannot be mounted: {problem}")]
    Bind {
        path: String,
        /// The reason.
        problem: String,
    },
    /// The container path is invalid.
    #[error("'{path}' is not a valid container path: it must name a file or directory, without '..' or ':'")]
    ContainerPath { path: String },
    /// The volume driver is not allowed.
    #[error("volume driver '{driver}' is not allowed on this node (the agent's volume_drivers: {allowed})")]
    Driver {
        driver: String,
        /// The allowed drivers.
        allowed: String,
    },
    /// The `local` driver has options, which could mount any host path.
    #[error("volume '{name}': options are not allowed for Docker's driver 'local', as they could mount any directory")]
    Options {
        /// The volume's name.
        name: String,
    },
    /// The volume name is invalid.
    #[error("'{name}' is not a valid Docker volume name: use 1 to 255 letters, digits, '-', '_' or '.'")]
    Name { name: String },
}

impl VolumeError {
    pub(super) fn inside(path: &str) -> Self {
        Self::ContainerPath { path: path.to_owned() }
    }
}

/// The mounts of a container.
#[derive(Debug, Default)]
pub(super) struct MountSet {
    /// The mounts to pass to Docker.
    pub(super) mounts: Vec<Mount>,
    /// The host paths and secrets that the agent must stage first.
    pub(super) to_stage: Vec<MountRequest>,
}

impl MountSet {
    /// Adds a bind mount of an existing path.
    pub(super) fn bind(&mut self, host: &Path, inside: &str, read_only: bool) {
        self.mounts.push(Mount {
            typ: Some(MountType::BIND),
            source: Some(host.display().to_string()),
            target: Some(inside.to_owned()),
            read_only: read_only.then_some(true),
            ..Mount::default()
        });
    }

    /// Adds a host path, mounted through its staging path.
    pub(super) fn host(
        &mut self,
        path: &str,
        staging_path: PathBuf,
        inside: &str,
        read_only: bool,
    ) -> Result<(), VolumeError> {
        check_form(path)?;
        self.bind(&staging_path, inside, read_only);
        self.to_stage.push(MountRequest { path: path.to_owned(), staging_path, secret: None });
        Ok(())
    }

    /// Adds a secret file.
    pub(super) fn secret(&mut self, value: Plaintext, staging_path: PathBuf, inside: &str) {
        self.bind(&staging_path, inside, true);
        self.to_stage.push(MountRequest { path: inside.to_owned(), staging_path, secret: Some(value) });
    }

    /// Stores the mounts in `host_config` and returns those that need staging.
    pub(super) fn apply_to(self, host_config: &mut HostConfig) -> Vec<MountRequest> {
        host_config.mounts = (!self.mounts.is_empty()).then_some(self.mounts);
        self.to_stage
    }
}

/// Builds the mount of a named Docker volume, if its driver is allowed.
pub(super) fn external(volume: &ExternalVolume, drivers: &[String]) -> Result<Mount, VolumeError> {
    let ExternalVolume { name, driver, options, .. } = volume;
    let inside = mount_point(&volume.container_path).ok_or_else(|| VolumeError::inside(&volume.container_path))?;
    if !drivers.contains(driver) {
        let allowed = if drivers.is_empty() { "none".to_owned() } else { drivers.join(", ") };
        return Err(VolumeError::Driver { driver: driver.clone(), allowed });
    }
    if driver == "local" && !options.is_empty() {
        return Err(VolumeError::Options { name: name.clone() });
    }
    let plain = |it: char| it.is_ascii_alphanumeric() || matches!(it, '-' | '_' | '.');
    if name.is_empty() || name.len() > 255 || !name.chars().all(plain) {
        return Err(VolumeError::Name { name: name.clone() });
    }
    let options = options.iter().map(|(key, value)| (key.clone(), value.clone())).collect();
    let driver_config = DriverConfig { name: Some(driver.clone()), options: Some(options) };
    Ok(Mount {
        typ: Some(MountType::VOLUME),
        source: Some(name.clone()),
        target: Some(inside),
        read_only: (volume.mode == VolumeMode::Ro).then_some(true),
        volume_options: Some(MountVolumeOptions {
            driver_config: Some(driver_config),
            ..MountVolumeOptions::default()
        }),
        ..Mount::default()
    })
}

/// Resolves a host path. Returns the allowed directory that contains it, and the resolved path.
pub(super) fn allowed_path(path: &str, allowed: &[PathBuf]) -> Result<(PathBuf, PathBuf), VolumeError> {
    let real = real_path(check_form(path)?);
    Ok((check_below(&real, allowed)?, real))
}

/// Returns the allowed directory that contains a resolved path.
pub(super) fn check_below(real: &Path, allowed: &[PathBuf]) -> Result<PathBuf, VolumeError> {
    let path = || real.display().to_string();
    let Some(root) = allowed.iter().map(|it| real_path(it)).find(|it| real.starts_with(it)) else {
        let names: Vec<String> = allowed.iter().map(|it| it.display().to_string()).collect();
        let allowed = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
        return Err(VolumeError::NotAllowed { path: path(), allowed });
    };
    let overlaps = |system: PathBuf| real.starts_with(&system) || system.starts_with(real);
    match NEVER.iter().copied().find(|it| overlaps(real_path(Path::new(it)))) {
        Some(system) => Err(VolumeError::System { path: path(), system }),
        None => Ok(root),
    }
}

fn check_form(path: &str) -> Result<&Path, VolumeError> {
    let parts = Path::new(path).components();
    let plain = path.starts_with('/') && !path.contains([':', '\0']);
    if plain && parts.into_iter().all(|it| matches!(it, Component::RootDir | Component::Normal(_))) {
        Ok(Path::new(path))
    } else {
        Err(VolumeError::Malformed { path: path.to_owned() })
    }
}

/// Resolves symlinks in the longest existing prefix of a path, and appends the rest.
fn real_path(path: &Path) -> PathBuf {
    for there in path.ancestors() {
        if let Ok(real) = there.canonicalize() {
            let rest = path.strip_prefix(there).unwrap_or(Path::new(""));
            // Joining nothing would add a slash.
            return if rest == Path::new("") { real } else { real.join(rest) };
        }
    }
    path.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    #[test]
    fn rejects_paths_and_symlinks_outside_allowed_directories() {
        let dir = tempfile::tempdir().unwrap();
        let real = dir.path().canonicalize().unwrap();
        std::os::unix::fs::symlink("/etc", real.join("out")).unwrap();
        let path = |it: &str| real.join(it).display().to_string();
        let allowed = [real.clone()];
        assert_eq!(allowed_path(&path("new/one"), &allowed), Ok((real.clone(), real.join("new/one"))));
        for (host, allowed) in [
            (path("out"), &allowed[..]),
            (path("out/passwd"), &allowed[..]),
            (path("a"), &[][..]),
            (format!("{}x", real.display()), &allowed[..]),
        ] {
            let refused = matches!(allowed_path(&host, allowed), Err(VolumeError::NotAllowed { .. }));
            assert!(refused, "{host} with {allowed:?}");
        }
        for (host, allowed) in
            [("/", "/"), ("/var", "/"), ("/var/run/docker.sock", "/var/run"), ("/etc/shadow", "/etc")]
        {
            assert!(matches!(allowed_path(host, &[allowed.into()]), Err(VolumeError::System { .. })), "{host}");
        }
        for host in ["data", "/a/../etc", "/a:/b", ""] {
            assert!(matches!(allowed_path(host, &allowed), Err(VolumeError::Malformed { .. })), "{host}");
        }
    }

    #[test]
    fn external_volume_needs_allowed_driver_and_no_local_options() {
        let volume = |name: &str, driver: &str, options: &[(&str, &str)]| ExternalVolume {
            container_path: "/data".into(),
            mode: VolumeMode::Ro,
            name: name.into(),
            driver: driver.into(),
            options: options.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect::<BTreeMap<_, _>>(),
            shared: false,
        };
        let allowed = ["local".to_owned(), "rexray".to_owned()];
        let mount = external(&volume("db", "rexray", &[("size", "10")]), &allowed).unwrap();
        assert_eq!((mount.source.as_deref(), mount.target.as_deref()), (Some("db"), Some("/data")));
        assert_eq!(mount.read_only, Some(true));
        let config = mount.volume_options.unwrap().driver_config.unwrap();
        assert_eq!((config.name.as_deref(), &config.options.unwrap()["size"][..]), (Some("rexray"), "10"));
        assert!(external(&volume("db", "local", &[]), &allowed).is_ok());
        let of = |volume: &ExternalVolume, allowed: &[String]| external(volume, allowed).unwrap_err();
        let bind = volume("db", "local", &[("type", "none"), ("o", "bind"), ("device", "/etc")]);
        assert!(matches!(of(&bind, &allowed), VolumeError::Options { .. }));
        assert!(matches!(of(&volume("db", "rexray", &[]), &[]), VolumeError::Driver { .. }));
        assert!(matches!(of(&volume("/etc", "local", &[]), &allowed), VolumeError::Name { .. }));
        let outside = ExternalVolume { container_path: "../x".into(), ..volume("db", "local", &[]) };
        assert!(matches!(of(&outside, &allowed), VolumeError::ContainerPath { .. }));
    }
}
