//! `/v3` error responses: problem details (RFC 9457) with an error code, a hint and context.
//!
//! Errors map to codes in an exhaustive `match`, so every new error needs a documented code.

use crate::login;
use crate::transport::error::{Error, Missing, json};
use axum::response::{IntoResponse, Response};
use cluster::Rejected;
use control::SubmitError;
use http::{HeaderValue, header};
use wire::codes::Code;
use wire::v2::{Details, ErrorBody};
use wire::v3::{Lock, Problem, Violation};

/// The media type of problem details.
pub(crate) const PROBLEM: &str = "application/problem+json";

/// Converts an error to a `/v3` response.
pub(crate) fn respond(error: Error) -> Response {
    let problem = problem(&error);
    // Reuse the status and headers of the `/v2` response.
    let (mut head, _) = error.into_response().into_parts();
    let (_, body) = json(head.status, &problem).into_parts();
    head.headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(PROBLEM));
    Response::from_parts(head, body)
}

/// Converts an error to problem details.
pub(crate) fn problem(error: &Error) -> Problem {
    let code = code(error);
    let (status, ErrorBody { details, deployments, .. }) = error.status_and_body();
    let mut violations = Vec::new();
    if let Some(Details::List(list)) = details {
        let all = list.into_iter().flat_map(|it| it.errors.into_iter().map(move |message| (it.path.clone(), message)));
        violations.extend(all.map(|(path, message)| Violation { path, message }));
    }
    Problem {
        kind: format!("/v3/errors/{}", code.name()),
        title: code.title().to_owned(),
        status: status.as_u16(),
        detail: detail(error, &violations),
        code: code.name().to_owned(),
        hint: code.hint().to_owned(),
        violations,
        deployments,
        lock: lock(error),
    }
}

/// Returns the lock that caused the error, if any.
fn lock(error: &Error) -> Option<Lock> {
    match error {
        Error::Submit(SubmitError::Rejected(Rejected::LockConflict(it))) => {
            Some(render::lock_until(&it.lock, it.until))
        }
        _ => None,
    }
}

/// Returns the `detail` field. Replaces Marathon's messages where they do not apply to `/v3`.
fn detail(error: &Error, violations: &[Violation]) -> String {
    match error {
        Error::Invalid(_) => match violations {
            [] => error.to_string(),
            [one] => format!("{}: {}", one.path, one.message),
            [first, rest @ ..] => format!("{}: {}; and {} more", first.path, first.message, rest.len()),
        },
        Error::NotJson { details } => details.clone(),
        Error::MediaType { details } => (*details).to_owned(),
        Error::Locked { deployments, .. } => {
            let ids: Vec<_> = deployments.iter().map(|it| it.id.as_str()).collect();
            format!("held by {}", ids.join(", "))
        }
        Error::Submit(SubmitError::Rejected(Rejected::Locked { deployments })) => {
            let ids: Vec<_> = deployments.iter().map(ToString::to_string).collect();
            format!("held by {}", ids.join(", "))
        }
        Error::Submit(SubmitError::Rejected(Rejected::NoDeployment { deployment })) => {
            format!("deployment '{deployment}' is not in progress")
        }
        Error::Submit(SubmitError::Rejected(Rejected::TooManyDeployments { max })) => {
            format!("the limit of {max} concurrent deployments is reached")
        }
        _ => error.to_string(),
    }
}

