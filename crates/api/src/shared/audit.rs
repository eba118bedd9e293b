//! The audit log. The server that performs or denies a change appends one line for it.
//!
//! Each line ends with a hash of itself and the previous line's hash, so edits, deletions and insertions are
//! detectable. Anyone with write access can recompute the rest of the chain. To guard against that, ship the lines
//! elsewhere as they are written.

use background::journal::Journal;
use cluster::Hash128;
use control::truncated_sha256;
use std::collections::VecDeque;
use std::iter;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use wire::v3::AuditEntry;

/// Capacity of the write queue. Further entries are dropped and counted, so requests never wait for the log.
const WAITING_MAX: usize = 4096;
/// Limit on logged failures of unauthenticated requests, so that they cannot fill the disk.
const ANONYMOUS_PER_MINUTE: u32 = 60;

/// The pause after each write. A lone entry is written immediately, and a busy server does not wake the thread for
/// every request.
const WRITE_PAUSE: Duration = Duration::from_millis(10);

/// How long a reader waits for queued entries.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// Precedes the hash in a line.
const HASH_PREFIX: &str = ",\"sum\":\"";

/// The audit log writer. Clones write to the same files.
#[derive(Clone, Debug)]
pub(crate) struct Audit {
    journal: Journal,
    entries: SyncSender<Queued>,
    dropped: Arc<AtomicU64>,
    anonymous_window: Arc<Mutex<(Option<Instant>, u32)>>,
}

/// An item in the write queue.
#[derive(Debug)]
enum Queued {
    Entry(AuditEntry),
    /// Dropped once the earlier entries are written.
    Flush(SyncSender<()>),
}

impl Audit {
    pub(crate) fn new(dir: PathBuf) -> Self {
        let journal = Journal::new(dir, "audit");
        let (entries, received) = sync_channel(WAITING_MAX);
        let own = journal.clone();
        // The thread exits with the last sender. If it cannot be spawned, all entries are dropped and counted.
        let _ = std::thread::Builder::new().name("audit".to_owned()).spawn(move || write_loop(&own, &received));
        Self { journal, entries, dropped: Arc::default(), anonymous_window: Arc::default() }
    }

    /// Queues an entry.
    pub(crate) fn record(&self, entry: AuditEntry) {
        if entry.user.is_none() && matches!(entry.status, 401 | 403 | 500..) && !self.allow_anonymous() {
            self.dropped.fetch_add(1, Ordering::Relaxed);
            return;
        }
        let n = self.dropped.swap(0, Ordering::Relaxed);
        let omitted = (n > 0).then_some(n);
        if self.entries.try_send(Queued::Entry(AuditEntry { omitted, ..entry })).is_err() {
            self.dropped.fetch_add(n + 1, Ordering::Relaxed);
        }
    }

    fn allow_anonymous(&self) -> bool {
        let mut minute = self.anonymous_window.lock().unwrap_or_else(PoisonError::into_inner);
        if minute.0.is_none_or(|it| it.elapsed() >= Duration::from_mins(1)) {
            *minute = (Some(Instant::now()), 0);
        }
        minute.1 += 1;
        minute.1 <= ANONYMOUS_PER_MINUTE
    }

    /// Returns the last `n_max` matching entries, and the time of the last break in the hash chain, if any. Blocks
    /// until the queued entries are written.
    pub(crate) fn last(
        &self,
        n_max: usize,
        is_wanted: impl Fn(&AuditEntry) -> bool,
    ) -> (VecDeque<AuditEntry>, Option<String>) {
        let (flush, flushed) = sync_channel(0);
        drop(self.entries.try_send(Queued::Flush(flush)));
        let _ = flushed.recv_timeout(FLUSH_TIMEOUT);
        let (mut last, mut broken, mut chain) = (VecDeque::new(), None, HashChain::default());
        self.journal.read(|line| {
            let Some((entry, follows)) = chain.read(line) else { return };
            if !follows {
                broken = Some(entry.at.clone());
            }
            if is_wanted(&entry) {
                last.push_back(entry);
                if last.len() > n_max {
                    last.pop_front();
                }
            }
        });
        (last, broken)
    }
}

