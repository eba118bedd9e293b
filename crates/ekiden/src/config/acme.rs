//! Configuration of automatic certificates: the server's `[acme]` section, and the matching flags of `ekiden dev`.

use super::{Violations, duration};
use acme::{AcmeConfig, ChallengeKind, DnsConfig, DnsProvider, Hook, Rfc2136};
use axum::http::Uri;
use serde::Deserialize;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

/// The longest wait for a DNS record or a hook. An order occupies one of a few slots for this long.
const WAIT_MAX: Duration = Duration::from_hours(1);

/// The `[acme]` section.
#[derive(Clone, Debug, Default, PartialEq, Eq, clap::Args, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct AcmeArgs {
    /// Obtain certificates from an ACME CA, with this contact address
    #[arg(id = "acme-email", long = "acme-email", env = "EKIDEN_ACME_EMAIL", value_name = "ADDRESS")]
    pub(crate) email: Option<String>,
    /// Accept the ACME CA's terms of service
    #[arg(id = "acme-accept-terms", long = "acme-accept-terms", env = "EKIDEN_ACME_ACCEPT_TERMS", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    pub(crate) accept_terms: Option<bool>,
    /// The ACME CA's directory [default: Let's Encrypt]
    #[arg(id = "acme-directory", long = "acme-directory", env = "EKIDEN_ACME_DIRECTORY", value_name = "URL")]
    pub(crate) directory: Option<String>,
    /// The CA to trust for the directory's HTTPS [default: the system's CAs]
    #[arg(id = "acme-ca-file", long = "acme-ca-file", env = "EKIDEN_ACME_CA_FILE", value_name = "FILE")]
    pub(crate) ca_file: Option<PathBuf>,
    /// The challenge for host names: http-01, tls-alpn-01 or dns-01 [default: http-01]
    #[arg(id = "acme-challenge", long = "acme-challenge", env = "EKIDEN_ACME_CHALLENGE", value_name = "TYPE")]
    pub(crate) challenge: Option<String>,
    /// DNS-01 settings
    #[command(flatten)]
    pub(crate) dns: AcmeDnsArgs,
}

/// The `[acme.dns]` section.
#[derive(Clone, Debug, Default, PartialEq, Eq, clap::Args, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct AcmeDnsArgs {
    /// The name server that accepts RFC 2136 updates for DNS-01
    #[arg(id = "acme-dns-server", long = "acme-dns-server", value_name = "HOST[:PORT]")]
    pub(crate) server: Option<String>,
    /// The name of the TSIG key that signs the updates
    #[arg(id = "acme-dns-tsig-key", long = "acme-dns-tsig-key", value_name = "NAME")]
    pub(crate) tsig_key: Option<String>,
    /// The TSIG key's algorithm [default: hmac-sha256]
    #[arg(id = "acme-dns-tsig-algorithm", long = "acme-dns-tsig-algorithm", value_name = "NAME")]
    pub(crate) tsig_algorithm: Option<String>,
    /// The file with the TSIG key's secret, in Base64
    #[arg(id = "acme-dns-tsig-secret-file", long = "acme-dns-tsig-secret-file", value_name = "FILE")]
    pub(crate) tsig_secret_file: Option<PathBuf>,
    /// A command that changes DNS-01 records, instead of RFC 2136; repeat it for each argument
    #[arg(id = "acme-dns-hook", long = "acme-dns-hook", allow_hyphen_values = true, value_name = "WORD")]
    pub(crate) hook: Option<Vec<String>>,
    /// Kill the hook after this long [default: 1m]
    #[arg(id = "acme-dns-hook-timeout", long = "acme-dns-hook-timeout", value_name = "TIME")]
    pub(crate) hook_timeout: Option<String>,
    /// How long a new DNS record may take to reach all name servers [default: 1m]
    #[arg(id = "acme-dns-propagation-wait", long = "acme-dns-propagation-wait", value_name = "TIME")]
    pub(crate) propagation_wait: Option<String>,
    /// End that wait once this name server has the record; repeatable or comma-separated
    #[arg(
        id = "acme-dns-check-server",
        long = "acme-dns-check-server",
        value_delimiter = ',',
        value_name = "HOST[:PORT]"
    )]
    pub(crate) check_servers: Option<Vec<String>>,
}

