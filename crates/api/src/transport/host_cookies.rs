//! Keeps the cookies of the API's host apart from the apps under the same domain.
//!
//! To a browser, those apps are the same site: `SameSite` does not stop their pages from sending the session cookie,
//! and they can set cookies for the whole domain. At the API's host, cookies therefore have the prefix `__Host-`, which
//! only that host can set, and the session counts only for the UI's own requests. Handlers see the names without it.

use super::user::COOKIE;
use http::{HeaderMap, HeaderValue, header};

const PREFIX: &str = "__Host-";

/// Returns the lowercase name in the `Host` header, without the port.
pub(crate) fn requested_host(headers: &HeaderMap) -> Option<String> {
    let name = headers.get(header::HOST)?.to_str().ok()?.split(':').next()?;
    Some(name.trim_end_matches('.').to_ascii_lowercase())
}

/// Removes the cookies of a request that an app may have set or sent, and the prefix of the others.
pub(crate) fn admit(headers: &mut HeaderMap) {
    let is_own = is_own_request(headers);
    let values = headers.get_all(header::COOKIE).iter().filter_map(|value| std::str::from_utf8(value.as_bytes()).ok());
    let own = values.flat_map(|value| value.split(';')).filter_map(|pair| pair.trim_ascii().strip_prefix(PREFIX));
    // A login returns from the provider's site, and needs its other cookies then.
    let kept: Vec<&str> = own.filter(|pair| is_own || pair.split('=').next() != Some(COOKIE)).collect();
    let kept = HeaderValue::from_str(&kept.join("; ")).ok().filter(|value| !value.is_empty());
    headers.remove(header::COOKIE);
    if let Some(kept) = kept {
        headers.insert(header::COOKIE, kept);
    }
}

/// Gives the cookies of a response the prefix, and the attributes that it requires.
pub(crate) fn restrict(headers: &mut HeaderMap) {
    let header::Entry::Occupied(mut cookies) = headers.entry(header::SET_COOKIE) else { return };
    for cookie in cookies.iter_mut() {
        let parts = cookie.to_str().unwrap_or_default().split("; ");
        let kept: Vec<&str> = parts.filter(|part| !part.starts_with("Path=") && *part != "Secure").collect();
        if let Ok(restricted) = HeaderValue::try_from(format!("{PREFIX}{}; Path=/; Secure", kept.join("; "))) {
            *cookie = restricted;
        }
    }
}

/// Returns whether the request comes from the UI or from the user, and not from another page.
fn is_own_request(headers: &HeaderMap) -> bool {
    let text = |name: &str| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    text("origin").is_none_or(|origin| origin.strip_prefix("https://").is_some_and(|page| Some(page) == text("host")))
        && matches!(text("sec-fetch-site"), None | Some("same-origin" | "none"))
}