/// Writes entries until all senders are dropped.
fn write_loop(journal: &Journal, entries: &Receiver<Queued>) {
    let (mut chain, mut fails) = (HashChain::default(), false);
    journal.read(|line| drop(chain.read(line)));
    while let Ok(first) = entries.recv() {
        let (mut next, mut lines, mut readers) = (chain.clone(), String::new(), Vec::new());
        for item in iter::once(first).chain(entries.try_iter().take(WAITING_MAX)) {
            match item {
                Queued::Entry(entry) => lines.push_str(&next.render(&entry)),
                Queued::Flush(reader) => readers.push(reader),
            }
        }
        if lines.is_empty() {
            continue;
        }
        match journal.append(&lines) {
            Ok(()) => (chain, fails) = (next, false),
            Err(error) if !fails => {
                let dir = journal.dir().display();
                tracing::error!(%error, %dir, "cannot write the audit log");
                fails = true;
            }
            Err(_) => {}
        }
        drop(readers);
        std::thread::sleep(WRITE_PAUSE);
    }
}

/// The hash of the last line, if there is one.
#[derive(Clone, Debug, Default)]
struct HashChain(Option<String>);

impl HashChain {
    fn hash(&self, text: &str) -> String {
        let Hash128(high, low) = truncated_sha256(format!("{}{text}", self.0.as_deref().unwrap_or_default()));
        format!("{high:016x}{low:016x}")
    }

    /// Renders the next line.
    fn render(&mut self, entry: &AuditEntry) -> String {
        let text = serde_json::to_string(entry).expect("audit entries always serialize");
        let sum = self.hash(&text);
        let line = format!("{}{HASH_PREFIX}{sum}\"}}\n", text.trim_end_matches('}'));
        self.0 = Some(sum);
        line
    }

    /// Parses a line and reports whether its hash matches. The oldest line cannot be verified. Returns `None` for a
    /// line truncated by a crash.
    fn read(&mut self, line: &[u8]) -> Option<(AuditEntry, bool)> {
        let line = std::str::from_utf8(line).ok()?.trim_end();
        let (text, sum) = line.strip_suffix("\"}")?.rsplit_once(HASH_PREFIX)?;
        let text = format!("{text}}}");
        let entry = serde_json::from_str(&text).ok()?;
        let follows = self.0.is_none() || self.hash(&text) == sum;
        self.0 = Some(sum.to_owned());
        Some((entry, follows))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(path: &str) -> AuditEntry {
        AuditEntry { path: path.to_owned(), status: 200, ..AuditEntry::default() }
    }

    #[test]
    fn detects_edited_removed_and_inserted_lines() {
        let mut chain = HashChain::default();
        let lines: Vec<String> = ["/a", "/b", "/c"].iter().map(|it| chain.render(&entry(it))).collect();
        let follow = |lines: &[&str]| {
            let mut chain = HashChain::default();
            lines.iter().filter_map(|it| chain.read(it.as_bytes())).all(|it| it.1)
        };
        let [a, b, c] = [&*lines[0], &*lines[1], &*lines[2]];
        assert!(follow(&[a, b, c]) && follow(&[b, c]));
        // A crash truncated a line, which was then written again.
        assert!(follow(&[a, &b[..b.len() / 2], b, c]));
        let changed = b.replace("/b", "/x");
        for lines in [&[a, &*changed, c][..], &[a, c], &[a, b, b, c], &[a, "", c]] {
            assert!(!follow(lines), "{lines:?}");
        }
    }

    #[test]
    fn rate_limits_unauthenticated_entries() {
        let dir = std::env::temp_dir().join(format!("ekiden-audit-{}", std::process::id()));
        let audit = Audit::new(dir.clone());
        for _ in 0..ANONYMOUS_PER_MINUTE + 7 {
            audit.record(AuditEntry { status: 401, ..entry("/v2/apps") });
        }
        audit.record(entry("/last"));
        let (all, broken) = audit.last(usize::MAX, |_| true);
        assert_eq!(broken, None);
        assert_eq!((all.len(), all[all.len() - 1].omitted), (ANONYMOUS_PER_MINUTE as usize + 1, Some(7)));
        std::fs::remove_dir_all(dir).unwrap();
    }
}