impl AcmeArgs {
    /// Returns the CA's client, or `None` if nothing is set. Nothing is sent to the CA yet.
    pub(super) fn check(self, violations: &mut Violations) -> Option<acme::Client> {
        if self == Self::default() {
            return None;
        }
        let email = self.email.unwrap_or_default();
        let is_email = email.split_once('@').is_some_and(|(user, domain)| !user.is_empty() && domain.contains('.'));
        if !is_email || email.contains(|it: char| !it.is_ascii_graphic() || ",?:<".contains(it)) {
            violations.add("acme.email", "must be one contact address for the CA, such as ops@example.com");
        }
        if self.accept_terms != Some(true) {
            violations.add(
                "acme.accept_terms",
                "must be true: read the CA's terms of service, and accept them with this setting",
            );
        }
        let directory = self.directory.unwrap_or_else(|| acme::DEFAULT_DIRECTORY.to_owned());
        if !directory.parse::<Uri>().is_ok_and(|it| it.scheme_str() == Some("https") && it.host() != Some("")) {
            violations.add(
                "acme.directory",
                format!("`{directory}` is not an https URL, such as {}", acme::DEFAULT_DIRECTORY),
            );
        }
        let challenge = self.challenge.as_deref().map(str::parse).transpose();
        let challenge =
            challenge.map_err(|why: String| violations.add("acme.challenge", why)).ok().flatten().unwrap_or_default();
        let has_dns = self.dns != AcmeDnsArgs::default();
        if challenge == ChallengeKind::Dns && !has_dns {
            violations.add("acme.challenge", "dns-01 needs `acme.dns.server` or `acme.dns.hook`");
        }
        let dns = if has_dns { self.dns.check(violations) } else { None };
        let config = AcmeConfig { directory, email, ca_file: self.ca_file, challenge, dns };
        acme::Client::new(config, http_client::Proxies::from_env())
            .map_err(|it| violations.add("acme.ca_file", it))
            .ok()
    }
}

impl AcmeDnsArgs {
    fn check(self, violations: &mut Violations) -> Option<DnsConfig> {
        let propagation_wait = wait("acme.dns.propagation_wait", self.propagation_wait.as_deref(), violations);
        let check_servers = self.check_servers.iter().flatten();
        let check_servers = check_servers.map(|it| name_server("acme.dns.check_servers", it, violations)).collect();
        let provider = match (&self.server, self.hook.as_deref()) {
            (Some(server), None) => DnsProvider::Rfc2136(self.updates(server, violations)?),
            (None, Some([program, arguments @ ..])) if !program.is_empty() => {
                let timeout = wait("acme.dns.hook_timeout", self.hook_timeout.as_deref(), violations);
                DnsProvider::Hook(Hook { program: program.clone(), arguments: arguments.to_vec(), timeout })
            }
            _ => {
                violations
                    .add("acme.dns", "needs either `server` for RFC 2136, or `hook` with a command and its arguments");
                return None;
            }
        };
        Some(DnsConfig { provider, propagation_wait, check_servers })
    }

    fn updates(&self, server: &str, violations: &mut Violations) -> Option<Rfc2136> {
        let server = name_server("acme.dns.server", server, violations);
        let updates = || {
            let required = |key| (key, "is required with `acme.dns.server`".to_owned());
            let key = self.tsig_key.as_deref().filter(|it| !it.is_empty()).ok_or_else(|| required("tsig_key"))?;
            let file = self.tsig_secret_file.as_ref().ok_or_else(|| required("tsig_secret_file"))?;
            let unreadable = |err| ("tsig_secret_file", format!("cannot read {}: {err}", file.display()));
            let secret = std::fs::read_to_string(file).map_err(unreadable)?;
            Rfc2136::new(server, key, self.tsig_algorithm.as_deref().unwrap_or("hmac-sha256"), &secret)
        };
        updates().map_err(|(key, why)| violations.add(&format!("acme.dns.{key}"), why)).ok()
    }
}

