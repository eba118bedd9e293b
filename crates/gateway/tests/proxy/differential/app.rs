//! Two apps that play the current case: one writes raw HTTP/1, and the other uses HTTP/2.

use super::case::{Case, Framing, Timing};
use super::client::{fields, header_map, receive, send};
use crate::wire::{Message, text};
use bytes::Bytes;
use futures::channel::oneshot;
use h2::server::SendResponse;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::{AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};

/// The case that the next request plays, and where that request is reported.
type Expected = Arc<Mutex<Option<(Arc<Case>, oneshot::Sender<Message>)>>>;

pub(super) struct Apps {
    pub(super) http1: SocketAddr,
    pub(super) http2: SocketAddr,
    expected: Expected,
}

impl Apps {
    pub(super) async fn start() -> Self {
        let expected = Expected::default();
        Self { http1: listen(&expected, false).await, http2: listen(&expected, true).await, expected }
    }

    pub(super) fn expect(&self, case: &Arc<Case>) -> oneshot::Receiver<Message> {
        let (report, request) = oneshot::channel();
        *self.expected.lock().unwrap() = Some((Arc::clone(case), report));
        request
    }
}

async fn listen(expected: &Expected, is_http2: bool) -> SocketAddr {
    let (listener, expected) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), Arc::clone(expected));
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            stream.set_nodelay(true).unwrap();
            if is_http2 {
                tokio::spawn(serve_http2(stream, Arc::clone(&expected)));
            } else {
                tokio::spawn(serve_http1(stream, Arc::clone(&expected)));
            }
        }
    });
    address
}

async fn serve_http1(stream: TcpStream, expected: Expected) {
    let mut stream = BufReader::new(stream);
    while let Ok(mut request) = Message::read_head(&mut stream).await {
        let (case, report) = expected.lock().unwrap().take().expect("each request arrives once");
        if case.timing == Timing::AfterBody {
            request.read_body(&mut stream).await;
        }
        let _ = stream.write_all(&case.http1_response().concat()).await;
        let ends_stream = case.is_cut || (case.response.framing == Framing::None && case.has_response_body());
        if ends_stream {
            let _ = stream.shutdown().await;
        }
        if case.timing == Timing::BeforeBody {
            request.read_body(&mut stream).await;
        }
        report.send(request).unwrap();
        if case.timing == Timing::Refuse || ends_stream {
            return;
        }
    }
}

async fn serve_http2(stream: TcpStream, expected: Expected) {
    let mut connection = h2::server::handshake(stream).await.unwrap();
    while let Some(Ok((request, sender))) = connection.accept().await {
        let (case, report) = expected.lock().unwrap().take().expect("each request arrives once");
        tokio::spawn(async move {
            let (head, mut body) = request.into_parts();
            let start = format!("{} {}", head.method, text(head.uri.path_and_query().unwrap().as_str().as_bytes()));
            let mut request = Message { start, headers: fields(&head.headers), ..Message::default() };
            if case.timing == Timing::AfterBody {
                receive(&mut body, &mut request).await;
            }
            respond_http2(&case, sender).await;
            if case.timing == Timing::BeforeBody {
                receive(&mut body, &mut request).await;
            }
            report.send(request).unwrap();
        });
    }
}

async fn respond_http2(case: &Case, mut sender: SendResponse<Bytes>) {
    let mut response = http::Response::builder().status(case.status).body(()).unwrap();
    *response.headers_mut() = header_map(&case.response);
    let mut stream = sender.send_response(response, !case.has_response_body()).unwrap();
    if case.is_cut {
        // A reset would discard the headers if they were still queued.
        tokio::time::sleep(Duration::from_millis(1)).await;
        stream.send_reset(h2::Reason::INTERNAL_ERROR);
    } else if case.has_response_body() {
        send(&mut stream, &case.response);
    }
}
