//! What each kind of operation claims.

use crate::state::State;
use model::operation::{Claim, Resource};
use model::{AppId, OperationKind as Kind, PathId};
use std::collections::BTreeSet;

impl State {
    /// Returns what an operation of this kind claims in order to change one app.
    pub(crate) fn claims_for(&self, kind: Kind, app: &AppId) -> BTreeSet<Claim> {
        let on_data = || [Claim::shared(app, Resource::Instances), Claim::exclusive(app, Resource::Data)];
        match kind {
            Kind::Deploy | Kind::Rotation | Kind::Sleep | Kind::Wake | Kind::Start | Kind::Job => {
                [Claim::exclusive(app, Resource::Instances)].into()
            }
            Kind::Import | Kind::Restore | Kind::Dump | Kind::Switchover | Kind::Failover => on_data().into(),
            Kind::Move | Kind::Snapshot => {
                let sharers = self.sharers_of(app).map(|sharer| Claim::shared(&sharer.id, Resource::Instances));
                sharers.chain(on_data()).collect()
            }
            Kind::Canary => shared_data(&self.databases_of(app)),
            Kind::Release => shared_data(&self.possible_databases_of(app)),
            // These claim a node.
            Kind::Verification | Kind::Drain => BTreeSet::new(),
        }
    }

    /// Returns the databases that a job may change. A secret can hold any address, and the state machine cannot read
    /// it, so a job with one may use every database in its group.
    pub(crate) fn possible_databases_of(&self, job: &AppId) -> BTreeSet<AppId> {
        let mut databases = self.databases_of(job);
        let mut secrets = self.app(job).into_iter().flat_map(|job| job.current.spec.run.secrets.values());
        if secrets.any(|secret| !self.is_service_password(secret)) {
            let group = job.group();
            let siblings = self.apps_in(&group).filter(|app| app.current.spec.is_resident() && app.id.group() == group);
            // An import into an app that is stopped, or that waits for this job, would block the job indefinitely.
            let serving = siblings.filter(|app| !app.is_job() && !app.is_stopped() && !app.is_blocked());
            let owner = job.release_owner();
            databases.extend(serving.filter(|app| Some(&app.id) != owner.as_ref()).map(|app| app.id.clone()));
        }
        databases
    }

    /// Returns the apps with volumes that an app depends on, refers to, mounts or has the password of.
    fn databases_of(&self, id: &AppId) -> BTreeSet<AppId> {
        let Some(spec) = self.app(id).map(|app| &app.current.spec) else { return BTreeSet::new() };
        let mut used: BTreeSet<AppId> = spec.run.secrets.values().filter_map(PathId::password_owner).collect();
        for path in &spec.policy.dependencies {
            used.insert(path.as_app());
            used.extend(self.apps_in(path).map(|app| app.id.clone()));
        }
        used.extend(spec.volume_owners());
        used.extend(self.referenced_apps(spec));
        let group = id.group();
        used.extend(spec.run.mentioned_hosts().iter().filter_map(|host| AppId::parse_in(&group, host).ok()));
        used.retain(|other| other != id && self.live_app(other).is_some_and(|app| app.current.spec.is_resident()));
        used
    }
}

fn shared_data(databases: &BTreeSet<AppId>) -> BTreeSet<Claim> {
    databases.iter().map(|database| Claim::shared(database, Resource::Data)).collect()
}
