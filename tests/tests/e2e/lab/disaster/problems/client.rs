//! A client outside the cluster that uses every route and database through every edge, and records what happens.

use crate::harness::process::run;
use crate::lab::address;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read as _, Write as _};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};

pub(super) const POSTGRES_PORT: u16 = 5000;
pub(super) const REDIS_PORT: u16 = 5001;

const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Target {
    Site,
    Orders,
    Notes,
    Postgres,
    Redis,
}

#[derive(Default)]
pub(super) struct Client {
    next_row: AtomicU64,
    record: Mutex<Record>,
}

#[derive(Default)]
struct Record {
    acknowledged: BTreeMap<Target, BTreeSet<u64>>,
    /// When each failure became known, oldest first.
    failures: Vec<Instant>,
    /// The errors of the targets and edges whose latest use has failed.
    failing: BTreeMap<(Target, u64), String>,
}

impl Client {
    pub(super) fn create_tables() -> io::Result<String> {
        request(1, "orders", "POST /").and_then(|_| request(1, "notes", "POST /"))
    }

    /// Uses a target through one edge until `is_over`.
    pub(super) fn run(&self, target: Target, edge: u64, pause: Duration, is_over: &AtomicBool) {
        while !is_over.load(Ordering::Relaxed) {
            let row = self.next_row.fetch_add(1, Ordering::Relaxed);
            let result = target.write(edge, row);
            let mut record = self.record();
            if let Err(error) = result {
                record.failures.push(Instant::now());
                record.failing.insert((target, edge), error.to_string());
            } else {
                record.acknowledged.entry(target).or_default().insert(row);
                record.failing.remove(&(target, edge));
            }
            drop(record);
            // Each write to PostgreSQL starts a process and hashes a password. The jitter keeps an edge from always
            // meeting the same turn of an app that fails at intervals.
            let factor = if matches!(target, Target::Postgres | Target::Orders) { 3 } else { 1 };
            std::thread::sleep(pause * factor + Duration::from_millis(row % 7 * 30));
        }
    }

    pub(super) fn failing(&self) -> BTreeMap<(Target, u64), String> {
        self.record().failing.clone()
    }

    pub(super) fn failures_since(&self, start: Instant) -> Vec<Instant> {
        self.record().failures.iter().copied().filter(|time| *time >= start).collect()
    }

    /// Checks that every acknowledged row exists, and returns their number.
    pub(super) fn check_rows(&self) -> Result<usize, String> {
        let (acknowledged, mut n_rows) = (self.record().acknowledged.clone(), 0);
        for (target, rows) in acknowledged {
            let read = target.read(1).or_else(|_| target.read(2)).or_else(|_| target.read(3));
            let Some(stored) = read.map_err(|error| format!("cannot read {target:?}: {error}"))? else { continue };
            if !rows.is_subset(&stored) {
                return Err(format!("{target:?} has lost the rows {:?}", &rows - &stored));
            }
            n_rows += rows.len();
        }
        Ok(n_rows)
    }

    fn record(&self) -> MutexGuard<'_, Record> {
        self.record.lock().expect("lock is not poisoned")
    }
}

impl Target {
    pub(super) const ALL: [Self; 5] = [Self::Site, Self::Orders, Self::Notes, Self::Postgres, Self::Redis];

    fn write(self, edge: u64, row: u64) -> io::Result<String> {
        match self {
            Self::Site => request(edge, "site", "GET /"),
            Self::Orders => request(edge, "orders", &format!("PUT /{row}")),
            Self::Notes => request(edge, "notes", &format!("PUT /{row}")),
            Self::Postgres => sql(edge, &format!("INSERT INTO written VALUES ({row})")),
            Self::Redis => redis(edge, &format!("SADD written {row}")),
        }
    }

    /// Returns the stored rows, if the target stores any.
    fn read(self, edge: u64) -> io::Result<Option<BTreeSet<u64>>> {
        let rows = match self {
            Self::Site => return Ok(None),
            Self::Orders => request(edge, "orders", "GET /rows"),
            Self::Notes => request(edge, "notes", "GET /rows"),
            Self::Postgres => sql(edge, "SELECT n FROM written"),
            Self::Redis => redis(edge, "SMEMBERS written"),
        };
        Ok(Some(rows?.split(['[', ']', ',', '\n']).filter_map(|row| row.trim().parse().ok()).collect()))
    }
}

fn request(edge: u64, app: &str, line: &str) -> io::Result<String> {
    let response =
        exchange(edge, 80, &format!("{line} HTTP/1.0\r\nhost: {app}.lab.test\r\ncontent-length: 0\r\n\r\n"))?;
    match response.split_once("\r\n\r\n") {
        Some((head, body)) if head.starts_with("HTTP/1.0 200") => Ok(body.to_owned()),
        _ => Err(io::Error::other(response.lines().next().unwrap_or("no response"))),
    }
}

fn redis(edge: u64, command: &str) -> io::Result<String> {
    let response = exchange(edge, REDIS_PORT, &format!("AUTH app\r\n{command}\r\nQUIT\r\n"))?;
    let reply = response.strip_prefix("+OK\r\n").and_then(|rest| rest.strip_suffix("+OK\r\n"));
    reply.filter(|reply| reply.starts_with([':', '*'])).map(str::to_owned).ok_or_else(|| io::Error::other(&*response))
}

/// A timeout must not cancel the statement: PostgreSQL reports success for a cancelled wait for its standby.
fn sql(edge: u64, statement: &str) -> io::Result<String> {
    let (limit, url) =
        (TIMEOUT.as_secs().to_string(), format!("postgresql://app:app@{}/app", address(edge, POSTGRES_PORT)));
    let output = run("timeout", &["--signal=KILL", &limit, "psql", "-XAt", "--command", statement, &url]);
    if !output.status.success() {
        return Err(io::Error::other(String::from_utf8_lossy(&output.stderr).into_owned()));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

fn exchange(edge: u64, port: u16, request: &str) -> io::Result<String> {
    let (mut stream, mut response) = (TcpStream::connect_timeout(&address(edge, port), TIMEOUT)?, String::new());
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.write_all(request.as_bytes())?;
    stream.read_to_string(&mut response)?;
    Ok(response)
}
