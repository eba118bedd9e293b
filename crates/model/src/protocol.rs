//! The messages between servers and agents.

mod blobs;
mod defaults;
mod docker_parameters;
mod inventory;
mod limits;
mod marathon_ids;
mod messages;
mod needed_images;
mod outcome_limits;
mod pull;
mod query;
mod replica;
mod secrets;
mod timing;
mod tunnel;
mod usage_history;
mod volume_copy;
mod volume_usage;

pub use blobs::{
    BLOB_CHUNK_BYTES, BLOB_KEEPALIVE, BLOB_SILENCE_MAX, BlobRequest, BlobResponse, IMAGE_TICKET, ImageRequest,
};
pub use defaults::{DeliveredDefaults, DeliveredSecret, DeliveredStore, StoreReport};
pub use docker_parameters::{
    PARAMETERS, PIDS_MAX, ParameterError, bytes, check_parameter, device, parameter_allowed, publish, ulimit,
};
pub use inventory::{AdoptionHints, Inventory, VolumeUse};
pub use limits::{estimated_size, limit_diagnostics, limit_observation, limit_observations, limit_text};
pub use marathon_ids::task_id;
pub use messages::{Assignment, FromAgent, NODE_REMOVED, Observation, ObservedState, PROTOCOL, SharedMount, ToAgent};
pub use pull::{PullRequest, PullResult, RequiredImage};
pub use query::{
    AdoptableOrphan, AgentQuery, AppLogSource, DataQuery, DataResponse, DataState, ExecQuery, FromExec, ImageQuery,
    ImageResponse, InstanceUsage, LogLines, LogPosition, LogQuery, LogResponse, LogSkipped, LogSource, LoggedLine,
    OrphanResponse, SAMPLE_INTERVAL_MS, SAMPLES_RETAINED, StatsQuery, StatsResponse, StoreLayout, TakeSnapshotRequest,
    TerminalSize, ToExec, Usage, VerifyRequest, is_container_name,
};
pub use replica::{
    Duty, ReplicaQuery, ReplicaReport, ReplicaRole, ReplicaStart, ServerReport, StandbyReport, replica_name,
};
pub use secrets::{Secrets, attach_secrets};
pub use timing::{HeartbeatTiming, SLACK_MS};
pub use tunnel::{ARCHIVE_ROOT, ATTACH_COMMAND, BUILD_COMMAND, BuiltImage, TunnelQuery, TunnelTarget};
pub use usage_history::{HISTORY_DAYS, UsageHistoryResponse, UsageSummary};
pub use volume_copy::{CopyMessage, CopyProgress, CopyQuery, CopySide, ListedFile, TreeSummary};
pub use volume_usage::VolumeUsage;

pub use needed_images::{NEEDED_IMAGES_TICKET, NeededImagesRequest};
