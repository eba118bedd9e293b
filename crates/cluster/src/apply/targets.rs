//! The changes that a deployment is asked to make, and the jobs that it runs for them.

use crate::command::DeploymentOptions;
use model::{AppId, AppSpec, GroupSpec, PathId, Version};
use std::collections::{BTreeMap, BTreeSet};

/// A deployment's target for one app.
pub(crate) enum Target {
    /// A new definition. Instances are kept if they have the given run version or, without one, an equal run spec.
    Spec(Box<AppSpec>, Option<Version>),
    /// The same definition with another instance count.
    Scaled(AppId, u32),
    /// The same definition with new instances.
    Restart(AppId),
    /// Remove the app.
    Removed(AppId),
}

impl Target {
    pub(crate) fn app(&self) -> &AppId {
        match self {
            Self::Spec(spec, _) => &spec.id,
            Self::Scaled(app, _) | Self::Restart(app) | Self::Removed(app) => app,
        }
    }

    /// Returns the new definition, if the target has one.
    pub(crate) fn spec(&self) -> Option<&AppSpec> {
        if let Self::Spec(spec, _) = self { Some(spec) } else { None }
    }

    /// Returns whether the app's names, volumes, ports and dependencies stay unchanged.
    pub(crate) const fn keeps_definition(&self) -> bool {
        matches!(self, Self::Scaled(..) | Self::Restart(_))
    }
}

/// Why a deployment starts, which decides the rules that apply to it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Cause {
    /// A change without special rules, such as a `/v2` write, scaling, a restart or a removal.
    #[default]
    Change,
    /// A deploy request, or a request to start sleeping apps.
    Request,
    /// A deploy request for a directory, of whose apps a running deployment may cover only some.
    Directory { removes_last: bool },
    /// A user restores earlier versions. With `repins`, the apps are pinned again.
    Rollback { repins: bool },
    /// Another deployment is undone. This one is not rolled back if it fails too.
    Undo { removes_last: bool },
    /// An environment is removed.
    EnvironmentEnd,
    /// A secret gets a value again after a restore, which need not wait for the app's other secrets.
    SecretRepair,
    /// A user adopts running containers.
    Adoption,
    /// A restored cluster records what already runs, even if it is locked or uses a secret that the backup lacks. With
    /// `supersedes`, this replaces the deployment that the app had in the backup.
    CatchUp { supersedes: bool },
}

impl Cause {
    /// Returns whether the deployment succeeds only when all apps reach their desired state, including unchanged ones.
    pub(crate) const fn is_deploy_request(self) -> bool {
        matches!(self, Self::Request | Self::Directory { .. } | Self::CatchUp { supersedes: true })
    }

    pub(crate) const fn is_directory(self) -> bool {
        matches!(self, Self::Directory { .. })
    }

    pub(crate) const fn is_undo(self) -> bool {
        matches!(self, Self::Undo { .. })
    }

    /// Returns whether earlier definitions are restored, so that jobs that already succeeded for them do not run again.
    pub(crate) const fn is_rollback(self) -> bool {
        matches!(self, Self::Rollback { .. } | Self::Undo { .. })
    }

    /// Returns whether the definitions are those of running containers, so that the rules that protect an app's data
    /// do not apply.
    pub(crate) const fn is_adoption(self) -> bool {
        matches!(self, Self::Adoption | Self::CatchUp { .. })
    }

    pub(crate) const fn is_catching_up(self) -> bool {
        matches!(self, Self::CatchUp { .. })
    }

    /// Returns whether the definitions have run before, so that they skip canaries and the checks for new ones.
    pub(crate) const fn has_run_before(self) -> bool {
        self.is_rollback() || self.is_adoption()
    }

    /// Returns whether a pin lets the change pass. A pin prevents changes, not the removal of an environment.
    pub(crate) const fn overrides_pins(self) -> bool {
        matches!(self, Self::Rollback { repins: true } | Self::EnvironmentEnd)
    }

    /// Returns whether removed apps keep running until all other changes are done, where they can.
    pub(crate) const fn removes_last(self) -> bool {
        matches!(self, Self::Directory { removes_last: true } | Self::Undo { removes_last: true })
    }
}

/// A deployment's targets for apps and groups.
#[derive(Default)]
pub(crate) struct Targets {
    pub(crate) cause: Cause,
    pub(crate) apps: Vec<Target>,
    /// `None` removes the group.
    pub(crate) groups: Vec<(PathId, Option<GroupSpec>)>,
    pub(crate) options: DeploymentOptions,
    /// Apps that get new instances even if their definition is the same, because a secret has a new value.
    pub(crate) renewed: BTreeSet<AppId>,
    pub(crate) jobs: JobPlan,
    /// Apps that the directory no longer defines, whether or not they are removed.
    pub(crate) dropped: Vec<AppId>,
}

impl Targets {
    pub(crate) fn of(apps: Vec<Target>) -> Self {
        Self { apps, ..Self::default() }
    }

    /// Changes the definition that an app has after the deployment. `current` is its stored definition.
    pub(crate) fn amend(&mut self, current: &AppSpec, change: impl FnOnce(&mut AppSpec)) {
        let mut spec = Box::new(current.clone());
        match self.apps.iter_mut().find(|it| *it.app() == current.id) {
            Some(Target::Spec(requested, _)) => change(requested),
            Some(other) => {
                if let Target::Scaled(_, instances) = other {
                    spec.instances = *instances;
                }
                change(&mut spec);
                *other = Target::Spec(spec, None);
            }
            None => {
                change(&mut spec);
                self.jobs.incidental.insert(spec.id.clone());
                self.apps.push(Target::Spec(spec, None));
            }
        }
    }

    /// Adds targets, replacing existing ones for the same apps.
    pub(crate) fn replace(&mut self, targets: Vec<Target>) {
        let targets: BTreeMap<AppId, Target> = targets.into_iter().map(|it| (it.app().clone(), it)).collect();
        self.apps.retain(|it| !targets.contains_key(it.app()));
        self.apps.extend(targets.into_values());
    }
}

/// The jobs of one deployment.
#[derive(Debug, Default)]
pub(crate) struct JobPlan {
    /// For every job in the deployment, whether the deployment runs it.
    pub(crate) runs: BTreeMap<AppId, bool>,
    /// For every app whose new version is blocked, the jobs that it waits for.
    pub(crate) awaited: BTreeMap<AppId, BTreeSet<AppId>>,
    /// Jobs and apps that the request did not ask to change, and that must not run a job as a side effect.
    pub(crate) incidental: BTreeSet<AppId>,
}

impl JobPlan {
    pub(crate) fn is_run(&self, job: &AppId) -> bool {
        self.runs.get(job) == Some(&true)
    }

    /// Whether the deployment runs every job that `app` waits for, and so is expected to start the app's new version.
    pub(crate) fn unblocks(&self, app: &AppId) -> bool {
        self.awaited.get(app).is_some_and(|jobs| jobs.iter().all(|it| self.is_run(it)))
    }
}
