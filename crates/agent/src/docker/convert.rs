//! Converts Docker's container descriptions to the agent's types.

use super::spec::{LABEL_AGENT, LABEL_APP, LABEL_CONTAINER, LABEL_FOOTPRINT, LABEL_INSTANCE, LABEL_NODE, LABEL_POD};
use agent_core::{Container, ContainerOrigin, ContainerRole, Exit, InstanceContainer};
use bollard::models::{
    ContainerInspectResponse, ContainerStateStatusEnum, ContainerSummary, ContainerSummaryStateEnum, EndpointSettings,
};
use model::InstanceId;
use std::collections::HashMap;

/// Converts a list entry, if it belongs to an instance. List entries have no exit details.
pub(super) fn listed(container: ContainerSummary) -> Option<(InstanceId, ContainerOrigin, InstanceContainer)> {
    let labels = container.labels.as_ref()?;
    let instance = labels.get(LABEL_INSTANCE)?.parse().ok()?;
    let (role, maker) = (role(labels), maker(labels));
    let networks = container.network_settings.and_then(|it| it.networks).unwrap_or_default();
    let container = match container.state? {
        ContainerSummaryStateEnum::CREATED => Container::Created,
        ContainerSummaryStateEnum::EXITED | ContainerSummaryStateEnum::DEAD | ContainerSummaryStateEnum::REMOVING => {
            Container::Exited(Exit::default())
        }
        // Running, paused or stopping: it still has processes.
        _ => running(&networks),
    };
    Some((instance, maker, InstanceContainer { role, container, ended_at: String::new() }))
}

/// Converts an inspect response.
pub(super) fn inspected(container: &ContainerInspectResponse) -> InstanceContainer {
    let labels = container.config.as_ref().and_then(|it| it.labels.as_ref());
    let role = labels.map_or(ContainerRole::Sole, role);
    let Some(state) = &container.state else {
        return InstanceContainer { role, container: Container::Created, ended_at: String::new() };
    };
    let (container, ended_at) = match state.status {
        Some(ContainerStateStatusEnum::CREATED) => (Container::Created, String::new()),
        Some(
            ContainerStateStatusEnum::EXITED | ContainerStateStatusEnum::DEAD | ContainerStateStatusEnum::REMOVING,
        ) => {
            let exit = Exit {
                code: state.exit_code,
                out_of_memory: state.oom_killed.unwrap_or_default(),
                error: state.error.clone().unwrap_or_default(),
                ..Exit::default()
            };
            (Container::Exited(exit), state.finished_at.clone().unwrap_or_default())
        }
        _ => {
            let networks = container.network_settings.as_ref().and_then(|it| it.networks.as_ref());
            (running(networks.unwrap_or(&HashMap::new())), String::new())
        }
    };
    InstanceContainer { role, container, ended_at }
}

fn maker(labels: &HashMap<String, String>) -> ContainerOrigin {
    let text = |label| labels.get(label).cloned().unwrap_or_default();
    let agent = labels.get(LABEL_AGENT).and_then(|it| u64::from_str_radix(it, 16).ok());
    let footprint = labels.get(LABEL_FOOTPRINT).and_then(|it| serde_json::from_str(it).ok());
    ContainerOrigin { app: text(LABEL_APP), node: text(LABEL_NODE), agent, footprint }
}

pub(super) fn role(labels: &HashMap<String, String>) -> ContainerRole {
    match (labels.get(LABEL_POD), labels.get(LABEL_CONTAINER)) {
        (Some(members), _) => ContainerRole::Network {
            members: members.split(',').filter(|it| !it.is_empty()).map(str::to_owned).collect(),
        },
        (None, Some(name)) => ContainerRole::Member(name.clone()),
        (None, None) => ContainerRole::Sole,
    }
}

fn running(networks: &HashMap<String, EndpointSettings>) -> Container {
    let first = |address: fn(&EndpointSettings) -> &Option<String>| {
        networks.values().find_map(|it| address(it).clone().filter(|it| !it.is_empty()))
    };
    Container::Running { ip: first(|it| &it.ip_address), ipv6: first(|it| &it.global_ipv6_address) }
}
