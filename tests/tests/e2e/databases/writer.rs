//! A client that keeps saving numbered notes while a test changes the cluster.

use crate::harness::cluster::list;
use crate::harness::{Cluster, eventually, http, seconds};
use std::net::SocketAddr;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

/// The pause between two requests.
const PACE: Duration = Duration::from_millis(50);

/// The body of every note, and its number of words.
const BODY: &str = "one two three";
pub(super) const WORDS: usize = 3;

/// The titles of a range of notes.
pub(super) fn titles(prefix: &str, range: Range<usize>) -> impl Iterator<Item = String> {
    range.map(move |n| format!("{prefix}-{n}"))
}

#[derive(Default)]
struct Shared {
    /// All notes below this number were acknowledged.
    saved: AtomicUsize,
    /// Stop after the next acknowledged note, so that no request's outcome is unknown.
    finish: AtomicBool,
    /// Stop immediately.
    abort: AtomicBool,
}

pub(super) struct Writer {
    shared: Arc<Shared>,
    thread: JoinHandle<()>,
}

impl Writer {
    /// Saves `PREFIX-first` and the following notes through the healthy instances of an app, retrying each until it succeeds.
    pub(super) fn start(cluster: Cluster, app: &'static str, prefix: &'static str, first: usize) -> Self {
        let shared = Arc::new(Shared { saved: AtomicUsize::new(first), ..Shared::default() });
        let state = Arc::clone(&shared);
        let thread = std::thread::spawn(move || {
            let mut addresses = Vec::new();
            for attempt in (0_usize..usize::MAX).take_while(|_| !state.abort.load(Ordering::SeqCst)) {
                // Like a load balancer, it keeps the last addresses while the control plane is down.
                addresses = healthy(cluster, app).unwrap_or(addresses);
                let path = format!("/notes/{prefix}-{}", state.saved.load(Ordering::SeqCst));
                let address = addresses.get(attempt % addresses.len().max(1));
                let response = address.and_then(|it| http::send(*it, "PUT", &path, BODY.as_bytes()).ok());
                if response.is_some_and(|it| it.status == 204) {
                    state.saved.fetch_add(1, Ordering::SeqCst);
                    if state.finish.load(Ordering::SeqCst) {
                        return;
                    }
                }
                std::thread::sleep(PACE);
            }
        });
        Self { shared, thread }
    }

    /// The number of the next note.
    pub(super) fn saved(&self) -> usize {
        self.shared.saved.load(Ordering::SeqCst)
    }

    /// Waits until `n` more notes are acknowledged.
    #[track_caller]
    pub(super) fn save_more(&self, n: usize) {
        let goal = self.saved() + n;
        eventually(
            "more notes are saved",
            seconds(60),
            || if self.saved() >= goal { Ok(()) } else { Err(self.saved()) },
        );
    }

    /// Stops writing and returns the number of the next note.
    #[track_caller]
    pub(super) fn stop(self) -> usize {
        self.shared.finish.store(true, Ordering::SeqCst);
        eventually("the last note is saved", seconds(60), || self.thread.is_finished().then_some(()).ok_or("retrying"));
        self.saved()
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.shared.abort.store(true, Ordering::SeqCst);
    }
}

fn healthy(cluster: Cluster, app: &str) -> Option<Vec<SocketAddr>> {
    let response = http::get(cluster.http, &format!("/v2/apps{app}/tasks")).ok().filter(|it| it.status == 200)?.json();
    let tasks = list(&response["tasks"]).filter(|it| it["healthCheckResults"][0]["alive"] == true);
    tasks.map(|it| Some(SocketAddr::from(([127, 0, 0, 1], it["ports"][0].as_u64()? as u16)))).collect()
}
