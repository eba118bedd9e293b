//! Parses changes of the notification settings. The server that sends to a URL checks the rest of it.

use super::Problems;
use super::read::Object;
use model::{PathId, Plaintext};

const NAME_BYTES_MAX: usize = 40;
const PROJECTS_MAX: usize = 50;
const UI_URL_BYTES_MAX: usize = 200;
const RESOLVE_AFTER_S_MAX: u64 = 86_400;

/// The `notifications` of a `PATCH /v3/settings` request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NotificationsRequest {
    pub channel: Option<ChannelRequest>,
    pub remove_channel: Option<String>,
    /// A URL, or `none`.
    pub heartbeat: Option<Plaintext>,
    pub resolve_after_s: Option<u64>,
    /// A URL, or `none`.
    pub ui_url: Option<String>,
}

/// A channel to add or change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChannelRequest {
    pub name: Option<String>,
    pub url: Option<Plaintext>,
    pub projects: Option<Vec<PathId>>,
    pub only_critical: Option<bool>,
    pub signing_secret: Option<Plaintext>,
}

pub(super) fn read(problems: &mut Problems, object: &Object<'_>) -> NotificationsRequest {
    object.check_known(problems, &["channel", "removeChannel", "heartbeat", "resolveAfterSeconds", "uiUrl"]);
    NotificationsRequest {
        channel: object.object(problems, "channel").map(|object| channel(problems, &object)),
        remove_channel: name(problems, object, "removeChannel"),
        heartbeat: secret(problems, object, "heartbeat"),
        resolve_after_s: object.int(problems, "resolveAfterSeconds", 1, RESOLVE_AFTER_S_MAX),
        ui_url: ui_url(problems, object),
    }
}

fn channel(problems: &mut Problems, object: &Object<'_>) -> ChannelRequest {
    object.check_known(problems, &["name", "url", "projects", "severity", "signingSecret"]);
    ChannelRequest {
        name: name(problems, object, "name"),
        url: secret(problems, object, "url"),
        projects: projects(problems, object),
        only_critical: object.one_of(problems, "severity", &["warning", "critical"]).map(|word| word == "critical"),
        signing_secret: secret(problems, object, "signingSecret"),
    }
}

fn name(problems: &mut Problems, object: &Object<'_>, field: &str) -> Option<String> {
    let name = object.text(problems, field)?;
    let is_word = name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-')) && !name.starts_with('-');
    if !is_word || !(1..=NAME_BYTES_MAX).contains(&name.len()) {
        let rule = format!("must be 1 to {NAME_BYTES_MAX} lowercase letters, digits and hyphens, such as on-call");
        problems.invalid(&object.at(field), rule);
    }
    Some(name.to_owned())
}

fn projects(problems: &mut Problems, object: &Object<'_>) -> Option<Vec<PathId>> {
    let typed = object.texts(problems, "projects")?;
    let paths: Vec<_> =
        typed.iter().filter_map(|path| PathId::parse(path).ok()).filter(|path| !path.is_root()).collect();
    if paths.len() != typed.len() || paths.len() > PROJECTS_MAX {
        problems.invalid(&object.at("projects"), format!("must be at most {PROJECTS_MAX} paths such as /shop"));
    }
    Some(paths)
}

fn secret(problems: &mut Problems, object: &Object<'_>, field: &str) -> Option<Plaintext> {
    object.text(problems, field).map(|text| Plaintext::new(text.trim().as_bytes()))
}

/// Messages contain it unescaped, so it has no character that is markup.
fn ui_url(problems: &mut Problems, object: &Object<'_>) -> Option<String> {
    let url = object.text(problems, "uiUrl")?.trim_end_matches('/');
    let url = url.strip_suffix("/ui").filter(|rest| !rest.ends_with('/')).unwrap_or(url);
    let is_web = url.parse::<http::Uri>().is_ok_and(|uri| matches!(uri.scheme_str(), Some("http" | "https")));
    let is_plain = url.bytes().all(|byte| byte.is_ascii_alphanumeric() || b":/.-_[]".contains(&byte));
    if url != "none" && !(is_web && is_plain && url.len() <= UI_URL_BYTES_MAX) {
        problems.invalid(&object.at("uiUrl"), "must be a URL such as https://ekiden.example.com, or none");
    }
    Some(url.to_owned())
}
