//! Compares the requests that h2 reads with and without the filter that replaces paths.

use super::pipe::{Pipe, run};
use crate::proxy::activity::Activity;
use crate::proxy::inbound::escaping::{PathFilter, Paths, encode};
use crate::proxy::inbound::stream::ClientStream;
use bytes::Bytes;
use http::Uri;
use http::request::Parts;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;
use tokio::io::AsyncReadExt as _;

/// The preface and empty settings.
const START: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
const PREFACE_SIZE: usize = 24;

/// The input is frames or, if it starts with a slash, one path per line.
pub(super) fn check(bytes: &[u8], sizes: &[usize]) {
    if bytes.starts_with(b"/") { check_paths(bytes, sizes) } else { check_frames(bytes, sizes) }
}

/// The filter changes no request that h2 accepts by itself.
fn check_frames(frames: &[u8], sizes: &[usize]) {
    let sent = [START, frames].concat();
    let (passed, paths) = filter(&sent, sizes);
    assert_eq!(passed, filter(&sent, &[]).0, "the result depends on the read boundaries");
    if passed == sent {
        return;
    }
    let (direct, mut filtered) = (run(by_h2(&sent)), run(by_h2(&passed)));
    // h2 ignores the later frames of a stream that it has rejected. On an accepted one, they can end the connection.
    let first_rescued = filtered.keys().copied().find(|stream| !direct.contains_key(stream));
    for (stream, expected) in direct {
        let Some(mut head) = filtered.remove(&stream) else {
            assert!(first_rescued.is_some_and(|first| first < stream), "the filter loses {expected:?}");
            continue;
        };
        assert_eq!((head.method, head.headers), (expected.method, expected.headers));
        // Such a path is invalid, and may be taken for a placeholder.
        if !expected.uri.path_and_query().is_some_and(|path| path.as_str().starts_with('?')) {
            assert!(paths.restore(&mut head.uri));
            assert_eq!(head.uri, expected.uri);
        }
    }
}

/// Each path arrives encoded, both when it is spelled out and when it comes from the dynamic table.
fn check_paths(lines: &[u8], sizes: &[usize]) {
    let (mut sent, mut expected, mut stream) = (START.to_vec(), Vec::new(), 1_u32);
    let is_usable = |path: &&[u8]| path.starts_with(b"/") && (3..127).contains(&path.len());
    for path in lines.split(|byte| *byte == b'\n').filter(is_usable).take(64) {
        for field in [[&[0x44, path.len() as u8], path].concat(), vec![0xbe]] {
            let header = [0, 0, field.len() as u8 + 2, 1, 5];
            sent.extend([&header[..], &stream.to_be_bytes(), b"\x82\x86", &field].concat());
            expected.extend(Uri::try_from(encode(path)));
            stream += 2;
        }
    }
    let (passed, paths) = filter(&sent, sizes);
    let restore = |mut head: Parts| paths.restore(&mut head.uri).then_some(head.uri);
    assert_eq!(run(by_h2(&passed)).into_values().filter_map(restore).collect::<Vec<_>>(), expected);
}

fn filter(sent: &[u8], sizes: &[usize]) -> (Vec<u8>, Paths) {
    let (pipe, paths, mut passed) = (Box::new(Pipe::from_client(sent, sizes)), Paths::default(), Vec::new());
    let mut stream = ClientStream::new(pipe, Rc::new(Activity::new(true)), Some(PathFilter::new(paths.clone())));
    passed.reserve(sent.len());
    run(stream.read_to_end(&mut passed)).expect("a pipe does not fail");
    (passed, paths)
}

/// Returns the requests by stream. h2 gets one frame per read, so that an error hides no earlier request.
async fn by_h2(bytes: &[u8]) -> BTreeMap<u32, Parts> {
    let (mut sizes, mut at) = (vec![PREFACE_SIZE], PREFACE_SIZE);
    while let Some(&[high, middle, low]) = bytes.get(at..at + 3) {
        let size = 9 + u32::from_be_bytes([0, high, middle, low]) as usize;
        sizes.push(size);
        at += size;
    }
    let mut builder = h2::server::Builder::new();
    // The result must not depend on the time.
    builder.reset_stream_duration(Duration::from_hours(1));
    let mut connection =
        builder.handshake::<_, Bytes>(Pipe::from_client(bytes, &sizes)).await.expect("a valid preface");
    let (mut requests, mut open) = (BTreeMap::new(), Vec::new());
    while let Some(Ok((request, respond))) = connection.accept().await {
        let (head, body) = request.into_parts();
        requests.insert(respond.stream_id().as_u32(), head);
        open.push((body, respond));
    }
    requests
}
