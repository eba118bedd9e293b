//! Sends a message as plain-text email.

use super::destination::{Encryption, MailAddress};
use super::failure::Failure;
use super::text;
use lettre::message::SinglePart;
use lettre::message::header::{HeaderName, HeaderValue};
use lettre::transport::smtp::Error;
use lettre::transport::smtp::authentication::Credentials;
use lettre::transport::smtp::client::{Certificate, CertificateStore, Tls, TlsParameters};
use lettre::transport::smtp::extension::ClientId;
use lettre::{AsyncSmtpTransport, AsyncTransport as _, Message, Tokio1Executor};
use wire::v3::NotificationData;

/// Enough for every event of a message.
const BODY_BYTES_MAX: usize = 100_000;

/// Verifies the server with the CA certificates in `roots`, which are DER, or with the built-in ones if there are none.
pub(super) async fn send(
    address: &MailAddress,
    id: &str,
    data: &NotificationData,
    roots: Vec<Vec<u8>>,
) -> Result<(), Failure> {
    let domain = address.from.email.domain();
    // It keeps out-of-office replies away (RFC 3834).
    let automatic = HeaderValue::new(HeaderName::new_from_ascii_str("Auto-Submitted"), "auto-generated".to_owned());
    let mut head = Message::builder()
        .from(address.from.clone())
        .subject(text::title(data))
        .message_id(Some(format!("<{id}@{domain}>")))
        .raw_header(automatic);
    for recipient in &address.to {
        head = head.to(recipient.clone());
    }
    let mail = head.singlepart(SinglePart::plain(text::plain(data, BODY_BYTES_MAX)));
    let mail = mail.map_err(|error| Failure::transport(&error, &address.host))?;
    let mut transport = AsyncSmtpTransport::<Tokio1Executor>::builder_dangerous(&address.host)
        .port(address.port)
        .hello_name(ClientId::Domain(domain.to_owned()))
        .tls(tls(address, roots).map_err(|error| failure(&error, address))?);
    if let Some((user, password)) = address.login.clone() {
        transport = transport.credentials(Credentials::new(user, password));
    }
    transport.build::<Tokio1Executor>().send(mail).await.map(drop).map_err(|error| failure(&error, address))
}

fn tls(address: &MailAddress, roots: Vec<Vec<u8>>) -> Result<Tls, Error> {
    let mode = match address.encryption {
        Encryption::None => return Ok(Tls::None),
        Encryption::StartTls => Tls::Required,
        Encryption::Tls => Tls::Wrapper,
    };
    let built_in = if roots.is_empty() { CertificateStore::Default } else { CertificateStore::None };
    let mut parameters = TlsParameters::builder(address.host.clone()).certificate_store(built_in);
    for root in roots {
        parameters = parameters.add_root_certificate(Certificate::from_der(root)?);
    }
    parameters.build_rustls().map(mode)
}

fn failure(error: &Error, address: &MailAddress) -> Failure {
    match error.status() {
        Some(code) => Failure::Smtp { code: code.into() },
        // Such an error quotes the response.
        None if error.is_response() => {
            Failure::Transport { reason: "the server's response is not SMTP; check the scheme and the port".to_owned() }
        }
        None => Failure::transport(std::error::Error::source(error).unwrap_or(error), &address.host),
    }
}

#[cfg(test)]
mod tests;
