//! Lists the containers that any Ekiden agent has created on a Docker daemon.

use crate::docker::{LABEL_AGENT, LABEL_APP};
use bollard::query_parameters::ListContainersOptions;
use bollard::{API_DEFAULT_VERSION, Docker};
use std::collections::HashMap;

/// The timeout of the request to Docker, in seconds.
const TIMEOUT_S: u64 = 5;

/// A container with Ekiden's labels, running or not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Container {
    /// The ID of the agent that created it.
    pub agent: u64,
    /// The ID of its app.
    pub app: String,
    /// Its name in Docker.
    pub name: String,
    /// Its status as `docker ps` prints it.
    pub status: String,
}

/// Lists the containers on the daemon at `host`, which has the form of [`Config::docker_host`](crate::Config).
pub async fn list(host: &str) -> Result<Vec<Container>, bollard::errors::Error> {
    let client = match host.strip_prefix("unix://") {
        Some(path) => Docker::connect_with_unix(path, TIMEOUT_S, API_DEFAULT_VERSION),
        None => Docker::connect_with_http(&host.replacen("tcp://", "http://", 1), TIMEOUT_S, API_DEFAULT_VERSION),
    };
    let filters = HashMap::from([("label".to_owned(), vec![LABEL_AGENT.to_owned()])]);
    let options = ListContainersOptions { all: true, filters: Some(filters), ..Default::default() };
    let listed = client?.list_containers(Some(options)).await;
    let containers = listed?.into_iter().filter_map(|it| {
        let mut labels = it.labels?;
        Some(Container {
            agent: u64::from_str_radix(labels.get(LABEL_AGENT)?, 16).ok()?,
            app: labels.remove(LABEL_APP)?,
            name: it.names?.first()?.trim_start_matches('/').to_owned(),
            status: it.status.unwrap_or_default(),
        })
    });
    Ok(containers.collect())
}
