//! Configuration of OIDC single sign-on.

use super::{Violations, duration};
use api::login::{DeviceClient, Grant, OidcConfig};
use api::transport::origin::is_host;
use axum::http::Uri;
use serde::Deserialize;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Longer sessions get forgotten. Automation should use tokens.
const MAX_SESSION_TTL: Duration = Duration::from_hours(30 * 24);

/// The `[oidc]` section.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct OidcArgs {
    pub(crate) issuer: String,
    pub(crate) name: Option<String>,
    pub(crate) client_id: String,
    pub(crate) client_secret_file: Option<PathBuf>,
    pub(crate) device_client_id: Option<String>,
    pub(crate) device_client_secret_file: Option<PathBuf>,
    pub(crate) public_url: Option<String>,
    pub(crate) ca_file: Option<PathBuf>,
    pub(crate) scopes: Option<Vec<String>>,
    pub(crate) name_claim: Option<String>,
    pub(crate) groups_claim: Option<String>,
    #[serde(alias = "lasts")]
    pub(crate) session_ttl: Option<String>,
    pub(crate) recheck_interval: Option<String>,
    pub(crate) groups: Vec<GroupArg>,
}

/// The role granted to a group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct GroupArg {
    pub(crate) group: String,
    pub(crate) role: String,
    #[serde(default)]
    pub(crate) scope: Option<String>,
    #[serde(default)]
    pub(crate) domains: Option<Vec<String>>,
}

impl OidcArgs {
    pub(crate) fn check(self, violations: &mut Violations) -> OidcConfig {
        let uri = self.issuer.parse::<Uri>().ok();
        let host = uri.as_ref().and_then(Uri::host).unwrap_or_default();
        let is_here = matches!(host, "localhost" | "127.0.0.1" | "[::1]");
        // Without TLS, a man in the middle could forge identities.
        if host.is_empty() || !(self.issuer.starts_with("https://") || self.issuer.starts_with("http://") && is_here) {
            let why = format!(
                "`{}` is not a valid issuer; use the provider's issuer URL, such as https://id.example",
                self.issuer
            );
            violations.add("oidc.issuer", why);
        }
        if self.client_id.is_empty() {
            violations.add("oidc.client_id", "is required; use this cluster's client ID at the provider");
        }
        let client_secret = read_secret("oidc.client_secret_file", self.client_secret_file.as_deref(), violations);
        let device_secret_file = self.device_client_secret_file.as_deref();
        let device_secret = read_secret("oidc.device_client_secret_file", device_secret_file, violations);
        match self.device_client_id.as_deref() {
            Some("") => violations.add("oidc.device_client_id", "must not be empty"),
            None if device_secret_file.is_some() => {
                violations.add("oidc.device_client_id", "is required when device_client_secret_file is set");
            }
            _ => {}
        }
        let session_ttl = duration("oidc.session_ttl", self.session_ttl.as_deref().unwrap_or("12h"), violations);
        if session_ttl < Duration::from_mins(1) || session_ttl > MAX_SESSION_TTL && session_ttl != Duration::MAX {
            violations.add("oidc.session_ttl", "must be between 1m and 720h");
        }
        let recheck_interval =
            duration("oidc.recheck_interval", self.recheck_interval.as_deref().unwrap_or("1h"), violations);
        if recheck_interval < Duration::from_mins(1) {
            violations.add("oidc.recheck_interval", "must be at least 1m");
        }
        if self.groups.is_empty() {
            violations
                .add("oidc.groups", "must grant a role to at least one group, or users who log in have no permissions");
        }
        let mut groups = Vec::new();
        for it in &self.groups {
            let mut grant = Grant::parse(&it.group, &it.role, it.scope.as_deref().unwrap_or("/"));
            if let Some(domains) = &it.domains {
                grant = grant.and_then(|it| it.limit_to_domains(domains));
            }
            match grant {
                Ok(grant) => groups.push(grant),
                Err(why) => violations.add("oidc.groups", why),
            }
        }
        let text = |it: Option<String>, default: &str| it.unwrap_or_else(|| default.to_owned());
        OidcConfig {
            name: text(self.name, host),
            client_id: self.client_id,
            client_secret,
            device_client: self.device_client_id.map(|id| DeviceClient { id, secret: device_secret }),
            public_url: self.public_url.map(|it| public_url(&it, violations)),
            ca: self.ca_file,
            scopes: self.scopes.unwrap_or_else(|| ["profile", "email"].map(str::to_owned).to_vec()),
            name_claim: text(self.name_claim, "email"),
            groups_claim: text(self.groups_claim, "groups"),
            session_ttl,
            recheck_interval,
            groups,
            issuer: self.issuer,
        }
    }
}

