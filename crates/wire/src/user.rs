//! The rules for user names.

use cluster::Principal;
use http::HeaderName;

/// The header that says it.
pub const HEADER: HeaderName = HeaderName::from_static("ekiden-user");

/// A name has no more characters.
pub const CHARS_MAX: usize = Principal::NAME_CHARS_MAX;

/// Whether a user may have this name: characters that can be seen, and single spaces between them.
pub fn is_name(text: &str) -> bool {
    Principal::is_name(text)
}
