//! Run policies: what apps in a part of the cluster may ask for, and how much they may take together.
//!
//! What a node lets its containers have is said by the node's own operator ([`Grants`]); this is said by an admin, for a
//! group, wherever its apps run. Both hold.

use super::{Grants, HostVolume, Network, Resources, RunSpec, Volume, registry_of};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// So many groups have a run policy at most.
pub const RUN_POLICIES_MAX: usize = 1_000;

/// What an admin allows apps of a group, in it and in groups in it. What is absent allows everything.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunPolicy {
    /// The registries that images may come from, such as `registry.example:5000`.
    pub registries: Option<BTreeSet<String>>,
    /// An image must be known by its digest: named by it, or looked up when the app was accepted.
    pub digests: bool,
    /// What containers may be attached to: `host`, `bridge`, and Docker's networks by name.
    pub networks: Option<BTreeSet<String>>,
    /// Which of Docker's options that reach beyond a container apps may have.
    pub parameters: Option<Grants>,
    /// An app must name a user to run as, and another one than root.
    pub no_root: bool,
    /// The directories of nodes below which volumes may lie.
    pub host_volumes: Option<BTreeSet<String>>,
    /// How much all apps may take together.
    pub quota: Quota,
}

/// How much apps may take together, as they are defined: an update may have more instances for a while.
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
    /// Environments of each person there. It is checked when one is made, and says nothing of apps.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub environments_each: Option<u64>,
}

/// What apps take together, as they are defined.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Share {
    /// Instances.
    pub instances: u64,
    /// What all of them take.
    pub resources: Resources,
}

/// How to read what somebody takes of a limit.
pub type Amount = fn(&Share) -> u64;

