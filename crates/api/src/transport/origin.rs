//! Protection against cross-site requests and DNS rebinding.
//!
//! Any page open in a browser that can reach a server can send it simple requests, such as forms. With DNS rebinding,
//! it can send any request. `AllowedHosts::check` therefore rejects writes and event streams from other origins, and all
//! requests for a host name that an attacker could control. Marathon clients send neither `Origin` nor
//! `Sec-Fetch-Site`, so they pass the origin check.

use crate::transport::error::Error;
use http::{HeaderMap, Method, Uri, header};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// Header in which browsers report a request's relation to its origin.
const SEC_FETCH_SITE: &str = "sec-fetch-site";

/// Domain suffixes that resolve only on private networks and cannot be registered publicly.
const PRIVATE_SUFFIXES: &[&str] = &[
    "consul",
    "corp",
    "home",
    "home.arpa",
    "internal",
    "intranet",
    "lan",
    "local",
    "localhost",
    "mesos",
    "private",
    "test",
];

/// The host names that this API accepts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AllowedHosts {
    /// The servers' own host names.
    own: BTreeSet<String>,
    /// Additional configured hosts, which are also allowed as origins.
    allowed: Vec<HostPort>,
}

/// A host with an optional port.
#[derive(Clone, Debug, PartialEq, Eq)]
struct HostPort {
    /// Lowercase, with IPv6 addresses in brackets. A `*.` prefix matches all subdomains.
    host: String,
    port: Option<u16>,
}

impl HostPort {
    fn parse(text: &str) -> Option<Self> {
        let text = text.trim().to_ascii_lowercase();
        let (host, port) = match text.rsplit_once(':') {
            Some((host, port)) if !port.contains(']') => (host, Some(port.parse().ok()?)),
            _ => (text.as_str(), None),
        };
        let host = host.strip_suffix('.').unwrap_or(host);
        let inner = |it: char| it.is_ascii_alphanumeric() || matches!(it, '-' | '.' | '_');
        let is_name = host.strip_prefix("*.").unwrap_or(host).chars().all(inner);
        let is_address = host.strip_prefix('[').and_then(|it| it.strip_suffix(']')).is_some_and(is_ip);
        (!host.is_empty() && (is_name || is_address)).then(|| Self { host: host.to_owned(), port })
    }

    fn matches(&self, host: &str) -> bool {
        match self.host.strip_prefix('*') {
            Some(suffix) => host.len() > suffix.len() && host.ends_with(suffix),
            None => self.host == host,
        }
    }
}

fn is_ip(text: &str) -> bool {
    text.parse::<IpAddr>().is_ok()
}

/// Returns whether this is a valid allowed host: a name, a `*.` wildcard or an address, with an optional port.
pub fn is_host(text: &str) -> bool {
    HostPort::parse(text).is_some()
}

