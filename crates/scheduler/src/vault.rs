//! Encrypts and decrypts secrets with the cluster's keys.
//!
//! A value is encrypted when a user sets it, before it reaches the log. It is decrypted when an assignment that uses it
//! is sent to a node. If its key is missing, the `keys` module requests it from the other servers.

use cluster::{AppSpec, Ciphertext, InstanceId, PathId, Plaintext, State};
use identity::{DecryptError, Error, Identity, Keyring};
use model::NodeDefaults;
use model::protocol::{Assignment, DeliveredDefaults, Secrets};
use std::path::PathBuf;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::{Duration, SystemTime};
use tokio::sync::Notify;

const NO_KEYS: &str = "the file 'secret-keys' in its data directory cannot be used";

/// A server's secret encryption keys.
pub(crate) struct Vault {
    /// Where the keys are persisted, if anywhere.
    data_dir: Option<PathBuf>,
    /// `None` if the keys could not be read. The error is logged.
    keys: RwLock<Option<Arc<Keyring>>>,
    /// Notified when a key is missing.
    missing: Notify,
}

impl Vault {
    /// Loads the keys from a server's data directory. Generates a key if the directory predates secrets and has none.
    pub(crate) fn load(member: &Identity) -> Self {
        let data_dir = member.data_dir().map(ToOwned::to_owned);
        let vault = Self { data_dir, keys: RwLock::default(), missing: Notify::new() };
        if let Err(error) = vault.merge_keys(&[]) {
            tracing::error!(%error, "cannot load the secret encryption keys: secrets cannot be set, and apps that use them cannot \
                     start");
        }
        vault
    }

    /// Returns the signal that this server lacks a key that others have.
    pub(crate) const fn missing(&self) -> &Notify {
        &self.missing
    }

    /// Encrypts a value for the secret at `path`.
    ///
    /// # Errors
    /// Returns a user-facing reason on failure.
    pub(crate) fn encrypt(&self, path: &PathId, value: &Plaintext) -> Result<Ciphertext, String> {
        self.encrypt_bytes(path.as_str(), value.expose())
    }

    /// Returns whether an encrypted value of the secret at `path` is `value`. It compares every byte, so that its
    /// duration does not reveal a common prefix.
    pub(crate) fn matches(&self, path: &PathId, sealed: &Ciphertext, value: &Plaintext) -> bool {
        let Some(stored) = self.decrypt(path, sealed) else { return false };
        let (stored, value) = (stored.expose(), value.expose());
        stored.len() == value.len() && stored.iter().zip(value).fold(0, |bits, (one, other)| bits | (one ^ other)) == 0
    }

    /// Encrypts a value that can be decrypted only for the same `purpose`. A secret's purpose is its path.
    pub(crate) fn encrypt_bytes(&self, purpose: &str, value: &[u8]) -> Result<Ciphertext, String> {
        let sealed = self.keys().ok_or(NO_KEYS)?.encrypt(purpose, value, SystemTime::now());
        sealed.map(Ciphertext::new).map_err(|it| it.to_string())
    }

    /// Signs a message with a key that every server has.
    pub(crate) fn sign(&self, message: &[u8]) -> Result<Vec<u8>, String> {
        self.keys().ok_or(NO_KEYS)?.sign(message, SystemTime::now()).map_err(|it| it.to_string())
    }

    /// Returns the public keys of the signatures that are at most `max_age` old.
    pub(crate) fn public_keys(&self, max_age: Duration) -> Option<Vec<[u8; 32]>> {
        Some(self.keys()?.public_keys(max_age, SystemTime::now()))
    }

    /// Decrypts a value. If its key is missing, also requests that from the other servers.
    pub(crate) fn decrypt_bytes(&self, purpose: &str, sealed: &Ciphertext) -> Result<Vec<u8>, String> {
        self.keys().ok_or(NO_KEYS)?.decrypt(purpose, sealed.as_bytes()).map_err(|error| {
            if matches!(error, DecryptError::OtherKey(_)) {
                self.missing.notify_one();
            }
            error.to_string()
        })
    }

    /// Decrypts the secrets of instances that have not started yet. Values that fail to decrypt are logged and omitted,
    /// and the agent reports them as missing.
    pub(crate) fn decrypt_for(&self, assignments: &[Assignment], state: &State) -> Vec<(InstanceId, Secrets)> {
        let opened = assignments.iter().map(|order| {
            let due = state
                .secrets_to_deliver(order)
                .filter_map(|it| Some((it.name.to_owned(), self.decrypt(it.path, it.sealed?)?)));
            (order.instance, due.collect::<Secrets>())
        });
        opened.filter(|it| !it.1.is_empty()).collect()
    }

    pub(crate) fn decrypt_settings(&self, settings: &NodeDefaults) -> DeliveredDefaults {
        DeliveredDefaults::new(settings, |sealed| self.decrypt(&NodeDefaults::secret_path(), sealed))
    }

