//! `ekiden cert`: the certificates of routes.

mod list;
mod renew;

use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use clap::Subcommand;
use wire::{time, v3};

/// The subcommands of `ekiden cert`.
#[derive(Clone, Debug, Subcommand)]
pub enum Cert {
    /// List certificates with their status and expiry
    #[command(alias = "ls")]
    List(list::List),
    /// Obtain a new certificate now
    Renew(renew::Renew),
}

impl Cert {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::List(it) => it.run(session).await,
            Self::Renew(it) => it.run(session).await,
        }
    }
}

/// Describes a certificate's problem in one line, with the time of the next attempt.
fn problem(certificate: &v3::Certificate, now_ms: u64) -> Option<String> {
    let name = &certificate.name;
    let expiry = certificate.not_after.as_deref().map(|it| relative(it, now_ms));
    let head = match (certificate.status.as_str(), expiry) {
        ("unused", _) => return None,
        ("valid", _) if certificate.message.is_none() => return None,
        ("expired", Some(when)) => format!("the certificate for {name} expired {when}"),
        (_, Some(when)) => format!("the certificate for {name} expires {when}"),
        ("pending", None) if certificate.message.is_none() => format!("the certificate for {name} is being obtained"),
        (_, None) => format!("{name} has no certificate"),
    };
    let reason = certificate.message.as_ref().map(|it| format!(": {it}")).unwrap_or_default();
    let retry = certificate.failure.as_ref().filter(|_| certificate.secret.is_none());
    let retry =
        retry.map(|it| format!(" (attempt {}; the next is due {})", it.attempts, relative(&it.retry_at, now_ms)));
    Some(head + &reason + &retry.unwrap_or_default())
}

/// Formats a time as `in 41d` or `5m ago`.
fn relative(at: &str, now_ms: u64) -> String {
    match time::parse(at).filter(|it| it.0 > now_ms) {
        // The same distance, measured forwards.
        Some(then) => format!("in {}", text::age(then.0 + (then.0 - now_ms), at)),
        None => format!("{} ago", text::age(now_ms, at)),
    }
}
