//! Renders operations. Their progress comes from each kind's own state.

use crate::volume;
use cluster::{App, AppId, ClusterTime, Deployment, Operation, OperationKind as Kind, State};
use model::operation::{BackupStage, OperationFailure, OperationOutcome, Resource, Work};
use wire::{time, v3};

/// Renders an operation, without the progress that only the leader's tasks know.
pub fn operation(state: &State, operation: &Operation, now: ClusterTime) -> v3::Operation {
    let deployment = operation.deployment().and_then(|id| state.deployment(id)).map(|deployment| &**deployment);
    let app = operation.app().and_then(|id| state.app(id)).map(|app| &**app);
    let (status, detail) = match (operation.outcome(), operation.waiting_for.first()) {
        (Some(outcome), _) => {
            let failed = deployment.filter(|_| *outcome == OperationOutcome::Failed(OperationFailure::Deployment));
            (outcome.name(), failed.and_then(Deployment::failure_message).or_else(|| outcome.reason()))
        }
        (None, Some(conflict)) => ("waiting", Some(format!("waiting for {conflict}"))),
        (None, None) => ("running", activity(state, operation, deployment, app)),
    };
    let deadline = state.operation_deadline(operation);
    let wall_clock =
        |at: ClusterTime| cluster::Timestamp(state.clock(at).0.saturating_sub(state.moment().since_ms(at)));
    v3::Operation {
        id: operation.id.to_string(),
        kind: operation.kind.name().to_owned(),
        status: status.to_owned(),
        title: operation.title(),
        detail,
        app: operation.app().map(ToString::to_string),
        node: operation.subject.node().map(ToString::to_string),
        deployment: operation.deployment().map(|id| id.to_string()),
        snapshot: operation.snapshot().map(|name| name.to_string()),
        claims: operation
            .claims
            .iter()
            .map(|claim| v3::OperationClaim {
                subject: claim.subject.to_string(),
                resource: if claim.resource == Resource::Data { "data" } else { "instances" }.to_owned(),
                shared: claim.is_shared,
            })
            .collect(),
        waiting_for: operation
            .waiting_for
            .iter()
            .map(|conflict| v3::OperationConflict {
                subject: conflict.subject.to_string(),
                kind: conflict.kind.name().to_owned(),
                operation: conflict.operation.map(|id| id.to_string()),
            })
            .collect(),
        restarting: state.restarting_apps(operation).iter().map(ToString::to_string).collect(),
        progress: operation.is_active().then(|| progress(state, operation, deployment, app)).flatten(),
        by: (!operation.by.is_empty()).then(|| operation.by.clone()),
        requested_at: time::print(operation.requested_at),
        deadline: deadline.map(|at| time::print(wall_clock(at))),
        ended_at: operation.end.as_ref().map(|end| time::print(end.at)),
        stuck: deadline.is_some_and(|at| at <= now),
        cancellable: operation.is_cancellable()
            && deployment.is_none_or(|deployment| deployment.observes_until.is_none()),
    }
}

/// Renders an app's latest import. It counts as running while it is queued or its sharers restart, so that no client
/// takes it for finished.
pub fn latest_import(state: &State, app: &App) -> Option<v3::Import> {
    let started = app.import.as_ref().map(|import| import.entry);
    let record = state.operations().rfind(|operation| {
        operation.app() == Some(&app.id)
            && match operation.work {
                Work::Import { entry } => Some(entry) == started,
                Work::QueuedImport { .. } => Some(operation.id.index()) > started,
                _ => false,
            }
    });
    let mut import = match record.map(|record| (record, &record.work)) {
        Some((queued, Work::QueuedImport { source, .. })) => v3::Import {
            app: app.id.to_string(),
            snapshot: source.as_ref().map(|source| source.snapshot().to_string()),
            status: queued.outcome().map_or("running", OperationOutcome::name).to_owned(),
            progress: queued.waiting_for.first().map(|conflict| format!("waiting for {conflict}")),
            waits_for_start: queued.is_active() && app.is_stopped(),
            error: queued
                .outcome()
                .filter(|outcome| **outcome != OperationOutcome::Cancelled)
                .and_then(OperationOutcome::reason),
            started_at: time::print(queued.requested_at),
            ..v3::Import::default()
        },
        _ => volume::import(state, app, app.import.as_ref()?),
    };
    if let Some(record) = record.filter(|record| record.is_restarting()) {
        "running".clone_into(&mut import.status);
        import.progress = activity(state, record, None, Some(app));
    }
    // It keeps its ID when it leaves the queue.
    if let Some(record) = record.filter(|record| record.has_waited) {
        import.id = record.id.index().to_string();
    }
    import.operation = record.map(|record| record.id.to_string());
    Some(import)
}

/// Describes what a running operation is doing.
fn activity(
    state: &State,
    operation: &Operation,
    deployment: Option<&Deployment>,
    app: Option<&App>,
) -> Option<String> {
    let text = match operation.kind {
        _ if deployment.is_some_and(|deployment| deployment.paused.is_some()) => "paused",
        _ if operation.is_restarting() => {
            let apps: Vec<&str> = state.restarting_apps(operation).into_iter().map(AppId::as_str).collect();
            return Some(format!("waiting for {} to be healthy", apps.join(", ")));
        }
        Kind::Deploy | Kind::Rotation => {
            return Some(format!("step {} of {}", deployment?.step, deployment?.n_steps()));
        }
        Kind::Canary => return Some(state.running_canary(app?)?.summary()),
        Kind::Release if app?.run().is_some() => "running the command",
        Kind::Release => "holding its databases until the rollout ends",
        Kind::Import | Kind::Restore if app?.is_stopped() => "loads the data when the app starts",
        Kind::Import | Kind::Restore => return volume::import(state, app?, app?.running_import()?).progress,
        Kind::Move if operation.claims.is_empty() => "copying a retained volume",
        Kind::Move if app?.finishing_move().is_some() => "copying the last changes",
        Kind::Move => "copying while the app runs",
        Kind::Snapshot | Kind::Dump if operation.backup()?.stage == BackupStage::Stored => "stored",
        Kind::Snapshot | Kind::Dump | Kind::Verification => {
            return Some(format!("running on node {}", operation.agent_node()?));
        }
        Kind::Switchover | Kind::Failover => "promoting a standby",
        Kind::Sleep => "stopping its instances",
        Kind::Wake | Kind::Start | Kind::Job => "starting its instances",
        Kind::Drain => match state.node(operation.subject.node()?)?.instances.len() {
            0 => "waiting for another node to store its uploaded images",
            n => return Some(format!("instances left: {n}")),
        },
    };
    Some(text.to_owned())
}

fn progress(
    state: &State,
    operation: &Operation,
    deployment: Option<&Deployment>,
    app: Option<&App>,
) -> Option<v3::OperationProgress> {
    let (done, total, unit) = match operation.kind {
        Kind::Deploy | Kind::Rotation => {
            let changes = &deployment?.changes;
            (changes.values().filter(|change| change.settled).count(), changes.len(), "apps")
        }
        Kind::Canary => {
            let canary = state.running_canary(app?)?;
            (usize::from(canary.step), canary.policy.steps.len(), "steps")
        }
        Kind::Import | Kind::Restore if !operation.is_restarting() => {
            let import = app?.running_import()?;
            (
                import.loaded.len(),
                state.active_volumes(app?).filter(|volume| import.loads(volume.id)).count(),
                "volumes",
            )
        }
        _ => return None,
    };
    (total > 1).then(|| v3::OperationProgress { done: done as u64, total: total as u64, unit: unit.to_owned() })
}
