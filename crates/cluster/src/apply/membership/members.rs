//! Who belongs to the control plane. The log says it; raft follows, one change after another.

use crate::apply::Changing;
use crate::command::{Principal, Rejected};
use crate::event::Event;
use model::{MEMBERS_MAX, Member};
use std::collections::BTreeMap;

impl Changing<'_> {
    /// Gives a number to somebody who is to be a member: each is given once.
    pub(crate) fn invite_member(&mut self, id: u64) -> Result<(), Rejected> {
        if self.state.next_member() != Some(id) {
            return Err(Rejected::Nothing);
        }
        if self.state.members.len() >= MEMBERS_MAX {
            return Err(Rejected::TooManyMembers);
        }
        self.state.last_member = id;
        Ok(())
    }

    /// Members come, or are reached elsewhere.
    pub(crate) fn add_members(&mut self, members: BTreeMap<u64, Member>) -> Result<(), Rejected> {
        let there = &self.state.members;
        let news: Vec<_> = members.into_iter().filter(|(id, it)| there.get(id) != Some(it)).collect();
        // Who founded the cluster is said first, and all at once: to whoever is not in the state raft listens no more.
        if news.is_empty() || (there.is_empty() && self.principal != Principal::Leader) {
            return Err(Rejected::Nothing);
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

    /// A member goes for good: what it had acknowledged is not to be counted on, and its number is not given again.
    pub(crate) fn remove_member(&mut self, id: u64) -> Result<(), Rejected> {
        if !self.state.members.contains_key(&id) {
            return Err(Rejected::NoMember { member: id });
        }
        if self.state.members.len() == 1 {
            return Err(Rejected::LastMember);
        }
        self.state.members.remove(&id);
        self.state.readers.remove(&id);
        self.state.former_members.insert(id);
        self.event(Event::MemberRemoved { id });
        Ok(())
    }
}
