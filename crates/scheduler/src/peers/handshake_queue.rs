//! Limits the connections that have not finished their handshake.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio_util::sync::CancellationToken;

/// When more than `max` connections are waiting, the oldest is evicted. Legitimate clients identify themselves
/// immediately, so idle connections cannot crowd them out. Clones share state.
#[derive(Clone)]
pub(crate) struct HandshakeQueue {
    max: usize,
    waiting: Arc<Mutex<Waiting>>,
}

#[derive(Default)]
struct Waiting {
    next: u64,
    slots: BTreeMap<u64, CancellationToken>,
}

/// A place in the queue, released on drop.
pub(crate) struct HandshakeSlot {
    number: u64,
    queue: HandshakeQueue,
    evicted: CancellationToken,
}

impl HandshakeQueue {
    pub(crate) fn new(max: usize) -> Self {
        Self { max, waiting: Arc::default() }
    }

    pub(crate) fn enter(&self) -> HandshakeSlot {
        let evicted = CancellationToken::new();
        let mut waiting = self.lock();
        let number = waiting.next;
        waiting.next += 1;
        waiting.slots.insert(number, evicted.clone());
        if waiting.slots.len() > self.max
            && let Some((_, laziest)) = waiting.slots.pop_first()
        {
            laziest.cancel();
        }
        HandshakeSlot { number, queue: self.clone(), evicted }
    }

    fn lock(&self) -> MutexGuard<'_, Waiting> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl HandshakeSlot {
    /// Runs `does`, or returns `None` if this connection is evicted first.
    pub(crate) async fn unless_evicted<T>(&self, does: impl Future<Output = T>) -> Option<T> {
        self.evicted.run_until_cancelled(does).await
    }
}

impl Drop for HandshakeSlot {
    fn drop(&mut self) {
        self.queue.lock().slots.remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    #[tokio::test]
    async fn evicts_oldest_connection() {
        let door = HandshakeQueue::new(2);
        let (lazy, second) = (door.enter(), door.enter());
        assert_eq!(second.unless_evicted(ready(2)).await, Some(2));
        drop(second);
        let third = door.enter();
        assert_eq!(lazy.unless_evicted(ready(1)).await, Some(1), "the queue is not over its limit");
        let fourth = door.enter();
        assert_eq!(lazy.unless_evicted(pending::<()>()).await, None);
        assert_eq!(third.unless_evicted(ready(3)).await, Some(3));
        assert_eq!(fourth.unless_evicted(ready(4)).await, Some(4));
        drop((lazy, third, fourth));
        assert!(door.lock().slots.is_empty());
    }
}
