//! Queries about operations (`docs/explanation/design/operations.md`).

mod backups;
mod claims;
pub(crate) mod conflicts;
mod deadlines;
mod gates;
pub(crate) mod index;
mod restarts;
pub(crate) mod rule;

use crate::state::State;
use model::operation::{Subject, Work};
use model::{AppId, DeploymentId, Operation, OperationId, OperationKind};
use std::sync::Arc;

impl State {
    pub fn operation(&self, id: OperationId) -> Option<&Arc<Operation>> {
        self.operations.get(&id)
    }

    /// Returns the active and the retained operations, oldest first.
    pub fn operations(&self) -> impl DoubleEndedIterator<Item = &Arc<Operation>> {
        self.operations.values()
    }

    /// Returns the waiting and running operations, oldest first.
    pub fn active_operations(&self) -> impl Iterator<Item = &Arc<Operation>> {
        self.lookups.operations.active.iter().filter_map(|id| self.operations.get(id))
    }

    /// Returns the active operations that change or claim an app, oldest first.
    pub fn operations_of<'a>(&'a self, app: &AppId) -> impl Iterator<Item = &'a Arc<Operation>> + use<'a> {
        self.operations_on(&app.into())
    }

    /// Returns the active backups and verifications, which the leader drives.
    pub fn agent_operations(&self) -> impl Iterator<Item = &Arc<Operation>> {
        self.lookups.operations.on_agents.iter().filter_map(|id| self.operations.get(id))
    }

    /// Returns the backups that lost their claims, and may still be in a store.
    pub fn void_backups(&self) -> impl Iterator<Item = &Arc<Operation>> {
        self.lookups.operations.void.iter().filter_map(|id| self.operations.get(id))
    }

    /// Returns the app's import that waits for its turn.
    pub fn queued_import(&self, app: &AppId) -> Option<&Arc<Operation>> {
        self.operations_of(app).find(|operation| matches!(operation.work, Work::QueuedImport { .. }))
    }

    /// Returns the active operation of this kind that changes a subject, unless only a restart remains.
    pub fn operation_for(&self, kind: OperationKind, subject: impl Into<Subject>) -> Option<&Arc<Operation>> {
        let subject = subject.into();
        self.operations_on(&subject)
            .find(|operation| operation.kind == kind && operation.subject == subject && !operation.is_restarting())
    }

    /// Returns the active operations whose end depends on more than their subject.
    pub(crate) fn watched_operations(&self) -> impl Iterator<Item = &Arc<Operation>> {
        self.lookups.operations.watched.iter().filter_map(|id| self.operations.get(id))
    }

    pub(crate) fn operations_on<'a>(&'a self, subject: &Subject) -> impl Iterator<Item = &'a Arc<Operation>> + use<'a> {
        self.lookups.operations.by_subject.get(subject).into_iter().flatten().filter_map(|id| self.operations.get(id))
    }

    /// Returns a deployment's own operation and its active parts.
    pub(crate) fn operations_in(&self, deployment: DeploymentId) -> impl Iterator<Item = &Arc<Operation>> {
        let ids = self.lookups.operations.by_deployment.get(&deployment);
        ids.into_iter().flatten().filter_map(|id| self.operations.get(id))
    }

    pub(crate) fn release_in(&self, deployment: DeploymentId) -> Option<&Arc<Operation>> {
        self.operations_in(deployment).find(|operation| operation.kind == OperationKind::Release)
    }
}