/// Returns the URL as browsers write an origin, which is how its redirect URI is registered.
fn public_url(typed: &str, violations: &mut Violations) -> String {
    let url = typed.trim_end_matches('/').to_ascii_lowercase();
    let host = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
    if !host.is_some_and(|it| is_host(it) && !it.starts_with('*')) {
        let why =
            format!("`{typed}` is not valid; use the web UI's URL without a path, such as https://ekiden.example");
        violations.add("oidc.public_url", why);
    }
    let default_port = if url.starts_with("https:") { ":443" } else { ":80" };
    url.strip_suffix(default_port).unwrap_or(&url).to_owned()
}

fn read_secret(key: &'static str, file: Option<&Path>, violations: &mut Violations) -> Option<String> {
    let file = file?;
    match std::fs::read_to_string(file) {
        Ok(secret) => Some(secret.trim().to_owned()),
        Err(err) => {
            violations.add(key, format!("{}: {err}", file.display()));
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checked(typed: &str) -> Result<OidcConfig, String> {
        let mut violations = Violations::default();
        let login = toml::from_str::<OidcArgs>(typed).unwrap().check(&mut violations);
        violations.or(login).map_err(|it| it.to_string())
    }

    #[test]
    fn public_url_is_an_origin() {
        let url = |typed: &str| {
            let mut violations = Violations::default();
            let url = public_url(typed, &mut violations);
            violations.or(url).ok()
        };
        assert_eq!(url("https://Ekiden.example:443/").as_deref(), Some("https://ekiden.example"));
        assert_eq!(url("http://[::1]:8080").as_deref(), Some("http://[::1]:8080"));
        for invalid in ["ekiden.example", "https://ekiden.example/ui", "https://*.example", "https://a@b", "https://"] {
            assert_eq!(url(invalid), None, "{invalid}");
        }
    }

    #[test]
    fn minimal_config_uses_defaults() {
        let bare =
            "issuer = \"https://id.example/pay\"\nclient_id = \"ekiden\"\n[[groups]]\ngroup = \"*\"\nrole = \"viewer\"";
        let login = checked(bare).unwrap();
        assert_eq!((&*login.name, &*login.name_claim, &*login.groups_claim), ("id.example", "email", "groups"));
        assert_eq!((login.session_ttl, login.client_secret), (Duration::from_hours(12), None));
        assert_eq!(login.groups, [Grant::parse("*", "viewer", "/").unwrap()]);
    }

    fn with_keys(login: &str, group: &str) -> Result<OidcConfig, String> {
        checked(&format!(
            "issuer = 'https://id.example'\nclient_id = 'web'\n{login}\n[[groups]]\ngroup = '*'\nrole = 'viewer'\n{group}"
        ))
    }

    #[test]
    fn reads_a_public_or_confidential_device_client() {
        let client = |keys: &str| with_keys(keys, "").map(|it| it.device_client.map(|it| (it.id, it.secret)));
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "s3cret\n").unwrap();
        let secret = format!("device_client_secret_file = '{}'", file.path().display());
        assert_eq!(client(""), Ok(None));
        assert_eq!(client("device_client_id = 'cli'"), Ok(Some(("cli".into(), None))));
        assert_eq!(
            client(&format!("device_client_id = 'cli'\n{secret}")),
            Ok(Some(("cli".into(), Some("s3cret".into()))))
        );
        for keys in [secret.as_str(), "device_client_id = ''"] {
            assert!(client(keys).unwrap_err().contains("oidc.device_client_id: "), "{keys}");
        }
    }

    #[test]
    fn validates_domains() {
        assert_ne!(with_keys("", "domains = ['example.com']").unwrap().groups, with_keys("", "").unwrap().groups);
        for domains in ["[]", "['']", "['@example.com']", "['*.example.com']", "['a.example, b.example']"] {
            assert!(with_keys("", &format!("domains = {domains}")).unwrap_err().contains("oidc.groups: "), "{domains}");
        }
    }

    #[test]
    fn reports_all_errors_at_once() {
        let typed = "issuer = \"http://id.example\"\nclient_secret_file = \"/nowhere\"\nsession_ttl = \"1s\"\n\
                     [[groups]]\ngroup = \"sre\"\nrole = \"root\"";
        let output = checked(typed).unwrap_err();
        for key in ["issuer", "client_id", "client_secret_file", "session_ttl", "groups"] {
            assert!(output.contains(&format!("oidc.{key}: ")), "{key}: {output}");
        }
        assert!(checked("").unwrap_err().contains("oidc.groups: "));
    }
}
