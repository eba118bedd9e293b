//! What every kind of authentication works with: the request, the identity headers and the denial.

use crate::proxy::metrics::Rejection;
use crate::proxy::options::{Context, Refusal};
use crate::proxy::view::Target;
use crate::proxy::worker::Worker;
use http::request::Parts;
use http::{HeaderName, StatusCode};

pub(super) static USER: HeaderName = HeaderName::from_static("x-forwarded-user");
pub(super) static EMAIL: HeaderName = HeaderName::from_static("x-forwarded-email");
pub(super) static GROUPS: HeaderName = HeaderName::from_static("x-forwarded-groups");
/// The headers that only the gateway sets for an app with authentication. Even trusted proxies cannot.
pub(super) static IDENTITY: [&HeaderName; 3] = [&USER, &EMAIL, &GROUPS];

/// A request that needs authentication.
pub(crate) struct Visit<'a> {
    pub(crate) worker: &'a Worker,
    pub(crate) target: &'a Target,
    /// The head as it goes to the app.
    pub(crate) head: &'a mut Parts,
    pub(crate) context: &'a mut Context,
}

pub(super) fn deny(status: StatusCode, reason: &'static str) -> Refusal {
    Refusal::new(Rejection::Authentication, status, reason)
}
