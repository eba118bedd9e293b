//! `GET /v3/instances/{instance}/build`: builds an image in a job, and stores it as an upload.
//!
//! `docs/explanation/design/builds.md` describes the job and the messages.

use super::manifest;
use super::session::{self, keeping_alive, next_message, send};
use super::upload::{self, Present};
use crate::context::Api;
use crate::observability::exec::named_instance;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::socket::Socket;
use axum::response::Response;
use cluster::{AppId, Command, NodeId, Principal, Rejected, Stream};
use control::ExecSession;
use futures::StreamExt as _;
use model::protocol::{BUILD_COMMAND, BuiltImage, FromExec, ToExec, TunnelQuery, TunnelTarget};
use tokio_tungstenite::tungstenite::Message;
use wire::v3::UploadReply;

pub(super) async fn start(api: &Api, request: &Request) -> Result<Response, Error> {
    let (app, state) = (session::owner(request)?, api.state().await?);
    let instance = named_instance(&state, request)?;
    let job = state.spec_of(instance).ok_or(Rejected::NotRunning { instance: instance.id })?;
    let images = request.query.all("image").map(str::to_owned).collect();
    if let Some(reason) = state.build_refusal(&job, &images) {
        return Err(Error::Argument(reason));
    }
    let target = TunnelTarget::Build { app: app.clone(), images };
    let query = TunnelQuery { instance: instance.id, container: String::new(), target };
    let (principal, node) = (request.principal(), instance.node.clone());
    let job = instance.app.clone();
    session::accept(api, request, app, move |api, app, socket| {
        Box::pin(async move {
            let result = build(api, principal.clone(), app, node, query, socket).await;
            if result.is_err() {
                remove_job(api, principal, job).await;
            }
            result
        })
    })
    .await
}

/// Removes a job that would otherwise hold its quota, because a client that was interrupted does not remove it.
async fn remove_job(api: &Api, principal: Principal, job: AppId) {
    let Ok(state) = api.state().await else { return };
    let path = job.group();
    // Ending an environment deletes everything in it.
    let is_temporary = problems::is_one_off_command(job.as_str())
        && state.environment(&path).is_some()
        && state.apps_in(&path).all(|app| app.id == job);
    let command =
        if is_temporary { Command::EndEnvironment { path } } else { Command::RemoveApp { app: job, force: true } };
    if let Err(error) = api.control.submit(principal, command).await {
        tracing::warn!(%error, "cannot remove the job of a build");
    }
}

async fn build(
    api: &Api,
    principal: Principal,
    app: &AppId,
    node: NodeId,
    query: TunnelQuery,
    socket: &mut Socket,
) -> Result<UploadReply, String> {
    let record = Command::RecordExec { instance: query.instance, command: BUILD_COMMAND.to_owned() };
    api.control.submit(principal.clone(), record).await.map_err(|error| error.to_string())?;
    // The node keeps the image's blobs for as long as this stays open.
    let mut agent = api.control.tunnel(&node, query).await?;
    loop {
        let Message::Binary(chunk) = next_message(socket).await? else { return Err("expected data".to_owned()) };
        let message = if chunk.is_empty() { ToExec::InputEnds } else { ToExec::Input(chunk.to_vec()) };
        if agent.input.send(message).await.is_err() || chunk.is_empty() {
            break;
        }
    }
    let BuiltImage { config, blobs } = relay_output(&mut agent, socket).await?;
    let image = manifest::parse(app, std::slice::from_ref(&config))?;
    let state = api.state().await.map_err(|error| error.to_string())?;
    let mut targets = keeping_alive(socket, upload::connect(api, &state, &image)).await?;
    let sizes = blobs.into_iter().map(|blob| (blob.digest, blob.bytes)).collect();
    let present = Present { sizes, sources: [node].into() };
    let image = keeping_alive(socket, upload::store(api, principal, app, image, present, &mut targets)).await?;
    Ok(UploadReply::Built { image, config })
}

async fn relay_output(agent: &mut ExecSession, socket: &mut Socket) -> Result<BuiltImage, String> {
    loop {
        let message = tokio::select! {
            message = agent.output.next() => message,
            received = socket.next() => match received {
                Some(Ok(Message::Ping(_) | Message::Pong(_))) => continue,
                _ => return Err("the client has disconnected".to_owned()),
            },
            () = tokio::time::sleep(model::protocol::BLOB_KEEPALIVE) => Some(FromExec::Alive),
        };
        match message {
            Some(FromExec::Output(Stream::Stdout, result)) => {
                return serde_json::from_slice(&result).map_err(|error| format!("invalid response: {error}"));
            }
            Some(FromExec::Output(_, text)) => send(socket, Message::binary(text)).await?,
            Some(FromExec::Started | FromExec::Alive) => send(socket, Message::Ping(bytes::Bytes::new())).await?,
            Some(FromExec::Failed { reason }) => return Err(reason),
            _ => return Err("the connection to the node's agent was lost".to_owned()),
        }
    }
}
