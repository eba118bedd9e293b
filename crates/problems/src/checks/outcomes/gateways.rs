//! Reports the gateways' ports that other gateways cannot use.

use super::{Input, NAMED_MAX, some_of, with_dependencies};
use crate::checks::GATEWAY_SILENT_MS;
use crate::{Findings, Fix, Kind, Problem, Subject};
use cluster::State;
use model::outcomes::{PortFailure, Report};
use model::{Node, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// The hold for a silent gateway that fails its peers' probes.
const SILENT_HOLD_S: u64 = 10;

/// More unchecked gateways are one entry, because that of a node takes a visit to each of its instances.
const UNCHECKED_MAX: usize = 32;

/// Returns the nodes whose gateways run, but cannot be reached by all others.
pub(super) fn check<'a>(input @ Input { state, seen, .. }: Input<'a>, found: &mut Findings) -> BTreeSet<&'a NodeId> {
    let mut unreachable = BTreeSet::new();
    for (failure, sources) in failures(input, found).into_values() {
        let PortFailure { node: id, port, is_public, reason } = failure;
        let Some(target) = state.node(id).filter(|node| is_expected(input, node)) else { continue };
        let (address, sources) = (&target.description.address, some_of(sources.iter()));
        if seen.outcomes.gateways.get(&target.description.agent).is_some_and(|report| report.age_ms > GATEWAY_SILENT_MS)
        {
            let message = format!("the gateway on {id} responds neither to the leader nor to other gateways");
            let problem = Problem::new(Kind::GatewayDown, id, message).hold_s(SILENT_HOLD_S).caused_by_loss_of(id);
            found.add(problem.fix(Fix::manual(format!("run `systemctl restart ekiden-gateway` on {id}"))));
        } else if *is_public {
            let message = format!("public port {port} of {id} no longer accepts connections from {sources}: {reason}");
            let problem = Problem::new(Kind::EdgePortClosed, id, message)
                .fix(Fix::manual(format!("allow TCP port {port} of {id} in its own and your provider's firewall")))
                .fix(Fix::runbook(Kind::EdgePortClosed));
            // The ports for peers come first.
            let is_cut_off = unreachable.contains(id);
            found.add(if is_cut_off {
                problem.caused_by(Kind::GatewaysUnreachable, Subject::Cluster)
            } else {
                problem
            });
        } else {
            unreachable.insert(id);
            let message = if unreachable.len() <= NAMED_MAX {
                format!("{sources} cannot reach the gateway on {id} at TCP port {port} of {address}: {reason}")
            } else {
                "further gateways cannot be reached".to_owned()
            };
            let fix = format!("allow TCP port {port} between all nodes, in their own and your provider's firewall");
            // One firewall rule often cuts many pairs, and which end has the rule is unknown.
            let problem = Problem::new(Kind::GatewaysUnreachable, Subject::Cluster, message);
            found.add(problem.fix(Fix::manual(fix)).fix(Fix::runbook(Kind::GatewaysUnreachable)));
        }
    }
    explain_callers(state, &unreachable, found);
    unreachable
}

/// Standbys reach their primary through the gateways, and so do health checks that use an app's dependencies.
fn explain_callers(state: &State, unreachable: &BTreeSet<&NodeId>, found: &mut Findings) {
    let down = found.problems.keys().filter(|(kind, _)| *kind == Kind::GatewayDown);
    let down: BTreeSet<Subject> = down.map(|(_, node)| node.clone()).collect();
    if down.is_empty() && unreachable.is_empty() {
        return;
    }
    for problem in found.problems.values_mut() {
        let Subject::App(id) = &problem.subject else { continue };
        let Some(app) = state.app(id) else { continue };
        let called = match problem.kind {
            Kind::NoSynchronousStandby | Kind::ReplicaOutOfSync => vec![&**app],
            Kind::AppDown | Kind::AppDegraded | Kind::AppCrashLooping => with_dependencies(state, app).split_off(1),
            _ => continue,
        };
        let instances = called.into_iter().flat_map(|other| state.instances_of(other));
        for node in instances.map(|instance| &instance.node).collect::<BTreeSet<_>>() {
            if unreachable.contains(node) {
                problem.causes.push((Kind::GatewaysUnreachable, Subject::Cluster));
            } else if down.contains(&Subject::from(node)) {
                problem.causes.push((Kind::GatewayDown, node.into()));
            }
        }
    }
}

/// One report of each failing port and the nodes that make it, by whether the port is public, its node and its number.
type Failures<'a> = BTreeMap<(bool, &'a NodeId, u16), (&'a PortFailure, Vec<&'a NodeId>)>;

fn failures<'a>(input @ Input { state, seen, .. }: Input<'a>, found: &mut Findings) -> Failures<'a> {
    let (mut failures, mut unreported) = (Failures::new(), Vec::new());
    for node in state.nodes().filter(|node| is_expected(input, node)) {
        let id = node.id();
        let Some(outcomes) = seen.outcomes.gateways.get(&node.description.agent).and_then(Report::current) else {
            unreported.push(id);
            continue;
        };
        for failure in &outcomes.ports {
            let key = (failure.is_public, &failure.node, failure.port);
            failures.entry(key).or_insert_with(|| (failure, Vec::new())).1.push(id);
        }
    }
    note_unchecked(&unreported, found);
    failures
}

fn note_unchecked(nodes: &[&NodeId], found: &mut Findings) {
    const KINDS: [Kind; 2] = [Kind::GatewaysUnreachable, Kind::RequestsFailing];
    let reason = |place: &str| {
        format!(
            "the gateway on {place} has not reported whether it reaches the others and whether its requests succeed; \
             those of earlier releases cannot"
        )
    };
    if nodes.len() > UNCHECKED_MAX {
        found.not_checked(&KINDS, Subject::Cluster, reason(&format!("each of {} nodes", nodes.len())));
        return;
    }
    for node in nodes {
        found.not_checked(&KINDS, *node, reason(node.as_str()));
    }
}

/// Returns whether a node's gateway should respond. A lost node and a disconnected gateway have problems of their own,
/// and a drained node may be shutting down.
fn is_expected(Input { seen, .. }: Input<'_>, node: &Node) -> bool {
    let is_drained = node.drains() && node.instances.is_empty();
    !node.is_lost() && !is_drained && seen.gateways.connected.contains_key(&node.description.agent)
}
