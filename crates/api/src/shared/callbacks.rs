//! HTTP event callbacks, Marathon's predecessor to the event stream.
//!
//! Each subscriber has its own task that posts events in order, so a slow or broken callback blocks no one else. Its
//! backlog is bounded: a subscriber that falls too far behind misses events. Subscriptions live in the leader's memory
//! and end when it loses leadership.

use crate::scoped::Scoped;
use crate::shared::event_cache::{EventCache, Frame};
use bytes::Bytes;
use control::{EventItem, Freshness};
use futures::StreamExt;
use http::{HeaderValue, Method, Uri, header};
use http_body_util::Full;
use http_client::tls::Trust;
use http_client::{Client, Proxies};
use link::causes::with_causes;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::broadcast;
use tokio_util::sync::CancellationToken;

/// Subscriber limit. Each one costs a task and a connection.
const SUBSCRIBERS_MAX: usize = 32;
/// Timeout for one callback request.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// The default port.
const HTTP_PORT: u16 = 80;

/// Why a subscription was rejected.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SubscribeError {
    /// The URL is invalid or unsupported.
    #[error("parameter 'callbackUrl' must be an http URL such as http://hooks.example:8080/events; got '{0}'")]
    InvalidUrl(String),
    /// The host is not in the allowlist.
    #[error(
        "callbacks to {0} are not allowed: they originate inside the cluster's network, so each host must be listed \
         in event_callbacks in the server configuration; GET /v2/events needs no such setting"
    )]
    NotAllowed(String),
    /// The subscriber limit is reached.
    #[error("the limit of {SUBSCRIBERS_MAX} subscriptions is reached: remove one, or use GET /v2/events")]
    TooMany,
}

/// The event sources for a subscription.
#[derive(Clone, Debug)]
pub(crate) struct Source {
    pub(crate) control: Scoped,
    pub(crate) rendered: EventCache,
    /// Events that do not come from the log.
    pub(crate) notices: broadcast::Sender<Frame>,
    /// Ends all subscriptions.
    pub(crate) shutdown: CancellationToken,
}

/// The active subscriptions. Clones share state.
#[derive(Clone, Debug)]
pub(crate) struct Callbacks {
    client: Client,
    running: Arc<Mutex<BTreeMap<String, CancellationToken>>>,
}

impl Callbacks {
    pub(crate) fn new() -> Self {
        let client = Client::new(Proxies::from_env(), CALL_TIMEOUT, &Trust::System, false).expect("no CA file is read");
        Self { client, running: Arc::default() }
    }

    /// Returns the subscribed URLs.
    pub(crate) fn urls(&self) -> Vec<String> {
        self.running().keys().cloned().collect()
    }

    /// Subscribes `url` if its host is allowed. Does nothing if it is already subscribed.
    ///
    /// # Errors
    /// On [`SubscribeError`], no subscription is added.
    pub(crate) fn add(&self, source: Source, allowed: &[String], url: &str) -> Result<(), SubscribeError> {
        let target = check(url, allowed)?;
        let mut running = self.running();
        if running.contains_key(url) {
            return Ok(());
        }
        if running.len() >= SUBSCRIBERS_MAX {
            return Err(SubscribeError::TooMany);
        }
        let stop = source.shutdown.child_token();
        running.insert(url.to_owned(), stop.clone());
        drop(running);
        let caller = CallbackSender { client: self.client.clone(), target, is_failing: false };
        // Subscribe before responding, so that no later event is missed.
        let items = source.control.events(None);
        let notices = source.notices.subscribe();
        let (callbacks, url) = (self.clone(), url.to_owned());
        tokio::spawn(async move {
            caller.run(source, items, notices, stop.clone()).await;
            // If it was cancelled, the URL was already removed and may have been added again.
            if !stop.is_cancelled() {
                callbacks.running().remove(&url);
            }
        });
        Ok(())
    }

    /// Unsubscribes `url`. Returns whether it was subscribed.
    pub(crate) fn remove(&self, url: &str) -> bool {
        let removed = self.running().remove(url);
        removed.inspect(CancellationToken::cancel).is_some()
    }

