//! The users of basic authentication, and the checks of their passwords.
//!
//! A bcrypt check is slow by design. It runs on another thread, and each user's last correct password is remembered
//! until the secret changes.

use arc_swap::{ArcSwap, ArcSwapOption};
use model::PathId;
use model::gateway::{Password, RouteSecret, TableUpdate, des_hash_problem, parse_users};
use ring::digest::{Digest, SHA256, digest};
use std::collections::HashMap;
use std::num::NonZero;
use std::sync::{Arc, OnceLock};
use subtle::ConstantTimeEq as _;
use tokio::sync::Semaphore;

/// The lists of users by the path of their secret.
pub(crate) struct Passwords {
    lists: ArcSwap<imbl::HashMap<String, Arc<List>>>,
    /// Leaves half of the cores to traffic, however many wrong passwords arrive.
    hashing: Arc<Semaphore>,
}

/// Parsed on first use, since not every secret is a list of users.
struct List {
    secret: Arc<RouteSecret>,
    parsed: OnceLock<Option<Arc<Users>>>,
    problem: Option<String>,
}

/// The users that one version of a secret lists.
pub(crate) struct Users {
    by_name: HashMap<String, User>,
    /// Checked for names without a hash, so that the response time does not show which names exist.
    decoy: Option<String>,
    /// One check at a time, so that guesses at one list cannot fill the queue of the others.
    turn: Arc<Semaphore>,
}

struct User {
    hash: Option<String>,
    /// The digest of the plain password, or of the last one that matched `hash`.
    known: ArcSwapOption<Digest>,
}

impl Passwords {
    pub(crate) fn new() -> Self {
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        Self { lists: ArcSwap::default(), hashing: Arc::new(Semaphore::new((cores / 2).max(1))) }
    }

    /// Applies changes. Callers must not do so concurrently.
    pub(crate) fn update(&self, changes: &TableUpdate) {
        let mut lists = imbl::HashMap::clone(&self.lists.load());
        for (path, secret) in &changes.secrets {
            match secret.clone() {
                Some(secret) => {
                    let problem = des_hash_problem(&secret.0).map(|why| format!("in the secret '{path}', {why}"));
                    lists.insert(path.clone(), Arc::new(List { secret, parsed: OnceLock::new(), problem }))
                }
                None => lists.remove(path),
            };
        }
        self.lists.store(Arc::new(lists));
    }

    pub(crate) fn problems(&self) -> Vec<String> {
        self.lists.load().values().filter_map(|list| list.problem.clone()).collect()
    }

    /// Returns the users of a secret, unless it is missing or invalid.
    pub(crate) fn users(&self, secret: &PathId) -> Option<Arc<Users>> {
        let lists = self.lists.load();
        let list = lists.get(secret.as_str())?;
        let report = |error: &String| tracing::error!(%secret, %error, "cannot use the secret as a list of users");
        list.parsed.get_or_init(|| Users::parse(&list.secret.0).inspect_err(report).ok().map(Arc::new)).clone()
    }

    pub(crate) async fn verify(&self, users: &Arc<Users>, name: &str, password: String) -> bool {
        let sent = digest(&SHA256, password.as_bytes());
        if users.knows(name, &sent) {
            return true;
        }
        let Some(decoy) = users.decoy.clone() else { return false };
        let turn = Arc::clone(&users.turn).acquire_owned().await;
        // A page's requests arrive together, and only the first needs the hash.
        if users.knows(name, &sent) {
            return true;
        }
        let permits = (turn, Arc::clone(&self.hashing).acquire_owned().await);
        let (users, name) = (Arc::clone(users), name.to_owned());
        let check = move || {
            // The thread keeps them, since it continues when the client leaves.
            let _permits = permits;
            let user = users.by_name.get(&name).filter(|it| it.hash.is_some());
            let hash = user.and_then(|it| it.hash.as_ref()).unwrap_or(&decoy);
            let is_match = bcrypt::verify(password, hash).unwrap_or(false);
            user.filter(|_| is_match).inspect(|it| it.known.store(Some(Arc::new(sent)))).is_some()
        };
        tokio::task::spawn_blocking(check).await.unwrap_or(false)
    }
}

impl Users {
    pub(crate) fn contains(&self, name: &str) -> bool {
        self.by_name.contains_key(name)
    }

    fn parse(secret: &[u8]) -> Result<Self, String> {
        let user = |password: Password<'_>| match password {
            Password::Plain(text) => {
                User { hash: None, known: ArcSwapOption::from_pointee(digest(&SHA256, text.as_bytes())) }
            }
            Password::Bcrypt(hash) => User { hash: Some(hash.to_owned()), known: ArcSwapOption::empty() },
        };
        let by_name: HashMap<_, _> =
            parse_users(secret)?.into_iter().map(|(name, it)| (name.to_owned(), user(it))).collect();
        let decoy = by_name.values().find_map(|it| it.hash.clone());
        Ok(Self { by_name, decoy, turn: Arc::new(Semaphore::new(1)) })
    }

    fn knows(&self, name: &str, sent: &Digest) -> bool {
        let known = self.by_name.get(name).and_then(|it| it.known.load_full());
        known.is_some_and(|it| Digest::as_ref(&it).ct_eq(sent.as_ref()).into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;

    fn publish(passwords: &Passwords, text: &str) -> Arc<Users> {
        let secrets = vec![("/users".to_owned(), Some(Arc::new(RouteSecret(text.into()))))];
        passwords.update(&TableUpdate { secrets, ..TableUpdate::default() });
        passwords.users(&PathId::parse("/users").unwrap()).unwrap()
    }

    #[tokio::test]
    async fn a_verified_password_needs_no_hashing_until_the_secret_changes() {
        let (passwords, line) = (Passwords::new(), format!("a:{}", bcrypt::hash("right", 4).unwrap()));
        let users = publish(&passwords, &line);
        assert!(passwords.verify(&users, "a", "right".to_owned()).await);
        assert!(!passwords.verify(&users, "a", "wrong".to_owned()).await);

        let _busy = passwords.hashing.try_acquire_many(passwords.hashing.available_permits() as u32).unwrap();
        let at_once =
            |users: &Arc<Users>, password: &str| passwords.verify(users, "a", password.to_owned()).now_or_never();
        assert_eq!((at_once(&users, "right"), at_once(&users, "wrong")), (Some(true), None));
        assert_eq!(at_once(&publish(&passwords, &format!("{line}\nb:c")), "right"), None);
    }

    #[tokio::test]
    async fn the_decoy_admits_nobody() {
        let passwords = Passwords::new();
        let users = publish(&passwords, &format!("a:{}\nb:plain", bcrypt::hash("right", 4).unwrap()));
        for name in ["b", "unknown"] {
            assert!(!passwords.verify(&users, name, "right".to_owned()).await, "{name}");
        }
    }

    #[test]
    fn a_stored_password_that_looks_like_a_hash_is_reported_and_locks_nobody_out() {
        let passwords = Passwords::new();
        assert!(publish(&passwords, "a:abNANd1rDfiNc\nb:c").contains("b"));
        assert!(passwords.problems()[0].contains("'/users', line 1 looks like a DES hash"));
        publish(&passwords, "b:c");
        assert!(passwords.problems().is_empty());
    }
}
