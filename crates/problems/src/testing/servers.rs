//! Scenarios for the problems of servers.

use super::{Recipe, Scenario};
use crate::Kind;
use wire::v3::{BackupState, MemberState};

pub(super) const RECIPES: &[Recipe] = &[
    (Kind::ServerUnreachable, stop_third),
    (Kind::QuorumAtLimit, stop_third),
    (Kind::TwoServers, |cluster| cluster.observe_servers(2, |_| {})),
    (Kind::ClusterBackupOff, |cluster| cluster.observe_servers(3, |_| {})),
    (Kind::ClusterBackupOnHosts, |cluster| {
        let last = Some(wire::time::print(cluster.state.clock(cluster.now)));
        let backup = BackupState { directory: "/backups".to_owned(), every_seconds: 3600, last, problem: None };
        change_third(cluster, |status| status.backup = Some(backup));
    }),
    (Kind::ServerLagging, |cluster| change_third(cluster, |status| status.behind = 20_000)),
    (Kind::ServerClockWrong, |cluster| change_third(cluster, |status| status.clock_ahead_ms = -12_000)),
    (Kind::ServerDiskLow, |cluster| change_third(cluster, |status| status.disk_full = true)),
    (Kind::VersionsDiffer, |cluster| cluster.register(1, &[("agent", "0.9.0")])),
    (Kind::ClusterBackupOld, |cluster| {
        let (last, problem) = (Some("2026-11-20T21:00:00.000Z".to_owned()), Some("no space left".to_owned()));
        let backup = BackupState { directory: "/backups".to_owned(), every_seconds: 3600, last, problem };
        change_third(cluster, |status| status.backup = Some(backup));
    }),
];

fn stop_third(cluster: &mut Scenario) {
    cluster.observe_servers(3, |server| {
        (server.status, server.reason, server.state) = ("unreachable".to_owned(), Some("refused".to_owned()), None);
    });
}

fn change_third(cluster: &mut Scenario, change: impl FnOnce(&mut MemberState)) {
    cluster.observe_servers(3, |server| change(server.state.as_mut().expect("it responds")));
}
