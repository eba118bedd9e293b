//! Bounded thread pools for blocking disk work, so that a hung disk cannot stall probes or reports.
//!
//! Each kind of work has its own pool, and excess work queues. The node reports a stalled pool, because a new instance
//! would only join the queue.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::{Semaphore, oneshot};

/// A pool for one kind of blocking work. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct BlockingPool {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    /// What the pool works on, as a noun for messages.
    work: &'static str,
    n: usize,
    permits: Semaphore,
    /// Work that takes longer counts as hung.
    timeout: Duration,
    next: AtomicU64,
    busy: Mutex<Busy>,
}

#[derive(Debug, Default)]
struct Busy {
    waiting: BTreeMap<u64, Instant>,
    working: BTreeMap<u64, Instant>,
}

/// The worker thread exited without a result.
#[derive(Debug, thiserror::Error)]
#[error("the worker thread failed")]
pub(crate) struct WorkerFailed;

impl BlockingPool {
    /// Creates a pool of `n` threads. `work` names it in messages, and work counts as hung after `timeout`.
    pub(crate) fn new(n: usize, work: &'static str, timeout: Duration) -> Self {
        let (permits, next, busy) = (Semaphore::new(n), AtomicU64::new(0), Mutex::default());
        Self { inner: Arc::new(Inner { work, n, permits, timeout, next, busy }) }
    }

    /// Creates the pool for instance directories, where each operation should take milliseconds.
    pub(crate) fn for_directories() -> Self {
        Self::new(4, "directories", Duration::from_secs(10))
    }

    /// Creates the pool for large files, with the operator's fetch timeout.
    pub(crate) fn for_files(timeout: Duration) -> Self {
        Self::new(4, "fetched files", timeout)
    }

    /// Creates the pool for app data, whose long operations block nothing else.
    pub(crate) fn for_data() -> Self {
        Self::new(4, "app data", Duration::from_hours(24))
    }

    /// Runs `work` on a new thread once a slot is free.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, WorkerFailed> {
        let number = self.inner.next.fetch_add(1, Ordering::Relaxed);
        self.lock().waiting.insert(number, Instant::now());
        let waits = QueueGuard { pool: self, number };
        let turn = self.inner.permits.acquire().await.map_err(|_| WorkerFailed)?;
        // The thread returns the permit, even if the caller is cancelled.
        turn.forget();
        drop(waits);
        self.lock().working.insert(number, Instant::now());
        let at_work = SlotGuard { pool: self.clone(), number };
        let (done, result) = oneshot::channel();
        let spawned = std::thread::Builder::new().name("blocking-pool".to_owned()).spawn(move || {
            let res = work();
            drop(at_work);
            let _ = done.send(res);
        });
        spawned.map_err(|_| WorkerFailed)?;
        result.await.map_err(|_| WorkerFailed)
    }

    /// Returns why the pool is stalled, if it is.
    pub(crate) fn stall_reason(&self) -> Option<String> {
        /// A longer wait in the queue means that the node is overloaded.
        const TURN_WITHIN: Duration = Duration::from_secs(30);
        let Inner { work, n, timeout, .. } = &*self.inner;
        let busy = self.lock();
        let oldest = |of: &BTreeMap<u64, Instant>| of.values().next().map(Instant::elapsed);
        let working = oldest(&busy.working).unwrap_or_default();
        if working > *timeout {
            return Some(format!("the disk is unresponsive: work on {work} has taken {} s so far", working.as_secs()));
        }
        let waiting = oldest(&busy.waiting).filter(|it| *it > TURN_WITHIN)?;
        let (n_waiting, for_s) = (busy.waiting.len(), waiting.as_secs());
        Some(format!("{n_waiting} operations on {work} are queued, the oldest for {for_s} s: all {n} threads are busy"))
    }

    fn lock(&self) -> MutexGuard<'_, Busy> {
        self.inner.busy.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Removes a queue entry on drop.
struct QueueGuard<'a> {
    pool: &'a BlockingPool,
    number: u64,
}

impl Drop for QueueGuard<'_> {
    fn drop(&mut self) {
        self.pool.lock().waiting.remove(&self.number);
    }
}

/// Frees a slot on drop.
struct SlotGuard {
    pool: BlockingPool,
    number: u64,
}

impl Drop for SlotGuard {
    fn drop(&mut self) {
        self.pool.lock().working.remove(&self.number);
        self.pool.inner.permits.add_permits(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc;

    #[tokio::test]
    async fn hung_work_stalls_only_its_own_pool() {
        let slow = BlockingPool::new(2, "files", Duration::ZERO);
        let other = BlockingPool::new(2, "directories", Duration::from_secs(10));
        let (go_on, hangs) = mpsc::channel::<()>();
        let hangs = Arc::new(Mutex::new(hangs));
        let started: Vec<_> = (0..16)
            .map(|n| {
                let (pool, hangs) = (slow.clone(), Arc::clone(&hangs));
                tokio::spawn(async move {
                    let work = move || hangs.lock().unwrap().recv().map(|()| n);
                    pool.run(work).await
                })
            })
            .collect();
        while slow.stall_reason().is_none() {
            tokio::task::yield_now().await;
        }
        assert!(
            slow.stall_reason().unwrap().starts_with("the disk is unresponsive: work on files has taken 0 s"),
            "{:?}",
            slow.stall_reason()
        );
        assert_eq!(other.run(|| 7).await.unwrap(), 7, "other pools are unaffected");
        assert_eq!(other.stall_reason(), None);
        // Tokio's own blocking pool, which DNS lookups use, is unaffected too.
        assert_eq!(tokio::task::spawn_blocking(|| 8).await.unwrap(), 8);
        for _ in 0..16 {
            go_on.send(()).unwrap();
        }
        for start in started {
            start.await.unwrap().unwrap().unwrap();
        }
        assert_eq!(slow.stall_reason(), None);
    }

    #[tokio::test]
    async fn cancelling_frees_queue_entry_but_not_running_slot() {
        let pool = BlockingPool::new(1, "files", Duration::from_mins(1));
        let (go_on, hangs) = mpsc::channel::<()>();
        let first = tokio::spawn({
            let pool = pool.clone();
            async move { pool.run(move || hangs.recv().is_ok()).await }
        });
        while pool.lock().working.is_empty() {
            tokio::task::yield_now().await;
        }
        let second = tokio::spawn({
            let pool = pool.clone();
            async move { pool.run(|| ()).await }
        });
        while pool.lock().waiting.is_empty() {
            tokio::task::yield_now().await;
        }
        second.abort();
        assert!(second.await.is_err());
        assert!(pool.lock().waiting.is_empty());
        first.abort();
        assert!(first.await.is_err());
        assert_eq!(pool.inner.permits.available_permits(), 0, "the work is still running");
        go_on.send(()).unwrap();
        pool.run(|| ()).await.unwrap();
        assert_eq!(pool.inner.permits.available_permits(), 1);
    }
}
