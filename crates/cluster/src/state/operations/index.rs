//! Indexes over the operations, so that an entry visits only those of the apps that it changes.

use imbl::{OrdMap, OrdSet};
use model::operation::{BackupStage, OPERATIONS_KEPT, Subject};
use model::{DeploymentId, Operation, OperationId, OperationKind};

/// The most void backups that are remembered. They accumulate only while their stores cannot be reached.
const VOID_MAX: usize = 10_000;

#[derive(Clone, Debug, Default)]
pub(crate) struct OperationIndex {
    pub(super) active: OrdSet<OperationId>,
    pub(super) by_subject: OrdMap<Subject, OrdSet<OperationId>>,
    pub(super) by_deployment: OrdMap<DeploymentId, OrdSet<OperationId>>,
    pub(super) on_agents: OrdSet<OperationId>,
    pub(super) watched: OrdSet<OperationId>,
    pub(super) void: OrdSet<OperationId>,
    /// The other ended ones, in the order of their ends. Frequent kinds do not push out the history of rare ones.
    ended: OrdMap<OperationKind, OrdSet<(u64, OperationId)>>,
}

impl OperationIndex {
    pub(crate) fn of<'a>(operations: impl Iterator<Item = &'a Operation>) -> Self {
        let mut index = Self::default();
        operations.for_each(|operation| index.insert(operation));
        index
    }

    pub(crate) fn insert(&mut self, operation: &Operation) {
        let id = operation.id;
        if operation.backup().is_some_and(|backup| backup.stage == BackupStage::Void) {
            self.void.insert(id);
        } else if let Some(end) = &operation.end {
            self.ended.entry(operation.kind).or_default().insert((end.entry, id));
        } else {
            self.active.insert(id);
            for subject in operation.subjects() {
                self.by_subject.entry(subject.clone()).or_default().insert(id);
            }
            if let Some(deployment) = operation.deployment() {
                self.by_deployment.entry(deployment).or_default().insert(id);
            }
            if operation.is_restarting() || operation.kind == OperationKind::Drain {
                self.watched.insert(id);
            }
            if operation.kind.is_backup() || operation.kind == OperationKind::Verification {
                self.on_agents.insert(id);
            }
        }
    }

    /// Removes an active operation or a void backup. The others never change.
    pub(crate) fn remove(&mut self, operation: &Operation) {
        let id = operation.id;
        for ids in [&mut self.active, &mut self.on_agents, &mut self.watched, &mut self.void] {
            ids.remove(&id);
        }
        for subject in operation.subjects() {
            remove_from(&mut self.by_subject, subject, id);
        }
        if let Some(deployment) = operation.deployment() {
            remove_from(&mut self.by_deployment, &deployment, id);
        }
    }

    /// Removes and returns an operation that the history no longer has room for.
    pub(crate) fn take_surplus(&mut self, kind: OperationKind) -> Option<OperationId> {
        if self.void.len() > VOID_MAX {
            return self.void.remove_min();
        }
        let ended = self.ended.get_mut(&kind).filter(|ended| ended.len() > OPERATIONS_KEPT)?;
        ended.remove_min().map(|(_, id)| id)
    }
}

fn remove_from<K: Ord + Clone>(index: &mut OrdMap<K, OrdSet<OperationId>>, key: &K, id: OperationId) {
    let Some(ids) = index.get_mut(key) else { return };
    ids.remove(&id);
    if ids.is_empty() {
        index.remove(key);
    }
}
