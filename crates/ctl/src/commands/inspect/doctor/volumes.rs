//! The checks of persistent volumes.

use super::checks::{Check, Finding, Severity};
use crate::commands::apps::volume::short;
use crate::text;
use wire::v3::StoredVolume;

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
        if matches!(volume.reason.as_deref(), Some("node-lost" | "node-rejoined")) {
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

#[cfg(test)]
mod tests {
    use super::*;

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
