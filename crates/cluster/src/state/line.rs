//! Who waits for what others hold, and whose turn it is.
//!
//! Whoever came first goes first; who waits for something else is not held up by that. Nothing of it is replicated: the
//! leader keeps it with the connections of those who wait, and a place is known by when it was taken, in the cluster's
//! own time, so that whoever comes again finds it at another leader too.

use crate::state::State;
use model::{DeploymentId, LockId, Moment};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

/// A place in the line: those that were taken earlier go first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// When it was taken.
    pub since: Moment,
    /// Tells apart those that were taken at once.
    pub n: u32,
}

/// What may hold an app against a change, and comes to an end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Holder {
    /// A deployment under way.
    Deployment(DeploymentId),
    /// Somebody's lock.
    Lock(LockId),
}

/// All who wait, each with what was in the way last.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Line {
    waiting: BTreeMap<Place, BTreeSet<Holder>>,
}

impl Holder {
    /// Whether it holds anything still.
    fn holds(self, state: &State) -> bool {
        match self {
            Self::Deployment(id) => state.deployment(id).is_some_and(|it| it.is_active()),
            Self::Lock(id) => state.lock(id).is_some(),
        }
    }
}

impl Line {
    /// Takes a place, or says what is in the way of the one who has it.
    pub fn wait(&mut self, place: Place, holders: impl IntoIterator<Item = Holder>) {
        self.waiting.insert(place, holders.into_iter().collect());
    }

    /// Gives a place up.
    pub fn leave(&mut self, place: Place) {
        self.waiting.remove(&place);
    }

    /// Whether somebody has this place.
    pub fn has(&self, place: Place) -> bool {
        self.waiting.contains_key(&place)
    }

    /// How many wait.
    pub fn len(&self) -> usize {
        self.waiting.len()
    }

    /// Whether nobody waits.
    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Whether it is the turn of this one: nothing is in its way any more, and it is not known of anybody who came earlier
    /// that the same is true. One after the other, so that the first takes what both want.
    pub fn is_turn(&self, place: Place, state: &State) -> bool {
        let is_free = |it: &BTreeSet<Holder>| !it.iter().any(|it| it.holds(state));
        self.waiting.get(&place).is_some_and(is_free) && !self.waiting.range(..place).any(|(_, it)| is_free(it))
    }

    /// How many go before this one, for what it waits for as well; with it.
    pub fn position(&self, place: Place) -> usize {
        let Some(own) = self.waiting.get(&place) else { return 1 };
        1 + self.waiting.range(..place).filter(|(_, it)| !it.is_disjoint(own)).count()
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.since.0, self.n)
    }
}

impl FromStr for Place {
    type Err = NoPlace;

    fn from_str(text: &str) -> Result<Self, NoPlace> {
        let (since, n) = text.split_once('-').ok_or(NoPlace)?;
        Ok(Self { since: Moment(since.parse().map_err(|_| NoPlace)?), n: n.parse().map_err(|_| NoPlace)? })
    }
}

/// A text is no place as one is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it is no place that was told")]
pub struct NoPlace;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::{Command, Entry, Expect, Principal};
    use crate::testing;
    use model::{AppId, ClusterId, Timestamp};
    use proptest::prelude::*;

    fn place(since: u64) -> Place {
        Place { since: Moment(since), n: 0 }
    }

    /// A cluster in which so many deployments are under way, each of its own app.
    fn deploying(n: usize) -> (State, Vec<DeploymentId>) {
        let mut state = testing::cluster_of(0);
        let mut ids = Vec::new();
        for n in 0..n {
            let command =
                Command::PutApps { apps: vec![(testing::app(&format!("/a{n}"), 0), Expect::Any)], force: false };
            ids.extend(apply(&mut state, command));
        }
        (state, ids)
    }

    fn apply(state: &mut State, command: Command) -> Option<DeploymentId> {
        let index = state.index() + 1;
        let (time, moment) = (Timestamp(index), Moment(index));
        state.apply(Entry { index, time, moment, principal: Principal::Leader, command }).unwrap().deployment
    }

    #[test]
    fn whoever_came_first_goes_first_and_holds_nobody_up_who_wants_something_else() {
        let (mut state, ids) = deploying(2);
        let [a, b] = [Holder::Deployment(ids[0]), Holder::Deployment(ids[1])];
        let mut line = Line::default();
        line.wait(place(10), [a]);
        line.wait(place(20), [a]);
        line.wait(place(30), [b]);
        line.wait(place(40), [Holder::Deployment(DeploymentId::derive(ClusterId(9), 9, 9))]);
        let turns = |line: &Line, state: &State| -> Vec<u64> {
            [10, 20, 30, 40].into_iter().filter(|it| line.is_turn(place(*it), state)).collect()
        };
        assert_eq!(turns(&line, &state), [40], "what nobody knows any more holds nothing");
        assert_eq!([10, 20, 30].map(|it| line.position(place(it))), [1, 2, 1]);
        line.leave(place(40));
        apply(&mut state, Command::Cancel { deployment: ids[1] });
        assert_eq!(turns(&line, &state), [30]);
        apply(&mut state, Command::Cancel { deployment: ids[0] });
        assert_eq!(turns(&line, &state), [10], "one after the other");
        // The first has taken it: now it is its deployment that is in the way.
        let next = Command::RestartApp { app: AppId::parse("/a0").unwrap(), force: false };
        let next = apply(&mut state, next).unwrap();
        line.leave(place(10));
        assert_eq!(turns(&line, &state), [20]);
        line.wait(place(20), [Holder::Deployment(next)]);
        assert_eq!(turns(&line, &state), [30]);
    }

    #[test]
    fn a_place_is_told_and_read() {
        let place = Place { since: Moment(812_345), n: 3 };
        assert_eq!(place.to_string(), "812345-3");
        assert_eq!("812345-3".parse(), Ok(place));
        for text in ["", "-", "812345", "812345-", "-3", "812345-99999999999", "a-3"] {
            assert_eq!(text.parse::<Place>(), Err(NoPlace), "{text}");
        }
    }

    proptest! {
        /// Whatever comes and goes, where somebody could go there is exactly one whose turn it is: nobody waits for nothing.
        #[test]
        fn there_is_one_turn_at_a_time(
            waits in prop::collection::vec((0..8_u64, prop::collection::vec(0..4_usize, 0..3)), 0..12),
            ended in prop::collection::vec(0..4_usize, 0..5),
        ) {
            let (mut state, ids) = deploying(4);
            let mut line = Line::default();
            for (since, holders) in waits {
                line.wait(place(since), holders.iter().map(|it| Holder::Deployment(ids[*it])));
            }
            for it in ended {
                if state.deployment(ids[it]).unwrap().is_active() {
                    apply(&mut state, Command::Cancel { deployment: ids[it] });
                }
            }
            let could_go = line.waiting.values().any(|it| it.iter().all(|it| !it.holds(&state)));
            let turns = line.waiting.keys().filter(|it| line.is_turn(**it, &state)).count();
            prop_assert_eq!(turns, usize::from(could_go));
        }
    }
}
