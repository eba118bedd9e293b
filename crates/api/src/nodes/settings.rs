//! Shows and changes the cluster settings. Their secrets are encrypted on arrival and never returned.

use super::{domain, edge_dns, notifications, recovery_key};
use crate::context::Api;
use crate::route_auth;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::Response;
use background::agents::{QUERY_CONCURRENCY, check_stores};
use cluster::{Command, State};
use futures::{StreamExt as _, stream};
use model::gateway::AuthMethod;
use model::protocol::{DataQuery, DeliveredStore, StoreReport};
use model::{
    DefaultsChange, NodeDefaults, NodeDescription, Plaintext, PreviewAuthChange, SnapshotKeySetting, StoreChange,
    StoreLocation, StoreSetting,
};
use wire::parse::{self, RequestedStore, SettingsRequest};
use wire::v3;

/// A node and its report, or why it has none.
struct Checked {
    node: NodeDescription,
    report: Result<StoreReport, String>,
}

/// `GET /v3/settings?check=`
pub(crate) async fn get(api: &Api, request: &Request) -> Result<Response, Error> {
    let state = api.state().await?;
    let checked = if request.query.flag("check", false)? { check_nodes(api, &state, None).await } else { Vec::new() };
    ok(&render(api, &state, checked))
}

/// `PATCH /v3/settings?force=`
pub(crate) async fn change(api: &Api, request: &Request) -> Result<Response, Error> {
    let force = request.query.flag("force", false)?;
    let mut requested = parse::cluster_settings(&request.object()?)?;
    domain::check(api, requested.domain.as_ref())?;
    let state = api.state().await?;
    let recovery = recovery_key::prepare(state.node_defaults(), &mut requested)?;
    let mut prepared = notifications::prepare(api, &state, &requested.notifications)?;
    let change = DefaultsChange { notifications: prepared.changes, recovery, ..encrypt(api, &requested)? };
    let change = DefaultsChange { edge_dns: edge_dns::prepare(api, &state, &requested.edge_dns)?, ..change };
    edge_dns::test(api, &state, &requested.edge_dns, &change).await?;
    // Nodes are not asked about a change that would be rejected anyway.
    let changed = state.node_defaults().changed(change.clone()).map_err(|error| Error::Argument(error.to_string()))?;
    if let Some(PreviewAuthChange::Require(method)) = &change.preview_auth {
        let problem = route_auth::problem(&api.control, api.config.login.is_some(), &state, method);
        problem.map_or(Ok(()), |why| Err(Error::Argument(format!("cannot protect previews: {why}"))))?;
        if let AuthMethod::Basic { secret } = method
            && state.secret(secret).is_none()
        {
            return Err(Error::Argument(format!(
                "the secret '{secret}' does not exist: set it with `ekiden secret set`"
            )));
        }
    }
    if let Some(RequestedStore::Shared(store)) = requested.store.as_ref().filter(|_| !force && !changed.is_drill) {
        require_writable(&check_nodes(api, &state, Some(store)).await)?;
    }
    if changed.recovery.is_some() && (change.store.is_some() || state.node_defaults().recovery.is_none()) && !force {
        recovery_key::require_usable_store(api, state.cluster(), &changed).await?;
    }
    api.submit(request, Command::SetNodeDefaults { change: Box::new(change) }).await?;
    let state = api.state().await?;
    let store = state.node_defaults().store.as_ref().map(|store| store.location.to_string());
    let by = request.principal().requester().name.clone();
    tracing::info!(exec = state.node_defaults().exec, store, by, "changed the cluster settings");
    let mut settings = render(api, &state, Vec::new());
    for channel in &mut settings.notifications.channels {
        channel.signing_secret = prepared.generated.remove(&channel.name);
    }
    ok(&settings)
}

fn encrypt(api: &Api, requested: &SettingsRequest) -> Result<DefaultsChange, Error> {
    let seal =
        |value: &Plaintext| api.control.seal(&NodeDefaults::secret_path(), value).map_err(Error::EncryptionFailed);
    let store = match &requested.store {
        None => None,
        Some(RequestedStore::NodeDirectories) => Some(StoreChange::UseNodeDirectories),
        Some(RequestedStore::Shared(store)) => Some(StoreChange::Use(StoreSetting {
            location: store.location.clone(),
            secret_access_key: store.secret_access_key.0.as_ref().map(seal).transpose()?,
        })),
    };
    let mut keys = Vec::new();
    for key in &requested.keys {
        keys.push(SnapshotKeySetting { id: recovery_key::key_id(key), sealed: seal(key)? });
    }
    Ok(DefaultsChange {
        exec: requested.exec,
        store,
        keys,
        forget_store: requested.forget_store.clone(),
        preview_auth: requested.preview_auth.clone(),
        preview_allow: requested.preview_allow.clone(),
        domain: requested.domain.clone(),
        ..DefaultsChange::default()
    })
}

