//! Control plane membership. The state records it, and the Raft configuration follows one change at a time.

use crate::apply::Applier;
use crate::command::{Principal, Rejected};
use crate::event::Event;
use model::{MEMBERS_MAX, Member};
use std::collections::BTreeMap;

impl Applier<'_> {
    /// Reserves an ID for a joining server. IDs are never reused.
    pub(crate) fn reserve_member_id(&mut self, id: u64) -> Result<(), Rejected> {
        if self.state.next_member() != Some(id) {
            return Err(Rejected::NoChange);
        }
        if self.state.members.len() >= MEMBERS_MAX {
            return Err(Rejected::TooManyMembers);
        }
        self.state.last_member = id;
        Ok(())
    }

    /// Adds servers or updates their addresses.
    pub(crate) fn add_members(&mut self, members: BTreeMap<u64, Member>) -> Result<(), Rejected> {
        let there = &self.state.members;
        let news: Vec<_> = members.into_iter().filter(|(id, it)| there.get(id) != Some(it)).collect();
        // The initial servers must be recorded first and together, because Raft ignores servers missing from the state.
        if news.is_empty() || (there.is_empty() && self.principal != Principal::Leader) {
            return Err(Rejected::NoChange);
        }
        if let Some((id, _)) = news.iter().find(|(id, _)| *id == 0 || self.state.former_members.contains(id)) {
            return Err(Rejected::FormerMember { member: *id });
        }
        let is_another = |id: &u64, it: &Member| there.get(id).is_some_and(|old| old.disk != 0 && old.disk != it.disk);
        if let Some((id, _)) = news.iter().find(|(id, it)| is_another(id, it)) {
            return Err(Rejected::LostDisk { member: *id });
        }
        if there.len() + news.iter().filter(|(id, _)| !there.contains_key(id)).count() > MEMBERS_MAX {
            return Err(Rejected::TooManyMembers);
        }
        for (id, member) in news {
            self.state.last_member = self.state.last_member.max(id);
            self.state.members.insert(id, member.clone());
            self.event(Event::MemberAdded { id, member });
        }
        Ok(())
    }

    /// Removes a server permanently. Its acknowledgements no longer count and its ID is never reused.
    pub(crate) fn remove_member(&mut self, id: u64) -> Result<(), Rejected> {
        if !self.state.members.contains_key(&id) {
            return Err(Rejected::NoMember { member: id });
        }
        if self.state.members.len() == 1 {
            return Err(Rejected::LastMember);
        }
        self.state.members.remove(&id);
        self.state.supported_formats.remove(&id);
        self.state.former_members.insert(id);
        self.event(Event::MemberRemoved { id });
        Ok(())
    }
}
