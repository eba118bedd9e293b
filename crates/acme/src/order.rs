//! Completes one ACME order: the challenge, the signing request and the download.

use crate::config::{AcmeConfig, ChallengeKind};
use crate::dns::TxtRecord;
use crate::error::Error;
use crate::pem::{Certified, check_pem};
use instant_acme::{AuthorizationStatus, ChallengeStatus, ChallengeType, KeyAuthorization, OrderStatus};
use model::Timestamp;
use model::gateway::{Challenge, TlsCertificate};
use rcgen::{CertificateParams, CustomExtension, DistinguishedName, KeyPair};
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tokio::time::{Instant, sleep};

/// How long the CA may take to validate a challenge, and then to sign.
const STEP_TIMEOUT: Duration = Duration::from_mins(2);

/// The shortest and longest wait between two polls of an order.
const POLL_DELAYS: (Duration, Duration) = (Duration::from_millis(250), Duration::from_secs(4));

/// An order for one host name or wildcard.
pub struct Order {
    pub(crate) config: Arc<AcmeConfig>,
    pub(crate) name: String,
    pub(crate) remote: instant_acme::Order,
    pub(crate) key: KeyPair,
    /// Whether an earlier attempt created it, and may have left a DNS record behind.
    pub(crate) resumed: bool,
}

/// The challenge of an order's only authorization.
struct Offer {
    token: String,
    proof: KeyAuthorization,
    /// Whether the authorization still needs it.
    is_needed: bool,
    /// Whether the CA has been told to validate it.
    is_started: bool,
}

impl Order {
    /// Returns the URL with which it can be resumed.
    pub fn url(&self) -> &str {
        self.remote.url()
    }

    /// Returns the future certificate's private key as PEM. Store it before completing the order.
    pub fn key(&self) -> String {
        self.key.serialize_pem()
    }

    /// Proves control of the name and downloads the certificate.
    ///
    /// `publish` must return once the edges serve the challenge. The caller withdraws it afterwards.
    ///
    /// # Errors
    /// The challenge cannot be published, the validation fails, or the CA cannot be reached.
    pub async fn complete<F>(mut self, publish: impl FnOnce(Challenge) -> F) -> Result<Certified, Error>
    where
        F: Future<Output = Result<(), String>>,
    {
        self.authorize(publish).await?;
        if self.remote.state().status == OrderStatus::Ready {
            let mut params = CertificateParams::new([self.name.clone()])?;
            params.distinguished_name = DistinguishedName::new();
            let request = params.serialize_request(&self.key)?;
            self.remote.finalize_csr(request.der()).await?;
        }
        self.wait_while(OrderStatus::Processing, "sign the certificate").await?;
        let chain = self.remote.certificate().await?.ok_or_else(|| Error::temporary("the CA sent no certificate"))?;
        let now = Timestamp::from(SystemTime::now());
        check_pem(format!("{chain}\n{}", self.key()).as_bytes(), &self.name, now)
            .map_err(|it| Error::rejected(format!("the CA's certificate cannot be used: {it}")))
    }

    fn kind(&self) -> ChallengeKind {
        if self.name.starts_with("*.") { ChallengeKind::Dns } else { self.config.challenge }
    }

    async fn authorize<F>(&mut self, publish: impl FnOnce(Challenge) -> F) -> Result<(), Error>
    where
        F: Future<Output = Result<(), String>>,
    {
        let Some(offer) = self.offer().await? else { return self.validate(false).await };
        let challenge = match self.kind() {
            ChallengeKind::Dns => return self.authorize_by_dns(&offer).await,
            _ if !offer.is_needed => return self.validate(false).await,
            ChallengeKind::Http => Challenge::Http { token: offer.token, response: offer.proof.as_str().to_owned() },
            ChallengeKind::TlsAlpn => Challenge::TlsAlpn(alpn_certificate(&self.name, &offer.proof)?),
        };
        let unpublished = |it| Error::temporary(format!("cannot send the challenge to the edge gateways: {it}"));
        publish(challenge).await.map_err(unpublished)?;
        self.validate(!offer.is_started).await
    }

