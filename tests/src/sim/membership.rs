//! Simulated membership changes.

use super::nodes::address_of;
use super::world::World;
use cluster::{Command, Member, State};
use std::collections::BTreeMap;

impl World {
    /// Returns the ids of all servers, including those that join later.
    pub(super) fn all_members(&self) -> impl Iterator<Item = u64> + use<> {
        1..=(self.options.n_members + self.options.n_joining) as u64
    }

    pub(super) fn initial_servers(&self) -> BTreeMap<u64, Member> {
        (1..=self.options.n_members as u64).map(|it| (it, member(it))).collect()
    }

    /// Returns the states of the current members.
    pub(super) fn states(&self) -> Vec<(u64, State)> {
        let all = self.servers.iter().filter_map(|(id, it)| it.state().map(|state| (*id, state.clone())));
        let mut all: Vec<_> = all.collect();
        let newest = all.iter().map(|it| &it.1).max_by_key(|it| it.index());
        let members: Vec<u64> = newest.into_iter().flat_map(|it| it.members().keys().copied()).collect();
        if members.is_empty() {
            let founders = self.initial_servers();
            all.retain(|(id, _)| founders.contains_key(id));
        } else {
            all.retain(|(id, _)| members.contains(id));
        }
        all
    }

    /// Adds a server that has not joined yet, or else removes one, as an operator would.
    pub(super) fn change_members(&mut self) {
        let Some((leader, state)) = self.any_leader() else { return };
        let there: Vec<u64> = state.members().keys().copied().collect();
        if there.is_empty() {
            return;
        }
        let new = self.all_members().find(|it| !there.contains(it) && !state.is_former_member(*it));
        let command = match new {
            Some(id) => Command::AddMembers { members: BTreeMap::from([(id, member(id))]) },
            // Never shrink below the initial size.
            None if there.len() > self.options.n_members => Command::RemoveMember { member: *self.rng.pick(&there) },
            None => return,
        };
        self.log(format_args!("an operator submits {command:?}"));
        self.submit_as_operator(leader, &command);
    }
}

/// Returns a server's membership record.
pub(super) fn member(id: u64) -> Member {
    Member { link: address_of(id), http: format!("m{id}:8080"), disk: id }
}
