//! Gives a preview its own backing services, each with its own password.

use crate::state::environments::rebase_path;
use model::{AppSpec, PathId, RunSpec};
use std::collections::BTreeMap;

/// The passwords of the base's services that a preview has copied, each with the preview's own.
pub(super) struct Passwords(BTreeMap<PathId, PathId>);

impl Passwords {
    pub(super) fn of<'a>(copied: impl Iterator<Item = &'a AppSpec>, base: &PathId, path: &PathId) -> Self {
        let passwords = copied.filter_map(AppSpec::service_password);
        Self(passwords.filter_map(|it| Some((it.clone(), rebase_path(it, base, path)?))).collect())
    }

    /// Replaces the base's passwords with the preview's.
    pub(super) fn isolate(&self, run: &mut RunSpec) {
        for secret in run.secrets.values_mut() {
            if let Some(own) = self.0.get(secret) {
                *secret = own.clone();
            }
        }
    }
}
