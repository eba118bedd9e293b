//! Run policies: rules and quotas for the apps under a path.
//!
//! An admin sets a policy for a group, and it applies on every node. Each node's operator separately sets its
//! [`Grants`]. An app must satisfy both.

use crate::price::Money;
use crate::{Grants, HostVolume, Network, PathId, Resources, RunSpec, Volume, registry_of};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Maximum number of run policies.
pub const RUN_POLICIES_MAX: usize = 1_000;

/// The rules for the apps in a group and its subgroups. An absent rule allows everything.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunPolicy {
    /// The registries that images may come from, such as `registry.example:5000`.
    pub registries: Option<BTreeSet<String>>,
    /// Requires a digest for every image, given in its name or resolved when the app is accepted.
    pub digests: bool,
    /// The allowed networks: `host`, `bridge` or a Docker network name.
    pub networks: Option<BTreeSet<String>>,
    /// The allowed privileged Docker options.
    pub parameters: Option<Grants>,
    /// Requires an explicit non-root user.
    pub no_root: bool,
    /// The host directories under which volumes may be mounted.
    pub host_volumes: Option<BTreeSet<String>>,
    /// The limits for all apps together.
    pub quota: Quota,
    /// Only apps in the group, in environments based on it and in [`RunPolicy::allow_from`] may call its apps.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub isolated: bool,
    /// The groups whose apps may call into an isolated group.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub allow_from: BTreeSet<PathId>,
    /// The lowercase domains that routes may use, including their subdomains.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub domains: Option<BTreeSet<String>>,
    /// The monthly budget for all apps together.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub budget: Option<Budget>,
}

/// What a group's apps may cost in a month.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Budget {
    /// The amount.
    pub monthly: Money,
    /// Rejects changes that raise the cost beyond the amount. Otherwise the budget only alerts.
    pub enforce: bool,
}

/// Limits on the total resources in app definitions. Rolling updates may exceed them temporarily.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quota {
    /// Instances.
    pub instances: Option<u64>,
    /// Thousandths of a core.
    pub cpu_milli: Option<u64>,
    /// Bytes of memory.
    pub memory_bytes: Option<u64>,
    /// Bytes of disk.
    pub disk_bytes: Option<u64>,
    /// Environments per user. Checked when one is created.
    #[serde(rename = "environments_each", default, skip_serializing_if = "Option::is_none")]
    pub environments_per_user: Option<u64>,
}

/// The total resources in app definitions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QuotaUsage {
    /// Instances.
    pub instances: u64,
    /// The resources of all instances.
    pub resources: Resources,
}

/// Extracts the amount that a limit applies to.
pub type Amount = fn(&QuotaUsage) -> u64;

