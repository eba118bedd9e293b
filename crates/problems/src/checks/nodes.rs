//! Checks that nodes respond, and reports what their agents have found wrong with their hosts.

use super::{Input, count, names};
use crate::{Action, Findings, Fix, Kind, Problem, Severity, Subject};
use model::{Node, NodeCondition};

pub(super) fn check(input: Input<'_>, found: &mut Findings) {
    let state = input.state;
    if state.n_nodes() == 0 {
        let problem = Problem::new(Kind::NoNodes, Subject::Cluster, "no nodes, so nothing can run");
        found.add(problem.fix(Fix::manual("run `ekiden agent` on a host to add it as a node")));
    }
    breaker(input, found);
    for node in state.nodes() {
        if node.is_lost() {
            found.add(lost(input, node));
            let reported = [Kind::DockerUnavailable, Kind::DiskPressure, Kind::ConsulUnavailable, Kind::NodeDegraded];
            found.not_checked(&reported, node.id(), "the node is lost");
        } else {
            conditions(node, found);
            host(node, found);
        }
        if !node.orphans.is_empty() {
            let message = format!("{} orphaned on {}", count(node.orphans.len(), "container"), node.id());
            let problem = Problem::new(Kind::Orphans, node.id(), message).fix(Fix::inspect("ekiden node orphan list"));
            found.add(problem.fix(Fix::manual("adopt or remove each of them")));
        }
    }
    let n_ready = state.nodes().filter(|node| node.is_schedulable()).count();
    found.summarize("nodes", format!("{} ready", count(n_ready, "node")));
    found.summarize("orphans", "none");
}

fn breaker(Input { state, seen, .. }: Input<'_>, found: &mut Findings) {
    let Some(breaker) = &seen.breaker else { return };
    let (n_silent, n_nodes) = (breaker.unresponsive.len(), state.nodes().filter(|node| !node.is_lost()).count());
    let message = format!(
        "{n_silent} of {n_nodes} nodes are unresponsive, so the circuit breaker is open and none is marked lost"
    );
    let problem = Problem::new(Kind::ManyNodesSilent, Subject::Cluster, message).since(breaker.since);
    let instances =
        breaker.unresponsive.iter().filter_map(|id| state.node(id)).flat_map(|node| state.instances_on(node));
    let problem = problem.concerning(names(instances.map(|instance| &instance.app)));
    found.add(problem.fix(Fix::inspect("ekiden node breaker show")));
    for node in &breaker.unresponsive {
        let problem = Problem::new(Kind::NodeSilent, node, format!("{node} is silent: it sends no heartbeats"));
        let problem = problem.since(breaker.since).caused_by(Kind::ManyNodesSilent, Subject::Cluster);
        found.add(problem.fix(Fix::inspect(format!("ekiden explain {node}"))));
    }
}

fn lost(Input { state, .. }: Input<'_>, node: &Node) -> Problem {
    let id = node.id();
    // An empty, drained node is probably off for maintenance. Its effects raise the severity.
    let is_planned = node.drains() && node.instances.is_empty();
    let mut problem = Problem::new(Kind::NodeLost, id, format!("{id} is lost"))
        .since(node.lost_since())
        .severity(if is_planned { Severity::Notice } else { Severity::Critical })
        .fix(Fix::manual("start the host and its agent"))
        .fix(Fix::inspect(format!("ekiden explain {id}")));
    // A node gets this suffix when another one takes its name.
    let is_replaced = id.as_str().ends_with(&format!(".{:016x}", node.description.agent));
    let is_dns_manual = state.node_defaults().edge_dns.provider.is_none();
    if !is_replaced && is_dns_manual && state.edges().any(|edge| edge == node.description.agent) {
        problem = problem.fix(Fix::manual("until it is back, remove its address from your DNS records"));
    }
    if !is_replaced {
        problem = problem.fix(Fix::run("to give its roles to a new host, run", Action::ReplaceNode(id.clone())));
    }
    let removal = Action::RemoveNode { node: id.clone(), has_volumes: !node.reservations.is_empty() };
    problem.fix(Fix::run("if it is gone permanently, run", removal))
}

fn conditions(node: &Node, found: &mut Findings) {
    let id = node.id();
    for (condition, reason) in node.problems() {
        let (kind, advice) = match condition {
            NodeCondition::DockerUnavailable => (Kind::DockerUnavailable, "check `systemctl status docker`"),
            NodeCondition::DiskPressure => (Kind::DiskPressure, "free up disk space; see `docker system df`"),
            NodeCondition::ConsulUnavailable => (Kind::ConsulUnavailable, "check `consul members`"),
            NodeCondition::ClockSkew => (Kind::NodeClockWrong, "check `timedatectl` on the leader and"),
            NodeCondition::AgentStuck | NodeCondition::StartsFailing => (Kind::NodeDegraded, "read the agent's log"),
        };
        let verb = if kind == Kind::NodeClockWrong { "" } else { " is degraded" };
        let mut problem = Problem::new(kind, id, format!("{id}{verb}: {reason}"))
            .since(node.condition_since.get(&condition).copied())
            .fix(Fix::manual(format!("{advice} on {id}")))
            .fix(Fix::inspect(format!("ekiden explain {id}")));
        if kind == Kind::NodeDegraded {
            let causes = [Kind::DockerUnavailable, Kind::DiskPressure, Kind::DockerSnap];
            problem = causes.into_iter().fold(problem, |problem, cause| problem.caused_by(cause, id));
        }
        // Maintenance on a drained node often stops Docker.
        found.add(if node.drains() && node.instances.is_empty() {
            problem.severity(Severity::Notice)
        } else {
            problem
        });
    }
}

fn host(node: &Node, found: &mut Findings) {
    let id = node.id();
    let has = |key: &str, value: &str| node.description.versions.get(key).is_some_and(|reported| reported == value);
    if has("docker-package", "snap") {
        let message = format!("{id} has Docker's snap, whose confinement keeps containers from starting");
        let fix = Fix::manual("replace the snap with the package docker.io or docker-ce");
        found.add(Problem::new(Kind::DockerSnap, id, message).fix(fix));
    }
    let mtu = node.description.versions.get("docker-mtu-exceeds");
    let mtu =
        mtu.map(|mtu| ("has a larger MTU than the network, so connections can stall", format!("`\"mtu\": {mtu}`")));
    let live_restore = has("docker-live-restore", "off")
        .then(|| ("stops all containers when it restarts", "`\"live-restore\": true`".to_owned()));
    let (faults, settings): (Vec<_>, Vec<_>) = live_restore.into_iter().chain(mtu).unzip();
    if !faults.is_empty() {
        let problem = Problem::new(Kind::DockerSettings, id, format!("Docker on {id} {}", faults.join(", and ")));
        let fix = Fix::manual(format!("set {} in /etc/docker/daemon.json", settings.join(" and ")));
        found.add(problem.fix(fix).fix(Fix::runbook(Kind::DockerSettings)));
    }
    if has("snapshot-store", "read-only") {
        let message = format!("the snapshot store is read-only on {id}, so snapshots fail there");
        let fix = "add its directory to ReadWritePaths with `systemctl edit ekiden-agent`, and restart the agent";
        found.add(Problem::new(Kind::StoreReadOnly, id, message).fix(Fix::manual(fix)));
    }
}
