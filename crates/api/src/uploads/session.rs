//! The WebSocket of an upload or a build.

use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::socket::{Handshake, Socket};
use axum::response::Response;
use cluster::{AccessDenied, AppId, PathId, Rejected, Role};
use futures::future::BoxFuture;
use futures::{SinkExt as _, StreamExt as _};
use model::protocol::BLOB_KEEPALIVE;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::Message;
use wire::v3::UploadReply;

/// The size limit of a message, and so of an image's configurations.
const MESSAGE_BYTES_MAX: usize = 1 << 20;

/// How long a client may send nothing. Less than an agent waits for the server.
const CLIENT_TIMEOUT: Duration = Duration::from_mins(1);

/// How long a client may take to read the last message. Closing while it still sends would discard that message.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);

const CLIENT_GONE: &str = "the client stopped sending";

/// Returns the app that the image is for, if the caller may deploy it.
pub(super) fn owner(request: &Request) -> Result<AppId, Error> {
    let app = AppId::parse(request.query.first("app").unwrap_or_default())
        .map_err(|error| Error::Argument(format!("parameter 'app' must be an app ID: {error}")))?;
    if let Some(token) = request.caller.token.as_ref().filter(|token| !token.scope.covers(app.as_str())) {
        let (name, role, scope) = (token.name.clone(), token.role, token.scope.clone());
        let denied = AccessDenied { name, role, scope, needs: Role::Deployer, path: Some(PathId::from(&app)) };
        return Err(Rejected::Forbidden(Box::new(denied)).into());
    }
    Ok(app)
}

/// Accepts the WebSocket, and sends the result of `work` as the last message.
pub(super) async fn accept<F>(api: &Api, request: &Request, app: AppId, work: F) -> Result<Response, Error>
where
    F: for<'a> FnOnce(&'a Api, &'a AppId, &'a mut Socket) -> BoxFuture<'a, Result<UploadReply, String>>
        + Send
        + 'static,
{
    let handshake = Handshake::of(request)?;
    if let Some(reason) = api.state().await?.upload_blocker() {
        return Err(Error::Conflict(format!("cannot accept an image: {reason}")));
    }
    let permit = Arc::clone(&api.uploads).try_acquire_owned().map_err(|_| Error::Busy { what: "uploads" })?;
    let unauthenticated = api.until_unauthenticated(&request.caller);
    let api = api.clone();
    Ok(handshake.accept(MESSAGE_BYTES_MAX, move |mut socket| async move {
        let result = tokio::select! {
            result = work(&api, &app, &mut socket) => result,
            () = api.shutdown.cancelled() => Err("the server is shutting down".to_owned()),
            () = unauthenticated => Err("the token has expired or was revoked".to_owned()),
        };
        let last = result.unwrap_or_else(|reason| {
            tracing::warn!(%app, reason, "cannot upload or build an image");
            UploadReply::Failed(reason)
        });
        if reply(&mut socket, &last).await.is_ok() {
            let _ = timeout(CLOSE_TIMEOUT, async { while let Some(Ok(_)) = socket.next().await {} }).await;
        }
        drop(permit);
    }))
}

/// Pings the client while it waits for `work`, so that neither it nor a proxy gives up.
pub(super) async fn keeping_alive<T>(
    socket: &mut Socket,
    work: impl Future<Output = Result<T, String>>,
) -> Result<T, String> {
    let mut work = std::pin::pin!(work);
    loop {
        match timeout(BLOB_KEEPALIVE, &mut work).await {
            Ok(result) => return result,
            Err(_) => send(socket, Message::Ping(bytes::Bytes::new())).await?,
        }
    }
}

pub(super) async fn next_message(socket: &mut Socket) -> Result<Message, String> {
    let next = async {
        loop {
            match socket.next().await {
                Some(Ok(Message::Ping(_) | Message::Pong(_))) => {}
                Some(Ok(Message::Close(_))) | None => return Err(CLIENT_GONE.to_owned()),
                Some(message) => return message.map_err(|error| format!("cannot read a message: {error}")),
            }
        }
    };
    timeout(CLIENT_TIMEOUT, next).await.unwrap_or_else(|_| Err(CLIENT_GONE.to_owned()))
}

pub(super) async fn reply(socket: &mut Socket, reply: &UploadReply) -> Result<(), String> {
    send(socket, Message::text(serde_json::json!(reply).to_string())).await
}

pub(super) async fn send(socket: &mut Socket, message: Message) -> Result<(), String> {
    let sent = timeout(CLIENT_TIMEOUT, socket.send(message)).await;
    if matches!(sent, Ok(Ok(()))) { Ok(()) } else { Err(CLIENT_GONE.to_owned()) }
}
