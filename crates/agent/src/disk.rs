//! Measures the disks on which Docker stores images and containers.

use crate::docker::{DaemonInfo, Docker};
use crate::driver::Event;
use agent_core::Input;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use tokio::sync::mpsc;
use tokio::time::sleep;

/// The interval between measurements.
const MEASURE_EVERY: Duration = Duration::from_secs(10);

/// How often Docker is queried for its directories. They change when the operator switches the image store.
const REFRESH_EVERY: Duration = Duration::from_mins(5);

const CONTAINERD_CONFIG: &str = "/etc/containerd/config.toml";
const CONTAINERD_ROOT: &str = "/var/lib/containerd";

/// Docker's disks.
#[derive(Clone)]
pub(crate) struct Disks {
    docker: Docker,
    /// The operator's `docker.containerd_root`.
    containerd_root: Option<PathBuf>,
    directories: Vec<PathBuf>,
    refreshed: Option<Instant>,
}

impl Disks {
    pub(crate) const fn new(docker: Docker, containerd_root: Option<PathBuf>) -> Self {
        Self { docker, containerd_root, directories: Vec::new(), refreshed: None }
    }

    /// Returns the usage of the fullest disk in percent, or `None` if Docker's directories are unknown or on another
    /// host.
    pub(crate) async fn used_percent(&mut self) -> Option<u8> {
        if self.refreshed.is_none_or(|it| it.elapsed() > REFRESH_EVERY)
            && let Ok(about) = self.docker.daemon_info().await
        {
            let config = std::fs::read_to_string(CONTAINERD_CONFIG).unwrap_or_default();
            self.directories = directories(&about, self.containerd_root.as_deref(), &config);
            self.refreshed = Some(Instant::now());
        }
        let directories = self.directories.clone();
        // A disk that hangs blocks one thread, because the caller waits.
        let measured = tokio::task::spawn_blocking(move || directories.iter().filter_map(|it| used_percent(it)).max());
        measured.await.ok()?
    }

    /// Reports the usage to the agent's loop until that ends. At `max` percent the node accepts no new instances.
    pub(crate) async fn watch(mut self, max: u8, events: mpsc::UnboundedSender<Event>) {
        loop {
            if let Some(used) = self.used_percent().await
                && events.send(Event::Input(Input::DiskUsage { used, max })).is_err()
            {
                return;
            }
            sleep(MEASURE_EVERY).await;
        }
    }
}

/// Returns Docker's data root, and containerd's if it stores the images. The Engine API does not report the latter.
fn directories(about: &DaemonInfo, configured: Option<&Path>, containerd_config: &str) -> Vec<PathBuf> {
    let detected = || {
        let top_level = containerd_config.lines().take_while(|it| !it.trim_start().starts_with('['));
        let mut settings = top_level.filter_map(|it| it.split_once('='));
        let root = settings.find(|it| it.0.trim() == "root").and_then(|it| it.1.split(['"', '\'']).nth(1));
        PathBuf::from(root.filter(|it| !it.is_empty()).unwrap_or(CONTAINERD_ROOT))
    };
    let containerd = configured.map(Path::to_owned).or_else(|| about.has_external_image_store.then(detected));
    std::iter::once(about.root.clone()).chain(containerd).collect()
}

/// The usage of a directory's file system as `df` computes it, excluding the blocks reserved for root.
pub(crate) fn used_percent(dir: &Path) -> Option<u8> {
    let disk = rustix::fs::statvfs(dir).ok()?;
    let used = disk.f_blocks.saturating_sub(disk.f_bfree);
    let percent = used.saturating_mul(100).checked_div(used.saturating_add(disk.f_bavail))?;
    u8::try_from(percent).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn watches_containerd_only_if_it_stores_the_images() {
        let snapshotter = json!([["driver-type", "io.containerd.snapshotter.v1"]]);
        let classic = json!({ "DriverStatus": [["Backing Filesystem", "extfs"]] });
        let system =
            json!({ "DriverStatus": snapshotter, "Containerd": { "Address": "/run/containerd/containerd.sock" } });
        let managed = json!({ "DriverStatus": snapshotter, "Containerd": { "Address": "/var/run/docker/containerd/containerd.sock" } });
        for (info, configured, config, expect) in [
            (&classic, None, "", None),
            (&managed, None, "", None),
            (&system, None, "", Some("/var/lib/containerd")),
            (&system, None, "#root = \"/old\"\n[plugins]\nroot = \"/other\"", Some("/var/lib/containerd")),
            (&system, None, "version = 2\nroot = '/mnt/images' # moved", Some("/mnt/images")),
            (&system, Some("/big"), "root = \"/mnt/images\"", Some("/big")),
        ] {
            let about = DaemonInfo {
                root: "/docker".into(),
                ..DaemonInfo::from_info(serde_json::from_value(info.clone()).unwrap())
            };
            let expect: Vec<PathBuf> = std::iter::once("/docker").chain(expect).map(PathBuf::from).collect();
            assert_eq!(directories(&about, configured.map(Path::new), config), expect, "{info}, {config}");
        }
    }
}
