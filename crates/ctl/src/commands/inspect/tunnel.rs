//! What `port-forward` and `cp` share: the instance that they reach, and the messages of their sessions.

use super::exec;
use crate::client::remote::{Request, Socket};
use crate::client::session::Session;
use crate::client::stdio::{IDLE_TIMEOUT, on_channel};
use crate::commands::apps::service::replicas;
use crate::error::{Error, Kind, Result};
use crate::text;
use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::SplitStream;
use serde_json::Value;
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::Message;
use wire::v3::ExecResult;

/// The most data in one message.
pub(super) const CHUNK_BYTES: usize = 64 << 10;

/// An app, a pod or a task.
pub(super) struct Target {
    typed: String,
    /// The definition, if it is an app.
    pub(super) app: Option<Value>,
    pub(super) settings: wire::settings::AppSettings,
}

/// A message from the container.
pub(super) enum Received {
    Data(Bytes),
    Note(Bytes),
    DataEnds,
    /// All data has arrived in both directions.
    Done,
}

impl Target {
    pub(super) async fn find(session: &Session<'_>, typed: &str) -> Result<Self> {
        let found =
            match session.request_optional::<Value>(Request::get(format!("/v2/apps{}", text::app_id(typed)))).await {
                // The end of a task ID need not be a valid app ID.
                Err(err) if matches!(err.kind, Kind::Invalid | Kind::Usage) => None,
                found => found?,
            };
        let app = found.map(|(mut response, _)| response["app"].take());
        let settings = wire::settings::of(app.as_ref().unwrap_or(&Value::Null));
        Ok(Self { typed: typed.to_owned(), app, settings })
    }

    pub(super) fn is_replicated(&self) -> bool {
        self.settings.replica_command.is_set()
    }

    /// Returns the instance to use now: the primary of a replicated service, and otherwise the one that `exec` uses.
    pub(super) async fn instance(&self, session: &Session<'_>) -> Result<String> {
        if !self.is_replicated() {
            return exec::instance(session, &self.typed).await;
        }
        let id = text::app_id(&self.typed);
        let services = replicas::fetch(session, &id).await?;
        let primary = services.iter().find(|service| service.app == id).and_then(replicas::primary);
        primary.and_then(|primary| primary.instance.clone()).ok_or_else(|| {
            Error::new(Kind::NotFound, format!("the primary of {id} is not running"))
                .hint(format!("run `ekiden service replicas {id}`"))
        })
    }
}

/// Waits for the next message. Returns the reason if the session has failed.
pub(super) async fn receive(socket: &mut SplitStream<Socket>) -> Result<Received, String> {
    // The server sends keepalives.
    while let Ok(Some(Ok(message))) = timeout(IDLE_TIMEOUT, socket.next()).await {
        let Message::Binary(bytes) = message else { continue };
        match bytes.split_first() {
            Some((1, _)) => return Ok(Received::Data(bytes.slice(1..))),
            Some((2, _)) => return Ok(Received::Note(bytes.slice(1..))),
            Some((255, [1])) => return Ok(Received::DataEnds),
            Some((3, end)) => match serde_json::from_slice(end).unwrap_or_default() {
                ExecResult { exit_code: Some(0), .. } => return Ok(Received::Done),
                ExecResult { message: Some(reason), .. } => return Err(reason),
                _ => break,
            },
            _ => {}
        }
    }
    Err("the connection to the server was lost".to_owned())
}

pub(super) fn data(bytes: &[u8]) -> Message {
    on_channel(0, bytes)
}

pub(super) fn end_of_data() -> Message {
    on_channel(255, &[0])
}
