//! Lists certificates and requests renewals.

use crate::context::Api;
use crate::transport::error::{Error, Missing, json};
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::Response;
use cluster::gateway::parse_host;
use cluster::{Command, PathId};
use http::StatusCode;
use wire::v3;

/// `GET /v3/certificates?app=`
pub(crate) async fn list(api: &Api, request: &Request) -> Result<Response, Error> {
    let path = request.query.first("app").map(PathId::parse).transpose();
    let path = path.map_err(|err| Error::Argument(format!("parameter 'app': {err}")))?.unwrap_or_else(PathId::root);
    ok(&v3::CertificateList { certificates: api.control.certificates(&path).await? })
}

/// `POST /v3/certificates/renew`
pub(crate) async fn renew(api: &Api, request: &Request) -> Result<Response, Error> {
    let body = request.object()?;
    let host = body.get("host").and_then(|it| it.as_str()).ok_or("must be a host name").and_then(parse_host);
    let host = host.map_err(|why| Error::Argument(format!("field 'host': {why}")))?;
    let mut all = api.control.certificates(&PathId::root()).await?.into_iter();
    let found = all.find(|it| it.status != "unused" && (it.name == host || it.hosts.contains(&host)));
    let missing = || format!("No route needs a certificate for '{host}': run `ekiden cert list` to list certificates");
    let found = found.ok_or_else(|| Error::NotFound(Missing::Other, missing()))?;
    if let Some(why) = why_not_renewable(&found) {
        return Err(Error::Argument(format!("cannot renew the certificate for {host}: {why}")));
    }
    api.submit(request, Command::RenewCertificate { name: found.name.clone() }).await?;
    Ok(json(StatusCode::ACCEPTED, &v3::Certificate { renewing: true, ..found }))
}

fn why_not_renewable(certificate: &v3::Certificate) -> Option<String> {
    if let Some(secret) = &certificate.secret {
        return Some(format!("it comes from a secret; store a new one with `ekiden secret set {secret}`"));
    }
    let has_no_source =
        certificate.source.is_none() || (certificate.serial.is_some() && certificate.renew_at.is_none());
    certificate.message.clone().filter(|_| has_no_source)
}
