//! Imports: the snapshot is validated here, before any instance is stopped for it.

use super::data::{self, Stores};
use super::recovery_windows::Windows;
use crate::context::Api;
use crate::transport::error::{Error, Missing, json};
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::Response;
use cluster::state::format_version::MISSING_VOLUMES;
use cluster::{
    App, AppId, AppSpec, Command, DataSnapshot, ImportSource, InstanceId, NodeId, PathId, SnapshotName, State,
    VolumeChange,
};
use http::StatusCode;
use model::protocol::DataState;
use std::collections::BTreeMap;
use wire::parse::{self, ImportRequest};
use wire::v3;

/// `GET /v3/imports/{id}`
pub(crate) async fn get(api: &Api, request: &Request) -> Result<Response, Error> {
    ok(&latest(api, &app_id(request)?).await?)
}

/// `POST /v3/imports/{id}`
pub(crate) async fn start(api: &Api, request: &Request) -> Result<Response, Error> {
    let id = app_id(request)?;
    let (requested, mut options) = parse::import(&request.object()?)?;
    let state = api.state().await?;
    let app = state.live_app(&id).ok_or_else(|| Error::no_app(&id))?;
    let spec = app.current.spec.clone();
    if !spec.is_resident() {
        return Err(Error::NotImportable(format!("{id} has no persistent volume; add one under `volumes` first")));
    }
    options.force |= request.is_from_early_cli() && options.volume.is_none() && can_leave_lost_nodes(&state, app);
    let own_names: Vec<PathId> =
        std::iter::once(id.clone()).chain(state.base_ids(&id)).map(|id| PathId::from(&id)).collect();
    let mut windows = None;
    let name = match requested {
        ImportRequest::Moment { source, at } => {
            // By default, a preview is restored from the app that it is a copy of.
            let sources = source.map_or(own_names, |source| vec![source]);
            let listed = windows.insert(Windows::list_flushed(api, &sources).await?);
            let name = sources.iter().find(|source| listed.has(source)).unwrap_or(&sources[0]);
            let at = at.map_or_else(|| listed.end_of(name), Ok)?;
            Some(SnapshotName { name: name.clone(), taken: Some(at) })
        }
        ImportRequest::Snapshot(name) => Some(name),
        ImportRequest::Reset => super::pinned_snapshots::reset_snapshot(app),
        ImportRequest::Empty => None,
    };
    let loading = || state.active_volumes(app).filter(|volume| !volume.is_standby);
    let replaced = loading().filter(|it| options.volume.is_none_or(|chosen| chosen == it.id));
    let nodes = replaced.filter_map(|it| state.node(&it.node)).filter(|it| it.is_schedulable());
    let nodes: Vec<NodeId> = nodes.map(|it| it.id().clone()).collect();
    let active = loading().map(|volume| (volume.id, volume.data_id()));
    let missing = app.missing.iter().map(|volume| (volume.id, volume.first_id.unwrap_or(volume.id)));
    let volumes: BTreeMap<InstanceId, InstanceId> = active.chain(missing).collect();
    let base_ids: Vec<_> = state.base_ids(&id).collect();
    drop(state);
    let source = match name {
        Some(name) if !std::iter::once(&id).chain(&base_ids).any(|it| name.is_for(it)) => {
            let group = name.name.parent();
            return Err(Error::NotImportable(format!(
                "snapshot {name} is for apps in {group}; take one with a name in a group that contains {id}"
            )));
        }
        Some(SnapshotName { name, taken: Some(at) }) if windows.is_some() => {
            windows.map(|windows| windows.validate(&name, at, &spec, &nodes)).transpose()?
        }
        Some(name) => {
            let stores = data::list_named(api, &name).await;
            check_one_instance(&name, &id, &volumes, options.volume, &stores)?;
            Some(validate_snapshot_or_moment(api, name, &spec, &nodes, &stores).await?)
        }
        None => None,
    };
    api.submit(request, Command::ChangeVolumes { change: VolumeChange::Import { app: id.clone(), source, options } })
        .await?;
    Ok(json(StatusCode::ACCEPTED, &latest(api, &id).await?))
}

/// `DELETE /v3/imports/{id}`
pub(crate) async fn cancel(api: &Api, request: &Request) -> Result<Response, Error> {
    let id = app_id(request)?;
    api.submit(request, Command::ChangeVolumes { change: VolumeChange::CancelImport { app: id.clone() } }).await?;
    ok(&latest(api, &id).await?)
}

pub(super) fn app_id(request: &Request) -> Result<AppId, Error> {
    AppId::parse(&request.params.path).map_err(|error| Error::Argument(format!("invalid app id: {error}")))
}

async fn latest(api: &Api, id: &AppId) -> Result<v3::Import, Error> {
    let state = api.state().await?;
    let app = state.live_app(id).ok_or_else(|| Error::no_app(id))?;
    render::latest_import(&state, app).ok_or_else(|| Error::NotFound(Missing::Other, format!("{id} has had no import")))
}

