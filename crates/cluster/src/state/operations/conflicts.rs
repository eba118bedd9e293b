//! Finds the operations that a change meets, with the table's decision for each.

use super::rule::rule;
use crate::command::Rejected;
use crate::state::State;
use crate::state::format_version::OPERATIONS;
use model::operation::{BackupStage, Claim, Conflict, Decision, Resource, Subject, Work, can_meet};
use model::{App, AppId, DeploymentId, Health, Operation, OperationKind as Kind};

/// A conflict, and what the newcomer does about it.
pub(crate) type Meeting = (Conflict, Decision);

impl State {
    /// Rejects a change of an app if the table refuses it.
    pub fn check_admissible(&self, kind: Kind, app: &AppId) -> Result<(), Rejected> {
        check_not_refused(self.meetings_on(kind, app))
    }

    /// Returns whether a change that the leader can propose again later must wait.
    pub(crate) fn must_wait(&self, kind: Kind, app: &AppId) -> bool {
        self.meetings_on(kind, app).iter().any(|(_, decision)| *decision == Decision::Wait)
    }

    /// Returns whether a deployment keeps another from changing its apps.
    pub(crate) fn locks_out(&self, holder: DeploymentId, newcomer: Kind) -> bool {
        self.operation(holder.into()).is_none_or(|holder| rule(holder.kind, newcomer) == Decision::Refuse)
    }

    /// Returns what a new change of an app meets.
    pub(crate) fn meetings_on(&self, kind: Kind, app: &AppId) -> Vec<Meeting> {
        if self.supports(OPERATIONS) {
            self.meetings(kind, &self.claims_for(kind, app), None)
        } else {
            self.meetings_before_operations(kind, app)
        }
    }

    /// Returns what these claims meet. `own` is the record of their operation, unless that is new.
    pub(crate) fn meetings<'a>(
        &self,
        kind: Kind,
        claims: impl IntoIterator<Item = &'a Claim>,
        own: Option<&Operation>,
    ) -> Vec<Meeting> {
        let mut met = Vec::new();
        for claim in claims {
            let subject = &claim.subject;
            let app = subject.app().and_then(|id| self.app(id)).map(AsRef::as_ref);
            for holder in self.operations_on(subject) {
                if !can_meet(holder.kind, kind) || !holds(holder, claim, app) || !is_ahead(holder, kind, own, subject) {
                    continue;
                }
                let decision = match rule(holder.kind, kind) {
                    // A queued import may wait for a migration that needs the lost database.
                    Decision::Refuse if kind == Kind::Restore && holder.is_waiting() => Decision::Preempt,
                    decision => decision,
                };
                if !app.is_some_and(|app| self.stands_aside(holder, app, kind, decision)) {
                    met.push((
                        Conflict { subject: subject.clone(), kind: holder.kind, operation: Some(holder.id) },
                        decision,
                    ));
                }
            }
            let has_run = |app: &App| app.run().is_some() && (kind == Kind::Sleep || self.has_desired_instance(app));
            if claim.resource == Resource::Instances && can_meet(Kind::Job, kind) && app.is_some_and(has_run) {
                met.push((
                    Conflict { subject: subject.clone(), kind: Kind::Job, operation: None },
                    rule(Kind::Job, kind),
                ));
            }
        }
        met
    }

    /// Returns what an operation must wait for because of some of its claims.
    pub(crate) fn blockers(&self, operation: &Operation, claims: &[Claim]) -> Vec<Conflict> {
        let app_of = |subject: &Subject| subject.app().and_then(|id| self.app(id));
        let can_wait = match &operation.work {
            Work::Deployment(_) | Work::QueuedImport { .. } => true,
            Work::Backup(backup) => backup.source.is_none(),
            Work::Move { .. } => app_of(&operation.subject).is_some_and(|app| app.finishing_move().is_none()),
            Work::Subject => operation.kind == Kind::Release,
            Work::Import { .. } | Work::Promotion { .. } | Work::Verification(_) => false,
        };
        if !can_wait {
            return Vec::new();
        }
        // A deployment needs an app only during that app's step.
        let is_needed = |claim: &&Claim| {
            !operation.kind.is_deployment()
                || app_of(&claim.subject)
                    .is_some_and(|app| app.deployment == operation.deployment() && (app.held.is_none() || app.removing))
        };
        let own = self.operation(operation.id).map(AsRef::as_ref);
        let mut met = self.meetings(operation.kind, claims.iter().filter(is_needed), own);
        met.extend(operation.backup().and_then(|backup| self.meet_starting_instance(operation.kind, &backup.request)));
        met.into_iter().filter(|(_, decision)| *decision == Decision::Wait).map(|(conflict, _)| conflict).collect()
    }

    /// Returns whether a holder lets the newcomer pass, because it is not about to use its claim and may never be.
    /// It waits for the newcomer if it needs the claim after all.
    fn stands_aside(&self, holder: &Operation, app: &App, newcomer: Kind, decision: Decision) -> bool {
        let waits_for = |kind: Kind| holder.waiting_for.iter().any(|conflict| conflict.kind == kind);
        let is_failing = app.status_history.streak.is_some() || app.status_history.declined;
        match holder.kind {
            // A rollout can take days, and backups must continue.
            Kind::Import => newcomer.is_backup() && waits_for(Kind::Release),
            _ if decision != Decision::Wait || newcomer == Kind::Sleep => false,
            Kind::Deploy | Kind::Rotation if newcomer == Kind::Move => !self.serves_before_move(app),
            Kind::Deploy | Kind::Rotation if newcomer.is_backup() && self.has_unhealthy_new_instance(app) => true,
            Kind::Deploy | Kind::Rotation => !app.is_rolling_out() || is_failing || self.running_canary(app).is_some(),
            Kind::Wake => is_failing,
            Kind::Move => holder.app().and_then(|id| self.app(id)).is_none_or(|owner| owner.finishing_move().is_none()),
            Kind::Release => newcomer == Kind::Move && !self.is_migrating(holder),
            // The newcomer may be what makes the instance start.
            Kind::Snapshot | Kind::Dump => waits_for(Kind::Start),
            _ => false,
        }
    }

    /// Such an instance may never be replaced, and then holds up its deployment until the deadline.
    fn has_unhealthy_new_instance(&self, app: &App) -> bool {
        self.instances_of(app).any(|instance| {
            instance.is_desired() && instance.run == app.current.run && instance.health == Health::Unhealthy
        })
    }

    /// Returns whether a move would stop a healthy instance of the app. If not, its deployment may need that move.
    pub(crate) fn serves_before_move(&self, app: &App) -> bool {
        let source = app.running_move().map(|current| current.source);
        let mut stopped = self.instances_of(app).filter(|instance| source.is_none() || instance.reservation == source);
        stopped.any(|instance| instance.is_desired() && app.is_instance_healthy(instance))
    }

    pub(crate) fn has_desired_instance(&self, app: &App) -> bool {
        self.instances_of(app).any(|instance| instance.is_desired())
    }

    /// Returns whether a release operation has a job that runs, as opposed to waiting for its rollout.
    fn is_migrating(&self, release: &Operation) -> bool {
        release.deployment().and_then(|id| self.deployment(id)).is_none_or(|deployment| {
            deployment.changes.values().any(|change| change.runs && !change.settled && change.step == deployment.step)
        })
    }
}

