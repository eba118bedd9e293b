//! How `/v3` says no: problem details (RFC 9457), with the code of the error, a hint, and what belongs to the case.
//!
//! Each error has its code by one `match` without a rest, so that a new one cannot come without a page.

use crate::login;
use crate::transport::error::{Error, Missing, json};
use axum::response::{IntoResponse, Response};
use cluster::Rejected;
use control::SubmitError;
use http::{HeaderValue, header};
use wire::codes::Code;
use wire::to_wire;
use wire::v2::{Details, ErrorBody};
use wire::v3::{Lock, Problem, Violation};

/// The type of such an answer.
pub(crate) const PROBLEM: &str = "application/problem+json";

/// Answers with an error in the form of `/v3`.
pub(crate) fn respond(error: Error) -> Response {
    let problem = problem(&error);
    // Its status and headers are those of `/v2`.
    let (mut head, _) = error.into_response().into_parts();
    let (_, body) = json(head.status, &problem).into_parts();
    head.headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(PROBLEM));
    Response::from_parts(head, body)
}

/// Prints an error.
pub(crate) fn problem(error: &Error) -> Problem {
    let code = code(error);
    let (status, ErrorBody { details, deployments, .. }) = error.answer();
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

/// What somebody else holds.
fn lock(error: &Error) -> Option<Lock> {
    match error {
        Error::Submit(SubmitError::Rejected(Rejected::Guarded(it))) => Some(to_wire::lock_until(&it.lock, it.until)),
        _ => None,
    }
}

/// What is wrong in this case. Where Marathon's text speaks of what `/v3` has otherwise, it is said anew.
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
            format!("there is no deployment '{deployment}' under way")
        }
        Error::Submit(SubmitError::Rejected(Rejected::TooManyDeployments { max })) => {
            format!("{max} deployments are under way, and no more may be")
        }
        _ => error.to_string(),
    }
}

/// The code of an error.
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
        Error::Foreign { .. } => Code::Foreign,
        Error::Plain { .. } => Code::Plain,
        Error::Forbidden(_) => Code::Forbidden,
        Error::NoExec { .. } => Code::NoExec,
        Error::NotRun(_) => Code::NotRun,
        Error::NoData(_) => Code::NoData,
        Error::NotImportable(_) => Code::NotImportable,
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
            Missing::Other => Code::Nothing,
        },
        Error::Conflict(_) => Code::Exists,
        Error::Stale { .. } => Code::Changed,
        Error::StalePlan => Code::StalePlan,
        Error::NotHeld(_) => Code::NotHeld,
        Error::Ended { .. } => Code::Ended,
        Error::Locked { .. } => Code::Locked,
        Error::NoLeader | Error::Submit(SubmitError::NotLeader { .. }) => Code::NoLeader,
        Error::Gateway(_) | Error::LeaderGone(_) => Code::LeaderSilent,
        Error::Busy { .. } => Code::Busy,
        Error::Panicked => Code::Fault,
        Error::Unsealed(_) => Code::Unsealed,
        Error::Login(fault) => match fault {
            login::Fault::Unknown => Code::NoLogin,
            login::Fault::Away(_) => Code::ProviderSilent,
            login::Fault::Unfit(_) => Code::ProviderUnfit,
            login::Fault::Unfinished(_) => Code::LoginUnfinished,
            login::Fault::NoRole { .. } => Code::NoGroupsRole,
        },
        Error::Submit(SubmitError::Rejected(rejected)) => code_of_refusal(rejected),
        Error::Submit(SubmitError::Unavailable { .. }) => Code::Unavailable,
        Error::Submit(SubmitError::Unknown { .. }) => Code::OutcomeUnknown,
    }
}

/// The code of the cluster's own refusal.
fn code_of_refusal(rejected: &Rejected) -> Code {
    match rejected {
        Rejected::NoApp { .. } => Code::NoApp,
        Rejected::NoDeployment { .. } => Code::NoDeployment,
        Rejected::NoNode { .. } => Code::NoNode,
        Rejected::NoGroup { .. } => Code::NoGroup,
        Rejected::NoGroupVersion { .. } | Rejected::NoAppVersion { .. } => Code::NoVersion,
        Rejected::NoToken => Code::Unknown,
        Rejected::Forbidden(_) => Code::NotAllowed,
        Rejected::NoMaster => Code::NoMaster,
        Rejected::TooManyTokens | Rejected::TooManyLogins => Code::TooManyTokens,
        Rejected::NoSecret { .. } => Code::NoSecret,
        Rejected::Barred(_) => Code::Barred,
        Rejected::ReleaseExists { .. } => Code::ReleaseExists,
        Rejected::NoRunPolicy { .. } => Code::NoRunPolicy,
        Rejected::TooManyRunPolicies => Code::TooManyRunPolicies,
        Rejected::Misnamed(_) => Code::Misnamed,
        Rejected::NoEnvironment { .. } => Code::NoEnvironment,
        Rejected::NoSuchEnvironment { .. } => Code::NoSuchEnvironment,
        Rejected::TooManyEnvironments => Code::TooManyEnvironments,
        Rejected::SecretMissing { .. } => Code::SecretMissing,
        Rejected::SecretOutOfScope { .. } => Code::SecretOutOfScope,
        Rejected::ReleaseCommand { .. } => Code::ReleaseCommand,
        Rejected::SecretUsed { .. } => Code::SecretUsed,
        Rejected::TooManySecrets => Code::TooManySecrets,
        Rejected::NotYet => Code::NotYet,
        Rejected::FormerMember { .. }
        | Rejected::LastMember
        | Rejected::LostDisk { .. }
        | Rejected::NoMajority { .. }
        | Rejected::TooManyMembers => Code::NoSuchGroup,
        Rejected::NoOrphan { .. } => Code::NoOrphan,
        Rejected::Unadoptable { .. } => Code::Unadoptable,
        Rejected::NoLock { .. } => Code::NoLock,
        Rejected::NoPath { .. } | Rejected::NobodysToken { .. } | Rejected::NoMember { .. } => Code::Nothing,
        Rejected::Exists { .. } | Rejected::GroupExists { .. } | Rejected::NameHasToken { .. } => Code::Exists,
        Rejected::Nested { .. }
        | Rejected::PathIsApp { .. }
        | Rejected::PathIsGroup { .. }
        | Rejected::OtherKind { .. } => Code::PathTaken,
        Rejected::Changed { .. } => Code::Changed,
        Rejected::KeyTaken { .. } => Code::KeyTaken,
        Rejected::Cyclic => Code::Cyclic,
        Rejected::TooDeep { .. } => Code::TooDeep,
        Rejected::Resident { .. } => Code::Resident,
        Rejected::VolumeTaken { .. } => Code::VolumeTaken,
        Rejected::NoVolume { .. } => Code::NoVolume,
        Rejected::VolumeConflict(_) => Code::VolumeConflict,
        Rejected::ServiceTaken(_) => Code::ServiceTaken,
        Rejected::TooManyDeployments { .. } => Code::TooManyDeployments,
        Rejected::Locked { .. } => Code::Locked,
        Rejected::Guarded(it) if it.lock.pinned.is_some() => Code::Pinned,
        Rejected::Guarded(_) => Code::Guarded,
        Rejected::TooManyLocks { .. } => Code::TooManyLocks,
        Rejected::NoServicePort => Code::NoServicePort,
        Rejected::NameTaken { .. } => Code::NameTaken,
        Rejected::NodeAlive { .. } => Code::NodeAlive,
        Rejected::NotRunning { .. } => Code::NotRunning,
        Rejected::Nothing => Code::NothingToDo,
    }
}
