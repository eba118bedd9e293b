//! Gives every server the certificate of the API's host, which the leader obtains like that of a route.

use crate::control::Control;
use crate::route_certificates::key_purpose;
use control::ControlPlane;
use model::gateway::TlsCertificate;

/// Returns the API's host and its certificate from this server's own state, so it needs no leader.
///
/// # Errors
/// Fails if the key cannot be decrypted. This server then asks the others for their encryption keys.
pub fn api_certificate(control: &Control) -> Result<Option<(String, TlsCertificate)>, String> {
    let state = control.local();
    let Some((host, issued)) = state.api_host().zip(state.api_certificate(control.now())) else { return Ok(None) };
    let key = control.hub().vault().decrypt_bytes(&key_purpose(&host), &issued.key)?;
    let key = String::from_utf8_lossy(&key).into_owned();
    Ok(Some((host, TlsCertificate { chain: issued.chain.clone(), key })))
}