    /// Returns an app's registry credentials, if it has any.
    pub(crate) fn registry_credentials(&self, spec: &AppSpec, state: &State) -> Option<Plaintext> {
        let due = state.registry_login(spec)?;
        self.decrypt(due.path, due.sealed?)
    }

    pub(crate) fn decrypt(&self, path: &PathId, sealed: &Ciphertext) -> Option<Plaintext> {
        let value = self.decrypt_bytes(path.as_str(), sealed).map(Plaintext::new);
        value.inspect_err(|error| tracing::error!(secret = %path, %error, "cannot decrypt a secret")).ok()
    }

    /// Merges keys from other servers with those on disk, which `ekiden server rekey` may have changed. Blocks on disk
    /// I/O.
    pub(crate) fn merge_keys(&self, others: &[String]) -> Result<(), Error> {
        let before = self.keys();
        let kept = self.data_dir.as_deref().map(Keyring::load).transpose()?.flatten();
        let mut is_new = kept.is_none();
        let mut keys = match kept.or_else(|| before.as_deref().cloned()) {
            Some(keys) => keys,
            None => Keyring::generate(SystemTime::now())?,
        };
        for other in others {
            is_new |= keys.merge(&Keyring::from_text(other)?);
        }
        if let Some(data_dir) = self.data_dir.as_deref().filter(|_| is_new) {
            keys.store(data_dir)?;
        }
        *self.keys.write().unwrap_or_else(PoisonError::into_inner) = Some(Arc::new(keys));
        Ok(())
    }

    fn keys(&self) -> Option<Arc<Keyring>> {
        self.keys.read().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::plan;
    use cluster::{ClusterTime, Command, Entry, Expect, Principal, Resources, Timestamp, WorkQueue, testing};
    use identity::{Ca, Role, Subject};

    fn member(dir: &std::path::Path) -> Identity {
        let (subject, now) =
            (Subject { cluster: "test".to_owned(), role: Role::Member(1), since: 0 }, SystemTime::now());
        let credentials = Ca::generate("test", now).unwrap().issue_credentials(&subject, now).unwrap();
        Identity::save(credentials, dir).unwrap()
    }

    /// Returns a cluster with a starting app that uses this secret as `db`.
    fn cluster(path: &PathId, sealed: Ciphertext) -> State {
        let mut state = testing::cluster_of(0);
        let mut app = testing::app("/pay/api", 0);
        app.run.secrets = [("db".to_owned(), path.clone())].into();
        let capacity = Resources { cpu_milli: 1_000, memory_bytes: 1 << 30, disk_bytes: 1 << 30 };
        let node = cluster::NodeDescription { capacity, ..testing::node(1) };
        let mut ask = |command: Command| {
            let (index, time) = (state.index() + 1, Timestamp(1_000 + state.index()));
            let entry = Entry { index, time, moment: ClusterTime(time.0), principal: Principal::Leader, command };
            state.apply(entry).unwrap();
            plan(&state, &mut WorkQueue::everything(&state), ClusterTime(time.0)).steps
        };
        ask(Command::Register { node });
        ask(Command::SetSecret { path: path.clone(), sealed, restart: false, force: false });
        let steps = ask(Command::PutApps { apps: vec![(app, Expect::Any)], force: false });
        ask(Command::Execute { steps });
        state
    }

    #[test]
    fn decrypts_for_starting_instances_after_learning_key() {
        let dirs = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
        let [ours, theirs] = dirs.each_ref().map(|it| Vault::load(&member(it.path())));
        let path = PathId::parse("/pay/db").unwrap();
        let state = cluster(&path, ours.encrypt(&path, &Plaintext::new(*b"horse")).unwrap());
        let orders: Vec<Assignment> = state.instances().map(|it| state.assignment(it)).collect();
        assert_eq!(orders.len(), 1);
        let given = vec![(orders[0].instance, Secrets::from([("db".to_owned(), Plaintext::new(*b"horse"))]))];
        assert_eq!(ours.decrypt_for(&orders, &state), given);
        assert_eq!(theirs.decrypt_for(&orders, &state), []);
        let sealed = ours.encrypt(&path, &Plaintext::new(*b"horse")).unwrap();
        let matches = |vault: &Vault, value: &[u8]| vault.matches(&path, &sealed, &Plaintext::new(value));
        assert_eq!(
            [matches(&ours, b"horse"), matches(&ours, b"horses"), matches(&theirs, b"horse")],
            [true, false, false]
        );
        theirs.merge_keys(&[ours.keys().unwrap().to_text()]).unwrap();
        assert_eq!(theirs.decrypt_for(&orders, &state), given);
        let again = Vault::load(&member(dirs[1].path()));
        assert_eq!(again.decrypt_for(&orders, &state), given, "the key was persisted");
        let runs = vec![Assignment { started: true, ..orders[0].clone() }];
        assert_eq!(ours.decrypt_for(&runs, &state), [], "a started instance already has its secrets");
    }
}
