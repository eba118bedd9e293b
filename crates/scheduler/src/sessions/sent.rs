//! Tracks what a connection has sent, so that only changes go out, in frames of bounded size.

use super::PendingChanges;
use cluster::{InstanceId, NodeId, State, Version};
use model::protocol::{Assignment, ToAgent};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

/// Target size of an assignment message. One more assignment always fits in the frame, because a definition is at most
/// 1 MiB (one command) and its secrets at most 12 MiB.
pub const PART_BYTES: usize = 1 << 20;

/// Upper bound on an encoded ID's size.
const ID_BYTES: usize = 40;

/// The mutable inputs of an assignment: the stop grace period and whether the stop was repeated, if the instance must
/// stop, and the version whose policy it follows. The instance count is not one of them.
type AssignmentKey = (Option<(u64, bool)>, Version);

/// The assignments sent on one connection, and those still to send.
#[derive(Debug)]
pub struct SentAssignments {
    part_bytes: usize,
    instances: BTreeMap<InstanceId, AssignmentKey>,
    destroy: BTreeSet<InstanceId>,
    news: PendingChanges,
    first: InitialSet,
}

/// Progress of the initial set, which holds all assignments from one consistent state.
#[derive(Debug)]
enum InitialSet {
    Pending,
    Parts { state: Arc<State>, left: Vec<InstanceId> },
    Done,
}

impl Default for SentAssignments {
    fn default() -> Self {
        Self::in_parts_of(PART_BYTES)
    }
}

impl SentAssignments {
    /// Creates a tracker with a target message size of `part_bytes`.
    pub const fn in_parts_of(part_bytes: usize) -> Self {
        let news = PendingChanges { all: false, instances: BTreeSet::new(), reservations: false, orphans: false };
        Self { part_bytes, instances: BTreeMap::new(), destroy: BTreeSet::new(), news, first: InitialSet::Pending }
    }

    /// Returns whether the initial set is still incomplete.
    pub const fn is_new(&self) -> bool {
        !matches!(self.first, InitialSet::Done)
    }

    /// Adds pending changes.
    pub fn add_changes(&mut self, news: PendingChanges) {
        self.news.all |= news.all;
        self.news.reservations |= news.reservations;
        self.news.orphans |= news.orphans;
        self.news.instances.extend(news.instances);
    }

    /// Returns the next message for the node's agent. Call until it returns `None`. The initial set is sent even if it
    /// is empty.
    pub fn next(&mut self, state: &Arc<State>, node: &NodeId) -> Option<ToAgent> {
        if matches!(self.first, InitialSet::Pending) {
            let record = state.node(node).filter(|_| self.news.all)?;
            self.news.all = false;
            let mut left: Vec<InstanceId> = record.instances.iter().copied().collect();
            // Reversed because they are popped from the end.
            left.reverse();
            self.first = InitialSet::Parts { state: Arc::clone(state), left };
        }
        if let InitialSet::Parts { state, mut left } = std::mem::replace(&mut self.first, InitialSet::Done) {
            return Some(self.first_part(state, &mut left, node));
        }
        self.next_update(state, node)
    }

    fn first_part(&mut self, state: Arc<State>, left: &mut Vec<InstanceId>, node: &NodeId) -> ToAgent {
        let mut part = Part::new(self.part_bytes);
        while let Some(instance) = left.last()
            && part.has_capacity()
        {
            if let Some(instance) = state.instance(*instance) {
                self.instances.insert(instance.id, assignment_key(&state, instance));
                part.add(&state, state.assignment(instance));
            }
            left.pop();
        }
        let more = !left.is_empty();
        if !more {
            self.remove_orphans(&state, node, &mut part);
        }
        let destroy = if more { Vec::new() } else { self.reservations_to_destroy(&state, node) };
        let (generation, time) = (state.index(), state.time());
        if more {
            self.first = InitialSet::Parts { state, left: std::mem::take(left) };
        }
        ToAgent::Assign {
            generation,
            time,
            assignments: part.assignments,
            forget: Vec::new(),
            destroy,
            more,
            secrets: Vec::new(),
        }
    }

