//! Instances of several apps that fail their health checks at once: hardly each for itself.
//!
//! On a machine that is out of breath everybody fails, and so does everybody while a database is away. To replace all of
//! them at once has machines start what they could not serve anyway, and takes the rest of their breath. So a few are
//! replaced at a time; the others have the time to recover, and who does stays.

use crate::state::State;
use model::{App, Health, Instance, InstanceId, Moment, NodeId, StopReason};
use std::collections::{BTreeMap, BTreeSet};

/// From some that were replaced to the next ones: in this time a machine that was relieved of them answers again.
pub const PAUSE_MS: u64 = 10_000;

/// Fewer apps than that may fail each for itself, and fewer instances are soon replaced.
const APPS_MIN: u32 = 3;
const INSTANCES_MIN: u32 = 5;

/// Those who are asked how they are, on a node or in the whole cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Ward {
    /// So many have answered a health check, or failed to.
    pub checked: u32,
    /// So many of them fail.
    pub failing: u32,
    /// Of so many apps.
    pub apps: u32,
}

impl Ward {
    /// How many may be replaced at a time, where it is hardly each one's own fault; absent: all.
    pub fn at_once(self) -> Option<u32> {
        let is_general = self.apps >= APPS_MIN && self.failing >= INSTANCES_MIN && self.failing * 2 >= self.checked;
        is_general.then_some((self.checked / 20).max(1))
    }

    /// Those on a node; without one, all.
    fn of(state: &State, node: Option<&NodeId>) -> Self {
        let (mut ward, mut apps) = (Self::default(), BTreeSet::new());
        let mut count = |it: &'_ Instance, n: u32| {
            if it.is_wanted() && it.is_running() && it.health != Health::Unknown && !state.is_unreachable(it) {
                ward.checked += n;
                if it.health != Health::Healthy && !it.is_forgiven() {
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

/// Why one that is to be replaced is left for now, for people; absent: it is its own fault, as far as can be seen.
pub fn why_left(state: &State, app: &App, instance: &Instance) -> Option<String> {
    if instance.health != Health::Failed || app.is_turning() {
        return None;
    }
    let told = |Ward { checked, failing, apps }: Ward, place: &str| {
        format!(
            "{failing} of {checked} instances {place} fail at once, of {apps} apps, and are replaced a few at a time"
        )
    };
    let there = Ward::of(state, Some(&instance.node));
    if there.at_once().is_some() {
        return Some(told(there, &format!("on {}", instance.node)));
    }
    let all = Ward::of(state, None);
    all.at_once().map(|_| told(all, "of the cluster"))
}

/// A leader's memory of how many were replaced since when, by node where they are relieved; in the whole cluster, without one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Relief(BTreeMap<Option<NodeId>, (Moment, u32)>);

/// The wards as far as a plan has looked at them.
pub(crate) type Wards = BTreeMap<Option<NodeId>, Ward>;

impl Relief {
    /// Those among these that are left for now.
    pub(crate) fn hold(
        &mut self,
        state: &State,
        wards: &mut Wards,
        stops: &[(InstanceId, StopReason)],
        now: Moment,
    ) -> BTreeSet<InstanceId> {
        let failing = stops.iter().filter(|it| it.1 == StopReason::Unhealthy).filter_map(|it| state.instance(it.0));
        let mut held = BTreeSet::new();
        for instance in failing {
            // All apps are looked at only where several instances failed lately.
            let may_be_all = self.n_lately(None, now) + 1 >= INSTANCES_MIN;
            let places = [Some(&instance.node), None].into_iter().filter(|it| it.is_some() || may_be_all);
            let limits = places.filter_map(|place| {
                let ward = wards.entry(place.cloned()).or_insert_with(|| Ward::of(state, place));
                Some((place, ward.at_once()?))
            });
            let limits: BTreeMap<Option<&NodeId>, u32> = limits.collect();
            if limits.iter().any(|(place, limit)| self.n_lately(*place, now) >= *limit) {
                held.insert(instance.id);
                continue;
            }
            for place in limits.keys().copied().chain([None]).collect::<BTreeSet<_>>() {
                let n = self.n_lately(place, now);
                let since = self.0.get(&place.cloned()).filter(|_| n > 0).map_or(now, |it| it.0);
                self.0.insert(place.cloned(), (since, n + 1));
            }
        }
        held
    }

    /// How many were replaced there within the pause.
    fn n_lately(&self, place: Option<&NodeId>, now: Moment) -> u32 {
        self.0.get(&place.cloned()).filter(|it| now < it.0.plus_ms(PAUSE_MS)).map_or(0, |it| it.1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_that_fail_at_once_are_replaced_a_few_at_a_time() {
        // So many were asked, so many fail, of so many apps: so many go at a time.
        for (checked, failing, apps, at_once) in [
            // An app that is broken, however large it is, and two.
            (100, 100, 1, None),
            (100, 100, 2, None),
            // Some here and there.
            (4, 4, 4, None),
            (20, 9, 9, None),
            // A machine that is out of breath, small and large, and a cluster whose database is away.
            (5, 5, 3, Some(1)),
            (20, 10, 5, Some(1)),
            (60, 60, 20, Some(3)),
            (2_000, 1_500, 200, Some(100)),
        ] {
            assert_eq!(Ward { checked, failing, apps }.at_once(), at_once, "{checked} {failing} {apps}");
        }
    }
}
