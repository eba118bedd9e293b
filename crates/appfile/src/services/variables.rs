//! The parts of a service's URL as separate variables, for apps that cannot read a URL.

use super::super::tree::{Node, Position};

/// The endings of a URL's variable that the other variables replace.
const SUFFIXES: [&str; 4] = ["_URL", "_URI", "_DSN", "_SERVERS"];

/// Returns the variables for a template's `url`, which an app gets in `variable`. `secret` is the app's name for the
/// password.
pub(super) fn of(variable: &str, url: &str, host: &str, secret: &str, at: Position) -> Vec<(String, Node)> {
    let Some((before, after)) = url.split_once("{host}") else { return Vec::new() };
    let login = before.split_once("://").and_then(|(_, rest)| rest.strip_suffix('@')).unwrap_or_default();
    let user = login.split(':').next().unwrap_or_default();
    let address = after.split(['?', '#']).next().unwrap_or_default();
    let (port, database) = address.split_once('/').unwrap_or((address, ""));
    let port = port.strip_prefix(':').unwrap_or_default();

    let prefix = prefix(variable);
    let mut variables = Vec::new();
    for (name, value) in [("HOST", host), ("PORT", port), ("USER", user), ("NAME", database)] {
        if !value.is_empty() && !value.contains("{password}") {
            variables.push((format!("{prefix}_{name}"), Node::text(at, value)));
        }
    }
    if url.contains("{password}") {
        variables.push((format!("{prefix}_PASSWORD"), Node::map(at, [("secret", Node::text(at, secret))])));
    }
    variables
}

/// Returns the variable for the URL of the standbys.
pub(super) fn read_only(variable: &str) -> String {
    format!("{}_READ_URL", prefix(variable))
}

fn prefix(variable: &str) -> &str {
    SUFFIXES.iter().find_map(|suffix| variable.strip_suffix(suffix)).unwrap_or(variable)
}
