//! Race-free host volume mounts: each path is opened once, checked by descriptor, and passed to Docker at a path that
//! only the agent can change.
//!
//! If Docker resolved a checked path again, anyone with write access to an allowed directory could swap in a symlink
//! first. So the agent walks the path without following symlinks, and bind-mounts the descriptor (`/proc/self/fd/N`) at
//! a staging path under `/run`, which it gives to Docker. A running container has the mount in its own namespace, so
//! the staging mount is then removed. Leftovers of a crash are removed at the next start or reboot.

use super::volumes::MountRequest;
use super::volumes::{VolumeError, allowed_path, check_below};
use model::{InstanceId, Plaintext};
use rustix::fs::{CWD, FileType, Mode, OFlags, ResolveFlags, fstat, mkdirat, openat2};
use rustix::io::Errno;
use rustix::mount::{MountFlags, UnmountFlags, mount, mount_bind_recursive, unmount};
use std::ffi::CStr;
use std::fs::{self, DirBuilder, File, Permissions};
use std::io::{self, Write};
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

/// The parent of the staging directories of all agents on the host. A reboot empties it.
const STAGING_ROOT: &str = "/run/ekiden/volumes";

/// Attempts to open a path that changes while it is walked.
const TRIES: u32 = 16;

/// An agent's staging directory.
#[derive(Clone, Debug)]
pub(crate) struct StagingDir {
    root: PathBuf,
}

impl StagingDir {
    pub(crate) fn new(agent: u64) -> Self {
        Self { root: Path::new(STAGING_ROOT).join(format!("{agent:016x}")) }
    }

    /// Returns the staging path of a container's `n`-th volume. `container` is empty except in pods.
    pub(super) fn path_of(&self, instance: InstanceId, container: &str, n: usize) -> PathBuf {
        let name = if container.is_empty() { n.to_string() } else { format!("{container}-{n}") };
        self.root.join(instance.to_string()).join(name)
    }

    /// Returns the staging path of a container's `n`-th secret. Its secrets share a separate directory.
    pub(super) fn secret_of(&self, instance: InstanceId, container: &str, n: usize) -> PathBuf {
        self.root.join(instance.to_string()).join(format!("{container}.secrets")).join(n.to_string())
    }

    /// Removes mounts left by a crash. Running containers have their own mounts, and others are staged again when they
    /// start.
    pub(crate) fn clear(&self) {
        let entries = |it: &Path| fs::read_dir(it).into_iter().flatten().filter_map(|it| Some(it.ok()?.path()));
        for instance in entries(&self.root) {
            entries(&instance).for_each(|it| clear(&it));
            let _ = fs::remove_dir(instance);
        }
        let _ = fs::remove_dir(&self.root);
    }
}

/// The staging mounts of a starting instance, removed on drop.
#[derive(Debug, Default)]
pub(super) struct StagedMounts {
    paths: Vec<PathBuf>,
}

impl StagedMounts {
    /// Opens each path, which must be under one of `allowed`, creates it if missing, and mounts it at its staging path.
    pub(super) fn mount_all(wanted: &[MountRequest], allowed: &[PathBuf]) -> Result<Self, VolumeError> {
        let mut bound = Self::default();
        for MountRequest { path, staging_path, secret } in wanted {
            let failed =
                |source: io::Error| VolumeError::Bind { path: path.clone(), problem: describe_mount_error(&source) };
            if let Some(secret) = secret {
                bound.write(secret, staging_path).map_err(failed)?;
                continue;
            }
            let opened = open(path, allowed)?;
            // An interrupted start may have left a stale mount here.
            clear(staging_path);
            create_mount_point(&opened, staging_path).map_err(failed)?;
            bound.paths.push(staging_path.clone());
            let from = format!("/proc/self/fd/{}", opened.as_raw_fd());
            mount_bind_recursive(from, staging_path).map_err(|it| failed(it.into()))?;
        }
        Ok(bound)
    }

    /// Writes a secret to a tmpfs, which disappears with the containers that mount it.
    fn write(&mut self, secret: &Plaintext, place: &Path) -> io::Result<()> {
        let dir = place.parent().unwrap_or(Path::new("/"));
        if !self.paths.iter().any(|it| it == dir) {
            clear(dir);
            DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
            self.paths.push(dir.to_owned());
            mount_tmpfs(dir)?;
        }
        let mut file = File::options().write(true).create_new(true).mode(0o400).open(place)?;
        file.write_all(secret.expose())
    }
}

/// Mounts an empty tmpfs, with `noswap` if the kernel supports it.
fn mount_tmpfs(dir: &Path) -> io::Result<()> {
    let flags = MountFlags::NOSUID | MountFlags::NODEV | MountFlags::NOEXEC;
    let mount = |options: &CStr| mount("tmpfs", dir, "tmpfs", flags, options);
    match mount(c"mode=0700,size=16m,noswap") {
        Err(Errno::INVAL) => mount(c"mode=0700,size=16m").map_err(Into::into),
        mounted => mounted.map_err(Into::into),
    }
}

