//! Publishes and removes the TXT records of DNS-01 challenges.

mod connection;
mod hook;
mod rfc2136;

pub use hook::Hook;
pub use rfc2136::Rfc2136;

use connection::Connection;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How often the servers in [`DnsConfig::check_servers`] are queried.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The validated `[acme.dns]` settings.
#[derive(Clone, Debug)]
pub struct DnsConfig {
    /// What changes the zone.
    pub provider: DnsProvider,
    /// How long a new record may take to reach all of the zone's name servers.
    pub propagation_wait: Duration,
    /// Name servers as `host:port`. If there are any, the wait ends as soon as all of them have the record.
    pub check_servers: Vec<String>,
}

/// A way to change a DNS zone.
#[derive(Clone, Debug)]
pub enum DnsProvider {
    /// Dynamic updates, signed with TSIG.
    Rfc2136(Rfc2136),
    /// An operator's command.
    Hook(Hook),
}

impl DnsProvider {
    async fn change(&self, action: Action, record: &TxtRecord) -> Result<(), String> {
        match self {
            Self::Rfc2136(it) => it.change(action == Action::Add, &record.name, &record.value).await,
            Self::Hook(it) => {
                it.run([if action == Action::Add { "present" } else { "cleanup" }, &record.name, &record.value]).await
            }
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Action {
    Add,
    Remove,
}

/// The record that answers a challenge.
pub(crate) struct TxtRecord {
    /// Its fully qualified name, with the final dot.
    pub(crate) name: String,
    value: String,
}

impl TxtRecord {
    /// Returns the record for a host name or wildcard.
    pub(crate) fn of(name: &str, value: String) -> Self {
        Self { name: format!("_acme-challenge.{}.", name.trim_start_matches("*.")), value }
    }
}

impl DnsConfig {
    /// Adds a record and waits until the CA can see it.
    pub(crate) async fn publish(&self, record: &TxtRecord) -> Result<(), String> {
        self.provider.change(Action::Add, record).await?;
        if self.check_servers.is_empty() {
            sleep(self.propagation_wait).await;
        }
        let deadline = Instant::now() + self.propagation_wait;
        for server in &self.check_servers {
            while let Err(why) = has_record(server, record).await {
                if Instant::now() >= deadline {
                    let seconds = self.propagation_wait.as_secs();
                    return Err(format!(
                        "the TXT record {} did not reach {server} within {seconds} s: {why}",
                        record.name
                    ));
                }
                sleep(CHECK_INTERVAL).await;
            }
        }
        Ok(())
    }

    /// Removes a record, leaving others of the same name.
    pub(crate) async fn withdraw(&self, record: &TxtRecord) -> Result<(), String> {
        self.provider.change(Action::Remove, record).await
    }
}

async fn has_record(server: &str, record: &TxtRecord) -> Result<(), String> {
    let values = Connection::open(server, None).await?.txt_values(&record.name).await?;
    let hint = || "raise `acme.dns.propagation_wait` if the zone is slow to update".to_owned();
    values.iter().any(|it| it == record.value.as_bytes()).then_some(()).ok_or_else(hint)
}
