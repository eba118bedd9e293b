//! The checks of persistent volumes.

use super::checks::{Check, Finding, Severity};
use crate::commands::apps::volume::short;
use crate::text;
use std::collections::BTreeMap;
use wire::v3::{Node, StoredVolume};

/// The first protocol revision whose agents report the versions of [`PROGRAMS`].
const REPORTS_PROGRAMS: u32 = 3;

/// A program that nodes need for volumes.
struct Program {
    name: &'static str,
    /// The oldest usable version, as its major and minor number.
    oldest: [u32; 2],
    consequence: &'static str,
}

const PROGRAMS: [Program; 2] = [
    Program { name: "rsync", oldest: [3, 2], consequence: "volumes cannot move to or from it" },
    Program {
        name: "restic",
        oldest: [0, 14],
        consequence: "it can neither take nor restore incremental, encrypted snapshots",
    },
];

/// Reports nothing unless a volume is nearly full, or has data that its app was restored without.
pub(super) fn volumes(volumes: &[StoredVolume]) -> Vec<Finding> {
    let mut check = Check::new("volumes");
    for volume in volumes {
        let (id, app, node) = (short(&volume.id), &volume.app, &volume.node);
        let size_bytes = volume.size.0 as u64 * (1 << 20);
        let is_own = matches!(volume.status.as_str(), "in-use" | "unused");
        if let Some(used) = volume.used_bytes.filter(|used| is_own && *used > size_bytes / 10 * 9) {
            let (used, size) = (text::bytes(used), text::bytes(size_bytes));
            let what = format!("{app} uses {used} of the {size} that its volume on {node} reserves");
            check.add(Severity::Odd, what, "raise its `size`; see `ekiden runbook EkidenVolumeNearlyFull`");
        }
        if matches!(volume.reason.as_deref(), Some("node-lost" | "node-rejoined" | "forced-switchover")) {
            let what = format!("{app} was given other data while {node} was gone, and lacks the last writes to {id}");
            let remedy = format!(
                "once {node} is back, `ekiden volume restore {id}` switches to that volume and retains the current one; \
                 if you no longer need it, remove it"
            );
            check.add(Severity::Odd, what, remedy);
        }
    }
    check.findings
}

/// Reports nothing unless the cluster has volumes and a node lacks a program for them.
pub(super) fn programs(nodes: &[Node], volumes: &[StoredVolume]) -> Vec<Finding> {
    let mut check = Check::new("volumes");
    for node in nodes.iter().filter(|node| !volumes.is_empty() && node.status != "lost") {
        for program in lacking(&node.versions) {
            let Program { name, oldest: [major, minor], consequence } = program;
            let what = format!("{} lacks {name} {major}.{minor} or later, so {consequence}", node.name);
            check.add(Severity::Odd, what, format!("install {name} there; the agent finds it within a minute"));
        }
    }
    check.findings
}

fn lacking(versions: &BTreeMap<String, String>) -> impl Iterator<Item = &'static Program> {
    let is_below = |key: &str, oldest: &[u32]| {
        let version = versions.get(key).map_or("", String::as_str);
        version.split('.').map_while(|number| number.parse::<u32>().ok()).lt(oldest.iter().copied())
    };
    let is_known = !is_below("protocol", &[REPORTS_PROGRAMS]);
    PROGRAMS.iter().filter(move |program| is_known && is_below(program.name, &program.oldest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_missing_and_outdated_programs() {
        for (versions, expected) in [
            (&[("protocol", "3"), ("rsync", "3.2.7"), ("restic", "0.14.0")][..], &[][..]),
            (&[("protocol", "3"), ("restic", "0.9.6")], &["rsync", "restic"]),
            (&[("protocol", "2")], &[]),
        ] {
            let versions = versions.iter().map(|(key, version)| ((*key).to_owned(), (*version).to_owned())).collect();
            assert_eq!(lacking(&versions).map(|program| program.name).collect::<Vec<_>>(), expected);
        }
    }

    #[test]
    fn names_volumes_that_are_nearly_full_or_have_lost_writes() {
        for (status, reason, used_mib, is_reported) in [
            ("in-use", None, 90_u64, false),
            ("in-use", None, 91, true),
            ("retained", Some("moved"), 200, false),
            ("retained", Some("node-lost"), 1, true),
            ("retained", Some("node-rejoined"), 1, true),
        ] {
            let volume = StoredVolume {
                status: status.to_owned(),
                reason: reason.map(str::to_owned),
                size: wire::v2::Number(100.0),
                used_bytes: Some(used_mib << 20),
                ..StoredVolume::default()
            };
            assert_eq!(volumes(&[volume]).len(), usize::from(is_reported), "{status} {reason:?} {used_mib}");
        }
    }
}
