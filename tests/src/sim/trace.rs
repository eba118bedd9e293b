//! The trace of a run, and its hash.

use std::fmt::Write as _;
use std::hash::{DefaultHasher, Hasher};

/// The event log of one run.
#[derive(Clone, Debug)]
pub struct Trace {
    hash: DefaultHasher,
    line: String,
    kept: Option<Vec<String>>,
    n_lines: u64,
}

impl Trace {
    /// Creates an empty trace. Lines are stored only if `keep` is set.
    pub fn new(keep: bool) -> Self {
        Self { hash: DefaultHasher::new(), line: String::new(), kept: keep.then(Vec::new), n_lines: 0 }
    }

    /// Adds a line.
    pub fn add(&mut self, now: u64, what: std::fmt::Arguments<'_>) {
        self.line.clear();
        // Writing to a `String` cannot fail.
        let _ = write!(self.line, "{:>4}.{:03} {what}", now / 1000, now % 1000);
        self.hash.write(self.line.as_bytes());
        self.n_lines += 1;
        if let Some(kept) = &mut self.kept {
            kept.push(self.line.clone());
        }
    }

    /// Returns the hash of all lines, which is equal for identical runs.
    pub fn hash(&self) -> u64 {
        self.hash.finish()
    }

    /// Returns the number of lines.
    pub const fn n_lines(&self) -> u64 {
        self.n_lines
    }

    /// Returns the lines, if they were stored.
    pub fn lines(&self) -> &[String] {
        self.kept.as_deref().unwrap_or_default()
    }
}

/// Hashes bytes, with the same result in every run of one binary.
pub fn hash(bytes: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(bytes);
    hasher.finish()
}
