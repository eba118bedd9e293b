//! `GET /v3/instances/{instance}/exec`: runs a command in a container over a WebSocket.
//!
//! Messages are binary, and the first byte selects the channel, as in Kubernetes' `channel.k8s.io`: 0 is stdin, 1
//! stdout, 2 stderr, 3 the exit status ([`v3::ExecResult`] as JSON) and 4 a terminal resize ([`v3::TerminalSize`] as
//! JSON). 255 followed by 0 closes stdin, and followed by 1 the output of a forwarded port.

use crate::context::Api;
use crate::transport::connection::watch::Watch;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::subscribers::Subscription;
use axum::body::Body;
use axum::response::Response;
use cluster::{Command, Condition, Instance, InstanceId, Principal, State, Stream};
use control::ExecSession;
use futures::stream::SplitStream;
use futures::{SinkExt, StreamExt};
use http::{HeaderValue, StatusCode, header};
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use model::protocol::limit_text;
use model::protocol::{ExecQuery, FromExec, TerminalSize, ToExec, TunnelQuery, is_container_name};
use std::time::Duration;
use tokio::time::{interval, timeout};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};
use wire::shell::shell_quote;
use wire::v3;

/// The default command: bash if the image has it, otherwise sh.
const SHELL: [&str; 3] = ["/bin/sh", "-c", "command -v bash >/dev/null 2>&1 && exec bash || exec sh"];

/// Limits on the command line's arguments and total size.
const ARGS_MAX: usize = 256;
const COMMAND_BYTES_MAX: usize = 16 << 10;

/// Ping interval. Dead clients are detected by TCP alone, because a live one may read nothing for an hour while the
/// user views a page of output.
const PING_INTERVAL: Duration = Duration::from_secs(20);
/// How long a client may take to read the rest of the output and disconnect. Closing earlier would discard that output.
const CLOSE_TIMEOUT: Duration = Duration::from_hours(1);

/// Message size limit. Input arrives as keystrokes or pipe-sized chunks.
const MESSAGE_BYTES_MAX: usize = 1 << 20;

type Socket = WebSocketStream<TokioIo<Upgraded>>;

/// What a session does in a container.
pub(super) enum Session {
    Command(ExecQuery),
    Tunnel(TunnelQuery),
}

/// `GET /v3/instances/{instance}/exec`
pub(crate) async fn run(api: &Api, request: &Request) -> Result<Response, Error> {
    let state = api.state().await?;
    let instance = allowed_instance(&state, request)?;
    let query = query(request, instance.id)?;
    let words: Vec<_> = query.command.iter().map(|it| shell_quote(it)).collect();
    let record = words.join(" ");
    start(api, request, instance, Session::Command(query), record).await
}

/// Returns the instance that the request names, if exec is enabled on its node.
pub(super) fn allowed_instance<'a>(state: &'a State, request: &Request) -> Result<&'a Instance, Error> {
    let instance = named_instance(state, request)?;
    if state.node(&instance.node).is_none_or(|node| !state.node_defaults().allow_exec_on(&node.description)) {
        return Err(Error::NoExec { node: instance.node.clone() });
    }
    Ok(instance)
}

pub(crate) fn named_instance<'a>(state: &'a State, request: &Request) -> Result<&'a Instance, Error> {
    let name = &request.params.name;
    let id = name.parse::<InstanceId>().ok().or_else(|| render::parse_task_id(name).ok().map(|it| it.1));
    id.and_then(|it| state.instance(it)).map(AsRef::as_ref).ok_or_else(|| Error::no_task(name))
}

