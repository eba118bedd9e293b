//! Rewrites the headers of requests and responses.

use http::header::{CONNECTION, CONTENT_LENGTH, COOKIE, FORWARDED, HOST, UPGRADE};
use http::request::Parts;
use http::uri::PathAndQuery;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Uri, Version};
use ipnet::IpNet;
use std::borrow::Cow;
use std::net::{IpAddr, SocketAddr};

const INTERNAL_NAME: &str = "x-ekiden-gateway";

/// Carries calls and reports between gateways. Neither clients nor apps can send or see it.
pub(crate) static INTERNAL: HeaderName = HeaderName::from_static(INTERNAL_NAME);
pub(crate) static REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
pub(crate) static FORWARDED_PREFIX: HeaderName = HeaderName::from_static("x-forwarded-prefix");
static FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
static FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");
static FORWARDED_PORT: HeaderName = HeaderName::from_static("x-forwarded-port");
static FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");
static REAL_IP: HeaderName = HeaderName::from_static("x-real-ip");

/// Fields that must not be trailers (RFC 9110, 6.5.1). Some app servers merge a request's trailers into its headers.
const HEAD_ONLY: [&str; 12] = [
    "authorization",
    "cache-control",
    "content-encoding",
    "content-range",
    "content-type",
    "cookie",
    "host",
    "max-forwards",
    "range",
    "set-cookie",
    "te",
    "trailer",
];

/// Other headers in which proxies name the client. Apps may check them, although the gateway does not.
const CDN_ADDRESS: [&str; 4] = ["cf-connecting-ip", "fastly-client-ip", "true-client-ip", "x-client-ip"];

const STICKY_COOKIE: &str = "ekiden_sticky=";

/// The number of headers in an HTTP/1 message.
pub(crate) const COUNT_MAX: usize = 1_000;
pub(crate) const TOO_LARGE: &str = "the request's headers are too large or too many; try deleting the site's cookies";

/// What [`clean`] has found in a message.
#[derive(Clone, Copy, Default)]
pub(crate) struct Found {
    /// The body has a transfer coding besides `chunked`, which would be lost in forwarding.
    pub(crate) has_unknown_coding: bool,
    /// The credentials authenticate the connection instead of the request.
    pub(crate) has_connection_login: bool,
    pub(crate) has_expectation: bool,
}

/// The other end of a public connection.
pub(crate) struct Remote {
    pub(crate) ip: IpAddr,
    /// `ip` as text.
    text: HeaderValue,
    pub(crate) is_trusted: bool,
    is_tls: bool,
}

/// A valid `Host` header.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Host<'a> {
    /// The name in lowercase, without a final dot.
    pub(crate) name: Cow<'a, str>,
    pub(crate) port: Option<u16>,
}

impl Remote {
    pub(crate) fn new(ip: IpAddr, is_tls: bool, trusted: &[IpNet]) -> Self {
        let ip = ip.to_canonical();
        Self { ip, text: ip_value(ip), is_trusted: is_trusted(ip, trusted), is_tls }
    }

    /// Returns whether the client used HTTPS, to the gateway or to a trusted proxy.
    pub(crate) fn is_https(&self, headers: &HeaderMap) -> bool {
        let claimed = self.is_trusted.then(|| list(headers, &FORWARDED_PROTO).next()).flatten();
        claimed.map_or(self.is_tls, |it| it.eq_ignore_ascii_case("https") || it.eq_ignore_ascii_case("wss"))
    }

    /// Returns the client's address: the last one in the chain of proxies that is not trusted.
    pub(crate) fn client(&self, headers: &HeaderMap, trusted: &[IpNet]) -> IpAddr {
        let mut client = self.ip;
        if self.is_trusted {
            let name = if headers.contains_key(&FORWARDED_FOR) { &FORWARDED_FOR } else { &REAL_IP };
            for ip in list(headers, name).rev().map_while(parse_address) {
                client = ip.to_canonical();
                if !is_trusted(client, trusted) {
                    break;
                }
            }
        }
        client
    }

