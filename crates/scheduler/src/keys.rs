//! Synchronizes the keys that every server holds outside the Raft log: the CA key and the secret encryption keys.
//!
//! Servers request each other's keys periodically, and immediately after a change. A server can tell from the caller's
//! certificate whether the caller has newer keys.

use crate::vault::Vault;
use identity::registry::{Answer, Application, Grant};
use identity::rotation::{self, Outlook};
use identity::{Error, Identity};
use link::{Error as LinkError, Greeting, Link};
use prometheus::{IntGauge, Registry};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tokio::time::{Instant, interval, sleep, timeout};

/// How often the local key files and certificate are checked.
const LOOK_EVERY: Duration = Duration::from_secs(5);

/// Sync interval when nothing has changed. Well below the delay before a new key is used to encrypt secrets.
const ASK_EVERY: Duration = Duration::from_mins(10);

/// Timeout for a key request. The next round retries it.
const ANSWERED_WITHIN: Duration = Duration::from_secs(5);

/// Minimum delay between rounds.
const PAUSE: Duration = Duration::from_secs(1);

/// Keeps this server's keys in sync with the other servers.
pub(crate) struct Keeper {
    pub(crate) own: Identity,
    pub(crate) vault: Arc<Vault>,
    pub(crate) metrics: Metrics,
}

/// Metrics for this server's certificate.
pub(crate) struct Metrics {
    until: IntGauge,
    authorities: IntGauge,
}

impl Metrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        let gauge = |name: &str, help: &str| {
            let it = IntGauge::new(name, help).expect("the name is valid");
            registry.register(Box::new(it.clone())).expect("registered once");
            it
        };
        Self {
            until: gauge(
                "ekiden_link_certificate_until_seconds",
                "Expiry time of the server's cluster RPC certificate, in seconds since the Unix epoch.",
            ),
            authorities: gauge(
                "ekiden_link_authorities",
                "Number of CAs that the server trusts. More than one during a CA rotation.",
            ),
        }
    }

    fn measure(&self, own: &Identity) {
        self.until.set(own.valid().to);
        self.authorities.set(own.believes().len() as i64);
    }
}

impl Keeper {
    /// Runs until the server stops. `members` returns the server addresses by ID, or an empty map while they are
    /// unknown.
    pub(crate) async fn keep(self, members: impl Fn() -> BTreeMap<u64, String> + Send) {
        let mut look = interval(LOOK_EVERY);
        let mut asked: Option<Instant> = None;
        let mut failure = None;
        loop {
            self.metrics.measure(&self.own);
            let called = tokio::select! {
                _ = look.tick() => false,
                () = self.vault.missing().notified() => true,
            };
            let mut followed = self.follow(None).await;
            let is_due = |it: &Outlook| it.is_new || it.is_due;
            let is_due =
                called || followed.as_ref().is_ok_and(is_due) || asked.is_none_or(|it| it.elapsed() > ASK_EVERY);
            let members = members();
            if is_due && !members.is_empty() {
                let told = self.ask_all(members).await;
                asked = Some(Instant::now());
                followed = self.follow(Some(told)).await;
                sleep(PAUSE).await;
            }
            let words = match followed {
                Ok(it) if it.is_due => Some(
                    "the old CA is still trusted past its deadline because some servers do not have the new one; run \
                     `ekiden server ca` to list them"
                        .to_owned(),
                ),
                Ok(_) => None,
                Err(error) => Some(error.to_string()),
            };
            if let Some(error) = words.as_ref().filter(|_| words != failure) {
                tracing::error!(error, valid = %self.own.valid(), "cannot update this server's keys and certificate");
            }
            failure = words;
        }
    }

    /// Applies the keys received from other servers and any changes on disk.
    async fn follow(&self, told: Option<BTreeMap<u64, Option<Grant>>>) -> Result<Outlook, Error> {
        let (own, vault) = (self.own.clone(), Arc::clone(&self.vault));
        let before = (own.believes(), own.valid());
        let follow = move || {
            let grants = || told.iter().flat_map(BTreeMap::values).flatten();
            let secrets: Vec<String> = grants().filter_map(|it| it.keys.clone()).collect();
            let learnt = vault.learn(&secrets);
            let authority = |it: Option<Grant>| it.and_then(|it| it.authority);
            let told = told.map(|it| it.into_iter().map(|(id, it)| (id, authority(it))).collect());
            let followed = rotation::follow(&own, told.as_ref(), SystemTime::now());
            learnt.and(followed)
        };
        let outlook = tokio::task::spawn_blocking(follow).await.unwrap_or_else(|_| Ok(Outlook::default()))?;
        let now = (self.own.believes(), self.own.valid());
        if now != before {
            tracing::info!(authorities = ?now.0, valid = %now.1, "this server has a new certificate");
        }
        Ok(outlook)
    }

    /// Requests the keys of every other server.
    async fn ask_all(&self, members: BTreeMap<u64, String>) -> BTreeMap<u64, Option<Grant>> {
        let mut told = BTreeMap::new();
        for (member, address) in
            members.into_iter().filter(|it| self.own.subject().role != identity::Role::Member(it.0))
        {
            let answer = timeout(ANSWERED_WITHIN, self.ask(member, &address)).await;
            told.insert(member, answer.ok().and_then(|it| it.ok()?.ok()));
        }
        told
    }

    async fn ask(&self, member: u64, address: &str) -> Result<Answer, LinkError> {
        let mut link = Link::new(self.own.connect(address, Some(member)).await?);
        link.send(&Greeting::<(), _>::Certify(Application::for_keys())).await?;
        link.receive().await
    }
}
