//! Renders the routes' certificates, without their keys.

use cluster::certificates::{CertificateReport, CertificateStatus, reports};
use cluster::gateway::{CertificateSource, IssuedCertificate};
use cluster::{PathId, State, Timestamp};
use std::collections::BTreeSet;
use wire::{time, v3};
use x509_parser::pem::Pem;

/// Renders the certificates that serve the apps in `scope`. The root also has those that serve no app.
///
/// `state` must be the whole cluster's, because another group's wildcard may cover a host.
pub fn certificates(state: &State, scope: &PathId, now: Timestamp) -> Vec<v3::Certificate> {
    let all = reports(state, now).into_iter().map(|it| certificate(&it, scope));
    all.filter(|it| scope.is_root() || !it.apps.is_empty()).collect()
}

fn certificate(report: &CertificateReport, scope: &PathId) -> v3::Certificate {
    let users = || report.need.iter().flat_map(|it| &it.users).filter(|it| scope.covers(it.1.as_str()));
    let issued = report.record.issued.as_ref();
    let wanted = report.need.as_ref().and_then(|it| it.source.as_ref().ok());
    let source = wanted.or(issued.map(|it| &it.source));
    let is_renewed = wanted.is_some_and(|it| !matches!(it, CertificateSource::Secret(..)));
    let failure = report.failure();
    let is_ordering = report.record.order.is_some() && failure.is_none();
    v3::Certificate {
        name: report.name.clone(),
        status: status_name(report.status).to_owned(),
        message: report.message.clone().or_else(|| chain_warning(issued.filter(|_| wanted.is_some())?)),
        hosts: users().map(|it| it.0.clone()).collect::<BTreeSet<_>>().into_iter().collect(),
        apps: users().map(|it| it.1.to_string()).collect::<BTreeSet<_>>().into_iter().collect(),
        source: source.map(|it| source_name(it).to_owned()),
        secret: if let Some(CertificateSource::Secret(path, _)) = source { Some(path.to_string()) } else { None },
        issuer: issued.map(|it| it.facts.issuer.clone()),
        serial: issued.map(|it| it.facts.serial.clone()),
        not_before: issued.map(|it| time::print(it.facts.not_before)),
        not_after: issued.map(|it| time::print(it.facts.not_after)),
        renew_at: issued.filter(|_| is_renewed).map(|it| time::print(it.renew_at)),
        renewing: wanted.is_some() && (report.record.renewal_requested || is_ordering),
        failure: failure.map(|it| v3::CertificateFailure {
            reason: it.reason.clone(),
            attempts: it.attempts,
            at: time::print(it.at),
            retry_at: time::print(it.retry_at),
        }),
    }
}

/// Warns about a user's certificate that most clients cannot verify. Browsers often hide that by fetching the rest.
fn chain_warning(issued: &IssuedCertificate) -> Option<String> {
    let CertificateSource::Secret(path, _) = &issued.source else { return None };
    lacks_issuer(&issued.chain).then(|| {
        format!(
            "the secret '{path}' lacks the certificate of the issuer '{}', so curl and other clients may reject it; \
             store the full chain with `ekiden secret set {path}`",
            issued.facts.issuer
        )
    })
}

/// Returns whether a chain is a single certificate that is not self-signed.
fn lacks_issuer(chain: &str) -> bool {
    let certificates: Vec<_> = Pem::iter_from_buffer(chain.as_bytes()).map_while(Result::ok).collect();
    let [leaf] = &certificates[..] else { return false };
    leaf.parse_x509().is_ok_and(|it| it.issuer().as_raw() != it.subject().as_raw())
}

const fn source_name(source: &CertificateSource) -> &'static str {
    match source {
        CertificateSource::Acme(_) => "acme",
        CertificateSource::Local(_) => "local",
        CertificateSource::Secret(..) => "secret",
    }
}

const fn status_name(status: CertificateStatus) -> &'static str {
    match status {
        CertificateStatus::Valid => "valid",
        CertificateStatus::Expiring => "expiring",
        CertificateStatus::Expired => "expired",
        CertificateStatus::Pending => "pending",
        CertificateStatus::Failing => "failing",
        CertificateStatus::Unavailable => "unavailable",
        CertificateStatus::Unused => "unused",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CA: &str = "-----BEGIN CERTIFICATE-----
MIHUMIGHAhRR0zKBt4GfJgKnCqnSZk0JMOmh7TAFBgMrZXAwDTELMAkGA1UEAwwC
Y2EwHhcNMjYxMjI5MTA0MTA4WhcNMjYxMjMwMTA0MTA4WjANMQswCQYDVQQDDAJj
YTAqMAUGAytlcAMhAPVztkMIMv5QKG0ebjUsuBqZ4NQG0YSKx62eG7yP8WmSMAUG
AytlcANBAPDYFnfnBwbTWusroSa3SdswXiINmv2/Elaljc9VcxrrR6bCkWDrWpA5
/nQCpGMcWrr+rqisYpUZLv9iFEVdwQM=
-----END CERTIFICATE-----
";
    const LEAF: &str = "-----BEGIN CERTIFICATE-----
MIHWMIGJAhRsGEyR+dSeQE3Mgx6lqGWxy94PKTAFBgMrZXAwDTELMAkGA1UEAwwC
Y2EwHhcNMjYxMjI5MTA0MTA4WhcNMjYxMjMwMTA0MTA4WjAPMQ0wCwYDVQQDDARs
ZWFmMCowBQYDK2VwAyEAcskVaU7g8ZpdPC+dyWbdQ8lf0m+bXSx9PSMNiMuRzSQw
BQYDK2VwA0EATrmE1caGUyKy3SclIrKEl9ndo8m6UBIUmcWmGvIi1uKSxPpyuNbb
NxGW6LLHWJc+9wu/9dqyhWyJRn06hpTGCQ==
-----END CERTIFICATE-----
";

    #[test]
    fn a_chain_needs_an_issuer_unless_it_is_self_signed() {
        assert_eq!([LEAF, CA, &[LEAF, CA].concat()].map(lacks_issuer), [true, false, false]);
    }
}
