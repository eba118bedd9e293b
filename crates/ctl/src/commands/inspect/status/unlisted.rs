//! Adds the unusual statuses that are not problems, or not yet, or outside the caller's scope.
//!
//! Scripts rely on `status` to show a cordoned node, and to show a degraded app without waiting for a hold.

use crate::client::remote::Request;
use crate::client::session::Session;
use std::collections::BTreeSet;
use wire::v3::{AppSummary, ClusterProblem, GatewayList, MemberList, Node, ProblemFix, ProblemList, ProblemSubject};

/// Appends an entry without a code for each status that no problem shows or mutes. `apps` are the unusual ones.
/// Returns whether all statuses could be read.
pub(super) async fn add(
    session: &mut Session<'_>,
    list: &mut ProblemList,
    nodes: &[Node],
    apps: &[&AppSummary],
) -> bool {
    let mut entries = Vec::new();
    for node in nodes.iter().filter(|node| node.status != "ready") {
        let since = node.lost_since.clone().unwrap_or_default();
        entries.push(ClusterProblem { since, ..entry(&node.name, &node.status, node.reason.as_deref(), None) });
    }
    for AppSummary { id, how, diagnosis, .. } in apps {
        let reason = diagnosis.as_ref().map(|diagnosis| diagnosis.cause.as_str()).or(how.reason.as_deref());
        entries.push(ClusterProblem { since: how.since.clone(), ..entry(id, &how.status, reason, None) });
    }
    let servers = session.request::<MemberList>(Request::get("/v3/members")).await;
    let servers = session.checked("the servers", servers.map(|(response, _)| response.members));
    for server in servers.iter().flatten().filter(|server| server.state.is_none()) {
        entries.push(entry(&server.address, "server-unreachable", None, Some("ekiden cluster doctor")));
    }
    let gateways = session.request::<GatewayList>(Request::get("/v3/gateways")).await;
    let gateways = session.checked("the gateways", gateways.map(|(response, _)| response.gateways));
    for gateway in gateways.iter().flatten() {
        // The cause and the fix follow the semicolon.
        let Some(summary) = gateway.problems.first().and_then(|problem| problem.split(';').next()) else { continue };
        entries.push(entry(&gateway.node, "gateway-problem", Some(summary), Some("ekiden route gateways")));
    }
    let known = list.all().filter(|problem| problem.needs_attention() || problem.mute.is_some());
    let known: BTreeSet<_> = known.map(|problem| (problem.subject.id.clone(), problem.status.clone())).collect();
    entries.retain(|entry| !known.contains(&(entry.subject.id.clone(), entry.status.clone())));
    list.problems.extend(entries);
    servers.is_some() && gateways.is_some()
}

/// `next` is the command that helps, if it is not `ekiden explain`.
fn entry(id: &str, status: &str, reason: Option<&str>, next: Option<&str>) -> ClusterProblem {
    let command = Some(next.map_or_else(|| format!("ekiden explain {id}"), str::to_owned));
    ClusterProblem {
        subject: ProblemSubject { kind: String::new(), id: id.to_owned() },
        status: status.to_owned(),
        message: reason.map_or_else(|| format!("{id}: {status}"), |reason| format!("{id}: {status}: {reason}")),
        fixes: vec![ProblemFix { action: "inspect".to_owned(), command, ..ProblemFix::default() }],
        ..ClusterProblem::default()
    }
}
