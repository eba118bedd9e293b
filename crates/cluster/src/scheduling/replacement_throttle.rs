//! Throttles replacements when instances of several apps fail their health checks together.
//!
//! That happens when a node is overloaded or a shared database is down. Replacing them all at once would only add load,
//! so a few are replaced at a time. Instances that recover in the meantime are kept.

use crate::state::State;
use model::{App, ClusterTime, Health, Instance, InstanceId, NodeId, StopReason};
use std::collections::{BTreeMap, BTreeSet};

/// Pause between batches of replacements, long enough for an overloaded node to recover.
pub const PAUSE_MS: u64 = 10_000;

/// With fewer apps the failures may be unrelated; fewer instances are quick to replace.
const APPS_MIN: u32 = 3;
const INSTANCES_MIN: u32 = 5;

/// Health check results for one node or the whole cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HealthTally {
    /// Instances with a health check result.
    pub checked: u32,
    /// Instances that are failing.
    pub failing: u32,
    /// Apps that have failing instances.
    pub apps: u32,
}

impl HealthTally {
    /// Returns how many instances may be replaced at a time, or `None` if the failures look unrelated.
    pub fn batch_size(self) -> Option<u32> {
        let is_general = self.apps >= APPS_MIN && self.failing >= INSTANCES_MIN && self.failing * 2 >= self.checked;
        is_general.then_some((self.checked / 20).max(1))
    }

    /// Counts the instances on `node`, or in the whole cluster if it is `None`.
    fn of(state: &State, node: Option<&NodeId>) -> Self {
        let (mut ward, mut apps) = (Self::default(), BTreeSet::new());
        let mut count = |it: &'_ Instance, n: u32| {
            if it.is_desired() && it.is_running() && it.health != Health::Unknown && !state.is_unreachable(it) {
                ward.checked += n;
                if it.health != Health::Healthy && !it.is_below_threshold() {
                    ward.failing += n;
                    apps.insert(it.app.clone());
                }
            }
        };
        if let Some(node) = node {
            let there = state.node(node).into_iter().flat_map(|it| state.instances_on(it));
            there.for_each(|it| count(it, 1));
        } else {
            let kinds = state.apps().flat_map(|it| state.kinds(&it.id));
            kinds.for_each(|(_, members, one)| count(one, members.ids().len() as u32));
        }
        ward.apps = apps.len() as u32;
        ward
    }
}

/// Returns a message that explains why an unhealthy instance's replacement is throttled, if it is.
pub fn throttle_reason(state: &State, app: &App, instance: &Instance) -> Option<String> {
    if instance.health != Health::Failed || app.is_rolling_out() {
        return None;
    }
    let reported = |HealthTally { checked, failing, apps }: HealthTally, place: &str| {
        format!(
            "{failing} of {checked} instances {place} are failing across {apps} apps, so they are replaced a few at \
             a time"
        )
    };
    let there = HealthTally::of(state, Some(&instance.node));
    if there.batch_size().is_some() {
        return Some(reported(there, &format!("on {}", instance.node)));
    }
    let all = HealthTally::of(state, None);
    all.batch_size().map(|_| reported(all, "in the cluster"))
}

/// The leader's record of recent replacements, per throttled node and (key `None`) cluster-wide.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ReplacementThrottle(BTreeMap<Option<NodeId>, (ClusterTime, u32)>);

/// Tallies cached during one planning pass.
pub(crate) type HealthTallies = BTreeMap<Option<NodeId>, HealthTally>;

impl ReplacementThrottle {
    /// Returns the instances in `stops` whose replacement must wait.
    pub(crate) fn throttle(
        &mut self,
        state: &State,
        wards: &mut HealthTallies,
        stops: &[(InstanceId, StopReason)],
        now: ClusterTime,
    ) -> BTreeSet<InstanceId> {
        let failing = stops.iter().filter(|it| it.1 == StopReason::Unhealthy).filter_map(|it| state.instance(it.0));
        let mut held = BTreeSet::new();
        for instance in failing {
            // Scan all apps only if several instances failed recently.
            let may_be_all = self.recent_count(None, now) + 1 >= INSTANCES_MIN;
            let places = [Some(&instance.node), None].into_iter().filter(|it| it.is_some() || may_be_all);
            let limits = places.filter_map(|place| {
                let ward = wards.entry(place.cloned()).or_insert_with(|| HealthTally::of(state, place));
                Some((place, ward.batch_size()?))
            });
            let limits: BTreeMap<Option<&NodeId>, u32> = limits.collect();
            if limits.iter().any(|(place, limit)| self.recent_count(*place, now) >= *limit) {
                held.insert(instance.id);
                continue;
            }
            for place in limits.keys().copied().chain([None]).collect::<BTreeSet<_>>() {
                let n = self.recent_count(place, now);
                let since = self.0.get(&place.cloned()).filter(|_| n > 0).map_or(now, |it| it.0);
                self.0.insert(place.cloned(), (since, n + 1));
            }
        }
        held
    }

    /// Returns the number of replacements within the current pause.
    fn recent_count(&self, place: Option<&NodeId>, now: ClusterTime) -> u32 {
        self.0.get(&place.cloned()).filter(|it| now < it.0.plus_ms(PAUSE_MS)).map_or(0, |it| it.1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn throttles_replacement_of_correlated_failures() {
        // Columns: checked, failing, apps, batch size.
        for (checked, failing, apps, max_concurrent) in [
            // One or two broken apps, of any size.
            (100, 100, 1, None),
            (100, 100, 2, None),
            // Scattered failures.
            (4, 4, 4, None),
            (20, 9, 9, None),
            // A small and a large overloaded node, and a cluster whose database is down.
            (5, 5, 3, Some(1)),
            (20, 10, 5, Some(1)),
            (60, 60, 20, Some(3)),
            (2_000, 1_500, 200, Some(100)),
        ] {
            assert_eq!(
                HealthTally { checked, failing, apps }.batch_size(),
                max_concurrent,
                "{checked} {failing} {apps}"
            );
        }
    }
}
