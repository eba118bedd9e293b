//! Admission rules for shared volumes: every sharer has one owner's one volume to mount, and may access it.

use crate::apply::Applier;
use crate::apply::targets::{Target, Targets};
use crate::command::Rejected;
use crate::state::State;
use crate::state::shared_volumes::declares;
use model::{AppId, AppSpec, SharedVolume, VolumeMode};
use std::collections::{BTreeMap, BTreeSet};

const fn conflict(why: String) -> Result<(), Rejected> {
    Err(Rejected::VolumeConflict(why))
}

/// The apps as a deployment leaves them.
struct After<'a> {
    state: &'a State,
    targets: BTreeMap<&'a AppId, &'a Target>,
}

impl<'a> After<'a> {
    fn new(state: &'a State, targets: &'a Targets) -> Self {
        Self { state, targets: targets.apps.iter().map(|target| (target.app(), target)).collect() }
    }

    fn spec(&self, id: &AppId) -> Option<&'a AppSpec> {
        match self.targets.get(id).copied() {
            Some(Target::Spec(spec, _)) => Some(spec.as_ref()),
            Some(Target::Removed(_)) => None,
            Some(Target::Scaled(..) | Target::Restart(_)) | None => {
                self.state.live_app(id).map(|app| &app.current.spec)
            }
        }
    }

    fn instances(&self, spec: &AppSpec) -> u32 {
        if let Some(Target::Scaled(_, n)) = self.targets.get(&spec.id) { *n } else { spec.instances }
    }

    fn has_several_volumes(&self, spec: &AppSpec) -> bool {
        spec.is_resident() && (self.instances(spec) > 1 || spec.is_replicated())
    }

    /// Checks that the owner of a shared volume can provide it.
    fn check_owner(&self, sharer: &AppId, shared: &SharedVolume) -> Result<(), Rejected> {
        let (id, name) = (sharer.sibling(&shared.app), &shared.name);
        let before = self.state.live_app(&id).filter(|app| !self.state.awaits_removal(app));
        let owner = self.spec(&id).filter(|_| before.is_some() || self.targets.contains_key(&id));
        let was_declared = before.is_some_and(|app| declares(&app.current.spec, name));
        match owner {
            Some(owner) if declares(owner, name) && self.has_several_volumes(owner) => conflict(format!(
                "{id} can have only one instance, because {sharer} mounts its volume '{name}' and each instance would \
                 have its own; scale the apps that mount the volume instead"
            )),
            Some(owner) if declares(owner, name) => Ok(()),
            _ if was_declared => conflict(format!(
                "{sharer} mounts the volume '{name}' of {id}, which this change removes; remove that mount or {sharer} \
                 first, or in the same change"
            )),
            Some(_) => conflict(format!(
                "{sharer} mounts the volume '{name}' of {id}, which has no persistent volume with that name; add \
                 `volumes: {{ {name}: {{ path: PATH, size: 1GiB }} }}` to {id}"
            )),
            None => conflict(format!(
                "{sharer} mounts the volume '{name}' of {id}, which does not exist; deploy both apps together"
            )),
        }
    }

    /// Checks that an app is not among its owners, or theirs. Each would wait for the other after an import or restore.
    fn check_no_cycle(&self, sharer: &AppSpec) -> Result<(), Rejected> {
        let (id, mut seen, mut next) = (&sharer.id, BTreeSet::new(), vec![sharer]);
        while let Some(spec) = next.pop() {
            let owners = spec.volume_owners();
            if owners.contains(id) {
                return conflict(if spec.id == *id {
                    format!("{id} names itself as the owner of a shared volume; give the volume a `size` instead")
                } else {
                    format!("{id} and {} mount each other's volumes; let one app own all of them", spec.id)
                });
            }
            next.extend(
                owners.into_iter().filter(|owner| seen.insert(owner.clone())).filter_map(|owner| self.spec(&owner)),
            );
        }
        Ok(())
    }
}

impl Applier<'_> {
    /// Checks the shared volumes that a change affects, whether it changes their owners or their sharers.
    pub(crate) fn check_shared_volumes(&self, targets: &Targets) -> Result<(), Rejected> {
        let after = After::new(self.state, targets);
        for target in targets.apps.iter().filter(|target| !matches!(target, Target::Restart(_))) {
            let id = target.app();
            if after.spec(id).is_some_and(|spec| spec.is_sharer() && after.has_several_volumes(spec)) {
                return conflict(format!(
                    "{id} can have only one instance, because it has both a volume of its own and a shared one"
                ));
            }
            if let Some(spec) = target.spec() {
                after.check_no_cycle(spec)?;
                for shared in spec.shared_volumes() {
                    after.check_owner(id, shared)?;
                    self.check_new_mount(id, shared)?;
                }
            }
            for sharer in self.state.sharers_of(id).filter_map(|app| after.spec(&app.id)) {
                let mut mounts = sharer.shared_volumes().filter(|shared| shared.app == id.name_in_group());
                mounts.try_for_each(|shared| after.check_owner(&sharer.id, shared))?;
            }
        }
        Ok(())
    }

    /// Checks a mount that gives an app access which it does not have yet.
    fn check_new_mount(&self, sharer: &AppId, shared: &SharedVolume) -> Result<(), Rejected> {
        let covers = |old: &SharedVolume| {
            (&old.app, &old.name) == (&shared.app, &shared.name) && [VolumeMode::Rw, shared.mode].contains(&old.mode)
        };
        if self.state.live_app(sharer).is_some_and(|app| app.current.spec.shared_volumes().any(covers)) {
            return Ok(());
        }
        let owner = sharer.sibling(&shared.app);
        self.state.check_scope(&self.principal, &owner)?;
        let zone = |app: &AppId| {
            self.state.run_policies_over(app).find(|(_, policy)| policy.isolated).map(|(path, _)| path.clone())
        };
        if zone(sharer) != zone(&owner) {
            return conflict(format!("{sharer} cannot mount a volume of {owner}, because a policy isolates them"));
        }
        if self.state.live_app(&owner).is_some_and(|app| self.state.active_volumes(app).count() > 1) {
            return conflict(format!(
                "{sharer} cannot mount a volume of {owner}, which has several; run {owner} with one instance first"
            ));
        }
        Ok(())
    }

    /// Rejects an order in which a sharer would wait forever, because its owner has a snapshot to load in a later step.
    pub(crate) fn check_sharer_order(&self, targets: &Targets, steps: &BTreeMap<AppId, u32>) -> Result<(), Rejected> {
        let sharers =
            targets.apps.iter().filter_map(Target::spec).filter(|spec| spec.is_sharer() && spec.instances > 0);
        for spec in sharers {
            let sharer = &spec.id;
            for owner in spec.volume_owners().iter().filter(|owner| steps.get(*owner) > steps.get(sharer)) {
                let definition = targets.apps.iter().filter_map(Target::spec).find(|other| other.id == *owner);
                let has_snapshot = definition.is_some_and(|owner| owner.policy.settings.data_snapshot.is_set());
                if has_snapshot && !self.state.live_app(owner).is_some_and(|app| self.state.has_loaded_volume(app)) {
                    return conflict(format!(
                        "{sharer} would start before {owner} has loaded its snapshot into the volume that they share; \
                         make {sharer} depend on {owner}, or run `ekiden data import` after a deploy without the snapshot"
                    ));
                }
            }
        }
        Ok(())
    }
}
