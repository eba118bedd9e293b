//! A simulated disk that loses unsynced data and can cut the power during a write.

use crate::mutants::{self, Mutant};
use scheduler::log::{Disk, Memory};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// One server's disk. Clones share the same files.
#[derive(Clone, Debug)]
pub struct SimDisk {
    memory: Memory,
    /// The number of operations until the power is cut, or 0 for never.
    ops_until_crash: Arc<AtomicU64>,
}

impl SimDisk {
    /// Creates an empty disk.
    pub fn new() -> Self {
        Self { memory: Memory::new(), ops_until_crash: Arc::default() }
    }

    /// Cuts the power at the `n`-th operation from now.
    pub fn crash_after(&self, n: u64) {
        self.ops_until_crash.store(n, Ordering::Relaxed);
    }

    /// Simulates a crash. `choose` decides which unsynced data survives.
    pub fn crash(&self, choose: impl FnMut(u64) -> u64) {
        self.ops_until_crash.store(0, Ordering::Relaxed);
        self.memory.crash(choose);
    }

    /// Returns whether the scheduled power cut has happened.
    pub fn has_crashed(&self) -> bool {
        self.ops_until_crash.load(Ordering::Relaxed) == 1
    }

    fn count_op(&self) -> io::Result<()> {
        let left = self.ops_until_crash.load(Ordering::Relaxed);
        match left {
            0 => Ok(()),
            1 => Err(io::Error::other("power cut")),
            _ => {
                self.ops_until_crash.store(left - 1, Ordering::Relaxed);
                Ok(())
            }
        }
    }
}

impl Default for SimDisk {
    fn default() -> Self {
        Self::new()
    }
}

impl Disk for SimDisk {
    fn list(&self) -> io::Result<Vec<String>> {
        self.memory.list()
    }

    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        self.memory.read(name)
    }

    fn allocate(&self, name: &str, bytes: u64) -> io::Result<()> {
        self.count_op()?;
        self.memory.allocate(name, bytes)
    }

    fn write_at(&self, name: &str, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.count_op()?;
        self.memory.write_at(name, offset, bytes)
    }

    fn sync(&self, name: &str) -> io::Result<()> {
        self.count_op()?;
        if mutants::is_injected_here(Mutant::ForgetfulDisk) && name.starts_with("segment") {
            return Ok(());
        }
        self.memory.sync(name)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.count_op()?;
        self.memory.rename(from, to)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.count_op()?;
        self.memory.remove(name)
    }

    fn sync_dir(&self) -> io::Result<()> {
        self.count_op()?;
        self.memory.sync_dir()
    }

    fn free_bytes(&self) -> Option<u64> {
        None
    }
}
