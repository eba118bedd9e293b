//! Checks the certificates of routes.

use super::{Input, with_reason};
use crate::{Action, Findings, Fix, Kind, Problem, Severity, Subject};
use model::PathId;
use wire::v3::Certificate;

/// The hold while a first order is in progress. DNS challenges take minutes.
const ORDER_HOLD_S: u64 = 600;

pub(super) fn check(Input { state, now, .. }: Input<'_>, found: &mut Findings) {
    let mut needed = render::certificates(state, &PathId::root(), state.clock(now));
    needed.retain(|certificate| certificate.status != "unused");
    let records = &state.certificates().records;
    for certificate in &needed {
        let issued = records.get(&certificate.name).and_then(|record| record.issued.as_ref());
        let is_expiring = issued.is_some_and(|issued| state.clock(now) >= issued.facts.expiring_from());
        if certificate.failure.is_some() {
            let severity = if issued.is_some() { Severity::Warning } else { Severity::Critical };
            found.add(problem(Kind::CertificateFailing, certificate).severity(severity));
        }
        if is_expiring {
            let severity = if certificate.status == "expired" { Severity::Critical } else { Severity::Warning };
            let expiring = problem(Kind::CertificateExpiring, certificate).severity(severity);
            found.add(expiring.caused_by(Kind::CertificateFailing, Subject::Certificate(certificate.name.clone())));
        } else if certificate.failure.is_none() && (issued.is_none() || certificate.message.is_some()) {
            // Without an edge, another proxy holds the certificates.
            let severity = if state.has_edge() { Severity::Warning } else { Severity::Notice };
            let hold_s = if certificate.message.is_some() { 0 } else { ORDER_HOLD_S };
            found.add(problem(Kind::CertificateUnusable, certificate).severity(severity).hold_s(hold_s));
        }
    }
    if !needed.is_empty() {
        found.summarize("certificates", format!("{} valid", needed.len()));
    }
}

fn problem(kind: Kind, certificate: &Certificate) -> Problem {
    let name = &certificate.name;
    let what = match (certificate.status.as_str(), &certificate.not_after) {
        ("expired", Some(time)) => format!("the certificate for {name} expired at {time}"),
        (_, Some(time)) => format!("the certificate for {name} expires at {time}"),
        ("pending", None) if certificate.message.is_none() => format!("the certificate for {name} is being obtained"),
        (_, None) => format!("{name} has no certificate"),
    };
    let message = with_reason(&what, certificate.message.as_deref());
    let problem = Problem::new(kind, Subject::Certificate(name.clone()), message).concerning(certificate.apps.clone());
    match certificate.failure.as_ref().filter(|_| certificate.secret.is_none()) {
        Some(failure) => {
            let lead = format!("fix the cause, then wait for the next attempt at {}, or run", failure.retry_at);
            problem.fix(Fix::run(&lead, Action::RenewCertificate(name.clone())))
        }
        None => problem.fix(Fix::inspect("ekiden cert list")),
    }
}
