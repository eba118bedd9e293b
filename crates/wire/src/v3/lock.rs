//! Locks and pins.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Response of `GET /v3/locks`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LockList {
    /// The locks and pins, oldest first.
    pub locks: Vec<Lock>,
}

/// A lock, which blocks changes by other users, or a pin, which keeps an app at a version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Lock {
    /// The lock ID.
    pub id: String,
    /// The locked app, pod or group. A group lock covers the group's contents.
    pub path: String,
    /// `manual` allows changes only by the owner. `pin` blocks definition changes by anyone.
    pub kind: String,
    /// The user who holds it.
    pub owner: String,
    /// The reason for the lock.
    pub reason: String,
    /// A related URL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
    /// When it was acquired.
    pub since: String,
    /// The expiry time. Absent means no expiry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
    /// The pinned version.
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
    /// The reason. Required for a new manual lock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Duration, such as `90m`, up to a week. Default: 2 hours for a lock and no expiry for a pin.
    #[serde(default, rename = "for", skip_serializing_if = "Option::is_none")]
    pub lasts: Option<String>,
    /// A related URL, such as an issue or a build.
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
