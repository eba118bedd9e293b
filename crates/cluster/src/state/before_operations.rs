//! The conflict rules of the format versions without operations. Their log entries must replay as they were applied.

use crate::state::State;
use model::operation::{Conflict, Decision};
use model::{App, AppId, OperationKind as Kind, ReplicationPhase};

impl State {
    pub(super) fn meetings_before_operations(&self, newcomer: Kind, id: &AppId) -> Vec<(Conflict, Decision)> {
        let Some(app) = self.app(id) else { return Vec::new() };
        let (holders, decision): (&[Kind], _) = match newcomer {
            Kind::Import | Kind::Move => (&[Kind::Import, Kind::Move], Decision::Refuse),
            Kind::Restore | Kind::Snapshot | Kind::Dump => (&[Kind::Import], Decision::Refuse),
            Kind::Switchover => (&[Kind::Switchover], Decision::Refuse),
            Kind::Sleep => (&[Kind::Deploy, Kind::Job, Kind::Import, Kind::Move], Decision::Wait),
            _ => return Vec::new(),
        };
        holders.iter().filter(|kind| is_in_progress(app, **kind)).map(|kind| (conflict(app, *kind), decision)).collect()
    }

    /// Returns the job or deployment that keeps a move from stopping an app and its sharers.
    pub(super) fn move_blocker_before_operations(&self, owner: &App) -> Option<Conflict> {
        self.sharers_of(&owner.id).map(|sharer| &**sharer).chain([owner]).find_map(|app| {
            if app.is_job() {
                self.has_desired_instance(app).then(|| conflict(app, Kind::Job))
            } else {
                (app.deployment.is_some() && self.serves_before_move(app)).then(|| conflict(app, Kind::Deploy))
            }
        })
    }
}

fn is_in_progress(app: &App, kind: Kind) -> bool {
    match kind {
        Kind::Deploy => app.deployment.is_some(),
        Kind::Job => app.run().is_some(),
        Kind::Import => app.running_import().is_some(),
        Kind::Move => app.running_move().is_some(),
        Kind::Switchover => {
            app.replication.as_ref().is_some_and(|roles| matches!(roles.phase, ReplicationPhase::Demoting { .. }))
        }
        _ => false,
    }
}

fn conflict(app: &App, kind: Kind) -> Conflict {
    Conflict { subject: (&app.id).into(), kind, operation: None }
}
