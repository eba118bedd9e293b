//! The declaration of a route: its path, access rule, handler and OpenAPI description.
//!
//! Each feature lists its routes in its own `routes.rs`. To add a route, add it there and to [`Endpoint`].

pub(crate) mod operation;

use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::request::Request;
use axum::response::Response;
use cluster::Role;
use futures::future::BoxFuture;
use operation::Operation;

/// A method and path, and the action that serves them.
#[derive(Clone, Copy, Debug)]
pub struct Route {
    /// The method, in upper case. `HEAD` is served wherever `GET` is.
    pub method: &'static str,
    /// The path template. `{id}`, `{group}` and `{page}` match one or more segments, and other names exactly one.
    pub path: &'static str,
    pub(crate) action: Action,
}

/// An operation of the API. Several routes may share one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Action {
    pub(crate) endpoint: Endpoint,
    pub(crate) access: Access,
    pub(crate) handler: for<'a> fn(&'a Api, &'a Request) -> BoxFuture<'a, Result<Response, Error>>,
    pub(crate) describe: fn() -> Operation,
}

impl Action {
    /// Returns a route that serves this action.
    pub(crate) const fn at(self, method: &'static str, path: &'static str) -> Route {
        Route { method, path, action: self }
    }
}

/// The permission that an endpoint requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    /// No token is required, because the response reveals nothing about the cluster.
    Public,
    /// This role, within the token's scope.
    InScope(Role),
    /// This role, with cluster-wide scope.
    ClusterWide(Role),
}

/// The name of an action. It is also the OpenAPI operation ID, so a released name must not change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Endpoint {
    AppCreate,
    AppDelete,
    AppExplain,
    AppGet,
    AppList,
    AppListBelow,
    AppMaintenanceEnd,
    AppMaintenanceStart,
    AppPatch,
    AppPatchMany,
    AppPut,
    AppPutMany,
    AppRestart,
    AppSummary,
    AppSummaryList,
    AppRollBack,
    AppTaskDelete,
    AppTaskList,
    AppTaskListBelow,
    AppTasksDelete,
    AppVersionGet,
    AppVersionHistory,
    AppVersionList,
    Audit,
    BreakerForce,
    CertificateList,
    CertificateRenew,
    ConsolidationPlan,
    CostGet,
    CostHistory,
    ConvertAppFile,
    ConvertCommand,
    ConvertCompose,
    ConvertDefinition,
    ConvertRelease,
    Apply,
    ApplyPlan,
    Deploy,
    DeploymentCancel,
    DeploymentContinue,
    DeploymentEnd,
    DeploymentEvents,
    DeploymentExplain,
    DeploymentGet,
    DeploymentHistory,
    DeploymentList,
    DeploymentPause,
    DeploymentPromote,
    DeploymentRollback,
    DirectoryList,
    Drift,
    EnvironmentGet,
    EnvironmentList,
    EnvironmentPut,
    EnvironmentRemove,
    Flow,
    ErrorPage,
    Events,
    Happenings,
    Help,
    GatewayList,
    GatewayRemove,
    EdgeApprove,
    EdgeRevoke,
    GroupApps,
    GroupCreate,
    GroupDelete,
    GroupGet,
    GroupPatch,
    GroupPut,
    GroupRestore,
    GroupVersionGet,
    GroupVersionList,
    ImageList,
    ImageUpload,
    ImportCancel,
    ImportGet,
    ImportStart,
    Info,
    InstanceExec,
    InstanceExplain,
    InstanceDownload,
    InstanceAttach,
    InstanceBuild,
    InstancePortForward,
    InstanceUpload,
    Leader,
    LeaderAbdicate,
    LockAdd,
    LockDelete,
    LockGet,
    LockList,
    Logs,
    LoggingGet,
    LoggingSet,
    LoginBegin,
    LoginFinish,
    LoginOfDevice,
    LoginLook,
    LoginReturn,
    LoginToRoute,
    MemberList,
    MemberRemove,
    Metrics,
    MetricsText,
    NodeClose,
    NodeDelete,
    NodeDrain,
    NodeExplain,
    NodeGet,
    NodeList,
    NodeOpen,
    OpenApi,
    OperationCancel,
    OperationGet,
    OperationList,
    OrphanAdopt,
    OrphanAdoptPlan,
    OrphanDelete,
    OrphanList,
    Ping,
    Ready,
    RebalanceBegin,
    RebalanceEnd,
    RebalancePlan,
    RecommendationList,
    Plan,
    PluginList,
    PodCreate,
    PodDelete,
    PodGet,
    PodInstanceDelete,
    PodInstancesDelete,
    PodList,
    PodPut,
    PodStatus,
    PodStatusList,
    PodVersionGet,
    PodVersionList,
    PolicyGet,
    PolicyList,
    PolicyRemove,
    PolicySet,
    NotificationTest,
    ProblemList,
    ProblemMute,
    ProblemRunbook,
    ProblemUnmute,
    SettingsChange,
    SettingsGet,
    QueueDelayDelete,
    QueueList,
    BackupList,
    DataList,
    PerfReportAdd,
    PerfReportList,
    DataRemove,
    DataTake,
    DataVerify,
    ReleaseGet,
    ReleaseList,
    ReleasePut,
    Rollback,
    RollbackPlan,
    Root,
    RouteList,
    SecretGet,
    SecretList,
    SecretRemove,
    SecretSet,
    SchemaApp,
    SchemaAppFile,
    SchemaGroup,
    SessionBegin,
    SessionEnd,
    SessionGet,
    SnapshotGet,
    Stats,
    Stream,
    SubscriptionAdd,
    SubscriptionList,
    SubscriptionRemove,
    TaskList,
    TasksDelete,
    TokenAdd,
    TokenList,
    TokenRevoke,
    Traffic,
    UiAsset,
    UiPage,
    RecoveryList,
    ReplicaList,
    Switchover,
    VolumeList,
    VolumeMoveCancel,
    VolumeMoveGet,
    VolumeMoveStart,
    VolumeRemove,
    VolumeRestore,
}

impl Endpoint {
    /// Returns whether the endpoint upgrades its connection to a WebSocket.
    pub(crate) const fn is_web_socket(self) -> bool {
        matches!(
            self,
            Self::ImageUpload
                | Self::InstanceExec
                | Self::InstanceAttach
                | Self::InstanceBuild
                | Self::InstanceDownload
                | Self::InstancePortForward
                | Self::InstanceUpload
        )
    }
}
