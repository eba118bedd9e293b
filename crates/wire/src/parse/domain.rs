//! Parses the cluster's domain.

use super::Problems;
use super::read::Object;
use model::{Domain, DomainChange};

/// Parses a domain, or `none`.
///
/// # Errors
/// Returns the problem and the fix.
pub fn domain_change(text: &str) -> Result<DomainChange, &'static str> {
    if text == "none" { Ok(DomainChange::Remove) } else { Domain::parse(text).map(DomainChange::Use) }
}

pub(super) fn read(problems: &mut Problems, settings: &Object<'_>) -> Option<DomainChange> {
    let text = settings.text(problems, "domain")?;
    domain_change(text).map_err(|why| problems.invalid(&settings.at("domain"), why)).ok()
}
