//! Request errors and their HTTP responses.

use crate::login;
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use cluster::{AppId, DeploymentId, NodeId, Rejected};
use control::SubmitError;
use http::{HeaderValue, StatusCode, header};
use wire::parse::Problems;
use wire::v2::{Details, ErrorBody, LockingDeployment};

/// Why a request failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The body is not valid JSON.
    #[error("Invalid JSON")]
    NotJson {
        /// The parser's error message.
        details: String,
    },
    /// The body is missing.
    #[error("Please specify data in JSON format")]
    NoBody,
    /// The body failed validation.
    #[error("Object is not valid")]
    Invalid(Problems),
    /// An argument is invalid.
    #[error("{0}")]
    Argument(String),
    /// An app cannot load a snapshot.
    #[error("{0}")]
    NotImportable(String),
    /// The request is malformed.
    #[error("{0}")]
    Bad(String),
    /// The resource does not exist.
    #[error("{1}")]
    NotFound(Missing, String),
    /// The request conflicts with the current state.
    #[error("{0}")]
    Conflict(String),
    /// The route does not support this method.
    #[error("Method Not Allowed")]
    Method {
        /// The allowed methods, separated by commas.
        allow: String,
    },
    /// The client accepts none of the available media types.
    #[error("Not Acceptable")]
    NotAcceptable,
    /// The body's media type is unsupported.
    #[error("Unsupported Media Type")]
    MediaType {
        /// Describes the supported media type.
        details: &'static str,
    },
    /// The body is too large.
    #[error("Request Entity Too Large: the body is limited to {bytes_max} bytes")]
    TooLarge {
        /// The size limit.
        bytes_max: usize,
    },
    /// The request's host name is not allowed.
    #[error("host '{host}' is not allowed: to use this name, add it to 'allowed_hosts' on every server")]
    Misdirected {
        /// The requested host.
        host: String,
    },
    /// A cross-origin page requested a change.
    #[error(
        "cross-origin changes from {origin} are not allowed: to allow them, add its host to 'allowed_hosts' on every \
         server"
    )]
    CrossOrigin {
        /// The page's origin.
        origin: String,
    },
    /// A plain HTTP request was sent to a TLS port.
    #[error("this server requires TLS: use {address}, and replace any token that was sent with this request")]
    TlsRequired {
        /// The `https` URL to use.
        address: String,
    },
    /// A shared resource is exhausted.
    #[error("too many concurrent {what}: try again shortly")]
    Busy {
        /// The resource, as a plural noun.
        what: &'static str,
    },
    /// A handler panicked. The details are in the log.
    #[error("Internal Server Error: see the server's log for details")]
    Panicked,
    /// The body timed out.
    #[error("Request Timeout: the body did not arrive in time")]
    Timeout,
    /// Deployments have locked an app.
    #[error("{message}")]
    Locked {
        /// Marathon's message.
        message: String,
        /// The locking deployments.
        deployments: Vec<LockingDeployment>,
    },
    /// An app's version is not the one the request expects.
    #[error("app '{app}' is now at version {version}, not the version that the request expects")]
    Stale {
        app: AppId,
        /// The current version, formatted.
        version: String,
    },
    /// The apps have changed since the plan was made.
    #[error("plan is stale: the apps have changed since it was made")]
    StalePlan,
    /// The node is responsive, or will be marked lost without an override.
    #[error("{0}")]
    NotHeld(String),
    /// The gateway of this node is connected.
    #[error("the gateway on node '{0}' is running and would register again")]
    GatewayRunning(cluster::NodeId),
    /// The deployment has already finished.
    #[error("deployment {deployment} has already finished: {how}")]
    Ended {
        deployment: DeploymentId,
        /// Its result, in one word.
        how: &'static str,
    },
    /// The configuration does not allow the operation.
    #[error("{0}")]
    Forbidden(String),
    /// Exec is disabled on the node.
    #[error("exec is disabled on node '{node}'")]
    NoExec { node: NodeId },
    /// A port or the files of a container could not be reached.
    #[error("{0}")]
    NoTunnel(String),
    /// A command could not be run in a container.
    #[error("cannot run the command: {0}")]
    NotRun(String),
    /// An app's data cannot be snapshotted.
    #[error("cannot take a data snapshot: {0}")]
    NoData(String),
    /// A backing service or its clients could not use the value as a password.
    #[error("the password of the service {service} {problem}; nothing was changed")]
    UnusablePassword {
        service: cluster::AppId,
        /// What is wrong with the value.
        problem: String,
    },
    /// The verification of a snapshot cannot start.
    #[error("{0}")]
    NotVerifiable(String),
    /// A secret value cannot be encrypted.
    #[error("this server cannot encrypt secrets: {0}")]
    EncryptionFailed(String),
    /// An OIDC login failed.
    #[error(transparent)]
    Login(#[from] login::LoginError),
    /// The endpoint requires a WebSocket.
    #[error("this endpoint requires a WebSocket upgrade")]
    NoWebSocket,
    /// The control plane rejected the request or is unavailable.
    #[error(transparent)]
    Submit(#[from] SubmitError),
    /// The request cannot be forwarded because there is no leader.
    #[error("Could not determine the current leader")]
    NoLeader,
    /// Forwarding the request to the leader failed.
    #[error("{0}")]
    Gateway(String),
    /// The leader disconnected before responding.
    #[error("{0}")]
    LeaderGone(&'static str),
}

/// The kind of resource that was not found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Missing {
    /// A route.
    Route,
    /// An app or pod.
    App,
    /// A deployment.
    Deployment,
    /// A group.
    Group,
    /// A version.
    Version,
    /// An instance.
    Instance,
    /// A node.
    Node,
    /// A lock or pin.
    Lock,
    /// An orphaned container.
    Orphan,
    /// A persistent volume.
    Volume,
    /// Any other resource.
    Other,
}

impl From<background::Error> for Error {
    fn from(error: background::Error) -> Self {
        match error {
            background::Error::Control(error) => Self::Submit(error),
            background::Error::Panicked => Self::Panicked,
        }
    }
}

impl Error {
    /// Returns the error for an unknown app.
    pub fn no_app(id: &AppId) -> Self {
        Self::NotFound(Missing::App, format!("App '{id}' does not exist"))
    }

    /// Returns the error for an unknown task.
    pub fn no_task(id: &str) -> Self {
        Self::NotFound(Missing::Instance, format!("Task '{id}' does not exist"))
    }

    /// Returns the Marathon-compatible status and body.
    pub fn status_and_body(&self) -> (StatusCode, ErrorBody) {
        let message = self.to_string();
        let plain = |status| (status, ErrorBody { message: message.clone(), ..ErrorBody::default() });
        match self {
            Self::NotJson { details } => detailed(StatusCode::BAD_REQUEST, &message, Details::Text(details.clone())),
            Self::NoBody => {
                let details = "the request has no body".to_owned();
                detailed(StatusCode::BAD_REQUEST, &message, Details::Text(details))
            }
            Self::Invalid(problems) => {
                let message = if problems.has_type_error() { "Invalid JSON" } else { "Object is not valid" };
                detailed(StatusCode::UNPROCESSABLE_ENTITY, message, Details::List(problems.details()))
            }
            Self::Argument(_) | Self::NotImportable(_) | Self::NoTunnel(_) | Self::UnusablePassword { .. } => {
                plain(StatusCode::UNPROCESSABLE_ENTITY)
            }
            Self::Bad(_) | Self::TlsRequired { .. } => plain(StatusCode::BAD_REQUEST),
            Self::NotFound(..) => plain(StatusCode::NOT_FOUND),
            Self::Conflict(_)
            | Self::Ended { .. }
            | Self::NotHeld(_)
            | Self::GatewayRunning(_)
            | Self::NotRun(_)
            | Self::NotVerifiable(_)
            | Self::NoData(_) => plain(StatusCode::CONFLICT),
            Self::Stale { .. } | Self::StalePlan => plain(StatusCode::PRECONDITION_FAILED),
            Self::Method { .. } => plain(StatusCode::METHOD_NOT_ALLOWED),
            Self::NotAcceptable => plain(StatusCode::NOT_ACCEPTABLE),
            Self::MediaType { details } => {
                detailed(StatusCode::UNSUPPORTED_MEDIA_TYPE, &message, Details::Text((*details).to_owned()))
            }
            Self::TooLarge { .. } => plain(StatusCode::PAYLOAD_TOO_LARGE),
            Self::Timeout => plain(StatusCode::REQUEST_TIMEOUT),
            Self::NoLeader | Self::Gateway(_) | Self::LeaderGone(_) => plain(StatusCode::BAD_GATEWAY),
            Self::NoWebSocket => plain(StatusCode::UPGRADE_REQUIRED),
            Self::Forbidden(_) | Self::CrossOrigin { .. } | Self::NoExec { .. } => plain(StatusCode::FORBIDDEN),
            Self::Locked { deployments, .. } => {
                let body = ErrorBody { message, details: None, deployments: deployments.clone() };
                (StatusCode::CONFLICT, body)
            }
            Self::Submit(SubmitError::Rejected(rejected)) => rejection(rejected),
            Self::Misdirected { .. } => plain(StatusCode::MISDIRECTED_REQUEST),
            Self::Login(fault) => plain(match fault {
                login::LoginError::NotConfigured => StatusCode::NOT_FOUND,
                login::LoginError::Unavailable(_) => StatusCode::SERVICE_UNAVAILABLE,
                login::LoginError::Misconfigured(_) => StatusCode::INTERNAL_SERVER_ERROR,
                login::LoginError::Incomplete(_) | login::LoginError::NoRole { .. } => StatusCode::FORBIDDEN,
            }),
            Self::Panicked => plain(StatusCode::INTERNAL_SERVER_ERROR),
            Self::Submit(_) | Self::Busy { .. } | Self::EncryptionFailed(_) => plain(StatusCode::SERVICE_UNAVAILABLE),
        }
    }
}

fn detailed(status: StatusCode, message: &str, details: Details) -> (StatusCode, ErrorBody) {
    let body = ErrorBody { message: message.to_owned(), details: Some(details), deployments: Vec::new() };
    (status, body)
}

/// Returns the status and body for a rejected command.
fn rejection(rejected: &Rejected) -> (StatusCode, ErrorBody) {
    let message = rejected.to_string();
    let deployments: &[DeploymentId] = match rejected {
        Rejected::Locked { deployments } => deployments,
        _ => &[],
    };
    let status = match rejected {
        Rejected::NoApp { .. }
        | Rejected::NoGroup { .. }
        | Rejected::NoGroupVersion { .. }
        | Rejected::NoDeployment { .. }
        | Rejected::NoNode { .. }
        | Rejected::NoAppVersion { .. }
        | Rejected::NoLock { .. }
        | Rejected::NoPath { .. }
        | Rejected::UnknownTokenName { .. }
        | Rejected::NoSecret { .. }
        | Rejected::NoRunPolicy { .. }
        | Rejected::NoEnvironment { .. }
        | Rejected::NoMember { .. }
        | Rejected::NoVolume { .. }
        | Rejected::NoOperation { .. }
        | Rejected::NoOrphan { .. } => StatusCode::NOT_FOUND,
        Rejected::NoToken => StatusCode::UNAUTHORIZED,
        Rejected::TooManyDeployments { .. }
        | Rejected::TooManyLocks { .. }
        | Rejected::TooManyTokens
        | Rejected::TooManyMutes
        | Rejected::TooManyLogins
        | Rejected::TooManySecrets
        | Rejected::TooManyRunPolicies
        | Rejected::TooManyEnvironments
        | Rejected::Forbidden(_) => StatusCode::FORBIDDEN,
        Rejected::NoServicePort
        | Rejected::Cyclic
        | Rejected::TooDeep { .. }
        | Rejected::Resident { .. }
        | Rejected::DropsVolume { .. }
        | Rejected::ServiceTaken(_)
        | Rejected::RouteTaken { .. }
        | Rejected::OtherEnvironment(_)
        | Rejected::SecretsFileMissing { .. }
        | Rejected::ForeignService { .. }
        | Rejected::NoImage { .. }
        | Rejected::TooManyImages
        | Rejected::InvalidRoute { .. }
        | Rejected::KeyTaken { .. }
        | Rejected::ReleaseExists { .. }
        | Rejected::SecretMissing { .. }
        | Rejected::SecretOutOfScope { .. }
        | Rejected::ReleaseCommand { .. }
        | Rejected::CanaryWithoutGateway { .. }
        | Rejected::ServiceVersion { .. }
        | Rejected::SortOrder { .. }
        | Rejected::ServiceInstances { .. }
        | Rejected::Replicas { .. }
        | Rejected::PolicyViolations(_)
        | Rejected::UnresolvedServices(_)
        | Rejected::NoServiceNames { .. }
        | Rejected::CannotWake { .. }
        | Rejected::VolumeTaken { .. } => StatusCode::UNPROCESSABLE_ENTITY,
        Rejected::Exists { .. }
        | Rejected::RotationBlocked { .. }
        | Rejected::WriterMayRun { .. }
        | Rejected::NoCanary { .. }
        | Rejected::SecretChanged { .. }
        | Rejected::GroupExists { .. }
        | Rejected::PathIsApp { .. }
        | Rejected::PathIsGroup { .. }
        | Rejected::OtherKind { .. }
        | Rejected::Nested { .. }
        | Rejected::Changed { .. }
        | Rejected::Locked { .. }
        | Rejected::LockConflict(_)
        | Rejected::NameTaken { .. }
        | Rejected::NodeAlive { .. }
        | Rejected::NameHasToken { .. }
        | Rejected::NoRootAdmin
        | Rejected::SecretUsed { .. }
        | Rejected::InvalidEnvironment { .. }
        | Rejected::FormatNotEnabled
        | Rejected::FormerMember { .. }
        | Rejected::LastMember
        | Rejected::LostDisk { .. }
        | Rejected::NoQuorum { .. }
        | Rejected::TooManyMembers
        | Rejected::NotRunning { .. }
        | Rejected::Unadoptable { .. }
        | Rejected::VolumeConflict(_)
        | Rejected::InProgress(_)
        | Rejected::NotCancellable { .. }
        | Rejected::InvalidDefaults(_)
        | Rejected::NoChange => StatusCode::CONFLICT,
    };
    let named = |it: &DeploymentId| LockingDeployment { id: it.to_string(), ..LockingDeployment::default() };
    let deployments = deployments.iter().map(named).collect();
    (status, ErrorBody { message, details: None, deployments })
}

impl From<Rejected> for Error {
    fn from(rejected: Rejected) -> Self {
        Self::Submit(SubmitError::Rejected(rejected))
    }
}

impl From<Problems> for Error {
    fn from(problems: Problems) -> Self {
        Self::Invalid(problems)
    }
}

impl IntoResponse for Error {
    fn into_response(self) -> Response {
        let (status, body) = self.status_and_body();
        let mut response = json(status, &body);
        if let Self::Method { allow } = &self
            && let Ok(allow) = HeaderValue::from_str(allow)
        {
            response.headers_mut().insert(header::ALLOW, allow);
        }
        if status == StatusCode::UNAUTHORIZED {
            response.headers_mut().insert(header::WWW_AUTHENTICATE, HeaderValue::from_static(CHALLENGE));
        }
        if status == StatusCode::UPGRADE_REQUIRED {
            response.headers_mut().insert(header::UPGRADE, HeaderValue::from_static("websocket"));
        }
        if status == StatusCode::SERVICE_UNAVAILABLE {
            response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
        }
        response
    }
}

/// The authentication challenge (RFC 9110 §11.6.1). Basic is also accepted but not advertised, because browsers would
/// show a password prompt.
const CHALLENGE: &str = "Bearer realm=\"ekiden\"";

/// Returns a response with `body` serialized as JSON.
pub(crate) fn json(status: StatusCode, body: &impl serde::Serialize) -> Response {
    match serde_json::to_vec(body) {
        Ok(text) => json_text(status, text),
        Err(error) => serialization_failed(&error),
    }
}

/// Returns a response with an already serialized JSON body.
pub(crate) fn json_text(status: StatusCode, text: Vec<u8>) -> Response {
    let mut response = Response::new(Body::from(text));
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response
}

/// Returns a 500. Our own types should always serialize.
fn serialization_failed(error: &serde_json::Error) -> Response {
    tracing::error!(%error, "cannot serialize a response as JSON");
    StatusCode::INTERNAL_SERVER_ERROR.into_response()
}
