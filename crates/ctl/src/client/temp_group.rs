//! The temporary group of a one-off command or a build.

use super::remote::Request;
use super::session::Session;
use crate::error::Result;
use serde_json::{Map, Value, json};
use std::hash::{BuildHasher as _, RandomState};
use std::time::Duration;
use wire::v3::{DeployResponse, Deployment, EnvironmentList, EnvironmentRequest};

/// A group that expires by itself if the CLI does not remove it.
pub(crate) struct TempGroup {
    pub(crate) path: String,
    /// Whether it is inside an existing environment.
    is_nested: bool,
}

impl TempGroup {
    /// Creates a group in `parent`. With `network_of`, it shares that app's network.
    pub(crate) async fn create(
        session: &Session<'_>,
        parent: &str,
        network_of: Option<&str>,
        ttl: Duration,
    ) -> Result<Self> {
        // The failure of a job in a group with such a name is not listed as a problem.
        let path = format!("{parent}/run-{:08x}", RandomState::new().hash_one(()) as u32);
        let (list, _) = session.request::<EnvironmentList>(Request::get("/v3/environments")).await?;
        // Environments cannot be nested. A group inside one is removed with it.
        let is_nested = list.environments.iter().any(|outer| path.starts_with(&format!("{}/", outer.path)));
        if !is_nested {
            put_environment(session, &path, network_of, ttl).await?;
        }
        Ok(Self { path, is_nested })
    }

    /// Deploys the group's job. If that fails, it removes the group.
    pub(crate) async fn start(&self, session: &Session<'_>, job: Map<String, Value>) -> Result<Deployment> {
        let key = format!("{:016x}", RandomState::new().hash_one(&self.path));
        let request = Request::post("/v3/deploy", json!({ "apps": [job] }).to_string()).idempotency_key(key);
        let deployed = session.request::<DeployResponse>(request).await;
        if deployed.is_err() {
            self.remove(session).await?;
        }
        Ok(deployed?.0.deployment)
    }

    pub(crate) async fn remove(&self, session: &Session<'_>) -> Result<()> {
        if self.is_nested {
            let request = Request::delete(format!("/v2/groups{}", self.path)).with_flag("force", true);
            return session.request_optional::<Value>(request).await.map(drop);
        }
        session.request_empty(Request::delete(format!("/v3/environments{}", self.path))).await
    }
}

/// Creates or extends an empty environment. With `network_of`, it shares that app's network.
pub(crate) async fn put_environment(
    session: &Session<'_>,
    path: &str,
    network_of: Option<&str>,
    ttl: Duration,
) -> Result<()> {
    let put = |network_of| {
        let body = EnvironmentRequest { ttl: Some(format!("{}s", ttl.as_secs())), network_of, ..Default::default() };
        session.request::<Value>(Request::put(format!("/v3/environments{path}"), json!(body).to_string()))
    };
    match put(network_of.map(str::to_owned)).await {
        // An older server rejects the field, and isolates nothing.
        Err(err) if err.violations.iter().any(|(field, _)| field == "/networkOf") => put(None).await.map(drop),
        result => result.map(drop),
    }
}
