//! Starts a backup or verification for a user or a schedule: first its record, then the agent's work.

use crate::agents::{Agents, query_store};
use cluster::backups::{self, progress};
use cluster::state::format_version::OPERATIONS;
use cluster::{AppId, Applied, Command, NodeId, Operation, OperationId, Principal, State};
use control::{ControlPlane, Freshness, SubmitError};
use futures::future::BoxFuture;
use model::operation::{BackupRequest, OperationChange, OperationFailure, OperationOutcome, VerificationRequest};
use model::protocol::{DataQuery, TakeSnapshotRequest, VerifyRequest};
use std::sync::Arc;

/// A way to reach both the agents and the log.
pub trait Coordinator: Agents {
    fn propose(&self, principal: Principal, command: Command) -> BoxFuture<'_, Result<Applied, SubmitError>>;
}

impl Coordinator for Arc<dyn ControlPlane> {
    fn propose(&self, principal: Principal, command: Command) -> BoxFuture<'_, Result<Applied, SubmitError>> {
        self.submit(principal, command)
    }
}

/// Why a backup or verification did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Submit(#[from] SubmitError),
    #[error("{reason}")]
    Failed { reason: String },
}

/// Starts or queues a backup. Returns its operation, unless the cluster's format version has none.
///
/// # Errors
///
/// Fails if the table of conflicts refuses it, or if its agent does not accept it.
pub async fn start_backup(
    cluster: &impl Coordinator,
    principal: Principal,
    node: &NodeId,
    take: TakeSnapshotRequest,
) -> Result<Option<OperationId>, StartError> {
    let Some(id) = begin(cluster, principal, OperationChange::BeginBackup(BackupRequest::from(&take))).await? else {
        return send(cluster, None, node, DataQuery::Take(Box::new(take))).await;
    };
    let state = cluster.cluster_state(Freshness::Linearizable).await;
    let Some((state, operation)) = state.as_deref().and_then(|state| Some((state, state.operation(id)?))) else {
        return Err(SubmitError::Unknown { why: "the leader has changed".to_owned() }.into());
    };
    if let Some(reason) = operation.outcome().and_then(OperationOutcome::reason) {
        return Err(StartError::Failed { reason: format!("cannot take a snapshot of {}: {reason}", take.app) });
    }
    if operation.has_waited { Ok(Some(id)) } else { send_backup(cluster, state, operation).await }
}

/// Starts a verification. Returns its operation, unless the cluster's format version has none.
///
/// # Errors
///
/// Fails if the node is running another one, or if its agent does not accept it.
pub async fn start_verification(
    cluster: &impl Coordinator,
    principal: Principal,
    app: AppId,
    verify: VerifyRequest,
) -> Result<Option<OperationId>, StartError> {
    let node = verify.node.clone();
    let request = VerificationRequest { app, snapshot: verify.snapshot.clone(), node: node.clone(), at: verify.at };
    let id = begin(cluster, principal, OperationChange::BeginVerification(request)).await?;
    send(cluster, id, &node, DataQuery::Verify(Box::new(verify))).await
}

/// Asks the agent for a backup that has its claims.
pub(super) async fn send_backup(
    cluster: &impl Coordinator,
    state: &State,
    operation: &Operation,
) -> Result<Option<OperationId>, StartError> {
    let Some((node, mut take)) = take_request(state, operation) else {
        return Err(StartError::Failed { reason: format!("{} was removed", operation.subject) });
    };
    // This snapshot may yet lose its claims, so it must not replace an older one before it is confirmed.
    take.keep = if is_current_agent(state, &node) { u32::MAX } else { take.keep.saturating_add(1) };
    send(cluster, Some(operation.id), &node, DataQuery::Take(Box::new(take))).await
}

pub(super) fn take_request(state: &State, operation: &Operation) -> Option<(NodeId, TakeSnapshotRequest)> {
    let backup = operation.backup()?;
    let source = backup.source.as_ref()?;
    Some((source.node.clone(), backups::take_request(state, &backup.request, source)?))
}

/// Returns whether a node's agent knows [`DataQuery::Cancel`] and [`DataQuery::Evict`].
pub(super) fn is_current_agent(state: &State, node: &NodeId) -> bool {
    state.node(node).is_some_and(|node| node.description.lists_snapshots_by_name())
}

/// Submits a change as the leader. After a failure, the driver decides again from the record.
pub(super) async fn record(cluster: &impl Coordinator, change: OperationChange) {
    if let Err(error) = cluster.propose(Principal::Leader, Command::ChangeOperation { change: Box::new(change) }).await
    {
        tracing::debug!(%error, "cannot record the progress of a backup or verification");
    }
}

async fn begin(
    cluster: &impl Coordinator,
    principal: Principal,
    change: OperationChange,
) -> Result<Option<OperationId>, SubmitError> {
    if cluster.cluster_state(Freshness::Local).await.is_some_and(|state| !state.supports(OPERATIONS)) {
        return Ok(None);
    }
    Ok(cluster.propose(principal, Command::ChangeOperation { change: Box::new(change) }).await?.operation)
}

async fn send(
    cluster: &impl Coordinator,
    id: Option<OperationId>,
    node: &NodeId,
    query: DataQuery,
) -> Result<Option<OperationId>, StartError> {
    let Err(reason) = query_store(cluster, node, query).await else { return Ok(id) };
    if let Some(id) = id {
        let failure = Some(OperationFailure::NotStarted(progress::shorten(&reason)));
        record(cluster, OperationChange::Finish { id, failure }).await;
    }
    Err(StartError::Failed { reason })
}
