//! Renders readiness checks.

use crate::v2;
use model::ReadinessCheck;

/// Renders a readiness check with all defaults filled in.
pub fn readiness_check(check: &ReadinessCheck) -> v2::ReadinessCheck {
    v2::ReadinessCheck {
        http_status_codes_for_ready: check.codes.clone(),
        interval_seconds: check.interval_ms / 1000,
        name: check.name.clone(),
        path: check.path.clone(),
        port_name: check.port_name.clone(),
        preserve_last_response: check.keep_response,
        protocol: if check.tls { "HTTPS" } else { "HTTP" }.to_owned(),
        timeout_seconds: check.timeout_ms / 1000,
    }
}