    /// Adds the forwarding headers to a request whose untrusted ones were [removed](clean).
    pub(crate) fn add_forwarding(&self, headers: &mut HeaderMap, value: &HeaderValue, host: &Host<'_>, client: IpAddr) {
        let is_https = self.is_https(headers);
        let (scheme, port) = if is_https { ("https", "443") } else { ("http", "80") };
        headers.reserve(6);
        if self.is_trusted {
            extend_list(headers, &FORWARDED_FOR, self.text.as_bytes());
            if headers.contains_key(FORWARDED) {
                let node =
                    if self.ip.is_ipv4() { format!("for={}", self.ip) } else { format!("for=\"[{}]\"", self.ip) };
                extend_list(headers, &FORWARDED, node.as_bytes());
            }
        } else {
            headers.insert(&FORWARDED_FOR, self.text.clone());
        }
        headers.insert(&REAL_IP, if client == self.ip { self.text.clone() } else { ip_value(client) });
        headers.entry(&FORWARDED_PROTO).or_insert(HeaderValue::from_static(scheme));
        headers.entry(&FORWARDED_HOST).or_insert_with(|| value.clone());
        headers.entry(&FORWARDED_PORT).or_insert_with(|| host.port.map_or(HeaderValue::from_static(port), Into::into));
    }
}

impl<'a> Host<'a> {
    pub(crate) fn parse(value: &'a HeaderValue) -> Option<Self> {
        let text = value.to_str().ok()?;
        let (name, port) = match text.bytes().rposition(|it| it == b':') {
            Some(colon) if !text.ends_with(']') => (&text[..colon], &text[colon + 1..]),
            _ => (text, ""),
        };
        let is_valid = match name.strip_prefix('[').and_then(|it| it.strip_suffix(']')) {
            Some(address) => address.parse::<std::net::Ipv6Addr>().is_ok(),
            None => name.bytes().all(|it| it.is_ascii_alphanumeric() || matches!(it, b'-' | b'.' | b'_')),
        };
        if !is_valid || name.is_empty() || port.starts_with('+') {
            return None;
        }
        let port = if port.is_empty() { None } else { Some(port.parse().ok()?) };
        let name = name.strip_suffix('.').unwrap_or(name);
        let has_uppercase = name.bytes().any(|it| it.is_ascii_uppercase());
        Some(Self { name: if has_uppercase { name.to_ascii_lowercase().into() } else { name.into() }, port })
    }
}

pub(crate) fn is_trusted(ip: IpAddr, trusted: &[IpNet]) -> bool {
    trusted.iter().any(|it| it.contains(&ip.to_canonical()))
}

/// Gives a request the form of HTTP/1.1, with a path as its target and one `Host` header, and returns that header.
pub(crate) fn normalize(head: &mut Parts) -> Result<HeaderValue, &'static str> {
    const BAD_HOST: &str = "the request needs exactly one valid Host header";
    if head.version == Version::HTTP_2 && head.headers.get_all(COOKIE).iter().nth(1).is_some() {
        join(&mut head.headers, &COOKIE, b"; ", None);
    }
    if let Some(authority) = head.uri.authority() {
        if head.uri.scheme().is_none() && head.method != Method::CONNECT {
            return Err("the request target must be a path");
        }
        // The URL names the host, but a proxy before this one may have gone by the header (RFC 9112, 3.2).
        let mut hosts = head.headers.get_all(HOST).iter();
        let is_valid = hosts.next().map_or(head.version != Version::HTTP_11, |host| Host::parse(host).is_some());
        if !is_valid || hosts.next().is_some() {
            return Err(BAD_HOST);
        }
        let host = HeaderValue::from_str(authority.as_str()).map_err(|_| BAD_HOST)?;
        head.headers.insert(HOST, host.clone());
        head.uri = match head.uri.path_and_query() {
            Some(it) if it.as_str().starts_with('?') => format!("/{}", it.as_str()).parse().unwrap_or_default(),
            Some(it) => it.clone().into(),
            None => Uri::default(),
        };
        return Ok(host);
    }
    let mut hosts = head.headers.get_all(HOST).iter();
    match (hosts.next(), hosts.next()) {
        (Some(host), None) => Ok(host.clone()),
        (None, _) if head.version == Version::HTTP_10 => {
            Ok(head.headers.entry(HOST).or_insert(HeaderValue::from_static("localhost")).clone())
        }
        _ => Err(BAD_HOST),
    }
}

