//! Validates the labels that configure the gateway.

use super::Problems;
use cluster::AppSpec;
use model::gateway::{
    APP_PROTOCOL_LABEL, AppProtocol, DRAIN_SECONDS_MAX, DRAIN_TIMEOUT_LABEL, STOP_DELAY_LABEL, ingress,
};

/// Validates the routes, drain times and port protocols of an app or pod.
pub(super) fn check(problems: &mut Problems, spec: &AppSpec) {
    for error in ingress(spec).errors {
        problems.invalid(&format!("/labels/{}", error.label), error.why);
    }
    for label in [DRAIN_TIMEOUT_LABEL, STOP_DELAY_LABEL] {
        if spec.policy.labels.get(label).is_some_and(|it| !it.parse().is_ok_and(|it: u64| it <= DRAIN_SECONDS_MAX)) {
            let why = format!("must be a whole number of seconds, at most {DRAIN_SECONDS_MAX}");
            problems.invalid(&format!("/labels/{label}"), why);
        }
    }
    for (n, port) in spec.run.ports.iter().enumerate() {
        if port.labels.get(APP_PROTOCOL_LABEL).is_some_and(|it| AppProtocol::parse(it).is_none()) {
            problems.invalid(
                "/",
                format!("the label {APP_PROTOCOL_LABEL} of port {n} must be 'http', 'h2c', 'grpc' or 'tcp'"),
            );
        }
    }
}