    async fn authorize_by_dns(&mut self, offer: &Offer) -> Result<(), Error> {
        let config = Arc::clone(&self.config);
        let dns = config.dns.as_ref().ok_or_else(|| Error::rejected("DNS-01 needs the [acme.dns] settings"))?;
        let record = TxtRecord::of(&self.name, offer.proof.dns_value());
        let validated = async {
            if offer.is_needed {
                dns.publish(&record).await.map_err(Error::temporary)?;
            }
            self.validate(offer.is_needed && !offer.is_started).await
        };
        let validated = validated.await;
        if (offer.is_needed || self.resumed)
            && let Err(error) = dns.withdraw(&record).await
        {
            tracing::warn!(record = record.name, error, "cannot remove a DNS-01 record");
        }
        validated
    }

    /// Returns the configured challenge, or `None` if the name was validated in another way.
    async fn offer(&mut self) -> Result<Option<Offer>, Error> {
        let kind = self.kind();
        let mut authorizations = self.remote.authorizations();
        let Some(mut authorization) = authorizations.next().await.transpose()? else { return Ok(None) };
        let is_needed = authorization.status == AuthorizationStatus::Pending;
        match authorization.challenge(challenge_type(kind)) {
            Some(it) => {
                let is_started = it.status != ChallengeStatus::Pending;
                Ok(Some(Offer { token: it.token.clone(), proof: it.key_authorization(), is_needed, is_started }))
            }
            None if is_needed => {
                Err(Error::rejected(format!("the CA does not offer {}: change `acme.challenge`", kind.name())))
            }
            None => Ok(None),
        }
    }

    /// Waits for the validation, after asking for it if `start` is set.
    async fn validate(&mut self, start: bool) -> Result<(), Error> {
        let kind = self.kind();
        if start
            && let Some(mut authorization) = self.remote.authorizations().next().await.transpose()?
            && let Some(mut challenge) = authorization.challenge(challenge_type(kind))
        {
            challenge.set_ready().await?;
        }
        self.wait_while(OrderStatus::Pending, "validate the challenge").await
    }

    /// Polls the order until it leaves `status`. Fails if it has become invalid.
    async fn wait_while(&mut self, status: OrderStatus, task: &str) -> Result<(), Error> {
        let (deadline, mut delay) = (Instant::now() + STEP_TIMEOUT, POLL_DELAYS.0);
        while self.remote.state().status == status {
            if Instant::now() > deadline {
                return Err(Error::temporary(format!("the CA did not {task} within {} s", STEP_TIMEOUT.as_secs())));
            }
            sleep(delay).await;
            delay = POLL_DELAYS.1.min(delay * 2);
            self.remote.refresh().await?;
        }
        if self.remote.state().status == OrderStatus::Invalid { Err(self.rejection().await) } else { Ok(()) }
    }

    /// Returns why the order is invalid. The challenge has the most specific reason.
    async fn rejection(&mut self) -> Error {
        let mut problem = self.remote.state().error.clone();
        let mut hint = String::new();
        let (kind, name) = (self.kind(), self.name.clone());
        if let Some(Ok(mut authorization)) = self.remote.authorizations().next().await
            && let Ok(state) = authorization.refresh().await
            && let Some(found) = state.challenges.iter().find_map(|it| it.error.clone())
        {
            problem = Some(found);
            hint = match kind {
                ChallengeKind::Http => format!("; check that {name} resolves to the edge nodes and port 80 is open"),
                ChallengeKind::TlsAlpn => {
                    format!("; check that {name} resolves to the edge nodes and port 443 is open")
                }
                ChallengeKind::Dns => "; check [acme.dns], or raise its `propagation_wait`".to_owned(),
            };
        }
        let reason =
            problem.map_or_else(|| "the CA marked the order as invalid".to_owned(), |it| Error::from(&it).reason);
        Error::rejected(reason + &hint)
    }
}

impl std::fmt::Debug for Order {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Order").field("name", &self.name).field("url", &self.url()).finish_non_exhaustive()
    }
}

const fn challenge_type(kind: ChallengeKind) -> ChallengeType {
    match kind {
        ChallengeKind::Http => ChallengeType::Http01,
        ChallengeKind::TlsAlpn => ChallengeType::TlsAlpn01,
        ChallengeKind::Dns => ChallengeType::Dns01,
    }
}

/// Creates the self-signed certificate that answers TLS-ALPN-01 (RFC 8737).
fn alpn_certificate(name: &str, proof: &KeyAuthorization) -> Result<TlsCertificate, Error> {
    let (mut params, key) =
        (CertificateParams::new([name.to_owned()])?, KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?);
    params.custom_extensions.push(CustomExtension::new_acme_identifier(proof.digest().as_ref()));
    Ok(TlsCertificate { chain: params.self_signed(&key)?.pem(), key: key.serialize_pem() })
}
