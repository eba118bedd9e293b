//! Handles one HTTP request: forwards it, or responds to it.

use super::client::{Client, Origin};
use super::plan::{LocalResponse, Plan, plan};
use super::response::{Active, ResponseBody};
use crate::proxy::call::{Failure, Hop, Report};
use crate::proxy::headers::{self, INTERNAL, REQUEST_ID};
use crate::proxy::load::Lease;
use crate::proxy::metrics::Rejection;
use crate::proxy::outbound::exchange::{self, Outgoing, Reply, Served};
use crate::proxy::outbound::upload::Upload;
use crate::proxy::relay::relay;
use crate::proxy::signal::{instant, now_ms};
use crate::proxy::socket::{Io, batch_write};
use futures::future::select;
use http::header::{CONNECTION, CONTENT_TYPE, LOCATION, SET_COOKIE, UPGRADE};
use http::{HeaderMap, HeaderValue, Method, Request, Response, StatusCode, Version};
use hyper::body::{Body as _, Incoming};
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use std::convert::Infallible;
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

pub(super) fn handle(
    client: Rc<Client>,
    request: Request<Incoming>,
) -> impl Future<Output = Result<Response<ResponseBody>, Infallible>> {
    let mut active = Active::new(Rc::clone(&client));
    let (mut head, body) = request.into_parts();
    let planned = plan(&client, &mut head, !body.is_end_stream(), &mut active.record);
    let upload = Upload::new(body, &client.activity);
    async move {
        let is_head = head.method == Method::HEAD;
        let is_public = matches!(client.origin, Origin::Public { .. });
        let mut response = match planned {
            Err(it) => respond(it, is_head, active),
            Ok(plan) if plan.call.is_tcp => Box::pin(open_tunnel(plan, active)).await,
            Ok(mut plan) => {
                let upgrade = plan.upgrade.take();
                let outgoing = Outgoing { head: &head, upload: &upload, is_upgrade: upgrade.is_some() };
                let mut send = pin!(exchange::send(&client.worker, &plan.target, &plan.call, &outgoing));
                // An HTTP/1 request needs no timer, since its connection has one and polls it when that expires.
                let idle_timeout = client.worker.shared.config.limits.idle_timeout;
                let mut stalled =
                    (is_public && client.activity.is_http2).then(|| Box::pin(stalled(&upload, idle_timeout)));
                let reply = poll_fn(|cx| {
                    let reply = send.as_mut().poll(cx);
                    let mut is_stalled = || stalled.as_mut().is_some_and(|it| it.as_mut().poll(cx).is_ready());
                    if reply.is_pending() && (client.activity.has_timed_out() || is_stalled()) {
                        return Poll::Ready(Err(Failure::Timeout));
                    }
                    reply
                })
                .await;
                match reply {
                    Ok(reply) if reply.response.status().is_informational() => {
                        Box::pin(switch_protocols(&plan, upgrade, reply, active)).await
                    }
                    Ok(reply) => {
                        if head.version != Version::HTTP_2 {
                            batch_write().await;
                        }
                        forward(&plan, reply, active)
                    }
                    // This must not yield: after a timeout, the connection closes unless the response is ready.
                    Err(failure) => respond(LocalResponse::Fail(failure), is_head, active),
                }
            }
        };
        if is_public && let Some(id) = head.headers.get(&REQUEST_ID) {
            response.headers_mut().entry(&REQUEST_ID).or_insert_with(|| id.clone());
        }
        // The client learns of the close before it can send another request, so no request is lost.
        if client.worker.shared.stopping.is_set() && head.version != Version::HTTP_2 {
            response.headers_mut().entry(CONNECTION).or_insert(HeaderValue::from_static("close"));
        }
        Ok(response)
    }
}

/// Returns when the request has made no progress for `timeout`.
async fn stalled(upload: &Upload, timeout: Duration) {
    let timeout_ms = timeout.as_millis() as u64;
    let mut progress_ms = now_ms();
    loop {
        tokio::time::sleep_until(instant(progress_ms + timeout_ms)).await;
        if upload.progress_ms() <= progress_ms {
            return;
        }
        progress_ms = upload.progress_ms();
    }
}

fn forward(plan: &Plan, reply: Reply, mut active: Active) -> Response<ResponseBody> {
    let Reply { mut response, link, lease, served } = reply;
    active.record.count_response(response.status().as_u16(), Some(served));
    *response.version_mut() = Version::HTTP_11;
    rewrite(response.headers_mut(), plan, served);
    let is_event_stream = response.body().size_hint().exact().is_none()
        && response.headers().get(CONTENT_TYPE).is_some_and(|it| it.as_bytes().starts_with(b"text/event-stream"));
    response.map(|body| ResponseBody::download(body, link, lease, is_event_stream, active))
}

