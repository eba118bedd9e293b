//! Object storage in a directory or an S3-compatible bucket, with one configuration format for all uses.
//!
//! [`Args`] holds the settings as written, and [`Config::open`] returns the store. `proxy` applies the outbound proxy
//! settings to S3 requests. [`cluster_store`] holds what a cluster needs to be rebuilt on new hosts.

pub mod cluster_backup;
pub mod cluster_store;
pub mod download;
pub mod encryption;
mod proxy;
mod ranges;
mod upload;

pub use upload::Uploader;

use model::protocol::DeliveredStore;
use model::{Plaintext, StoreLocation};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use object_store::local::LocalFileSystem;
use object_store::path::Path as Prefix;
use object_store::{ClientConfigKey, ObjectStore, RetryConfig};
use serde::Deserialize;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// The time limit of a request with little data, and the time after which it is not repeated. A request that stalls is
/// therefore sent twice.
const SHORT_TIMEOUT: &str = "10s";
const SHORT_RETRY_TIMEOUT: Duration = Duration::from_secs(15);

/// Retries for all requests but large uploads. Kept low so that the cause of a failure reaches the caller before it times out.
const RETRIES: usize = 4;

/// Unvalidated store settings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Args {
    /// A directory, or `s3://bucket/prefix`.
    pub store: Option<String>,
    /// The URL of an S3-compatible service, `https://host:port`. Defaults to AWS.
    pub endpoint: Option<String>,
    /// The S3 region.
    pub region: Option<String>,
    /// The access key ID. Defaults to `AWS_ACCESS_KEY_ID`.
    pub access_key_id: Option<String>,
    /// A file that contains the secret access key.
    pub secret_access_key_file: Option<PathBuf>,
}

/// A validated store location and its credentials.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// A directory, or `s3://bucket/prefix`.
    pub store: String,
    /// The URL of an S3-compatible service, `https://host:port`. Defaults to AWS.
    pub endpoint: Option<String>,
    /// The S3 region.
    pub region: Option<String>,
    /// The access key ID and secret. Read from the environment if `None`.
    pub key: Option<(String, Plaintext)>,
}

/// Returns whether `store` names a bucket rather than a directory.
pub fn is_bucket(store: &str) -> bool {
    store.strip_prefix("s3://").is_some_and(|it| !it.is_empty() && !it.starts_with('/'))
}

impl Args {
    /// Validates the settings, using `default` if no store is given.
    ///
    /// # Errors
    /// Returns the invalid key and the reason.
    pub fn check(self, default: &str) -> Result<Config, (&'static str, String)> {
        let store = self.store.unwrap_or_else(|| default.to_owned());
        if !is_bucket(&store) && !Path::new(&store).is_absolute() {
            return Err(("store", format!("'{store}' is neither an absolute path nor s3://bucket/prefix")));
        }
        let key = match (self.access_key_id, self.secret_access_key_file) {
            (None, None) => None,
            (Some(id), Some(file)) => {
                let secret = std::fs::read_to_string(&file);
                let secret = secret
                    .map_err(|error| ("secret_access_key_file", format!("cannot read {}: {error}", file.display())))?;
                Some((id, Plaintext::new(secret.trim().as_bytes())))
            }
            _ => return Err(("access_key_id", "must be set together with secret_access_key_file".to_owned())),
        };
        Ok(Config { store, endpoint: self.endpoint, region: self.region, key })
    }
}

impl Config {
    /// Returns the store of the cluster settings. Without credentials, it uses the environment's.
    pub fn of(store: &DeliveredStore) -> Self {
        let StoreLocation { url, endpoint, region, access_key_id } = store.location.clone();
        Self { store: url, endpoint, region, key: access_key_id.zip(store.secret_access_key.0.clone()) }
    }

    #[must_use]
    pub fn with_access_key(self, id: &str, secret: &str) -> Self {
        Self { key: Some((id.to_owned(), Plaintext::new(secret.as_bytes()))), ..self }
    }

    /// Opens the store and returns it with its key prefix. A directory must already exist.
    ///
    /// # Errors
    /// Returns the reason why the store cannot be used.
    pub fn open(&self) -> Result<(Arc<dyn ObjectStore>, Prefix), String> {
        self.open_with(|it| it.with_retry(RetryConfig { max_retries: RETRIES, ..RetryConfig::default() }))
    }

    /// Opens the store with time limits that notice a stalled request soon. The caller must resume long downloads.
    ///
    /// # Errors
    /// Returns the reason why the store cannot be used.
    pub fn open_for_short_requests(&self) -> Result<(Arc<dyn ObjectStore>, Prefix), String> {
        self.open_with(for_short_requests)
    }

