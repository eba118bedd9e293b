//! The notification part of the cluster settings, and test messages.

use crate::context::Api;
use crate::transport::error::{Error, Missing};
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::Response;
use background::notifications::{Destination, Target, WebAddress, generate_signing_secret, is_signing_secret};
use cluster::State;
use model::notification::{Channel, ChannelError, ChannelKind, Ledger, NotificationChange, secret_path};
use model::{Ciphertext, Plaintext};
use std::collections::BTreeMap;
use wire::parse::{ChannelRequest, NotificationsRequest, Problems};
use wire::v3;

/// A request with its secrets encrypted.
#[derive(Default)]
pub(super) struct Prepared {
    pub(super) changes: Vec<NotificationChange>,
    /// The signing secrets that were generated, by channel. Only the response to this request shows them.
    pub(super) generated: BTreeMap<String, String>,
}

/// `POST /v3/notifications/{channel}/test`
pub(super) async fn test(api: &Api, request: &Request) -> Result<Response, Error> {
    let (state, name) = (api.state().await?, &request.params.name);
    let result = api.notifier.test(&state, name, find(&state, name)?).await;
    let error = result.err().map(|failure| failure.to_string());
    ok(&v3::NotificationTest { channel: name.clone(), delivered: error.is_none(), error })
}

pub(super) fn prepare(api: &Api, state: &State, requested: &NotificationsRequest) -> Result<Prepared, Error> {
    let mut prepared = Prepared::default();
    if let Some(name) = &requested.remove_channel {
        find(state, name)?;
        prepared.changes.push(NotificationChange::RemoveChannel(name.clone()));
    }
    if let Some(channel) = &requested.channel {
        put_channel(api, state, channel, &mut prepared)?;
    }
    match &requested.heartbeat {
        Some(url) if text(url) == "none" => prepared.changes.push(NotificationChange::Heartbeat(None)),
        Some(url) => {
            WebAddress::parse(text(url)).map_err(|error| invalid("heartbeat", &error.to_string()))?;
            prepared.changes.push(NotificationChange::Heartbeat(Some(encrypt(api, url)?)));
        }
        None => {}
    }
    let ui_url = requested.ui_url.clone().map(|url| NotificationChange::UiUrl((url != "none").then_some(url)));
    prepared.changes.extend(ui_url);
    prepared.changes.extend(requested.resolve_after_s.map(|seconds| NotificationChange::ResolveAfter { seconds }));
    Ok(prepared)
}

pub(super) fn render(api: &Api, state: &State) -> v3::NotificationSettings {
    let (settings, deliveries) = (&state.node_defaults().notifications, &api.config.tasks.deliveries);
    let channels = settings.channels.iter().map(|(name, channel)| v3::NotificationChannel {
        name: name.clone(),
        kind: channel.kind.name().to_owned(),
        projects: channel.projects.iter().map(ToString::to_string).collect(),
        severity: if channel.only_critical { "critical" } else { "warning" }.to_owned(),
        pending: state.ledger(name).map_or(0, Ledger::n_pending),
        delivery: deliveries.status(state, &Target::Channel(name.clone())),
        signing_secret: None,
    });
    v3::NotificationSettings {
        channels: channels.collect(),
        heartbeat: settings.heartbeat.as_ref().map(|_| deliveries.status(state, &Target::Heartbeat)),
        resolve_after_seconds: settings.resolve_after_s(),
        ui_url: settings.ui_url.clone(),
    }
}

fn put_channel(api: &Api, state: &State, requested: &ChannelRequest, prepared: &mut Prepared) -> Result<(), Error> {
    let channels = &state.node_defaults().notifications.channels;
    let (name, kind, url) = match (&requested.name, &requested.url) {
        (name, Some(url)) => {
            let kind =
                Destination::parse(text(url)).map_err(|error| invalid("channel/url", &error.to_string()))?.kind();
            (name.clone().unwrap_or_else(|| default_name(api, channels, kind, url)), kind, encrypt(api, url)?)
        }
        (Some(name), None) => find(state, name).map(|channel| (name.clone(), channel.kind, channel.url.clone()))?,
        (None, None) => return Err(invalid("channel", "must have a 'url', or the 'name' of an existing channel")),
    };
    let old = channels.get(&name);
    let signing_secret = match (kind, &requested.signing_secret, old.and_then(|old| old.signing_secret.clone())) {
        (ChannelKind::Webhook, Some(secret), _) if is_signing_secret(text(secret)) => Some(encrypt(api, secret)?),
        (ChannelKind::Webhook, Some(_), _) => {
            return Err(invalid("channel/signingSecret", "must be whsec_ followed by 24 to 64 bytes in Base64"));
        }
        (ChannelKind::Webhook, None, Some(kept)) => Some(kept),
        (ChannelKind::Webhook, None, None) => {
            let secret = generate_signing_secret();
            let secret = secret.ok_or_else(|| Error::EncryptionFailed("it has no random numbers".to_owned()))?;
            prepared.generated.insert(name.clone(), secret.clone());
            Some(encrypt(api, &Plaintext::new(secret.as_bytes()))?)
        }
        (_, Some(_), _) => return Err(invalid("channel/signingSecret", "applies only to a JSON webhook")),
        (_, None, _) => None,
    };
    let projects = requested.projects.as_ref().or(old.map(|old| &old.projects)).cloned().unwrap_or_default();
    let only_critical = requested.only_critical.unwrap_or(old.is_some_and(|old| old.only_critical));
    let channel = Box::new(Channel { kind, url, signing_secret, projects, only_critical });
    prepared.changes.push(NotificationChange::PutChannel { name, channel, replaces: old.cloned().map(Box::new) });
    Ok(())
}

/// Prefers the channel that has this URL, so that a repeated request adds nothing.
fn default_name(api: &Api, channels: &BTreeMap<String, Channel>, kind: ChannelKind, url: &Plaintext) -> String {
    if let Some((name, _)) = channels.iter().find(|(_, old)| api.control.is_secret_value(&secret_path(), &old.url, url))
    {
        return name.clone();
    }
    let (mut name, mut number) = (kind.name().to_owned(), 1);
    while channels.contains_key(&name) {
        number += 1;
        name = format!("{}-{number}", kind.name());
    }
    name
}

fn find<'a>(state: &'a State, name: &str) -> Result<&'a Channel, Error> {
    let channel = state.node_defaults().notifications.channels.get(name);
    channel.ok_or_else(|| Error::NotFound(Missing::Other, ChannelError::Unknown(name.to_owned()).to_string()))
}

fn encrypt(api: &Api, value: &Plaintext) -> Result<Ciphertext, Error> {
    api.control.seal(&secret_path(), value).map_err(Error::EncryptionFailed)
}

/// Returns a secret that arrived as a JSON string.
fn text(value: &Plaintext) -> &str {
    str::from_utf8(value.expose()).unwrap_or_default()
}

fn invalid(field: &str, rule: &str) -> Error {
    let mut problems = Problems::default();
    problems.invalid(&format!("/notifications/{field}"), rule);
    Error::Invalid(problems)
}
