//! Release commands: the command that must succeed before a new version of an app starts, and the job that runs it.

use crate::{
    AppId, AppSpec, JOB_LABEL, PathId, RunSpec, SCHEDULE_LABEL, Unreachable, UpgradeStrategy, Version, Volume,
};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The label with an app's release command as a line for `/bin/sh -c`.
pub const RELEASE_COMMAND_LABEL: &str = "EKIDEN_RELEASE_COMMAND";

/// The label with an app's release command as a program and its arguments, quoted as in a shell but run without one.
pub const RELEASE_EXEC_LABEL: &str = "EKIDEN_RELEASE_EXEC";

/// The label that apps share if their images are built from one source. They wait for each other's release commands.
pub const BUILD_SOURCE_LABEL: &str = "EKIDEN_BUILD_SOURCE";

/// The id of a release job is its app's id with this suffix.
const JOB_SUFFIX: &str = "-release";

/// Docker parameters that a release job does not inherit: with them it would receive the app's traffic, collide with the
/// app's container, or run the app's program.
pub const APP_ONLY_PARAMETERS: [&str; 4] = ["entrypoint", "hostname", "name", "publish"];

/// An app's release command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReleaseCommand {
    /// A line for `/bin/sh -c`.
    Shell(String),
    /// A program and its arguments. Never empty.
    Exec(Vec<String>),
}

impl ReleaseCommand {
    /// Parses the release command in an app's labels.
    ///
    /// # Errors
    ///
    /// Returns the invalid label and the error message.
    pub fn from_labels(labels: &BTreeMap<String, String>) -> Result<Option<Self>, (&'static str, &'static str)> {
        match (labels.get(RELEASE_COMMAND_LABEL), labels.get(RELEASE_EXEC_LABEL)) {
            (None, None) => Ok(None),
            (Some(_), Some(_)) => {
                Err((RELEASE_EXEC_LABEL, "an app has one release command; remove one of the two labels"))
            }
            (Some(line), None) if line.trim().is_empty() => Err((RELEASE_COMMAND_LABEL, "must not be empty")),
            (Some(line), None) => Ok(Some(Self::Shell(line.clone()))),
            (None, Some(quoted)) => match shlex::split(quoted).filter(|words| !words.is_empty()) {
                Some(words) => Ok(Some(Self::Exec(words))),
                None => Err((RELEASE_EXEC_LABEL, "must be a program and its arguments, with balanced quotes")),
            },
        }
    }

    /// Returns the label that declares this command, or `None` if an argument contains a NUL byte.
    pub fn to_label(&self) -> Option<(&'static str, String)> {
        match self {
            Self::Shell(line) => Some((RELEASE_COMMAND_LABEL, line.clone())),
            Self::Exec(words) => Some((RELEASE_EXEC_LABEL, shlex::try_join(words.iter().map(String::as_str)).ok()?)),
        }
    }

    /// Returns the command of `job` if it is a release job for `app` in the form that CLIs without the labels create:
    /// a plain job that differs from the app only in its command.
    pub fn of_generated_job(job: &AppSpec, app: &AppSpec) -> Option<Self> {
        if job.policy.labels.len() != 1 || !job.is_unscheduled_job() {
            return None;
        }
        let entrypoint = job.run.parameters.iter().find(|(key, _)| key == "entrypoint").map(|(_, value)| value);
        let command = match &job.run.cmd {
            Some(line) => Self::Shell(line.clone()),
            None => Self::Exec(std::iter::once(entrypoint?).chain(&job.run.args).cloned().collect()),
        };
        let unresolved = |spec: &AppSpec| RunSpec {
            digests: BTreeMap::new(),
            addresses: BTreeMap::new(),
            ..command.container(&spec.run)
        };
        (unresolved(job) == unresolved(app)).then_some(command)
    }

