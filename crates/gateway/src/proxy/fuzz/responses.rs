//! Compares how the gateway and hyper read an HTTP/1 response.

use super::message::{Message, headers_max};
use super::pipe::{Pipe, run};
use crate::proxy::outbound::http1::Http1;
use crate::proxy::outbound::upload::Upload;
use futures::FutureExt as _;
use http::response::Parts;
use http::{Method, Request};
use hyper::body::Body as _;
use hyper::ext::ReasonPhrase;
use hyper_util::rt::TokioIo;
use std::future::poll_fn;
use std::pin::{Pin, pin};

pub(super) fn check(bytes: &[u8], sizes: &[usize]) {
    for method in [&Method::GET, &Method::HEAD] {
        let (response, reused_at) = run(by_gateway(method, bytes, sizes));
        assert_eq!(response, run(by_gateway(method, bytes, &[])).0, "the result depends on the read boundaries");
        match run(by_hyper(method, &bytes[..reused_at.unwrap_or(bytes.len())])) {
            Some(reference) if response.is_none() && reference.is_doubtful(bytes) => {}
            reference => assert_eq!(response, reference),
        }
        if let Some(end) = reused_at {
            assert_eq!(run(by_hyper(method, &bytes[..end - 1])), None, "the response ends earlier for hyper");
        }
    }
}

/// Returns the response and, if the connection can be reused, the position at which the next one would start.
async fn by_gateway(method: &Method, bytes: &[u8], sizes: &[usize]) -> (Option<Message>, Option<usize>) {
    let pipe = Pipe::from_app(bytes, sizes);
    let (count_read, mut connection) = (pipe.counter(), Http1::new(Box::new(pipe)));
    let sent = connection.send(&request(method).into_parts().0, None, Upload::default().attempt(0)).await;
    let Ok((head, mut body)) = sent.map(http::Response::into_parts) else { return (None, None) };
    let response =
        Message::read(first_line(&head), head.headers, |cx| connection.poll_body(&mut body, cx).map(Result::transpose));
    (response.await, connection.prepare_reuse().then(count_read))
}

async fn by_hyper(method: &Method, bytes: &[u8]) -> Option<Message> {
    let mut builder = hyper::client::conn::http1::Builder::new();
    builder.allow_spaces_after_header_name_in_responses(true).allow_obsolete_multiline_headers_in_responses(true);
    builder.ignore_invalid_headers_in_responses(true).max_headers(headers_max(bytes));
    let (mut sender, connection) =
        builder.handshake::<_, String>(TokioIo::new(Pipe::from_app(bytes, &[]))).await.ok()?;
    let mut connection = pin!(connection.fuse());
    let mut response = pin!(sender.send_request(request(method)));
    let response = poll_fn(|cx| {
        let _ = connection.as_mut().poll(cx);
        response.as_mut().poll(cx)
    });
    let (head, mut body) = response.await.ok()?.into_parts();
    Message::read(first_line(&head), head.headers, |cx| {
        let _ = connection.as_mut().poll(cx);
        Pin::new(&mut body).poll_frame(cx)
    })
    .await
}

fn request(method: &Method) -> Request<String> {
    Request::builder().method(method).body(String::new()).expect("a valid method")
}

fn first_line(head: &Parts) -> String {
    format!("{:?} {} {:?}", head.version, head.status, head.extensions.get::<ReasonPhrase>())
}
