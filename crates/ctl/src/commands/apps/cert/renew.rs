//! `ekiden cert renew`.

use super::relative;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::text;
use clap::Args;
use serde_json::json;
use std::time::Duration;
use wire::v3;

/// Obtain a new certificate now, regardless of its renewal time and backoff. The current one stays in use until then.
#[derive(Clone, Debug, Args)]
#[command(after_help = "Each renewal counts towards the CA's rate limits. Let's Encrypt allows 5 per name and week.")]
pub struct Renew {
    /// The host name or wildcard, such as pay.example.com
    host: String,
    /// Return as soon as the request is stored
    #[arg(long)]
    no_wait: bool,
    /// The maximum time to wait; the order continues after a timeout
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = wire::time::parse_duration)]
    timeout: Duration,
}

impl Renew {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let request = Request::post("/v3/certificates/renew", json!({ "host": self.host }).to_string());
        let (mut certificate, _) = session.request::<v3::Certificate>(request).await?;
        let name = certificate.name.clone();
        session.note(&format!("{name}  renewal requested"));
        if !self.no_wait {
            let timed_out = |_| {
                let what =
                    format!("the certificate for {name} was not renewed within {}", text::duration(self.timeout));
                Error::new(Kind::TimedOut, what).hint(
                    "the request stays in effect; check that an edge gateway is connected, and see `ekiden cert list`",
                )
            };
            let renewed = tokio::time::timeout(self.timeout, wait(session, &certificate)).await;
            certificate = renewed.map_err(timed_out)??;
            let expiry = relative(certificate.not_after.as_deref().unwrap_or_default(), session.now_ms());
            session.note(&format!("{name}  renewed; expires {expiry}"));
        }
        if session.is_json() { session.json(&certificate) } else { Ok(()) }
    }
}

/// Waits for the attempt to end. Returns the new certificate.
async fn wait(session: &Session<'_>, old: &v3::Certificate) -> Result<v3::Certificate> {
    loop {
        tokio::time::sleep(session.intervals().poll).await;
        let list = match session.request::<v3::CertificateList>(Request::get("/v3/certificates")).await {
            Ok((list, _)) => list,
            // The next leader continues the order.
            Err(error) if matches!(error.kind, Kind::Unreachable | Kind::Temporary) => continue,
            Err(error) => return Err(error),
        };
        let why = match list.certificates.into_iter().find(|it| it.name == old.name && it.status != "unused") {
            Some(new) if new.serial.is_some() && new.serial != old.serial => return Ok(new),
            Some(new) if new.renewing => continue,
            Some(new) => new.failure.map(|it| it.reason).or(new.message).unwrap_or_default(),
            None => "no route needs it any more".to_owned(),
        };
        let error = Error::new(Kind::Failed, format!("cannot renew the certificate for {}: {why}", old.name));
        return Err(error.hint("an existing certificate stays in use; `ekiden cert list` shows the next attempt"));
    }
}
