//! Point-in-time recovery: lists what the agents' stores can restore, and validates the time of an import.

use crate::context::Api;
use crate::transport::error::Error;
use background::agents::query_store_responses;
use cluster::{
    App, AppId, AppSpec, ArchiverStatus, DataSnapshot, ImportSource, NodeId, PathId, RecoveryWindow, SnapshotName,
    SnapshotOrigin, State, Timestamp, recovery, select_window,
};
use futures::{StreamExt as _, stream};
use model::protocol::{DataQuery, DataResponse};
use std::collections::BTreeMap;
use wire::v3;

/// Number of agents queried concurrently.
const CONCURRENT_QUERIES: usize = 16;

/// The windows in each node's store, or why they could not be listed.
pub(super) struct Windows(BTreeMap<NodeId, Result<Vec<RecoveryWindow>, String>>);

impl Windows {
    /// Lists at least the windows of these names, or else all.
    pub(super) async fn list_named(api: &Api, names: Option<Vec<PathId>>) -> Self {
        let request = match names {
            Some(names) if names.is_empty() => return Self(BTreeMap::new()),
            Some(names) => DataQuery::ListNamedWindows(names),
            None => DataQuery::ListWindows,
        };
        let responses = query(api, api.control.answering(), &request).await.into_iter();
        Self(responses.map(|(node, all)| (node, all.and_then(windows_in))).collect())
    }

    /// Lists the windows after these apps have archived their latest commits.
    pub(super) async fn list_flushed(api: &Api, apps: &[PathId]) -> Result<Self, Error> {
        let state = api.state().await?;
        for app in apps {
            query(api, archiving_nodes(&state, &app.as_app()), &DataQuery::FlushWal(app.clone())).await;
        }
        Ok(Self::list_named(api, Some(apps.to_vec())).await)
    }

    /// Returns the nodes that could not list their windows, with the reasons.
    pub(super) fn failures(&self) -> impl Iterator<Item = (&NodeId, &String)> {
        self.0.iter().filter_map(|(node, listed)| Some((node, listed.as_ref().err()?)))
    }

    /// Returns whether a name has any window.
    pub(super) fn has(&self, name: &PathId) -> bool {
        self.all().any(|(_, window)| window.is_named(name))
    }

    /// Checks that the app can be restored to a time on each of `nodes`, and pins the archive.
    pub(super) fn validate(
        &self,
        name: &PathId,
        at: Timestamp,
        spec: &AppSpec,
        nodes: &[NodeId],
    ) -> Result<ImportSource, Error> {
        for node in nodes {
            let problem = match self.0.get(node) {
                Some(Ok(_)) => continue,
                Some(Err(error)) => error,
                None => "its agent is not connected",
            };
            let problem = format!("cannot list the continuous backups on node {node}: {problem}");
            return Err(Error::NoData(format!("{problem}; nothing was changed")));
        }
        let refuse =
            |why: String| Error::NotImportable(format!("cannot restore {name} to {at}: {why}; nothing was changed"));
        let window = select_window(name, at, self.all().map(|(_, window)| window));
        let window = window.map_err(|error| refuse(error.to_string()))?;
        if spec.backing_service() != Some(&window.service) {
            let (service, own) = (&window.service, spec.backing_service().unwrap_or("no database service"));
            return Err(refuse(format!("only a {service} service can load it, and {} is {own}", spec.id)));
        }
        let source = window.source();
        let has_time = |node: &NodeId| select_window(&source, at, self.0[node].iter().flatten()).is_ok();
        if let Some(node) = nodes.iter().find(|node| !has_time(node)) {
            return Err(refuse(format!(
                "the store of node {node}, which has the app's volume, lacks it; configure a shared store"
            )));
        }
        Ok(ImportSource { requested: SnapshotName { name: source, taken: Some(at) }, taken: at })
    }

    /// Returns the last moment of each lost database as a snapshot of its volume, so that it is advised like one.
    pub(super) fn last_moments(&self, state: &State) -> Vec<DataSnapshot> {
        let last_moment = |app: &App| {
            let volume = recovery::losses(state, app).first()?.data_id();
            // A window that ended before an import has the data that the import replaced.
            let imported = app.import.as_ref().filter(|import| import.loaded.contains(&volume));
            let own = self.all().map(|(_, window)| window).filter(|window| window.app == app.id);
            let last = own.filter(|window| window.cluster == state.cluster()).max_by_key(|window| window.until)?;
            imported.is_none_or(|import| last.from > import.started).then(|| DataSnapshot {
                name: last.source(),
                taken: last.until,
                app: app.id.clone(),
                volumes: Vec::new(),
                bytes: 0,
                kept_bytes: 0,
                origin: SnapshotOrigin { volume: Some(volume), is_moment: true, ..SnapshotOrigin::default() },
                format: cluster::SnapshotFormat::default(),
                verification: None,
                verification_attempt: None,
            })
        };
        state.apps().filter(|app| app.current.spec.is_postgres()).filter_map(|app| last_moment(app)).collect()
    }

