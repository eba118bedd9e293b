//! Parses the URL of a channel. A URL is a secret, so these types have no `Debug`, and errors quote no part of it.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::Uri;
use lettre::message::Mailbox;
use model::notification::ChannelKind;
use percent_encoding::percent_decode_str;
use std::net::IpAddr;
use url::Url;

const URL_BYTES_MAX: usize = 2048;

/// Where and how a channel's messages are sent.
pub enum Destination {
    Web(Format, WebAddress),
    Mail(MailAddress),
}

/// The body of an HTTP request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    Slack,
    Discord,
    Ntfy,
    Webhook,
}

/// An `http` or `https` URL.
pub struct WebAddress {
    /// Without the user name and password.
    pub(super) uri: Uri,
    /// The `Authorization` header for those.
    pub(super) authorization: Option<String>,
}

/// An SMTP server, a sender and the recipients.
pub struct MailAddress {
    pub(super) host: String,
    pub(super) port: u16,
    pub(super) encryption: Encryption,
    pub(super) login: Option<(String, String)>,
    pub(super) from: Mailbox,
    pub(super) to: Vec<Mailbox>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Encryption {
    Tls,
    /// Nothing is sent to a server that does not offer it.
    StartTls,
    None,
}

/// Why a URL is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UrlError {
    #[error(
        "must be a URL with a host, without spaces and of at most {URL_BYTES_MAX} bytes; percent-encode special \
         characters in a password"
    )]
    Malformed,
    #[error("must start with https://, http://, slack+https://, discord+https://, ntfy+https://, smtp:// or smtps://")]
    Scheme,
    #[error("must start with https:// or http://")]
    NotWeb,
    #[error("would send a password to another host unencrypted; use TLS")]
    UnencryptedPassword,
    #[error("must end with an ntfy topic")]
    NoTopic,
    #[error("must have email addresses for the sender and the recipients: ?from=ADDRESS&to=ADDRESS,ADDRESS")]
    Addresses,
    #[error("can have only the parameters 'from' and 'to', and with smtp:// also 'tls=starttls' or 'tls=none'")]
    Parameter,
}

impl Destination {
    pub fn parse(text: &str) -> Result<Self, UrlError> {
        let prefixes = [("slack+", Format::Slack), ("discord+", Format::Discord), ("ntfy+", Format::Ntfy)];
        let named = prefixes.into_iter().find_map(|(prefix, format)| Some((text.strip_prefix(prefix)?, Some(format))));
        let (text, format) = named.unwrap_or((text, None));
        let mut url = parse_url(text)?;
        let format = match (url.scheme(), format) {
            ("smtp" | "smtps", None) => return MailAddress::new(&url).map(Self::Mail),
            ("http" | "https", _) => format.unwrap_or_else(|| detect_format(&url)),
            _ => return Err(UrlError::Scheme),
        };
        if format == Format::Ntfy && url.path().ends_with('/') {
            return Err(UrlError::NoTopic);
        }
        if format == Format::Discord && !url.query_pairs().any(|(name, _)| name == "wait") {
            // Otherwise Discord reports success before it has saved the message.
            url.query_pairs_mut().append_pair("wait", "true");
        }
        Ok(Self::Web(format, WebAddress::new(&url)?))
    }

    pub const fn kind(&self) -> ChannelKind {
        match self {
            Self::Web(Format::Slack, _) => ChannelKind::Slack,
            Self::Web(Format::Discord, _) => ChannelKind::Discord,
            Self::Web(Format::Ntfy, _) => ChannelKind::Ntfy,
            Self::Web(Format::Webhook, _) => ChannelKind::Webhook,
            Self::Mail(_) => ChannelKind::Email,
        }
    }
}

impl WebAddress {
    pub fn parse(text: &str) -> Result<Self, UrlError> {
        Self::new(&parse_url(text)?)
    }

    fn new(url: &Url) -> Result<Self, UrlError> {
        if !matches!(url.scheme(), "http" | "https") {
            return Err(UrlError::NotWeb);
        }
        let authorization = login(url, url.scheme() == "https")?
            .map(|(user, password)| format!("Basic {}", STANDARD.encode(format!("{user}:{password}"))));
        let uri = format!("{}://{}", url.scheme(), &url[url::Position::BeforeHost..]);
        Ok(Self { uri: uri.parse().map_err(|_| UrlError::Malformed)?, authorization })
    }
}

impl MailAddress {
    fn new(url: &Url) -> Result<Self, UrlError> {
        if url.path().len() > 1 {
            return Err(UrlError::Malformed);
        }
        let mut encryption = match url.scheme() {
            "smtps" => Encryption::Tls,
            // A local relay rarely has a certificate for this name.
            _ if is_loopback(url) => Encryption::None,
            _ => Encryption::StartTls,
        };
        let (mut from, mut to) = (None, Vec::new());
        // Unlike in a form, a plus sign is not a space: addresses contain it.
        for parameter in url.query().unwrap_or_default().split_terminator('&') {
            match parameter.split_once('=') {
                Some(("from", address)) => from = Some(mailbox(address)?),
                Some(("to", addresses)) => {
                    for address in addresses.split(',') {
                        to.push(mailbox(address)?);
                    }
                }
                Some(("tls", "starttls")) if encryption != Encryption::Tls => encryption = Encryption::StartTls,
                Some(("tls", "none")) if encryption != Encryption::Tls => encryption = Encryption::None,
                _ => return Err(UrlError::Parameter),
            }
        }
        let from = from.filter(|_| !to.is_empty()).ok_or(UrlError::Addresses)?;
        let port = url.port().unwrap_or(match encryption {
            Encryption::Tls => 465,
            Encryption::StartTls => 587,
            Encryption::None => 25,
        });
        let login = login(url, encryption != Encryption::None)?;
        Ok(Self { host: host(url).to_owned(), port, encryption, login, from, to })
    }
}

