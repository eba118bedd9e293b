//! Downloads the files of a published release, which are at `ADDRESS/vVERSION/NAME`.

use crate::client::remote::root_cause;
use crate::error::{Error, Kind, Result};
use http_body_util::{BodyExt as _, Full};
use http_client::tls::Trust;
use http_client::{Client, Proxies};
use hyper::{Request, StatusCode, header};
use std::time::Duration;
use url::Url;

/// How long a server may send nothing. A whole download has no deadline, because connections differ in speed.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// A download is kept in memory. This is several times the size of an unoptimized binary.
const MAX_BYTES: usize = 1 << 30;

const MAX_REDIRECTS: usize = 10;

/// The URL under which releases are published, without a trailing slash.
#[derive(Clone, Debug)]
pub(super) struct Address(String);

impl Address {
    pub(super) fn parse(text: &str) -> Result<Self> {
        let is_usable = |url: &Url| {
            let has_login = !url.username().is_empty() || url.password().is_some();
            matches!(url.scheme(), "http" | "https") && !has_login && url.query().or(url.fragment()).is_none()
        };
        let url = Url::parse(text).ok().filter(is_usable).ok_or_else(|| {
            Error::new(Kind::Usage, "the download URL must start with https:// or http://, and have no login or query")
        })?;
        Ok(Self(url.as_str().trim_end_matches('/').to_owned()))
    }

    pub(super) fn is_encrypted(&self) -> bool {
        self.0.starts_with("https:")
    }

    /// Returns the URL of a release's file.
    pub(super) fn file(&self, version: &str, name: &str) -> String {
        format!("{}/v{version}/{name}", self.0)
    }
}

/// Returns the contents of a URL, following redirects.
pub(super) async fn get(url: &str) -> Result<Vec<u8>> {
    follow(url).await.map_err(|error| {
        Error::new(error.kind, format!("cannot download {url}: {}", error.message))
            .hint("try again, name a mirror with --download-url, or pass a file with --package")
    })
}

async fn follow(url: &str) -> Result<Vec<u8>> {
    let client = Client::new(Proxies::from_env(), STALL_TIMEOUT, &Trust::System, true).map_err(unexpected)?;
    let mut url = Url::parse(url).map_err(unexpected)?;
    for _ in 0..=MAX_REDIRECTS {
        let request =
            Request::get(url.as_str()).header(header::USER_AGENT, concat!("ekiden/", env!("CARGO_PKG_VERSION")));
        let response = receive(client.request(request.body(Full::default()).map_err(unexpected)?)).await?;
        let status = response.status();
        if let Some(location) = response.headers().get(header::LOCATION).filter(|_| status.is_redirection()) {
            url = redirect(&url, location.to_str().map_err(unexpected)?)?;
            continue;
        }
        if status != StatusCode::OK {
            let kind = if status == StatusCode::NOT_FOUND { Kind::NotFound } else { Kind::Unexpected };
            return Err(Error::new(kind, format!("the server responded with {status}")));
        }
        let (mut body, mut bytes) = (response.into_body(), Vec::new());
        while let Some(frame) = receive(async { body.frame().await.transpose() }).await? {
            bytes.extend_from_slice(&frame.into_data().unwrap_or_default());
            if bytes.len() > MAX_BYTES {
                return Err(unexpected("the file is larger than 1 GiB"));
            }
        }
        return Ok(bytes);
    }
    Err(unexpected("there are too many redirects"))
}

/// Returns the target of a redirect. Only TLS protects the checksums, so a redirect must not leave it.
fn redirect(from: &Url, location: &str) -> Result<Url> {
    let to = from.join(location).map_err(unexpected)?;
    if to.scheme() == "https" || to.scheme() == from.scheme() {
        Ok(to)
    } else {
        Err(unexpected("the server redirects to a URL without HTTPS"))
    }
}

async fn receive<T, E: std::error::Error>(step: impl Future<Output = Result<T, E>>) -> Result<T> {
    match tokio::time::timeout(STALL_TIMEOUT, step).await {
        Ok(result) => result.map_err(|error| Error::new(Kind::Unreachable, root_cause(&error))),
        Err(_) => Err(Error::new(Kind::Unreachable, "the server stopped responding")),
    }
}

fn unexpected(reason: impl std::fmt::Display) -> Error {
    Error::new(Kind::Unexpected, reason.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_is_a_plain_web_url() {
        let address = Address::parse("https://files.example/ekiden/").unwrap();
        assert_eq!(address.file("1.2.3", "x"), "https://files.example/ekiden/v1.2.3/x");
        for text in ["", "files.example", "file:///srv", "https://a:b@files.example", "https://files.example?a"] {
            assert_eq!(Address::parse(text).unwrap_err().kind, Kind::Usage, "{text}");
        }
    }

    #[test]
    fn redirect_keeps_https() {
        let from = Url::parse("https://files.example/a/b").unwrap();
        assert_eq!(redirect(&from, "../c").unwrap().as_str(), "https://files.example/c");
        assert_eq!(redirect(&from, "https://cdn.example/c?d").unwrap().as_str(), "https://cdn.example/c?d");
        assert!(redirect(&from, "http://files.example/c").is_err());
    }
}
