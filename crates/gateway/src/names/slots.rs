//! Limits the work in progress, so that one container cannot crowd out the others.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};

/// Maximum queries and unidentified connections in progress from one source address.
const PER_SOURCE: usize = 512;

/// The same for all sources together.
const TOTAL: usize = 4096;

/// Counts the work in progress by source address.
#[derive(Clone, Debug, Default)]
pub(super) struct Slots(Arc<Mutex<(usize, HashMap<IpAddr, usize>)>>);

/// One unit of work. Dropping it frees the slot.
#[derive(Debug)]
pub(super) struct Slot(Slots, IpAddr);

impl Slots {
    pub(super) fn take(&self, source: IpAddr) -> Option<Slot> {
        let (total, by_source) = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if *total >= TOTAL || by_source.get(&source).is_some_and(|it| *it >= PER_SOURCE) {
            return None;
        }
        *total += 1;
        *by_source.entry(source).or_default() += 1;
        Some(Slot(self.clone(), source))
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let (total, by_source) = &mut *self.0.0.lock().unwrap_or_else(PoisonError::into_inner);
        *total -= 1;
        match by_source.get_mut(&self.1) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(by_source.remove(&self.1)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_source_cannot_take_every_slot() {
        let (slots, busy, quiet) = (Slots::default(), IpAddr::from([10, 0, 0, 1]), IpAddr::from([10, 0, 0, 2]));
        let mut taken: Vec<Slot> = std::iter::from_fn(|| slots.take(busy)).collect();
        assert_eq!(taken.len(), PER_SOURCE);
        assert!(slots.take(quiet).is_some());
        taken.pop();
        assert!(slots.take(busy).is_some());
    }
}