fn code(error: &Error) -> Code {
    match error {
        Error::Bad(_) => Code::Malformed,
        Error::Method { .. } => Code::Method,
        Error::NotAcceptable => Code::NotAcceptable,
        Error::MediaType { .. } => Code::MediaType,
        Error::TooLarge { .. } => Code::TooLarge,
        Error::Timeout => Code::BodyTimeout,
        Error::NoBody => Code::NoBody,
        Error::NotJson { .. } => Code::NotJson,
        Error::Argument(_) => Code::Parameter,
        Error::Misdirected { .. } => Code::Misdirected,
        Error::CrossOrigin { .. } => Code::CrossOrigin,
        Error::TlsRequired { .. } => Code::TlsRequired,
        Error::Forbidden(_) => Code::Forbidden,
        Error::NoExec { .. } => Code::NoExec,
        Error::NotRun(_) | Error::NoTunnel(_) => Code::NotRun,
        Error::NotVerifiable(_) => Code::NotVerifiable,
        Error::NoData(_) => Code::NoData,
        Error::NotImportable(_) => Code::NotImportable,
        Error::UnusablePassword { .. } => Code::UnusablePassword,
        Error::NoWebSocket => Code::NoWebSocket,
        Error::Invalid(_) => Code::Invalid,
        Error::NotFound(missing, _) => match missing {
            Missing::Route => Code::NoRoute,
            Missing::App => Code::NoApp,
            Missing::Deployment => Code::NoDeployment,
            Missing::Group => Code::NoGroup,
            Missing::Version => Code::NoVersion,
            Missing::Instance => Code::NoInstance,
            Missing::Node => Code::NoNode,
            Missing::Lock => Code::NoLock,
            Missing::Orphan => Code::NoOrphan,
            Missing::Volume => Code::NoVolume,
            Missing::Other => Code::NotFound,
        },
        Error::Conflict(_) => Code::Exists,
        Error::Stale { .. } => Code::Changed,
        Error::StalePlan => Code::StalePlan,
        Error::GatewayRunning(_) => Code::GatewayRunning,
        Error::NotHeld(_) => Code::NotHeld,
        Error::Ended { .. } => Code::Ended,
        Error::Locked { .. } => Code::Locked,
        Error::NoLeader | Error::Submit(SubmitError::NotLeader { .. }) => Code::NoLeader,
        Error::Gateway(_) | Error::LeaderGone(_) => Code::LeaderUnreachable,
        Error::Busy { .. } => Code::Busy,
        Error::Panicked => Code::Internal,
        Error::EncryptionFailed(_) => Code::EncryptionFailed,
        Error::Login(fault) => match fault {
            login::LoginError::NotConfigured => Code::NoLogin,
            login::LoginError::Unavailable(_) => Code::ProviderUnavailable,
            login::LoginError::Misconfigured(_) => Code::ProviderMisconfigured,
            login::LoginError::Incomplete(_) => Code::LoginUnfinished,
            login::LoginError::NoRole { .. } => Code::NoGroupsRole,
        },
        Error::Submit(SubmitError::Rejected(rejected)) => rejection_code(rejected),
        Error::Submit(SubmitError::Unavailable { .. }) => Code::Unavailable,
        Error::Submit(SubmitError::Unknown { .. }) => Code::OutcomeUnknown,
    }
}

