//! Keeps a protected response out of shared caches, which would serve it to clients that passed no check.

use crate::proxy::headers::remove;
use http::header::CACHE_CONTROL;
use http::{HeaderMap, HeaderValue};

/// Headers that some caches obey instead of `Cache-Control`, besides those named like `CDN-Cache-Control`.
const OVERRIDES: [&str; 3] = ["surrogate-control", "edge-control", "x-accel-expires"];
/// Directives that let a shared cache store a response. `private` does if it lists fields.
const SHARING: [&str; 4] = ["public", "s-maxage", "proxy-revalidate", "private"];

/// Marks a response as `private`. What it tells browsers, such as `max-age` and `Expires`, stays the same.
pub(super) fn make_private(headers: &mut HeaderMap) {
    remove(headers, |name| name.as_str().ends_with("-cache-control") || OVERRIDES.contains(&name.as_str()));
    let all = headers.get_all(CACHE_CONTROL).iter().flat_map(directives);
    let mut kept: Vec<&str> = all.filter(|directive| !is_sharing(directive)).collect();
    if kept != ["no-store"] {
        kept.insert(0, "private");
    }
    let value = HeaderValue::try_from(kept.join(", ")).unwrap_or(HeaderValue::from_static("no-store"));
    headers.insert(CACHE_CONTROL, value);
}

/// Splits a value at the commas outside of quotes.
fn directives(value: &HeaderValue) -> impl Iterator<Item = &str> {
    let mut is_quoted = false;
    let is_separator = move |character: char| {
        is_quoted ^= character == '"';
        character == ',' && !is_quoted
    };
    value.to_str().unwrap_or("no-store").split(is_separator).map(str::trim).filter(|directive| !directive.is_empty())
}

fn is_sharing(directive: &str) -> bool {
    let name = directive.split(['=', ' ', ';']).next().unwrap_or_default();
    SHARING.iter().any(|sharing| name.eq_ignore_ascii_case(sharing))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_browsers_may_store_the_response() {
        for (sent, expect) in [
            ("", "private"),
            (
                "cache-control: Public, max-age=60\ncache-control: S-MaxAge=600,immutable",
                "private, max-age=60, immutable",
            ),
            ("cache-control: private=\"a, b\", no-cache=\"c, public\"", "private, no-cache=\"c, public\""),
            ("cache-control: private, no-transform", "private, no-transform"),
            ("cache-control: no-store\nx-accel-expires: 60", "no-store"),
            ("cdn-cache-control: max-age=60\ncloudflare-cdn-cache-control: max-age=60", "private"),
            ("surrogate-control: max-age=60\nedge-control: cache-maxage=60s", "private"),
        ] {
            let pairs = sent.lines().map(|line| line.split_once(": ").unwrap());
            let mut headers: HeaderMap =
                pairs.map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect();
            make_private(&mut headers);
            assert!(headers.len() == 1 && headers[CACHE_CONTROL] == expect, "{sent}: {headers:?}");
        }
    }
}
