//! The data model, with one file per concept. `docs/reference/glossary.md` defines the terms.

mod address;
mod app;
mod app_status;
mod arrival;
pub mod catalog;
mod comparison;
mod constraint;
mod cordon;
mod data;
mod deployment;
mod environment;
mod evidence;
mod gap;
mod grants;
mod group;
mod health;
mod id;
mod image;
mod import;
mod instance;
mod job;
mod lock;
mod member;
mod node;
mod node_condition;
mod once;
mod orphan;
pub mod pattern;
mod perf_report;
mod pod;
pub mod protocol;
mod release;
mod release_command;
mod resources;
mod revoked;
mod run_policy;
mod secret;
mod settings;
mod shared;
mod standing;
mod time;
mod token;
mod trouble;
mod volume;
mod volume_role;

pub use app::{
    ANY_ROLE, App, AppSpec, AppVersion, Backoff, CheckTarget, Failure, Held, KillSelection, Network, Policy, PortSpec,
    Protocol, Residency, RunSpec, Unreachable, UpgradeStrategy, WantedHostPort,
};
pub use arrival::{Arrival, Asker, Build, Commit, Failing, Pause, Provenance};
pub use comparison::Comparison;
pub use constraint::{Constraint, Operator};
pub use cordon::{Cordon, CordonTerms};
pub use data::{
    DATA_LABEL, DUMP_LABEL, DataSnapshot, NoSnapshotName, RESTORE_LABEL, SNAPSHOT_COMMAND, SnapshotName,
    wrong_data_labels,
};
pub use deployment::{Change, Closeness, Deployment, FAILURES_KEPT, Outcome, Pace};
pub use environment::{
    ENVIRONMENT_MS_MAX, ENVIRONMENT_NOTICE_MS, ENVIRONMENTS_MAX, Environment, EnvironmentTerms, Rest,
};
pub use evidence::{Evidence, HealthAnswer, LogLine, Stream, signal};
pub use gap::Gap;
pub use grants::{Ask, BY_GRANT, Grants};
pub use group::{Grave, Group, GroupSpec, GroupUpdate};
pub use health::{
    CheckPort, CheckResult, Health, HealthCheck, HealthKind, Readiness, ReadinessCheck, ReadinessResponse,
};
pub use id::{AppId, ClusterId, DeploymentId, IdError, InstanceId, LockId, NodeId, PathId};
pub use image::{DOCKER_HUB, ImageReference, registry_of};
pub use import::{Baseline, Import, ImportOutcome, ImportSource};
pub use instance::{Condition, End, EndKind, Goal, Instance, Since, StopReason};
pub use job::LATE_MS_MAX;
pub use job::{
    ATTEMPTS_LABEL, JOB_LABEL, JobTerms, RUNS_KEPT, Run, RunCause, RunEnd, RunOutcome, Runs, SCHEDULE_LABEL, Schedule,
    TIME_ZONE_LABEL, TIMEOUT_LABEL, TIMEOUT_S, is_job,
};
pub use lock::{LOCK_MS, LOCK_MS_MAX, LOCK_TEXT_BYTES_MAX, LOCKS_MAX, Lock, LockEnd, LockTerms};
pub use member::is_none_yet;
pub use member::{MEMBERS_MAX, Member};
pub use node::attribute;
pub use node::{Node, NodeDescription, NodeStatus, PortHolders, PortRange};
pub use node_condition::NodeCondition;
pub use once::{Answered, ONCE_KEPT, ONCE_MS, Once, Sum};
pub use orphan::{Footprint, Orphan, OrphanReason, Stranger};
pub use perf_report::{PERF_REPORT_BYTES_MAX, PERF_REPORTS_KEPT, PERF_REPORTS_MAX, PerfReport};
pub use pod::{Mount, Pod, PodCommand, PodContainer, PodVolume};
pub use release::{RELEASE_BYTES_MAX, RELEASES_KEPT, RELEASES_MAX, Release};
pub use release_command::{APP_ONLY_PARAMETERS, JobGate, RELEASE_COMMAND_LABEL, RELEASE_EXEC_LABEL, ReleaseCommand};
pub use resources::Resources;
pub use revoked::REVOKED_FOR_MS;
pub use revoked::Revoked;
pub use run_policy::{Amount, Breach, Quota, RUN_POLICIES_MAX, RunPolicy, Share};
pub use secret::{
    Clear, LOGIN_NAME, SEALED_BYTES_MAX, SECRET_BYTES_MAX, SECRET_VERSIONS_KEPT, SECRETS_MAX, SECRETS_OF_APP_MAX,
    Sealed, Secret, SecretValue,
};
pub use settings::Settings;
pub use shared::Shared;
pub use standing::Fallen;
pub use standing::{SOUND_MS, Standing, Streak};
pub use time::{Moment, NoMoment, Timestamp, Version};
pub use token::{LOGINS_MAX, LOGINS_OF_ONE_MAX, Role, TOKENS_MAX, Token, TokenTerms};
pub use trouble::{Cause, Failures, Shunned, ShunnedNodes, Trouble, Trust, WITNESSES};
pub use volume::{ExternalVolume, Fetch, HostVolume, PersistentVolume, Reservation, SecretVolume, Volume, VolumeMode};
pub use volume_role::{Retention, RetentionReason, VolumeChange, VolumeRole};

#[cfg(any(test, feature = "testing"))]
pub mod testing;