/// A rule that an app breaks, by its name in the API, and how.
pub type Breach = (&'static str, String);

impl Share {
    /// That of an app with so many instances.
    pub const fn of(instances: u32, each: &Resources) -> Self {
        let n = instances as u64;
        let resources = Resources {
            cpu_milli: each.cpu_milli.saturating_mul(n),
            memory_bytes: each.memory_bytes.saturating_mul(n),
            disk_bytes: each.disk_bytes.saturating_mul(n),
        };
        Self { instances: n, resources }
    }

    /// Both together.
    #[must_use]
    pub const fn plus(&self, other: &Self) -> Self {
        Self { instances: self.instances + other.instances, resources: self.resources.plus(&other.resources) }
    }
}

impl Quota {
    /// Whether it limits nothing that apps take.
    pub fn is_none(&self) -> bool {
        Self { environments_each: None, ..*self } == Self::default()
    }

    /// Each limit with its name in the API, what divides it into the API's unit, and how to read its amount.
    fn limits(&self) -> [(&'static str, Option<u64>, Amount); 4] {
        [
            ("instances", self.instances, |it| it.instances),
            ("cpus", self.cpu_milli, |it| it.resources.cpu_milli),
            ("mem", self.memory_bytes, |it| it.resources.memory_bytes),
            ("disk", self.disk_bytes, |it| it.resources.disk_bytes),
        ]
    }

    /// The limits that are exceeded by what there would be, and were not already by as much: who takes less is never in
    /// the wrong. Each with its name, itself, and how to read what somebody takes of it.
    pub fn exceeded(&self, before: &Share, after: &Share) -> Vec<(&'static str, u64, Amount)> {
        let limits = self.limits().into_iter().filter_map(|(name, limit, amount)| Some((name, limit?, amount)));
        limits.filter(|(_, limit, amount)| amount(after) > *limit && amount(after) > amount(before)).collect()
    }
}

impl RunPolicy {
    /// The rules that an app breaks by what is in its containers.
    pub fn breaches(&self, run: &RunSpec) -> Vec<Breach> {
        let mut found = Vec::new();
        let images = images_of(run);
        if let Some(allowed) = &self.registries {
            for image in images.iter().filter(|it| !allowed.contains(registry_of(it))) {
                let registry = registry_of(image);
                found.push(("registries", format!("image '{image}' is of {registry}; {}", only(allowed))));
            }
        }
        if self.digests {
            for image in images.iter().filter(|it| !it.contains('@') && !run.pinned(it).contains('@')) {
                found.push(("digests", format!("image '{image}' has no digest, and no registry told it")));
            }
        }
        let network = match &run.network {
            Network::Host => "host",
            Network::Bridge => "bridge",
            Network::Container { name, .. } => name,
        };
        if let Some(allowed) = self.networks.as_ref().filter(|it| !it.contains(network)) {
            found.push(("networks", format!("it is on the network '{network}'; {}", only(allowed))));
        }
        if let Some(allowed) = &self.parameters {
            for ask in run.asks().filter(|it| !it.is("network", "host") && !allowed.cover(it)) {
                found.push(("parameters", format!("it asks for {ask}; {}", only(&allowed.0))));
            }
        }
        if self.no_root {
            // Docker's option of that name wins over the app's own field.
            let option = run.parameters.iter().rev().find(|it| it.0 == "user").map(|it| &it.1);
            let own = option.or(run.user.as_ref());
            let mut users: Vec<Option<&String>> = vec![own];
            if let Some(pod) = &run.pod {
                users = pod.containers.iter().map(|it| it.user.as_ref().or(own)).collect();
            }
            if users.into_iter().any(|it| may_be_root(it.map(String::as_str))) {
                found.push(("noRoot", "it may run as root: name another 'user'".to_owned()));
            }
        }
        if let Some(allowed) = &self.host_volumes {
            for path in host_paths(run).filter(|path| !allowed.iter().any(|it| is_below(it, path))) {
                found.push(("hostVolumes", format!("it has '{path}' of its node; {}", only(allowed))));
            }
        }
        found
    }
}

/// All images of an app or a pod that have a name.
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

/// Whether a container of this user can be root's. Without one the image says it, which nobody here has seen.
fn may_be_root(user: Option<&str>) -> bool {
    let Some(name) = user.and_then(|it| it.split(':').next()) else { return true };
    name.is_empty() || name == "root" || name.parse() == Ok(0_i64)
}

/// Whether a path is a directory, or in it; none that goes up is.
fn is_below(directory: &str, path: &str) -> bool {
    let parts = |it: &'_ str| it.split('/').filter(|it| !it.is_empty() && *it != ".").map(str::to_owned).collect();
    let (directory, path): (Vec<String>, Vec<String>) = (parts(directory), parts(path));
    path.starts_with(&directory) && !path.iter().any(|it| it == "..")
}

fn only(allowed: &BTreeSet<String>) -> String {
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
    fn each_rule_names_what_breaks_it() {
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
            quota: Quota::default(),
        };
        let rules: Vec<&str> = strict.breaches(&run).iter().map(|it| it.0).collect();
        assert_eq!(rules, ["registries", "digests", "networks", "parameters", "noRoot", "hostVolumes"]);
        assert_eq!(RunPolicy::default().breaches(&run), [], "what is absent allows everything");
        let kind = RunPolicy {
            registries: Some(set(&[DOCKER_HUB])),
            networks: Some(set(&["host"])),
            parameters: Some(Grants(set(&["cap-add"]))),
            ..RunPolicy::default()
        };
        assert_eq!(kind.breaches(&run), []);

        let nobody = RunSpec { user: Some("nobody".to_owned()), parameters: Vec::new(), ..run };
        let no_root = RunPolicy { no_root: true, ..RunPolicy::default() };
        assert_eq!(no_root.breaches(&nobody), []);
        let by_option = RunSpec { parameters: vec![("user".to_owned(), "0".to_owned())], ..nobody };
        assert_eq!(no_root.breaches(&by_option).len(), 1, "there is no way round it");
    }

    #[test]
    fn a_user_is_root_by_name_by_number_and_unsaid() {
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
    fn a_directory_has_what_is_in_it_and_not_its_neighbours() {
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
    fn who_takes_less_is_never_in_the_wrong() {
        let quota = Quota { instances: Some(5), memory_bytes: Some(100), ..Quota::default() };
        let share = |instances, memory_bytes| {
            let resources = Resources { memory_bytes, ..Resources::default() };
            Share { instances, resources }
        };
        let names = |before, after| -> Vec<_> { quota.exceeded(&before, &after).iter().map(|it| it.0).collect() };
        assert_eq!(names(share(0, 0), share(5, 100)), [""; 0]);
        assert_eq!(names(share(0, 0), share(6, 101)), ["instances", "mem"]);
        assert_eq!(names(share(9, 300), share(8, 301)), ["mem"]);
    }
}
