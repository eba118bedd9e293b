//! Locks and pins.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Answer of `GET /v3/locks`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LockList {
    /// The locks and pins, oldest first.
    pub locks: Vec<Lock>,
}

/// What somebody holds against changes by others, or what stays at a version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Lock {
    /// Its name.
    pub id: String,
    /// The app, pod or group that it is on; a group with everything in it.
    pub path: String,
    /// `manual`: only its owner changes what is there. `pin`: the definition stays, whoever asks.
    pub kind: String,
    /// Who has it.
    pub owner: String,
    /// Why.
    pub reason: String,
    /// Where to read more.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
    /// Since when.
    pub since: String,
    /// Until when; absent: until somebody ends it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
    /// The version that a pin holds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
}

/// Body of `POST /v3/locks`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(example = LockRequest::example())]
pub struct LockRequest {
    /// An app, a pod or a group.
    pub path: String,
    /// `manual`, the default, or `pin`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// Why. Needed for a new manual lock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// For how long, such as `90m`: 2 hours unless it is said, a week at most; a pin holds until it is ended.
    #[serde(default, rename = "for", skip_serializing_if = "Option::is_none")]
    pub lasts: Option<String>,
    /// Where to read more, such as an issue or a build.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
}

impl LockRequest {
    fn example() -> Self {
        let text = |it: &str| Some(it.to_owned());
        let (reason, lasts) = (text("load test"), text("2h"));
        Self { path: "/pay".to_owned(), kind: None, reason, lasts, link: None }
    }
}
