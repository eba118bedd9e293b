//! Keeps a preview and its base apart on the Docker network that they share.
//!
//! Docker's DNS resolves a hostname to every container that has it. A copy therefore gets a hostname of its own, so that the
//! base never finds it. Aliases, which apply only inside the preview's containers, map the original names to the copies. Docker
//! does not fall back to the original name while a copy is down.

use model::catalog::dns_label;
use model::{AppSpec, Network, PathId, RunSpec};
use std::collections::{BTreeMap, BTreeSet};

/// The Docker parameters that put a container's name into a network's DNS.
const NAME_PARAMETERS: [&str; 2] = ["hostname", "name"];

const ALIAS_PARAMETER: &str = "dns-alias";

/// The DNS names of the base's apps that a preview has copies of, by network.
#[derive(Debug)]
pub(crate) struct Hostnames<'a> {
    by_network: BTreeMap<&'a str, BTreeSet<&'a str>>,
    suffix: String,
}

impl<'a> Hostnames<'a> {
    pub(crate) fn of(originals: impl Iterator<Item = &'a AppSpec>, environment: &PathId) -> Self {
        let mut by_network: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for original in originals {
            if let Some(network) = network_name(&original.run) {
                by_network.entry(network).or_default().extend(dns_names(&original.run));
            }
        }
        Self { by_network, suffix: super::suffix(environment) }
    }

    /// Renames a copy and gives it the aliases of its network. Applying it again changes nothing.
    pub(crate) fn isolate(&self, copy: &mut RunSpec) {
        let Some(names) = network_name(copy).and_then(|it| self.by_network.get(it)) else { return };
        let renamed = |name: &str| dns_label(&format!("{name}-{}", self.suffix));
        for (key, value) in &mut copy.parameters {
            if NAME_PARAMETERS.contains(&key.as_str()) && names.contains(value.as_str()) {
                *value = renamed(value);
            }
        }
        // The base may be a preview itself, whose aliases lead to names that now have a copy.
        for (_, alias) in copy.parameters.iter_mut().filter(|(key, _)| key == ALIAS_PARAMETER) {
            if let Some((name, target)) = alias.split_once(':').filter(|(_, target)| names.contains(target)) {
                *alias = format!("{name}:{}", renamed(target));
            }
        }
        for name in names {
            let alias = (ALIAS_PARAMETER.to_owned(), format!("{name}:{}", renamed(name)));
            if !copy.parameters.contains(&alias) {
                copy.parameters.push(alias);
            }
        }
    }
}

/// Returns the names under which other containers on its network find this one.
pub(super) fn dns_names(run: &RunSpec) -> impl Iterator<Item = &str> {
    let names = run.parameters.iter().filter(|(key, _)| NAME_PARAMETERS.contains(&key.as_str()));
    names.filter(|_| network_name(run).is_some()).map(|(_, value)| value.as_str())
}

fn network_name(run: &RunSpec) -> Option<&str> {
    if let Network::Container { name, .. } = &run.network { Some(name) } else { None }
}
