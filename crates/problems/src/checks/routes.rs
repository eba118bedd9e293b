//! Checks that gateways are connected, and that apps' routes are served.

use super::availability::RESTART_HOLD_S;
use super::{Input, count};
use crate::{Action, Findings, Fix, Kind, Problem, Severity};
use cluster::State;
use model::gateway::Route;
use model::{App, AppId, Node, NodeId};
use std::collections::BTreeMap;

pub(super) fn check(input: Input<'_>, found: &mut Findings) {
    let state = input.state;
    let (mut down_edge, mut unapproved) = (None, None);
    let mut down = BTreeMap::new();
    for node in state.nodes().map(|node| &**node) {
        let (id, agent) = (node.id(), node.description.agent);
        let Some(gateway) = state.gateway(agent) else { continue };
        if state.awaits_approval(agent) {
            unapproved = Some(id);
            let message = format!("the edge on {id} is not approved, so it has no certificates");
            let fix = Fix::run("if it should be an edge, have an admin run", Action::ApproveEdge(id.clone()));
            found.add(Problem::new(Kind::EdgeUnapproved, id, message).fix(fix));
        }
        if let Some(reported) = input.seen.gateways.connected.get(&agent) {
            for error in reported {
                let problem = Problem::new(Kind::GatewayProblem, id, format!("the gateway on {id}: {error}"));
                let problem = problem.fix(Fix::inspect("ekiden route gateways")).caused_by(Kind::DockerUnavailable, id);
                found.add(problem.fix(Fix::manual(format!("read the gateway's log on {id}"))));
            }
        } else if gateway.is_edge() || !node.drains() || !node.instances.is_empty() {
            found.add(disconnected(node));
            found.not_checked(&[Kind::GatewayProblem], id, "the gateway is not connected");
            down_edge = down_edge.or((gateway.is_edge() && state.is_approved_edge(agent)).then_some(node));
            down.extend((!node.is_lost()).then_some((id, node)));
        }
    }
    let cut_off = apps_on(state, &down);
    let (has_edge, mut n_routes) = (state.has_edge(), 0);
    let approval_hint = unapproved.and_then(|_| state.approval_hint());
    for app in state.apps().filter(|app| !app.removing) {
        let (id, n_own) = (&app.id, state.served_routes(&app.id).count());
        n_routes += n_own;
        let local = cut_off.get(id).copied().filter(|_| !app.current.spec.run.ports.is_empty());
        if let Some(node) = local.or(down_edge.filter(|_| n_own > 0)) {
            let message = format!("{id}: requests through the gateway on {} may fail", node.id());
            let problem = Problem::new(Kind::RouteImpaired, id, message).fix(Fix::inspect("ekiden route gateways"));
            found.add(while_restarting(node, problem).caused_by(Kind::GatewayDown, node.id()));
        }
        for message in state.route_problems_with_hint(app, false, || approval_hint.clone()) {
            found.add(match unapproved {
                _ if has_edge => not_served(id, &message),
                Some(edge) => not_served(id, &message).caused_by(Kind::EdgeUnapproved, edge),
                // Another proxy may serve the route.
                None => not_served(id, &message).severity(Severity::Notice),
            });
        }
        closed_ports(input, app, found);
    }
    if !state.gateways().is_empty() {
        found
            .summarize("routes", format!("{}, {}", count(n_routes, "route"), count(state.gateways().len(), "gateway")));
    }
}

/// Returns the apps with an instance on these nodes, each with one such node.
fn apps_on<'a>(state: &'a State, nodes: &BTreeMap<&NodeId, &'a Node>) -> BTreeMap<&'a AppId, &'a Node> {
    let mut apps = BTreeMap::new();
    // With a tenth of all nodes, a search of an app's instances ends after about ten.
    if nodes.len() * 10 > state.n_nodes() {
        for app in state.apps() {
            let mut desired = state.instances_of(app).filter(|instance| instance.is_desired());
            apps.extend(desired.find_map(|instance| Some((&app.id, *nodes.get(&instance.node)?))));
        }
    } else {
        for &node in nodes.values() {
            let desired = state.instances_on(node).filter(|instance| instance.is_desired());
            apps.extend(desired.map(|instance| (&instance.app, node)));
        }
    }
    apps
}

fn disconnected(node: &Node) -> Problem {
    let id = node.id();
    let problem = Problem::new(Kind::GatewayDown, id, format!("the gateway on {id} is not connected"))
        .fix(Fix::manual(format!("start it with `systemctl start ekiden-gateway` on {id}")))
        .fix(Fix::inspect("ekiden route gateways"))
        .fix(Fix::run("if it was uninstalled, run", Action::RemoveGateway(id.clone())));
    while_restarting(node, problem).caused_by_loss_of(id)
}

/// Extends the hold if the node has announced a restart.
fn while_restarting(node: &Node, problem: Problem) -> Problem {
    if node.is_restarting() { problem.hold_s(RESTART_HOLD_S) } else { problem }
}

fn not_served(app: &AppId, message: &str) -> Problem {
    let problem = Problem::new(Kind::RouteNotServed, app, format!("{app}: {message}"));
    problem.fix(Fix::inspect(format!("ekiden route list {app}")))
}

fn closed_ports(Input { state, seen, .. }: Input<'_>, app: &App, found: &mut Findings) {
    if seen.gateways.closed_ports.is_empty() {
        return;
    }
    for (_, route) in state.served_routes(&app.id) {
        let Route::Tcp(route) = route else { continue };
        let Some(agents) = seen.gateways.closed_ports.get(&route.listen) else { continue };
        for node in state.nodes().filter(|node| agents.contains(&node.description.agent)) {
            let message = format!("the gateway on {} cannot listen on port {}", node.id(), route.listen);
            found.add(not_served(&app.id, &message).caused_by(Kind::GatewayProblem, node.id()));
        }
    }
}