/// Records a session in the log as `record`, starts it, and relays it over the request's WebSocket.
pub(super) async fn start(
    api: &Api,
    request: &Request,
    instance: &Instance,
    session: Session,
    record: String,
) -> Result<Response, Error> {
    if instance.condition != Condition::Running {
        return Err(cluster::Rejected::NotRunning { instance: instance.id }.into());
    }
    let (accept, upgrade) = handshake(request).ok_or(Error::NoWebSocket)?;
    let seated = api.readers.subscribe(request.address, None::<Watch>)?;
    // Record the attempt in the log first, whatever its outcome.
    let command = limit_text(record);
    api.control.submit(principal(request)?, Command::RecordExec { instance: instance.id, command }).await?;
    let node = &instance.node;
    let (opened, failed): (_, fn(String) -> Error) = match session {
        Session::Command(query) => (api.control.exec(node, query).await, Error::NotRun),
        Session::Tunnel(query) => (api.control.tunnel(node, query).await, Error::NoTunnel),
    };
    let mut conversation = opened.map_err(failed)?;
    let first = loop {
        match conversation.output.next().await {
            // Docker is still starting the command.
            Some(FromExec::Alive) => {}
            first => break first,
        }
    };
    match first {
        Some(FromExec::Started) => {}
        Some(FromExec::Failed { reason }) => return Err(failed(reason)),
        _ => {
            return Err(failed(format!(
                "the agent on {node} closed the connection: it may be too old to support exec"
            )));
        }
    }
    let (shutdown, unknown) = (api.shutdown.clone(), api.until_unauthenticated(&request.caller));
    tokio::spawn(async move {
        let Ok(upgraded) = upgrade.await else { return };
        let config = WebSocketConfig::default()
            .max_message_size(Some(MESSAGE_BYTES_MAX))
            .max_frame_size(Some(MESSAGE_BYTES_MAX));
        let socket = WebSocketStream::from_raw_socket(TokioIo::new(upgraded), Role::Server, Some(config)).await;
        tokio::select! {
            () = relay(socket, conversation, &seated) => {}
            () = shutdown.cancelled() => {}
            () = unknown => {}
        }
    });
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
    let headers = response.headers_mut();
    headers.insert(header::CONNECTION, HeaderValue::from_static("upgrade"));
    headers.insert(header::UPGRADE, HeaderValue::from_static("websocket"));
    headers.insert(header::SEC_WEBSOCKET_ACCEPT, accept);
    Ok(response)
}

/// Returns the caller. Browsers cannot set WebSocket headers, so without tokens the user name may come from the `as`
/// parameter.
fn principal(request: &Request) -> Result<Principal, Error> {
    let asks = request.principal();
    let is_unnamed = matches!(&asks, Principal::User { name, .. } if name.is_empty());
    match request.query.first("as").filter(|it| is_unnamed && !it.is_empty()) {
        None => Ok(asks),
        Some(name) if model::Requester::is_name(name) => Ok(Principal::named(request.peer.clone(), name)),
        Some(_) => {
            Err(Error::Argument("parameter 'as' must be a valid user name, as in the 'Ekiden-User' header".to_owned()))
        }
    }
}

/// Returns the accept key and the pending upgrade, or `None` if this is not a WebSocket request.
fn handshake(request: &Request) -> Option<(HeaderValue, OnUpgrade)> {
    let is = |name, value: &str| {
        request.headers.get(name).is_some_and(|it| it.as_bytes().eq_ignore_ascii_case(value.as_bytes()))
    };
    if !is(header::UPGRADE, "websocket") || !is(header::SEC_WEBSOCKET_VERSION, "13") {
        return None;
    }
    let key = request.headers.get(header::SEC_WEBSOCKET_KEY)?;
    Some((HeaderValue::from_str(&derive_accept_key(key.as_bytes())).ok()?, request.upgrade.clone()?))
}

