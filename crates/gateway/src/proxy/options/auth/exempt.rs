//! Decides which paths need no authentication.

use percent_encoding::percent_decode_str;

/// Returns whether a path starts with one of the prefixes, in whole segments, however an app reads it.
pub(crate) fn is_exempt(path: &str, prefixes: &[String]) -> bool {
    let has_prefix = |prefix: &String| {
        path.strip_prefix(prefix.trim_end_matches('/')).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    prefixes.iter().any(has_prefix) && !path.contains("//") && path.split('/').all(has_one_reading)
}

/// Apps decode a path once or twice, split it at other characters than `/`, and trim dots and spaces.
fn has_one_reading(segment: &str) -> bool {
    let Ok(decoded) = percent_decode_str(segment).decode_utf8() else { return false };
    let is_dots = decoded.contains('.') && decoded.chars().all(|it| it == '.' || it.is_whitespace());
    !is_dots && !decoded.contains(|it: char| it.is_control() || matches!(it, '/' | '\\' | ';' | '%' | '?' | '#'))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn exempt(path: &str) -> bool {
        is_exempt(path, &["/healthz".to_owned(), "/open/files".to_owned()])
    }

    #[test]
    fn matches_whole_segments() {
        for path in ["/healthz", "/healthz/", "/open/files/a%20b.txt", "/open/files/.x/a..b", "/open/files/%C3%A9"] {
            assert!(exempt(path), "{path}");
        }
        for path in ["/", "*", "/healthzz", "/Healthz", "/%68ealthz", "/open", "/x/healthz", "/healthz.json"] {
            assert!(!exempt(path), "{path}");
        }
    }

    #[test]
    fn a_path_with_several_readings_is_not_exempt() {
        for rest in [
            "/..",
            "/../admin",
            "/./x",
            "//x",
            "/%2e%2E/admin",
            "/..%2fadmin",
            "/..%5Cadmin",
            "/..\\admin",
            "/..;/admin",
            ";/admin",
            "/%252e%252e/admin",
            "/%c0%ae%c0%ae/admin",
            "/%u002e%u002e/admin",
            "/..%20/admin",
            "/.%09./admin",
            "/..%00",
            "/..%3f",
        ] {
            assert!(!exempt(&format!("/healthz{rest}")), "{rest}");
        }
    }
}