/// Has every node check its stores, or `candidate` if there is one.
async fn check_nodes(api: &Api, state: &State, candidate: Option<&DeliveredStore>) -> Vec<Checked> {
    let query = DataQuery::CheckStores(candidate.cloned().map(Box::new));
    let nodes: Vec<NodeDescription> = state.nodes().map(|node| NodeDescription::clone(&node.description)).collect();
    let checks = stream::iter(nodes).map(|node| check_node(api, node, query.clone()));
    checks.buffered(QUERY_CONCURRENCY).collect().await
}

async fn check_node(api: &Api, node: NodeDescription, query: DataQuery) -> Checked {
    let report = check_stores(&api.control, &node, query).await;
    Checked { node, report }
}

fn require_writable(checked: &[Checked]) -> Result<(), Error> {
    let mut failures = checked
        .iter()
        .filter_map(|checked| Some((&checked.node.id, checked.report.as_ref().ok()?.write_error.as_ref()?)));
    let Some((node, reason)) = failures.next() else { return Ok(()) };
    let others = match failures.count() {
        0 => String::new(),
        count => format!(" and {count} more"),
    };
    Err(Error::Argument(format!("nothing was changed, because the store fails on node {node}{others}: {reason}")))
}

fn render(api: &Api, state: &State, checked: Vec<Checked>) -> v3::ClusterSettings {
    let defaults = state.node_defaults();
    let store = |store: &StoreSetting| {
        let StoreLocation { url, endpoint, region, access_key_id } = store.location.clone();
        v3::SnapshotStore { url, endpoint, region, access_key_id, secret_access_key: None }
    };
    v3::ClusterSettings {
        cluster: state.cluster().to_string(),
        exec: defaults.exec,
        snapshot_store: defaults.store.as_ref().map(store),
        earlier_stores: defaults.earlier_stores.iter().map(store).collect(),
        snapshot_key_ids: defaults.keys.iter().map(|key| key.id.clone()).collect(),
        recovery: api.config.tasks.store_backups.status(state),
        drill: defaults.is_drill,
        preview_auth: defaults.previews.auth.as_ref().map(render_auth),
        preview_allow: defaults.previews.allow.iter().map(ToString::to_string).collect(),
        domain: domain::render(api, state),
        edge_dns: edge_dns::render(api, state),
        notifications: notifications::render(api, state),
        nodes: checked.into_iter().map(|checked| render_node(defaults, checked)).collect(),
    }
}

fn render_auth(method: &AuthMethod) -> v3::PreviewAuth {
    let (method, secret, users) = match method {
        AuthMethod::Basic { secret } => ("basic", Some(secret.to_string()), Vec::new()),
        AuthMethod::Oidc { allow } => ("oidc", None, allow.iter().map(ToString::to_string).collect()),
        AuthMethod::Forward(_) => ("forward", None, Vec::new()),
    };
    v3::PreviewAuth { method: method.to_owned(), secret, users }
}

fn render_node(defaults: &NodeDefaults, Checked { node, report }: Checked) -> v3::NodeSettings {
    let unchecked = report.as_ref().err().cloned();
    let report = report.unwrap_or_default();
    let overrides =
        [("exec", node.grants.allow_exec() || node.grants.forbid_exec()), ("snapshotStore", report.is_override)];
    v3::NodeSettings {
        node: node.id.to_string(),
        exec: defaults.allow_exec_on(&node),
        overrides: overrides.iter().filter(|(_, is_set)| *is_set).map(|(name, _)| (*name).to_owned()).collect(),
        snapshot_store: unchecked.is_none().then_some(report.url),
        snapshot_key_id: report.key_id,
        unchecked,
        write_error: report.write_error,
        read_errors: report.read_errors,
        unlisted_stores: report.unlisted,
        limitations: report.limitations,
    }
}
