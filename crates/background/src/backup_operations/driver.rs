//! Follows one backup or verification to its end, and cleans up after one that ended early.

use super::start::{is_current_agent, record, send_backup, take_request};
use crate::agents::{StoreListing, query_agent, query_store};
use cluster::backups::progress::{self, AgentStatus, DELIVERY_MS, Step};
use cluster::{NodeId, Operation, OperationId, OperationKind, PathId, State};
use control::{ControlPlane, Freshness};
use model::operation::{BackupStage, OperationChange, OperationFailure, OperationOutcome};
use model::protocol::DataQuery;
use std::sync::Arc;
use std::time::Duration;

/// The limits of the interval at which the agent is asked. It grows with the age of the work.
const POLL_MS_MIN: u64 = 100;
const POLL_MS_MAX: u64 = 1_000;

/// The longest pause between two attempts to remove a void backup.
const DISCARD_MS_MAX: u64 = 10 * 60 * 1000;

/// How often a store may fail to list finished work before its operation fails.
const LISTING_ERRORS_MAX: u32 = 5;

pub(super) struct Driver {
    control: Arc<dyn ControlPlane>,
    id: OperationId,
    was_sent: bool,
    /// The agent has reported the work, so the request is no longer on its way.
    was_seen: bool,
    n_listing_errors: u32,
}

impl Driver {
    pub(super) fn new(control: Arc<dyn ControlPlane>, id: OperationId) -> Self {
        Self { control, id, was_sent: false, was_seen: false, n_listing_errors: 0 }
    }

    pub(super) async fn run(mut self) {
        while let Some(pause_ms) = self.advance().await {
            tokio::time::sleep(Duration::from_millis(pause_ms)).await;
        }
    }

    /// Takes the next step, and returns the pause before the one after it, if there is one.
    async fn advance(&mut self) -> Option<u64> {
        let state = self.control.view(Freshness::Local).await.ok()?;
        let operation = state.operation(self.id)?;
        let now = self.control.moment();
        let age_ms = now.since_ms(operation.since);
        let has_arrived = self.was_seen || age_ms >= DELIVERY_MS;
        if !operation.is_active() {
            return self
                .clean_up(&state, operation, has_arrived)
                .await
                .then_some((age_ms / 10).clamp(POLL_MS_MAX, DISCARD_MS_MAX));
        }
        let status = self.status(operation, has_arrived).await;
        self.was_seen |= status == AgentStatus::Working;
        match progress::next_step(&state, operation, &status, self.was_sent, now) {
            None => return Some((age_ms / 10).clamp(POLL_MS_MIN, POLL_MS_MAX)),
            Some(Step::Submit(change)) => record(&self.control, change).await,
            Some(Step::Send) => {
                // The listing took time, and this server may have been deposed.
                let state = self.control.view(Freshness::Linearizable).await.ok()?;
                let operation = state.operation(self.id).filter(|operation| operation.is_running())?;
                self.was_sent = true;
                if let Err(error) = send_backup(&self.control, &state, operation).await {
                    tracing::warn!(operation = %self.id, %error, "cannot start a queued backup");
                }
            }
            Some(Step::Evict) => {
                if let Some((node, take)) = take_request(&state, operation)
                    && take.due.is_none()
                    && is_current_agent(&state, &node)
                    && let Err(error) = query_store(&self.control, &node, DataQuery::Evict(Box::new(take))).await
                {
                    tracing::warn!(%node, error, "cannot remove old snapshots");
                }
                record(&self.control, OperationChange::Finish { id: self.id, failure: None }).await;
            }
        }
        Some(POLL_MS_MIN)
    }

    /// Asks the agent. It reads its store, which is slow and may cost a fee, only once the work has stopped.
    async fn status(&mut self, operation: &Operation, has_arrived: bool) -> AgentStatus {
        if operation.backup().is_some_and(|backup| backup.stage == BackupStage::Stored) {
            return AgentStatus::Done;
        }
        let Some((node, snapshot)) = operation.agent_node().zip(operation.snapshot()) else {
            return AgentStatus::Unreachable;
        };
        let Ok(attempts) =
            query_agent(&self.control, node, DataQuery::ListNamed(Vec::new())).await.map(StoreListing::from)
        else {
            return AgentStatus::Unreachable;
        };
        match AgentStatus::of(operation, &attempts.snapshots) {
            AgentStatus::Unknown if operation.kind == OperationKind::Verification && attempts.is_verifying => {
                AgentStatus::Working
            }
            AgentStatus::Unknown => self.stored_status(operation, node, snapshot.name, has_arrived).await,
            status => status,
        }
    }

    async fn stored_status(
        &mut self,
        operation: &Operation,
        node: &NodeId,
        name: PathId,
        has_arrived: bool,
    ) -> AgentStatus {
        let (status, error) =
            match query_agent(&self.control, node, DataQuery::ListNamed(vec![name])).await.map(StoreListing::from) {
                Ok(listing) => (AgentStatus::of(operation, &listing.snapshots), listing.incomplete),
                Err(error) => (AgentStatus::Unknown, Some(error)),
            };
        let is_unsent = operation.has_waited && !self.was_sent && !self.was_seen;
        let Some(error) = error.filter(|_| status == AgentStatus::Unknown && !is_unsent) else { return status };
        self.n_listing_errors += 1;
        // The work has stopped under its claims, so anything that it stored is sound and is kept.
        if has_arrived && self.n_listing_errors >= LISTING_ERRORS_MAX {
            AgentStatus::Failed(format!("cannot confirm it on node {node}: {error}"))
        } else {
            AgentStatus::Unreachable
        }
    }

    /// Stops the work of an operation that ended early, and removes a void backup. Returns whether to try again.
    async fn clean_up(&self, state: &State, operation: &Operation, has_arrived: bool) -> bool {
        let is_void = operation.backup().is_some_and(|backup| backup.stage == BackupStage::Void);
        let was_stopped = matches!(
            operation.outcome(),
            Some(OperationOutcome::Cancelled | OperationOutcome::Failed(OperationFailure::TimedOut))
        );
        let Some((node, snapshot)) =
            operation.agent_node().zip(operation.snapshot()).filter(|_| is_void || was_stopped)
        else {
            return false;
        };
        if is_current_agent(state, node)
            && let Err(error) = query_store(&self.control, node, DataQuery::Cancel(snapshot.clone())).await
        {
            tracing::debug!(%snapshot, %node, error, "cannot stop a backup or verification");
        }
        // Another node can reach the store of one that was removed, or else the backup is gone with it.
        let remover =
            if state.node(node).is_some() { Some(node.clone()) } else { self.control.queryable_nodes().pop() };
        let Some(node) = remover.filter(|_| is_void) else { return is_void };
        if query_store(&self.control, &node, DataQuery::Remove(snapshot.clone())).await.is_ok() && has_arrived {
            tracing::info!(%snapshot, "discarded a backup that had lost its claims");
            record(&self.control, OperationChange::Discarded(self.id)).await;
        }
        true
    }
}
