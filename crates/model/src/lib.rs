//! The data types that servers and agents share, with one file per concept, such as app, instance, node and deployment.
//!
//! The crate root re-exports them, and `docs/reference/glossary.md` defines the terms. This crate performs no I/O. Many
//! of its types are stored in the Raft log or sent over cluster RPC, so their serialized names must not change.
//!
//! | Module | Purpose |
//! |---|---|
//! | [`protocol`] | The messages between servers and agents, and their limits and timing |
//! | [`gateway`] | Routes, service names and the gateway's messages |
//! | [`autoscale`] | Autoscaling settings and stored scalings |
//! | [`catalog`] | Consul registrations |
//! | [`pattern`] | Regular expressions for `LIKE` and `UNLIKE` constraints |
//! | [`price`] | Node prices and amounts of money |

mod address;
mod app;
mod app_queries;
pub mod autoscale;
mod backing_service;
mod backup;
pub mod catalog;
mod comparison;
mod constraint;
mod cordon;
mod cost_history;
mod data;
mod deployment;
mod diagnostics;
mod directory;
mod environment;
mod gap;
pub mod gateway;
mod grants;
mod group;
mod health;
mod id;
mod idempotency;
mod image;
mod image_pull;
mod import;
mod instance;
mod job;
mod lock;
mod member;
mod missing_volume;
mod node;
mod node_condition;
mod node_trust;
mod orphan;
pub mod pattern;
mod perf_report;
mod pod;
pub mod price;
pub mod protocol;
mod provenance;
mod redact;
mod release;
mod release_command;
mod resources;
mod revoked;
mod run_policy;
mod secret;
mod settings;
mod shared;
mod status_history;
mod time;
mod token;
mod volume;
mod volume_role;

