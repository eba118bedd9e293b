//! Keeps apps that call each other by name from being deployed where no gateway provides the names.

use crate::apply::Applier;
use crate::apply::targets::{Target, Targets};
use crate::command::Rejected;
use model::gateway::{SERVICE_DOMAIN, hosts_in};
use model::settings::RuntimeEnv;
use model::{AppId, AppSpec, Network, PathId};
use std::collections::BTreeSet;

impl Applier<'_> {
    /// Rejects an app that newly requires service names while a node lacks them, and warns about the other callers.
    pub(super) fn check_service_names(&mut self, targets: &Targets) -> Result<(), Rejected> {
        let cause = match self.state.name_support().map(|it| it.lacking) {
            Some(None) => return Ok(()),
            Some(Some(node)) => {
                format!("node '{node}' has no gateway that provides them: start `ekiden gateway` there")
            }
            None => "no gateway provides them: start `ekiden gateway` on every node".to_owned(),
        };
        let requested: BTreeSet<&AppId> = targets.apps.iter().filter_map(Target::spec).map(|it| &it.id).collect();
        let exists = |app: &AppId| requested.contains(app) || self.state.live_app(app).is_some();
        // Going back to an earlier definition, or changing an app that already runs this way, must stay possible.
        let is_forced = targets.cause.has_run_before();
        let mut problems = Vec::new();
        for spec in targets.apps.iter().filter_map(Target::spec).filter(|it| it.instances > 0) {
            let Some(need) = need(spec, &exists) else { continue };
            let why = format!("{need}, but {cause}");
            let is_new = self.state.live_app(&spec.id).is_none_or(|it| self::need(&it.current.spec, &exists).is_none());
            if is_new && !is_forced && is_strict(spec) {
                return Err(Rejected::NoServiceNames { app: spec.id.clone(), why });
            }
            problems.push((spec.id.clone(), why));
        }
        self.applied.name_problems.extend(problems);
        Ok(())
    }
}

/// Returns whether missing names are an error. Marathon definitions and app files without a version only get a warning.
fn is_strict(spec: &AppSpec) -> bool {
    let settings = &spec.policy.settings;
    settings.require_service_names.is_set() || settings.runtime_env.value().is_some_and(|it| it != RuntimeEnv::Marathon)
}

/// Describes why an app needs service names, if it does.
fn need(spec: &AppSpec, exists: &impl Fn(&AppId) -> bool) -> Option<String> {
    if let Some(is_required) = spec.policy.settings.require_service_names.value() {
        return is_required.then(|| "needs service names to reach other apps".to_owned());
    }
    let group = spec.id.group();
    let is_service = |host: &str| {
        // Short names are Docker's on a named network, and the node's on the host network.
        let neighbor = PathId::parse_in(&group, host).ok().filter(|_| spec.run.network == Network::Bridge);
        host.ends_with(SERVICE_DOMAIN) || neighbor.map(|it| it.as_app()).is_some_and(|it| it != spec.id && exists(&it))
    };
    spec.run.env.iter().find_map(|(variable, value)| {
        // A word such as `worker` in `MODE=worker` is not an address.
        let is_address = value.contains("://") || variable.to_ascii_uppercase().contains("HOST");
        let (host, _) = hosts_in(value).find(|(host, port)| (is_address || port.is_some()) && is_service(host))?;
        Some(format!("needs service names to reach '{host}' in {variable}"))
    })
}
