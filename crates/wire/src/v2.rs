//! Marathon's JSON types, which the server writes and the CLI reads.
//!
//! There is one struct per RAML type of Marathon 1.11, in the format used since 1.5 (`networks`,
//! `container.portMappings`, `portDefinitions`). Fields that Ekiden never returns are omitted. Requests are parsed by
//! [`crate::parse`], which also accepts the legacy format and reports errors per field. Absent fields are omitted,
//! never `null`.

mod app;
mod deployment;
mod error;
mod event;
mod file;
mod group;
mod health;
mod info;
mod number;
mod pod;
mod queue;
mod readiness;
mod task;

pub use app::{
    App, AppEmbeds, AppInfo, AppList, AppSingle, AppStar, Artifact, Container, DeploymentRef, DockerContainer,
    DockerParameter, EnvValue, ExternalVolume, Network, PersistentVolume, PortDefinition, PortMapping, PullConfig,
    Residency, ResourceLimits, SecretSource, SharedVolume, UnreachableStrategy, UpgradeStrategy, VersionInfo,
    VersionList, Volume,
};
pub use deployment::{
    Deployment, DeploymentAction, DeploymentActionInfo, DeploymentPlan, DeploymentResult, DeploymentStep, EmptyGroup,
};
pub use error::{Details, ErrorBody, ErrorDetail, LockingDeployment};
pub use event::{Event, EventBody};
pub use file::MountedFile;
pub use group::{DeploymentSteps, GroupInfo};
pub use health::{Command, Health, HealthCheck};
pub use info::{
    CallbackUrls, CounterValue, GaugeValue, HistogramValue, HttpConfig, Info, LeaderInfo, LoggerChange, MarathonConfig,
    Message, Metrics, PluginList, ZooKeeperConfig,
};
pub use number::Number;
pub use pod::{
    AgentInfo, ContainerStatus, ContainerTermination, EndpointStatus, ExecutorResources, InstanceState, NetworkStatus,
    Pod, PodArtifact, PodBackoff, PodCommand, PodCommandCheck, PodConstraint, PodContainer, PodEndpoint, PodExec,
    PodHealthCheck, PodHttpCheck, PodImage, PodInstance, PodInstanceStatus, PodLifecycle, PodMount, PodNetwork,
    PodPlacement, PodResources, PodScaling, PodScheduling, PodStatus, PodTcpCheck, PodVolume, StatusCondition,
    TerminationHistory, TerminationState,
};
pub use queue::{
    AgentAttribute, DeclinedOfferStep, Delay, NumberRange, Offer, OfferResource, ProcessedOffersSummary, Queue,
    QueueItem, UnusedOffer,
};
pub use readiness::{ReadinessCheck, ReadinessResponse, ReadinessResult};
pub use task::{
    DeleteTasks, IpAddress, LifeTime, LocalVolume, Stats, Task, TaskCounts, TaskFailure, TaskList, TaskSingle,
    TaskStats, TaskStatsByVersion,
};
