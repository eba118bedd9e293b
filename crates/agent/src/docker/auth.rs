//! Registry credentials in the `config.json` format of `docker login`.

use super::credential_helper::Helper;
use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use bollard::auth::DockerCredentials;
use model::{DOCKER_HUB, Plaintext, registry_of};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::time::Duration;

/// Docker's names for its own registry, in image references and in `config.json`.
const HUB_HOSTS: [&str; 3] = [DOCKER_HUB, "index.docker.io", "registry-1.docker.io"];

/// The name under which `docker login` gives Docker Hub's credentials to a helper.
const HUB_SERVER: &str = "https://index.docker.io/v1/";

/// The standard alphabet (RFC 4648 §4). Padding is optional, because both forms occur.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct File {
    auths: BTreeMap<String, Entry>,
    cred_helpers: Option<BTreeMap<String, String>>,
    /// The helper for the registries that `cred_helpers` omits.
    creds_store: Option<String>,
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

/// Where the credentials for a registry come from.
#[derive(Default, Serialize)]
pub(super) struct Source {
    helper: Option<Helper>,
    /// Used if no helper provides any.
    stored: Option<DockerCredentials>,
}

impl Source {
    /// Looks for an image's registry in the app's secret, and then in the node's file. A helper runs as root, so only
    /// the node's file can name one.
    pub(super) fn find(login: Option<&Plaintext>, file: Option<&Path>, image: &str) -> Self {
        let registry = registry_of(image);
        let own = login.and_then(|secret| File::parse(secret.expose(), &"a secret").find(registry));
        if own.is_some() {
            return Self { helper: None, stored: own };
        }
        let node = file.and_then(|path| Some(File::parse(&std::fs::read(path).ok()?, &path.display())));
        node.map(|node| Self { helper: node.helper(registry), stored: node.find(registry) }).unwrap_or_default()
    }

    /// Returns the credentials, and a note to append if the request fails. A helper that fails or exceeds `limit` does
    /// not prevent the request, because the image may be public.
    pub(super) async fn credentials(self, limit: Duration) -> (Option<DockerCredentials>, String) {
        let Some(helper) = self.helper else { return (self.stored, String::new()) };
        match helper.get(limit).await {
            Ok(credentials) => (Some(credentials), String::new()),
            Err(error) => (self.stored, format!("; the node's credential helper {} {error}", helper.program)),
        }
    }
}

/// Returns whether the daemon's error message reports a registry's rate limit.
pub(super) fn is_rate_limit(message: &str) -> bool {
    let message = message.to_ascii_lowercase();
    ["toomanyrequests", "too many requests", "http 429", "pull rate limit"].iter().any(|sign| message.contains(sign))
}

/// Returns a hint to append to a registry's error, if other credentials would help.
pub(super) fn advice(login: Option<&Plaintext>, image: &str, error: &str) -> &'static str {
    let file = login.and_then(|secret| serde_json::from_slice::<File>(secret.expose()).ok()).unwrap_or_default();
    let registry = registry_of(image);
    let lacks_credentials = file.find(registry).is_none();
    if lacks_credentials && file.entries(registry).next().is_some() {
        "; the app's Docker config secret has no credentials for this registry, because `docker login` put them in a \
         credential store: set the secret to a config.json whose `auths` entry has a `username` and a `password`"
    } else if lacks_credentials && file.helper_entry(registry).is_some() {
        "; a secret's `credHelpers` are ignored: name the helper in each node's Docker config.json"
    } else if HUB_HOSTS.contains(&registry) && is_rate_limit(error) {
        "; Docker Hub limits pulls and tag lookups: put a login in the secret `docker-config`, or set \
         `registry-mirrors` in each node's daemon.json"
    } else {
        ""
    }
}

/// Returns whether a key of `config.json`, which may be a URL, names this registry.
fn names_registry(key: &str, registry: &str) -> bool {
    let key = key.trim_start_matches("https://").trim_start_matches("http://");
    let host = key.split('/').next().unwrap_or(key);
    host == registry || (HUB_HOSTS.contains(&registry) && HUB_HOSTS.contains(&host))
}

