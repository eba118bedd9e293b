//! Builds and sends the HTTP request of each service.

use super::destination::{Format, UrlError, WebAddress};
use super::failure::{Failure, TIMEOUT};
use super::signature::sign;
use super::text::{self, Level};
use http::{HeaderMap, Method, Request, header, request};
use http_body_util::Full;
use http_client::tls::Trust;
use http_client::{Client, Proxies};
use model::Timestamp;
use serde_json::json;
use std::time::{Duration, SystemTime};
use wire::v3::Notification;

/// Slack splits a longer text into several messages, which would break the code block.
const SLACK_BYTES_MAX: usize = 4000;
const DISCORD_BYTES_MAX: usize = 2000;
/// ntfy turns a message of over 4096 bytes into an attachment.
const NTFY_BYTES_MAX: usize = 4000;

/// Discord's flag that turns off the previews of links.
const SUPPRESS_EMBEDS: u32 = 1 << 2;

/// Returns the method, the headers and the body of a message.
pub(super) fn post(
    format: Format,
    (id, message): (&str, &Notification),
    signing_secret: Option<&str>,
    now: Timestamp,
) -> Result<(request::Builder, String), Failure> {
    let data = &message.data;
    let content_type = if format == Format::Ntfy { "text/plain; charset=utf-8" } else { "application/json" };
    let head = Request::builder().method(Method::POST).header(header::CONTENT_TYPE, content_type);
    Ok(match format {
        Format::Slack => {
            let text = text::code_block(data, SLACK_BYTES_MAX, escape_for_slack);
            (head, json!({ "text": text, "unfurl_links": false, "unfurl_media": false }).to_string())
        }
        Format::Discord => {
            let text = text::code_block(data, DISCORD_BYTES_MAX, str::to_owned);
            let body = json!({ "content": text, "allowed_mentions": { "parse": [] }, "flags": SUPPRESS_EMBEDS });
            (head, body.to_string())
        }
        Format::Ntfy => {
            let is_critical = data.events.iter().any(|event| Level::of(event) == Level::Critical);
            let head = head.header("x-title", text::title(data)).header("x-click", text::link(data));
            (head.header("x-priority", if is_critical { "high" } else { "default" }), text::plain(data, NTFY_BYTES_MAX))
        }
        Format::Webhook => {
            let (body, timestamp_s) = (json!(message).to_string(), now.0 / 1000);
            let signature = signing_secret.and_then(|secret| sign(secret, id, timestamp_s, &body));
            let head = head.header("webhook-id", id).header("webhook-timestamp", timestamp_s);
            (head.header("webhook-signature", signature.ok_or(Failure::Undecryptable)?), body)
        }
    })
}

/// Sends a request on a new connection, because messages are too rare to keep one.
pub(super) async fn send(address: &WebAddress, head: request::Builder, body: String) -> Result<(), Failure> {
    let mut head = head.uri(&address.uri).header(header::USER_AGENT, concat!("Ekiden/", env!("CARGO_PKG_VERSION")));
    if let Some(authorization) = &address.authorization {
        head = head.header(header::AUTHORIZATION, authorization);
    }
    let request = head.body(Full::from(body)).map_err(|_| UrlError::Malformed)?;
    let client = Client::new(Proxies::from_env(), TIMEOUT, &Trust::System, address.uri.scheme_str() == Some("https"))
        .map_err(|reason| Failure::Transport { reason })?;
    match client.request(request).await {
        Ok(response) if response.status().is_success() => Ok(()),
        Ok(response) => {
            let retry_after = retry_after(response.headers(), SystemTime::now());
            Err(Failure::Http { status: response.status(), retry_after })
        }
        Err(error) => {
            // The outermost error says only that the client failed.
            let cause = std::error::Error::source(&error).unwrap_or(&error);
            Err(Failure::transport(cause, address.uri.host().unwrap_or("HOST")))
        }
    }
}