/// Parses the exec parameters, reporting all errors together.
fn query(request: &Request, instance: InstanceId) -> Result<ExecQuery, Error> {
    let mut wrong = Vec::new();
    let given = &request.query;
    let mut command: Vec<String> = given.all("command").take(ARGS_MAX + 1).map(str::to_owned).collect();
    let n_bytes: usize = command.iter().map(String::len).sum();
    if command.len() > ARGS_MAX || n_bytes > COMMAND_BYTES_MAX || command.iter().any(|it| it.contains('\0')) {
        wrong.push(format!(
            "parameter 'command' takes one argument each time, up to {ARGS_MAX} arguments and {COMMAND_BYTES_MAX} \
             bytes in total, without NUL characters"
        ));
    }
    if command.is_empty() {
        command = SHELL.map(str::to_owned).into();
    }
    let mut side = |name: &str, usual: u16| match given.first(name).map(str::parse::<u16>) {
        None => usual,
        Some(Ok(it)) if it > 0 => it,
        Some(_) => {
            wrong.push(format!("parameter '{name}' must be a number from 1 to {}", u16::MAX));
            usual
        }
    };
    let usual = TerminalSize::default();
    let size = TerminalSize { width: side("width", usual.width), height: side("height", usual.height) };
    let terminal = given.flag("tty", false)?.then_some(size);
    let text = |name| given.first(name).filter(|it| !it.is_empty()).map(str::to_owned);
    let container = text("container").unwrap_or_default();
    // The name becomes part of a URL on the node.
    if !is_container_name(&container) {
        wrong.push("parameter 'container' must be the name of one of the pod's containers".to_owned());
    }
    if !wrong.is_empty() {
        return Err(Error::Argument(wrong.join("; ")));
    }
    Ok(ExecQuery { instance, container, command, user: text("user"), terminal })
}

/// Relays messages in both directions until either side closes.
async fn relay(socket: Socket, conversation: ExecSession, seated: &Subscription) {
    let (mut to_client, mut from_client) = socket.split();
    let ExecSession { input, mut output } = conversation;
    let up = async {
        while let Some(word) = next_input(&mut from_client).await {
            // A command that has closed its stdin may still produce output.
            if let Some(word) = word {
                let _ = input.send(word).await;
            }
        }
    };
    let down = async {
        let mut ping = interval(PING_INTERVAL);
        let end = loop {
            let message = tokio::select! {
                said = output.next() => match said {
                    Some(FromExec::Output(stream, bytes)) => on_channel(if stream == Stream::Stderr { 2 } else { 1 }, &bytes),
                    Some(FromExec::OutputEnds) => on_channel(255, &[1]),
                    Some(FromExec::Started | FromExec::Alive) => continue,
                    Some(FromExec::Ended { code }) => break v3::ExecResult { exit_code: Some(code), message: None },
                    Some(FromExec::Failed { reason }) => break v3::ExecResult { exit_code: None, message: Some(reason) },
                    None => {
                        let reason = "the connection to the node's agent was lost".to_owned();
                        break v3::ExecResult { exit_code: None, message: Some(reason) };
                    }
                },
                _ = ping.tick() => Message::Ping(bytes::Bytes::new()),
            };
            if to_client.send(message).await.is_err() {
                return;
            }
        };
        let end = serde_json::to_vec(&end).expect("the exit status always serializes");
        if to_client.send(on_channel(3, &end)).await.is_ok() {
            let _ = to_client.close().await;
        }
    };
    tokio::pin!(up);
    tokio::select! {
        () = down => {}
        () = &mut up => return,
        () = seated.evicted() => return,
    }
    // Wait for the client to close. Closing while it still sends would discard the output it has not read.
    tokio::select! {
        _ = timeout(CLOSE_TIMEOUT, up) => {}
        () = seated.evicted() => {}
    }
}

fn on_channel(channel: u8, bytes: &[u8]) -> Message {
    Message::Binary([&[channel], bytes].concat().into())
}

/// Reads the client's next message. The outer `None` means that it closed, and the inner one that the message is
/// ignored.
async fn next_input(from_client: &mut SplitStream<Socket>) -> Option<Option<ToExec>> {
    let message = from_client.next().await?.ok()?;
    let bytes = match message {
        Message::Binary(bytes) => bytes,
        Message::Close(_) => return None,
        _ => return Some(None),
    };
    let Some((channel, rest)) = bytes.split_first() else { return Some(None) };
    Some(match channel {
        0 => Some(ToExec::Input(rest.to_vec())),
        4 => serde_json::from_slice::<v3::TerminalSize>(rest)
            .ok()
            .filter(|it| it.width > 0 && it.height > 0)
            .map(|it| ToExec::Resize(TerminalSize { width: it.width, height: it.height })),
        255 if rest == [0] => Some(ToExec::InputEnds),
        _ => None,
    })
}
