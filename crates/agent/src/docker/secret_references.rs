//! Expands `${secret.NAME}` in environment variables. Only the agent does this, so no definition contains the value.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use sha2::{Digest, Sha256};

const OPEN: &str = "${secret.";

/// The suffix of a reference whose value is percent-encoded.
const URL: &str = "|url";

/// The suffix of a reference that stands for the name of a password's own database user.
const USER: &str = "|user";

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
        let (encoded, user) = (reference.strip_suffix(URL), reference.strip_suffix(USER));
        match value_of(encoded.or(user).unwrap_or(reference))? {
            Some(value) if user.is_some() => expanded.extend([&user_of(value), rest]),
            Some(value) if encoded.is_some() => expanded.extend(utf8_percent_encode(value, RESERVED).chain([rest])),
            Some(value) => expanded.extend([value, rest]),
            None => expanded.extend([OPEN, part]),
        }
    }
    Ok(expanded)
}

/// Returns the user that a replicated service creates for a password, so that two passwords are valid during a rotation.
/// `postgres-user.sh` derives the same name.
fn user_of(password: &str) -> String {
    let hash = Sha256::digest(password);
    format!("ekiden_{:02x}{:02x}{:02x}", hash[0], hash[1], hash[2])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expands_only_declared_secrets_and_never_their_values() {
        let value_of = |name: &str| match name {
            "db" => Ok(Some("p@ss/é-1")),
            "nested" => Ok(Some("${secret.db}")),
            "abc" => Ok(Some("abc")),
            "lost" => Err("missing"),
            _ => Ok(None),
        };
        for (text, expect) in [
            ("a ${secret.db} b ${secret.db}", Ok("a p@ss/é-1 b p@ss/é-1")),
            ("db://app:${secret.db|url}@db", Ok("db://app:p%40ss%2F%C3%A9-1@db")),
            ("db://${secret.abc|user}@db", Ok("db://ekiden_ba7816@db")),
            ("${secret.nested}", Ok("${secret.db}")),
            ("${secret.other} ${secret.db", Ok("${secret.other} ${secret.db")),
            ("${secret.lost}", Err("missing")),
        ] {
            assert_eq!(expand(text, value_of), expect.map(str::to_owned), "{text}");
        }
    }
}