pub use app::{
    ANY_ROLE, App, AppSpec, AppVersion, Backoff, CheckTarget, Failure, Held, HostPortSpec, KillSelection, Network,
    Policy, PortSpec, Protocol, Residency, RunSpec, Unreachable, UpgradeStrategy,
};
pub use backing_service::{BACKING_SERVICE_LABEL, CONNECT_LABEL, PASSWORD_SUFFIX};
pub use backup::{
    BACKUP_CHECK_LABEL, BACKUP_CLOCK_SKEW_MS, BACKUP_KEEP_LABEL, BACKUP_LABELS, BACKUP_SCHEDULE_LABEL,
    BACKUP_VERIFY_LABEL, BACKUP_ZONE_LABEL, BackupPolicy,
};
pub use comparison::Comparison;
pub use constraint::{Constraint, Operator};
pub use cordon::{Cordon, CordonOptions};
pub use cost_history::{COST_DAYS_KEPT, COST_MONTHS_KEPT, COST_PATHS_MAX, CostHistory, CostPeriod, Costs, Spend};
pub use data::{
    ANONYMIZE_LABEL, ANONYMIZE_PREFIX, AmbiguousSnapshot, DATA_LABEL, DUMP_LABEL, DataSnapshot, InitialData,
    ParseSnapshotNameError, RESTORE_LABEL, SNAPSHOT_COMMAND, SnapshotName, SnapshotOrigin, Verification,
    VerificationOutcome, invalid_data_labels, select_snapshot,
};
pub use deployment::{Change, ChangeProgress, Deployment, FAILURES_KEPT, Outcome, PhaseTimings};
pub use diagnostics::{Diagnostics, HealthCheckFailure, LogLine, Stream, signal};
pub use directory::{AppliedContent, AppliedRecord, ChangeAuthor, Directory, ObjectId, ObjectKind, SourceFile};
pub use environment::{
    ENVIRONMENT_MS_MAX, ENVIRONMENT_NOTICE_MS, ENVIRONMENTS_MAX, Environment, EnvironmentOptions,
    PREVIEW_HOST_VARIABLE, Suspension,
};
pub use gap::Gap;
pub use grants::{Grants, RESTRICTED_PARAMETERS, RequiredGrant};
pub use group::{Group, GroupSpec, GroupUpdate, Tombstone};
pub use health::{
    CheckPort, CheckResult, Health, HealthCheck, HealthKind, Readiness, ReadinessCheck, ReadinessResponse,
};
pub use id::{AppId, ClusterId, DeploymentId, IdError, InstanceId, LockId, NodeId, PathId};
pub use idempotency::{CompletedRequest, Hash128, IDEMPOTENCY_KEYS_MAX, IDEMPOTENCY_TTL_MS, IdempotencyKey};
pub use image::{DOCKER_HUB, ImageReference, registry_of};
pub use image_pull::{ImagePull, ImagePulls, PROTOCOL_REVISION, PROTOCOL_REVISION_KEY, PullStatus};
pub use import::{Baseline, Import, ImportOptions, ImportOutcome, ImportSource};
pub use instance::{Condition, Goal, Instance, Since, StopReason, Termination, TerminationKind};
pub use job::LATE_MS_MAX;
pub use job::{
    ATTEMPTS_LABEL, JOB_LABEL, JobOptions, RUNS_KEPT, Run, RunCause, RunEnd, RunOutcome, Runs, SCHEDULE_LABEL,
    Schedule, TIME_ZONE_LABEL, TIMEOUT_LABEL, TIMEOUT_S, is_job,
};
pub use lock::{LOCK_MS, LOCK_MS_MAX, LOCK_TEXT_BYTES_MAX, LOCKS_MAX, Lock, LockEnd, LockOptions};
pub use member::is_default;
pub use member::{MEMBERS_MAX, Member};
pub use missing_volume::{MissingCause, MissingVolume, VOLUME_DISAPPEARED};
pub use node::attribute;
pub use node::{Node, NodeDescription, NodeStatus, PortHolders, PortRange};
pub use node_condition::NodeCondition;
pub use node_trust::{
    AvoidedNode, AvoidedNodes, FailureCount, MIN_FAILED_APPS, StartFailureCause, StartFailures, Trust,
};
pub use orphan::{Footprint, Orphan, OrphanReason, UnassignedContainer};
pub use perf_report::{PERF_REPORT_BYTES_MAX, PERF_REPORTS_KEPT, PERF_REPORTS_MAX, PerfReport};
pub use pod::{Mount, Pod, PodCommand, PodContainer, PodVolume};
pub use provenance::{Build, Commit, Pause, Provenance, Requester, VersionFailure, VersionOrigin};
pub use redact::Redactor;
pub use release::{RELEASE_BYTES_MAX, RELEASES_KEPT, RELEASES_MAX, Release};
pub use release_command::{
    APP_ONLY_PARAMETERS, BUILD_SOURCE_LABEL, JobGate, RELEASE_COMMAND_LABEL, RELEASE_EXEC_LABEL, ReleaseCommand,
};
pub use resources::Resources;
pub use revoked::REVOKED_FOR_MS;
pub use revoked::RevocationList;
pub use run_policy::{Amount, Budget, Quota, QuotaUsage, RUN_POLICIES_MAX, RuleViolation, RunPolicy};
pub use secret::{
    CIPHERTEXT_BYTES_MAX, Ciphertext, LOGIN_NAME, Plaintext, SECRET_BYTES_MAX, SECRET_VERSIONS_KEPT, SECRETS_MAX,
    SECRETS_PER_APP_MAX, Secret, SecretValue,
};
pub use settings::Settings;
pub use shared::Shared;
pub use status_history::FailedInstance;
pub use status_history::{STABLE_MS, StatusHistory, Streak};
pub use time::{ClusterTime, ParseTimestampError, Timestamp, Version};
pub use token::{LOGINS_MAX, LOGINS_PER_USER_MAX, Role, TOKENS_MAX, Token, TokenOptions};
pub use volume::{ExternalVolume, Fetch, HostVolume, PersistentVolume, Reservation, SecretVolume, Volume, VolumeMode};
pub use volume_role::{Retention, RetentionReason, VolumeChange, VolumeRole};

#[cfg(any(test, feature = "testing"))]
pub mod testing;