fn rejection_code(rejected: &Rejected) -> Code {
    match rejected {
        Rejected::NoApp { .. } => Code::NoApp,
        Rejected::NoDeployment { .. } => Code::NoDeployment,
        Rejected::NoNode { .. } => Code::NoNode,
        Rejected::NoGroup { .. } => Code::NoGroup,
        Rejected::NoGroupVersion { .. } | Rejected::NoAppVersion { .. } => Code::NoVersion,
        Rejected::NoToken => Code::Unauthenticated,
        Rejected::Forbidden(_) => Code::NotAllowed,
        Rejected::NoRootAdmin => Code::NoRootAdmin,
        Rejected::TooManyTokens | Rejected::TooManyLogins => Code::TooManyTokens,
        Rejected::NoSecret { .. } => Code::NoSecret,
        Rejected::PolicyViolations(_) => Code::PolicyViolation,
        Rejected::ReleaseExists { .. } => Code::ReleaseExists,
        Rejected::NoRunPolicy { .. } => Code::NoRunPolicy,
        Rejected::TooManyRunPolicies => Code::TooManyRunPolicies,
        Rejected::UnresolvedServices(_) | Rejected::NoServiceNames { .. } => Code::UnresolvedService,
        Rejected::NoEnvironment { .. } => Code::NoEnvironment,
        Rejected::InvalidEnvironment { .. } => Code::EnvironmentConflict,
        Rejected::TooManyEnvironments => Code::TooManyEnvironments,
        Rejected::SecretMissing { .. } => Code::SecretMissing,
        Rejected::SecretOutOfScope { .. } => Code::SecretOutOfScope,
        Rejected::RotationBlocked { .. } => Code::RotationBlocked,
        Rejected::ServiceInstances { .. } | Rejected::Replicas { .. } => Code::ServiceInstances,
        Rejected::WriterMayRun { .. } => Code::WriterMayRun,
        Rejected::SecretChanged { .. } => Code::SecretChanged,
        Rejected::ServiceVersion { .. } => Code::ServiceVersion,
        Rejected::SortOrder { .. } => Code::SortOrder,
        Rejected::NoCanary { .. } => Code::NoCanary,
        Rejected::CanaryWithoutGateway { .. } => Code::CanaryWithoutGateway,
        Rejected::ReleaseCommand { .. } => Code::ReleaseCommand,
        Rejected::SecretUsed { .. } | Rejected::InvalidDefaults(model::DefaultsError::SecretUsed(_)) => {
            Code::SecretUsed
        }
        Rejected::InvalidDefaults(model::DefaultsError::ApiHostTaken { .. }) | Rejected::RouteTaken { .. } => {
            Code::RouteTaken
        }
        Rejected::InvalidDefaults(
            model::DefaultsError::DomainWithoutTokens
            | model::DefaultsError::NoDnsNames
            | model::DefaultsError::OldAgent(_),
        )
        | Rejected::InvalidRoute { .. }
        | Rejected::CannotWake { .. }
        | Rejected::NoImage { .. }
        | Rejected::TooManyImages => Code::Invalid,
        Rejected::TooManySecrets => Code::TooManySecrets,
        Rejected::FormatNotEnabled => Code::UpgradeRequired,
        Rejected::FormerMember { .. }
        | Rejected::LastMember
        | Rejected::LostDisk { .. }
        | Rejected::NoQuorum { .. }
        | Rejected::TooManyMembers => Code::InvalidMembership,
        Rejected::NoOrphan { .. } => Code::NoOrphan,
        Rejected::Unadoptable { .. } => Code::Unadoptable,
        Rejected::NoLock { .. } => Code::NoLock,
        Rejected::NoOperation { .. }
        | Rejected::NoPath { .. }
        | Rejected::UnknownTokenName { .. }
        | Rejected::NoMember { .. } => Code::NotFound,
        Rejected::Exists { .. } | Rejected::GroupExists { .. } | Rejected::NameHasToken { .. } => Code::Exists,
        Rejected::Nested { .. }
        | Rejected::PathIsApp { .. }
        | Rejected::PathIsGroup { .. }
        | Rejected::OtherKind { .. } => Code::PathTaken,
        Rejected::Changed { .. } => Code::Changed,
        Rejected::KeyTaken { .. } => Code::KeyTaken,
        Rejected::Cyclic => Code::Cyclic,
        Rejected::TooDeep { .. } => Code::TooDeep,
        Rejected::Resident { .. } | Rejected::DropsVolume { .. } => Code::Resident,
        Rejected::VolumeTaken { .. } => Code::VolumeTaken,
        Rejected::NoVolume { .. } => Code::NoVolume,
        Rejected::NotCancellable { .. } => Code::NotCancellable,
        Rejected::InProgress(_) | Rejected::VolumeConflict(_) | Rejected::InvalidDefaults(_) => Code::VolumeConflict,
        Rejected::OtherEnvironment(_) => Code::OtherEnvironment,
        Rejected::SecretsFileMissing { .. } => Code::SecretsFileMissing,
        Rejected::ForeignService { .. } => Code::ForeignService,
        Rejected::ServiceTaken(_) => Code::ServiceTaken,
        Rejected::TooManyDeployments { .. } => Code::TooManyDeployments,
        Rejected::Locked { .. } => Code::Locked,
        Rejected::LockConflict(it) if it.lock.pinned.is_some() => Code::Pinned,
        Rejected::LockConflict(_) => Code::LockConflict,
        Rejected::TooManyMutes => Code::TooManyMutes,
        Rejected::TooManyLocks { .. } => Code::TooManyLocks,
        Rejected::NoServicePort => Code::NoServicePort,
        Rejected::NameTaken { .. } => Code::NameTaken,
        Rejected::NodeAlive { .. } => Code::NodeAlive,
        Rejected::NotRunning { .. } => Code::NotRunning,
        Rejected::NoChange => Code::NothingToDo,
    }
}