fn parse_url(text: &str) -> Result<Url, UrlError> {
    // The parser would silently drop line breaks, and whatever follows a `#` in a password.
    let is_clean = !text.contains(|letter: char| letter.is_whitespace() || letter.is_control() || letter == '#');
    let url = Url::parse(text).ok().filter(|url| is_clean && text.len() <= URL_BYTES_MAX && !host(url).is_empty());
    url.ok_or(UrlError::Malformed)
}

fn detect_format(url: &Url) -> Format {
    let is_discord = matches!(host(url), "discord.com" | "discordapp.com" | "ptb.discord.com" | "canary.discord.com");
    match host(url) {
        "hooks.slack.com" | "hooks.slack-gov.com" => Format::Slack,
        "ntfy.sh" => Format::Ntfy,
        _ if is_discord && url.path().ends_with("/slack") => Format::Slack,
        _ if is_discord => Format::Discord,
        _ => Format::Webhook,
    }
}

fn login(url: &Url, is_encrypted: bool) -> Result<Option<(String, String)>, UrlError> {
    if url.username().is_empty() && url.password().is_none() {
        return Ok(None);
    }
    if !is_encrypted && !is_loopback(url) {
        return Err(UrlError::UnencryptedPassword);
    }
    Ok(Some((decode(url.username())?, decode(url.password().unwrap_or_default())?)))
}

fn mailbox(encoded: &str) -> Result<Mailbox, UrlError> {
    decode(encoded)?.parse().map_err(|_| UrlError::Addresses)
}

fn decode(encoded: &str) -> Result<String, UrlError> {
    let text = percent_decode_str(encoded).decode_utf8().ok().filter(|text| !text.contains(char::is_control));
    text.map(String::from).ok_or(UrlError::Malformed)
}

fn host(url: &Url) -> &str {
    url.host_str().unwrap_or_default().trim_matches(['[', ']'])
}

fn is_loopback(url: &Url) -> bool {
    host(url) == "localhost" || host(url).parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selects_the_format_by_prefix_or_host() {
        for (url, kind) in [
            ("https://hooks.slack.com/services/a/b/c", "slack"),
            ("slack+https://chat.example/hooks/a", "slack"),
            ("https://discord.com/api/webhooks/1/a", "discord"),
            ("https://discord.com/api/webhooks/1/a/slack", "slack"),
            ("https://ntfy.sh/topic", "ntfy"),
            ("ntfy+http://ntfy.example/topic", "ntfy"),
            ("https://hooks.slack.com.example/a", "webhook"),
            ("http://[::1]:9000", "webhook"),
        ] {
            assert_eq!(Destination::parse(url).map(|destination| destination.kind().name()), Ok(kind), "{url}");
        }
    }

    #[test]
    fn mail_to_another_host_is_encrypted_by_default() {
        for (server, expected) in [
            ("smtp://me%40example.com:p%2Fw@mail.example?", (587, Encryption::StartTls)),
            ("smtp://mail.example:25?", (25, Encryption::StartTls)),
            ("smtps://mail.example?", (465, Encryption::Tls)),
            ("smtp://mail.example?tls=none&", (25, Encryption::None)),
            ("smtp://[::1]?", (25, Encryption::None)),
        ] {
            let url = format!("{server}from=a@example.com&to=b+ops@example.com,c@example.com");
            let Ok(Destination::Mail(mail)) = Destination::parse(&url) else { panic!("{url}") };
            assert_eq!((mail.port, mail.encryption), expected);
            assert_eq!((mail.to.len(), mail.to[0].email.user()), (2, "b+ops"));
            assert!(mail.login.is_none_or(|login| login == ("me@example.com".to_owned(), "p/w".to_owned())));
        }
    }

    #[test]
    fn rejects_unusable_and_unsafe_urls() {
        for (url, error) in [
            ("chat.example/hook", UrlError::Malformed),
            ("https://a.example/one\nhttps://a.example/two", UrlError::Malformed),
            ("ftp://a.example", UrlError::Scheme),
            ("slack+smtp://a.example", UrlError::Scheme),
            ("ntfy+https://a.example", UrlError::NoTopic),
            ("http://user:word@a.example", UrlError::UnencryptedPassword),
            ("smtp://user:word@a.example?from=a@b.example&to=c@d.example&tls=none", UrlError::UnencryptedPassword),
            ("smtp://user:12/34@a.example?from=a@b.example&to=c@d.example", UrlError::Malformed),
            ("smtp://a.example?from=a@b.example", UrlError::Addresses),
            ("smtp://a.example?from=a@b.example&to=c@d.example%0D%0ABcc:e@f.example", UrlError::Malformed),
            ("smtps://a.example?from=a@b.example&to=c@d.example&tls=none", UrlError::Parameter),
        ] {
            assert_eq!(Destination::parse(url).err(), Some(error), "{url}");
        }
    }
}
