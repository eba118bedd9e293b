//! Point-in-time recovery: lists what the agents' stores can restore, and validates the time of an import.

use crate::context::Api;
use crate::transport::error::Error;
use background::wal_archives::{WindowsByNode, archiving_nodes, list_windows, query_each};
use cluster::{AppSpec, ImportSource, NodeId, PathId, RecoveryWindow, SnapshotName, State, Timestamp, select_window};
use model::protocol::DataQuery;
use std::collections::BTreeMap;
use wire::v3;

/// The windows in each node's store, or why they could not be listed.
pub(super) struct Windows(WindowsByNode);

impl Windows {
    /// Lists at least the windows of these names, or else all.
    pub(super) async fn list_named(api: &Api, names: Option<Vec<PathId>>) -> Self {
        Self(list_windows(&api.control, api.control.answering(), names).await)
    }

    /// Lists the windows after these apps have archived their latest commits.
    pub(super) async fn list_flushed(api: &Api, apps: &[PathId]) -> Result<Self, Error> {
        let state = api.state().await?;
        for app in apps {
            query_each(&api.control, archiving_nodes(&state, &app.as_app()), &DataQuery::FlushWal(app.clone())).await;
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

    /// Returns the last time that a name's archive holds. It does not choose between archives, because the newest may
    /// be that of the empty database which the user wants to replace.
    pub(super) fn end_of(&self, name: &PathId) -> Result<Timestamp, Error> {
        let mut windows: Vec<_> = self.all().map(|(_, window)| window).filter(|window| window.is_named(name)).collect();
        windows.sort_by_key(|window| window.until);
        let ends: BTreeMap<_, _> = windows.iter().map(|window| (window.source(), window.until)).collect();
        let why = match (self.failures().next(), windows.last()) {
            (Some((node, error)), _) => format!("node {node} cannot list the continuous backups: {error}"),
            (None, None) if self.0.is_empty() => "no agent is connected".to_owned(),
            (None, None) => model::NoWindow::Unknown.to_string(),
            (None, Some(last)) if ends.len() == 1 => return Ok(last.until),
            (None, Some(_)) => {
                let sources: Vec<_> = ends.iter().map(|(source, until)| format!("{source} (until {until})")).collect();
                format!("it has several sources; name {} after the app", sources.join(" or "))
            }
        };
        Err(Error::NotImportable(format!("cannot restore {name} to its latest time: {why}; nothing was changed")))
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

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::settings::Setting;
    use cluster::{AppId, ArchiveId, ClusterId};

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
        let newer = RecoveryWindow { archive: ArchiveId(2), until: Timestamp(30), ..window.clone() };
        let both = Windows([(NodeId::new("n1"), Ok(vec![window.clone(), newer]))].into());
        assert_eq!(both.end_of(&window.source()).unwrap(), Timestamp(20));
        assert!(both.end_of(&PathId::from(&window.app)).unwrap_err().to_string().contains("several sources"));
        let stores = [("n1", Ok(vec![window])), ("n2", Ok(Vec::new())), ("n3", Err("access denied".to_owned()))];
        let windows = Windows(stores.into_iter().map(|(node, listed)| (NodeId::new(node), listed)).collect());
        assert!(windows.end_of(&PathId::parse("/db").unwrap()).unwrap_err().to_string().contains("access denied"));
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
