//! Keeps the ledger of each notification channel.

use super::Applier;
use crate::command::Rejected;
use model::notification::{Ledger, LedgerChange};
use std::sync::Arc;

impl Applier<'_> {
    pub(super) fn change_ledger(&mut self, channel: String, change: LedgerChange) -> Result<(), Rejected> {
        let ledger = self.state.ledgers.get(&channel).ok_or(Rejected::NoChange)?;
        let changed = ledger.changed(change, self.state.index, self.time()).ok_or(Rejected::NoChange)?;
        self.state.ledgers.insert(channel, Arc::new(changed));
        Ok(())
    }

    /// Gives each new channel a ledger, and drops those of removed channels.
    pub(super) fn match_ledgers_to_channels(&mut self) {
        let state = &mut *self.state;
        let ledgers = state.node_defaults.notifications.channels.keys().map(|name| {
            let ledger = state.ledgers.get(name).cloned();
            (name.clone(), ledger.unwrap_or_else(|| Arc::new(Ledger::new(state.index))))
        });
        state.ledgers = ledgers.collect();
    }
}
