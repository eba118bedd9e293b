//! Rejects apps that need Docker options that no node allows, since they could never start.

use super::Problems;
use model::{AppSpec, Grants, Node, RequiredGrant};
use std::sync::Arc;

/// Checks that some node allows all of an app's Docker options. `place` is the app's path in the input. A cluster
/// without nodes uses the default allowlist.
///
/// # Errors
/// Reports each option that no node allows, or the whole app if no single node allows them all.
pub fn check_granted<'a, Nodes: Iterator<Item = &'a Arc<Node>>>(
    place: &str,
    spec: &AppSpec,
    nodes: impl Fn() -> Nodes,
) -> Result<(), Problems> {
    let asks: Vec<RequiredGrant> = spec.run.required_grants().collect();
    let allowed = |asks: &[RequiredGrant]| {
        let covers = |grants: &Grants| asks.iter().all(|it| grants.allows(it));
        if nodes().next().is_none() {
            return covers(&Grants::default());
        }
        nodes().any(|it| covers(&it.description.grants))
    };
    if allowed(&asks) {
        return Ok(());
    }
    let mut problems = Problems::default();
    for ask in asks.iter().filter(|it| !allowed(std::slice::from_ref(it))) {
        let reach = if ask.is("privileged", "true") {
            "it gives full control of the node"
        } else {
            "it weakens container isolation"
        };
        let why = format!(
            "no node allows '{ask}': {reach}, so it must be listed in 'parameters_allowed' in a node's agent.toml"
        );
        problems.invalid(&format!("{place}{}", field_path(ask, spec)), why);
    }
    if problems.is_empty() {
        let all: Vec<String> = asks.iter().map(|it| format!("'{it}'")).collect();
        problems.invalid(
            &format!("{place}/container"),
            format!("no single node allows all of {}: see 'parameters_allowed' in agent.toml", all.join(", ")),
        );
    }
    Err(problems)
}

/// Returns the path of the field that requests `ask`.
fn field_path(ask: &RequiredGrant, spec: &AppSpec) -> String {
    match spec.run.parameters.iter().position(|(option, value)| ask.is(option, value)) {
        Some(n) if spec.run.parameters[n] == super::privileged() => "/container/docker/privileged".to_owned(),
        Some(n) => format!("/container/docker/parameters({n})"),
        None => "/networks".to_owned(),
    }
}
