//! Deployments, and the records of how changes reach the cluster.

mod canary;
mod deployment;
mod directory;
mod environment;
mod failure_codes;
mod idempotency;
mod lock;
mod perf_report;
mod provenance;
mod release;

pub use canary::{Canary, CanaryCause, CanaryFigures, CanaryOutcome, CanaryPhase, CanaryVerdict};
pub use deployment::{Change, ChangeProgress, Deployment, DeploymentOptions, FAILURES_KEPT, Outcome, PhaseTimings};
pub use directory::{AppliedContent, AppliedRecord, ChangeAuthor, Directory, ObjectId, ObjectKind, SourceFile};
pub use environment::{
    CopyOptions, ENVIRONMENT_MS_MAX, ENVIRONMENT_NOTICE_MS, ENVIRONMENTS_MAX, Environment, EnvironmentOptions,
    PREVIEW_HOST_VARIABLE, ReleaseMode, Suspension,
};
pub use failure_codes::{DeploymentFailure, FailureCode, RollbackConflict, RunSkip, VOLUME_DISAPPEARED};
pub use idempotency::{CompletedRequest, Hash128, IDEMPOTENCY_KEYS_MAX, IDEMPOTENCY_TTL_MS, IdempotencyKey};
pub use lock::{LOCK_MS, LOCK_MS_MAX, LOCK_TEXT_BYTES_MAX, LOCKS_MAX, Lock, LockEnd, LockOptions};
pub use perf_report::{PERF_REPORT_BYTES_MAX, PERF_REPORTS_KEPT, PERF_REPORTS_MAX, PerfReport};
pub use provenance::{Build, Commit, Pause, Provenance, Requester, VersionFailure, VersionOrigin};
pub use release::{RELEASE_BYTES_MAX, RELEASES_KEPT, RELEASES_MAX, Release};
