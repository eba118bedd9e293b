//! The command that applies a directory.

use super::DeployCommand;
use model::{Ciphertext, Directory, ObjectId, ObjectKind, PathId, RunPolicy, SourceFile, Version};
use serde::{Deserialize, Serialize};

/// A request to apply the apps, secrets and policies of a directory as one change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApplyCommand {
    pub directory: Directory,
    /// Its apps, and the options of the deployment.
    pub deploy: DeployCommand,
    /// Its secrets, including unchanged ones.
    pub secrets: Vec<DesiredSecret>,
    /// Its policies, including unchanged ones.
    pub policies: Vec<DesiredPolicy>,
    /// Its files, each with the objects that it defines.
    pub files: Vec<(SourceFile, Vec<ObjectId>)>,
    /// Objects that the directory no longer defines, and that are removed.
    pub prune: Vec<ObjectId>,
    /// Objects that the directory no longer defines, and that it stops tracking.
    pub forget: Vec<ObjectId>,
    /// Take ownership of the defined objects that already exist.
    pub adopt: bool,
    /// Allow the removal of apps that have volumes.
    pub destroy_data: bool,
    /// The other environments whose objects the command may change.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub override_environments: Vec<String>,
}

/// A secret that a directory defines.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DesiredSecret {
    pub path: PathId,
    /// The precondition: its newest version, or `None` if it must not exist.
    pub before: Option<Version>,
    /// The new value, or `None` if the newest version already has the desired one.
    pub sealed: Option<Ciphertext>,
}

/// A run policy that a directory defines.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DesiredPolicy {
    pub path: PathId,
    /// The precondition: its current rules, or `None` if it must not exist.
    pub before: Option<RunPolicy>,
    /// The desired rules.
    pub rules: RunPolicy,
}

impl DesiredPolicy {
    /// Returns whether the rules differ from the current ones.
    pub fn is_change(&self) -> bool {
        self.before.as_ref() != Some(&self.rules)
    }
}

impl ApplyCommand {
    /// Returns the objects that the directory defines.
    pub fn objects(&self) -> impl Iterator<Item = ObjectId> {
        let apps = self.deploy.apps.iter().map(|it| ObjectId::app(&it.0.id));
        let secrets = self.secrets.iter().map(|it| ObjectId::secret(&it.path));
        apps.chain(secrets).chain(self.policies.iter().map(|it| ObjectId::policy(&it.path)))
    }

    /// Returns whether the command may change the objects of an environment. The empty name stands for none.
    pub(crate) fn may_change(&self, environment: &str) -> bool {
        environment == self.directory.environment
            || self.override_environments.iter().any(|it| it == environment)
            || (self.adopt && environment.is_empty())
    }

    /// Returns the policies that the command sets, adopts or removes. Only these need an admin.
    pub(crate) fn written_policies(&self) -> impl Iterator<Item = &PathId> {
        let set = self.policies.iter().filter(|it| self.adopt || it.is_change()).map(|it| &it.path);
        set.chain(self.prune.iter().filter(|it| it.kind == ObjectKind::Policy).map(|it| &it.path))
    }
}
