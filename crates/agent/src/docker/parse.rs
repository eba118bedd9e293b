//! Exposes the parsing of Docker responses, for tests that feed it arbitrary input.

use super::convert::{inspected, listed};
use super::events::EventInterpreter;
use agent_core::{Container, Input, ListedContainer, fold, fold_list};
use bollard::models::{ContainerInspectResponse, ContainerSummary, EventMessage};

/// Parses a `GET /containers/json` response. Returns `None` if it is malformed.
pub fn list(response: &[u8]) -> Option<Vec<ListedContainer>> {
    let containers: Vec<ContainerSummary> = serde_json::from_slice(response).ok()?;
    Some(fold_list(containers.into_iter().filter_map(listed).collect()))
}

/// Parses a `GET /containers/{id}/json` response. Returns `None` if it is malformed.
pub fn inspect(response: &[u8]) -> Option<Container> {
    let container: ContainerInspectResponse = serde_json::from_slice(response).ok()?;
    Some(fold(&[inspected(&container)]))
}

/// Parses and interprets one line of `GET /events`.
pub fn event(line: &[u8]) -> Option<Input> {
    let event: EventMessage = serde_json::from_slice(line).ok()?;
    EventInterpreter::default().interpret(event)
}
