//! Validates the hosts and paths of routes.

/// The longest host name that DNS allows.
const HOST_BYTES_MAX: usize = 253;

/// The longest label that DNS allows.
const LABEL_BYTES_MAX: usize = 63;

/// The longest path of a route.
const PATH_BYTES_MAX: usize = 512;

/// The host that matches every request.
pub const ANY_HOST: &str = "*";

/// Parses a host name, a wildcard such as `*.example.com`, or `*`. The result is lowercase.
///
/// # Errors
///
/// Returns the problem and the fix.
pub fn parse_host(text: &str) -> Result<String, &'static str> {
    let host = text.strip_suffix('.').unwrap_or(text).to_ascii_lowercase();
    let is_label = |label: &str| {
        (1..=LABEL_BYTES_MAX).contains(&label.len())
            && label.bytes().all(|it| it.is_ascii_alphanumeric() || matches!(it, b'-' | b'_'))
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    let name = host.strip_prefix("*.").unwrap_or(&host);
    if text == ANY_HOST || (host.len() <= HOST_BYTES_MAX && name.split('.').all(is_label)) {
        Ok(host)
    } else if host.contains(['/', ':']) {
        Err("must be only a host name, such as pay.example.com, without a scheme, port or path")
    } else if !host.is_ascii() {
        Err("must be ASCII: write an international name in its xn-- form")
    } else if name.contains('*') {
        Err("can have a wildcard only as its whole first label, as in *.example.com")
    } else {
        Err("must be a host name such as pay.example.com, with up to 63 letters, digits and inner hyphens between dots")
    }
}

/// Parses a path prefix. The result is `/` or has no trailing slash.
///
/// # Errors
///
/// Returns the problem and the fix.
pub fn parse_path(text: &str) -> Result<String, &'static str> {
    if text == "/" {
        return Ok(text.to_owned());
    }
    let path = text.strip_suffix('/').unwrap_or(text);
    let Some(segments) = path.strip_prefix('/') else { return Err("must start with a slash, as in /api") };
    if path.contains('*') {
        Err("must not contain '*': a path such as /api also matches everything below it")
    } else if !path.bytes().all(|it| it.is_ascii_alphanumeric() || b"/-._~!$&'()+,;=:@".contains(&it)) {
        Err("may contain only letters, digits and /-._~!$&'()+,;=:@")
    } else if segments.split('/').any(|it| matches!(it, "" | "." | "..")) {
        Err("must not contain an empty, '.' or '..' segment")
    } else if path.len() > PATH_BYTES_MAX {
        Err("must be at most 512 characters long")
    } else {
        Ok(path.to_owned())
    }
}

/// Returns whether a route's host is `domain` or below it. The domain `*.example.com` excludes `example.com` itself.
pub fn is_in_domain(host: &str, domain: &str) -> bool {
    let parent = domain.strip_prefix("*.").unwrap_or(domain);
    host == domain || host.strip_suffix(parent).is_some_and(|it| it.ends_with('.'))
}

/// Returns whether a CA can validate the host, which rules out `*` and IP addresses.
pub(super) fn is_certifiable(host: &str) -> bool {
    host != ANY_HOST && host.parse::<std::net::Ipv4Addr>().is_err()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_are_normalized_or_rejected() {
        for (text, host) in [("Pay.Example.com.", "pay.example.com"), ("*.a.b", "*.a.b"), ("*", "*"), ("web", "web")] {
            assert_eq!(parse_host(text).as_deref(), Ok(host));
        }
        let long = "a".repeat(64);
        for text in
            ["", ".", "*.", "a..b", "-a.b", "a.*.b", "*a.b", "https://a.b", "a.b:80", "ü.de", "a`b", "a b", &long]
        {
            assert!(parse_host(text).is_err(), "{text}");
        }
    }

    #[test]
    fn paths_are_normalized_or_rejected() {
        for (text, path) in [("/", "/"), ("/api/", "/api"), ("/.well-known/a", "/.well-known/a")] {
            assert_eq!(parse_path(text).as_deref(), Ok(path));
        }
        for text in ["", "api", "//", "/a//b", "/a/../b", "/a/*", "/a?b", "/a`", "/a\"", "/a b", "/a%2f"] {
            assert!(parse_path(text).is_err(), "{text}");
        }
    }

    #[test]
    fn domain_covers_whole_labels_only() {
        for (host, domain, expect) in [
            ("example.com", "example.com", true),
            ("a.b.example.com", "example.com", true),
            ("*.example.com", "example.com", true),
            ("a.example.com", "*.example.com", true),
            ("example.com", "*.example.com", false),
            ("notexample.com", "example.com", false),
            ("*.com", "example.com", false),
            ("*", "example.com", false),
        ] {
            assert_eq!(is_in_domain(host, domain), expect, "{host} in {domain}");
        }
    }
}
