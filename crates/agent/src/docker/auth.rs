//! Registry credentials in the `config.json` format of `docker login`.

use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use bollard::auth::DockerCredentials;
use model::{DOCKER_HUB, Plaintext, registry_of};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

/// Docker's names for its own registry, in image references and in `config.json`.
const HUB_HOSTS: [&str; 3] = [DOCKER_HUB, "index.docker.io", "registry-1.docker.io"];

/// The standard alphabet (RFC 4648 §4). Padding is optional, because both forms occur.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct File {
    auths: BTreeMap<String, Entry>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Entry {
    auth: Option<String>,
    username: Option<String>,
    password: Option<String>,
    identitytoken: Option<String>,
    registrytoken: Option<String>,
}

/// Returns the credentials for an image's registry, from the app's secret or else the node's file.
pub(super) fn credentials(login: Option<&Plaintext>, file: Option<&Path>, image: &str) -> Option<DockerCredentials> {
    let own = || find(login?.expose(), &"a secret", image);
    own().or_else(|| find(&std::fs::read(file?).ok()?, &file?.display(), image))
}

fn find(text: &[u8], place: &dyn fmt::Display, image: &str) -> Option<DockerCredentials> {
    match serde_json::from_slice::<File>(text) {
        Ok(known) => known.find(registry_of(image)),
        Err(error) => {
            // Do not log the error itself: it may quote the credentials.
            let (line, column) = (error.line(), error.column());
            tracing::warn!(%place, line, column, "cannot read registry credentials: not a valid Docker config.json");
            None
        }
    }
}

/// Returns a hint for a registry error if the app's secret lists the registry without credentials.
pub(super) fn advice(login: Option<&Plaintext>, image: &str) -> &'static str {
    let file = login.and_then(|it| serde_json::from_slice::<File>(it.expose()).ok()).unwrap_or_default();
    let registry = registry_of(image);
    if file.entries(registry).next().is_some() && file.find(registry).is_none() {
        "; the app's Docker config secret has no credentials for this registry, because `docker login` put them in a \
         credential store: set the secret to a config.json whose `auths` entry has a `username` and a `password`"
    } else {
        ""
    }
}

impl File {
    fn entries<'a>(&'a self, registry: &'a str) -> impl Iterator<Item = (&'a String, &'a Entry)> {
        self.auths.iter().filter(move |(key, _)| {
            let key = key.trim_start_matches("https://").trim_start_matches("http://");
            let host = key.split('/').next().unwrap_or(key);
            host == registry || (HUB_HOSTS.contains(&registry) && HUB_HOSTS.contains(&host))
        })
    }

    fn find(&self, registry: &str) -> Option<DockerCredentials> {
        self.entries(registry).find_map(|(key, entry)| entry.credentials(key))
    }
}

impl Entry {
    /// Returns `None` for the empty entry that `docker login` writes when it uses a credential store.
    fn credentials(&self, server: &str) -> Option<DockerCredentials> {
        let filled = |it: Option<&str>| it.filter(|it| !it.is_empty()).map(str::to_owned);
        let pair = self.auth.as_deref().and_then(|it| BASE64.decode(it.trim()).ok());
        let pair = pair.and_then(|it| String::from_utf8(it).ok());
        let (username, password) = match pair.as_deref().and_then(|it| it.split_once(':')) {
            Some((user, password)) => (Some(user), Some(password)),
            None => (self.username.as_deref(), self.password.as_deref()),
        };
        let found = DockerCredentials {
            username: filled(username),
            password: filled(password),
            identitytoken: filled(self.identitytoken.as_deref()),
            registrytoken: filled(self.registrytoken.as_deref()),
            serveraddress: Some(server.to_owned()),
            ..DockerCredentials::default()
        };
        (found.password.is_some() || found.identitytoken.is_some() || found.registrytoken.is_some()).then_some(found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_entries_do_not_shadow_credentials() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("config.json");
        let node = r#"{"auths": {"https://r.example": {}, "r.example": {"username": "node", "password": "x"}}}"#;
        std::fs::write(&file, node).unwrap();
        for entry in ["{}", r#"{"auth": ""}"#, r#"{"auth": "Og=="}"#, r#"{"username": "me", "identitytoken": ""}"#] {
            let text = format!(r#"{{"auths": {{"r.example": {entry}}}, "credsStore": "desktop"}}"#);
            let login = Plaintext::new(text.into_bytes());
            let found = credentials(Some(&login), Some(&file), "r.example/web").unwrap();
            assert_eq!(found.username.as_deref(), Some("node"), "{entry}");
            assert_eq!(credentials(Some(&login), None, "r.example/web"), None, "{entry}");
            assert!(advice(Some(&login), "r.example/web").contains("credential store"), "{entry}");
            assert_eq!(advice(Some(&login), "other.example/web"), "");
        }
    }

    #[test]
    fn credentials_are_found_by_registry() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("config.json");
        let text = r#"{"auths": {
            "registry.example": {"auth": "cGF5OnN+P3M6dA=="},
            "unpadded.example": {"auth": "cGF5OnN+P3M6dA"},
            "https://index.docker.io/v1/": {"username": "hub", "password": "x"},
            "http://other:5000/v2/": {"identitytoken": "token"}
        }, "credsStore": "none"}"#;
        std::fs::write(&file, text).unwrap();
        let own = Plaintext::new(*br#"{"auths": {"other:5000": {"username": "own", "password": "y"}}}"#);
        let with = |login, image| {
            credentials(login, Some(&file), image).map(|it| (it.username, it.password, it.identitytoken))
        };
        let found = |image| with(None, image);
        let text = |it: &str| Some(it.to_owned());
        assert_eq!(found("registry.example/a"), Some((text("pay"), text("s~?s:t"), None)));
        assert_eq!(found("unpadded.example/a"), found("registry.example/a"));
        assert_eq!(found("busybox"), Some((text("hub"), text("x"), None)));
        assert_eq!(found("other:5000/a"), Some((None, None, text("token"))));
        assert_eq!(found("unknown.example/a"), None);
        assert_eq!(
            with(Some(&own), "other:5000/a"),
            Some((text("own"), text("y"), None)),
            "the app's credentials take precedence"
        );
        assert_eq!(with(Some(&own), "busybox"), found("busybox"));
        assert_eq!(with(Some(&Plaintext::new(*b"no JSON")), "busybox"), found("busybox"));
        assert_eq!(credentials(None, Some(&dir.path().join("none")), "busybox"), None);
    }
}
