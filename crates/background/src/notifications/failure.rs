//! Why an attempt failed. A service's response may repeat the URL or the password, so only its status is kept.

use super::destination::UrlError;
use http::StatusCode;
use link::causes::with_causes;
use std::time::Duration;

/// The limit on one attempt, which Standard Webhooks recommends.
pub(super) const TIMEOUT: Duration = Duration::from_secs(15);

const FIRST_DELAY: Duration = Duration::from_secs(5);
const DELAY_MAX: Duration = Duration::from_mins(5);

/// Services block clients that keep sending invalid requests.
const REJECTED_DELAY_MAX: Duration = Duration::from_hours(1);

/// The longest `Retry-After` that is honoured. ntfy has a daily limit.
const RETRY_AFTER_MAX: Duration = Duration::from_hours(24);

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Failure {
    #[error("this server cannot decrypt its URL or signing secret; set it again")]
    Undecryptable,
    #[error("its URL {0}")]
    Url(#[from] UrlError),
    #[error("no response within {} s", TIMEOUT.as_secs())]
    Timeout,
    #[error("connection error: {reason}")]
    Transport { reason: String },
    #[error("it responded with {status}{}", if .status.is_redirection() { ", and redirects are not followed" } else { "" })]
    Http { status: StatusCode, retry_after: Option<Duration> },
    #[error("the mail server responded with {code}{}", smtp_meaning(*.code))]
    Smtp { code: u16 },
}

impl Failure {
    /// Describes a failed connection without the host's name, which is the secret part of some URLs.
    pub(super) fn transport(error: &dyn std::error::Error, host: &str) -> Self {
        Self::Transport { reason: wire::shell::clip(&with_causes(error).replace(host, "HOST"), 300) }
    }

    /// Returns how long to wait if so many attempts failed before this one.
    pub(super) fn retry_delay(&self, n_earlier: u32) -> Duration {
        let backoff = FIRST_DELAY * (1 << n_earlier.min(16));
        match self {
            Self::Http { retry_after: Some(delay), .. } => (*delay).clamp(backoff.min(DELAY_MAX), RETRY_AFTER_MAX),
            Self::Http { status, .. } if status.is_client_error() && !matches!(status.as_u16(), 408 | 429) => {
                backoff.min(REJECTED_DELAY_MAX)
            }
            Self::Smtp { code: 500.. } => backoff.min(REJECTED_DELAY_MAX),
            _ => backoff.min(DELAY_MAX),
        }
    }
}

const fn smtp_meaning(code: u16) -> &'static str {
    match code {
        400..500 => " (a temporary failure)",
        530 | 538 => " (it requires a login or TLS)",
        534 | 535 => " (it rejects the user name or password)",
        550..=554 => " (it rejects the sender, a recipient or the message)",
        _ => "",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backs_off_and_honours_retry_after() {
        for (status, retry_after_s, expected) in [
            (500, None, [5, 10, 300]),
            (404, None, [5, 10, 3600]),
            (429, Some(7), [7, 10, 300]),
            (429, Some(u64::MAX), [86_400; 3]),
        ] {
            let (status, retry_after) = (StatusCode::from_u16(status).unwrap(), retry_after_s.map(Duration::from_secs));
            let failure = Failure::Http { status, retry_after };
            assert_eq!([0, 1, 99].map(|n_earlier| failure.retry_delay(n_earlier).as_secs()), expected);
        }
    }
}