impl AllowedHosts {
    /// Creates the list from the servers' addresses (`own`) and the configured hosts (`allowed`), which must satisfy
    /// [`is_host`].
    pub fn new<'a>(own: impl IntoIterator<Item = &'a str>, allowed: &[String]) -> Self {
        let own = own.into_iter().filter_map(HostPort::parse).map(|it| it.host).collect();
        Self { own, allowed: allowed.iter().filter_map(|it| HostPort::parse(it)).collect() }
    }

    /// Rejects requests that a foreign page may have sent. Streams (`is_stream`) are treated like writes, because they
    /// use a subscriber slot. `others` returns the other servers' current addresses and the API's host under
    /// the cluster's domain.
    ///
    /// # Errors
    ///
    /// Returns 421 for an unknown host and 403 for a foreign origin.
    pub(crate) fn check(
        &self,
        method: &Method,
        uri: &Uri,
        headers: &HeaderMap,
        is_stream: bool,
        others: impl Fn() -> Vec<String>,
    ) -> Result<(), Error> {
        let is_member = |host: &str| others().iter().filter_map(|it| HostPort::parse(it)).any(|it| it.host == host);
        let mut hosts = headers.get_all(header::HOST).iter();
        let host = hosts.next().map(|it| it.to_str().unwrap_or_default());
        if hosts.next().is_some() {
            return Err(Error::Bad("the request has more than one 'Host' header".to_owned()));
        }
        // An absolute request URL takes precedence over `Host`.
        let host = uri.authority().map(http::uri::Authority::as_str).or(host);
        let place = match host {
            // Browsers always send a host.
            None | Some("") => None,
            Some(host) => {
                let place = HostPort::parse(host).filter(|it| self.is_known(&it.host) || is_member(&it.host));
                Some(place.ok_or_else(|| Error::Misdirected { host: host.to_owned() })?)
            }
        };
        if method.is_safe() && !is_stream {
            return Ok(());
        }
        if let Some(origin) = headers.get(header::ORIGIN) {
            let origin = origin.to_str().unwrap_or("null");
            return if self.is_trusted_origin(origin, place.as_ref()) { Ok(()) } else { Err(foreign_origin(origin)) };
        }
        match headers.get(SEC_FETCH_SITE).map(|it| it.to_str().unwrap_or_default()) {
            // `none` means a typed or bookmarked URL.
            None | Some("same-origin" | "none") => Ok(()),
            Some(site) => Err(foreign_origin(site)),
        }
    }

    /// Returns whether only the operator can have pointed this name at the server.
    fn is_known(&self, host: &str) -> bool {
        let is_private = |name: &str| host == name || host.strip_suffix(name).is_some_and(|it| it.ends_with('.'));
        host.starts_with('[')
            || is_ip(host)
            || !host.contains('.')
            || PRIVATE_SUFFIXES.iter().any(|it| is_private(it))
            || self.own.contains(host)
            || self.allowed.iter().any(|it| it.matches(host))
    }

    /// Returns whether the origin is this API or a configured host.
    fn is_trusted_origin(&self, origin: &str, called: Option<&HostPort>) -> bool {
        let Some((scheme, rest)) = origin.split_once("://") else { return false };
        let default = match scheme {
            "http" => 80,
            "https" => 443,
            _ => return false,
        };
        let Some(page) = HostPort::parse(rest) else { return false };
        let port = page.port.unwrap_or(default);
        let is_same = called.is_some_and(|it| it.host == page.host && it.port.unwrap_or(default) == port);
        is_same || self.allowed.iter().any(|it| it.matches(&page.host) && it.port.unwrap_or(default) == port)
    }
}

fn foreign_origin(origin: &str) -> Error {
    Error::CrossOrigin { origin: origin.chars().take(256).collect() }
}