/// A violated rule: its API name and a message.
pub type RuleViolation = (&'static str, String);

impl QuotaUsage {
    /// Returns the usage of an app with this many instances.
    pub const fn of(instances: u32, each: &Resources) -> Self {
        let n = instances as u64;
        let resources = Resources {
            cpu_milli: each.cpu_milli.saturating_mul(n),
            memory_bytes: each.memory_bytes.saturating_mul(n),
            disk_bytes: each.disk_bytes.saturating_mul(n),
        };
        Self { instances: n, resources }
    }

    /// Returns the sum.
    #[must_use]
    pub const fn plus(&self, other: &Self) -> Self {
        Self { instances: self.instances + other.instances, resources: self.resources.plus(&other.resources) }
    }
}

impl Quota {
    /// Returns whether it sets no limits on apps.
    pub fn is_none(&self) -> bool {
        Self { environments_per_user: None, ..*self } == Self::default()
    }

    /// Returns each limit's API name, value and accessor.
    fn limits(&self) -> [(&'static str, Option<u64>, Amount); 4] {
        [
            ("instances", self.instances, |it| it.instances),
            ("cpus", self.cpu_milli, |it| it.resources.cpu_milli),
            ("mem", self.memory_bytes, |it| it.resources.memory_bytes),
            ("disk", self.disk_bytes, |it| it.resources.disk_bytes),
        ]
    }

    /// Returns the name, value and accessor of each limit that `after` exceeds. Usage that does not increase never
    /// counts as exceeding a limit.
    pub fn exceeded(&self, before: &QuotaUsage, after: &QuotaUsage) -> Vec<(&'static str, u64, Amount)> {
        let limits = self.limits().into_iter().filter_map(|(name, limit, amount)| Some((name, limit?, amount)));
        limits.filter(|(_, limit, amount)| amount(after) > *limit && amount(after) > amount(before)).collect()
    }
}

impl RunPolicy {
    /// Returns the rules that a run spec violates.
    pub fn violations(&self, run: &RunSpec) -> Vec<RuleViolation> {
        let mut found = Vec::new();
        let images = images_of(run);
        if let Some(allowed) = &self.registries {
            for image in images.iter().filter(|it| !allowed.contains(registry_of(it))) {
                let registry = registry_of(image);
                found
                    .push(("registries", format!("image '{image}' is from {registry}; {}", describe_allowed(allowed))));
            }
        }
        if self.digests {
            for image in images.iter().filter(|it| !it.contains('@') && !run.pinned(it).contains('@')) {
                found.push((
                    "digests",
                    format!("image '{image}' has no digest, and none could be resolved from its registry"),
                ));
            }
        }
        let network = match &run.network {
            Network::Host => "host",
            Network::Bridge => "bridge",
            Network::Container { name, .. } => name,
        };
        if let Some(allowed) = self.networks.as_ref().filter(|it| !it.contains(network)) {
            found.push(("networks", format!("it uses the network '{network}'; {}", describe_allowed(allowed))));
        }
        if let Some(allowed) = &self.parameters {
            for ask in run.required_grants().filter(|it| !it.is("network", "host") && !allowed.allows(it)) {
                found.push(("parameters", format!("it requests {ask}; {}", describe_allowed(&allowed.0))));
            }
        }
        if run.unlimited_memory && self.quota.memory_bytes.is_some() {
            found.push((
                "mem",
                "its memory must be limited under a quota: remove 'resourceLimits' and set 'mem'".to_owned(),
            ));
        }
        if self.no_root {
            // Docker's `user` option overrides the app's field.
            let option = run.parameters.iter().rev().find(|it| it.0 == "user").map(|it| &it.1);
            let own = option.or(run.user.as_ref());
            let mut users: Vec<Option<&String>> = vec![own];
            if let Some(pod) = &run.pod {
                users = pod.containers.iter().map(|it| it.user.as_ref().or(own)).collect();
            }
            if users.into_iter().any(|it| may_be_root(it.map(String::as_str))) {
                found.push(("noRoot", "it may run as root: set 'user' to a non-root user".to_owned()));
            }
        }
        if let Some(allowed) = &self.host_volumes {
            for path in host_paths(run).filter(|path| !allowed.iter().any(|it| is_below(it, path))) {
                found.push(("hostVolumes", format!("it mounts the host path '{path}'; {}", describe_allowed(allowed))));
            }
        }
        found
    }
}

/// Returns all explicit images of an app or pod.
fn images_of(run: &RunSpec) -> Vec<&str> {
    let pod = run.pod.iter().flat_map(|it| &it.containers).map(|it| it.image.as_str());
    std::iter::once(run.image.as_str()).chain(pod).filter(|it| !it.is_empty()).collect()
}

fn host_paths(run: &RunSpec) -> impl Iterator<Item = &str> {
    let own = run.volumes.iter().filter_map(|it| match it {
        Volume::Host(HostVolume { host_path, .. }) if host_path.starts_with('/') => Some(host_path.as_str()),
        _ => None,
    });
    own.chain(run.pod.iter().flat_map(|it| &it.volumes).filter_map(|it| it.host_path.as_deref()))
}

/// Returns whether this user may be root. Without a user, the image decides, which is unknown here.
fn may_be_root(user: Option<&str>) -> bool {
    let Some(name) = user.and_then(|it| it.split(':').next()) else { return true };
    name.is_empty() || name == "root" || name.parse() == Ok(0_i64)
}

/// Returns whether `path` is at or under `directory`. Paths with `..` never are.
fn is_below(directory: &str, path: &str) -> bool {
    let parts = |it: &'_ str| it.split('/').filter(|it| !it.is_empty() && *it != ".").map(str::to_owned).collect();
    let (directory, path): (Vec<String>, Vec<String>) = (parts(directory), parts(path));
    path.starts_with(&directory) && !path.iter().any(|it| it == "..")
}

fn describe_allowed(allowed: &BTreeSet<String>) -> String {
    if allowed.is_empty() {
        return "none is allowed".to_owned();
    }
    format!("allowed: {}", allowed.iter().map(String::as_str).collect::<Vec<_>>().join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::DOCKER_HUB;
    use crate::testing::app;

    fn set(entries: &[&str]) -> BTreeSet<String> {
        entries.iter().map(|it| (*it).to_owned()).collect()
    }

    #[test]
    fn reports_each_violated_rule() {
        let run = RunSpec {
            image: "busybox:1".to_owned(),
            user: Some("0:0".to_owned()),
            network: Network::Host,
            parameters: vec![("cap-add".to_owned(), "NET_ADMIN".to_owned())],
            volumes: vec![Volume::Host(HostVolume {
                container_path: "/etc".to_owned(),
                host_path: "/srv/pay/../../etc".to_owned(),
                mode: crate::VolumeMode::Ro,
            })],
            ..RunSpec::clone(&app("/a", 0).run)
        };
        let strict = RunPolicy {
            registries: Some(set(&["registry.example"])),
            digests: true,
            networks: Some(set(&["bridge"])),
            parameters: Some(Grants(set(&["cap-add=SYS_TIME"]))),
            no_root: true,
            host_volumes: Some(set(&["/srv/pay"])),
            ..RunPolicy::default()
        };
        let rules: Vec<&str> = strict.violations(&run).iter().map(|it| it.0).collect();
        assert_eq!(rules, ["registries", "digests", "networks", "parameters", "noRoot", "hostVolumes"]);
        assert_eq!(RunPolicy::default().violations(&run), [], "an absent rule allows everything");
        let kind = RunPolicy {
            registries: Some(set(&[DOCKER_HUB])),
            networks: Some(set(&["host"])),
            parameters: Some(Grants(set(&["cap-add"]))),
            ..RunPolicy::default()
        };
        assert_eq!(kind.violations(&run), []);

        let nobody = RunSpec { user: Some("nobody".to_owned()), parameters: Vec::new(), ..run };
        let no_root = RunPolicy { no_root: true, ..RunPolicy::default() };
        assert_eq!(no_root.violations(&nobody), []);
        let by_option = RunSpec { parameters: vec![("user".to_owned(), "0".to_owned())], ..nobody };
        assert_eq!(no_root.violations(&by_option).len(), 1, "the Docker option must not bypass the rule");
    }

    #[test]
    fn detects_root_by_name_id_or_default() {
        for (user, expect) in [
            (None, true),
            (Some("root"), true),
            (Some("0"), true),
            (Some("00:5"), true),
            (Some("-0"), true),
            (Some(":5"), true),
            (Some("nobody"), false),
            (Some("1000:0"), false),
        ] {
            assert_eq!(may_be_root(user), expect, "{user:?}");
        }
    }

    #[test]
    fn directory_contains_children_but_not_siblings() {
        for (path, expect) in [
            ("/srv/pay", true),
            ("/srv/pay/", true),
            ("/srv//pay/./a", true),
            ("/srv/payroll", false),
            ("/srv", false),
            ("/srv/pay/../x", false),
        ] {
            assert_eq!(is_below("/srv/pay", path), expect, "{path}");
        }
    }

    #[test]
    fn reducing_usage_never_violates_quota() {
        let quota = Quota { instances: Some(5), memory_bytes: Some(100), ..Quota::default() };
        let share = |instances, memory_bytes| {
            let resources = Resources { memory_bytes, ..Resources::default() };
            QuotaUsage { instances, resources }
        };
        let names = |before, after| -> Vec<_> { quota.exceeded(&before, &after).iter().map(|it| it.0).collect() };
        assert_eq!(names(share(0, 0), share(5, 100)), [""; 0]);
        assert_eq!(names(share(0, 0), share(6, 101)), ["instances", "mem"]);
        assert_eq!(names(share(9, 300), share(8, 301)), ["mem"]);
    }
}
