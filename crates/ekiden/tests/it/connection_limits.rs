//! Tests with more connections than the open file limit allows.

use super::{TestServer, request};
use std::io::{Read, Write};
use std::net::TcpStream;

/// Asserts that new clients can still read and write.
fn assert_serving(member: &TestServer, n: usize) {
    let ping = member.send(&request("GET", "/ping", "", "")).unwrap();
    assert!(ping.starts_with("HTTP/1.1 200"), "{n}: {ping}");
    let group = format!("{{\"id\":\"/g{n}\"}}");
    let written = member.send(&request("POST", "/v2/groups", "Content-Type: application/json\r\n", &group)).unwrap();
    assert!(written.starts_with("HTTP/1.1 201"), "{n}: {written}");
}

#[test]
fn serves_with_more_connections_than_file_limit() {
    let member = TestServer::start("ulimit -n 1024");
    let stream = "GET /v2/events HTTP/1.1\r\nHost: x\r\nAccept: text/event-stream\r\n\r\n";
    for (n, text) in
        ["", "GET /ping HTTP/1.1\r\nHo", "GET /ping HTTP/1.1\r\nHost: x\r\n\r\n", stream].iter().enumerate()
    {
        let crowd: Vec<TcpStream> = (0..1100)
            .map(|_| {
                let mut it = TcpStream::connect(member.address).unwrap();
                // Writes to evicted connections fail.
                let _ = it.write_all(text.as_bytes());
                it
            })
            .collect();
        assert_serving(&member, n);
        drop(crowd);
    }
    let log = std::fs::read_to_string(member.log()).unwrap();
    assert!(!log.contains("cannot accept connection"), "the server must not run out of file descriptors: {log}");
}

#[test]
fn raises_soft_file_limit() {
    let member = TestServer::start("ulimit -Sn 256");
    let limits = std::fs::read_to_string(format!("/proc/{}/limits", member.child.id())).unwrap();
    let line = limits.lines().find(|it| it.starts_with("Max open files")).unwrap().to_owned();
    let numbers: Vec<&str> = line.split_whitespace().skip(3).take(2).collect();
    assert_eq!(numbers[0], numbers[1], "{line}");
}

#[test]
fn limits_memory_for_concurrent_large_bodies() {
    let member = TestServer::start("true");
    let resident = || {
        let status = std::fs::read_to_string(format!("/proc/{}/status", member.child.id())).unwrap();
        let line = status.lines().find(|it| it.starts_with("VmRSS")).unwrap().to_owned();
        line.split_whitespace().nth(1).unwrap().parse::<u64>().unwrap() / 1024
    };
    let before = resident();
    let length = 4 << 20;
    let head = format!("PUT /v2/groups HTTP/1.1\r\nHost: x\r\nContent-Length: {length}\r\n\r\n");
    let body = vec![b' '; length - 1024];
    let mut refused = 0;
    let mut held = Vec::new();
    for _ in 0..300 {
        let mut stream = TcpStream::connect(member.address).unwrap();
        stream.set_write_timeout(Some(super::TIMEOUT)).unwrap();
        match stream.write_all(head.as_bytes()).and_then(|()| stream.write_all(&body)) {
            Ok(()) => held.push(stream),
            Err(_) => refused += 1,
        }
    }
    let mib = resident() - before;
    // Allow for the body budget, excluding socket buffers, and twice that while buffers grow.
    assert!(mib < 200, "{mib} MiB for {} bodies, {refused} rejected", held.len());
    assert_serving(&member, 0);
    let mut response = String::new();
    let last = held.iter_mut().rev().find_map(|it| {
        it.set_read_timeout(Some(super::POLL_INTERVAL)).ok()?;
        let mut bytes = [0; 512];
        let n = it.read(&mut bytes).ok()?;
        (n > 0).then(|| String::from_utf8_lossy(&bytes[..n]).into_owned())
    });
    response.extend(last);
    assert!(refused > 0 || (response.starts_with("HTTP/1.1 503") && response.contains("retry-after")), "{response}");
}
