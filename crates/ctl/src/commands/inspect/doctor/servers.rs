//! The checks of servers that need the client's position, or must work without the leader's list.

use super::finding::{Finding, Status};
use crate::client::session::Session;
use wire::build::{self, Build};
use wire::time;
use wire::v3::{Member, MemberList, NodeList};

/// The skew of this host's clock that is reported, and the one that fails. Both allow for the response time.
const SKEW_WARNING_MS: u64 = 5_000;
const SKEW_ERROR_MS: u64 = 10_000;

/// Checks the configured URLs, each of which comes with its ping error.
pub(super) fn urls(pings: &[(String, Option<String>)]) -> Vec<Finding> {
    const REMEDY: &str =
        "check that `ekiden server` is running there, or select other servers with --url or `ekiden context`";
    let status = if pings.iter().all(|(_, error)| error.is_some()) { Status::Wrong } else { Status::Odd };
    let failures = pings.iter().filter_map(|(url, error)| Some(format!("{url}: {}", error.as_ref()?)));
    let failures = failures.map(|what| Finding::new("servers", status, what, REMEDY));
    failures.chain([Finding::passed("servers", format!("{} reachable", pings.len()))]).collect()
}

/// Compares this host's clock and this binary with the servers, which must have just responded.
pub(super) fn from_client(session: &Session<'_>, members: &[Member]) -> Vec<Finding> {
    let (builds, own) = (build::of_servers(members), Build::own(session.commit()));
    let Some(newest) = builds.last() else { return Vec::new() };
    let leader = members.iter().find(|member| member.status == "leading");
    let leader = leader.map(|leader| format!(", leader {}", leader.address)).unwrap_or_default();
    let mut findings = vec![
        Finding::passed("members", format!("{} of {} reachable{leader}", builds.len(), members.len())),
        Finding::passed("versions", format!("all on {newest}")),
    ];
    if builds.iter().all(|server| server.differs_from(&own)) {
        let what = format!("the CLI is version {own}, but the cluster is {newest}");
        findings.push(Finding::new("versions", Status::Odd, what, "use the CLI version that matches the cluster"));
    }
    let states = members.iter().filter_map(|member| member.state.as_ref());
    let median =
        states.min_by_key(|state| state.clock_ahead_ms.unsigned_abs()).and_then(|state| time::parse(&state.time));
    let (own_ms, their_ms) = (session.now_ms(), median.map_or(session.now_ms(), |median| median.0));
    let skew_ms = own_ms.abs_diff(their_ms);
    if skew_ms >= SKEW_WARNING_MS {
        let status = if skew_ms >= SKEW_ERROR_MS { Status::Wrong } else { Status::Odd };
        let direction = if own_ms > their_ms { "ahead" } else { "behind" };
        let what = format!("the clock of this host is {:.1} s {direction}", skew_ms as f64 / 1000.0);
        findings.push(Finding::new("clocks", status, what, "synchronize its clock with chrony or systemd-timesyncd"));
    }
    findings
}

/// Returns why the cluster has no leader, if it has none.
pub(super) fn outage(members: &[Member]) -> Option<Finding> {
    let (n_up, n_all) = (members.iter().filter(|member| member.state.is_some()).count(), members.len());
    if n_all > 0 && n_up <= n_all / 2 {
        let what = format!("{n_up} of {n_all} reachable: without a majority, the cluster cannot accept changes");
        let remedy = "restart the other servers; containers keep running in the meantime";
        return Some(Finding::new("members", Status::Wrong, what, remedy));
    }
    let remedy = "check that the servers can reach each other's RPC port (`rpc_listen` in server.toml)";
    (n_all > 0 && members.iter().all(|member| member.status != "leading"))
        .then(|| Finding::new("members", Status::Wrong, "there is no leader", remedy))
}

/// Reports what matters during an outage or an upgrade, when no leader computes the list.
pub(super) fn without_list(list: &MemberList, nodes: &NodeList) -> Vec<Finding> {
    let status = outage(&list.members).map_or(Status::Odd, |outage| outage.status);
    let faults = list.members.iter().filter_map(|Member { address, reason, state, .. }| {
        let Some(state) = state else {
            let what = format!("{address} is unreachable: {}", reason.as_deref().unwrap_or("no response"));
            return Some(Finding::new("members", status, what, "check that `ekiden server` is running there"));
        };
        let remedy = format!("free up space for {} on that host", state.data_dir);
        state.disk_full.then(|| Finding::new("disks", Status::Wrong, format!("the disk of {address} is full"), remedy))
    });
    let agents = nodes.nodes.iter().map(|node| (node.name.as_str(), &node.versions));
    let differences = build::differences(&list.members, agents, list.format_version).into_iter();
    faults.chain(differences.map(|(what, fix)| Finding::new("versions", Status::Odd, what, fix))).collect()
}
