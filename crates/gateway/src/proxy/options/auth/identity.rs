//! The headers in which an app learns who sent a request.
//!
//! Login middleware trusts them on every path, so no route of the app accepts them from a client.

use super::visit::IDENTITY;
use crate::proxy::headers::{is_spelling_of, remove};
use crate::proxy::outbound::upload::Upload;
use http::HeaderMap;
use model::gateway::{AuthMethod, Route};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The lowercase names that the checks of an app's routes set. Clones are cheap.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct IdentityHeaders(Arc<BTreeSet<String>>);

impl IdentityHeaders {
    /// Returns `None` if no route has authentication.
    pub(crate) fn of(routes: &[Route]) -> Option<Self> {
        let mut names = BTreeSet::new();
        for auth in routes.iter().filter_map(Route::options).flat_map(|options| &options.auth) {
            names.extend(IDENTITY.map(ToString::to_string));
            if let AuthMethod::Forward(forward) = &auth.method {
                names.extend(forward.headers.iter().cloned());
            }
        }
        // These are credentials, which the checks and the app verify, even if a service replaces them on its route.
        names.retain(|name| name != "authorization" && name != "cookie");
        (!names.is_empty()).then(|| Self(Arc::new(names)))
    }

    /// Removes them from a request's headers and trailers.
    pub(crate) fn strip(&self, headers: &mut HeaderMap, upload: &Upload) {
        let names = Arc::clone(&self.0);
        let strip = move |fields: &mut HeaderMap| {
            remove(fields, |sent| names.iter().any(|name| is_spelling_of(sent.as_str(), name)));
        };
        strip(headers);
        upload.filter_trailers(strip);
    }
}
