//! Merges several containers' logs by time.

use super::reader::{Limits, ReadStep};
use super::{Cursor, Error, Item, Reader};

/// Merges keyed readers by line time, breaking ties by insertion order. Each reader's own order is preserved.
///
/// Only available lines are merged, so a line that reaches its file late appears after newer ones from other
/// containers.
#[derive(Debug)]
pub(crate) struct Merge<K> {
    sources: Vec<Source<K>>,
}

#[derive(Debug)]
struct Source<K> {
    key: K,
    reader: Reader,
    /// The next item, read but not yet returned.
    head: Option<Item>,
    /// The reader reached its end in this poll.
    is_drained: bool,
}

/// The result of one poll.
#[derive(Debug)]
pub(crate) struct Merged<K> {
    /// The items, each with its key.
    pub(crate) items: Vec<(K, Item)>,
    /// The logs that failed and were removed.
    pub(crate) failed: Vec<(K, Error)>,
    /// Whether more items are available now.
    pub(crate) is_more: bool,
}

impl<K> Default for Merge<K> {
    fn default() -> Self {
        Self { sources: Vec::new() }
    }
}

impl<K: Clone + PartialEq> Merge<K> {
    /// Adds a log, replacing any with the same key.
    pub(crate) fn add(&mut self, key: K, reader: Reader) {
        self.remove(&key);
        self.sources.push(Source { key, reader, head: None, is_drained: false });
    }

    /// Removes a log immediately, discarding unread lines.
    pub(crate) fn remove(&mut self, key: &K) {
        self.sources.retain(|it| it.key != *key);
    }

    /// Marks a log as complete. It is removed once it has been read to its end.
    pub(crate) fn finish(&mut self, key: &K) {
        for source in self.sources.iter_mut().filter(|it| it.key == *key) {
            source.reader.finish();
        }
    }

    /// Returns the keys in insertion order.
    #[cfg(test)]
    pub(crate) fn keys(&self) -> impl Iterator<Item = &K> {
        self.sources.iter().map(|it| &it.key)
    }

    /// Returns the resume position of each readable log.
    pub(crate) fn cursors(&mut self) -> Vec<(K, Cursor)> {
        self.sources.iter_mut().filter_map(|it| Some((it.key.clone(), it.reader.cursor().ok()?))).collect()
    }

    /// Returns new items from all logs, up to `limits` in total.
    pub(crate) fn poll(&mut self, limits: Limits) -> Merged<K> {
        let mut merged = Merged { items: Vec::new(), failed: Vec::new(), is_more: true };
        let mut n_bytes_left = limits.n_bytes;
        self.each(&mut merged.failed, |source| {
            source.is_drained = false;
            source.reader.begin()
        });
        while merged.items.len() < limits.n_lines {
            self.each(&mut merged.failed, |source| source.fill(&mut n_bytes_left));
            if self.sources.iter().any(Source::is_open) {
                // The byte budget ran out before every reader had a next item.
                return merged;
            }
            let heads = self.sources.iter_mut().filter(|it| it.head.is_some());
            let Some(first) = heads.min_by_key(|it| it.time_ns()) else {
                merged.is_more = false;
                self.sources.retain(|it| !it.reader.is_finished());
                return merged;
            };
            merged.items.extend(first.head.take().map(|it| (first.key.clone(), it)));
        }
        merged
    }

    /// Calls `f` on each source and removes those that fail.
    fn each(&mut self, failed: &mut Vec<(K, Error)>, mut f: impl FnMut(&mut Source<K>) -> Result<(), Error>) {
        self.sources.retain_mut(|it| match f(it) {
            Ok(()) => true,
            Err(err) => {
                failed.push((it.key.clone(), err));
                false
            }
        });
    }
}

impl<K> Source<K> {
    /// Returns whether the source must be read before the next item can be chosen.
    fn is_open(&self) -> bool {
        self.head.is_none() && !self.is_drained
    }

    /// A gap has no time, so it sorts first and directly follows the previous line.
    fn time_ns(&self) -> u64 {
        match &self.head {
            Some(Item::Line(line)) => line.time_ns,
            Some(Item::Gap(_)) => 0,
            None => u64::MAX,
        }
    }

    /// Reads until there is a next item or the byte budget runs out.
    fn fill(&mut self, n_bytes_left: &mut u64) -> Result<(), Error> {
        while self.is_open() && *n_bytes_left > 0 {
            let n_walked = self.reader.n_walked();
            match self.reader.step()? {
                ReadStep::Item(item) => self.head = Some(item),
                ReadStep::Nothing => {}
                ReadStep::End => self.is_drained = true,
            }
            *n_bytes_left = n_bytes_left.saturating_sub(self.reader.n_walked() - n_walked);
        }
        Ok(())
    }
}
