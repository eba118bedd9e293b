//! Decides what to obtain, delete and serve now, and how long to wait after a failure.

use super::needs::Needs;
use crate::state::State;
use model::Timestamp;
use model::gateway::{CertificateFailure, CertificateRecord, CertificateSource, IssuedCertificate};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of ACME orders in progress. Names that have failed before may use only half of them.
pub const ORDERS_MAX: usize = 32;

const MINUTE_MS: u64 = 60_000;

/// The waits after consecutive failures, in minutes. Let's Encrypt allows five failed validations per name and hour.
const BACKOFF_MINUTES: [u64; 7] = [1, 5, 15, 45, 90, 180, 360];

/// The longest wait that a CA can ask for. Let's Encrypt's limits refill within a week.
const RETRY_AFTER_MS_MAX: u64 = 7 * 24 * 60 * MINUTE_MS;

/// Maximum length of a stored reason, in characters.
const REASON_CHARS_MAX: usize = 600;

/// What the leader must do now.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CertificatePlan {
    /// The certificates to obtain, most urgent first.
    pub obtain: Vec<(String, CertificateSource)>,
    /// The records to delete.
    pub delete: Vec<String>,
    /// When the next renewal or retry is due.
    pub next: Option<Timestamp>,
}

/// Plans the next actions. `busy` holds the names being obtained, and `has_edge` is whether an edge is connected.
pub fn plan(state: &State, needs: &Needs, busy: &BTreeSet<String>, has_edge: bool, now: Timestamp) -> CertificatePlan {
    let records = &state.certificates.records;
    let mut plan = CertificatePlan::default();
    let mut orders = Vec::new();
    for (name, need) in needs.iter().filter(|it| !busy.contains(it.0)) {
        let Ok(source) = &need.source else { continue };
        let record = records.get(name);
        let Some(due) = record.map_or(Some(now), |it| due_at(it, source, now)) else { continue };
        if due > now {
            plan.next = Some(plan.next.map_or(due, |it| it.min(due)));
        } else if !matches!(source, CertificateSource::Acme(_)) {
            plan.obtain.push((name.clone(), source.clone()));
        } else if has_edge {
            let has_failed = record.is_some_and(|it| it.failure_of(source).is_some());
            let expires = record.and_then(|it| it.valid_at(now)).map(|it| it.facts.not_after);
            orders.push((has_failed, expires, name, source));
        }
    }
    orders.sort_by_key(|it| (it.0, it.1));
    for (n, (has_failed, _, name, source)) in orders.into_iter().enumerate() {
        if busy.len() + n < if has_failed { ORDERS_MAX / 2 } else { ORDERS_MAX } {
            plan.obtain.push((name.clone(), source.clone()));
        }
    }
    let served = served(state, needs, now);
    let is_used = |name: &String| needs.contains_key(name) || busy.contains(name) || served.contains_key(name.as_str());
    let unused = records.iter().filter(|(name, record)| !is_used(name) && !is_worth_keeping(record, now));
    plan.delete = unused.map(|it| it.0.clone()).collect();
    plan
}

/// Returns when to get a new certificate from `source`, if ever.
fn due_at(record: &CertificateRecord, source: &CertificateSource, now: Timestamp) -> Option<Timestamp> {
    if record.renewal_requested {
        return Some(now);
    }
    if let Some(failure) = record.failure_of(source) {
        return Some(failure.retry_at);
    }
    match (record.issued.as_ref().filter(|it| it.source == *source), source) {
        (None, _) => Some(now),
        (Some(_), CertificateSource::Secret(..)) => None,
        (Some(issued), _) => Some(issued.renew_at),
    }
}

/// Returns whether an unused record would save an order, or still enforces a backoff, if its route came back.
fn is_worth_keeping(record: &CertificateRecord, now: Timestamp) -> bool {
    let is_acme = |it: &CertificateSource| matches!(it, CertificateSource::Acme(_));
    record.valid_at(now).is_some_and(|it| is_acme(&it.source))
        || record.failure.as_ref().is_some_and(|it| is_acme(&it.source) && now < it.retry_at)
}

/// Returns the certificates that edges must have. A host keeps its own until the wildcard over it is issued.
pub fn served<'a>(state: &'a State, needs: &'a Needs, now: Timestamp) -> BTreeMap<&'a str, &'a IssuedCertificate> {
    let records = &state.certificates.records;
    let mut served = BTreeMap::new();
    for (name, need) in needs {
        let record = records.get(name);
        served.extend(record.and_then(|it| it.issued.as_ref()).map(|it| (name.as_str(), it)));
        if record.and_then(|it| it.valid_at(now)).is_none() {
            let hosts = need.users.iter().map(|it| it.0.as_str());
            served.extend(hosts.filter_map(|host| Some((host, records.get(host)?.valid_at(now)?))));
        }
    }
    served
}

/// Returns the failure to record after `previous`. `retry_after` is the earliest retry that the CA allows.
pub fn failure(
    previous: Option<&CertificateRecord>,
    source: CertificateSource,
    reason: &str,
    retry_after: Option<Timestamp>,
    now: Timestamp,
) -> CertificateFailure {
    let earlier = previous.and_then(|it| it.failure_of(&source)).map_or(0, |it| it.attempts);
    let wait_ms = BACKOFF_MINUTES[(earlier as usize).min(BACKOFF_MINUTES.len() - 1)] * MINUTE_MS;
    let asked_ms = retry_after.map_or(0, |it| it.since_ms(now).min(RETRY_AFTER_MS_MAX));
    // The text comes from a CA or a hook, and is printed on terminals.
    let words = reason.split(|it: char| it.is_whitespace() || it.is_control()).filter(|it| !it.is_empty());
    let reason = words.collect::<Vec<_>>().join(" ").chars().take(REASON_CHARS_MAX).collect();
    let retry_at = now.plus_ms(wait_ms.max(asked_ms));
    CertificateFailure { source, reason, attempts: earlier.saturating_add(1), at: now, retry_at }
}

/// Returns a new renewal time if the current one is outside the window that the CA suggests (ARI). `random` spreads
/// renewals over the window.
pub fn renewal_in_window(
    certificate: &IssuedCertificate,
    (start, end): (Timestamp, Timestamp),
    random: u64,
) -> Option<Timestamp> {
    let end = end.min(certificate.facts.expiring_from());
    let start = start.min(end);
    let is_inside = (start..=end).contains(&certificate.renew_at);
    (!is_inside).then(|| start.plus_ms(random % (end.since_ms(start) + 1)))
}
