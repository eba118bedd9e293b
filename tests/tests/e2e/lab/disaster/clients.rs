//! Clients that keep writing and reading rows through the edges, and the record of what they were promised.

use crate::harness::{eventually, http, seconds};
use crate::lab::address;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The pause between a client's requests.
const PACE: Duration = Duration::from_millis(400);

/// One app with its data.
pub(super) struct Store {
    /// The first label of its host name.
    pub(super) name: &'static str,
    /// The app that has the volume.
    pub(super) app: &'static str,
    next_row: AtomicU64,
    ledger: Mutex<Ledger>,
}

#[derive(Default)]
pub(super) struct Ledger {
    /// The rows that must be present, each with the time at which it was acknowledged.
    rows: BTreeMap<u64, u64>,
    /// An import is in progress, and may drop the rows that are acknowledged meanwhile.
    is_importing: bool,
    /// The number of rows that imports were allowed to drop.
    pub(super) n_released: usize,
    /// When a write was last acknowledged.
    pub(super) last_write: u64,
    pub(super) n_reads: u64,
    /// The number of error responses.
    pub(super) n_errors: u64,
    /// The reads that were empty or lacked a row.
    pub(super) violations: Vec<String>,
}

/// Returns the wall-clock time in milliseconds, which the lab hosts share.
pub(super) fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("a time after 1970").as_millis() as u64
}

impl Store {
    pub(super) fn new(name: &'static str, app: &'static str) -> Self {
        Self { name, app, next_row: AtomicU64::new(0), ledger: Mutex::default() }
    }

    pub(super) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().expect("lock is not poisoned")
    }

    /// Creates the table and the first row.
    pub(super) fn install(&self) {
        eventually("the table is created", seconds(120), || self.request(1, "POST", "/"));
        eventually("the first row is stored", seconds(60), || self.write(1));
    }

    /// Writes and reads through one edge until the test ends.
    pub(super) fn run_client(&self, edge: u64, is_over: &AtomicBool) {
        while !is_over.load(Ordering::Relaxed) {
            // Requests fail during a fault. Only wrong results count.
            let _ = self.write(edge);
            let _ = self.read(edge);
            std::thread::sleep(PACE);
        }
    }

    /// Waits until an edge accepts a write and serves the rows, and asserts that no read has been wrong so far.
    #[track_caller]
    pub(super) fn check(&self, edge: u64) {
        let what = format!("host {edge} serves {}", self.name);
        eventually(&what, seconds(180), || self.write(edge).and_then(|()| self.read(edge)));
        let violations = self.ledger().violations.clone();
        assert!(violations.is_empty(), "LOST: {} served wrong data: {:#?}", self.name, violations.first());
    }

    /// Runs an import of a backup that was started at `taken`. Only the rows that the backup cannot have may be lost.
    pub(super) fn importing(&self, taken: u64, import: impl FnOnce()) {
        {
            let mut ledger = self.ledger();
            let n_before = ledger.rows.len();
            ledger.rows.retain(|_, acknowledged| *acknowledged < taken);
            ledger.n_released += n_before - ledger.rows.len();
            ledger.is_importing = true;
            assert!(!ledger.rows.is_empty(), "the backup of {} has no row to check", self.name);
        }
        import();
        self.ledger().is_importing = false;
    }

    pub(super) fn n_rows(&self) -> usize {
        self.ledger().rows.len()
    }

    fn write(&self, edge: u64) -> Result<(), String> {
        let row = self.next_row.fetch_add(1, Ordering::Relaxed);
        let was_importing = self.ledger().is_importing;
        // The body shows that the response was not cut short.
        if self.request(edge, "PUT", &format!("/{row}"))? != "[]" {
            return Err("an incomplete response".to_owned());
        }
        let mut ledger = self.ledger();
        ledger.last_write = now_ms();
        if was_importing || ledger.is_importing {
            ledger.n_released += 1;
        } else {
            ledger.rows.insert(row, now_ms());
        }
        Ok(())
    }

    fn read(&self, edge: u64) -> Result<(), String> {
        let sent = now_ms();
        let response = self.request(edge, "GET", "/rows")?;
        let served: BTreeSet<u64> = serde_json::from_str(&response).map_err(|error| error.to_string())?;
        let mut ledger = self.ledger();
        let missing = ledger.rows.iter().filter(|(row, acknowledged)| **acknowledged < sent && !served.contains(row));
        let missing: Vec<u64> = missing.map(|(row, _)| *row).collect();
        if served.is_empty() || !missing.is_empty() {
            ledger.violations.push(format!("at {sent}, host {edge} had {} rows, without {missing:?}", served.len()));
        }
        ledger.n_reads += 1;
        Ok(())
    }

    fn request(&self, edge: u64, method: &str, path: &str) -> Result<String, String> {
        let request = format!("{method} {path} HTTP/1.0\r\nhost: {}.lab.test\r\ncontent-length: 0\r\n\r\n", self.name);
        let response = http::exchange(address(edge, 80), request.as_bytes()).map_err(|error| error.to_string())?;
        if response.status != 200 {
            self.ledger().n_errors += 1;
            return Err(response.to_string());
        }
        Ok(response.text())
    }
}