pub(crate) fn check_not_refused(met: Vec<Meeting>) -> Result<(), Rejected> {
    let refusal = met.into_iter().find(|(_, decision)| *decision == Decision::Refuse);
    refusal.map_or(Ok(()), |(conflict, _)| Err(Rejected::InProgress(conflict)))
}

/// Returns whether an operation waits, as far as one subject is concerned. A deployment waits app by app.
pub(crate) fn waits_on(operation: &Operation, subject: &Subject) -> bool {
    operation.waiting_for.iter().any(|conflict| !operation.kind.is_deployment() || conflict.subject == *subject)
}

/// Returns whether an operation still has a claim that conflicts with `wanted`.
fn holds(holder: &Operation, wanted: &Claim, app: Option<&App>) -> bool {
    let has_let_go = match holder.backup() {
        Some(backup) => backup.stage == BackupStage::Stored,
        None => holder.kind.is_deployment() && app.is_none_or(|app| app.deployment != holder.deployment()),
    };
    !has_let_go && holder.claims_on(&wanted.subject).iter().any(|claim| claim.conflicts_with(wanted))
}

/// Returns whether a holder runs, or is earlier in the queue. Waiters wait only for older waiters, so they form no cycle.
fn is_ahead(holder: &Operation, kind: Kind, own: Option<&Operation>, subject: &Subject) -> bool {
    if own.is_some_and(|own| own.id == holder.id) {
        return false;
    }
    // These are steps of a deployment, which the waiter may be waiting for.
    let skips_queue = matches!(kind, Kind::Canary | Kind::Switchover);
    !waits_on(holder, subject) || (!skips_queue && own.is_none_or(|own| waits_on(own, subject) && holder.id < own.id))
}
