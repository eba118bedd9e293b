//! The keys that all members have, and no log: that of the cluster's authority, and those of secrets.
//!
//! Members ask each other for theirs now and then, and at once when one has something new. Who is asked sees by the
//! certificate of who asks whether that one knows more than he does.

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

/// From one look at the own disk and the own certificate to the next.
const LOOK_EVERY: Duration = Duration::from_secs(5);

/// From one round to the next where nothing is new: well below the time after which a new key seals secrets.
const ASK_EVERY: Duration = Duration::from_mins(10);

/// A member says which keys it has in this time, or is asked again later.
const ANSWERED_WITHIN: Duration = Duration::from_secs(5);

/// From one round to the next at least.
const PAUSE: Duration = Duration::from_secs(1);

/// A member that keeps its keys in line with what the others have.
pub(crate) struct Keeper {
    pub(crate) own: Identity,
    pub(crate) vault: Arc<Vault>,
    pub(crate) metrics: Metrics,
}

/// What is measured of the own certificate.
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
                "Until when the member's certificate for the link is good, in seconds since 1970.",
            ),
            authorities: gauge(
                "ekiden_link_authorities",
                "How many authorities the member believes; more than one while another takes the place of the first.",
            ),
        }
    }

    fn measure(&self, own: &Identity) {
        self.until.set(own.valid().to);
        self.authorities.set(own.believes().len() as i64);
    }
}

impl Keeper {
    /// Goes on for as long as the member runs. `members` says where all are, by id; nobody as long as that is not known.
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
                    "an authority is believed whose time is over: not all members have got the one that takes its place; \
                     `ekiden server ca` says who"
                        .to_owned(),
                ),
                Ok(_) => None,
                Err(error) => Some(error.to_string()),
            };
            if let Some(error) = words.as_ref().filter(|_| words != failure) {
                tracing::error!(error, valid = %self.own.valid(), "this member's keys and certificate are not kept up");
            }
            failure = words;
        }
    }

    /// Does what follows from what others have told, and from what has been written to the disk meanwhile.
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
            tracing::info!(authorities = ?now.0, valid = %now.1, "this member has a new certificate");
        }
        Ok(outlook)
    }

    /// What each of the others has.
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
