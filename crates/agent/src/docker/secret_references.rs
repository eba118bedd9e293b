//! Expands `${secret.NAME}` in environment variables. Only the agent does this, so no definition contains the value.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

const OPEN: &str = "${secret.";

/// The suffix of a reference whose value is percent-encoded.
const URL: &str = "|url";

/// Everything but the unreserved characters of RFC 3986.
pub(super) const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Replaces each reference for which `value_of` has a value. Other references are the app's own syntax, and stay.
pub(super) fn expand<'a, E>(text: &str, value_of: impl Fn(&str) -> Result<Option<&'a str>, E>) -> Result<String, E> {
    let mut parts = text.split(OPEN);
    let mut expanded = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let Some((reference, rest)) = part.split_once('}') else {
            expanded.extend([OPEN, part]);
            continue;
        };
        let encoded = reference.strip_suffix(URL);
        match value_of(encoded.unwrap_or(reference))? {
            Some(value) if encoded.is_some() => expanded.extend(utf8_percent_encode(value, RESERVED).chain([rest])),
            Some(value) => expanded.extend([value, rest]),
            None => expanded.extend([OPEN, part]),
        }
    }
    Ok(expanded)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expands_only_declared_secrets_and_never_their_values() {
        let value_of = |name: &str| match name {
            "db" => Ok(Some("p@ss/é-1")),
            "nested" => Ok(Some("${secret.db}")),
            "lost" => Err("missing"),
            _ => Ok(None),
        };
        for (text, expect) in [
            ("a ${secret.db} b ${secret.db}", Ok("a p@ss/é-1 b p@ss/é-1")),
            ("db://app:${secret.db|url}@db", Ok("db://app:p%40ss%2F%C3%A9-1@db")),
            ("${secret.nested}", Ok("${secret.db}")),
            ("${secret.other} ${secret.db", Ok("${secret.other} ${secret.db")),
            ("${secret.lost}", Err("missing")),
        ] {
            assert_eq!(expand(text, value_of), expect.map(str::to_owned), "{text}");
        }
    }
}
