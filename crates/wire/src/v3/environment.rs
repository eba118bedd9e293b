//! Environments: groups that are removed as a unit, such as pull request previews.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Response of `GET /v3/environments`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct EnvironmentList {
    /// The environments, sorted by path.
    pub environments: Vec<Environment>,
}

/// A group that is removed with all its contents when it expires or is deleted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Environment {
    /// The group's path.
    pub path: String,
    /// The base group, which provides the apps that the environment does not have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub base: Option<String>,
    /// The app whose service names and isolation its apps share.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub network_of: Option<String>,
    /// The user who created it.
    pub owner: String,
    /// A related URL, such as a pull request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
    /// The creation time.
    pub since: String,
    /// The expiry time. Absent means no expiry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
    /// Whether it has expired and is being removed.
    #[serde(default)]
    pub ending: bool,
    /// Whether all its apps are sleeping or suspended. They run no instances but keep their data.
    #[serde(rename = "asleep", default)]
    pub suspended: bool,
    /// Whether it is sleeping, so that a request wakes it. A suspended environment must be resumed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub wakes_on_request: bool,
    /// When it goes to sleep without further changes or traffic, give or take five minutes. Absent means never.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sleeps_at: Option<String>,
    /// Its apps and pods, sorted by ID.
    pub apps: Vec<EnvironmentApp>,
    /// What it shares with its base.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub shared: Vec<SharedResource>,
    /// Whether its jobs and release commands may change the data that it shares.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allow_base_migration: bool,
    /// Whether it is a preview that gets no URLs, because the cluster has no domain.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_domain: bool,
}

/// Something that both an environment and its base use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SharedResource {
    /// `data` for an app that stores data, `app` for any other, `address` for a variable with a database's address,
    /// `volume` or `secret`.
    pub kind: String,
    /// Its path or name.
    pub name: String,
}

/// An app in an environment, with its addresses.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct EnvironmentApp {
    /// The app's path.
    pub id: String,
    /// The app's status.
    pub status: String,
    /// Its image.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// Its service names in Consul.
    pub services: Vec<String>,
    /// Its full service name, if gateways provide service addresses.
    #[serde(default, rename = "serviceAddress", skip_serializing_if = "Option::is_none")]
    pub service_address: Option<String>,
    /// The host and first port of each running instance.
    pub addresses: Vec<String>,
    /// The URLs of its routes.
    #[serde(default)]
    pub urls: Vec<String>,
}

/// Body of `PUT /v3/environments/{id}`. Omitted fields of an existing environment are unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(example = EnvironmentRequest::example())]
#[serde(rename_all = "camelCase")]
pub struct EnvironmentRequest {
    /// The base group. Its apps are copied, or used in place if they are not copied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub base: Option<String>,
    /// An app in the environment's parent group. The environment's apps then find and reach whatever that app does,
    /// instead of being isolated. Needs access to the app, cannot change later, and cannot be combined with `base`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub network_of: Option<String>,
    /// Lifetime from now, such as `72h`, up to 90 days. By default, a new environment does not expire.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl: Option<String>,
    /// Put the apps to sleep after this long without changes or traffic, such as `8h`. `0s`, the default for a new
    /// environment, means never.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sleep_after: Option<String>,
    /// `true` suspends all apps, and `false` resumes them with their previous instance counts. Cannot be combined with
    /// `apps`.
    #[serde(rename = "asleep", default, skip_serializing_if = "Option::is_none")]
    pub suspended: Option<bool>,
    /// A related URL, such as a pull request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
    /// Copy all apps of the base, not only those in `apps`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub full: Option<bool>,
    /// Supersede deployments that lock any of the apps, instead of failing with 409.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub force: Option<bool>,
    /// Run jobs and release commands even if they could change data of the base; they are rejected otherwise. It lasts
    /// until a request sets it to `false`, or copies apps without it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allow_base_migration: Option<bool>,
    /// Copy the apps without their release commands, and suspend the jobs that could change data of the base.
    /// Takes precedence over `allowBaseMigration`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub skip_release: Option<bool>,
    /// The apps to copy, by their IDs in the base, such as `pay/api`. Existing copies that are not listed are
    /// unchanged.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub apps: BTreeMap<String, CopyRequest>,
}

/// Overrides for a copied app.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CopyRequest {
    /// The image to use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// Number of instances. Default: 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instances: Option<u32>,
    /// Environment variables to add or override.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, String>,
    /// Files that replace all those of the original, as in an app's definition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub files: Option<BTreeMap<String, crate::v2::MountedFile>>,
    /// The snapshot to initialize its volumes from, such as `/staging-db@latest`.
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
