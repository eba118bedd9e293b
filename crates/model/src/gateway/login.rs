//! What servers and edges agree on to log a visitor in to a route with OIDC.
//!
//! 1. An edge gives a browser without a session a random secret in a cookie, and redirects it to the servers with the
//!    secret's hash, the *challenge*.
//! 2. A server runs the provider's flow, checks the route's rules, and signs a [`RouteSession`] for an [`Audience`] and
//!    the challenge. It redirects to the route's callback with this *grant*.
//! 3. The edge stores the grant and the secret together as the session cookie, so a grant alone is useless.
//!
//! A grant is the session as JSON and its signature, each in URL-safe Base64 without padding, joined by a dot. Edges have
//! only public keys, and keep no state apart from the [`super::Logouts`].

use super::LoginRule;
use crate::AppId;
use serde::{Deserialize, Serialize};
use std::fmt::Write as _;

/// The key of the [`LoginService`], in MessagePack, in [`super::Table::secrets`].
pub const SERVICE_KEY: &str = "login";

/// The path at which servers start a login.
pub const START_PATH: &str = "/ui/login/route";

/// The path under a route's own at which an edge accepts a grant.
pub const CALLBACK_PATH: &str = "/.ekiden/callback";

/// How long a visitor has to log in at the provider. Long enough for a password reset.
pub const TIMEOUT_S: u64 = 30 * 60;

/// The longest path and query that a visitor returns to. It must fit in a cookie.
const RETURN_TARGET_BYTES_MAX: usize = 2000;

/// The headers of a [`page`].
pub const PAGE_HEADERS: [(&str, &str); 4] = [
    ("content-type", "text/html; charset=utf-8"),
    ("content-security-policy", "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'"),
    ("referrer-policy", "no-referrer"),
    ("cache-control", "no-store"),
];

/// Where visitors log in, and how edges verify the result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoginService {
    /// The servers' URL, without a trailing slash.
    pub url: String,
    /// The Ed25519 public keys that valid sessions may be signed with.
    pub keys: Vec<[u8; 32]>,
    /// The age at which the provider must confirm a session again. `None` if it never has to.
    #[serde(default)]
    pub recheck_s: Option<u64>,
}

/// A visitor whom a route admits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RouteSession {
    pub user: String,
    /// Set if the provider has verified it.
    pub email: Option<String>,
    pub groups: Vec<String>,
    /// When the visitor logged in, in seconds since the Unix epoch.
    pub issued_s: u64,
    pub expires_s: u64,
}

/// What a session is valid for. The signature covers it, so any change ends the session.
#[derive(Clone, Copy, Debug)]
pub struct Audience<'a> {
    pub app: &'a AppId,
    /// The requested host name, which is never a wildcard.
    pub host: &'a str,
    /// The route's path.
    pub path: &'a str,
    pub allow: &'a [LoginRule],
}

impl Audience<'_> {
    /// Returns the message to sign for an encoded session. It must never change, or upgrades would break logins.
    pub fn message(&self, challenge: &str, session: &str) -> String {
        let mut message = "ekiden route session".to_owned();
        let fields = [
            ("app", self.app.as_str()),
            ("host", self.host),
            ("path", self.path),
            ("challenge", challenge),
            ("session", session),
        ];
        let rules = self.allow.iter().map(|rule| match rule {
            LoginRule::Domain(domain) => ("domain", domain.as_str()),
            LoginRule::Email(email) => ("email", email.as_str()),
            LoginRule::Group(group) => ("group", group.as_str()),
        });
        for (name, value) in fields.into_iter().chain(rules) {
            let _ = write!(message, " {name} {}:{value}", value.len());
        }
        message
    }
}

/// Returns `target` if a visitor may return to it after a login, and otherwise the route's path.
///
/// The result starts with a slash, so appending it to an origin cannot lead to another host.
pub fn return_target<'a>(target: &'a str, route_path: &'a str) -> &'a str {
    let is_valid = target.starts_with('/') && target.bytes().all(|byte| byte.is_ascii_graphic());
    if is_valid && target.len() <= RETURN_TARGET_BYTES_MAX { target } else { route_path }
}

/// Returns an HTML page with a message and an optional link, given as its text and URL. All arguments are escaped.
pub fn page(title: &str, message: &str, link: Option<(&str, &str)>) -> String {
    let (title, message) = (escape(title), escape(message));
    let link = link.map(|(text, url)| format!("<p><a href=\"{}\">{}</a></p>\n", escape(url), escape(text)));
    format!(
        "<!doctype html>\n<html lang=\"en\"><meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width\"><title>{title}</title>\n\
         <style>html{{color-scheme:light dark;font:1rem/1.5 system-ui}}\
         main{{max-width:34rem;margin:15vh auto;padding:1rem;overflow-wrap:anywhere}}</style>\n\
         <main><h1>{title}</h1>\n<p>{message}</p>\n{}</main></html>\n",
        link.unwrap_or_default()
    )
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signed_message_is_stable() {
        let (app, allow) = (AppId::parse("/pay/web").unwrap(), [LoginRule::Group("a b".to_owned())]);
        let audience = Audience { app: &app, host: "pay.example", path: "/", allow: &allow };
        assert_eq!(
            audience.message("c", "s"),
            "ekiden route session app 8:/pay/web host 11:pay.example path 1:/ challenge 1:c session 1:s group 3:a b"
        );
    }

    #[test]
    fn return_target_is_always_a_path() {
        assert_eq!(return_target("/a/b?c=%20", "/a"), "/a/b?c=%20");
        for other in ["", "https://other.example/", "@other.example", ".other.example", "/a\r\nb", &"/".repeat(2001)] {
            assert_eq!(return_target(other, "/a"), "/a", "{other}");
        }
    }

    #[test]
    fn page_shows_markup_as_text() {
        let page = page("<i>", "<i>&", Some(("<i>", "/\"><i>")));
        assert!(!page.contains("<i>") && page.contains("<p>&lt;i&gt;&amp;</p>"), "{page}");
    }
}
