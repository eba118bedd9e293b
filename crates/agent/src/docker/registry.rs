//! Resolves an image's tag to a digest through the Docker daemon, so that all instances of a version run the same image.

use super::{Docker, Error, READ_DEADLINE, auth};
use agent_core::images::repository_of;
use bollard::errors::Error as Bollard;
use model::protocol::ImageResponse;
use model::{LOCAL_REGISTRY, Plaintext, registry_of};
use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::time::{sleep, timeout};

/// How long a registry may take, including retries. A deploy waits for it.
const TIMEOUT: Duration = Duration::from_secs(8);

/// The same for an image that was built on the node, which the registry probably does not have.
const LOCAL_IMAGE_TIMEOUT: Duration = Duration::from_secs(3);

/// The pauses before retrying a request that was rate limited or met a server error.
const RETRY_AFTER: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(2)];

/// After a timeout, lookups in that registry fail immediately for this long.
const SKIPPED_FOR: Duration = Duration::from_mins(1);

/// When each registry last timed out.
#[derive(Default)]
pub(super) struct Timeouts(Mutex<HashMap<String, Instant>>);

impl Timeouts {
    fn recent(&self) -> MutexGuard<'_, HashMap<String, Instant>> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|_, at| at.elapsed() < SKIPPED_FOR);
        all
    }
}

/// Why a lookup failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Failure {
    NotFound,
    Denied,
    /// A rate limit or a server error, which may pass.
    Temporary,
    Other,
}

/// Classifies the daemon's error. It reports most registry errors with status 500, so the message decides.
fn classify(status: u16, message: &str) -> Failure {
    let message = message.to_ascii_lowercase();
    let has = |words: &[&str]| words.iter().any(|it| message.contains(it));
    if status == 429 || auth::is_rate_limit(&message) || has(&["status: 50"]) {
        Failure::Temporary
    } else if matches!(status, 401 | 403) || has(&["unauthorized", "denied", "no basic auth credentials"]) {
        Failure::Denied
    } else if status == 404 || has(&["manifest unknown", "name unknown"]) {
        Failure::NotFound
    } else {
        Failure::Other
    }
}

impl Docker {
    /// Looks up the digest of a tag. Returns [`ImageResponse::End`] if there is nothing to pin: the registry has no such image,
    /// or the image was built on this node.
    pub(crate) async fn resolve(&self, image: &str, login: Option<&Plaintext>) -> ImageResponse {
        if registry_of(image) == LOCAL_REGISTRY {
            return ImageResponse::End;
        }
        let local = match self.call("inspect-image", READ_DEADLINE, |it| it.inspect_image(image)).await {
            Ok(local) => Some(local),
            Err(Error::Refused { .. }) => None,
            Err(Error::Unavailable(reason)) => {
                return ImageResponse::Unresolved { reason: format!("Docker is unavailable: {reason}") };
            }
        };
        // Docker records a digest in each repository that it pulled the image from or pushed it to.
        let digests = local.as_ref().map(|it| it.repo_digests.as_deref().unwrap_or_default());
        let is_built_here = digests.is_some_and(|all| all.iter().all(|it| repository_of(it) != repository_of(image)));
        let limit = if is_built_here { LOCAL_IMAGE_TIMEOUT } else { TIMEOUT };
        match self.query_registry(image, login, limit).await {
            Ok(Some(digest)) => ImageResponse::Digest(digest),
            Ok(None) | Err((Failure::NotFound, _)) => ImageResponse::End,
            Err(_) if is_built_here => ImageResponse::End,
            // Docker Hub denies access to repositories that do not exist, and the containerd image store gives local builds
            // a digest too.
            Err((Failure::Denied, _)) if local.is_some() && !image.contains('/') => ImageResponse::End,
            Err((_, reason)) => {
                ImageResponse::Unresolved { reason: format!("{reason}{}", auth::advice(login, image, &reason)) }
            }
        }
    }

    async fn query_registry(
        &self,
        image: &str,
        login: Option<&Plaintext>,
        limit: Duration,
    ) -> Result<Option<String>, (Failure, String)> {
        let registry = registry_of(image);
        if self.inner.registry_timeouts.recent().contains_key(registry) {
            return Err((Failure::Other, format!("{registry} timed out less than a minute ago")));
        }
        let client = self.client().map_err(|it| (Failure::Other, it.to_string()))?;
        let source = auth::Source::find(login, self.inner.place.credentials.as_deref(), image);
        let attempts = async {
            // A hung helper must leave time for the registry.
            let (credentials, note) = source.credentials(limit / 2).await;
            let mut pauses = RETRY_AFTER.into_iter();
            loop {
                let (failure, message) = match client.inspect_registry_image(image, credentials.clone()).await {
                    Ok(found) => return Ok(found.descriptor.digest),
                    Err(Bollard::DockerResponseServerError { status_code, message }) => {
                        (classify(status_code, &message), message)
                    }
                    Err(error) => (Failure::Other, error.to_string()),
                };
                match pauses.next().filter(|_| failure == Failure::Temporary) {
                    Some(pause) => sleep(pause).await,
                    None => return Err((failure, format!("{message}{note}"))),
                }
            }
        };
        let begun = Instant::now();
        let result = timeout(limit, attempts).await.unwrap_or_else(|_| {
            self.inner.registry_timeouts.recent().insert(registry.to_owned(), Instant::now());
            Err((Failure::Other, format!("{registry} did not respond within {} s", limit.as_secs())))
        });
        self.inner.metrics.docker("image", if result.is_ok() { "ok" } else { "refused" }, begun.elapsed());
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_missing_image_counts_as_not_found() {
        for (status, message, expect) in [
            (404, "manifest unknown: manifest unknown", Failure::NotFound),
            (429, "slow down", Failure::Temporary),
            (500, "toomanyrequests: You have reached your pull rate limit", Failure::Temporary),
            (500, "received unexpected HTTP status: 503 Service Unavailable", Failure::Temporary),
            (401, "authentication required", Failure::Denied),
            (403, "errors:\ndenied: requested access to the resource is denied", Failure::Denied),
            (500, "Head \"http://r:5000/v2/a/manifests/1\": no basic auth credentials", Failure::Denied),
            (500, "Get \"http://r:5000/v2/\": dial tcp: connection refused", Failure::Other),
            (400, "invalid reference format", Failure::Other),
        ] {
            assert_eq!(classify(status, message), expect, "{message}");
        }
    }
}
