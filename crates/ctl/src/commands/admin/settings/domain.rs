//! The cluster's domain in `ekiden cluster settings`.

use crate::client::session::Session;
use crate::output::table::Card;
use wire::v3::ClusterSettings;

/// Checks the value of `--domain` before anything is changed.
pub(crate) fn parse(typed: &str) -> Result<String, &'static str> {
    wire::parse::domain_change(typed).map(|_| typed.to_owned())
}

pub(super) fn add_fields(card: &mut Card, settings: &ClusterSettings) {
    let Some(domain) = &settings.domain else { return };
    card.field("domain", domain.name.clone());
    let remark = if domain.has_certificate { "" } else { " (no certificate yet)" };
    card.field("web UI", format!("{}{remark}", domain.url));
    card.field("previews", format!("*.{}", domain.preview_domain));
}

/// Says what remains to be done after the domain was set.
pub(crate) fn print_next_steps(session: &mut Session<'_>, settings: &ClusterSettings) {
    let Some(domain) = settings.domain.as_ref().filter(|domain| !domain.has_certificate) else { return };
    if settings.edge_dns.as_ref().is_none_or(|dns| dns.names != domain.dns_names) {
        session.note(&format!("these DNS names must lead to the edges: {}", domain.dns_names.join(", ")));
    }
    session.note("the edges must reach each server's API port, and open the API to all their clients who have a token");
    match &domain.certificate_problem {
        Some(problem) => session.warn(&format!("{}: {problem}", domain.url)),
        None => session.note(&format!("{} then gets its certificate; `ekiden cert list` shows when", domain.url)),
    }
}
