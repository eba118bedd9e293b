//! Describes the condition of each certificate for users.

use super::needs::{Need, needs};
use crate::state::State;
use model::Timestamp;
use model::gateway::{CertificateFailure, CertificateRecord, CertificateSource};
use std::sync::Arc;

/// The condition of a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CertificateStatus {
    /// It is valid and not close to its end.
    Valid,
    /// It is valid but close to its end.
    Expiring,
    /// It has expired.
    Expired,
    /// The first certificate is being obtained.
    Pending,
    /// The last attempt to obtain one failed. An earlier certificate may still be valid.
    Failing,
    /// None can be obtained until the configuration or the route changes.
    Unavailable,
    /// No route needs it. It is kept until it expires.
    Unused,
}

/// A certificate with its condition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateReport {
    /// The host name or wildcard.
    pub name: String,
    /// Its source and users. `None` if it is unused.
    pub need: Option<Need>,
    /// What is stored about it.
    pub record: Arc<CertificateRecord>,
    /// Its condition.
    pub status: CertificateStatus,
    /// The problem and its fix, if there is one.
    pub message: Option<String>,
}

impl CertificateReport {
    /// Returns the failure of its current source.
    pub fn failure(&self) -> Option<&CertificateFailure> {
        self.record.failure_of(self.need.as_ref()?.source.as_ref().ok()?)
    }
}

/// Returns every needed or stored certificate, ordered by name.
pub fn reports(state: &State, now: Timestamp) -> Vec<CertificateReport> {
    let (needs, records) = (needs(state, now), &state.certificates.records);
    let no_edge = || "no edge gateway is connected: run `ekiden gateway` with `edge = true` on a node".to_owned();
    let edge_problem = (!state.has_edge()).then(|| state.approval_hint().unwrap_or_else(no_edge));
    let unused = records.iter().filter(|(name, record)| !needs.contains_key(*name) && record.issued.is_some());
    let unused = unused.map(|(name, record)| CertificateReport {
        name: name.clone(),
        need: None,
        record: Arc::clone(record),
        status: CertificateStatus::Unused,
        message: None,
    });
    let mut reports: Vec<_> = unused.collect();
    for (name, need) in needs {
        let record = records.get(&name).cloned().unwrap_or_default();
        let (status, message) = condition(&need, &record, edge_problem.as_deref(), now);
        reports.push(CertificateReport { name, need: Some(need), record, status, message });
    }
    reports.sort_by(|a, b| a.name.cmp(&b.name));
    reports
}

fn condition(
    need: &Need,
    record: &CertificateRecord,
    edge_problem: Option<&str>,
    now: Timestamp,
) -> (CertificateStatus, Option<String>) {
    let failure = need.source.as_ref().ok().and_then(|it| record.failure_of(it));
    let facts = record.issued.as_ref().map(|it| &it.facts);
    let status = match facts {
        Some(it) if now >= it.not_after => CertificateStatus::Expired,
        _ if failure.is_some() => CertificateStatus::Failing,
        Some(it) if now >= it.expiring_from() => CertificateStatus::Expiring,
        Some(_) => CertificateStatus::Valid,
        None if need.source.is_ok() => CertificateStatus::Pending,
        None => CertificateStatus::Unavailable,
    };
    let message = match (&need.source, failure) {
        (Err(obstacle), _) if facts.is_some() => Some(format!("it cannot be renewed, because {obstacle}")),
        (Err(obstacle), _) => Some(format!("clients get a self-signed certificate, because {obstacle}")),
        (Ok(CertificateSource::Secret(path, _)), Some(it)) => {
            Some(format!("the newest value of the secret '{path}' cannot be used: {}", it.reason))
        }
        (_, Some(it)) => Some(format!("the last order failed: {}", it.reason)),
        _ if status == CertificateStatus::Valid => None,
        (Ok(CertificateSource::Secret(path, _)), None) if facts.is_some() => {
            Some(format!("store a new certificate and key with `ekiden secret set {path}`"))
        }
        (Ok(CertificateSource::Acme(_)), None) => edge_problem.map(str::to_owned),
        _ => None,
    };
    (status, message)
}
