//! Decides how a store's dumps, archives and WAL are encrypted. Restic encrypts incremental snapshots itself.

use model::protocol::DeliveredDefaults;
use model::snapshot_key_id;
use sha2::{Digest as _, Sha256};
use std::io;
use store::encryption::{Key, Recipient};
use tokio::io::AsyncRead;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Encryption {
    /// The keys that may have encrypted an object.
    pub(super) keys: Vec<Key>,
    new_objects: NewObjects,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
enum NewObjects {
    #[default]
    Unencrypted,
    EncryptedFor(Recipient),
    /// They must be encrypted, and the agent has not received the key.
    Refused,
}

impl Encryption {
    /// Returns the encryption of the cluster's current store.
    pub(super) fn of(defaults: &DeliveredDefaults) -> Self {
        let texts = || defaults.keys.iter().filter_map(|key| Some(key.0.as_ref()?.expose()));
        let new_objects = defaults.data_key.as_ref().map_or(NewObjects::Unencrypted, |id| {
            let key = texts().find(|text| snapshot_key_id(&Sha256::digest(text)) == *id).and_then(Key::parse);
            key.map_or(NewObjects::Refused, |key| NewObjects::EncryptedFor(key.recipient()))
        });
        Self { keys: texts().filter_map(Key::parse).collect(), new_objects }
    }

    /// Returns the encryption of any other store.
    pub(super) fn only_for_reading(&self) -> Self {
        Self { keys: self.keys.clone(), new_objects: NewObjects::Unencrypted }
    }

    /// Returns the object to store for `content`, which has `size` bytes, and the size of that object.
    pub(super) fn apply<'a>(
        &self,
        content: impl AsyncRead + Send + Unpin + 'a,
        size: u64,
    ) -> io::Result<(Box<dyn AsyncRead + Send + Unpin + 'a>, u64)> {
        match &self.new_objects {
            NewObjects::Unencrypted => Ok((Box::new(content), size)),
            NewObjects::EncryptedFor(recipient) => {
                let (object, size) = recipient.encrypt_stream(content, size)?;
                Ok((Box::new(object), size))
            }
            NewObjects::Refused => Err(io::Error::other(
                "the agent has not received the key that encrypts backups, because it has reached no server since it \
                 started",
            )),
        }
    }
}
