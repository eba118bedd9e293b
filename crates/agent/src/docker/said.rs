//! Exposes the parsing of Docker responses, for tests that feed it arbitrary input.

use super::heard::Heard;
use super::seen::{inspected, listed};
use agent_core::{Container, Input, Listed, fold, fold_list};
use bollard::models::{ContainerInspectResponse, ContainerSummary, EventMessage};

/// Parses a `GET /containers/json` response. Returns `None` if it is malformed.
pub fn list(answer: &[u8]) -> Option<Vec<Listed>> {
    let containers: Vec<ContainerSummary> = serde_json::from_slice(answer).ok()?;
    Some(fold_list(containers.into_iter().filter_map(listed).collect()))
}

/// Parses a `GET /containers/{id}/json` response. Returns `None` if it is malformed.
pub fn look(answer: &[u8]) -> Option<Container> {
    let container: ContainerInspectResponse = serde_json::from_slice(answer).ok()?;
    Some(fold(&[inspected(&container)]))
}

/// Parses and interprets one line of `GET /events`.
pub fn event(line: &[u8]) -> Option<Input> {
    let event: EventMessage = serde_json::from_slice(line).ok()?;
    Heard::default().means(event)
}
