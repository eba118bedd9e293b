//! Checks that a change applies only if its preconditions hold: the expected version matches and no deployment locks
//! the app. Also checks that a kill stops only the instances it names.

use super::{Check, SimEvent, failed_to_pull};
use crate::sim::machine::AppliedEntry;
use cluster::{AppId, Command, Event, Expect};

/// Stateless: each change is checked on its own.
#[derive(Default)]
pub(super) struct Preconditions;

impl Check for Preconditions {
    fn name(&self) -> &'static str {
        "preconditions"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        let SimEvent::Applied { first: true, taken, .. } = fact else { return Ok(()) };
        let Ok(applied) = &taken.result else { return Ok(()) };
        let (expected, force): (Vec<(&AppId, Expect)>, bool) = match &taken.entry.command {
            Command::PutApps { apps, force } => (apps.iter().map(|(it, expect)| (&it.id, *expect)).collect(), *force),
            Command::ScaleApps { apps, force } => (apps.iter().map(|it| (&it.app, it.expect)).collect(), *force),
            Command::RemoveApp { app, force } | Command::RestartApp { app, force } => {
                (vec![(app, Expect::Any)], *force)
            }
            Command::Kill { instances, .. } => {
                let ended = applied.events.iter().filter_map(|it| match it {
                    Event::InstanceStopping { instance } => Some(instance.id),
                    _ => None,
                });
                return match ended.into_iter().find(|it| !instances.contains(it)) {
                    Some(it) => Err(format!("{it} was stopped by a kill of {instances:?}")),
                    None => Ok(()),
                };
            }
            _ => return Ok(()),
        };
        expected.into_iter().try_for_each(|(app, expect)| check_precondition(taken, app, expect, force))
    }
}

fn check_precondition(taken: &AppliedEntry, app: &AppId, expect: Expect, force: bool) -> Result<(), String> {
    let there = taken.before.live_app(app).map(|it| it.current.version);
    let as_expected = match expect {
        Expect::Any => true,
        Expect::Absent => there.is_none(),
        Expect::Version(version) => there == Some(version),
    };
    if !as_expected {
        return Err(format!("{app} was changed with precondition {expect:?} while at {there:?}"));
    }
    let holder = |it: &cluster::State| it.app(app).and_then(|it| it.deployment);
    let (before, after) = (holder(&taken.before), holder(&taken.after));
    // A deployment may be superseded once all its instances have started, or if it is stuck on its own host port.
    let may_hand_over = taken.before.app(app).is_some_and(|it| {
        let own = || taken.before.instances_of(it).filter(|it| it.is_desired());
        let n_started = own().filter(|new| new.is_running() && it.is_current(new)).count();
        let is_observing =
            before.and_then(|it| taken.after.deployment(it)).is_some_and(|it| it.observes_until.is_some());
        (is_observing && n_started >= it.desired_count() as usize)
            || (it.status_history.declined && own().any(|old| !it.is_current(old)))
    });
    // One stuck app is enough for its whole deployment to be superseded.
    let has_stuck_sibling =
        taken.before.apps().any(|it| it.id != *app && it.deployment == before && it.status_history.declined);
    let lacks_image = taken.before.apps().any(|it| it.deployment == before && failed_to_pull(it));
    if !force && before.is_some() && after != before && !may_hand_over && !has_stuck_sibling && !lacks_image {
        return Err(format!("{app} moved from deployment {before:?} to {after:?} without force"));
    }
    Ok(())
}