    fn running(&self) -> MutexGuard<'_, BTreeMap<String, CancellationToken>> {
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Parses `url` and checks it against `allowed`, whose entries are `host:port`, or a bare host for port 80.
fn check(url: &str, allowed: &[String]) -> Result<Uri, SubscribeError> {
    let no_url = || SubscribeError::InvalidUrl(url.escape_debug().to_string());
    let uri: Uri = url.parse().map_err(|_| no_url())?;
    let authority = uri.authority().filter(|_| uri.scheme_str() == Some("http")).ok_or_else(no_url)?;
    if authority.as_str().contains('@') || authority.host().is_empty() {
        return Err(no_url());
    }
    let place = |host: &str, port: Option<u16>| format!("{}:{}", host.to_lowercase(), port.unwrap_or(HTTP_PORT));
    let wanted = place(authority.host(), authority.port_u16());
    let is_allowed = allowed.iter().any(|it| match it.rsplit_once(':') {
        Some((host, port)) if !port.ends_with(']') => port.parse().is_ok_and(|port| place(host, Some(port)) == wanted),
        _ => place(it, None) == wanted,
    });
    if is_allowed { Ok(uri) } else { Err(SubscribeError::NotAllowed(wanted)) }
}

/// Delivers events to one subscriber.
struct CallbackSender {
    client: Client,
    target: Uri,
    is_failing: bool,
}

impl CallbackSender {
    /// Posts events until stopped or until this server loses leadership.
    async fn run(
        mut self,
        source: Source,
        mut items: futures::stream::BoxStream<'static, EventItem>,
        mut notices: broadcast::Receiver<Frame>,
        stop: CancellationToken,
    ) {
        loop {
            let frames = tokio::select! {
                () = stop.cancelled() => return,
                item = items.next() => match item {
                    None => {
                        tracing::info!(place = self.authority(), "a subscription ended because this server is no longer the leader");
                        return;
                    }
                    Some(EventItem::Gap { .. }) => continue,
                    Some(EventItem::Lagged) => {
                        tracing::warn!(place = self.authority(), "a callback is too slow: events were dropped");
                        items = source.control.events(None);
                        continue;
                    }
                    Some(EventItem::Batch(batch)) => {
                        let Ok(state) = source.control.view(Freshness::Local).await else { continue };
                        source.rendered.entry(&state, &batch, false).frames.clone()
                    }
                },
                notice = notices.recv() => match notice {
                    Ok(frame) => vec![frame],
                    Err(broadcast::error::RecvError::Lagged(_)) => continue,
                    Err(broadcast::error::RecvError::Closed) => return,
                },
            };
            for frame in frames {
                tokio::select! {
                    () = stop.cancelled() => return,
                    () = self.call(frame.data) => {}
                }
            }
        }
    }

    /// Returns the host and port for logging. The rest of the URL may contain secrets.
    fn authority(&self) -> &str {
        self.target.authority().map_or("", |it| it.as_str())
    }

    /// Posts one event, dropping it on failure. Logs when failures start and stop.
    async fn call(&mut self, event: Bytes) {
        let mut request = http::Request::new(Full::from(event));
        *request.method_mut() = Method::POST;
        *request.uri_mut() = self.target.clone();
        request.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
        // The response body is not read, and redirects are not followed.
        let failure = match tokio::time::timeout(CALL_TIMEOUT, self.client.request(request)).await {
            Ok(Ok(response)) if response.status().is_success() => None,
            Ok(Ok(response)) => Some(format!("it responded with {}", response.status())),
            Ok(Err(error)) => Some(with_causes(&error)),
            Err(_) => Some(format!("no response within {} s", CALL_TIMEOUT.as_secs())),
        };
        match failure {
            Some(why) if !self.is_failing => {
                tracing::warn!(
                    place = self.authority(),
                    why,
                    "a callback failed; its events are dropped until it recovers"
                );
                self.is_failing = true;
            }
            None if self.is_failing => {
                tracing::info!(place = self.authority(), "a callback has recovered");
                self.is_failing = false;
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn allows_only_listed_hosts() {
        let allowed =
            ["hooks.example:8080", "plain.example", "10.0.0.7:9000", "[::1]:9000", "[::2]"].map(str::to_owned);
        for (url, expect) in [
            ("http://hooks.example:8080/events?x=y", true),
            ("http://HOOKS.example:8080", true),
            ("http://plain.example/x", true),
            ("http://plain.example:80/x", true),
            ("http://10.0.0.7:9000/", true),
            ("http://[::1]:9000/", true),
            ("http://[::2]/", true),
            ("http://hooks.example/", false),
            ("http://hooks.example:8081/", false),
            ("http://a.hooks.example:8080/", false),
            ("http://hooks.example:8080.evil.example/", false),
            ("http://hooks.example:8080@169.254.169.254/", false),
            ("http://plain.example@127.0.0.1/", false),
            ("http://127.0.0.1:8080/", false),
            ("http://[::ffff:10.0.0.7]:9000/", false),
            ("https://hooks.example:8080/", false),
            ("ftp://hooks.example:8080/", false),
            ("hooks.example:8080", false),
            ("/events", false),
            ("http://", false),
            ("", false),
        ] {
            assert_eq!(check(url, &allowed).is_ok(), expect, "{url}");
        }
        assert!(check("http://hooks.example:8080/", &[]).is_err(), "nothing is allowed by default");
    }
}
