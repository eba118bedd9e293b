//! Handles connections and assignments from the scheduler.

use super::{Agent, MAX_GONE};
use crate::tracked_instance::TrackedInstance;
use crate::{Container, Note, Output};
use model::catalog::GoneWriters;
use model::protocol::Assignment;
use model::{ClusterId, InstanceId, Timestamp};
use std::collections::BTreeSet;

impl Agent {
    pub(super) fn connect(&mut self, cluster: ClusterId) {
        (self.connected, self.is_revoked) = (true, false);
        (self.complete, self.orphans_reported, self.writers_reported) = (false, None, None);
        if self.cluster != Some(cluster) {
            self.cluster = Some(cluster);
            self.outputs.push(Output::Save);
        }
        self.instances.values_mut().for_each(TrackedInstance::on_reconnect);
        self.reporter.connected(self.instances.keys().copied());
        self.report_degraded();
    }

    /// Applies assignments. Returns `false` if they are stale.
    pub(super) fn assign(
        &mut self,
        generation: u64,
        orders: Vec<Assignment>,
        forget: &[InstanceId],
        complete: bool,
        now: Timestamp,
    ) -> bool {
        if generation < self.generation {
            // Never obey a control plane whose state is older than assignments already received.
            let known = self.generation;
            self.outputs.push(Output::Note(Note::Outdated { generation, known }));
            let reason = format!("stale assignments: received generation {generation} after generation {known}");
            self.outputs.push(Output::Reconnect { reason });
            return false;
        }
        self.generation = generation;
        if complete {
            self.republish = true;
            (self.has_synced, self.complete) = (true, true);
            let spoken_of: BTreeSet<InstanceId> = orders.iter().map(|it| it.instance).collect();
            for known in self.instances.values_mut().filter(|it| !spoken_of.contains(&it.id())) {
                // An instance that the cluster had already given up is not missing from its backup.
                let was_wanted = !known.orphan || known.missing_from_backup;
                known.missing_from_backup = was_wanted && self.gaps.iter().any(|it| it.contains(known.id()));
                known.orphan = true;
                self.dirty.insert(known.id());
            }
        }
        for assignment in orders {
            self.apply_assignment(assignment, now);
        }
        for instance in forget {
            self.forget(*instance);
        }
        self.registrations_stale = true;
        self.outputs.push(Output::Save);
        true
    }

    /// Records the departed agents whose Consul registrations this agent must delete.
    pub(super) fn set_gone_writers(&mut self, gone: GoneWriters) {
        let gone = if gone.writers.is_empty() { GoneWriters::default() } else { gone };
        if self.gone_writers != gone {
            self.gone_writers = gone;
            self.registrations_stale = true;
        }
    }

    pub(super) fn apply_assignment(&mut self, assignment: Assignment, now: Timestamp) {
        let instance = assignment.instance;
        self.dirty.insert(instance);
        self.reporter.changed(instance);
        let Some(known) = self.instances.get_mut(&instance) else {
            let strange = self.quarantined.remove(&instance).is_some();
            let absent = (self.daemon.listed && !strange).then_some(Container::Absent);
            self.instances.insert(instance, TrackedInstance::new(assignment, absent));
            if strange || self.daemon.listed {
                self.confirm_absence(instance);
            }
            return;
        };
        known.orphan = false;
        known.confirmed = true;
        // A stop is final.
        if assignment.stop || !known.assignment.stop {
            if assignment.stop && !known.assignment.stop {
                known.tries = 0;
                known.retry_at = now;
            }
            known.update_assignment(assignment);
        }
        if !known.assignment.stop {
            known.redefine_checks(now);
        }
        self.confirm_absence(instance);
    }

    /// Inspects a previously running or orphaned container before treating it as gone.
    pub(super) fn confirm_absence(&mut self, instance: InstanceId) {
        let Some(known) = self.instances.get_mut(&instance) else { return };
        let lost = matches!(known.container, Some(Container::Absent))
            && known.assignment.started
            && !known.assignment.stop
            && known.ended.is_none();
        if lost {
            known.container = None;
        }
        if known.container.is_none() && self.daemon.listed {
            self.inspect(instance);
        }
    }

    pub(super) fn forget(&mut self, instance: InstanceId) {
        let Some(known) = self.instances.get_mut(&instance) else { return };
        if matches!(known.container, Some(Container::Absent)) && known.busy.is_none() {
            self.drop_instance(instance);
        } else {
            known.orphan = true;
        }
    }

    pub(super) fn drop_instance(&mut self, instance: InstanceId) {
        self.reporter.forget(instance);
        self.dirty.remove(&instance);
        if let Some(known) = self.instances.remove(&instance)
            && known.assignment.stop
        {
            self.gone.insert(instance, Assignment { spec: None, ..known.assignment });
            if self.gone.len() > MAX_GONE {
                self.gone.pop_first();
            }
        }
        self.outputs.push(Output::Save);
    }
}