fn wait(key: &str, typed: Option<&str>, violations: &mut Violations) -> Duration {
    let wait = duration(key, typed.unwrap_or("1m"), violations);
    if wait > WAIT_MAX && wait != Duration::MAX {
        violations.add(key, "must be at most 1h");
    }
    wait
}

/// Returns a name server as `host:port`.
fn name_server(key: &str, typed: &str, violations: &mut Violations) -> String {
    if let Ok(address) = typed.parse::<IpAddr>() {
        return SocketAddr::new(address, 53).to_string();
    }
    let address = if typed.contains(':') { typed.to_owned() } else { format!("{typed}:53") };
    let parsed = address.parse::<axum::http::uri::Authority>();
    if !parsed.is_ok_and(|it| !it.host().is_empty() && it.port_u16().is_some_and(|port| port > 0)) {
        violations.add(key, format!("`{typed}` is not a name server; use HOST or HOST:PORT, such as ns1.example.com"));
    }
    address
}

#[cfg(test)]
mod tests {
    use super::*;

    const ACCOUNT: &str = "email = 'ops@example.com'\naccept_terms = true\n";

    fn check(text: &str) -> Result<Option<AcmeConfig>, String> {
        let mut violations = Violations::default();
        let client = toml::from_str::<AcmeArgs>(text).unwrap().check(&mut violations);
        violations.or(client.map(|it| it.config().clone())).map_err(|it| it.to_string())
    }

    #[test]
    fn is_off_until_the_terms_are_accepted() {
        assert!(check("").unwrap().is_none());
        assert!(check("email = 'ops@example.com'").unwrap_err().contains("acme.accept_terms: must be true"));
        let config = check(ACCOUNT).unwrap().unwrap();
        assert_eq!((config.directory.as_str(), config.challenge), (acme::DEFAULT_DIRECTORY, ChallengeKind::Http));
        let dns = check(&format!("{ACCOUNT}dns = {{ hook = ['h'], check_servers = ['::1', 'ns', 'ns:5353'] }}"));
        assert_eq!(dns.unwrap().unwrap().dns.unwrap().check_servers, ["[::1]:53", "ns:53", "ns:5353"]);
    }

    #[test]
    fn names_the_invalid_key() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("tsig").display().to_string();
        std::fs::write(&file, "key \"acme\" { secret \"aHVzaA==\"; };").unwrap();
        let updates = format!("[dns]\nserver = 'ns'\ntsig_key = 'acme'\ntsig_secret_file = '{file}'\n");
        for (text, key) in [
            ("directory = 'http://ca.test/dir'", "directory"),
            ("ca_file = '/nonexistent'", "ca_file"),
            ("challenge = 'http'", "challenge"),
            ("challenge = 'dns-01'", "challenge"),
            ("dns = { hook = [] }", "dns"),
            ("dns = { hook = ['h'], server = 'ns' }", "dns"),
            ("dns = { hook = ['h'], propagation_wait = '2h' }", "dns.propagation_wait"),
            ("dns = { hook = ['h'], check_servers = ['dns://ns'] }", "dns.check_servers"),
            ("dns = { server = 'ns' }", "dns.tsig_key"),
            (&updates, "dns.tsig_secret_file"),
            (&format!("{updates}tsig_algorithm = 'hmac-md5'"), "dns.tsig_algorithm"),
        ] {
            let error = check(&format!("{ACCOUNT}{text}")).unwrap_err();
            assert!(error.contains(&format!("acme.{key}: ")) && !error.contains("aHVzaA"), "{text}: {error}");
        }
        assert!(check("email = 'a@b.c, d@e.f'\naccept_terms = true").unwrap_err().contains("acme.email: "));
    }
}
