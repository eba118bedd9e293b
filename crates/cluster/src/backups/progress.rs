//! Decides the leader's next step for a backup or verification, and what a listing may show of one.
//!
//! The record and the agent's listing are all that this needs, so a new leader continues where the old one stopped.

use crate::state::State;
use model::operation::{BackupStage, OperationChange, OperationFailure, Work};
use model::protocol::DataState;
use model::{ClusterTime, DataSnapshot, Operation, Verification, VerificationOutcome};

/// How long a request may be on its way to the agent. It exceeds the time after which the sender gives up.
pub const DELIVERY_MS: u64 = 15_000;

/// The most bytes of an agent's error that are stored.
const ERROR_BYTES_MAX: usize = 2_000;

/// What an agent reports about the work of an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AgentStatus {
    /// It did not respond, or could not read its store.
    Unreachable,
    /// It has no trace of the work.
    Unknown,
    Working,
    Done,
    Failed(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Send the request to the agent.
    Send,
    /// Have the agent remove the snapshots that this one replaces, and then finish the operation.
    Evict,
    Submit(OperationChange),
}

impl AgentStatus {
    /// Reads the status from an agent's listing.
    pub fn of(operation: &Operation, listed: &[(DataSnapshot, DataState)]) -> Self {
        let id = operation.snapshot();
        let Some((snapshot, state)) = listed.iter().find(|(snapshot, _)| Some(snapshot.id()) == id) else {
            return Self::Unknown;
        };
        if let Work::Verification(request) = &operation.work {
            let latest = snapshot.latest_verification().filter(|latest| latest.started >= request.at);
            return latest.map_or(Self::Unknown, |latest| match &latest.outcome {
                VerificationOutcome::Running => Self::Working,
                VerificationOutcome::Passed | VerificationOutcome::Readable(_) => Self::Done,
                VerificationOutcome::Failed(error) | VerificationOutcome::Skipped(error) => Self::Failed(error.clone()),
            });
        }
        match state {
            DataState::Making => Self::Working,
            DataState::Kept => Self::Done,
            DataState::Failed(error) | DataState::Broken(error) => Self::Failed(error.clone()),
        }
    }
}

/// Returns the next step for an active operation. `was_sent` is whether this leader has taken [`Step::Send`] for it.
///
/// The request of an operation that never waited is sent by the server that submitted it.
pub fn next_step(
    state: &State,
    operation: &Operation,
    status: &AgentStatus,
    was_sent: bool,
    now: ClusterTime,
) -> Option<Step> {
    let id = operation.id;
    let finish = |failure| Some(Step::Submit(OperationChange::Finish { id, failure }));
    match (status, operation.backup()) {
        (_, Some(backup)) if backup.stage == BackupStage::Stored => Some(Step::Evict),
        (AgentStatus::Done, Some(_)) => Some(Step::Submit(OperationChange::Stored(id))),
        (AgentStatus::Done, None) => finish(None),
        (AgentStatus::Failed(error), _) => finish(Some(OperationFailure::Reported(shorten(error)))),
        _ if state.operation_deadline(operation).is_some_and(|deadline| deadline <= now) => {
            finish(Some(OperationFailure::TimedOut))
        }
        (AgentStatus::Unknown, _) if operation.is_running() && operation.has_waited && !was_sent => Some(Step::Send),
        (AgentStatus::Unknown, _) if operation.is_running() && now.since_ms(operation.since) >= DELIVERY_MS => {
            finish(Some(OperationFailure::Interrupted))
        }
        _ => None,
    }
}

/// Cuts an agent's error to the length that is stored.
pub fn shorten(error: &str) -> String {
    error[..error.floor_char_boundary(ERROR_BYTES_MAX)].to_owned()
}

/// Corrects a listed snapshot: its work is finished only when the log says so. Returns false if it must be hidden.
pub fn reconcile(state: &State, snapshot: &mut DataSnapshot, listed: &mut DataState) -> bool {
    let id = Some(snapshot.id());
    for operation in
        state.operations_of(&snapshot.app).chain(state.void_backups()).filter(|operation| operation.snapshot() == id)
    {
        match (&operation.work, operation.outcome()) {
            (Work::Verification(request), _) => {
                snapshot.verification.take_if(|result| result.started >= request.at);
                let (node, outcome) = (request.node.clone(), VerificationOutcome::Running);
                snapshot.verification_attempt =
                    Some(Box::new(Verification { started: request.at, duration_ms: 0, node, outcome }));
            }
            (_, None) => *listed = DataState::Making,
            // The schedule takes another one.
            (_, Some(_)) if snapshot.origin.scheduled => return false,
            (_, Some(outcome)) => *listed = DataState::Failed(outcome.reason().unwrap_or_default()),
        }
    }
    true
}
