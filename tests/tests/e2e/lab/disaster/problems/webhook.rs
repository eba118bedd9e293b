//! A webhook in the client's namespace that records the cluster's messages.

use crate::harness::cluster::list;
use crate::harness::seconds;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::time::Instant;

/// By message ID, because delivery is at least once.
type Messages = Mutex<BTreeMap<String, (Instant, Value)>>;

pub(super) struct Webhook {
    pub(super) url: String,
    messages: Arc<Messages>,
}

impl Webhook {
    pub(super) fn start() -> Self {
        let listener = TcpListener::bind("10.77.0.250:0").expect("listen in the client's namespace");
        let url = format!("http://{}/", listener.local_addr().expect("an address"));
        let messages = Arc::<Messages>::default();
        let received = Arc::clone(&messages);
        std::thread::spawn(move || listener.incoming().flatten().for_each(|stream| drop(receive(&stream, &received))));
        Self { url, messages }
    }

    /// Returns the events whose type starts with `kind`, each with its time of arrival, oldest first.
    pub(super) fn events(&self, kind: &str) -> Vec<(Instant, Value)> {
        let mut events = Vec::new();
        for (arrived, message) in self.messages.lock().expect("lock is not poisoned").values() {
            events.extend(list(&message["data"]["events"]).map(|event| (*arrived, event.clone())));
        }
        events.retain(|(_, event)| event["type"].as_str().is_some_and(|name| name.starts_with(kind)));
        events.sort_by_key(|(arrived, _)| *arrived);
        events
    }

    pub(super) fn n_open_incidents(&self) -> usize {
        let (opened, resolved) = (self.events("problem.opened"), self.events("problem.resolved"));
        opened.iter().filter(|(_, open)| resolved.iter().all(|(_, end)| end["incident"] != open["incident"])).count()
    }
}

fn receive(mut stream: &TcpStream, messages: &Messages) -> io::Result<()> {
    stream.set_read_timeout(Some(seconds(5)))?;
    let (mut reader, mut id, mut length) = (BufReader::new(stream), String::new(), 0);
    for line in (&mut reader).lines() {
        let line = line?.to_ascii_lowercase();
        match line.split_once(": ") {
            Some(("webhook-id", value)) => value.clone_into(&mut id),
            Some(("content-length", value)) => length = value.parse().map_err(io::Error::other)?,
            _ if line.is_empty() => break,
            _ => {}
        }
    }
    let message = serde_json::from_reader(reader.take(length))?;
    messages.lock().expect("lock is not poisoned").entry(id).or_insert((Instant::now(), message));
    stream.write_all(b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n")
}
