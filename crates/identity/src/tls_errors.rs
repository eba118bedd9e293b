//! Explains certificate errors, including the validity dates and the local time.

use crate::credentials::{Validity, format_unix_time, seconds};
use rustls::{AlertDescription, CertificateError, Error};
use std::io;
use std::time::SystemTime;

/// Describes an untrusted issuer.
const FOREIGN: &str = "another cluster's CA, or by a CA that was rotated while one side was offline";

/// Explains a connection error, if a certificate caused it. `own` is the validity of our certificate.
pub(crate) fn explain(error: &io::Error, own: Validity, now: SystemTime) -> Option<String> {
    match error.get_ref()?.downcast_ref::<Error>()? {
        Error::InvalidCertificate(theirs) => Some(describe_peer_error(theirs)),
        Error::AlertReceived(alert) => describe_alert(*alert, own, now),
        _ => None,
    }
}

/// Like [`explain`], for a client without a certificate.
pub(crate) fn explain_for_join_client(error: &io::Error) -> Option<String> {
    match error.get_ref()?.downcast_ref::<Error>()? {
        Error::InvalidCertificate(theirs) => Some(describe_peer_error(theirs)),
        _ => None,
    }
}

fn describe_peer_error(error: &CertificateError) -> String {
    match error {
        CertificateError::ExpiredContext { time, not_after } => format!(
            "its certificate expired at {} (local time: {})",
            format_unix_time(not_after.as_secs() as i64),
            format_unix_time(time.as_secs() as i64)
        ),
        CertificateError::NotValidYetContext { time, not_before } => format!(
            "its certificate is not valid until {} (local time: {}): one of the two clocks is wrong",
            format_unix_time(not_before.as_secs() as i64),
            format_unix_time(time.as_secs() as i64)
        ),
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            format!("its certificate was issued by {FOREIGN}")
        }
        CertificateError::Other(other) => other.0.to_string(),
        other => format!("its certificate is invalid: {other}"),
    }
}

fn describe_alert(alert: AlertDescription, own: Validity, now: SystemTime) -> Option<String> {
    let about = match alert {
        AlertDescription::CertificateExpired => "our certificate is expired or not yet valid".to_owned(),
        AlertDescription::UnknownCA | AlertDescription::DecryptError => {
            format!("our certificate was issued by {FOREIGN}")
        }
        AlertDescription::BadCertificate
        | AlertDescription::CertificateUnknown
        | AlertDescription::CertificateRequired
        | AlertDescription::UnsupportedCertificate => "our certificate is invalid".to_owned(),
        _ => return None,
    };
    let now = format_unix_time(seconds(now));
    Some(format!("the peer reports that {about}; it is valid {own} (local time: {now})"))
}