fn escape_for_slack(line: &str) -> String {
    line.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

fn retry_after(headers: &HeaderMap, now: SystemTime) -> Option<Duration> {
    let value = headers.get(header::RETRY_AFTER)?.to_str().ok()?;
    match value.parse() {
        Ok(seconds) => Duration::try_from_secs_f64(seconds).ok(),
        Err(_) => httpdate::parse_http_date(value).ok()?.duration_since(now).ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;
    use wire::v3::{NotificationData, NotificationEvent};

    const OUTPUT: &str =
        "```\r\nX-Email: a\n<!channel> <@U1> @all x@everyone [a](https://b.example) =?utf-8?q?a?= \u{202e}é";

    /// Returns the headers and the text of a message whose events quote `output` everywhere.
    fn sent(format: Format, output: &str, n_events: usize) -> (HeaderMap, String) {
        let event = NotificationEvent {
            title: output.to_owned(),
            summary: format!("it printed {output}"),
            effects: vec![output.to_owned()],
            fixes: vec!["run `ekiden node add root@c`".to_owned()],
            link: "https://ui.example/ui/problems".to_owned(),
            ..NotificationEvent::default()
        };
        let data = NotificationData { cluster: "prod".to_owned(), events: vec![event; n_events], omitted: 0 };
        let message = Notification { data, ..Notification::default() };
        let (head, body) = post(format, ("id", &message), None, Timestamp(0)).unwrap();
        let json: Value = serde_json::from_str(&body).unwrap_or_default();
        assert!(format != Format::Discord || json["allowed_mentions"] == json!({ "parse": [] }));
        let text = json["text"].as_str().or(json["content"].as_str()).unwrap_or(&body);
        (head.headers_ref().unwrap().clone(), text.to_owned())
    }

    #[test]
    fn app_output_stays_inside_the_code_block_and_mentions_no_one() {
        for format in [Format::Slack, Format::Discord] {
            let (_, text) = sent(format, OUTPUT, 1);
            let block =
                text.strip_prefix("```\n").unwrap().strip_suffix("\n```\nhttps://ui.example/ui/problems").unwrap();
            for unwanted in ["`", "\r", "\nX-Email", "@U1", "@all", "@everyone", "\u{202e}"] {
                assert!(!block.contains(unwanted), "{unwanted} in {block}");
            }
            assert_eq!(block.contains('<'), format == Format::Discord);
            assert!(block.contains("Fix: run 'ekiden node add root@c'"), "{block}");
        }
    }

    #[test]
    fn app_output_adds_no_ntfy_header() {
        let (headers, text) = sent(Format::Ntfy, OUTPUT, 1);
        assert_eq!(headers.len(), 4);
        assert!(!headers["x-title"].to_str().unwrap().contains("=?"));
        assert!(text.contains("<!channel>") && !text.contains("\nX-Email"), "{text}");
    }

    #[test]
    fn long_message_fits_each_service_and_keeps_its_fix_and_link() {
        for (format, bytes_max) in [(Format::Slack, 4000), (Format::Discord, 2000), (Format::Ntfy, 4096)] {
            for (filler, n_events) in [("&", 1), ("@", 3), ("駅", 50)] {
                let (_, text) = sent(format, &filler.repeat(200), n_events);
                assert!(text.len() <= bytes_max && text.contains("root@c") && text.ends_with("/ui/problems"), "{text}");
                assert!(n_events < 50 || text.contains("Events not shown"), "{text}");
            }
        }
    }

    #[test]
    fn reads_retry_after_as_seconds_or_a_date() {
        for (value, expected_ms) in
            [("30", Some(30_000)), ("1.5", Some(1500)), ("Thu, 01 Jan 1970 00:01:00 GMT", Some(60_000)), ("-1", None)]
        {
            let headers = HeaderMap::from_iter([(header::RETRY_AFTER, http::HeaderValue::from_static(value))]);
            assert_eq!(retry_after(&headers, SystemTime::UNIX_EPOCH), expected_ms.map(Duration::from_millis));
        }
    }
}