impl Drop for StagedMounts {
    fn drop(&mut self) {
        for place in &self.paths {
            clear(place);
            if let Some(instance) = place.parent() {
                let _ = fs::remove_dir(instance);
            }
        }
    }
}

fn describe_mount_error(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::PermissionDenied => {
            format!("{error}: host volumes and secret files require the agent to run as root with permission to mount")
        }
        _ => error.to_string(),
    }
}

/// Unmounts and removes a staging path. Removal is not recursive, so it cannot delete volume data.
fn clear(place: &Path) {
    while unmount(place, UnmountFlags::DETACH | UnmountFlags::NOFOLLOW).is_ok() {}
    if fs::symlink_metadata(place).is_ok_and(|it| it.is_dir()) {
        let _ = fs::remove_dir(place);
    } else {
        let _ = fs::remove_file(place);
    }
}

/// Creates an empty directory or file as the mount point.
fn create_mount_point(opened: &OwnedFd, place: &Path) -> io::Result<()> {
    let parent = place.parent().unwrap_or(Path::new("/"));
    DirBuilder::new().recursive(true).mode(0o700).create(parent)?;
    if FileType::from_raw_mode(fstat(opened)?.st_mode) == FileType::Directory {
        DirBuilder::new().mode(0o700).create(place)
    } else {
        File::create_new(place).map(drop)
    }
}

/// Opens a path if it resolves to a location under one of `allowed`. Creates missing directories.
fn open(path: &str, allowed: &[PathBuf]) -> Result<OwnedFd, VolumeError> {
    let failed = |error: Errno| {
        let problem = match error {
            Errno::NOSYS => "the openat2 system call is unavailable: it needs Linux 5.6 or later, and \
                             RestrictSUIDSGID=no in the agent's systemd unit"
                .to_owned(),
            error => io::Error::from(error).to_string(),
        };
        VolumeError::Bind { path: path.to_owned(), problem }
    };
    let mut last = Errno::LOOP;
    for _ in 0..TRIES {
        // This is the only place that follows symlinks.
        let (root, real) = allowed_path(path, allowed)?;
        let rest = real.strip_prefix(&root).unwrap_or(Path::new(""));
        match open_below(&root, rest) {
            Ok(opened) => {
                let found = fs::read_link(format!("/proc/self/fd/{}", opened.as_raw_fd()));
                // Check the descriptor's real path; later renames cannot affect what it refers to.
                check_below(&found.unwrap_or_default(), allowed)?;
                return Ok(opened);
            }
            // A component became a symlink or disappeared since the check.
            Err(error @ (Errno::LOOP | Errno::XDEV | Errno::AGAIN | Errno::NOENT | Errno::NOTDIR)) => last = error,
            Err(error) => return Err(failed(error)),
        }
    }
    Err(failed(last))
}

fn open_below(root: &Path, rest: &Path) -> Result<OwnedFd, Errno> {
    const STRICT: ResolveFlags = ResolveFlags::NO_SYMLINKS.union(ResolveFlags::NO_MAGICLINKS);
    let held = OFlags::PATH | OFlags::CLOEXEC;
    let below = STRICT | ResolveFlags::BENEATH;
    let mut at = openat2(CWD, root, held | OFlags::DIRECTORY, Mode::empty(), STRICT)?;
    if rest.as_os_str().is_empty() {
        return Ok(at);
    }
    match openat2(&at, rest, held, Mode::empty(), below) {
        Err(Errno::NOENT) => {}
        opened => return opened,
    }
    // Like Docker's `--volume`, create missing directories with mode 0755, regardless of umask.
    for part in rest {
        let part = Path::new(part);
        let made = mkdirat(&at, part, Mode::from_raw_mode(0o755));
        let next = openat2(&at, part, held | OFlags::DIRECTORY, Mode::empty(), below)?;
        match made {
            Ok(()) => {
                let name = format!("/proc/self/fd/{}", next.as_raw_fd());
                let _ = fs::set_permissions(name, Permissions::from_mode(0o755));
            }
            Err(Errno::EXIST) => {}
            Err(error) => return Err(error),
        }
        at = next;
    }
    Ok(at)
}

