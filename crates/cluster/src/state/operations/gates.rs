//! What a waiting operation does not do. The planner and the state machine ask the same questions.

use super::conflicts::waits_on;
use super::rule::rule;
use crate::state::State;
use crate::state::format_version::OPERATIONS;
use model::operation::{BackupSource, BackupStage, Conflict, Decision};
use model::{App, AppId, InstanceId, Operation, OperationKind as Kind, StopReason};

/// How long after its database has returned a canary's crash is still blamed on a lost connection.
const RECONNECT_MS: u64 = 30_000;

impl State {
    /// Returns whether a planned stop must wait for a backup.
    pub(crate) fn defers_stop(&self, app: &App, instance: InstanceId, reason: StopReason) -> bool {
        if self.lookups.operations.on_agents.is_empty() {
            return false;
        }
        match reason {
            StopReason::Replaced | StopReason::Surplus | StopReason::Removed => self.deployment_waits_on(app),
            StopReason::Drained => self.running_backups(&app.id).into_iter().any(|(backup, source)| {
                backup.kind == Kind::Dump
                    && source.instance == Some(instance)
                    && rule(Kind::Dump, Kind::Drain) == Decision::Wait
            }),
            _ => false,
        }
    }

    /// Returns whether the app's deployment leaves it alone until a backup has ended.
    pub(crate) fn deployment_waits_on(&self, app: &App) -> bool {
        self.deployment_of(app).is_some_and(|deployment| waits_on(deployment, &(&app.id).into()))
    }

    /// Returns what the app's launches wait for.
    pub(crate) fn launch_blocker(&self, app: &App) -> Option<Conflict> {
        if app.run().is_some() {
            let is_deployed = self.change_of(app).is_some_and(|change| change.runs);
            let deployed = app.deployment.filter(|_| is_deployed).and_then(|id| self.release_in(id));
            let release = deployed.or_else(|| self.operation_for(Kind::Release, &app.id));
            if let Some(conflict) = release.and_then(|release| release.waiting_for.first()) {
                return Some(conflict.clone());
            }
        }
        let is_free = |volume: InstanceId| {
            self.reservation(volume).is_some_and(|volume| volume.app != app.id || volume.holder.is_none())
        };
        let (backup, ..) =
            self.launch_meetings(app, is_free).into_iter().find(|(.., decision)| *decision == Decision::Wait)?;
        Some(Conflict { subject: backup.subject.clone(), kind: backup.kind, operation: Some(backup.id) })
    }

    /// Returns the running backups of the volumes that a new instance `mounts`, each with what the launch counts as.
    pub(crate) fn launch_meetings(
        &self,
        app: &App,
        mounts: impl Fn(InstanceId) -> bool,
    ) -> Vec<(&Operation, Kind, Decision)> {
        if self.lookups.operations.on_agents.is_empty() {
            return Vec::new();
        }
        let owners = app.target_version().unwrap_or(&app.current).spec.volume_owners();
        let backups = owners.iter().chain([&app.id]).flat_map(|owner| self.running_backups(owner));
        let mut met = Vec::new();
        for (backup, source) in backups.filter(|(_, source)| source.reservation.is_some_and(&mounts)) {
            let is_replacement = app.status_history.streak.is_some()
                || app.backoff.failures > 0
                || (backup.app() == Some(&app.id) && source.instance.is_some());
            let kind = match self.deployment_of(app) {
                _ if app.is_job() => Kind::Job,
                Some(deployment) if app.is_rolling_out() && !is_replacement && backup.kind == Kind::Snapshot => {
                    deployment.kind
                }
                _ => Kind::Start,
            };
            met.push((backup, kind, rule(backup.kind, kind)));
        }
        met
    }

    /// Returns what keeps an app's move from stopping the instances.
    pub(crate) fn volume_move_blocker(&self, app: &App) -> Option<Conflict> {
        if !self.supports(OPERATIONS) {
            return self.move_blocker_before_operations(app);
        }
        // A job says more than the deployment that runs it.
        self.operation_for(Kind::Move, &app.id)?
            .waiting_for
            .iter()
            .min_by_key(|conflict| conflict.kind != Kind::Job)
            .cloned()
    }

    /// Returns whether the app has an operation of this kind that is waiting.
    pub(crate) fn is_waiting(&self, kind: Kind, app: &AppId) -> bool {
        self.operation_for(kind, app).is_some_and(|operation| operation.is_waiting())
    }

    /// Returns whether a crash says nothing about the app's canary, because one of its databases is or just was down.
    pub(crate) fn excuses_canary_crash(&self, app: &AppId) -> bool {
        let Some(canary) = self.operation_for(Kind::Canary, app) else { return false };
        let mut databases = canary.claims.iter().filter_map(|claim| self.app(claim.subject.app()?));
        canary.is_waiting()
            || (canary.has_waited && self.moment.since_ms(canary.since) < RECONNECT_MS)
            || databases.any(|database| !database.is_job() && database.desired_count() > 0 && !self.has_woken(database))
    }

    fn deployment_of(&self, app: &App) -> Option<&Operation> {
        self.operation(app.deployment?.into()).map(AsRef::as_ref)
    }

    /// Returns the backups that are reading an app's data.
    fn running_backups(&self, app: &AppId) -> Vec<(&Operation, &BackupSource)> {
        let running = self.operations_of(app).filter_map(|operation| {
            let backup = operation.backup().filter(|backup| backup.stage == BackupStage::Unconfirmed)?;
            Some((&**operation, backup.source.as_ref().filter(|_| backup.request.app == *app)?))
        });
        running.collect()
    }
}
