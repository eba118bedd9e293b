//! Checks that indexes, cluster time, versions, goals, conditions and assignment generations never go backwards. Also
//! checks that cluster time runs no faster than simulated time, and that timestamps are right when the clocks are.

use super::{Check, SimEvent, host_of};
use crate::sim::machine::AppliedEntry;
use cluster::{ClusterTime, Condition, Event, Goal, State, StopReason, Version};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// The highest values seen so far.
#[derive(Default)]
pub(super) struct Monotonicity {
    members: BTreeMap<u64, u64>,
    moment: ClusterTime,
    version: Version,
    generations: BTreeMap<String, u64>,
}

impl Check for Monotonicity {
    fn name(&self) -> &'static str {
        "monotonicity"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        match fact {
            SimEvent::Started { member, state, .. } => {
                self.set_index(*member, state);
                Ok(())
            }
            SimEvent::Applied { member, first, taken, lived_ms, wall } => {
                self.check_index(*member, taken.entry.index)?;
                if !first {
                    return Ok(());
                }
                self.check_time(taken, *lived_ms, wall.as_ref())?;
                check_instances(&taken.before, &taken.after)
            }
            // Entries without a command, such as a leader's first, do not advance the state's index.
            SimEvent::SnapshotInstalled { member, state } => {
                self.check_index(*member, state.index() + 1).map(|()| self.set_index(*member, state))
            }
            SimEvent::AssignmentsApplied { node, generation } => {
                let newest = self.generations.entry(host_of(node).to_owned()).or_default();
                if generation < newest {
                    return Err(format!("{node} applied generation {generation} after {newest}"));
                }
                *newest = *generation;
                Ok(())
            }
            _ => Ok(()),
        }
    }
}

impl Monotonicity {
    fn set_index(&mut self, member: u64, state: &State) {
        self.members.insert(member, state.index());
    }

    fn check_time(
        &mut self,
        taken: &AppliedEntry,
        lived_ms: u64,
        wall: Option<&RangeInclusive<u64>>,
    ) -> Result<(), String> {
        let moment = taken.after.moment();
        if moment < self.moment {
            return Err(format!("cluster time went back from {:?} to {moment:?}", self.moment));
        }
        // Cluster time starts at 1.
        if moment > ClusterTime(lived_ms + 1) {
            return Err(format!("cluster time is {moment:?} after only {lived_ms} ms"));
        }
        self.moment = moment;
        if let Some(wall) = wall.filter(|it| !it.contains(&taken.entry.time.0)) {
            return Err(format!("entry has timestamp {:?}, but the wall clocks show {wall:?}", taken.entry.time));
        }
        for event in taken.result.iter().flat_map(|it| &it.events) {
            let Event::DeploymentStarted { deployment } = event else { continue };
            if deployment.version <= self.version {
                return Err(format!("version {:?} was issued after {:?}", deployment.version, self.version));
            }
            self.version = deployment.version;
        }
        Ok(())
    }

    fn check_index(&mut self, member: u64, index: u64) -> Result<(), String> {
        match self.members.insert(member, index) {
            Some(before) if before >= index => Err(format!("server {member} went from index {before} to {index}")),
            _ => Ok(()),
        }
    }
}

fn check_instances(before: &State, after: &State) -> Result<(), String> {
    for new in after.instances() {
        let Some(old) = before.instance(new.id) else { continue };
        if std::sync::Arc::ptr_eq(old, new) {
            continue;
        }
        let goals = match (old.goal, new.goal) {
            // A stop on a lost node is withdrawn or confirmed later.
            (Goal::Run | Goal::Stop(StopReason::Lost), _) => true,
            (Goal::Stop(a), Goal::Stop(b)) => a == b,
            (Goal::Stop(_), Goal::Run) => false,
        };
        let far = |it: &Condition| match it {
            Condition::Staging => 0,
            Condition::Running => 1,
            Condition::Ended(_) => 2,
        };
        if !goals || far(&old.condition) > far(&new.condition) {
            return Err(format!(
                "instance {} went from {:?} {:?} to {:?} {:?}",
                new.id, old.goal, old.condition, new.goal, new.condition
            ));
        }
    }
    Ok(())
}
