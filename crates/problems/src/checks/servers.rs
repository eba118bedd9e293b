//! Checks the servers, and that their quorum would survive another failure.

use super::{Input, with_reason};
use crate::{Action, Findings, Fix, Kind, Problem, Severity, Subject};
use wire::v3::{Member, MemberState};
use wire::{build, time};

const STATUS_AGE_S_MAX: u64 = 60;

/// A server that lags by this many entries is not keeping up. A lag of a few entries is normal.
const LAG_ENTRIES_MAX: u64 = 10_000;

/// Clock skew thresholds. Versions are named after the wall-clock time, and users read them.
const SKEW_WARNING_MS: u64 = 1_000;
const SKEW_CRITICAL_MS: u64 = 10_000;

/// Free space thresholds. Snapshots need twice the size of the state, in addition to the log.
const DISK_FREE_MIB_MIN: f64 = 1024.0;
const DISK_FREE_SHARE_MIN: f64 = 0.1;

/// Shorter backup intervals are treated as this long. A server that has just started also gets this time.
const BACKUP_S_MIN: u64 = 60;

/// The kinds that need a server's own status.
const SELF_REPORTED: [Kind; 4] =
    [Kind::ServerLagging, Kind::ServerClockWrong, Kind::ServerDiskLow, Kind::ClusterBackupOld];

pub(super) fn check(input: Input<'_>, found: &mut Findings) {
    let Input { state, seen, now } = input;
    let Some(observed) = seen.servers.as_ref().and_then(|servers| servers.fresh(now, STATUS_AGE_S_MAX)) else {
        let kinds =
            [[Kind::ServerUnreachable, Kind::QuorumAtLimit, Kind::TwoServers, Kind::VersionsDiffer], SELF_REPORTED];
        found.not_checked(kinds.as_flattened(), Subject::Cluster, "the leader has no recent status of the servers");
        return;
    };
    let is_current = |server: &&Member| server.id.is_none_or(|id| !state.is_former_member(id));
    let servers: Vec<Member> = observed.iter().filter(is_current).cloned().collect();
    for server in &servers {
        if let Some(status) = &server.state {
            let problems =
                [lag(server, status), clock(server, status), disk(server, status), backup(input, server, status)];
            problems.into_iter().flatten().for_each(|problem| found.add(problem));
            continue;
        }
        let reason = with_reason(&format!("{} sent no status", server.address), server.reason.as_deref());
        found.not_checked(&SELF_REPORTED, subject(server), reason);
        if is_unreachable(server) {
            found.add(unreachable(input, server));
        }
    }
    quorum(&servers, found);
    if input.state.node_defaults().recovery.is_none() {
        backup_settings(&servers, found);
    }
    let agents = state.nodes().map(|node| (node.id().as_str(), &node.description.versions));
    for (what, fix) in build::differences(&servers, agents, Some(state.format_version())) {
        found.add(Problem::new(Kind::VersionsDiffer, Subject::Cluster, what).fix(Fix::manual(fix)));
    }
    found.summarize("clocks", "in sync");
    found.summarize("disks", "all servers have enough free space");
}

fn subject(server: &Member) -> Subject {
    Subject::Server(server.address.clone())
}

fn is_unreachable(server: &Member) -> bool {
    server.status == "unreachable"
}

fn unreachable(Input { state, .. }: Input<'_>, server: &Member) -> Problem {
    let message = with_reason(&format!("{} is unreachable", server.address), server.reason.as_deref());
    let mut problem = Problem::new(Kind::ServerUnreachable, subject(server), format!("server {message}"))
        .fix(Fix::manual("check that `ekiden server` is running there"))
        .fix(Fix::inspect("ekiden cluster doctor"));
    if let Some(id) = server.id {
        let lead = "if its host or disk is gone permanently, add a new server after";
        problem = problem.fix(Fix::run(lead, Action::RemoveServer(id)));
    }
    let rpc_address = server.id.and_then(|id| state.members().get(&id)).map(|member| &member.link);
    let addresses = rpc_address.into_iter().chain([&server.address]);
    let hosts: Vec<&str> =
        addresses.filter_map(|address| Some(address.rsplit_once(':')?.0.trim_matches(['[', ']']))).collect();
    let on_host = state
        .nodes()
        .filter(|node| hosts.contains(&node.description.address.as_str()) || hosts.contains(&node.id().as_str()));
    on_host.fold(problem, |problem, node| problem.caused_by_loss_of(node.id()))
}