/// Returns whether an import needs `force` only because of lost nodes, and will retain the volumes on them. The CLI of
/// 0.3.0 cannot send `force`, and its own server accepted such an import.
fn can_leave_lost_nodes(state: &State, app: &App) -> bool {
    let mut unreachable =
        state.active_volumes(app).filter(|volume| state.unreachable_writer(volume).is_some()).peekable();
    state.supports(MISSING_VOLUMES)
        && state.volume_retention_ms() > 0
        && app.replication.is_none()
        && unreachable.peek().is_some()
        && unreachable.all(|volume| state.node(&volume.node).is_some_and(|node| node.is_lost()))
}

/// Rejects a name with snapshots of several volumes for an app that has several `volumes`. Its newest snapshot could
/// give one instance the data of another. `volumes` has the ID under which each one's snapshots are recorded.
fn check_one_instance(
    name: &SnapshotName,
    app: &AppId,
    volumes: &BTreeMap<InstanceId, InstanceId>,
    chosen: Option<InstanceId>,
    stores: &Stores,
) -> Result<(), Error> {
    let listed = stores.iter().flat_map(|(_, list)| list.iter().flatten());
    let named = listed.filter(|(snapshot, state)| snapshot.name == name.name && *state == DataState::Kept);
    let named: Vec<&DataSnapshot> = named.map(|(snapshot, _)| snapshot).collect();
    let of_volume =
        |volume: InstanceId| named.iter().filter(move |snapshot| snapshot.origin.volume == Some(volumes[&volume]));
    let n_sources = volumes.keys().filter(|volume| of_volume(**volume).next().is_some()).count();
    let is_ambiguous = n_sources > 1 || data::select(name, stores).is_err();
    if name.taken.is_some() || volumes.len() < 2 || !is_ambiguous {
        return Ok(());
    }
    let commands = volumes.keys().filter(|volume| chosen.is_none_or(|id| id == **volume)).filter_map(|volume| {
        let usable = of_volume(*volume).filter(|snapshot| !snapshot.has_failed_verification());
        let newest = usable.max_by_key(|snapshot| snapshot.taken)?;
        Some(format!("`ekiden data import {app} {} --volume {volume}`", newest.id()))
    });
    let commands = commands.collect::<Vec<_>>().join(" or ");
    let advice = if commands.is_empty() {
        "Choose one from `ekiden data list`".to_owned()
    } else {
        format!("To restore one volume from its own newest snapshot, run {commands}")
    };
    Err(Error::NotImportable(format!(
        "the name {} is ambiguous, because each instance of {app} has its own volume and snapshots; nothing was \
         changed. {advice}. Without `--volume`, an import replaces every volume",
        name.name
    )))
}

/// A name with a time at which no snapshot was taken refers to that moment of a continuous backup, as after `--at`.
async fn validate_snapshot_or_moment(
    api: &Api,
    name: SnapshotName,
    spec: &AppSpec,
    nodes: &[NodeId],
    stores: &Stores,
) -> Result<ImportSource, Error> {
    if let (Some(at), None) = (name.taken, data::select(&name, stores)?) {
        let windows = Windows::list_named(api, Some(vec![name.name.clone()])).await;
        if windows.has(&name.name) {
            return windows.validate(&name.name, at, spec, nodes);
        }
        if let Some((node, error)) = windows.failures().next().filter(|_| spec.is_postgres()) {
            let problem = format!("cannot list the continuous backups on node {node}: {error}");
            return Err(Error::NoData(format!("{problem}; nothing was changed")));
        }
    }
    validate(name, spec, nodes, stores)
}

/// Finds the snapshot and checks that the app can load it on each of `nodes`.
fn validate(name: SnapshotName, spec: &AppSpec, nodes: &[NodeId], stores: &Stores) -> Result<ImportSource, Error> {
    let selected = data::select(&name, stores)?.map(DataSnapshot::id);
    let listed = stores.iter().flat_map(|(node, list)| list.iter().flatten().map(move |it| (node, &it.0, &it.1)));
    let stored = listed.filter(|it| matches!(it.2, DataState::Kept | DataState::Broken(_)));
    let copies: Vec<_> = stored.filter(|it| selected == Some(it.1.id())).collect();
    for (node, list) in stores {
        // A store that cannot be listed may have the snapshot, or a newer one.
        if let Err(error) = list
            && (nodes.contains(node) || name.taken.is_none() || copies.is_empty())
        {
            return Err(Error::NoData(format!(
                "cannot list the snapshots on node {node}: {error}; nothing was changed"
            )));
        }
    }
    let silent = nodes.iter().find(|node| stores.iter().all(|it| it.0 != **node));
    if silent.is_some() || stores.is_empty() {
        let agent = silent.map_or("no agent is".to_owned(), |it| format!("the agent of node {it} is not"));
        return Err(Error::NoData(format!("cannot list the snapshots: {agent} connected; nothing was changed")));
    }
    let Some(&(source, snapshot, _)) = copies.first() else {
        let text =
            format!("there is no snapshot {name}; nothing was changed. Run `ekiden data list` to see all snapshots");
        return Err(Error::NotFound(Missing::Other, text));
    };
    let damage = copies.iter().filter(|it| nodes.is_empty() || nodes.contains(it.0)).find_map(|it| match it.2 {
        DataState::Broken(why) => Some(why.clone()),
        _ => None,
    });
    let elsewhere = nodes.iter().find(|node| copies.iter().all(|it| it.0 != *node)).map(|node| {
        format!("it is stored on node {source}, but the app's volume is on node {node}; configure a shared store")
    });
    match damage.or(elsewhere).or_else(|| mismatch(snapshot, spec)) {
        Some(why) => {
            Err(Error::NotImportable(format!("cannot import snapshot {}: {why}; nothing was changed", snapshot.id())))
        }
        None => Ok(ImportSource { taken: snapshot.taken, requested: name }),
    }
}

