//! Prepares a change of the recovery key.

use crate::context::Api;
use crate::transport::error::Error;
use background::store_backups::{generate_data_key, parse_recipient};
use model::{ClusterId, NodeDefaults, Plaintext, RecoverySetting, snapshot_key_id};
use wire::parse::{RequestedStore, SettingsRequest};
use wire::v3::RecoveryKey;

/// Returns the new setting, if the request changes it. Whoever had a replaced key could read the data key, so a new
/// recovery key or snapshot key also adds a new data key to the request.
pub(super) fn prepare(current: &NodeDefaults, request: &mut SettingsRequest) -> Result<Option<RecoverySetting>, Error> {
    let current = current.recovery.as_ref();
    let (recipient, is_confirmed) = match (&request.recovery_key, current) {
        (Some(key), _) => check_key(key, current)?,
        (None, Some(old)) if !request.keys.is_empty() && request.store != Some(RequestedStore::NodeDirectories) => {
            (old.recipient.clone(), old.is_confirmed)
        }
        (None, _) => return Ok(None),
    };
    let unchanged = current.filter(|old| old.recipient == recipient && request.keys.is_empty());
    let data_key = if let Some(old) = unchanged {
        old.data_key.clone()
    } else {
        let generated = generate_data_key();
        let id = key_id(&generated);
        request.keys.push(generated);
        id
    };
    Ok(Some(RecoverySetting { recipient, data_key, is_confirmed }))
}

/// Returns the public key, and whether it is confirmed. The wrong copy of a key must not replace the right one.
fn check_key(key: &RecoveryKey, current: Option<&RecoverySetting>) -> Result<(String, bool), Error> {
    let recipient = parse_recipient(&key.public_key);
    let recipient = recipient.map_err(|why| Error::Argument(format!("invalid 'recoveryKey.publicKey': {why}")))?;
    match current {
        Some(old) if old.recipient == recipient => Ok((recipient, key.confirmed || old.is_confirmed)),
        Some(_) if !key.replace => Err(Error::Argument(
            "this is not the cluster's recovery key, and nothing was changed; to replace that key with this one, add \
             `--replace-recovery-key`"
                .to_owned(),
        )),
        _ => Ok((recipient, key.confirmed)),
    }
}

pub(super) fn key_id(snapshot_key: &Plaintext) -> String {
    snapshot_key_id(&control::truncated_sha256(snapshot_key.expose()).0.to_be_bytes())
}

/// Fails unless this server can back the cluster up with these settings.
pub(super) async fn require_usable_store(api: &Api, cluster: ClusterId, settings: &NodeDefaults) -> Result<(), Error> {
    let Err(error) = api.store_tester.test(cluster, settings).await else { return Ok(()) };
    let fix = if settings.store.as_ref().is_some_and(|store| store.location.url.starts_with('/')) {
        "; the servers' user must be able to write to the directory, which under systemd needs ReadWritePaths in \
         `systemctl edit ekiden-server`"
    } else {
        ""
    };
    Err(Error::Argument(format!("nothing was changed, because the store fails on the leader: {error}{fix}")))
}
