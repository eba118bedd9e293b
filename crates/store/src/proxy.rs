//! Proxy settings of the S3 client.
//!
//! `object_store` reads the proxy variables by itself, but would also send requests for loopback addresses and for the
//! instance's credentials to the proxy. Explicit settings replace that default.

use object_store::ClientConfigKey;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};

/// Loopback and link-local addresses, and the IPv6 range of the AWS instance metadata service.
const NEVER_PROXIED: &str = "localhost,127.0.0.0/8,0.0.0.0,::1,::,169.254.0.0/16,fe80::/10,fd00:ec2::/32";
/// All hosts. The client applies `*` only to names.
const ALL_HOSTS: &str = "*,0.0.0.0/0,::/0";

/// Applies the proxy variables, unless `AWS_PROXY_URL` is set. Call it after the endpoint and client options are set.
pub(crate) fn configure(builder: AmazonS3Builder) -> AmazonS3Builder {
    if builder.get_config_value(&AmazonS3ConfigKey::Client(ClientConfigKey::ProxyUrl)).is_some() {
        return builder;
    }
    let endpoint = builder.get_config_value(&AmazonS3ConfigKey::Endpoint).unwrap_or_default();
    let (url, excludes) = settings(&endpoint, |name| std::env::var(name).ok());
    builder.with_proxy_url(url).with_proxy_excludes(excludes)
}

/// Returns the proxy URL and the hosts that bypass it.
fn settings(endpoint: &str, env: impl Fn(&str) -> Option<String>) -> (String, String) {
    let read = |name: &str| {
        let values = [env(name), env(&name.to_lowercase())];
        values.into_iter().flatten().map(|it| it.trim().to_owned()).find(|it| !it.is_empty())
    };
    let url = read(if endpoint.starts_with("http://") { "HTTP_PROXY" } else { "HTTPS_PROXY" });
    let no_proxy = read("NO_PROXY").unwrap_or_default().replace("*.", ".");
    match url.or_else(|| read("ALL_PROXY")) {
        Some(url) if !no_proxy.split(',').any(|it| it.trim() == "*") => (url, format!("{NEVER_PROXIED},{no_proxy}")),
        // The client has no switch that disables proxies, so every host bypasses a placeholder.
        _ => ("http://localhost".to_owned(), ALL_HOSTS.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(endpoint: &str, vars: &[(&str, &str)]) -> (String, String) {
        settings(endpoint, |name| vars.iter().find(|it| it.0 == name).map(|it| it.1.to_owned()))
    }

    #[test]
    fn selects_the_proxy_by_the_scheme_of_the_endpoint() {
        let vars = [("HTTPS_PROXY", ""), ("https_proxy", "secure:1"), ("ALL_PROXY", "all:1"), ("no_proxy", "*.lan")];
        assert_eq!(with("", &vars), ("secure:1".to_owned(), format!("{NEVER_PROXIED},.lan")));
        assert_eq!(with("http://s3.example", &vars).0, "all:1");
    }

    #[test]
    fn excludes_all_hosts_when_no_proxy_applies() {
        assert_eq!(with("", &[("HTTP_PROXY", "plain:1")]).1, ALL_HOSTS);
        assert_eq!(with("", &[("HTTPS_PROXY", "secure:1"), ("NO_PROXY", "a, *")]).1, ALL_HOSTS);
    }
}
