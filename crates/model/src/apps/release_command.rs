//! Release commands: the command that must succeed before a new version of an app starts, and the job that runs it.

use crate::settings::{AppSettings, PreviewRecord, Words};
use crate::{AppId, AppSpec, PathId, RunSpec, Unreachable, UpgradeStrategy, Version, Volume};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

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
    /// Returns the release command in an app's settings, unless there is none, it is invalid, or there are two.
    pub fn of(settings: &AppSettings) -> Option<Self> {
        match (settings.release_line.get(), &settings.release_exec) {
            (Some(line), exec) if !exec.is_set() && !line.trim().is_empty() => Some(Self::Shell(line.clone())),
            (Some(_), _) => None,
            (None, exec) => exec.get().map(|words| Self::Exec(words.0.clone())),
        }
    }

    /// Makes `command` an app's release command, or removes it.
    pub fn store(command: Option<&Self>, settings: &mut AppSettings) {
        settings.release_line.clear();
        settings.release_exec.clear();
        match command {
            Some(Self::Shell(line)) => settings.release_line = line.clone().into(),
            Some(Self::Exec(words)) => settings.release_exec = Words(words.clone()).into(),
            None => {}
        }
    }

    /// Returns the command of `job` if it is a release job for `app` in the form that CLIs without the setting create:
    /// a plain job that differs from the app only in its command.
    pub fn of_generated_job(job: &AppSpec, app: &AppSpec) -> Option<Self> {
        let policy = &job.policy;
        let has_labels = !policy.labels.is_empty() || policy.preview != PreviewRecord::default();
        if has_labels || policy.settings != app.policy.settings.for_release_job() {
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
        policy.labels.clear();
        policy.settings = policy.settings.for_release_job();
        policy.preview = PreviewRecord::default();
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
            Self::Secret(_) | Self::Shared(_) => false,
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
    /// Returns the release command that the app declares. Pods have none.
    pub fn release_command(&self) -> Option<ReleaseCommand> {
        ReleaseCommand::of(&self.policy.settings).filter(|_| self.run.pod.is_none())
    }

    /// Returns the name of the source from which the app's image is built, if it shares that with other apps.
    pub fn build_source(&self) -> Option<&str> {
        self.policy.settings.build_source.text().filter(|name| !name.is_empty())
    }

    /// Whether this is a job that runs when it is deployed.
    pub fn is_unscheduled_job(&self) -> bool {
        self.policy.is_job() && !self.policy.settings.job_schedule.is_set()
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
