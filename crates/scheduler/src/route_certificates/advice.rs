//! Moves renewals into the windows that the ACME CA suggests (ARI), such as before it revokes certificates.

use super::issuing::Issuing;
use acme::Account;
use cluster::certificates::renewal_in_window;
use cluster::gateway::{CertificateChange, CertificateSource, IssuedCertificate};
use control::ControlPlane;
use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How often to look for certificates whose advice is missing or outdated.
const ROUND_INTERVAL: Duration = Duration::from_secs(10);

/// Bounds on the time between two queries for one certificate, whatever the CA asks for.
const QUERY_INTERVALS: (Duration, Duration) = (Duration::from_mins(1), Duration::from_hours(24));

/// The wait after a failed query.
const RETRY_DELAY: Duration = Duration::from_hours(1);

/// Follows the CA's advice. Never returns.
pub(super) async fn follow(issuing: &Issuing) {
    let Some(client) = &issuing.config.acme else { return std::future::pending().await };
    let source = CertificateSource::Acme(client.config().directory.clone());
    // When to query next, by serial number.
    let mut schedule = BTreeMap::<String, Instant>::new();
    loop {
        sleep(ROUND_INTERVAL).await;
        let (records, now) = (issuing.control.local().certificates().records.clone(), issuing.control.now());
        schedule.retain(|_, at| *at > Instant::now());
        let valid = records.iter().filter_map(|(name, it)| Some((name, it.valid_at(now)?)));
        let due: Vec<_> =
            valid.filter(|(_, it)| it.source == source && !schedule.contains_key(&it.facts.serial)).collect();
        let Some(stored) = issuing.stored_account(client).filter(|_| !due.is_empty()) else { continue };
        let account = issuing.open_account(client, &stored).await;
        for (name, certificate) in due {
            let wait = match &account {
                Ok(account) => query(issuing, account, name, certificate).await,
                Err(error) => Err(error.clone()),
            };
            let wait = wait.unwrap_or_else(|error| {
                tracing::info!(name, %error, "cannot ask the CA when to renew a certificate; keeping the planned time");
                RETRY_DELAY
            });
            schedule.insert(certificate.facts.serial.clone(), Instant::now() + wait);
        }
    }
}

/// Applies the advice for one certificate. Returns when to query again.
async fn query(
    issuing: &Issuing,
    account: &Account,
    name: &str,
    certificate: &IssuedCertificate,
) -> Result<Duration, acme::Error> {
    let Some(advice) = account.renewal_advice(&certificate.chain).await? else { return Ok(QUERY_INTERVALS.1) };
    if let Some(renew_at) = renewal_in_window(certificate, advice.window, RandomState::new().hash_one(name)) {
        let (name, serial) = (name.to_owned(), certificate.facts.serial.clone());
        issuing.store(CertificateChange::Rescheduled { name, serial, renew_at }).await;
    }
    Ok(advice.valid_for.clamp(QUERY_INTERVALS.0, QUERY_INTERVALS.1))
}