/// Removes hop-by-hop and internal headers and, unless `is_trusted`, those that only a proxy may set.
pub(crate) fn clean(headers: &mut HeaderMap, is_trusted: bool) -> Found {
    let (mut names, mut found) = (Vec::new(), Found::default());
    let (mut has_length, mut has_irregular_length) = (false, false);
    for (name, value) in &*headers {
        match name.as_str() {
            "connection" => {
                let kept = ["keep-alive", "close", "host", "te"];
                let listed = items(value).filter(|it| !kept.iter().any(|kept| it.eq_ignore_ascii_case(kept)));
                let listed = listed.filter_map(|name| HeaderName::from_bytes(name.as_bytes()).ok());
                // A proxy may pass its client's `Connection` on, which must not remove what the proxy has added.
                names.extend(
                    listed.filter(|name| !is_forwarding(name.as_str()) && !CDN_ADDRESS.contains(&name.as_str())),
                );
            }
            "transfer-encoding" => {
                let is_known = |it: &str| it.eq_ignore_ascii_case("chunked") || it.eq_ignore_ascii_case("identity");
                found.has_unknown_coding |= !items(value).all(is_known);
                names.push(CONTENT_LENGTH);
            }
            "content-length" => {
                has_irregular_length |= std::mem::replace(&mut has_length, true) || !is_number(value.as_bytes());
                continue;
            }
            "authorization" => {
                found.has_connection_login |= is_connection_login(value);
                continue;
            }
            "expect" => found.has_expectation = true,
            "keep-alive"
            | "proxy-connection"
            | "proxy-authenticate"
            | "proxy-authorization"
            | "upgrade"
            | "http2-settings"
            | INTERNAL_NAME => {}
            "te" if value != "trailers" => {}
            other if !is_trusted && is_forwarding(other) => {}
            _ => continue,
        }
        names.push(name.clone());
    }
    for name in names {
        headers.remove(name);
    }
    if has_irregular_length {
        merge_lengths(headers);
    }
    found
}

pub(crate) fn clean_trailers(trailers: &mut HeaderMap, is_trusted: bool) {
    clean(trailers, is_trusted);
    trailers.remove(CONTENT_LENGTH);
    if !is_trusted {
        for name in HEAD_ONLY {
            trailers.remove(name);
        }
    }
}

/// Removes spellings such as `X_Forwarded_For`. A proxy passes them on from its client, next to its own header.
pub(crate) fn remove_forwarding_lookalikes(headers: &mut HeaderMap) {
    let is_usual = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
    remove(headers, |name| is_forwarding(name.as_str()) && !name.as_str().bytes().all(is_usual));
}

/// Returns whether a request says that it is sent on behalf of another client.
pub(crate) fn names_client(headers: &HeaderMap) -> bool {
    headers.contains_key(&FORWARDED_FOR) || headers.contains_key(&REAL_IP) || headers.contains_key(FORWARDED)
}

/// Compares lowercase header names as CGI, PHP and WSGI do, which turn punctuation into underscores.
pub(crate) fn is_spelling_of(name: &str, other: &str) -> bool {
    let fold = |it: u8| if it.is_ascii_alphanumeric() { it } else { b'_' };
    name.len() == other.len() && name.bytes().map(fold).eq(other.bytes().map(fold))
}

pub(crate) fn remove(headers: &mut HeaderMap, is_removed: impl Fn(&HeaderName) -> bool) {
    let names: Vec<HeaderName> = headers.keys().filter(|it| is_removed(it)).cloned().collect();
    for name in names {
        headers.remove(name);
    }
}

/// Returns the size of a request's head as HTTP/2 counts it (RFC 9113, 6.5.2).
pub(crate) fn http2_size(head: &Parts) -> usize {
    let target = head.uri.path_and_query().map_or(0, |it| it.as_str().len());
    head.headers.iter().fold(target, |sum, (name, value)| sum + name.as_str().len() + value.len() + 32)
}

