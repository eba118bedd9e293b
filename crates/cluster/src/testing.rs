//! Test fixtures for this crate and its dependents, behind the `testing` feature.
//!
//! Each is the simplest value of its kind, with Marathon's defaults. A test should set the values that it depends on.

pub mod database;
pub mod histories;

pub use crate::state::operations::rule::hooks as conflicts;
pub use ::model::testing::{app, assignment, health_check, node, port};

use crate::command::{Command, Entry, Principal};
use crate::state::State;
use model::{ClusterId, ClusterTime, Timestamp};

/// Returns cluster `ClusterId(1)` with `n` such nodes.
///
/// # Panics
/// Panics if a command is rejected.
pub fn cluster_of(n: u64) -> State {
    let found = Command::Bootstrap { cluster: ClusterId(1) };
    let register = (0..n).map(|it| Command::Register { node: node(it) });
    let mut state = State::new();
    for (index, command) in (1..).zip(std::iter::once(found).chain(register)) {
        let (time, moment) = (Timestamp(index), ClusterTime(index));
        let entry = Entry { index, time, moment, principal: Principal::Leader, command };
        state.apply(entry).expect("the command is accepted");
    }
    state
}
