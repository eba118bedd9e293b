//! Apps: their definitions, settings and checks, and the groups that contain them.

mod address;
mod app;
mod app_queries;
pub mod autoscale;
mod canary_policy;
mod constraint;
mod files;
mod group;
mod health;
mod image;
mod job;
pub mod pattern;
mod pod;
mod release_command;
mod resources;
mod schedule;
pub mod settings;
mod sleep;
mod stored_image;

pub use app::{
    ANY_ROLE, App, AppSpec, AppVersion, Backoff, CheckTarget, Failure, Held, HostPortSpec, KillSelection, Network,
    Policy, PortSpec, Protocol, Residency, RunSpec, Unreachable, UpgradeStrategy,
};
pub use canary_policy::{CANARY_STEPS_MAX, CanaryPolicy, CanarySteps, Percentage, Ratio};
pub use constraint::{Constraint, Operator};
pub use files::{FILES_BYTES_MAX, FILES_MAX, MountedFile, MountedFiles, parent_paths};
pub use group::{Group, GroupSpec, GroupUpdate, Tombstone};
pub use health::{
    CheckPort, CheckResult, Health, HealthCheck, HealthKind, Readiness, ReadinessCheck, ReadinessResponse,
};
pub use image::{DOCKER_HUB, ImageReference, registry_of};
pub use job::{RUNS_KEPT, Run, RunCause, RunEnd, RunOutcome, Runs};
pub use pod::{Mount, Pod, PodCommand, PodContainer, PodVolume};
pub use release_command::{APP_ONLY_PARAMETERS, JobGate, ReleaseCommand};
pub use resources::Resources;
pub use schedule::{CronExpression, LATE_MS_MAX, Schedule, Zone};
pub use settings::AppSettings;
pub use sleep::{Sleep, SleepChange, SleepPhase};
pub use stored_image::{
    BUILDER_IMAGE, Blob, Digest, IMAGE_COPIES, ImageChange, ImageVariant, LOCAL_REGISTRY, STORED_IMAGES_MAX,
    StoredImage, UPLOAD_ID_DIGITS, UPLOAD_TAG_PREFIX, is_uploaded_image, oci_architecture,
};
