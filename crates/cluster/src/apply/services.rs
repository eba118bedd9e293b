//! Detects apps that share a Consul service name, which would mix their traffic.

use super::Applier;
use crate::apply::targets::{Target, Targets};
use crate::command::{Rejected, SharedService};
use model::AppId;
use model::catalog::service_names;
use std::collections::{BTreeMap, BTreeSet};

impl Applier<'_> {
    /// Reports service name conflicts, or rejects them if configured. An app that already has the name is not rejected,
    /// or it could never be changed again.
    pub(super) fn check_services(&mut self, targets: &Targets) -> Result<(), Rejected> {
        let changed: BTreeSet<&AppId> =
            targets.apps.iter().filter(|it| !it.keeps_definition()).map(Target::app).collect();
        let mut taken: BTreeMap<String, &AppId> = BTreeMap::new();
        let mut shared = Vec::new();
        for target in &targets.apps {
            let Target::Spec(spec, _) = target else { continue };
            let now = self.state.live_app(&spec.id).map(|it| service_names(&it.current.spec)).unwrap_or_default();
            for service in service_names(spec) {
                let other = self.state.services.holders(&service).find(|it| !changed.contains(it));
                let Some(other) = taken.get(&service).copied().or(other).cloned() else {
                    taken.insert(service, &spec.id);
                    continue;
                };
                let sharing = SharedService { app: spec.id.clone(), service, other };
                if self.state.settings.unique_services && !now.contains(&sharing.service) {
                    return Err(Rejected::ServiceTaken(sharing));
                }
                shared.push(sharing);
            }
        }
        self.applied.shared_services.extend(shared);
        Ok(())
    }
}
