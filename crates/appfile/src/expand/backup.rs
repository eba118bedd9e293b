//! Expands `backup` into the labels of a backup schedule.

use super::super::diagnostic::Diagnostic;
use super::super::names::{self, BACKUP_LABELS};
use super::Expander;

impl Expander<'_> {
    /// Expands `backup: { schedule: "@daily", keep: 7 }`.
    pub(super) fn backup(&mut self) {
        let Some(backup) = self.take("backup") else { return };
        if backup.node.get("schedule").is_none_or(super::Node::is_null) {
            let hint = "write `backup: { schedule: \"30 3 * * *\", keep: 7 }`";
            return self.faults.push(Diagnostic::new(backup.at, "`backup` needs a `schedule`").hint(hint));
        }
        for it in self.fields_of(&backup, names::BACKUP) {
            if let Some(value) = self.text(&it)
                && let Some((_, label)) = BACKUP_LABELS.iter().find(|(name, _)| *name == it.name)
            {
                self.put("backup", it.at, &["labels", label], value);
            }
        }
    }
}
