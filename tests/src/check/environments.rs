//! Environments: an apply changes no app or secret of another environment. In the workload, each environment has a
//! project of the same name, and is the first to apply it.

use super::{Check, SimEvent};
use cluster::{Command, Event};

/// Checks each accepted apply.
#[derive(Default)]
pub(super) struct Environments;

impl Check for Environments {
    fn name(&self) -> &'static str {
        "environments"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        let SimEvent::Applied { first: true, taken, .. } = fact else { return Ok(()) };
        let (Command::Apply { request }, Ok(applied)) = (&taken.entry.command, &taken.result) else { return Ok(()) };
        let own = format!("/{}/", request.directory.environment);
        for event in &applied.events {
            let changed = match event {
                Event::AppPut { version, created: false } => version.spec.id.as_str(),
                Event::SecretSet { path, created: false, .. } => path.as_str(),
                _ => continue,
            };
            if !changed.starts_with(&own) {
                return Err(format!("the apply of {} changed {changed}", request.directory));
            }
        }
        Ok(())
    }
}
