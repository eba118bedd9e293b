//! Finds the backing services among a cluster's apps.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::text;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use wire::definition::PASSWORD_SUFFIX;
use wire::v3::ReplicatedService;

/// A backing service.
#[derive(Debug, Serialize)]
pub(super) struct BackingService {
    pub(super) id: String,
    /// The type and major version.
    #[serde(rename = "type")]
    pub(super) kind: String,
    /// The path of the secret that holds the password.
    pub(super) secret: Option<String>,
    /// The apps that depend on it.
    pub(super) apps: Vec<String>,
    /// The primary and the standbys, if it is replicated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) replication: Option<ReplicatedService>,
    #[serde(skip)]
    pub(super) connect: Option<String>,
}

/// The parts of `GET /v2/apps` that describe services.
#[derive(Deserialize)]
struct Definitions {
    apps: Vec<Definition>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Definition {
    id: String,
    labels: BTreeMap<String, String>,
    dependencies: Vec<String>,
    secrets: BTreeMap<String, SecretSource>,
}

#[derive(Deserialize)]
struct SecretSource {
    source: String,
}

/// Returns all services that the caller can see.
pub(super) async fn all(session: &Session<'_>) -> Result<Vec<BackingService>> {
    let (Definitions { apps }, _) = session.request(Request::get("/v2/apps")).await?;
    let mut users: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for app in &apps {
        for dependency in &app.dependencies {
            users.entry(dependency).or_default().push(app.id.clone());
        }
    }
    // Servers of earlier releases lack the route.
    let is_replicated = |app: &Definition| wire::settings::from_labels(&app.labels).replica_command.is_set();
    let replicated =
        if apps.iter().any(is_replicated) { super::replicas::fetch(session, "/").await? } else { Vec::new() };
    let service = |app: &Definition| {
        let secret = format!("{}{PASSWORD_SUFFIX}", app.id);
        let settings = wire::settings::from_labels(&app.labels);
        Some(BackingService {
            kind: settings.backing_service.get()?.clone(),
            id: app.id.clone(),
            secret: app.secrets.values().any(|it| text::app_id(&it.source) == secret).then_some(secret),
            apps: users.get(app.id.as_str()).cloned().unwrap_or_default(),
            replication: replicated.iter().find(|service| service.app == app.id).cloned(),
            connect: settings.connect_command.get().cloned(),
        })
    };
    Ok(apps.iter().filter_map(service).collect())
}

/// Returns the service with this ID.
pub(super) async fn find(session: &Session<'_>, typed: &str) -> Result<BackingService> {
    let id = text::app_id(typed);
    all(session).await?.into_iter().find(|it| it.id == id).ok_or_else(|| {
        Error::new(Kind::NotFound, format!("no service named {id}")).hint("run `ekiden service list` to list services")
    })
}