/// Returns the protocol that a request asks to switch to. `h2c` is ignored, since its requests would bypass routing.
pub(crate) fn requested_upgrade(headers: &HeaderMap) -> Option<HeaderValue> {
    let is_requested = list(headers, &CONNECTION).any(|it| it.eq_ignore_ascii_case("upgrade"));
    let is_http2 = |it: &str| it.get(..2).is_some_and(|it| it.eq_ignore_ascii_case("h2"));
    headers.get(UPGRADE).filter(|_| is_requested && !list(headers, &UPGRADE).any(is_http2)).cloned()
}

pub(crate) fn set_upgrade(headers: &mut HeaderMap, protocol: HeaderValue) {
    headers.insert(CONNECTION, HeaderValue::from_static("upgrade"));
    headers.insert(UPGRADE, protocol);
}

/// Returns 32 random hexadecimal digits.
pub(crate) fn new_request_id() -> HeaderValue {
    let random = fastrand::u128(..).to_le_bytes();
    let digits: [u8; 32] = std::array::from_fn(|n| b"0123456789abcdef"[usize::from(random[n / 2] >> (n % 2 * 4) & 15)]);
    HeaderValue::from_bytes(&digits).expect("hexadecimal digits")
}

/// Returns the instance keys in the sticky cookies. Routes with nested paths each set one.
pub(crate) fn sticky_keys(headers: &HeaderMap) -> impl Iterator<Item = u64> {
    let cookies = headers.get_all(COOKIE).iter().flat_map(|it| it.as_bytes().split(|it| *it == b';'));
    cookies.filter_map(|it| u64::from_str_radix(str::from_utf8(it).ok()?.trim().strip_prefix(STICKY_COOKIE)?, 16).ok())
}

pub(crate) fn sticky_cookie(key: u64, path: &str, is_https: bool) -> Option<HeaderValue> {
    // The cookie must go wherever the app's own cookies go, but browsers accept `SameSite=None` only over HTTPS.
    let same_site = if is_https { "None; Secure" } else { "Lax" };
    HeaderValue::try_from(format!("{STICKY_COOKIE}{key:x}; Path={path}; HttpOnly; SameSite={same_site}")).ok()
}

/// Removes a route's prefix from a target that starts with it.
pub(crate) fn strip_prefix(uri: &Uri, prefix: &str) -> Option<Uri> {
    let rest = uri.path_and_query()?.as_str().strip_prefix(prefix)?;
    if rest.starts_with('/') { rest.parse().ok() } else { format!("/{rest}").parse().ok() }
}

/// Returns the HTTPS URL of a request.
pub(crate) fn https_location(host: &str, port: u16, uri: &Uri) -> Option<HeaderValue> {
    let port = if port == 443 { String::new() } else { format!(":{port}") };
    let target = uri.path_and_query().map(PathAndQuery::as_str).filter(|it| *it != "*").unwrap_or("/");
    HeaderValue::try_from(format!("https://{host}{port}{target}")).ok()
}

/// Parses an address as proxies write it, which may be in brackets or have a port.
fn parse_address(text: &str) -> Option<IpAddr> {
    let bare = text.strip_prefix('[').and_then(|it| it.strip_suffix(']')).unwrap_or(text);
    bare.parse().ok().or_else(|| Some(text.parse::<SocketAddr>().ok()?.ip()))
}

fn is_connection_login(value: &HeaderValue) -> bool {
    let scheme = value.as_bytes().split(u8::is_ascii_whitespace).next().unwrap_or_default();
    ["ntlm", "negotiate", "nego2", "kerberos"].iter().any(|it| scheme.eq_ignore_ascii_case(it.as_bytes()))
}

fn is_number(text: &[u8]) -> bool {
    !text.is_empty() && text.iter().all(u8::is_ascii_digit)
}

