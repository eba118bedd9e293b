//! Keeps the API presenting the certificate for the cluster's domain, in addition to its own.

use control::{ControlPlane as _, Freshness};
use http_client::tls::{Certificate, HostCertificate};
use scheduler::Control;
use std::time::Duration;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Follows the cluster state forever. After a failure, the previous certificate stays.
pub(crate) async fn follow(control: Control, certificate: Certificate) {
    let (mut presented, mut failure) = (None::<HostCertificate>, None::<String>);
    loop {
        let result = current(&control).await.and_then(|new| {
            if new != presented {
                certificate.set_host_certificate(new.as_ref())?;
                presented = new;
            }
            Ok(())
        });
        if let Some(error) = result.as_ref().err().filter(|error| failure.as_ref() != Some(*error)) {
            tracing::warn!(error, "cannot load the certificate for the cluster's domain");
        }
        failure = result.err();
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

async fn current(control: &Control) -> Result<Option<HostCertificate>, String> {
    let Some((host, certificate)) = scheduler::api_certificate(control)? else { return Ok(None) };
    let state = control.view(Freshness::Local).await.map_err(|error| error.to_string())?;
    let edges = state.nodes().filter(|node| state.is_approved_edge(node.description.agent));
    let proxies = edges.filter_map(|node| node.description.address.parse().ok()).collect();
    Ok(Some(HostCertificate { host, chain: certificate.chain, key: certificate.key, proxies }))
}
