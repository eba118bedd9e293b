//! Adds what is known about the Docker daemon to the node's description.

use crate::docker::{DaemonInfo, Docker};
use model::NodeDescription;
use std::time::Duration;
use tokio::sync::watch;

/// Polls Docker until it responds, and describes it once.
pub(crate) async fn describe_docker(docker: Docker, description: watch::Sender<NodeDescription>) {
    let about = loop {
        match docker.daemon_info().await {
            Ok(about) => break about,
            Err(error) => tracing::warn!(%error, "Docker is not responding yet"),
        }
        tokio::time::sleep(Duration::from_secs(5)).await;
    };
    tracing::info!(version = about.version, "connected to Docker");
    let facts = facts(about, docker.bridge_mtu().await, host_mtu().await);
    let known = facts.into_iter().filter(|(_, value)| !value.is_empty());
    description.send_modify(|node| node.versions.extend(known.map(|(key, value)| (key.to_owned(), value))));
    docker.prepare().await;
}

fn facts(about: DaemonInfo, bridge_mtu: Option<u32>, host_mtu: Option<u32>) -> Vec<(&'static str, String)> {
    // The CLI reads the last two to decide whether a build needs a registry, and which platform to build for.
    let mut facts = vec![("docker", about.version), ("docker-id", about.id), ("architecture", about.architecture)];
    if !about.live_restore {
        tracing::warn!(
            "Docker's live-restore is disabled, so all containers stop when the daemon does. Set \
             \"live-restore\": true in /etc/docker/daemon.json"
        );
        facts.push(("docker-live-restore", "off".to_owned()));
    }
    if about.root.starts_with("/var/snap/docker") {
        tracing::error!(
            "Docker is installed as a snap, whose confinement keeps containers from starting; replace it with the \
             package docker.io or docker-ce"
        );
        facts.push(("docker-package", "snap".to_owned()));
    }
    facts.extend(host_mtu.filter(|host| bridge_mtu > Some(*host)).map(|host| ("docker-mtu-exceeds", host.to_string())));
    facts
}

/// Returns the MTU of the default route's interface. `/sys` may show another network namespace, so it asks `ip`.
async fn host_mtu() -> Option<u32> {
    let routes = tokio::fs::read_to_string("/proc/net/route").await.ok()?;
    let default = routes.lines().find(|route| route.split_whitespace().nth(1) == Some("00000000"))?;
    let interface = default.split_whitespace().next()?;
    let shown = tokio::process::Command::new("ip").args(["link", "show", "dev", interface]).output().await.ok()?;
    String::from_utf8_lossy(&shown.stdout).split_whitespace().skip_while(|word| *word != "mtu").nth(1)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_only_an_mtu_that_is_known_to_be_too_large() {
        for (bridge, host, is_reported) in [
            (Some(1500), Some(1460), true),
            (Some(1500), Some(1500), false),
            (None, Some(1460), false),
            (Some(1500), None, false),
        ] {
            let found = facts(DaemonInfo::default(), bridge, host);
            assert_eq!(found.iter().any(|(key, _)| *key == "docker-mtu-exceeds"), is_reported, "{bridge:?} {host:?}");
        }
    }
}
