//! An API client for the tests.

use super::http::{self, HttpResponse};
use super::wait::{eventually, seconds};
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::time::Duration;

/// The timeout for a small deployment on a busy host.
pub(crate) const DEPLOY_TIMEOUT: Duration = seconds(60);

/// One server's API.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Cluster {
    pub(crate) http: SocketAddr,
}

/// A running task.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Task {
    pub(crate) id: String,
    pub(crate) version: String,
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) healthy: bool,
}

impl Task {
    /// Returns the instance id.
    pub(crate) fn instance(&self) -> &str {
        self.id.rsplit_once('.').map_or(&self.id, |(_, it)| it)
    }

    pub(crate) fn address(&self) -> SocketAddr {
        SocketAddr::new(self.host.parse().expect("tests run on the loopback"), self.port)
    }
}

impl Cluster {
    /// Sends a request. Panics if there is no response.
    #[track_caller]
    pub(crate) fn send(&self, method: &str, path: &str, body: &Value) -> HttpResponse {
        let body = if body.is_null() { Vec::new() } else { body.to_string().into_bytes() };
        match http::send(self.http, method, path, &body) {
            Ok(response) => response,
            Err(error) => panic!("{method} {path}: {error}"),
        }
    }

    #[track_caller]
    pub(crate) fn get(&self, path: &str) -> Value {
        self.send("GET", path, &Value::Null).ok_json()
    }

    #[track_caller]
    pub(crate) fn post(&self, path: &str, body: &Value) -> Value {
        self.send("POST", path, body).ok_json()
    }

    /// Updates fields of an app, or creates it.
    #[track_caller]
    pub(crate) fn put(&self, app: &str, body: &Value) -> Value {
        self.send("PUT", &format!("/v2/apps{app}"), body).ok_json()
    }

    #[track_caller]
    pub(crate) fn delete(&self, path: &str) -> Value {
        self.send("DELETE", path, &Value::Null).ok_json()
    }

    #[track_caller]
    pub(crate) fn app(&self, id: &str) -> Value {
        self.get(&format!("/v2/apps{id}"))["app"].take()
    }

    /// Returns the app's running tasks, sorted by id.
    #[track_caller]
    pub(crate) fn tasks(&self, app: &str) -> Vec<Task> {
        let app = self.app(app);
        let mut tasks: Vec<Task> = list(&app["tasks"]).filter(|it| it["state"] == "TASK_RUNNING").map(task).collect();
        tasks.sort();
        tasks
    }

    /// Waits until the app has exactly `instances` tasks, all healthy, and no deployment.
    #[track_caller]
    pub(crate) fn settled(&self, app: &str, instances: usize) -> Vec<Task> {
        self.settled_within(app, instances, DEPLOY_TIMEOUT)
    }

    #[track_caller]
    pub(crate) fn settled_within(&self, app: &str, instances: usize, limit: Duration) -> Vec<Task> {
        eventually(&format!("{instances} healthy instances of {app}"), limit, || {
            let it = self.app(app);
            let tasks = self.tasks(app);
            let deployments = list(&it["deployments"]).count();
            let is_settled = deployments == 0 && list(&it["tasks"]).count() == instances;
            if is_settled && tasks.len() == instances && tasks.iter().all(|it| it.healthy) {
                return Ok(tasks);
            }
            Err(format!("{deployments} deployments, {}", it["tasks"]))
        })
    }

    /// Creates an app and waits until it is healthy.
    #[track_caller]
    pub(crate) fn deploy(&self, app: &Value) -> Vec<Task> {
        self.post("/v2/apps", app);
        let instances = app["instances"].as_u64().expect("a number") as usize;
        self.settled(app["id"].as_str().expect("an id"), instances)
    }

    /// Removes an app and waits for the deployment.
    #[track_caller]
    pub(crate) fn remove(&self, app: &str) {
        self.delete(&format!("/v2/apps{app}"));
        self.wait_for_deployments();
    }

    /// Waits until no deployment is in progress.
    #[track_caller]
    pub(crate) fn wait_for_deployments(&self) {
        eventually("no deployment is in progress", DEPLOY_TIMEOUT, || {
            let deployments = self.get("/v2/deployments");
            if deployments == json!([]) { Ok(()) } else { Err(deployments) }
        });
    }

    /// Returns an integer metric by its name and labels as printed, or 0 if it is absent.
    #[track_caller]
    pub(crate) fn metric(&self, name: &str) -> u64 {
        let response = self.send("GET", "/metrics/prometheus", &Value::Null).text();
        let found = response.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse::<f64>().ok());
        found.map_or(0, |it| it as u64)
    }
}

fn task(it: &Value) -> Task {
    let results: Vec<_> = list(&it["healthCheckResults"]).collect();
    Task {
        id: text(&it["id"]).to_owned(),
        version: text(&it["version"]).to_owned(),
        host: text(&it["host"]).to_owned(),
        port: it["ports"][0].as_u64().map_or(0, |it| it as u16),
        healthy: !results.is_empty() && results.iter().all(|it| it["alive"] == true),
    }
}

/// Iterates over an array. Any other value is empty.
pub(crate) fn list(it: &Value) -> impl Iterator<Item = &Value> {
    it.as_array().into_iter().flatten()
}

/// Returns a string value, or an empty string.
pub(crate) fn text(it: &Value) -> &str {
    it.as_str().unwrap_or_default()
}