    fn next_update(&mut self, state: &State, node: &NodeId) -> Option<ToAgent> {
        if self.news.is_empty() {
            return None;
        }
        let record = state.node(node)?;
        if std::mem::take(&mut self.news.all) {
            self.news.reservations = true;
            self.news.orphans = true;
            self.news.instances.extend(record.instances.iter().chain(self.instances.keys()));
        }
        let is_pending_removal = |it: &InstanceId| record.orphans.get(it).is_some_and(|it| it.pending_removal);
        let mut part = Part::new(self.part_bytes);
        let mut forget = Vec::new();
        while part.has_capacity()
            && let Some(id) = self.news.instances.pop_first()
        {
            if let Some(instance) = state.instance(id).filter(|it| it.node == *node) {
                let known = assignment_key(state, instance);
                if self.instances.insert(id, known) != Some(known) {
                    part.add(state, state.assignment(instance));
                }
            } else if !is_pending_removal(&id) && self.instances.remove(&id).is_some() {
                part.bytes += ID_BYTES;
                forget.push(id);
            }
        }
        if std::mem::take(&mut self.news.orphans) {
            let is_gone = |it: &&InstanceId| !record.instances.contains(*it) && !is_pending_removal(it);
            let gone: Vec<InstanceId> = self.instances.keys().filter(is_gone).copied().collect();
            for id in gone {
                self.instances.remove(&id);
                forget.push(id);
            }
            self.remove_orphans(state, node, &mut part);
        }
        let destroy = if std::mem::take(&mut self.news.reservations) {
            self.reservations_to_destroy(state, node)
        } else {
            Vec::new()
        };
        let assignments = part.assignments;
        let nothing = assignments.is_empty() && forget.is_empty() && destroy.is_empty();
        let (generation, time) = (state.index(), state.time());
        (!nothing).then_some(ToAgent::Assign {
            generation,
            time,
            assignments,
            forget,
            destroy,
            more: false,
            secrets: Vec::new(),
        })
    }

    /// Adds removals of orphaned containers. They carry no definition, so they are few and small.
    fn remove_orphans(&mut self, state: &State, node: &NodeId, part: &mut Part) {
        for removal in state.node(node).into_iter().flat_map(|it| state.orphan_removals(it)) {
            if self
                .instances
                .insert(removal.instance, (Some((removal.kill_grace_ms, false)), Version::default()))
                .is_none()
            {
                part.add(state, removal);
            }
        }
    }

    /// Returns the reservations to destroy that have not been sent yet.
    fn reservations_to_destroy(&mut self, state: &State, node: &NodeId) -> Vec<InstanceId> {
        let pending_removal: BTreeSet<InstanceId> =
            state.node(node).into_iter().flat_map(|it| state.pending_volume_deletes(it)).collect();
        let news = pending_removal.difference(&self.destroy).copied().collect();
        self.destroy = pending_removal;
        news
    }
}

fn assignment_key(state: &State, instance: &cluster::Instance) -> AssignmentKey {
    let followed = state.app(&instance.app).and_then(|it| it.policy_version(instance));
    let stop = state.must_stop(instance).then(|| (state.kill_grace_ms(instance), instance.expedited));
    (stop, followed.map_or(Version::default(), |it| it.configured))
}

/// The assignments collected for one message.
struct Part {
    assignments: Vec<Assignment>,
    bytes: usize,
    bytes_max: usize,
}

impl Part {
    const fn new(bytes_max: usize) -> Self {
        Self { assignments: Vec::new(), bytes: 0, bytes_max }
    }

    const fn has_capacity(&self) -> bool {
        self.bytes < self.bytes_max
    }

    fn add(&mut self, state: &State, assignment: Assignment) {
        let secrets = state.secrets_to_deliver(&assignment).filter_map(|it| it.sealed).map(|it| it.as_bytes().len());
        self.bytes += size(&assignment) + secrets.sum::<usize>();
        self.assignments.push(assignment);
    }
}

/// Returns a value's encoded size.
fn size(value: &impl Serialize) -> usize {
    let mut count = Count(0);
    // Our types always encode, and one that did not would not be sent either.
    let _ = rmp_serde::encode::write_named(&mut count, value);
    count.0
}

struct Count(usize);

impl io::Write for Count {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0 += bytes.len();
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
