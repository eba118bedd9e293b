//! The one place where this crate reads the table of conflicts, so that tests can observe and alter it.

use model::OperationKind;
use model::operation::{Decision, decide};

/// Decides a pair of operations that have met.
pub(crate) fn rule(holder: OperationKind, newcomer: OperationKind) -> Decision {
    #[cfg(any(test, feature = "testing"))]
    if hooks::is_overridden((holder, newcomer)) {
        return Decision::Run;
    }
    decide(holder, newcomer)
}

/// Observes and alters the table on the current thread.
#[cfg(any(test, feature = "testing"))]
pub mod hooks {
    use model::OperationKind;
    use std::cell::{Cell, RefCell};
    use std::collections::BTreeSet;

    /// A holder and a newcomer.
    pub type Pair = (OperationKind, OperationKind);

    thread_local! {
        static MET: RefCell<BTreeSet<Pair>> = const { RefCell::new(BTreeSet::new()) };
        static OVERRIDDEN: Cell<Option<Pair>> = const { Cell::new(None) };
    }

    /// Changes one cell to "run", or with `None` restores the table.
    pub fn override_cell(pair: Option<Pair>) {
        OVERRIDDEN.set(pair);
    }

    /// Returns the pairs that have met since the last call.
    pub fn take_met() -> BTreeSet<Pair> {
        MET.take()
    }

    pub(super) fn is_overridden(pair: Pair) -> bool {
        MET.with_borrow_mut(|met| met.insert(pair));
        OVERRIDDEN.get() == Some(pair)
    }
}
