//! Clients that play a case.

use super::case::{Case, Content, Framing, Timing};
use crate::client::connect;
use crate::wire::{Fields, Message, text};
use bytes::Bytes;
use futures::channel::oneshot;
use h2::{RecvStream, SendStream};
use http::{HeaderMap, HeaderName, HeaderValue};
use socket2::SockRef;
use std::any::Any;
use std::net::SocketAddr;
use tokio::io::{AsyncWriteExt as _, BufReader};

/// A response, and what keeps its connection open.
type Received = (Message, Box<dyn Any>);

pub(super) async fn http1(case: &Case, address: SocketAddr, host: &str) -> Received {
    let (reader, mut writer) = connect(address).await.into_split();
    let (mut reader, (begun, has_begun)) = (BufReader::new(reader), oneshot::channel());
    let [head, body] = case.http1_request(host);
    let write = async {
        // A half-close then arrives with the request, however busy the machine is.
        SockRef::from(writer.as_ref()).set_tcp_cork(case.half_closes)?;
        writer.write_all(&head).await?;
        if case.timing == Timing::BeforeBody {
            let _ = has_begun.await;
        }
        writer.write_all(&body).await?;
        if case.half_closes { writer.shutdown().await } else { Ok(()) }
    };
    let read = async {
        let mut response = Message::read_head(&mut reader).await.unwrap_or_else(|it| panic!("{it}: {host}, {case}"));
        let _ = begun.send(());
        if case.has_response_body() || response.start != case.status.to_string() {
            response.read_body(&mut reader).await;
        } else {
            response.is_complete = true;
        }
        response
    };
    let (_, response) = tokio::join!(write, read);
    (response, Box::new((reader, writer)))
}

pub(super) async fn http2(case: &Case, address: SocketAddr, host: &str) -> Received {
    let (mut sender, connection) = h2::client::handshake(connect(address).await).await.unwrap();
    tokio::spawn(connection);
    // This library cannot send the other characters raw. `connections` tests them with frames of its own.
    let url = case.url.iter().flat_map(|it| match it {
        b'"' | b'<' | b'>' | b'`' | 0xe9 => format!("%{it:02X}").into_bytes(),
        _ => vec![*it],
    });
    let url: Vec<u8> = url.collect();
    let uri = http::Uri::builder().scheme("http").authority(host).path_and_query(url).build().unwrap();
    let mut request = http::Request::builder().method(case.method).uri(uri).body(()).unwrap();
    *request.headers_mut() = header_map(&case.request);
    if !case.request.trailers.is_empty() {
        request.headers_mut().insert("trailer", HeaderValue::from_static("x-checksum"));
    }
    let has_body = case.request.framing != Framing::None;
    let (response, mut stream) = sender.send_request(request, !has_body).unwrap();
    if has_body && case.timing != Timing::BeforeBody {
        send(&mut stream, &case.request);
    }
    let (head, mut body) = response.await.unwrap_or_else(|it| panic!("{it}: {host}, {case}")).into_parts();
    if case.timing == Timing::BeforeBody {
        send(&mut stream, &case.request);
    }
    // Clients that use nghttp2 reject these.
    let lengths = head.headers.get_all("content-length").iter().count();
    assert!(lengths <= usize::from(head.status != 204), "{lengths} lengths: {host}, {case}");
    let mut response =
        Message { start: head.status.as_str().into(), headers: fields(&head.headers), ..Message::default() };
    receive(&mut body, &mut response).await;
    (response, Box::new((sender, stream)))
}

pub(super) fn send(stream: &mut SendStream<Bytes>, content: &Content) {
    // The other side may have reset the stream, which the comparison shows if it matters.
    let _ = stream.send_data(content.body.clone(), content.trailers.is_empty());
    if !content.trailers.is_empty() {
        let _ = stream.send_trailers(content.trailers.iter().map(parse).collect());
    }
}

pub(super) async fn receive(stream: &mut RecvStream, message: &mut Message) {
    while let Some(data) = stream.data().await {
        let Ok(data) = data else { return };
        let _ = stream.flow_control().release_capacity(data.len());
        message.body.extend_from_slice(&data);
    }
    if let Ok(trailers) = stream.trailers().await {
        (message.trailers, message.is_complete) = (fields(&trailers.unwrap_or_default()), true);
    }
}

pub(super) fn header_map(content: &Content) -> HeaderMap {
    let mut headers: HeaderMap = content.headers.iter().map(parse).collect();
    let lengths = match content.framing {
        Framing::Length => 1,
        Framing::RepeatedLength => 2,
        Framing::Chunked | Framing::None => 0,
    };
    for _ in 0..lengths {
        headers.append("content-length", content.body.len().into());
    }
    headers
}

pub(super) fn fields(headers: &HeaderMap) -> Fields {
    let values = |name| headers.get_all(name).iter().map(|it| text(it.as_bytes())).collect();
    headers.keys().map(|name| (name.to_string(), values(name))).collect()
}

fn parse((name, value): &(String, Vec<u8>)) -> (HeaderName, HeaderValue) {
    (name.parse().unwrap(), HeaderValue::from_bytes(value).unwrap())
}