    /// Renders the windows, or those of one name, newest first.
    pub(super) fn render(&self, state: &State, name: Option<&PathId>) -> Vec<v3::RecoveryWindow> {
        let mut merged: BTreeMap<_, (&RecoveryWindow, Vec<String>)> = BTreeMap::new();
        for (node, window) in self.all().filter(|(_, window)| name.is_none_or(|name| window.is_named(name))) {
            let (_, nodes) = merged.entry((window.from, window.source())).or_insert((window, Vec::new()));
            nodes.push(node.to_string());
        }
        merged
            .into_values()
            .rev()
            .map(|(window, nodes)| render::recovery_window(window, nodes, state.cluster()))
            .collect()
    }

    fn all(&self) -> impl Iterator<Item = (&NodeId, &RecoveryWindow)> {
        self.0.iter().flat_map(|(node, windows)| windows.iter().flatten().map(move |window| (node, window)))
    }
}

/// Returns the status of the continuous backups at or under `path`.
pub(super) async fn continuous_backups(api: &Api, state: &State, path: &PathId) -> Vec<v3::ContinuousBackup> {
    let apps = state.apps_in(path).chain(state.live_app(&path.as_app()));
    let mut ids: Vec<AppId> = apps
        .filter(|app| !app.removing && app.current.spec.has_continuous_backup())
        .map(|app| app.id.clone())
        .collect();
    ids.dedup();
    let mut nodes: Vec<NodeId> = ids.iter().flat_map(|id| archiving_nodes(state, id)).collect();
    nodes.sort();
    nodes.dedup();
    let responses = query(api, nodes, &DataQuery::ListArchivers).await;
    let report = |id: &AppId| {
        let statuses =
            responses.iter().flat_map(|(_, all)| all.iter().flatten()).filter_map(|response| match response {
                DataResponse::Archiver(status) if status.app == *id => Some(status),
                _ => None,
            });
        let statuses: Vec<&ArchiverStatus> = statuses.collect();
        render::continuous_backup(id, &statuses, !archiving_nodes(state, id).is_empty())
    };
    ids.iter().map(report).collect()
}

/// Returns the windows in an agent's responses. Finding none is an error if a store could not be read.
fn windows_in(responses: Vec<DataResponse>) -> Result<Vec<RecoveryWindow>, String> {
    let (mut windows, mut incomplete) = (Vec::new(), None);
    for response in responses {
        match response {
            DataResponse::Window(window) => windows.push(window),
            DataResponse::Incomplete { reason } => incomplete = Some(reason),
            _ => {}
        }
    }
    incomplete.filter(|_| windows.is_empty()).map_or(Ok(windows), Err)
}

/// Returns the nodes on which an app with continuous backups runs.
fn archiving_nodes(state: &State, id: &AppId) -> Vec<NodeId> {
    let Some(app) = state.live_app(id).filter(|app| app.current.spec.has_continuous_backup()) else {
        return Vec::new();
    };
    state.instances_of(app).filter(|instance| instance.is_running()).map(|instance| instance.node.clone()).collect()
}

async fn query(api: &Api, nodes: Vec<NodeId>, query: &DataQuery) -> Vec<(NodeId, Result<Vec<DataResponse>, String>)> {
    let asked = stream::iter(nodes).map(async |node| {
        let responses = query_store_responses(&api.control, &node, query.clone()).await;
        (node, responses)
    });
    asked.buffered(CONCURRENT_QUERIES).collect().await
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::settings::Setting;
    use cluster::{ArchiveId, ClusterId};

    #[test]
    fn accepts_only_a_time_that_the_node_of_the_volume_can_restore() {
        let window = RecoveryWindow {
            app: AppId::parse("/db").unwrap(),
            archive: ArchiveId(1),
            cluster: ClusterId(1),
            service: "postgres:17".to_owned(),
            from: Timestamp(10),
            until: Timestamp(20),
        };
        let stores = [("n1", Ok(vec![window])), ("n2", Ok(Vec::new())), ("n3", Err("access denied".to_owned()))];
        let windows = Windows(stores.into_iter().map(|(node, listed)| (NodeId::new(node), listed)).collect());
        let validate = |at, service: &str, node: &str| {
            let mut spec = cluster::testing::app("/copy", 0);
            spec.policy.settings.backing_service = Setting::parse(service);
            windows.validate(&PathId::parse("/db").unwrap(), Timestamp(at), &spec, &[NodeId::new(node)])
        };
        let source = validate(15, "postgres:17", "n1").unwrap();
        assert_eq!(source.snapshot().to_string(), "/db.00000001@1970-01-01T00:00:00.015Z");
        for (at, service, node, expected) in [
            (21, "postgres:17", "n1", "outside the recovery window"),
            (15, "postgres:18", "n1", "only a postgres:17 service"),
            (15, "postgres:17", "n2", "configure a shared store"),
            (15, "postgres:17", "n3", "access denied"),
            (15, "postgres:17", "n4", "not connected"),
        ] {
            let error = validate(at, service, node).unwrap_err().to_string();
            assert!(error.contains(expected) && error.contains("nothing was changed"), "{error}");
        }
    }
}
