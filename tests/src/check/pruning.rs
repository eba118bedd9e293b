//! Pruning: an app is not removed before every app that the same apply defines has run.

use super::{Check, SimEvent};
use cluster::{AppId, Command, DeploymentId, ObjectKind, Version};
use std::collections::{BTreeMap, BTreeSet};

/// Remembers what each pruned app waits for.
#[derive(Default)]
pub(super) struct Pruning {
    /// By deployment and pruned app, the apps that the apply defines.
    replacements: BTreeMap<(DeploymentId, AppId), Vec<AppId>>,
    /// The apps with the run versions of which an instance has been running.
    have_run: BTreeSet<(AppId, Version)>,
}

impl Check for Pruning {
    fn name(&self) -> &'static str {
        "pruning"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        let SimEvent::Applied { first: true, taken, .. } = fact else { return Ok(()) };
        let Ok(applied) = &taken.result else { return Ok(()) };
        let running = taken.after.instances().filter(|instance| instance.is_running());
        self.have_run.extend(running.map(|instance| (instance.app.clone(), instance.run)));
        let mut started = None;
        if let (Command::Apply { request }, Some(deployment)) = (&taken.entry.command, applied.deployment) {
            let defined: Vec<AppId> = request.deploy.apps.iter().map(|(spec, _)| spec.id.clone()).collect();
            for pruned in request.prune.iter().filter(|object| object.kind == ObjectKind::App) {
                self.replacements.insert((deployment, pruned.path.as_app()), defined.clone());
            }
            started = Some(deployment);
        }
        for old in taken.before.apps().filter(|app| !app.removing && taken.after.live_app(&app.id).is_none()) {
            let awaited = started.or(old.deployment).and_then(|id| self.replacements.get(&(id, old.id.clone())));
            for id in awaited.into_iter().flatten() {
                let run = taken.after.live_app(id).map(|app| (id.clone(), app.current.run));
                if !run.is_some_and(|run| self.have_run.contains(&run)) {
                    return Err(format!("{} was pruned before {id} had run", old.id));
                }
            }
        }
        Ok(())
    }
}
