//! Checks that indexes, cluster time, versions, goals, conditions and assignment generations never go backwards. Also
//! checks that cluster time runs no faster than simulated time, and that timestamps are right when the clocks are.

use super::{Check, Fact, home};
use crate::sim::machine::Taken;
use cluster::{Condition, Event, Goal, Moment, State, Version};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// The highest values seen so far.
#[derive(Default)]
pub(super) struct Monotony {
    members: BTreeMap<u64, u64>,
    moment: Moment,
    version: Version,
    generations: BTreeMap<String, u64>,
}

impl Check for Monotony {
    fn name(&self) -> &'static str {
        "monotonicity"
    }

    fn see(&mut self, fact: &Fact<'_>) -> Result<(), String> {
        match fact {
            Fact::Started { member, state, .. } => {
                self.at(*member, state);
                Ok(())
            }
            Fact::Applied { member, first, taken, lived_ms, wall } => {
                self.forward(*member, taken.entry.index)?;
                if !first {
                    return Ok(());
                }
                self.time(taken, *lived_ms, wall.as_ref())?;
                onward(&taken.before, &taken.after)
            }
            // Entries without a command, such as a leader's first, do not advance the state's index.
            Fact::Replaced { member, state } => {
                self.forward(*member, state.index() + 1).map(|()| self.at(*member, state))
            }
            Fact::Obeyed { node, generation } => {
                let newest = self.generations.entry(home(node).to_owned()).or_default();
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

impl Monotony {
    fn at(&mut self, member: u64, state: &State) {
        self.members.insert(member, state.index());
    }

    fn time(&mut self, taken: &Taken, lived_ms: u64, wall: Option<&RangeInclusive<u64>>) -> Result<(), String> {
        let moment = taken.after.moment();
        if moment < self.moment {
            return Err(format!("cluster time went back from {:?} to {moment:?}", self.moment));
        }
        // Cluster time starts at 1.
        if moment > Moment(lived_ms + 1) {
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

    fn forward(&mut self, member: u64, index: u64) -> Result<(), String> {
        match self.members.insert(member, index) {
            Some(before) if before >= index => Err(format!("server {member} went from index {before} to {index}")),
            _ => Ok(()),
        }
    }
}

fn onward(before: &State, after: &State) -> Result<(), String> {
    for new in after.instances() {
        let Some(old) = before.instance(new.id) else { continue };
        if std::sync::Arc::ptr_eq(old, new) {
            continue;
        }
        let goals = match (old.goal, new.goal) {
            (Goal::Stop(a), Goal::Stop(b)) => a == b,
            (Goal::Stop(_), Goal::Run) => false,
            (Goal::Run, _) => true,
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