/// A single server is a deliberate choice. Two are not, because they fail twice as often as one.
fn quorum(servers: &[Member], found: &mut Findings) {
    let voters = || servers.iter().filter(|server| server.state.as_ref().is_none_or(|status| status.role != "learner"));
    let (n_voters, n_up) = (voters().count(), voters().filter(|server| !is_unreachable(server)).count());
    if servers.len() == 2 {
        let message = "the cluster has two servers and needs both, so it loses its quorum if either fails";
        let problem = Problem::new(Kind::TwoServers, Subject::Cluster, message);
        found.add(problem.fix(Fix::manual("add a third server")).fix(Fix::runbook(Kind::TwoServers)));
    } else if n_up < n_voters && n_up <= n_voters / 2 + 1 {
        let message = format!("{n_up} of {n_voters} servers are reachable, so the next failure costs the quorum");
        let problem = Problem::new(Kind::QuorumAtLimit, Subject::Cluster, message)
            .fix(Fix::manual("restart no other server until all are back"));
        found
            .add(voters().fold(problem, |problem, server| problem.caused_by(Kind::ServerUnreachable, subject(server))));
    }
}

fn lag(server: &Member, status: &MemberState) -> Option<Problem> {
    (status.behind > LAG_ENTRIES_MAX).then(|| {
        Problem::new(
            Kind::ServerLagging,
            subject(server),
            format!("{} is {} entries behind", server.address, status.behind),
        )
        .fix(Fix::manual("check its disk and network; it catches up automatically once they are healthy"))
        .caused_by(Kind::ServerDiskLow, subject(server))
    })
}

fn clock(server: &Member, status: &MemberState) -> Option<Problem> {
    let skew_ms = status.clock_ahead_ms.unsigned_abs();
    let severity = match skew_ms {
        SKEW_CRITICAL_MS.. => Severity::Critical,
        SKEW_WARNING_MS.. => Severity::Warning,
        _ => return None,
    };
    let direction = if status.clock_ahead_ms > 0 { "ahead" } else { "behind" };
    let message = format!("the clock of {} is {:.1} s {direction}", server.address, skew_ms as f64 / 1000.0);
    let problem = Problem::new(Kind::ServerClockWrong, subject(server), message).severity(severity);
    Some(problem.fix(Fix::manual("synchronize its clock with chrony or systemd-timesyncd")))
}

fn disk(server: &Member, status: &MemberState) -> Option<Problem> {
    let (address, mut fix) = (&server.address, format!("free up space for {} on that host", status.data_dir));
    let little = |free_mib: f64| format!("only {free_mib:.0} MiB free on the disk of {address}");
    let (severity, message) = match status.disk_free.map(|free| free.0) {
        _ if status.disk_full => (Severity::Critical, format!("the disk of {address} is full")),
        None => {
            "check `dmesg` on that host for a hung disk".clone_into(&mut fix);
            (Severity::Critical, format!("cannot read the free space on the disk of {address}"))
        }
        Some(free) if free < DISK_FREE_MIB_MIN => (Severity::Warning, little(free)),
        Some(free) if free < status.disk_size?.0 * DISK_FREE_SHARE_MIN => (Severity::Notice, little(free)),
        Some(_) => return None,
    };
    Some(Problem::new(Kind::ServerDiskLow, subject(server), message).severity(severity).fix(Fix::manual(fix)))
}

fn backup(Input { state, now, .. }: Input<'_>, server: &Member, status: &MemberState) -> Option<Problem> {
    let backup = status.backup.as_ref()?;
    let last = backup.last.as_deref().and_then(time::parse).unwrap_or_default();
    // Allow for one backup that is in progress or has failed.
    if state.clock(now).since_ms(last) <= backup.every_seconds.max(BACKUP_S_MIN).saturating_mul(2000) {
        return None;
    }
    let since = backup.last.as_deref().unwrap_or("it started, and finds no earlier one");
    let what = format!("{} has not written a backup since {since}", server.address);
    let problem = Problem::new(Kind::ClusterBackupOld, subject(server), with_reason(&what, backup.problem.as_deref()))
        .hold_s(if backup.last.is_none() && backup.problem.is_none() { BACKUP_S_MIN } else { 0 })
        .fix(Fix::manual(format!("check {} on that host", backup.directory)));
    Some(problem.fix(Fix::runbook(Kind::ClusterBackupOld)))
}

/// Judges the backups of a cluster whose store does not hold its state.
fn backup_settings(servers: &[Member], found: &mut Findings) {
    let backups: Vec<_> = servers.iter().filter_map(|server| server.state.as_ref()?.backup.as_ref()).collect();
    let (kind, message) = match backups.len() {
        _ if backups.iter().any(|backup| backup.directory.contains("s3://")) => (
            Kind::ClusterBackupOnHosts,
            "the cluster's backups are in a bucket, but its keys are only on its own hosts",
        ),
        // A single server is usually a trial setup, and an unreachable server may be the one that takes backups.
        0 if servers.len() < 2 || servers.iter().any(|server| server.state.is_none()) => return,
        0 => (Kind::ClusterBackupOff, "no backups are configured: losing all servers would lose the cluster state"),
        _ => (Kind::ClusterBackupOnHosts, "the cluster's backups and keys are only in directories of its own hosts"),
    };
    let fix = Fix::manual("keep them in a bucket with `ekiden cluster settings set --store s3://BUCKET/PREFIX`");
    found.add(Problem::new(kind, Subject::Cluster, message).fix(fix));
}
