//! Selects the proxy for a URL from the proxy environment variables.

use super::hop::{Proxy, ProxyError};
use http::Uri;
use hyper_util::client::proxy::matcher::Matcher;
use std::net::IpAddr;

/// Loopback and link-local hosts: at the proxy, these would mean a different machine.
const NEVER_PROXIED: &str = "localhost,127.0.0.0/8,0.0.0.0,::1,::,169.254.0.0/16,fe80::/10";
/// All IP addresses. The matcher applies `*` only to names.
const ALL_ADDRESSES: &str = "0.0.0.0/0,::/0";

/// The proxy settings of a process.
#[derive(Debug)]
pub struct Proxies {
    http: Option<Result<Proxy, ProxyError>>,
    https: Option<Result<Proxy, ProxyError>>,
    /// Intercepts the URLs that `NO_PROXY` does not exclude.
    not_excluded: Matcher,
    /// Intercepts the URLs that are neither loopback nor link-local.
    not_local: Matcher,
}

impl Proxies {
    /// Reads the environment of this process.
    pub fn from_env() -> Self {
        Self::from_vars(|name| std::env::var(name).ok())
    }

    /// Reads variables from `env`. Upper case wins over lower case, and an empty variable counts as unset.
    pub fn from_vars(env: impl Fn(&str) -> Option<String>) -> Self {
        let read = |name: &str| {
            [name.to_owned(), name.to_lowercase()].into_iter().find_map(|name| {
                let value = env(&name)?.trim().to_owned();
                (!value.is_empty()).then_some((name, value))
            })
        };
        let proxy = |name: &str| {
            let (variable, url) = read(name).or_else(|| read("ALL_PROXY"))?;
            Some(Proxy::parse(variable, &url))
        };
        let mut no_proxy = read("NO_PROXY").unwrap_or_default().1.replace("*.", ".");
        if no_proxy.split(',').any(|it| it.trim() == "*") {
            no_proxy = format!("*,{ALL_ADDRESSES}");
        }
        Self {
            http: proxy("HTTP_PROXY"),
            https: proxy("HTTPS_PROXY"),
            not_excluded: all_except(&no_proxy),
            not_local: all_except(NEVER_PROXIED),
        }
    }

    /// Also proxies loopback hosts, so that a test needs no other addresses.
    #[cfg(any(test, feature = "testing"))]
    #[must_use]
    pub fn including_loopback(self) -> Self {
        Self { not_local: all_except(""), ..self }
    }

    /// Returns the proxy for `target`, or `None` for a direct connection.
    ///
    /// # Errors
    /// The variable that applies to `target` is invalid.
    pub fn route(&self, target: &Uri) -> Result<Option<&Proxy>, ProxyError> {
        let host = target.host().unwrap_or_default().trim_matches(['[', ']']);
        let address = host.parse().ok();
        if self.not_local.intercept(target).is_none() || address.is_some_and(|it| !self.may_proxy(it)) {
            return Ok(None);
        }
        let setting = if target.scheme_str() == Some("https") { &self.https } else { &self.http };
        let setting = setting.as_ref().filter(|_| self.not_excluded.intercept(target).is_some());
        setting.map(|it| it.as_ref().map_err(ProxyError::clone)).transpose()
    }

    /// Whether a proxy may be used for an address: it is not loopback, link-local or listed in `NO_PROXY`.
    pub fn may_proxy(&self, address: IpAddr) -> bool {
        let url = match address.to_canonical() {
            IpAddr::V4(it) => format!("http://{it}"),
            IpAddr::V6(it) => format!("http://[{it}]"),
        };
        url.parse::<Uri>()
            .is_ok_and(|it| self.not_local.intercept(&it).is_some() && self.not_excluded.intercept(&it).is_some())
    }
}

/// A matcher for all hosts that are not in a `NO_PROXY` list. Its proxy URL is never used.
fn all_except(hosts: &str) -> Matcher {
    Matcher::builder().all("http://localhost").no(hosts).build()
}

#[cfg(test)]
mod tests {
    use crate::testing::proxies;

    /// Returns the proxy's description, `direct`, or the error.
    fn route(vars: &[(&str, &str)], url: &str) -> String {
        match proxies(vars).route(&url.parse().unwrap()) {
            Ok(proxy) => proxy.map_or_else(|| "direct".to_owned(), ToString::to_string),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn selects_the_variable_by_scheme_and_case() {
        type Variables<'a> = &'a [(&'a str, &'a str)];
        let cases: [(Variables<'_>, &str, &str); 7] = [
            (&[], "https://a.example", "direct"),
            (&[("HTTP_PROXY", "p:1")], "https://a.example", "direct"),
            (&[("HTTPS_PROXY", "p:1")], "http://a.example", "direct"),
            (&[("HTTP_PROXY", "p:1"), ("ALL_PROXY", "q:1")], "http://a.example", "p:1 (HTTP_PROXY)"),
            (&[("HTTPS_PROXY", "p:1"), ("https_proxy", "q:1")], "https://a.example", "p:1 (HTTPS_PROXY)"),
            (&[("HTTPS_PROXY", ""), ("https_proxy", "http://u:pw@q/")], "https://a.example", "q:80 (https_proxy)"),
            (&[("all_proxy", "socks5h://q")], "https://a.example", "q:1080 (all_proxy)"),
        ];
        for (vars, url, expected) in cases {
            assert_eq!(route(vars, url), expected, "{vars:?} {url}");
        }
    }

    #[test]
    fn no_proxy_matches_domains_addresses_and_networks() {
        for (no_proxy, host, is_direct) in [
            ("a.example", "a.example:8080", true),
            ("x, A.example", "b.a.example", true),
            ("a.example", "ba.example", false),
            (".a.example", "b.a.example", true),
            ("*.a.example", "b.a.example", true),
            ("10.0.0.0/8", "10.1.2.3", true),
            ("10.0.0.0/8", "11.1.2.3", false),
            ("fd00::/8", "[fd00::1]", true),
            ("*", "a.example", true),
            ("*", "10.1.2.3", true),
            ("*", "[fd00::1]", true),
        ] {
            for name in ["NO_PROXY", "no_proxy"] {
                let found = route(&[("ALL_PROXY", "p:1"), (name, no_proxy)], &format!("https://{host}"));
                assert_eq!(found == "direct", is_direct, "{no_proxy} {host}");
            }
        }
    }

    #[test]
    fn never_proxies_loopback_or_link_local_hosts() {
        for host in ["localhost", "a.LOCALHOST", "127.9.9.9", "0.0.0.0", "[::1]", "[::ffff:127.0.0.1]", "[fe80::1]"] {
            for value in ["p:1", "ftp://invalid"] {
                assert_eq!(route(&[("ALL_PROXY", value)], &format!("http://{host}:8080")), "direct", "{host}");
            }
        }
    }

    #[test]
    fn reports_an_invalid_variable_without_its_password() {
        for value in ["ftp://p", "socks4://p", "p q", "p:port", "http://u:s3cret/x@p", "http://u:x@s3cret@p"] {
            let error = route(&[("https_proxy", value)], "https://a.example");
            assert!(error.starts_with("https_proxy is not a valid proxy URL"), "{value}: {error}");
            assert!(!error.contains("s3cret"), "{error}");
        }
    }
}