    /// Returns the endpoint without the bucket's name, if it includes that. Some providers show it in this form.
    pub fn endpoint_without_bucket(&self) -> Option<String> {
        let bucket = self.store.strip_prefix("s3://")?.split('/').next()?;
        let (scheme, rest) = self.endpoint.as_ref()?.trim_end_matches('/').split_once("://")?;
        let in_path = rest.split_once('/').filter(|(_, path)| path.split('/').next() == Some(bucket));
        let host = in_path.map(|(host, _)| host).or_else(|| rest.strip_prefix(bucket)?.strip_prefix('.'))?;
        Some(format!("{scheme}://{host}"))
    }

    fn open_with(
        &self,
        configure: impl FnOnce(AmazonS3Builder) -> AmazonS3Builder,
    ) -> Result<(Arc<dyn ObjectStore>, Prefix), String> {
        let Some(rest) = self.store.strip_prefix("s3://") else {
            let objects = LocalFileSystem::new_with_prefix(&self.store).map_err(|it| it.to_string())?;
            return Ok((Arc::new(objects.with_automatic_cleanup(true)), Prefix::default()));
        };
        let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
        // Credentials and region may also come from the usual AWS environment variables.
        let mut builder = AmazonS3Builder::from_env().with_bucket_name(bucket).with_http_connector(ranges::Connector);
        if let Some(endpoint) = &self.endpoint {
            builder = builder.with_endpoint(endpoint).with_allow_http(endpoint.starts_with("http://"));
        }
        if let Some(region) = &self.region {
            builder = builder.with_region(region);
        }
        if let Some((id, secret)) = &self.key {
            builder = builder.with_access_key_id(id).with_secret_access_key(String::from_utf8_lossy(secret.expose()));
        }
        let objects = proxy::configure(configure(builder)).build().map_err(|it| it.to_string())?;
        Ok((Arc::new(objects), Prefix::parse(prefix).map_err(|it| it.to_string())?))
    }
}

/// Formats an error with the causes that its own message omits, such as "connection refused".
pub fn describe(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    for cause in std::iter::successors(error.source(), |it| it.source()).map(ToString::to_string) {
        if !text.contains(&cause) {
            text = format!("{text}: {cause}");
        }
    }
    let element = |name: &str| Some(text.split_once(&format!("<{name}>"))?.1.split_once('<')?.0);
    match (element("Code"), text.find("<?xml").or_else(|| text.find("<Error>"))) {
        (Some("NoSuchBucket"), _) => "the bucket does not exist; create it".to_owned(),
        (Some(code), Some(start)) => {
            format!("{}{code}: {}", &text[..start], element("Message").unwrap_or("no message"))
        }
        _ => text.clone(),
    }
}

fn for_short_requests(builder: AmazonS3Builder) -> AmazonS3Builder {
    let retry = RetryConfig { max_retries: RETRIES, retry_timeout: SHORT_RETRY_TIMEOUT, ..RetryConfig::default() };
    with_default_timeout(builder, SHORT_TIMEOUT).with_retry(retry)
}

fn with_default_timeout(builder: AmazonS3Builder, timeout: &str) -> AmazonS3Builder {
    match std::env::var_os("AWS_TIMEOUT") {
        Some(_) => builder,
        None => builder.with_config(AmazonS3ConfigKey::Client(ClientConfigKey::Timeout), timeout),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_name_of_the_bucket_in_an_endpoint() {
        for (endpoint, expected) in [
            ("https://s3.example/data/", Some("https://s3.example")),
            ("https://s3.example/data/prod", Some("https://s3.example")),
            ("https://data.s3.example", Some("https://s3.example")),
            ("https://database.example/storage", None),
        ] {
            let config = Args { endpoint: Some(endpoint.to_owned()), ..Args::default() }.check("s3://data/prod");
            assert_eq!(config.unwrap().endpoint_without_bucket().as_deref(), expected);
        }
    }

    #[test]
    fn describes_an_error_without_the_xml_of_the_response() {
        let described = |code| describe(&std::io::Error::other(format!("404: <Error><Code>{code}</Code></Error>")));
        assert_eq!(described("NoSuchBucket"), "the bucket does not exist; create it");
        assert_eq!(described("NoSuchKey"), "404: NoSuchKey: no message");
    }

    #[test]
    fn invalid_settings_name_the_key() {
        let check = |it: Args| it.check("/var/lib").map(|it| it.store);
        let of = |store: &str| Args { store: Some(store.to_owned()), ..Args::default() };
        assert_eq!(check(Args::default()), Ok("/var/lib".to_owned()));
        assert_eq!(check(of("s3://backups/ekiden")), Ok("s3://backups/ekiden".to_owned()));
        for wrong in ["backups", "s3://", "s3:///x", "http://backups"] {
            assert_eq!(check(of(wrong)).unwrap_err().0, "store", "{wrong}");
        }
        let half = Args { access_key_id: Some("a".to_owned()), ..Args::default() };
        assert_eq!(check(half).unwrap_err().0, "access_key_id");
        let missing = Args {
            access_key_id: Some("a".to_owned()),
            secret_access_key_file: Some("/nowhere".into()),
            ..Args::default()
        };
        assert_eq!(check(missing).unwrap_err().0, "secret_access_key_file");
    }
}
