//! The rules for user names.

use http::HeaderName;
use model::Requester;

/// The header with the caller's self-reported name.
pub const HEADER: HeaderName = HeaderName::from_static("ekiden-user");

/// Maximum length of a user name.
pub const CHARS_MAX: usize = Requester::NAME_CHARS_MAX;

/// Returns whether this is a valid user name: printable characters, separated by single spaces.
pub fn is_name(text: &str) -> bool {
    Requester::is_name(text)
}