/// Returns whether a browser sent the request on behalf of a page.
pub(crate) fn is_from_browser(headers: &HeaderMap) -> bool {
    headers.contains_key(header::ORIGIN) || headers.contains_key(SEC_FETCH_SITE)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(host: &str, method: &str, headers: &[(&str, &str)]) -> u16 {
        let allowed = ["ekiden.example".to_owned(), "*.ops.example:8443".to_owned()];
        let hosts = AllowedHosts::new(["10.0.0.1:8080", "m1.pay.example:8080", "[2001:db8::1]:8080"], &allowed);
        let mut map = HeaderMap::new();
        for (name, value) in [("host", host)].iter().chain(headers).filter(|(_, it)| !it.is_empty()) {
            map.append(http::HeaderName::from_bytes(name.as_bytes()).unwrap(), value.parse().unwrap());
        }
        let uri = Uri::from_static("/v2/apps");
        match hosts.check(&method.parse().unwrap(), &uri, &map, false, || vec!["m4.pay.example:8080".to_owned()]) {
            Ok(()) => 200,
            Err(error) => error.status_and_body().0.as_u16(),
        }
    }

    #[test]
    fn accepts_only_known_hosts() {
        for (host, expect) in [
            ("", 200),
            ("127.0.0.1:8080", 200),
            ("10.9.8.7", 200),
            ("[::1]:8080", 200),
            ("localhost:8080", 200),
            ("LOCALHOST", 200),
            ("marathon", 200),
            ("ekiden.service.consul:8080", 200),
            ("leader.mesos", 200),
            ("m1.pay.example:8080", 200),
            ("m4.pay.example:8080", 200),
            ("M1.Pay.Example.:80", 200),
            ("ekiden.example", 200),
            ("a.b.ops.example", 200),
            ("ops.example", 421),
            ("evilops.example", 421),
            ("evil.example:8080", 421),
            ("127.0.0.1.evil.example", 421),
            ("localhost.evil.example", 421),
            ("consul.evil.example", 421),
            ("evilconsul.example", 421),
            ("evil.example:8080@127.0.0.1", 421),
            ("[evil.example]", 421),
            ("a b", 421),
        ] {
            for method in ["GET", "POST"] {
                assert_eq!(status(host, method, &[]), expect, "{method} at {host}");
            }
        }
        assert_eq!(status("localhost", "GET", &[("host", "localhost")]), 400, "duplicate Host header");
    }

    #[test]
    fn rejects_cross_origin_writes() {
        type Case = (&'static str, &'static [(&'static str, &'static str)], u16);
        let table: &[Case] = &[
            ("127.0.0.1:8080", &[], 200),
            ("127.0.0.1:8080", &[("origin", "http://127.0.0.1:8080")], 200),
            ("127.0.0.1:8080", &[("origin", "http://127.0.0.1:8080"), ("sec-fetch-site", "same-origin")], 200),
            ("127.0.0.1:8080", &[("sec-fetch-site", "none")], 200),
            ("127.0.0.1:8080", &[("sec-fetch-site", "cross-site")], 403),
            ("127.0.0.1:8080", &[("sec-fetch-site", "same-site")], 403),
            ("127.0.0.1:8080", &[("sec-fetch-site", "new-word")], 403),
            ("127.0.0.1:8080", &[("origin", "http://evil.example")], 403),
            ("127.0.0.1:8080", &[("origin", "null")], 403),
            ("127.0.0.1:8080", &[("origin", "http://127.0.0.1:9090")], 403),
            ("127.0.0.1:8080", &[("origin", "http://localhost:8080")], 403),
            ("127.0.0.1:8080", &[("origin", "file://")], 403),
            ("127.0.0.1:8080", &[("origin", "chrome-extension://127.0.0.1:8080")], 403),
            ("m1.pay.example:8080", &[("origin", "http://m1.pay.example:8080")], 200),
            ("m1.pay.example:8080", &[("origin", "http://m2.pay.example:8080")], 403),
            ("ekiden.example", &[("origin", "https://ekiden.example")], 200),
            ("ekiden.example", &[("origin", "http://ekiden.example")], 200),
            ("ekiden.example", &[("origin", "https://ekiden.example:444")], 403),
            // A reverse proxy sends the server's own address as the host.
            ("10.0.0.1:8080", &[("origin", "https://ekiden.example"), ("sec-fetch-site", "cross-site")], 200),
            ("10.0.0.1:8080", &[("origin", "https://x.ops.example:8443")], 200),
            ("10.0.0.1:8080", &[("origin", "https://x.ops.example")], 403),
        ];
        for (host, headers, expect) in table {
            for method in ["POST", "PUT", "PATCH", "DELETE", "BREW"] {
                assert_eq!(status(host, method, headers), *expect, "{method} at {host}: {headers:?}");
            }
            assert_eq!(status(host, "GET", headers), 200, "cross-origin reads are allowed: {headers:?}");
        }
    }

    #[test]
    fn validates_allowed_hosts() {
        for good in ["ekiden.example", "*.example", "10.0.0.1:8080", "[::1]", "[::1]:80", "a_b"] {
            assert!(is_host(good), "{good}");
        }
        for bad in ["", "*", "http://a", "a/b", "a:x", "a:70000", "[a]", "a b", "a*.b", "me@a"] {
            assert!(!is_host(bad), "{bad}");
        }
    }
}
