//! Locates the containers' log files.

use super::convert::listed;
use super::spec::LABEL_AGENT;
use super::{Docker, Error, LIST_DEADLINE, READ_DEADLINE};
use agent_core::ContainerRole;
use bollard::models::ContainerStateStatusEnum;
use bollard::query_parameters::{InspectContainerOptions, ListContainersOptions};
use model::AppId;
use model::catalog::format_agent_id;
use model::protocol::LogSource;
use std::collections::{BTreeSet, HashMap};
use std::path::PathBuf;

/// A container's log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LogFile {
    /// Its app or pod.
    pub(crate) app: AppId,
    /// The container.
    pub(crate) source: LogSource,
    /// The file, unless the log driver writes none.
    pub(crate) path: Option<PathBuf>,
}

impl Docker {
    /// Returns the logs of this agent's containers, running or not, except those in `known`.
    pub(crate) async fn log_files(&self, known: &BTreeSet<LogSource>) -> Result<Vec<LogFile>, Error> {
        let label = format!("{LABEL_AGENT}={}", format_agent_id(self.inner.place.agent));
        let filters = HashMap::from([("label".to_owned(), vec![label])]);
        let options = ListContainersOptions { all: true, filters: Some(filters), ..Default::default() };
        let containers = self.call("list", LIST_DEADLINE, |it| it.list_containers(Some(options))).await?;
        let mut files = Vec::new();
        for container in containers {
            let Some(id) = container.id.clone() else { continue };
            let Some((instance, maker, part)) = listed(container).filter(|it| !it.0.is_verification()) else {
                continue;
            };
            let Ok(app) = AppId::parse(&maker.app) else { continue };
            let name = match part.role {
                ContainerRole::Network { .. } => continue,
                ContainerRole::Member(name) => name,
                ContainerRole::Sole => String::new(),
            };
            let source = LogSource { instance, container: name };
            if known.contains(&source) {
                continue;
            }
            let options = None::<InspectContainerOptions>;
            let seen = match self.call("inspect", READ_DEADLINE, |it| it.inspect_container(&id, options)).await {
                Ok(seen) => seen,
                // Removed in the meantime.
                Err(Error::Refused { status: 404, .. }) => continue,
                Err(error) => return Err(error),
            };
            let path = seen.log_path.filter(|it| !it.is_empty()).map(PathBuf::from);
            // Docker reports the path only once the container has started.
            let status = seen.state.and_then(|it| it.status);
            if path.is_none() && status == Some(ContainerStateStatusEnum::CREATED) {
                continue;
            }
            files.push(LogFile { app, source, path });
        }
        Ok(files)
    }
}
