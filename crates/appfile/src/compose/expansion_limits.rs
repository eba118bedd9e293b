//! Bounds how much a Compose file can expand through variables, `extends` and env files.

use super::forms::list;
use crate::Node;
use crate::input::{self, MAX_BYTES, MAX_VALUES};
use std::cell::Cell;

/// Counts the values and the text that have been produced so far.
#[derive(Debug, Default)]
pub(super) struct Budget {
    values: Cell<usize>,
    bytes: Cell<usize>,
}

impl Budget {
    /// Adds to the counts, and fails once either exceeds its limit.
    pub(super) fn spend(&self, values: usize, bytes: usize) -> Result<(), String> {
        self.values.set(self.values.get() + values);
        self.bytes.set(self.bytes.get() + bytes);
        if self.values.get() > MAX_VALUES {
            return Err(input::too_many_values());
        }
        if self.bytes.get() > MAX_BYTES { Err(input::too_much_text()) } else { Ok(()) }
    }

    /// Accounts for a copy of `node`.
    pub(super) fn spend_on_copy(&self, node: &Node) -> Result<(), String> {
        self.spend(1, node.as_written().map_or(0, str::len))?;
        for field in node.fields().unwrap_or_default() {
            self.spend(1, field.name.len())?;
            self.spend_on_copy(&field.node)?;
        }
        list(node).iter().try_for_each(|it| self.spend_on_copy(it))
    }
}
