//! The API routes for certificates.

use super::handlers;
use crate::route::operation::{endpoint_spec, text};
use crate::route::{Access, Action, Endpoint, Route};
use ::cluster::Role;
use wire::schemas::Schema;
use wire::v3;

pub(crate) const ROUTES: &[Route] = &[LIST.at("GET", "/v3/certificates"), RENEW.at("POST", "/v3/certificates/renew")];

const LIST: Action = Action {
    endpoint: Endpoint::CertificateList,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(handlers::list(api, request)),
    describe: || {
        endpoint_spec("Lists the routes' certificates with their status, but never their keys")
            .query(&[text("app", "Only the certificates of this app, pod or group.")])
            .responses(200, "The certificates, sorted by name.", Schema::of::<v3::CertificateList>())
            .errors(&[422])
    },
};

const RENEW: Action = Action {
    endpoint: Endpoint::CertificateRenew,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(handlers::renew(api, request)),
    describe: || {
        endpoint_spec("Requests a new certificate now, regardless of its renewal time and backoff")
            .request_body(Schema::of::<v3::RenewalRequest>())
            .responses(
                202,
                "The request is stored. `renewing` is true until the attempt ends.",
                Schema::of::<v3::Certificate>(),
            )
            .errors(&[403, 404, 422])
    },
};
