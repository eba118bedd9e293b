//! JSON types of the native `/v3` API.

mod app;
mod autoscale;
mod breaker;
mod canary;
mod certificate;
mod cluster_problem;
mod consolidation;
mod conversion;
pub mod cost;
mod data;
mod deployment;
mod diagnostics;
mod directory;
mod domain;
mod edge_dns;
mod environment;
mod event;
mod exec;
mod explain;
mod image;
mod job;
mod lock;
mod log;
mod login;
mod member;
mod node;
mod notification;
mod operation;
mod orphan;
mod perf;
mod plan;
mod problem;
mod provenance;
mod rebalance;
mod recommendation;
mod recovery;
mod release;
mod replica;
mod route;
mod run_policy;
mod secret;
mod settings;
mod token;
mod usage;
mod version;
mod volume;

pub use app::{AppInstances, AppStatus, AppSummary, AppSummaryList, DroppedSettings, FailureSummary};
pub use autoscale::{AutoscaleDecision, AutoscaleReading, Autoscaling};
pub use breaker::{Breaker, BreakerForceResponse};
pub use canary::{Canary, CanaryFigures, CanarySettings, CanaryVerdict};
pub use certificate::{Certificate, CertificateFailure, CertificateList, RenewalRequest};
pub use cluster_problem::{
    ClusterProblem, FixRequest, MuteRequest, NotChecked, ProblemFix, ProblemList, ProblemMute, ProblemSubject, Severity,
};
pub use consolidation::{Consolidation, ConsolidationBlocker, FreedNode, KeptNode};
pub use conversion::{
    AppFileRequest, CommandRequest, ComposeRequest, Expansion, FileDiagnostic, GeneratedAppFile, PromotionRequest,
    SingleDefinition,
};
pub use cost::{BudgetReport, CostHistory, CostLine, CostPeriod, CostReport, PlanCost};
pub use data::{
    AppBackup, BackupList, BackupVerification, ContinuousBackup, DataList, DataRequest, DataSnapshot, RecoveryWindow,
    UnprotectedApp, UnreachableStore, Verification, VerificationRequest,
};
pub use deployment::{Change, DeployResponse, Deployment, DeploymentList, InstanceCounts, Pause};
pub use diagnostics::{Diagnosis, FailedHealthCheck, FailureDiagnostics, LogLine};
pub use directory::{
    AppliedDirectory, AppliedDirectoryList, ApplyPlan, Drift, DriftChange, DroppedObject, PlannedObject,
};
pub use domain::DomainSettings;
pub use edge_dns::{EdgeDnsSettings, EdgeDnsSettingsChange};
pub use environment::{CopyRequest, Environment, EnvironmentApp, EnvironmentList, EnvironmentRequest, SharedResource};
pub use event::{ClusterEvent, StreamUpdate};
pub use exec::{ExecResult, TerminalSize};
pub use explain::{ClosestNode, Explanation, NodeExplanation, StatusExplanation, Suggestion};
pub use image::{
    BUILDER_IMAGE, Image, ImageList, LOCAL_REGISTRY, UploadReply, UploadRequest, is_uploaded_image, oci_architecture,
};
pub use job::{Job, JobRun};
pub use lock::{Lock, LockList, LockRequest};
pub use log::{LogLines, LogNotice, LogNoticeLine, LoggedLine};
pub use login::{DeviceLogin, DevicePollResponse, DeviceRequest, LoginRedirect, LoginRequest, Session, SessionRequest};
pub use member::{BackupState, Member, MemberList, MemberState};
pub use model::CLUSTER_KEY_SOURCE;
pub use model::protocol::ARCHIVE_ROOT;
pub use node::{BlockedDrain, Cordon, CordonRequest, Drain, Move, Node, NodeCondition, NodeList, PortRange, Resources};
pub use notification::{
    DeliveryStatus, Notification, NotificationChannel, NotificationChannelChange, NotificationData, NotificationEvent,
    NotificationSettings, NotificationSettingsChange, NotificationTest,
};
pub use operation::{Operation, OperationClaim, OperationConflict, OperationList, OperationProgress};
pub use orphan::{AdoptedApp, Adoption, Orphan, OrphanList, SkippedOrphan};
pub use perf::{PerfContent, PerfMetric, PerfReport, PerfReportList, PerfReportRequest};
pub use plan::{FieldChange, Plan, PlannedApp};
pub use problem::{Problem, Violation};
pub use provenance::{Build, Commit, Provenance, Requester};
pub use rebalance::{BlockedMove, Rebalance, RebalanceRequest, Relocation};
pub use recommendation::{InstanceSize, ObservedUsage, Recommendation, RecommendationList, RecommendationStatus};
pub use recovery::{RecoveryList, RecoveryStep};
pub use release::{Release, ReleaseContent, ReleaseList, ReleaseRequest, ReleaseStats, ReleaseTimeline, Stage};
pub use replica::{Replica, ReplicatedService, ReplicatedServiceList, SwitchoverRequest};
pub use route::{
    Gateway, GatewayList, MaintenanceRequest, Route, RouteList, RouteProblem, RouteTraffic, TrafficHistory,
    TrafficPoint,
};
pub use run_policy::{Quota, RunPolicy, RunPolicyList};
pub use secret::{Secret, SecretList, SecretRequest, SecretUser, SecretVersion};
pub use settings::{
    ClusterSettings, ClusterSettingsChange, NodeSettings, PreviewAuth, RecoveryKey, RecoverySettings, SnapshotStore,
};
pub use token::{Audit, AuditEntry, Token, TokenList, TokenRequest};
pub use usage::{InstanceUsage, Usage, UsageNotice, UsagePoint};
pub use version::{
    BatchRollbackRequest, Rollback, RollbackPlan, RollbackRequest, RollbackTarget, RolledBackApp, VersionInfo,
    VersionList,
};
pub use volume::{
    Import, ImportRequest, StoredVolume, VolumeList, VolumeMove, VolumeMoveRequest, VolumeRestore, VolumeRestoreRequest,
};