/// Cleans the headers of an app's response, and names the instance if the client or first gateway expected another.
fn rewrite(headers: &mut HeaderMap, plan: &Plan, served: Served) {
    headers::clean(headers, true);
    if plan.call.prefer == Some(served.key) {
        return;
    }
    if plan.call.hop != Hop::First {
        headers.insert(&INTERNAL, Report::ServedBy(served.key).encode());
    } else if let Some(cookie) =
        plan.sticky_route().and_then(|it| headers::sticky_cookie(served.key, &it.path, plan.is_https))
    {
        headers.append(SET_COOKIE, cookie);
    }
}

async fn switch_protocols(
    plan: &Plan,
    upgrade: Option<OnUpgrade>,
    reply: Reply,
    mut active: Active,
) -> Response<ResponseBody> {
    let Reply { mut response, link, lease, served } = reply;
    let protocol = response.headers().get(UPGRADE).cloned();
    let Some((upgrade, protocol)) = upgrade.zip(protocol) else {
        return respond(LocalResponse::Fail(Failure::Broken), false, active);
    };
    let app = match exchange::upgraded(&mut response, link).await {
        Ok(app) => app,
        Err(failure) => return respond(LocalResponse::Fail(failure), false, active),
    };
    active.record.count_response(response.status().as_u16(), Some(served));
    let is_websocket = protocol.as_bytes().eq_ignore_ascii_case(b"websocket");
    let lease = if is_websocket { lease } else { lease.into_stream() };
    tokio::task::spawn_local(tunnel(upgrade, app, lease, is_websocket, active));
    rewrite(response.headers_mut(), plan, served);
    headers::set_upgrade(response.headers_mut(), protocol);
    response.map(|_| ResponseBody::text("", None))
}

/// Connects another gateway's plain TCP stream to a local instance.
async fn open_tunnel(mut plan: Plan, active: Active) -> Response<ResponseBody> {
    let Some(upgrade) = plan.upgrade.take() else {
        return respond(LocalResponse::Fail(Failure::Unreachable), false, active);
    };
    let exchange::Stream { io: app, lease, served, .. } =
        match exchange::open(&active.client.worker, &plan.target, &plan.call).await {
            Ok(opened) => opened,
            Err(failure) => return respond(LocalResponse::Fail(failure), false, active),
        };
    tokio::task::spawn_local(tunnel(upgrade, app, lease, false, active));
    let mut response = Response::new(ResponseBody::text("", None));
    *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
    rewrite(response.headers_mut(), &plan, served);
    headers::set_upgrade(response.headers_mut(), HeaderValue::from_static("tcp"));
    response
}

async fn tunnel(upgrade: OnUpgrade, mut app: Box<dyn Io>, lease: Lease, is_websocket: bool, mut active: Active) {
    let Ok(client) = upgrade.await else { return };
    let mut client = TokioIo::new(client);
    let shared = Arc::clone(&active.client.worker.shared);
    let close = async {
        select(pin!(lease.load.draining.wait()), pin!(shared.going_away.wait())).await;
    };
    tokio::select! {
        biased;
        sent = relay(&mut client, &mut app, is_websocket.then_some(close)) => active.record.log_bytes(sent),
        () = lease.load.drained.wait(), if is_websocket => {}
    }
}

fn respond(local: LocalResponse, is_head: bool, mut active: Active) -> Response<ResponseBody> {
    let mut headers = HeaderMap::new();
    let metrics = &active.client.worker.shared.metrics;
    let (status, text) = match local {
        LocalResponse::Reject(rejection, status, reason) => {
            metrics.reject(rejection);
            (status, Err(reason))
        }
        LocalResponse::Fail(failure) => {
            if failure == Failure::Denied {
                metrics.reject(Rejection::Denied);
            }
            if matches!(active.client.origin, Origin::Peer { .. }) {
                headers.insert(&INTERNAL, Report::Failed(failure).encode());
            }
            let (status, reason) = failure.describe();
            (status, Err(reason))
        }
        LocalResponse::Redirect(location) => {
            headers.insert(LOCATION, location);
            (StatusCode::PERMANENT_REDIRECT, Ok(String::new()))
        }
        LocalResponse::Challenge(response) => (StatusCode::OK, Ok(response)),
    };
    let text = text.unwrap_or_else(|reason| {
        active.record.log_error(reason);
        format!("{status}: {reason} (Ekiden gateway)\n")
    });
    active.record.count_response(status.as_u16(), None);
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    let mut response = Response::new(ResponseBody::text(if is_head { String::new() } else { text }, Some(active)));
    (*response.status_mut(), *response.headers_mut()) = (status, headers);
    response
}
