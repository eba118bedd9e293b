//! Compares how the gateway and hyper read the requests of an HTTP/1 connection.

use super::message::{Message, headers_max};
use super::pipe::{Pipe, run};
use crate::proxy::Limits;
use crate::proxy::activity::Activity;
use crate::proxy::headers::COUNT_MAX;
use crate::proxy::inbound::escaping::encode_first_line;
use crate::proxy::inbound::input::{ClientBody, Input};
use futures::FutureExt as _;
use http::request::Parts;
use http::{Request, Response};
use hyper::body::{Body as _, Incoming};
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use std::cell::{Cell, RefCell};
use std::convert::Infallible;
use std::future::{pending, poll_fn};
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::task::Poll;

pub(super) fn check(bytes: &[u8], sizes: &[usize]) {
    let requests = run(by_gateway(bytes, sizes));
    assert_eq!(requests, run(by_gateway(bytes, &[])), "the result depends on the read boundaries");
    let mut start = 0;
    for (request, end) in requests {
        // Unlike hyper, the gateway skips stray carriage returns, and encodes a URL instead of rejecting it.
        let own = bytes[start..end].trim_ascii_start();
        let encoded = encode_first_line(own);
        let (own, reference) = match run(by_hyper(own)) {
            None => (&encoded[..], run(by_hyper(&encoded))),
            reference => (own, reference),
        };
        assert_eq!(Some(request), reference);
        assert_eq!(run(by_hyper(&own[..own.len() - 1])), None, "the request ends earlier for hyper");
        start = end;
    }
    if let Some(request) = run(by_hyper(&bytes[start..])) {
        assert!(request.is_doubtful(&bytes[start..]), "only hyper accepts {request:?}");
    }
}

/// Returns the requests up to the first error, each with the position of its end.
async fn by_gateway(bytes: &[u8], sizes: &[usize]) -> Vec<(Message, usize)> {
    let pipe = Pipe::from_client(bytes, sizes);
    let (count_read, bytes_max, mut requests) = (pipe.counter(), Limits::default().max_header_bytes, Vec::new());
    let input = Rc::new(RefCell::new(Input::new(Box::new(pipe), Rc::new(Activity::new(false)))));
    while let Ok(Some(parsed)) = poll_fn(|cx| input.borrow_mut().poll_head(cx, bytes_max, COUNT_MAX)).await {
        let (head, mut body) = (parsed.head, ClientBody::new(&input));
        let request = Message::read(first_line(&head), head.headers, |cx| Pin::new(&mut body).poll_frame(cx)).await;
        let Some(request) = request else { break };
        drop(body);
        requests.push((request, count_read() - input.borrow().reader.unread.len()));
        assert!(poll_fn(|cx| input.borrow_mut().poll_end_request(cx, false)).await);
    }
    requests
}

/// Returns the first request.
async fn by_hyper(bytes: &[u8]) -> Option<Message> {
    let received = Cell::new(None);
    let service = service_fn(|request: Request<Incoming>| {
        received.set(Some(request));
        pending::<Result<Response<String>, Infallible>>()
    });
    let mut builder = hyper::server::conn::http1::Builder::new();
    builder.half_close(true).header_read_timeout(None).max_headers(headers_max(bytes));
    builder.allow_multiple_spaces_in_request_line_delimiters(true);
    let mut connection = pin!(builder.serve_connection(TokioIo::new(Pipe::from_client(bytes, &[])), service).fuse());
    let request = poll_fn(|cx| match (connection.as_mut().poll(cx), received.take()) {
        (Poll::Pending, None) => Poll::Pending,
        (_, request) => Poll::Ready(request),
    });
    let (head, mut body) = request.await?.into_parts();
    Message::read(first_line(&head), head.headers, |cx| {
        let _ = connection.as_mut().poll(cx);
        Pin::new(&mut body).poll_frame(cx)
    })
    .await
}

fn first_line(head: &Parts) -> String {
    format!("{} {} {:?}", head.method, head.uri, head.version)
}
