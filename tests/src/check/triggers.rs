//! Triggers: a job runs when its schedule says so, when a user restarts it, or, without a schedule, until it has succeeded
//! once. The workload never redefines a job. Release jobs are left to `migrations`.

use super::{Check, SimEvent};
use cluster::{AppId, Command, Event, RunCause, RunOutcome};
use std::collections::BTreeSet;

/// Remembers which jobs may run.
#[derive(Default)]
pub(super) struct Triggers {
    /// Jobs that a user restarted and that have not succeeded since.
    requested: BTreeSet<AppId>,
    succeeded: BTreeSet<AppId>,
}

impl Check for Triggers {
    fn name(&self) -> &'static str {
        "triggers"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        let SimEvent::Applied { first: true, taken, .. } = fact else { return Ok(()) };
        let Ok(applied) = &taken.result else { return Ok(()) };
        let restarted = if let Command::RestartApp { app, .. } = &taken.entry.command { Some(app) } else { None };
        self.requested.extend(restarted.cloned());
        for event in &applied.events {
            match event {
                Event::AppPut { version, created: true } => drop(self.succeeded.remove(&version.spec.id)),
                Event::RunChanged { app, run } if !app.as_str().ends_with("-release") => match &run.end {
                    Some(end) if end.outcome == RunOutcome::Succeeded => {
                        self.requested.remove(app);
                        self.succeeded.insert(app.clone());
                    }
                    Some(_) => {}
                    None => {
                        let settings = taken.after.app(app).map(|it| &it.current.spec.policy.settings);
                        let is_owed =
                            settings.is_some_and(|it| !it.job_schedule.is_set()) && !self.succeeded.contains(app);
                        if !is_owed && !self.requested.contains(app) && !matches!(run.cause, RunCause::Scheduled(_)) {
                            return Err(format!("{app} ran because of {:?}", taken.entry.command));
                        }
                    }
                },
                _ => {}
            }
        }
        Ok(())
    }
}
