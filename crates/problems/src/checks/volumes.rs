//! Checks the space of persistent volumes, and the programs that nodes need for them.

use super::{Input, names};
use crate::{Action, Findings, Fix, Kind, Problem, Severity};
use model::protocol::VolumeUsage;
use model::{AppSpec, Node, NodeId, Reservation, RetentionReason};

const USAGE_AGE_S_MAX: u64 = 120;

/// A large disk with under 10% of free space is critical only below this amount.
const DISK_FREE_BYTES_MIN: u64 = 5 << 30;

/// The first protocol revision whose agents report the versions of [`PROGRAMS`].
const REPORTS_PROGRAMS: u32 = 3;

/// Each program with its oldest usable version, and the consequence of its absence.
const PROGRAMS: [(&str, [u32; 2], &str); 2] = [
    ("rsync", [3, 2], "volumes cannot move to or from it"),
    ("restic", [0, 14], "it can neither take nor restore incremental, encrypted snapshots"),
];

pub(super) fn check(Input { state, seen, now }: Input<'_>, found: &mut Findings) {
    if state.reservations().next().is_none() {
        return;
    }
    let usage = |node: &NodeId| seen.volume_usage.get(node)?.fresh(now, USAGE_AGE_S_MAX);
    for volume in state.reservations() {
        diverged(volume, found);
        let (app, node) = (&volume.app, &volume.node);
        let Some(size_bytes) =
            state.volume_definition(volume).filter(|_| volume.is_active()).map(AppSpec::volume_bytes)
        else {
            continue;
        };
        let Some(usage) = usage(node) else {
            found.not_checked(&[Kind::VolumeNearlyFull], app, format!("{node} has not measured the volume of {app}"));
            continue;
        };
        if let Some(used_bytes) = usage.used_bytes.get(&volume.id).filter(|used| **used > size_bytes / 10 * 9) {
            let (used, size) = (used_bytes >> 20, size_bytes >> 20);
            let message = format!("{app} uses {used} MiB of the {size} MiB that its volume on {node} reserves");
            let problem = Problem::new(Kind::VolumeNearlyFull, app, message).fix(Fix::manual("raise its `size`"));
            found.add(problem.fix(Fix::runbook(Kind::VolumeNearlyFull)));
        }
    }
    for node in state.nodes() {
        programs(node, found);
        let id = node.id();
        match usage(id) {
            _ if node.reservations.is_empty() => {}
            Some(usage) => disk(state, node, usage, found),
            None => found.not_checked(&[Kind::VolumeDiskNearlyFull], id, format!("{id} has not measured its disk")),
        }
    }
}

fn disk(state: &cluster::State, node: &Node, usage: &VolumeUsage, found: &mut Findings) {
    if usage.disk_free_bytes >= usage.disk_bytes / 10 {
        return;
    }
    let apps = names(node.reservations.iter().filter_map(|id| Some(&state.reservation(*id)?.app)));
    let node = node.id();
    let (free, size) = (usage.disk_free_bytes >> 20, usage.disk_bytes >> 20);
    let message = format!("{node} has only {free} of {size} MiB free on the disk that holds its volumes");
    let severity = if usage.disk_free_bytes < DISK_FREE_BYTES_MIN { Severity::Critical } else { Severity::Warning };
    let problem = Problem::new(Kind::VolumeDiskNearlyFull, node, message).severity(severity).concerning(apps);
    let problem = problem.fix(Fix::manual("free up space, or enlarge the disk")).caused_by(Kind::DiskPressure, node);
    found.add(problem.fix(Fix::runbook(Kind::VolumeDiskNearlyFull)));
}

fn diverged(volume: &Reservation, found: &mut Findings) {
    use RetentionReason::{ForcedSwitchover, NodeLost, NodeRejoined};
    if !volume.retention().is_some_and(|kept| matches!(kept.reason, NodeLost | NodeRejoined | ForcedSwitchover)) {
        return;
    }
    let Reservation { id, app, node, .. } = volume;
    let message = format!("{app} was given other data while {node} was gone, and lacks the last writes to {id}");
    // The app would lack its newer writes, and the volume that has them expires.
    let restore = Action::Recover { command: Some(format!("ekiden volume restore {id}")), can_lose_data: true };
    let problem = Problem::new(Kind::VolumeDiverged, app, message).fix(Fix::runbook(Kind::VolumeDiverged));
    found.add(problem.fix(Fix::run(&format!("to switch to that volume once {node} is back, run"), restore)));
}

fn programs(node: &Node, found: &mut Findings) {
    let is_below = |key: &str, oldest: &[u32]| {
        let version = node.description.versions.get(key).map_or("", String::as_str);
        version.split('.').map_while(|number| number.parse::<u32>().ok()).lt(oldest.iter().copied())
    };
    if node.is_lost() || is_below("protocol", &[REPORTS_PROGRAMS]) {
        return;
    }
    for (name, [major, minor], consequence) in PROGRAMS.into_iter().filter(|(name, oldest, _)| is_below(name, oldest)) {
        let message = format!("{} lacks {name} {major}.{minor} or later, so {consequence}", node.id());
        let fix = Fix::manual(format!("install {name} there; the agent finds it within a minute"));
        found.add(Problem::new(Kind::ProgramMissing, node.id(), message).fix(fix));
    }
}