/// Reduces a repeated `Content-Length` to one, as HTTP/2 requires. Only a message without a body has an invalid one.
fn merge_lengths(headers: &mut HeaderMap) {
    let mut lengths = list(headers, &CONTENT_LENGTH).map(|it| it.parse::<u64>().ok());
    let length = lengths.next().flatten().filter(|first| lengths.all(|it| it == Some(*first)));
    drop(lengths);
    match length {
        Some(length) => headers.insert(CONTENT_LENGTH, length.into()),
        None => headers.remove(CONTENT_LENGTH),
    };
}

/// Returns whether only a proxy may set a header, in any [spelling](is_spelling_of).
fn is_forwarding(name: &str) -> bool {
    const PREFIX: &str = "x-forwarded-";
    name.get(..PREFIX.len()).is_some_and(|start| is_spelling_of(start, PREFIX))
        || ["forwarded", "x-real-ip", "x-request-id"].iter().any(|other| is_spelling_of(name, other))
}

pub(crate) fn items(value: &HeaderValue) -> impl DoubleEndedIterator<Item = &str> {
    value.as_bytes().split(|it| *it == b',').map(|it| str::from_utf8(it.trim_ascii()).unwrap_or_default())
}

/// Returns the comma-separated items of all values of a header.
pub(crate) fn list<'a>(
    headers: &'a HeaderMap,
    name: &HeaderName,
) -> impl DoubleEndedIterator<Item = &'a str> + use<'a> {
    headers.get_all(name).into_iter().flat_map(items)
}

fn extend_list(headers: &mut HeaderMap, name: &HeaderName, item: &[u8]) {
    join(headers, name, b", ", Some(item));
}

/// Replaces all values of a header, followed by `last`, with one value.
fn join(headers: &mut HeaderMap, name: &HeaderName, separator: &[u8], last: Option<&[u8]>) {
    let values: Vec<&[u8]> = headers.get_all(name).iter().map(HeaderValue::as_bytes).chain(last).collect();
    if let Ok(joined) = HeaderValue::from_bytes(&values.join(separator)) {
        headers.insert(name, joined);
    }
}

