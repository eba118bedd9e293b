//! `ekiden cert list`.

use super::{problem, relative};
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::{Cell, Tone};
use crate::text;
use clap::Args;
use wire::v3;

/// List the certificates of routes with their status and expiry, and explain any problems.
#[derive(Clone, Debug, Args)]
pub struct List {
    /// Only those of this app, pod or group
    #[arg(value_parser = text::id)]
    id: Option<String>,
}

impl List {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let mut request = Request::get("/v3/certificates");
        if let Some(id) = &self.id {
            request = request.with("app", text::app_id(id));
        }
        let (list, value) = session.request::<v3::CertificateList>(request).await?;
        let rows = (&["NAME", "STATUS", "SOURCE", "EXPIRES", "RENEWS", "APPS"][..], row);
        let nothing = "No certificates. A route gets one when an app file has `ingress: { host: HOST }`.";
        session.list((&list.certificates, &value["certificates"]), |_| true, rows, nothing)?;
        if session.is_human_readable() {
            let now_ms = session.now_ms();
            for line in list.certificates.iter().filter_map(|it| problem(it, now_ms)) {
                session.note_toned("! ", Tone::Busy, &line);
            }
        }
        Ok(())
    }
}

fn row(session: &Session<'_>, certificate: &v3::Certificate) -> Vec<Cell> {
    let time = |at: &Option<String>| match at {
        Some(at) => Cell::from(relative(at, session.now_ms())).in_csv(at),
        None => Cell::from("-").in_csv(""),
    };
    let status = &certificate.status;
    let status = match status.as_str() {
        "valid" => Cell::toned(status, Tone::Good),
        "pending" | "expiring" => Cell::toned(status, Tone::Busy),
        "unused" => status.into(),
        _ => Cell::toned(status, Tone::Bad),
    };
    let source = certificate.secret.as_ref().map(|it| format!("secret {it}")).or_else(|| certificate.source.clone());
    vec![
        (&certificate.name).into(),
        status,
        source.as_deref().unwrap_or("-").into(),
        time(&certificate.not_after),
        time(&certificate.renew_at),
        text::list(certificate.apps.iter().cloned()).into(),
    ]
}
