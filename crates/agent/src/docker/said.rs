//! What an engine's answers mean to the agent, as functions: for tests whose engines say anything.

use super::heard::Heard;
use super::seen::{inspected, listed};
use agent_core::{Container, Input, Listed, fold, fold_list};
use bollard::models::{ContainerInspectResponse, ContainerSummary, EventMessage};

/// The containers in an answer to `GET /containers/json`; nothing where it is none.
pub fn list(answer: &[u8]) -> Option<Vec<Listed>> {
    let containers: Vec<ContainerSummary> = serde_json::from_slice(answer).ok()?;
    Some(fold_list(containers.into_iter().filter_map(listed).collect()))
}

/// What an answer to `GET /containers/{id}/json` says of an instance; nothing where it is none.
pub fn look(answer: &[u8]) -> Option<Container> {
    let container: ContainerInspectResponse = serde_json::from_slice(answer).ok()?;
    Some(fold(&[inspected(&container)]))
}

/// What one event of `GET /events` means.
pub fn event(line: &[u8]) -> Option<Input> {
    let event: EventMessage = serde_json::from_slice(line).ok()?;
    Heard::default().means(event)
}
