//! Why a certificate could not be obtained.

use instant_acme::Problem;
use model::Timestamp;

/// A failure, with a reason for the operator.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct Error {
    /// What went wrong.
    pub reason: String,
    /// What it means for the next attempt.
    pub kind: ErrorKind,
    /// The earliest retry that the CA allows.
    pub retry_after: Option<Timestamp>,
}

/// What a failure means for the next attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// The order may still be completed.
    Temporary,
    /// The CA rejected the request. The next attempt needs a new order.
    Rejected,
    /// The CA does not know the account. The next attempt needs a new one.
    UnknownAccount,
}

impl Error {
    /// Creates an error after which the order may still be completed.
    pub fn temporary(reason: impl Into<String>) -> Self {
        Self { reason: reason.into(), kind: ErrorKind::Temporary, retry_after: None }
    }

    pub(crate) fn rejected(reason: impl Into<String>) -> Self {
        Self { kind: ErrorKind::Rejected, ..Self::temporary(reason) }
    }
}

impl From<&Problem> for Error {
    fn from(problem: &Problem) -> Self {
        let name = problem.r#type.as_deref().and_then(|it| it.rsplit(':').next()).unwrap_or("error");
        let details = problem.detail.iter().chain(problem.subproblems.iter().filter_map(|it| it.detail.as_ref()));
        let details = details.map(String::as_str).collect::<Vec<_>>().join("; ");
        let kind = match name {
            "accountDoesNotExist" => ErrorKind::UnknownAccount,
            "rateLimited" | "serverInternal" | "badNonce" => ErrorKind::Temporary,
            _ => ErrorKind::Rejected,
        };
        Self { reason: format!("the CA reported: {details} ({name})"), kind, retry_after: None }
    }
}

impl From<instant_acme::Error> for Error {
    fn from(error: instant_acme::Error) -> Self {
        match error {
            instant_acme::Error::Api(problem) => Self::from(&problem),
            instant_acme::Error::Other(other) => {
                other.downcast::<Self>().map_or_else(|it| Self::rejected(it.to_string()), |it| *it)
            }
            instant_acme::Error::Json(error) => {
                Self::temporary(format!("the CA's response is not valid ACME ({error}): check `acme.directory`"))
            }
            other => Self::temporary(format!("the exchange with the CA failed: {other}")),
        }
    }
}

impl From<rcgen::Error> for Error {
    fn from(error: rcgen::Error) -> Self {
        Self::rejected(format!("cannot create a key or certificate: {error}"))
    }
}