    /// Returns the job that runs this command for `app`, or `None` if the job's id would be too long.
    pub fn job(&self, app: &AppSpec) -> Option<AppSpec> {
        let id = app.id.release_job()?;
        let mut policy = (*app.policy).clone();
        policy.labels = BTreeMap::from([(JOB_LABEL.to_owned(), "true".to_owned())]);
        policy.health_checks.clear();
        policy.readiness_checks.clear();
        policy.dependencies.retain(|it| it.as_str() != id.as_str());
        policy.upgrade = UpgradeStrategy { min_health_ppm: 1_000_000, max_over_ppm: 1_000_000 };
        policy.unreachable = Unreachable::After { inactive_ms: 0, expunge_ms: 0 };
        policy.residency = None;
        Some(AppSpec { id, instances: 1, run: self.container(&app.run).into(), policy: policy.into() })
    }

    /// Returns the app's run spec with this command, minus the settings that only the app's own instances may have.
    pub fn container(&self, app: &RunSpec) -> RunSpec {
        let mut run = RunSpec { cmd: None, args: Vec::new(), ports: Vec::new(), require_ports: false, ..app.clone() };
        run.parameters.retain(|(key, _)| !APP_ONLY_PARAMETERS.contains(&key.as_str()));
        run.volumes.retain(|it| !it.belongs_to_one_instance());
        match self {
            Self::Shell(line) => run.cmd = Some(line.clone()),
            // Without an image, the first argument already replaces the entrypoint.
            Self::Exec(words) if run.image.is_empty() => run.args.clone_from(words),
            Self::Exec(words) => {
                run.parameters.extend(words.first().map(|it| ("entrypoint".to_owned(), it.clone())));
                run.args = words.iter().skip(1).cloned().collect();
            }
        }
        run
    }
}

impl Volume {
    /// Whether only one container can mount this volume at a time, which keeps it from a release job.
    pub fn belongs_to_one_instance(&self) -> bool {
        match self {
            Self::Persistent(_) => true,
            // A relative host path refers to one of the app's persistent volumes.
            Self::Host(it) => !it.host_path.starts_with('/'),
            Self::External(it) => !it.shared,
            Self::Secret(_) => false,
        }
    }
}

impl AppId {
    /// Returns the id of this app's release job, or `None` if it would be too long.
    pub fn release_job(&self) -> Option<Self> {
        Self::parse(&format!("{self}{JOB_SUFFIX}")).ok()
    }

    /// Returns the id of the app whose release job would have this id.
    pub fn release_owner(&self) -> Option<Self> {
        Self::parse(self.as_str().strip_suffix(JOB_SUFFIX)?).ok()
    }
}

impl AppSpec {
    /// Returns the release command that the app's labels declare. Pods have none.
    pub fn release_command(&self) -> Option<ReleaseCommand> {
        ReleaseCommand::from_labels(&self.policy.labels).ok()?.filter(|_| self.run.pod.is_none())
    }

    /// Returns the name of the source from which the app's image is built, if it shares that with other apps.
    pub fn build_source(&self) -> Option<&str> {
        self.policy.labels.get(BUILD_SOURCE_LABEL).map(String::as_str).filter(|name| !name.is_empty())
    }

    /// Whether this is a job that runs when it is deployed.
    pub fn is_unscheduled_job(&self) -> bool {
        self.policy.is_job() && !self.policy.labels.contains_key(SCHEDULE_LABEL)
    }

    /// Whether the app lists `other` in its dependencies.
    pub fn depends_on(&self, other: &AppId) -> bool {
        self.policy.dependencies.contains(&PathId::from(other))
    }
}

/// Keeps versions of an app from starting until the jobs that they need have succeeded.
///
/// Unlike the order of a deployment's steps, the gate outlasts the deployment. After a failed migration, replacements for
/// crashed or drained instances therefore start from [`JobGate::fallback`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobGate {
    /// The versions that may not start, each with the jobs that have not succeeded for it.
    pub blocked: OrdMap<Version, BTreeSet<AppId>>,
    /// The version that runs while the desired one is blocked; absent if the app has had no other.
    pub fallback: Option<Version>,
}

impl JobGate {
    /// Whether no version is blocked.
    pub fn is_open(&self) -> bool {
        self.blocked.is_empty()
    }
}
