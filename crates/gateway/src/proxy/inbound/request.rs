//! Handles one HTTP request: forwards it, or responds to it.

use super::client::{Client, Origin};
use super::local::{LocalResponse, respond};
use super::plan::{Plan, plan};
use super::remainder;
use super::response::{Active, ResponseBody};
use super::tunnel::Tunnel;
use super::{timeout, with_options};
use crate::proxy::call::{Failure, Hop, Report};
use crate::proxy::headers::{self, Found, INTERNAL, REQUEST_ID};
use crate::proxy::outbound::exchange::{self, Outgoing, Reply, Served};
use crate::proxy::outbound::upload::Upload;
use crate::proxy::socket::batch_write;
use futures::future::Either;
use http::header::{CONTENT_LENGTH, CONTENT_TYPE, SET_COOKIE, UPGRADE};
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Response, StatusCode, Version};
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;

pub(super) fn handle(
    client: Rc<Client>,
    mut head: Parts,
    upload: Upload,
) -> impl Future<Output = Response<ResponseBody>> {
    let mut active = Active::new(Rc::clone(&client), upload);
    let mut options = None;
    let planned = plan(&client, &mut head, &mut active, &mut options);
    match options {
        None => Either::Left(serve(client, head, active, planned)),
        Some(context) => Either::Right(Box::pin(with_options::handle(context, client, head, active, planned))),
    }
}

/// Carries out a plan.
#[expect(clippy::manual_async_fn, reason = "an async function would keep its arguments twice")]
pub(super) fn serve(
    client: Rc<Client>,
    head: Parts,
    active: Active,
    planned: Result<Plan, LocalResponse>,
) -> impl Future<Output = Response<ResponseBody>> {
    async move {
        let is_public = matches!(client.origin, Origin::Public { .. });
        let mut response = match planned {
            Err(it) => respond(it, &head, active),
            Ok(plan) if plan.call.is_tcp => Box::pin(open_tunnel(plan, &head, active)).await,
            Ok(plan) => {
                match send(&plan, &head, &active).await {
                    Ok(reply) if reply.response.status().is_informational() => {
                        Box::pin(switch_protocols(&plan, &head, reply, active)).await
                    }
                    Ok(mut reply) => {
                        if head.version != Version::HTTP_2 {
                            batch_write().await;
                        } else if remainder::would_stall(&active) && reply.response.status().as_u16() < 400 {
                            Box::pin(remainder::hold_response(&active.upload, &mut reply.link)).await;
                        }
                        forward(&plan, &head, reply, active)
                    }
                    // This must not yield: after a timeout, the connection closes unless the response is ready.
                    Err(failure) => respond(LocalResponse::Fail(failure), &head, active),
                }
            }
        };
        if is_public && let Some(id) = head.headers.get(&REQUEST_ID) {
            response.headers_mut().entry(&REQUEST_ID).or_insert_with(|| id.clone());
        }
        response
    }
}

/// Sends a request to its app, and waits for the response's headers or a timeout.
async fn send(plan: &Plan, head: &Parts, active: &Active) -> Result<Reply, Failure> {
    let Active { client, upload, .. } = active;
    let (is_upgrade, private) = (plan.is_upgrade, plan.private.as_deref());
    let outgoing = Outgoing { head, upload, is_upgrade, private, probe: &active.record.probe };
    let mut send = pin!(exchange::send(&client.worker, &plan.target, &plan.call, &outgoing));
    let mut stalled = timeout::timer(&plan.target, active);
    poll_fn(|cx| {
        let reply = send.as_mut().poll(cx);
        let mut is_stalled = || stalled.as_mut().is_some_and(|it| it.as_mut().poll(cx).is_ready());
        if reply.is_pending() && (client.activity.has_timed_out() || is_stalled()) {
            return Poll::Ready(Err(Failure::Timeout));
        }
        reply
    })
    .await
}

fn forward(plan: &Plan, head: &Parts, reply: Reply, mut active: Active) -> Response<ResponseBody> {
    let Reply { mut response, link, lease, served } = reply;
    if rewrite(response.headers_mut(), plan, served).has_unknown_coding && !response.body().is_end_stream() {
        let reason = "the app used a transfer coding other than chunked; use Content-Encoding instead";
        return respond(LocalResponse::Unforwardable(reason), head, active);
    }
    // HTTP/2 clients reject this length.
    if response.status() == StatusCode::NO_CONTENT {
        response.headers_mut().remove(CONTENT_LENGTH);
    }
    active.record.count_response(response.status().as_u16(), Some(served));
    *response.version_mut() = Version::HTTP_11;
    let is_event_stream = response.body().size().is_none()
        && response.headers().get(CONTENT_TYPE).is_some_and(|it| it.as_bytes().starts_with(b"text/event-stream"));
    response.map(|body| ResponseBody::download(body, link, lease, is_event_stream, active))
}

/// Cleans the headers of an app's response, and names the instance if the client or first gateway expected another.
fn rewrite(headers: &mut HeaderMap, plan: &Plan, served: Served) -> Found {
    let found = headers::clean(headers, true);
    if plan.call.prefer == Some(served.key) {
        return found;
    }
    if plan.call.hop != Hop::First {
        headers.insert(&INTERNAL, Report::ServedBy(served.key).encode());
    } else if let Some(cookie) =
        plan.sticky_route().and_then(|it| headers::sticky_cookie(served.key, &it.path, plan.is_https))
    {
        headers.append(SET_COOKIE, cookie);
    }
    found
}

async fn switch_protocols(plan: &Plan, head: &Parts, reply: Reply, mut active: Active) -> Response<ResponseBody> {
    let Reply { mut response, link, lease, served } = reply;
    let protocol = response.headers().get(UPGRADE).cloned();
    let Some(protocol) = protocol.filter(|_| plan.is_upgrade) else {
        return respond(LocalResponse::Fail(Failure::Broken), head, active);
    };
    let app = match exchange::upgraded(link).await {
        Ok(app) => app,
        Err(failure) => return respond(LocalResponse::Fail(failure), head, active),
    };
    active.record.count_response(response.status().as_u16(), Some(served));
    let is_websocket = protocol.as_bytes().eq_ignore_ascii_case(b"websocket");
    let lease = if is_websocket { lease } else { lease.into_stream() };
    rewrite(response.headers_mut(), plan, served);
    headers::set_upgrade(response.headers_mut(), protocol);
    response.map(|_| ResponseBody::tunnel(Tunnel { app, lease, is_websocket, active }))
}

/// Connects another gateway's plain TCP stream to a local instance.
async fn open_tunnel(plan: Plan, head: &Parts, active: Active) -> Response<ResponseBody> {
    if !plan.is_upgrade {
        return respond(LocalResponse::Fail(Failure::Unreachable), head, active);
    }
    let exchange::Stream { io: app, lease, served, .. } =
        match exchange::open(&active.client.worker, &plan.target, &plan.call).await {
            Ok(opened) => opened,
            Err(failure) => return respond(LocalResponse::Fail(failure), head, active),
        };
    let mut response = Response::new(ResponseBody::tunnel(Tunnel { app, lease, is_websocket: false, active }));
    *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
    rewrite(response.headers_mut(), &plan, served);
    headers::set_upgrade(response.headers_mut(), HeaderValue::from_static("tcp"));
    response
}
