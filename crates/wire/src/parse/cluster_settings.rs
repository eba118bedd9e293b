//! Parses changes of the cluster settings.

use super::Problems;
use super::lock::strict_result;
use super::notifications::{self, NotificationsRequest};
use super::read::Object;
use super::route_access;
use crate::v3::RecoveryKey;
use model::gateway::IpRange;
use model::protocol::{DeliveredSecret, DeliveredStore};
use model::{Plaintext, PreviewAuthChange, SNAPSHOT_KEY_CHARACTERS_MIN, StoreLocation};
use serde_json::{Map, Value};

/// The limit on each value. Agents get all settings in one message.
const VALUE_BYTES_MAX: usize = 1024;

/// A `PATCH /v3/settings` request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SettingsRequest {
    pub exec: Option<bool>,
    pub store: Option<RequestedStore>,
    pub keys: Vec<Plaintext>,
    pub recovery_key: Option<RecoveryKey>,
    pub forget_store: Option<String>,
    pub preview_auth: Option<PreviewAuthChange>,
    pub preview_allow: Option<Vec<IpRange>>,
    pub domain: Option<model::DomainChange>,
    pub edge_dns: super::EdgeDnsRequest,
    pub notifications: NotificationsRequest,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RequestedStore {
    Shared(DeliveredStore),
    NodeDirectories,
}

/// Parses the body of `PATCH /v3/settings`. Errors never include a secret.
///
/// # Errors
/// Returns all validation errors.
pub fn cluster_settings(body: &Map<String, Value>) -> Result<SettingsRequest, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(
        &mut problems,
        &[
            "exec",
            "snapshotStore",
            "snapshotKeys",
            "recoveryKey",
            "forgetStore",
            "previewAuth",
            "previewAllow",
            "domain",
            "edgeDns",
            "notifications",
        ],
    );
    let exec = object.boolean(&mut problems, "exec");
    let store = object.object(&mut problems, "snapshotStore").and_then(|object| store(&mut problems, &object));
    let keys = object.texts(&mut problems, "snapshotKeys").unwrap_or_default();
    if keys.iter().any(|key| key.len() < SNAPSHOT_KEY_CHARACTERS_MIN || !is_line(key)) {
        let rule = format!("each key must be a line of {SNAPSHOT_KEY_CHARACTERS_MIN} to {VALUE_BYTES_MAX} characters");
        problems.invalid("/snapshotKeys", format!("{rule}; `openssl rand -hex 32` prints one"));
    }
    let keys = keys.iter().map(|key| Plaintext::new(key.as_bytes())).collect();
    let recovery_key =
        object.object(&mut problems, "recoveryKey").and_then(|object| recovery_key(&mut problems, &object));
    let forget_store = line(&mut problems, &object, "forgetStore").map(|url| url.trim_end_matches('/').to_owned());
    let preview_auth = object.object(&mut problems, "previewAuth");
    let preview_auth = preview_auth.and_then(|object| route_access::preview_auth(&mut problems, &object));
    let preview_allow = route_access::each(&mut problems, &object, "previewAllow");
    let domain = super::domain::read(&mut problems, &object);
    let edge_dns = super::edge_dns::read(&mut problems, &object);
    let notifications = object.object(&mut problems, "notifications");
    let notifications = notifications.map(|object| notifications::read(&mut problems, &object)).unwrap_or_default();
    strict_result(
        problems,
        SettingsRequest {
            exec,
            store,
            keys,
            recovery_key,
            forget_store,
            preview_auth,
            preview_allow,
            domain,
            edge_dns,
            notifications,
        },
    )
}

fn store(problems: &mut Problems, object: &Object<'_>) -> Option<RequestedStore> {
    object.check_known(problems, &["url", "endpoint", "region", "accessKeyId", "secretAccessKey"]);
    let url = object.required_text(problems, "url")?.trim_end_matches('/').to_owned();
    let is_bucket = url.strip_prefix("s3://").is_some_and(|bucket| !bucket.starts_with('/'));
    if !is_line(&url) || !is_bucket && !url.starts_with('/') && url != "none" {
        problems.invalid(&object.at("url"), "must be s3://bucket/prefix, an absolute path, or none");
    }
    if !is_bucket && object.fields().count() > 1 {
        problems.invalid(object.path(), "an endpoint, a region and credentials apply only to an s3:// store");
    }
    let endpoint = line(problems, object, "endpoint").map(|url| url.trim_end_matches('/').to_owned());
    let is_http =
        |url: &String| url.parse::<http::Uri>().is_ok_and(|uri| matches!(uri.scheme_str(), Some("http" | "https")));
    if endpoint.as_ref().is_some_and(|url| !is_http(url) || url.contains('@')) {
        problems
            .invalid(&object.at("endpoint"), "must be a URL such as https://minio.example:9000, without a password");
    }
    let (access_key_id, secret) = (line(problems, object, "accessKeyId"), line(problems, object, "secretAccessKey"));
    if access_key_id.is_some() != secret.is_some() {
        problems.invalid(object.path(), "must have both 'accessKeyId' and 'secretAccessKey', or neither");
    }
    if url == "none" {
        return Some(RequestedStore::NodeDirectories);
    }
    Some(RequestedStore::Shared(DeliveredStore {
        location: StoreLocation { url, endpoint, region: line(problems, object, "region"), access_key_id },
        secret_access_key: DeliveredSecret(secret.map(|secret| Plaintext::new(secret.as_bytes()))),
    }))
}

fn recovery_key(problems: &mut Problems, object: &Object<'_>) -> Option<RecoveryKey> {
    object.check_known(problems, &["publicKey", "confirmed", "replace"]);
    let confirmed = object.boolean(problems, "confirmed").unwrap_or_default();
    let replace = object.boolean(problems, "replace").unwrap_or_default();
    Some(RecoveryKey { public_key: object.required_text(problems, "publicKey")?.to_owned(), confirmed, replace })
}

fn line(problems: &mut Problems, object: &Object<'_>, name: &str) -> Option<String> {
    let text = object.text(problems, name)?;
    if !is_line(text) {
        problems.invalid(&object.at(name), format!("must be a line of 1 to {VALUE_BYTES_MAX} characters"));
    }
    Some(text.to_owned())
}

fn is_line(text: &str) -> bool {
    (1..=VALUE_BYTES_MAX).contains(&text.len()) && !text.contains(char::is_control)
}