impl File {
    /// An invalid file counts as empty.
    fn parse(text: &[u8], place: &dyn fmt::Display) -> Self {
        serde_json::from_slice(text).unwrap_or_else(|error| {
            // Do not log the error itself: it may quote the credentials.
            let (line, column) = (error.line(), error.column());
            tracing::warn!(%place, line, column, "cannot read registry credentials: not a valid Docker config.json");
            Self::default()
        })
    }

    fn helper_entry(&self, registry: &str) -> Option<&String> {
        self.cred_helpers.iter().flatten().find_map(|(key, name)| names_registry(key, registry).then_some(name))
    }

    /// As in Docker, an empty name in `credHelpers` exempts a registry from `credsStore`.
    fn helper(&self, registry: &str) -> Option<Helper> {
        let name = self.helper_entry(registry).or(self.creds_store.as_ref()).filter(|name| !name.is_empty())?;
        let server = if HUB_HOSTS.contains(&registry) { HUB_SERVER } else { registry };
        Some(Helper { program: format!("docker-credential-{name}"), server: server.to_owned() })
    }

    fn entries<'a>(&'a self, registry: &'a str) -> impl Iterator<Item = (&'a String, &'a Entry)> {
        self.auths.iter().filter(move |(key, _)| names_registry(key, registry))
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

    fn credentials(login: Option<&Plaintext>, file: Option<&Path>, image: &str) -> Option<DockerCredentials> {
        Source::find(login, file, image).stored
    }

    fn on_node(config: &str, login: Option<&Plaintext>, image: &str) -> Source {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, config).unwrap();
        Source::find(login, Some(file.path()), image)
    }

    #[test]
    fn only_the_nodes_file_names_helpers() {
        let config = r#"{"credHelpers": {"r.example": "cloud", "plain.example": ""}, "credsStore": "pass"}"#;
        let helper = |program: &str, server: &str| Some(Helper { program: program.into(), server: server.into() });
        assert_eq!(on_node(config, None, "r.example/web").helper, helper("docker-credential-cloud", "r.example"));
        assert_eq!(on_node(config, None, "busybox").helper, helper("docker-credential-pass", HUB_SERVER));
        assert_eq!(on_node(config, None, "plain.example/web").helper, None);

        let secret = Plaintext::new(config.as_bytes().to_vec());
        assert_eq!(on_node("{}", Some(&secret), "r.example/web").helper, None);
        assert_eq!(on_node("{}", Some(&secret), "busybox").helper, None);
        assert!(advice(Some(&secret), "r.example/web", "denied").contains("`credHelpers` are ignored"));

        let own = Plaintext::new(*br#"{"auths": {"r.example": {"username": "own", "password": "y"}}}"#);
        assert_eq!(on_node(config, Some(&own), "r.example/web").helper, None, "the app's credentials come first");
    }

    #[tokio::test]
    async fn a_missing_helper_is_named_and_stored_credentials_still_apply() {
        let config = r#"{"auths": {"r.example": {"username": "node", "password": "x"}}, "credsStore": "absent"}"#;
        let (found, note) = on_node(config, None, "r.example/web").credentials(Duration::from_mins(1)).await;
        assert_eq!(found.unwrap().username.as_deref(), Some("node"));
        assert!(note.contains("docker-credential-absent cannot be run"), "{note}");
    }

    #[test]
    fn docker_hubs_rate_limit_gets_advice() {
        let limited = "toomanyrequests: You have reached your pull rate limit";
        assert!(advice(None, "postgres:17", limited).contains("`registry-mirrors`"));
        assert_eq!(advice(None, "r.example/web", limited), "");
        assert_eq!(advice(None, "postgres:17", "manifest unknown"), "");
    }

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
            assert!(advice(Some(&login), "r.example/web", "denied").contains("credential store"), "{entry}");
            assert_eq!(advice(Some(&login), "other.example/web", "denied"), "");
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
