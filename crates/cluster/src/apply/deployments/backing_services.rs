//! Protects the data of backing services, and keeps their passwords in step with the apps that use them.

use crate::apply::Applier;
use crate::apply::targets::{Target, Targets};
use crate::command::Rejected;
use crate::event::Event;
use crate::state::format_version::{BACKING_SERVICES, DROPPED_SETTINGS, MISSING_VOLUMES};
use imbl::OrdMap;
use model::{App, AppSpec, CIPHERTEXT_BYTES_MAX, Ciphertext, PathId, SECRETS_MAX, Secret, SecretValue, Volume};
use std::sync::Arc;

impl Applier<'_> {
    /// Stores those generated passwords that do not exist yet, and returns the events for them.
    pub(crate) fn add_passwords(&mut self, mut passwords: Vec<(PathId, Ciphertext)>) -> Result<Vec<Event>, Rejected> {
        passwords.retain(|(path, _)| !self.state.secrets.contains_key(path));
        if passwords.is_empty() {
            return Ok(Vec::new());
        }
        let stored: usize = self.state.secrets.values().map(|it| it.bytes()).sum();
        let added: usize = passwords.iter().map(|it| it.1.as_bytes().len()).sum();
        if self.state.secrets.len() + passwords.len() > SECRETS_MAX || stored + added > CIPHERTEXT_BYTES_MAX {
            return Err(Rejected::TooManySecrets);
        }
        // The version that the deployment is about to get.
        let version = self.time().max(self.state.newest_version.plus_ms(1));
        let mut events = Vec::new();
        for (path, sealed) in passwords {
            let value = SecretValue { sealed, by: self.principal.display_name().to_owned() };
            let secret = Secret { path: path.clone(), values: OrdMap::unit(version, Arc::new(value)) };
            self.state.secrets.insert(path.clone(), Arc::new(secret));
            events.push(Event::SecretSet { path, version, created: true });
        }
        Ok(events)
    }

    /// Rejects a new password while an app depends on instances that a restart is unlikely to replace.
    pub(crate) fn check_rotation(&self, password: &PathId) -> Result<(), Rejected> {
        let is_behind = |app: &App| self.state.instances_of(app).any(|it| it.is_desired() && !app.is_current(it));
        // A deployment in progress is reported as a lock.
        let mut idle = self.state.restarted_for(password).into_iter().filter(|it| it.deployment.is_none());
        let stuck = idle.find(|it| !it.is_job() && (it.is_blocked() || is_behind(it)));
        stuck.map_or(Ok(()), |it| Err(Rejected::RotationBlocked { app: it.id.clone() }))
    }

    /// Keeps a rollback from returning to instances that started before a rotation, whose password no longer works.
    pub(crate) fn skip_rotated_runs(&self, targets: &mut Targets) {
        for target in &mut targets.apps {
            if let Target::Spec(spec, run) = target
                && run.take_if(|it| *it < self.state.last_rotation(spec)).is_some()
                && targets.cause.is_undo()
            {
                // The rollback may undo the rotation's own deployment, before it has replaced every instance.
                targets.renewed.insert(spec.id.clone());
            }
        }
    }

    /// Rejects a second instance of a service without replicas. One that an earlier release scaled up may keep its instances.
    pub(crate) fn check_service_instances(&self, targets: &Targets) -> Result<(), Rejected> {
        if !self.state.supports(MISSING_VOLUMES) {
            return Ok(());
        }
        let most = |spec: &AppSpec, instances: u32| spec.autoscale().map_or(instances, |it| it.max.max(instances));
        for target in &targets.apps {
            let stored = self.state.live_app(target.app()).map(|it| &it.current.spec);
            let (spec, instances) = match (target, stored) {
                (Target::Spec(spec, _), _) => (&**spec, spec.instances),
                (Target::Scaled(_, instances), Some(spec)) => (spec, *instances),
                _ => continue,
            };
            let is_single = |spec: &AppSpec| spec.backing_service().is_some() && !spec.is_replicated();
            let before = stored.filter(|it| is_single(it)).map_or(1, |it| most(it, it.instances));
            if is_single(spec) && most(spec, instances) > before.max(1) {
                return Err(Rejected::ServiceInstances { app: spec.id.clone() });
            }
        }
        Ok(())
    }

    /// Rejects a service that would start on data that another type or major version has written.
    pub(crate) fn check_backing_services(&self, targets: &Targets) -> Result<(), Rejected> {
        if !self.state.supports(BACKING_SERVICES) {
            return Ok(());
        }
        let has_data = |spec: &AppSpec| spec.run.volumes.iter().any(|volume| matches!(volume, Volume::Persistent(_)));
        for spec in targets.apps.iter().filter_map(Target::spec) {
            // An app that is being removed counts too, because a forced deploy gives it its volumes back.
            let stored = self.state.apps.get(&spec.id).filter(|app| has_data(&app.current.spec));
            let Some((stored, to)) = stored.zip(spec.backing_service()) else { continue };
            let from = self.service_of_data(stored);
            if from != Some(to) {
                let from = from.map(str::to_owned);
                return Err(Rejected::ServiceVersion { app: spec.id.clone(), from, to: to.to_owned() });
            }
        }
        Ok(())
    }

    /// Returns the service that wrote an app's data. Dropping the setting changes nothing while the image stays.
    fn service_of_data<'a>(&self, app: &'a App) -> Option<&'a str> {
        let current = &app.current.spec;
        if !self.state.supports(DROPPED_SETTINGS) {
            return current.backing_service();
        }
        let newest_first = app.versions.values().rev().map(|version| &version.spec);
        newest_first.take_while(|spec| spec.run.image == current.run.image).find_map(AppSpec::backing_service)
    }
}
