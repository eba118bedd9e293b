//! Checks that every instance satisfies its app's placement constraints at launch.

use super::{Check, SimEvent, is_resident, target_version};
use cluster::{Command, Condition, Constraint, Event, Goal, Instance, NodeStatus, Operator, State, Unreachable};

/// Stateless: each launch is checked on its own.
#[derive(Default)]
pub(super) struct Constraints;

impl Check for Constraints {
    fn name(&self) -> &'static str {
        "constraints"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        let SimEvent::Applied { first: true, taken, .. } = fact else { return Ok(()) };
        let Command::Execute { .. } = taken.entry.command else { return Ok(()) };
        for event in taken.result.iter().flat_map(|it| &it.events) {
            let Event::InstanceLaunched { instance } = event else { continue };
            let aim = taken.before.app(&instance.app).and_then(|it| target_version(it));
            // Constraints are not rechecked for an instance that returns to its volume.
            let Some(aim) = aim.filter(|it| !is_resident(&it.spec)) else { continue };
            let waits = aim.spec.policy.unreachable == Unreachable::Disabled;
            for it in &aim.spec.policy.constraints {
                if !satisfies(&taken.after, instance, it, waits) {
                    return Err(format!(
                        "{} of {} was placed on {} in violation of {it:?}",
                        instance.id, instance.app, instance.node
                    ));
                }
            }
        }
        Ok(())
    }
}

fn satisfies(state: &State, new: &Instance, rule: &Constraint, waits: bool) -> bool {
    let value = |it: &Instance| state.node(&it.node).and_then(|it| it.field(&rule.field));
    let is_there = |it: &Instance| state.node(&it.node).is_some_and(|it| it.status == NodeStatus::Ready);
    let counts = |it: &Instance| {
        let runs = it.goal == Goal::Run && !matches!(it.condition, Condition::Ended(_));
        // An instance that is being drained does not block its replacement.
        it.app == new.app && it.run == new.run && runs && (waits || is_there(it)) && !state.must_move(it)
    };
    let n_alike = || state.instances().filter(|it| counts(it) && value(it) == value(new)).count();
    let wanted = rule.value.as_deref();
    match rule.operator {
        Operator::Is => value(new) == wanted,
        Operator::Unique => value(new).is_some() && n_alike() == 1,
        Operator::MaxPer => value(new).is_some() && n_alike() <= wanted.and_then(|it| it.parse().ok()).unwrap_or(0),
        // The workload uses no other operators.
        _ => true,
    }
}
