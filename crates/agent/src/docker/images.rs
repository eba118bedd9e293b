//! Pulls images. Concurrent requests for the same image share one pull.

use super::ledger::Ledger;
use super::{Error, WRITE_DEADLINE, auth, uploaded};
use crate::uploads::Uploads;
use bollard::query_parameters::{CreateImageOptions, ListImagesOptions};
use futures::StreamExt;
use futures::future::{BoxFuture, FutureExt, Shared};
use model::{LOCAL_REGISTRY, Plaintext, is_uploaded_image, registry_of};
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;
use tokio::time::timeout;

/// A pull fails after this long without progress, so that a stalled registry cannot block instances forever.
const IDLE_DEADLINE: Duration = Duration::from_mins(2);

/// The overall time limit of a pull.
const DEADLINE: Duration = Duration::from_mins(30);

/// How long a credential helper may take before a pull.
const HELPER_DEADLINE: Duration = Duration::from_secs(30);

type Pull = Shared<BoxFuture<'static, Result<(), Error>>>;

/// An image's name and the serialized source of credentials. A pull with other credentials may have another result.
type PullKey = (String, String);

/// The pulls in progress.
pub(super) struct Images {
    credentials: Option<PathBuf>,
    in_progress: Arc<Mutex<HashMap<PullKey, Pull>>>,
    pub(super) ledger: Ledger,
    pub(super) uploads: OnceLock<Uploads>,
}

impl Images {
    /// Uses the `credentials` file, and loads the record of pulled images from `data_dir`.
    pub(super) fn new(credentials: Option<PathBuf>, data_dir: &Path) -> Self {
        Self { credentials, in_progress: Arc::default(), ledger: Ledger::load(data_dir), uploads: OnceLock::new() }
    }

    /// Pulls an image, or joins a pull in progress. The pull continues even if all callers cancel.
    pub(super) async fn pull(
        &self,
        client: bollard::Docker,
        image: &str,
        login: Option<&Plaintext>,
    ) -> Result<(), Error> {
        let is_local = registry_of(image) == LOCAL_REGISTRY;
        if is_local {
            match find_local(&client, image).await {
                Err(Error::Refused { status: 404, .. }) if is_uploaded_image(image) => {}
                found => return found,
            }
        }
        let source = if is_local {
            auth::Source::default()
        } else {
            auth::Source::find(login, self.credentials.as_deref(), image)
        };
        let key = (image.to_owned(), serde_json::json!(source).to_string());
        let pull = {
            let mut under_way = self.in_progress.lock().unwrap_or_else(PoisonError::into_inner);
            under_way.entry(key.clone()).or_insert_with(|| self.begin(client, key, source)).clone()
        };
        pull.await.map_err(|error| match error {
            Error::Refused { status, message } if !is_local => {
                Error::Refused { status, message: format!("{message}{}", auth::advice(login, image, &message)) }
            }
            other => other,
        })
    }

    fn begin(&self, client: bollard::Docker, key: PullKey, source: auth::Source) -> Pull {
        let (under_way, ledger) = (Arc::clone(&self.in_progress), self.ledger.clone());
        let uploads = self.uploads.get().filter(|_| is_uploaded_image(&key.0)).cloned();
        let task = tokio::spawn(async move {
            let fetching = match &uploads {
                Some(uploads) => uploaded::load(&client, uploads, &key.0).boxed(),
                None => fetch(&client, source, &key.0).boxed(),
            };
            let result = timeout(DEADLINE, fetch_and_record(&client, fetching, &key.0, &ledger)).await;
            under_way.lock().unwrap_or_else(PoisonError::into_inner).remove(&key);
            result.unwrap_or_else(|_| Err(pull_timeout(&key.0, DEADLINE)))
        });
        let joined =
            async { task.await.unwrap_or_else(|_| Err(Error::Unavailable("the pull was aborted".to_owned()))) };
        joined.boxed().shared()
    }
}

/// Checks that the node has an image that cannot be pulled. Such an image is never recorded as removable.
async fn find_local(client: &bollard::Docker, image: &str) -> Result<(), Error> {
    let found = timeout(WRITE_DEADLINE, client.inspect_image(image)).await;
    match found.map_err(|_| Error::Unavailable("inspecting the image timed out".to_owned()))? {
        Ok(_) => Ok(()),
        Err(bollard::errors::Error::DockerResponseServerError { status_code: 404, .. }) => Err(Error::Refused {
            status: 404,
            message: format!(
                "cannot pull image {image}: it was built without a registry and is not on this node; run `ekiden deploy` \
                 to build it again"
            ),
        }),
        Err(error) => Err(error.into()),
    }
}

