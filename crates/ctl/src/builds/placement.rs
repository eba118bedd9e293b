//! Decides where a build runs, and with which resources. This module does no I/O.

use super::plan;
use crate::error::{Error, Kind, Result};
use clap::{Args, ValueEnum};
use sha2::{Digest as _, Sha256};
use wire::v3::Node;

/// What a build gets by default, and the least that it gets on a node with less room.
const DEFAULT: Size = Size { cpus: 1.0, mib: 2048.0 };
const LEAST: Size = Size { cpus: 0.1, mib: 256.0 };

/// Where images are built.
#[derive(Clone, Copy, Debug, Default, Args)]
#[expect(clippy::struct_field_names, reason = "they name the flags")]
pub(crate) struct Placement {
    /// Where to build images [default: a node if this machine has no Docker or another architecture]
    #[arg(long, value_name = "PLACE", env = "EKIDEN_BUILD_ON", hide_env_values = true)]
    pub(crate) build_on: Option<BuildOn>,
    /// The memory limit of a build on a node [default: 2GiB, or less on a busy node]
    #[arg(long, value_name = "SIZE", env = "EKIDEN_BUILD_MEM", hide_env_values = true, value_parser = mebibytes)]
    build_mem: Option<f64>,
    /// The CPU limit of a build on a node [default: 1, or less on a busy node]
    #[arg(long, value_name = "CORES", env = "EKIDEN_BUILD_CPUS", hide_env_values = true, value_parser = cores)]
    build_cpus: Option<f64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum BuildOn {
    Client,
    Node,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Size {
    pub(super) cpus: f64,
    pub(super) mib: f64,
}

impl Placement {
    /// Returns the node that can give a build the most memory, and then CPU, up to what it wants. Among equal nodes an
    /// app always gets the same one, which has its cache.
    pub(super) fn choose<'a>(&self, nodes: &'a [Node], architecture: &str, app: &str) -> Result<(&'a str, Size)> {
        let given_or =
            |size: Size| Size { cpus: self.build_cpus.unwrap_or(size.cpus), mib: self.build_mem.unwrap_or(size.mib) };
        let (wanted, least) = (given_or(DEFAULT), given_or(LEAST));
        let offer = |node: &'a Node| {
            let cpus = ((node.capacity.cpus.0 - node.used.cpus.0) * 1000.0).round() / 1000.0;
            let mib = (node.capacity.mem.0 - node.used.mem.0).floor();
            let size = Size { cpus: cpus.min(wanted.cpus), mib: mib.min(wanted.mib) };
            (cpus >= least.cpus && mib >= least.mib).then_some((node.name.as_str(), size))
        };
        let is_suitable = |node: &&Node| node.status == "ready" && plan::node_architecture(node) == Some(architecture);
        let offers = nodes.iter().filter(is_suitable).filter_map(offer);
        let rank = |(name, size): &(&str, Size)| {
            (size.mib as u64, (size.cpus * 1000.0) as u64, Sha256::digest(format!("{app} {name}")).to_vec())
        };
        offers.max_by_key(rank).ok_or_else(|| {
            let Size { cpus, mib } = least;
            let what = format!("no ready {architecture} node has {cpus} CPUs and {mib} MiB free to build {app}");
            Error::new(Kind::CannotPlace, what)
                .hint("see `ekiden node list`, and lower `--build-cpus` or `--build-mem`")
        })
    }
}

fn mebibytes(text: &str) -> Result<f64, String> {
    let value = text.parse::<u32>().map_or_else(|_| text.into(), Into::into);
    let mib = appfile::mebibytes(&appfile::Node::from_json(appfile::Position::default(), &value))?;
    mib.as_f64().filter(|mib| *mib >= 32.0).ok_or_else(|| "a build needs at least 32MiB".to_owned())
}

fn cores(text: &str) -> Result<f64, String> {
    let cores = text.parse().ok().filter(|cores: &f64| cores.is_finite() && *cores >= LEAST.cpus);
    cores.ok_or_else(|| format!("expected a number of cores, at least {}", LEAST.cpus))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn node(name: &str, status: &str, machine: &str, mib: u32) -> Node {
        serde_json::from_value(json!({
            "name": name, "address": "", "status": status, "versions": { "architecture": machine },
            "capacity": { "cpus": 1, "mem": mib, "disk": 0 }, "used": { "cpus": 0.9, "mem": 0, "disk": 0 },
            "ports": { "first": 1, "last": 2 }, "usedPorts": 0, "attributes": {}, "nInstances": 0,
        }))
        .unwrap()
    }

    #[test]
    fn only_a_default_size_shrinks_to_fit() {
        let nodes = [
            node("a", "ready", "x86_64", 700),
            node("b", "cordoned", "x86_64", 9000),
            node("c", "ready", "aarch64", 9000),
        ];
        assert_eq!(
            Placement::default().choose(&nodes, "amd64", "/web").unwrap(),
            ("a", Size { cpus: 0.1, mib: 700.0 })
        );
        let given = Placement { build_mem: mebibytes("1GiB").ok(), ..Placement::default() };
        assert_eq!(given.choose(&nodes, "amd64", "/web").unwrap_err().kind, Kind::CannotPlace);
        assert_eq!(given.choose(&nodes, "arm64", "/web").unwrap(), ("c", Size { cpus: 0.1, mib: 1024.0 }));
    }

    #[test]
    fn app_returns_to_the_node_with_its_cache() {
        let [first, second] = [["a", "b"], ["b", "a"]].map(|[small, large]| {
            let nodes = [node(small, "ready", "x86_64", 3000), node(large, "ready", "x86_64", 9000)];
            Placement::default().choose(&nodes, "amd64", "/web").unwrap().0.to_owned()
        });
        assert_eq!(first, second);
    }
}