/// Returns why the app cannot load the snapshot, if it cannot.
fn mismatch(snapshot: &DataSnapshot, spec: &AppSpec) -> Option<String> {
    let id = &spec.id;
    if snapshot.volumes.is_empty() {
        let has_command = spec.policy.settings.data_restore.is_set();
        return (!has_command).then(|| format!("it is a dump, and {id} has no restore command (`data.restore`)"));
    }
    let paths: Vec<&str> = spec.persistent_volumes().map(|it| it.container_path.as_str()).collect();
    let overlaps = snapshot.volumes.iter().any(|it| paths.contains(&it.as_str()));
    (!overlaps).then(|| {
        format!("it contains the volumes [{}], but {id} has [{}]", snapshot.volumes.join(", "), paths.join(", "))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::{PersistentVolume, Timestamp, Volume, VolumeMode};

    fn snapshot(taken: u64, volumes: &[&str], state: DataState) -> (DataSnapshot, DataState) {
        let (name, app) = (PathId::parse("/db").unwrap(), AppId::parse("/db").unwrap());
        let volumes = volumes.iter().map(ToString::to_string).collect();
        (
            DataSnapshot {
                name,
                taken: Timestamp(taken),
                app,
                volumes,
                bytes: 1,
                kept_bytes: 1,
                origin: cluster::SnapshotOrigin::default(),
                verification: None,
                verification_attempt: None,
                format: model::SnapshotFormat::default(),
            },
            state,
        )
    }

    /// Validates for an app with a volume at `/data` on node `n1`.
    fn check(taken: Option<u64>, stores: &Stores) -> Result<u64, String> {
        let mut spec = cluster::testing::app("/db", 0);
        let volume = PersistentVolume { container_path: "/data".to_owned(), size_mib: 1, mode: VolumeMode::Rw };
        spec.run.volumes = vec![Volume::Persistent(volume)];
        let name = SnapshotName { name: PathId::parse("/db").unwrap(), taken: taken.map(Timestamp) };
        validate(name, &spec, &[NodeId::new("n1")], stores).map(|it| it.taken.0).map_err(|it| it.to_string())
    }

    #[test]
    fn pins_the_newest_complete_snapshot() {
        let kept = |taken| snapshot(taken, &["/data"], DataState::Kept);
        let own = (NodeId::new("n1"), Ok(vec![kept(1), kept(2), snapshot(3, &["/data"], DataState::Making)]));
        assert_eq!(check(None, std::slice::from_ref(&own)), Ok(2));
        assert_eq!(check(Some(1), &[own, (NodeId::new("n2"), Err("timeout".to_owned()))]), Ok(1));
    }

    #[test]
    fn rejects_every_snapshot_that_cannot_be_loaded() {
        let on = |node: &str, list| (NodeId::new(node), Ok(list));
        let failing = |node: &str| (NodeId::new(node), Err("access denied".to_owned()));
        let kept = |volumes: &[&str]| snapshot(1, volumes, DataState::Kept);
        let broken = snapshot(2, &[], DataState::Broken("truncated".to_owned()));
        let of_volume = |n| {
            let (mut snapshot, state) = snapshot(n, &["/data"], DataState::Kept);
            snapshot.origin.volume = Some(cluster::InstanceId::derive(cluster::ClusterId(1), n, 0));
            (snapshot, state)
        };
        for (stores, expected) in [
            (vec![on("n1", vec![of_volume(2)]), on("n2", vec![of_volume(1)])], "is ambiguous"),
            (vec![on("n1", vec![])], "there is no snapshot"),
            (vec![on("n1", vec![kept(&[])])], "no restore command"),
            (vec![on("n1", vec![kept(&["/other"])])], "the volumes [/other]"),
            (vec![on("n1", vec![kept(&["/data"]), broken])], "truncated"),
            (vec![on("n1", vec![]), on("n2", vec![kept(&["/data"])])], "stored on node n2"),
            (vec![failing("n1")], "access denied"),
            (vec![on("n1", vec![kept(&["/data"])]), failing("n2")], "access denied"),
            (vec![on("n2", vec![kept(&["/data"])])], "node n1 is not connected"),
        ] {
            let error = check(None, &stores).unwrap_err();
            assert!(error.contains(expected) && error.contains("nothing was changed"), "{error}");
        }
    }
}
