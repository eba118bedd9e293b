//! Environments: groups that go as a whole, such as the preview of a pull request.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Answer of `GET /v3/environments`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct EnvironmentList {
    /// The environments, by path.
    pub environments: Vec<Environment>,
}

/// A group that goes with all that is in it, when its time is over or somebody ends it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Environment {
    /// The group.
    pub path: String,
    /// The group whose apps stand in for those that it does not have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub base: Option<String>,
    /// Who has made it.
    pub owner: String,
    /// Where to read more, such as a pull request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
    /// Since when it is there.
    pub since: String,
    /// Until when; absent: until somebody ends it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
    /// Whether its time is over, and what is left of it is on its way out.
    #[serde(default)]
    pub ending: bool,
    /// Whether all of its apps were put to sleep: they run nothing, and keep their data.
    #[serde(default)]
    pub asleep: bool,
    /// When that happens by itself, unless somebody changes something in it before; absent: it does not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sleeps_at: Option<String>,
    /// Its apps and pods, by id.
    pub apps: Vec<EnvironmentApp>,
}

/// An app of an environment, and where it is found.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct EnvironmentApp {
    /// Its id.
    pub id: String,
    /// How it is, in one word.
    pub status: String,
    /// Its image.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// Its names in Consul.
    pub services: Vec<String>,
    /// Where its instances are that run: host and first port of each.
    pub addresses: Vec<String>,
}

/// Body of `PUT /v3/environments/{id}`. What is not said of one that is there stays as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(example = EnvironmentRequest::example())]
#[serde(rename_all = "camelCase")]
pub struct EnvironmentRequest {
    /// The group whose apps are copied, and stand in for those that are not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub base: Option<String>,
    /// For how long from now on, such as `72h`, 90 days at most; a new one is there until somebody ends it unless it is said.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl: Option<String>,
    /// Its apps are put to sleep when nobody has changed anything in it for so long, such as `8h`; `0s`: never, like a new one
    /// of which it is not said.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sleep_after: Option<String>,
    /// Put all of its apps to sleep, or wake those that sleep, as many instances of each as before. Not together with `apps`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub asleep: Option<bool>,
    /// Where to read more, such as a pull request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
    /// Whether all apps of the base are copied, and not only those that are named.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub full: Option<bool>,
    /// Whether deployments that hold one of the apps are superseded; it is 409 otherwise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub force: Option<bool>,
    /// Run the copies' release commands even if they could migrate a database of the base; such a request is 422 otherwise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allow_base_migration: Option<bool>,
    /// Copy the apps without their release commands. Takes precedence over `allowBaseMigration`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub skip_release: Option<bool>,
    /// The apps that are copied, by their ids in the base, such as `pay/api`. Those that are there already and are not named
    /// stay as they are.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub apps: BTreeMap<String, CopyRequest>,
}

/// In what a copy is to differ from its original.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CopyRequest {
    /// Another image.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// How many instances; one unless it is said.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instances: Option<u32>,
    /// Further variables, or others.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, String>,
    /// The snapshot with which its volumes begin, such as `/staging-db@latest`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data: Option<String>,
}

impl EnvironmentRequest {
    fn example() -> Self {
        let text = |it: &str| Some(it.to_owned());
        let api = CopyRequest { image: text("registry.example/pay-api:pr-1423"), ..CopyRequest::default() };
        let apps = [("pay/api".to_owned(), api)].into();
        Self { base: text("/staging"), ttl: text("72h"), apps, ..Self::default() }
    }
}
