//! The cluster's domain in the cluster settings.

use crate::context::Api;
use crate::transport::error::Error;
use cluster::State;
use cluster::certificates::reports;
use model::DomainChange;
use wire::v3;

/// Rejects a domain that this server could not serve.
pub(super) fn check(api: &Api, change: Option<&DomainChange>) -> Result<(), Error> {
    if api.config.is_secure || !matches!(change, Some(DomainChange::Use(_))) {
        return Ok(());
    }
    Err(Error::Argument(
        "a domain needs servers whose API uses TLS, and this one serves plain HTTP; to give only previews their URLs, \
         set `preview_domain` in the servers' configuration"
            .to_owned(),
    ))
}

pub(super) fn render(api: &Api, state: &State) -> Option<v3::DomainSettings> {
    let (domain, now) = (state.node_defaults().domain.as_ref()?, api.control.now());
    let report = reports(state, now).into_iter().find(|report| domain.is_api_host(&report.name));
    Some(v3::DomainSettings {
        name: domain.to_string(),
        url: state.api_url()?,
        has_certificate: state.api_certificate(now).is_some(),
        certificate_problem: report.and_then(|report| report.message),
        preview_domain: state.preview_domain()?,
        dns_names: state.dns_names(),
    })
}
