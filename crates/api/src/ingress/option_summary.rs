//! Describes a route's options in a few words each.

use model::gateway::{AuthMethod, IpRange, RateLimit, RouteOptions};

/// Longer allow lists are only counted.
const RANGES_NAMED_MAX: usize = 2;

pub(super) fn describe(options: &RouteOptions) -> Vec<String> {
    if let Some(host) = &options.redirect_to {
        return vec![format!("redirect to {host}")];
    }
    let named = |is_set: bool, name: &str| is_set.then(|| name.to_owned());
    let access = [named(options.maintenance.is_some(), "maintenance"), options.allow.as_deref().map(allow_list)];
    let auth = options.auth.iter().map(|auth| match auth.method {
        AuthMethod::Basic { .. } => "basic auth".to_owned(),
        AuthMethod::Forward(_) => "forward auth".to_owned(),
        AuthMethod::Oidc { .. } => "OIDC login".to_owned(),
    });
    let others = [
        named(options.shared_cache, "shared cache"),
        options.rate_limit.map(rate_limit),
        named(options.max_body_bytes.is_some(), "body limit"),
        options.timeout_ms.map(|ms| format!("timeout {}s", ms / 1000)),
        named(options.hsts.is_some(), "HSTS"),
        named(!options.response_headers.is_empty(), "headers"),
        named(options.compress, "compress"),
        named(!options.error_pages.is_empty(), "error pages"),
    ];
    access.into_iter().flatten().chain(auth).chain(others.into_iter().flatten()).collect()
}

fn allow_list(ranges: &[IpRange]) -> String {
    match ranges.len() {
        0 => "closed".to_owned(),
        1..=RANGES_NAMED_MAX => {
            format!("only {}", ranges.iter().map(ToString::to_string).collect::<Vec<_>>().join(" and "))
        }
        count => format!("only {count} networks"),
    }
}

fn rate_limit(limit: RateLimit) -> String {
    let unit = match limit.period_ms {
        60_000 => "m",
        3_600_000 => "h",
        _ => "s",
    };
    format!("limit {}/{unit}", limit.requests)
}