/// Pulls an image and records it as removable, if it is certain that the pull brought it to the node.
async fn fetch_and_record(
    client: &bollard::Docker,
    fetching: BoxFuture<'_, Result<(), Error>>,
    image: &str,
    ledger: &Ledger,
) -> Result<(), Error> {
    let all = ListImagesOptions { all: true, ..ListImagesOptions::default() };
    let before = timeout(WRITE_DEADLINE, client.list_images(Some(all))).await.ok().and_then(Result::ok);
    fetching.await?;
    if let Ok(Ok(pulled)) = timeout(WRITE_DEADLINE, client.inspect_image(image)).await
        && let Some(id) = pulled.id
    {
        ledger.record_pull(&id, image, before.is_some_and(|all| all.iter().all(|it| it.id != id)));
    }
    Ok(())
}

async fn fetch(client: &bollard::Docker, source: auth::Source, image: &str) -> Result<(), Error> {
    // Without a tag, Docker would pull all tags.
    let has_tag = image.contains('@') || image.rsplit('/').next().is_some_and(|it| it.contains(':'));
    let tag = (!has_tag).then(|| "latest".to_owned());
    let options = CreateImageOptions { from_image: Some(image.to_owned()), tag, ..CreateImageOptions::default() };
    let (credentials, note) = source.credentials(HELPER_DEADLINE).await;
    let mut steps = std::pin::pin!(client.create_image(Some(options), None, credentials));
    loop {
        match timeout(IDLE_DEADLINE, steps.next()).await {
            Ok(Some(Ok(_))) => {}
            Ok(Some(Err(error))) => return Err(pull_error(error, image, &note)),
            Ok(None) => return Ok(()),
            Err(_) => return Err(pull_timeout(image, IDLE_DEADLINE)),
        }
    }
}

/// Classifies a failed pull. If the daemon responded, errors such as `connection refused` and `context deadline
/// exceeded` are about the registry and must be reported.
fn pull_error(error: bollard::errors::Error, image: &str, note: &str) -> Error {
    let answered = match error {
        bollard::errors::Error::DockerResponseServerError { status_code, message }
            if status_code != 503 && !message.contains("shutting down") =>
        {
            Error::Refused { status: status_code, message }
        }
        error => Error::from(error),
    };
    match answered {
        Error::Refused { status, message } => {
            Error::Refused { status, message: format!("cannot pull image {image}: {message}{note}") }
        }
        away @ Error::Unavailable(_) => away,
    }
}

fn pull_timeout(image: &str, deadline: Duration) -> Error {
    let message = format!("cannot pull image {image}: no progress within {} s", deadline.as_secs());
    Error::Refused { status: 504, message }
}

/// Converts the credentials to the URL-safe base64 that Docker expects. bollard 0.21 sends standard base64, which makes
/// Docker silently drop some passwords.
pub(super) fn url_safe_auth(mut request: bollard::BollardRequest) -> bollard::BollardRequest {
    const HEADER: &str = "x-registry-auth";
    if let Some(value) = request.headers().get(HEADER).and_then(|it| it.to_str().ok())
        && let Ok(value) = value.replace('+', "-").replace('/', "_").parse()
    {
        request.headers_mut().insert(HEADER, value);
    }
    request
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_use_url_safe_base64() {
        let body = bollard::body_full(bytes::Bytes::new());
        let request = hyper::Request::builder().header("X-Registry-Auth", "a+b/c==").body(body).unwrap();
        assert_eq!(url_safe_auth(request).headers()["x-registry-auth"], "a-b_c==");
    }

    #[test]
    fn distinguishes_registry_outage_from_daemon_outage() {
        let response = |status_code, message: &str| {
            let message = message.to_owned();
            pull_error(bollard::errors::Error::DockerResponseServerError { status_code, message }, "r:9/a:1", "")
        };
        for (status, message) in [
            (404, "pull access denied for a"),
            (500, "Get \"http://r:9/v2/\": dial tcp r:9: connect: connection refused"),
            (500, "Get \"https://r:9/v2/\": context deadline exceeded"),
        ] {
            let reported = format!("cannot pull image r:9/a:1: {message}");
            assert_eq!(response(status, message), Error::Refused { status, message: reported });
        }
        for (status, message) in [(503, "not now"), (500, "the daemon is shutting down")] {
            assert!(matches!(response(status, message), Error::Unavailable(_)), "{message}");
        }
    }
}
