//! Makes one attempt to reach a channel or the heartbeat URL. Only this module decrypts their secrets.

use super::destination::{Destination, WebAddress};
use super::failure::{Failure, TIMEOUT};
use super::status::{Deliveries, Target};
use super::{mail, web};
use cluster::State;
use control::ControlPlane;
use model::notification::Channel;
use model::{Ciphertext, Timestamp};
use std::fmt;
use std::sync::Arc;
use wire::v3::{Notification, NotificationData, NotificationEvent};

/// How messages name the cluster and link to it.
#[derive(Clone, Debug, Default)]
pub struct Origin {
    pub cluster: String,
    /// Whether the API uses TLS.
    pub is_secure: bool,
    /// The servers' public URL, if their configuration has one.
    pub public_url: Option<String>,
}

/// Sends messages and records the results. Clones share those.
#[derive(Clone)]
pub struct Sender {
    pub(super) control: Arc<dyn ControlPlane>,
    pub(super) deliveries: Deliveries,
    origin: Arc<Origin>,
}

impl Sender {
    pub fn new(control: Arc<dyn ControlPlane>, deliveries: Deliveries, origin: Origin) -> Self {
        Self { control, deliveries, origin: Arc::new(origin) }
    }

    /// Sends a test message. If it arrives, the channel's waiting messages follow immediately.
    pub async fn test(&self, state: &State, name: &str, channel: &Channel) -> Result<(), Failure> {
        let now = self.control.now();
        let id = format!("test_{}_{name}_{}", state.cluster(), now.0);
        let event = NotificationEvent {
            kind: "test".to_owned(),
            incident: id.clone(),
            subject: name.to_owned(),
            severity: "warning".to_owned(),
            since: now.to_string(),
            title: "A test message from Ekiden".to_owned(),
            summary: format!("the channel {name} works"),
            link: format!("{}/ui/problems", self.ui_url(state)),
            ..NotificationEvent::default()
        };
        self.send(name, channel, &id, &self.message(vec![event], 0, now)).await
    }

    pub(super) fn ui_url(&self, state: &State) -> String {
        let scheme = if self.origin.is_secure { "https" } else { "http" };
        let configured = state.node_defaults().notifications.ui_url.as_ref().or(self.origin.public_url.as_ref());
        let known = configured.cloned().or_else(|| state.trusted_api_url(self.control.now()));
        known.unwrap_or_else(|| format!("{scheme}://{}", self.control.leadership().this_http))
    }

    pub(super) fn message(&self, events: Vec<NotificationEvent>, omitted: u64, at: Timestamp) -> Notification {
        let common = events.first().filter(|first| events.iter().all(|event| event.kind == first.kind));
        let kind = common.map_or("digest", |event| event.kind.as_str()).to_owned();
        let data = NotificationData { cluster: self.origin.cluster.clone(), events, omitted };
        Notification { kind, timestamp: at.to_string(), data }
    }

    pub(super) async fn send(
        &self,
        name: &str,
        channel: &Channel,
        id: &str,
        message: &Notification,
    ) -> Result<(), Failure> {
        let attempt = async {
            match Destination::parse(&self.decrypt(&channel.url)?)? {
                Destination::Mail(address) => {
                    mail::send(&address, id, &message.data, http_client::tls::system_certificates()).await
                }
                Destination::Web(format, address) => {
                    let secret = channel.signing_secret.as_ref().map(|secret| self.decrypt(secret)).transpose()?;
                    let (head, body) = web::post(format, (id, message), secret.as_deref(), self.control.now())?;
                    web::send(&address, head, body).await
                }
            }
        };
        self.attempt(Target::Channel(name.to_owned()), &channel.url, Box::pin(attempt)).await
    }

    pub(super) async fn heartbeat(&self, url: &Ciphertext) -> Result<(), Failure> {
        let attempt = async {
            let address = WebAddress::parse(&self.decrypt(url)?)?;
            web::send(&address, http::Request::builder(), String::new()).await
        };
        self.attempt(Target::Heartbeat, url, attempt).await
    }

    async fn attempt(
        &self,
        target: Target,
        url: &Ciphertext,
        attempt: impl Future<Output = Result<(), Failure>>,
    ) -> Result<(), Failure> {
        let result = tokio::time::timeout(TIMEOUT, attempt).await.unwrap_or(Err(Failure::Timeout));
        self.deliveries.record(target, url, result.clone().err(), (self.control.now(), self.control.moment()));
        result
    }

    fn decrypt(&self, sealed: &Ciphertext) -> Result<String, Failure> {
        let value = self.control.decrypt_notification_secret(sealed).ok_or(Failure::Undecryptable)?;
        String::from_utf8(value.expose().to_vec()).map_err(|_| Failure::Undecryptable)
    }
}

impl fmt::Debug for Sender {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sender").finish_non_exhaustive()
    }
}