/// Checks that the Docker daemon at `host` shares this process's mount namespace.
pub(super) async fn check_mount_namespace(host: &str) -> Result<(), String> {
    let namespace = |pid: &str| fs::read_link(format!("/proc/{pid}/ns/mnt"));
    let engine = match host.strip_prefix("unix://") {
        Some(socket) => {
            let stream = tokio::net::UnixStream::connect(socket).await.map_err(|it| it.to_string())?;
            stream.peer_cred().ok().and_then(|it| it.pid())
        }
        None => None,
    };
    // For other addresses, assume that a local daemon is in the namespace of PID 1.
    let engine = engine.unwrap_or(1).to_string();
    match (namespace("self"), namespace(&engine)) {
        (Ok(own), Ok(engine)) if own != engine => {
            Err("the agent runs in its own mount namespace (as with systemd's Protect* and Private* settings), so \
                 Docker cannot see its mounts: install ekiden-agent-volumes.conf (from \
                 /usr/share/doc/ekiden/examples or deploy/systemd) as its header describes"
                .to_owned())
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::ClusterId;
    use std::os::unix::fs::{MetadataExt, symlink};
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::time::{Duration, Instant};

    /// A host directory with an allowed `data` and a forbidden `secret`.
    struct Node {
        dir: tempfile::TempDir,
        places: StagingDir,
    }

    impl Node {
        fn new() -> Self {
            let dir = tempfile::tempdir().unwrap();
            for name in ["allowed/data", "secret", "places"] {
                fs::create_dir_all(dir.path().join(name)).unwrap();
            }
            fs::write(dir.path().join("secret/key"), "secret").unwrap();
            fs::write(dir.path().join("allowed/data/file"), "data").unwrap();
            let places = StagingDir { root: dir.path().join("places") };
            Self { dir, places }
        }

        fn path(&self, name: &str) -> PathBuf {
            self.dir.path().canonicalize().unwrap().join(name)
        }

        fn wanted(&self, name: &str) -> MountRequest {
            let instance = InstanceId::derive(ClusterId(7), 1, 1);
            let path = self.path(name).display().to_string();
            MountRequest { path, staging_path: self.places.path_of(instance, "", 0), secret: None }
        }

        fn bind(&self, name: &str) -> Result<StagedMounts, VolumeError> {
            StagedMounts::mount_all(&[self.wanted(name)], &[self.path("allowed")])
        }
    }

    fn can_mount() -> bool {
        rustix::process::geteuid().is_root() || test_skip::skip("mounting needs root")
    }

    #[test]
    fn mounts_opened_path_until_dropped() {
        if !can_mount() {
            return;
        }
        let node = Node::new();
        let place = node.wanted("").staging_path;
        for name in ["allowed/data", "allowed/data/file", "allowed/new/one", "allowed"] {
            let bound = node.bind(name).unwrap();
            let there = fs::metadata(node.path(name)).unwrap();
            let here = fs::metadata(&place).unwrap();
            assert_eq!((here.dev(), here.ino()), (there.dev(), there.ino()), "{name}");
            drop(bound);
            assert!(!place.exists() && node.path(name).exists(), "{name}");
        }
        let made = fs::metadata(node.path("allowed/new/one")).unwrap();
        assert_eq!((made.mode() & 0o777, made.is_dir()), (0o755, true));
        // Leftovers of a crash do not block new mounts, and removing them keeps the data.
        std::mem::forget(node.bind("allowed/data").unwrap());
        drop(node.bind("allowed/new").unwrap());
        std::mem::forget(node.bind("allowed/data/file").unwrap());
        node.places.clear();
        node.places.clear();
        assert!(!node.places.root.exists());
        assert_eq!(fs::read_to_string(node.path("allowed/data/file")).unwrap(), "data");
    }

    #[test]
    fn follows_symlinks_only_within_allowed_directories() {
        if !can_mount() {
            return;
        }
        let node = Node::new();
        symlink("data", node.path("allowed/inside")).unwrap();
        symlink(node.path("secret"), node.path("allowed/out")).unwrap();
        symlink("../../secret", node.path("allowed/data/up")).unwrap();
        drop(node.bind("allowed/inside/file").unwrap());
        for name in ["allowed/out", "allowed/out/key", "allowed/out/new", "allowed/data/up", "secret"] {
            let refused = node.bind(name).unwrap_err();
            assert!(matches!(refused, VolumeError::NotAllowed { .. }), "{name}: {refused}");
        }
        assert!(!node.path("secret/new").exists());
    }

    /// Mounts a directory repeatedly while another thread keeps swapping it with a symlink.
    fn race(time: Duration) -> (u32, u32) {
        let node = Node::new();
        let (data, link) = (node.path("allowed/data"), node.path("allowed/link"));
        symlink(node.path("secret"), &link).unwrap();
        let (mut bound, mut refused) = (0, 0);
        let over = AtomicBool::new(false);
        std::thread::scope(|threads| {
            threads.spawn(|| {
                let swap = || {
                    rustix::fs::renameat_with(CWD, &data, CWD, &link, rustix::fs::RenameFlags::EXCHANGE).unwrap();
                };
                while !over.load(Ordering::Relaxed) {
                    swap();
                }
            });
            let begun = Instant::now();
            while begun.elapsed() < time {
                for name in ["allowed/data", "allowed/data/new"] {
                    match node.bind(name) {
                        Ok(it) => {
                            assert!(!it.paths[0].join("key").exists(), "the forbidden directory was mounted");
                            bound += 1;
                        }
                        Err(_) => refused += 1,
                    }
                }
            }
            over.store(true, Ordering::Relaxed);
        });
        assert!(!node.path("secret/new").exists(), "a directory was created in the forbidden directory");
        (bound, refused)
    }

    #[test]
    fn symlink_swap_cannot_redirect_a_mount() {
        if !can_mount() {
            return;
        }
        let seconds = std::env::var("EKIDEN_RACE_SECONDS").ok().and_then(|it| it.parse().ok()).unwrap_or(2);
        let (bound, refused) = race(Duration::from_secs(seconds));
        println!("raced for {seconds} s: bound {bound} times, refused {refused} times");
        assert!(bound > 0 && refused > 0);
    }
}
