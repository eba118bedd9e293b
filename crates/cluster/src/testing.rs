//! What tests are made of, here and in the crates above: the feature `testing`.
//!
//! The plainest of each kind, with what Marathon takes where a definition is silent; a test changes what it is about.
//! Numbers of its own a test says itself.

pub mod histories;

pub use ::model::testing::{app, assignment, health_check, node, port};

use crate::command::{Command, Entry, Principal};
use crate::state::State;
use model::{ClusterId, Moment, Timestamp};

/// A cluster, `ClusterId(1)`, of so many such nodes.
///
/// # Panics
/// Its log is not accepted.
pub fn cluster_of(n: u64) -> State {
    let found = Command::Found { cluster: ClusterId(1) };
    let register = (0..n).map(|it| Command::Register { node: node(it) });
    let mut state = State::new();
    for (index, command) in (1..).zip(std::iter::once(found).chain(register)) {
        let (time, moment) = (Timestamp(index), Moment(index));
        let entry = Entry { index, time, moment, principal: Principal::Leader, command };
        state.apply(entry).expect("it is accepted");
    }
    state
}