fn ip_value(ip: IpAddr) -> HeaderValue {
    HeaderValue::try_from(ip.to_string()).expect("an IP address is printable")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(lines: &[&str]) -> HeaderMap {
        let pairs = lines.iter().map(|it| it.split_once(": ").unwrap());
        pairs.map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect()
    }

    fn forward(from: &str, lines: &[&str]) -> HeaderMap {
        let trusted = ["10.0.0.0/8".parse().unwrap()];
        let (remote, mut headers) = (Remote::new(from.parse().unwrap(), false, &trusted), map(lines));
        let value = HeaderValue::from_static("a.test");
        clean(&mut headers, remote.is_trusted);
        let client = remote.client(&headers, &trusted);
        remote.add_forwarding(&mut headers, &value, &Host::parse(&value).unwrap(), client);
        headers
    }

    const CLAIMS: [&str; 5] = [
        "x-forwarded-for: 192.0.2.1, 192.0.2.2",
        "x-forwarded-for: 10.0.0.2",
        "x-forwarded-proto: https",
        "x-real-ip: 192.0.2.3",
        "forwarded: for=192.0.2.2",
    ];

    #[test]
    fn untrusted_clients_cannot_forge_forwarding_headers() {
        let others = ["x_forwarded_for: 1", "x-forwarded-ssl: on", "x-request-id: 1", "connection: x-real-ip"];
        let expect = [
            "x-forwarded-for: 192.0.2.9",
            "x-real-ip: 192.0.2.9",
            "x-forwarded-proto: http",
            "x-forwarded-host: a.test",
            "x-forwarded-port: 80",
        ];
        assert_eq!(forward("::ffff:192.0.2.9", &[&CLAIMS[..], &others].concat()), map(&expect));
    }

    #[test]
    fn trusted_proxies_name_the_client() {
        let expect = [
            "x-forwarded-for: 192.0.2.1, 192.0.2.2, 10.0.0.2, 10.0.0.1",
            "x-real-ip: 192.0.2.2",
            "forwarded: for=192.0.2.2, for=10.0.0.1",
            "x-forwarded-proto: https",
            "x-forwarded-host: a.test",
            "x-forwarded-port: 443",
        ];
        assert_eq!(forward("10.0.0.1", &CLAIMS), map(&expect));
        let connection = "connection: X-Forwarded-For, x-forwarded-proto, X-Real-IP, Forwarded";
        assert_eq!(forward("10.0.0.1", &[&CLAIMS[..], &[connection]].concat()), map(&expect));
    }

    #[test]
    fn trusted_proxies_may_add_ports() {
        for (chain, client) in [
            ("192.0.2.5:51234", "192.0.2.5"),
            ("[2001:db8::1]:443, 10.0.0.2:1", "2001:db8::1"),
            ("[2001:db8::1]", "2001:db8::1"),
            ("192.0.2.5, unknown", "10.0.0.1"),
        ] {
            assert_eq!(forward("10.0.0.1", &[&format!("x-forwarded-for: {chain}")])["x-real-ip"], client);
        }
    }

    #[test]
    fn sticky_cookies_cross_sites_over_https() {
        assert_eq!(sticky_cookie(1, "/", true).unwrap(), "ekiden_sticky=1; Path=/; HttpOnly; SameSite=None; Secure");
        assert_eq!(sticky_cookie(1, "/", false).unwrap(), "ekiden_sticky=1; Path=/; HttpOnly; SameSite=Lax");
    }

    #[test]
    fn removes_hop_by_hop_and_internal_headers() {
        let kept = ["host: a.test", "te: trailers", "trailer: digest", "accept: */*"];
        let hop = ["connection: X-Hop, TE, Host", "x-hop: 1", "keep-alive: 5", "upgrade: h2c", "x-ekiden-gateway: 1"];
        let mut headers = map(&[&kept[..], &hop, &["transfer-encoding: chunked", "content-length: 1"]].concat());
        clean(&mut headers, true);
        assert_eq!(headers, map(&kept));
    }

    #[test]
    fn upgrades_to_anything_but_http2() {
        let upgrade = |lines: &[&str]| requested_upgrade(&map(lines)).is_some();
        assert!(upgrade(&["connection: keep-alive, Upgrade", "upgrade: websocket"]));
        assert!(!upgrade(&["upgrade: websocket"]));
        assert!(!upgrade(&["connection: upgrade", "upgrade: websocket, H2C"]));
    }

    #[test]
    fn parses_hosts() {
        for (text, name, port) in
            [("A.Test.:80", "a.test", Some(80)), ("[::1]", "[::1]", None), ("[::1]:1", "[::1]", Some(1))]
        {
            assert_eq!(Host::parse(&HeaderValue::from_static(text)), Some(Host { name: name.into(), port }));
        }
        for text in ["", ":80", "a b", "a/b", "user@a", "a:b", "a:1:2", "a:70000", "a:+1", "[a]", "*.test"] {
            assert_eq!(Host::parse(&HeaderValue::from_static(text)), None, "{text}");
        }
    }

    #[test]
    fn normalizes_http2_and_absolute_targets() {
        let mut head = http::Request::get("https://a.test?q").version(Version::HTTP_2).body(()).unwrap().into_parts().0;
        head.headers = map(&["host: b.test", "cookie: a=1", "cookie: ekiden_sticky=ff"]);
        assert_eq!(normalize(&mut head).unwrap(), "a.test");
        assert_eq!(head.uri.path_and_query().unwrap().as_str(), "/?q");
        assert_eq!(head.headers, map(&["host: a.test", "cookie: a=1; ekiden_sticky=ff"]));
        assert_eq!(sticky_keys(&head.headers).collect::<Vec<_>>(), [255]);
        head.headers = map(&["host: a.test", "host: b.test"]);
        assert!(normalize(&mut head).is_err());
    }

    #[test]
    fn strips_prefixes() {
        for (target, expect) in
            [("/api", "/"), ("/api?a=/api", "/?a=/api"), ("/api/a%2Fb?c", "/a%2Fb?c"), ("/api//a", "//a")]
        {
            assert_eq!(strip_prefix(&target.parse().unwrap(), "/api").unwrap().to_string(), expect);
        }
    }
}
