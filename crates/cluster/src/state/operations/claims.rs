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
            Kind::Canary | Kind::Release => {
                self.databases_of(app).iter().map(|database| Claim::shared(database, Resource::Data)).collect()
            }
            // These claim a node.
            Kind::Verification | Kind::Drain => BTreeSet::new(),
        }
    }

    /// Returns the apps with volumes that an app depends on, refers to, mounts or has the password of.
    pub(crate) fn databases_of(&self, id: &AppId) -> BTreeSet<AppId> {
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
