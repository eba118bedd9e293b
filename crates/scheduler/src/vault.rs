//! Secrets, sealed and opened: the shell around the keys of the cluster.
//!
//! A value is sealed when a user sets it, before it is in any log, and opened when the assignment of an instance that has it
//! is sent to its node. When something was sealed by a key that is missing, the others are asked for it (`keys`).

use cluster::{AppSpec, Clear, InstanceId, PathId, Sealed, State};
use identity::{Error, Identity, Keyring, Unopened};
use model::protocol::{Assignment, Secrets};
use std::path::PathBuf;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::SystemTime;
use tokio::sync::Notify;

/// A member's keys.
pub(crate) struct Vault {
    /// Where they are kept; absent: nowhere.
    data_dir: Option<PathBuf>,
    /// Absent: they could not be read, and the log says why.
    keys: RwLock<Option<Arc<Keyring>>>,
    /// Told when a key is missing.
    missing: Notify,
}

impl Vault {
    /// Takes the keys of a member's data directory. One that has none, from before there were secrets, gets its own.
    pub(crate) fn of(member: &Identity) -> Self {
        let data_dir = member.data_dir().map(ToOwned::to_owned);
        let vault = Self { data_dir, keys: RwLock::default(), missing: Notify::new() };
        if let Err(error) = vault.learn(&[]) {
            tracing::error!(%error, "the keys of secrets cannot be used: none can be set, and no app with one starts");
        }
        vault
    }

    /// What is told when a member lacks a key that others have.
    pub(crate) const fn missing(&self) -> &Notify {
        &self.missing
    }

    /// Seals a value for the secret of this path.
    ///
    /// # Errors
    /// Why it cannot, for people.
    pub(crate) fn seal(&self, path: &PathId, value: &Clear) -> Result<Sealed, String> {
        let keys = self.keys().ok_or("the file 'secret-keys' in its data directory cannot be used")?;
        let sealed = keys.seal(path.as_str(), value.expose(), SystemTime::now());
        sealed.map(Sealed::new).map_err(|it| it.to_string())
    }

    /// Opens the secrets of those that are yet to start. What cannot be opened is left out: the agent says that it is
    /// missing, and the log here why.
    pub(crate) fn open_for(&self, assignments: &[Assignment], state: &State) -> Vec<(InstanceId, Secrets)> {
        let opened = assignments.iter().map(|order| {
            let due = state.due(order).filter_map(|it| Some((it.name.to_owned(), self.open(it.path, it.sealed?)?)));
            (order.instance, due.collect::<Secrets>())
        });
        opened.filter(|it| !it.1.is_empty()).collect()
    }

    /// What the registries of an app are shown, where there is anything.
    pub(crate) fn login_for(&self, spec: &AppSpec, state: &State) -> Option<Clear> {
        let due = state.registry_login(spec)?;
        self.open(due.path, due.sealed?)
    }

    fn open(&self, path: &PathId, sealed: &Sealed) -> Option<Clear> {
        match self.keys()?.open(path.as_str(), sealed.as_bytes()) {
            Ok(value) => Some(Clear::new(value)),
            Err(error) => {
                tracing::error!(secret = %path, %error, "a secret cannot be opened");
                if matches!(error, Unopened::OtherKey(_)) {
                    self.missing.notify_one();
                }
                None
            }
        }
    }

    /// Believes these keys of others, and what `ekiden server rekey` has written meanwhile. Waits for the disk.
    pub(crate) fn learn(&self, others: &[String]) -> Result<(), Error> {
        let before = self.keys();
        let kept = self.data_dir.as_deref().map(Keyring::load).transpose()?.flatten();
        let mut is_new = kept.is_none();
        let mut keys = match kept.or_else(|| before.as_deref().cloned()) {
            Some(keys) => keys,
            None => Keyring::found(SystemTime::now())?,
        };
        for other in others {
            is_new |= keys.learn(&Keyring::from_text(other)?);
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
    use cluster::{Agenda, Command, Entry, Expect, Moment, Principal, Resources, Timestamp, testing};
    use identity::{Authority, Role, Subject};

    fn member(dir: &std::path::Path) -> Identity {
        let (subject, now) =
            (Subject { cluster: "test".to_owned(), role: Role::Member(1), since: 0 }, SystemTime::now());
        let papers = Authority::found("test", now).unwrap().papers(&subject, now).unwrap();
        Identity::keep(papers, dir).unwrap()
    }

    /// A cluster with an app on its way to a node, that has this secret by the name `db`.
    fn cluster(path: &PathId, sealed: Sealed) -> State {
        let mut state = testing::cluster_of(0);
        let mut app = testing::app("/pay/api", 0);
        app.run.secrets = [("db".to_owned(), path.clone())].into();
        let capacity = Resources { cpu_milli: 1_000, memory_bytes: 1 << 30, disk_bytes: 1 << 30 };
        let node = cluster::NodeDescription { capacity, ..testing::node(1) };
        let mut ask = |command: Command| {
            let (index, time) = (state.index() + 1, Timestamp(1_000 + state.index()));
            let entry = Entry { index, time, moment: Moment(time.0), principal: Principal::Leader, command };
            state.apply(entry).unwrap();
            plan(&state, &mut Agenda::everything(&state), Moment(time.0)).steps
        };
        ask(Command::Register { node });
        ask(Command::SetSecret { path: path.clone(), sealed, restart: false, force: false });
        let steps = ask(Command::PutApps { apps: vec![(app, Expect::Any)], force: false });
        ask(Command::Execute { steps });
        state
    }

    #[test]
    fn a_value_is_opened_for_who_starts_with_it_also_by_a_member_that_learns_the_key() {
        let dirs = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
        let [ours, theirs] = dirs.each_ref().map(|it| Vault::of(&member(it.path())));
        let path = PathId::parse("/pay/db").unwrap();
        let state = cluster(&path, ours.seal(&path, &Clear::new(*b"horse")).unwrap());
        let orders: Vec<Assignment> = state.instances().map(|it| state.assignment(it)).collect();
        assert_eq!(orders.len(), 1);
        let given = vec![(orders[0].instance, Secrets::from([("db".to_owned(), Clear::new(*b"horse"))]))];
        assert_eq!(ours.open_for(&orders, &state), given);
        assert_eq!(theirs.open_for(&orders, &state), []);
        theirs.learn(&[ours.keys().unwrap().to_text()]).unwrap();
        assert_eq!(theirs.open_for(&orders, &state), given);
        let again = Vault::of(&member(dirs[1].path()));
        assert_eq!(again.open_for(&orders, &state), given, "it was kept");
        let runs = vec![Assignment { started: true, ..orders[0].clone() }];
        assert_eq!(ours.open_for(&runs, &state), [], "it has it already");
    }
}
