//! Obtains one certificate from its source, and stores the result or the failure.

use super::edges::key_purpose;
use crate::control::Control;
use acme::{Account, Certified, Error, ErrorKind, LocalCa, Order};
use cluster::gateway::{AcmeAccount, CertificateChange, CertificateSource, IssuedCertificate, Issuers, PendingOrder};
use cluster::{Ciphertext, Command, PathId, Principal, Version, certificates};
use control::{ControlPlane, SubmitError};
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tokio::sync::Mutex;
use tokio::time::sleep;

/// The wait before a command is submitted again, and before a decryption is repeated.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// How often to try a decryption while the other servers are asked for its key.
const DECRYPT_ATTEMPTS: u32 = 10;

/// The CAs that a server uses while it is the leader. Without any, routes get only certificates from secrets.
#[derive(Clone, Debug, Default)]
pub struct CertificateConfig {
    /// The ACME CA.
    pub acme: Option<acme::Client>,
    /// The CA for names under `localhost`.
    pub local: Option<Arc<LocalCa>>,
}

/// What the tasks of one term share.
pub(super) struct Issuing {
    pub(super) control: Control,
    pub(super) config: CertificateConfig,
    /// Held while the account changes, so that concurrent orders register only one.
    registration: Mutex<()>,
}

/// Withdraws a challenge from the edges when it is dropped.
struct Published<'a>(&'a Control, &'a str);

impl Drop for Published<'_> {
    fn drop(&mut self) {
        self.0.publisher().remove_challenge(self.1);
    }
}

impl Issuing {
    pub(super) fn new(control: Control, config: CertificateConfig) -> Self {
        Self { control, config, registration: Mutex::new(()) }
    }

    pub(super) fn issuers(&self) -> Issuers {
        let acme = self.config.acme.as_ref().map(acme::Client::config);
        Issuers {
            acme: acme.map(|it| it.directory.clone()),
            dns: acme.is_some_and(|it| it.dns.is_some()),
            local: self.config.local.as_ref().map(|it| it.id().to_owned()),
        }
    }

    /// Makes one attempt. Its result is in the local state when this returns.
    pub(super) async fn obtain(self: Arc<Self>, name: String, source: CertificateSource) {
        let obtained = match (&source, &self.config) {
            (CertificateSource::Secret(path, version), _) => self.import(&name, path, *version).await,
            (CertificateSource::Acme(_), CertificateConfig { acme: Some(client), .. }) => {
                self.order(client, &name).await
            }
            (CertificateSource::Local(_), CertificateConfig { local: Some(ca), .. }) => {
                ca.issue(&name, SystemTime::now())
            }
            _ => Err(Error::temporary("its CA is not in the leader's configuration")),
        };
        let now = self.control.now();
        let encrypted = obtained.and_then(|it| Ok((self.encrypt(&key_purpose(&name), it.pem.key.as_bytes())?, it)));
        let change = match encrypted {
            Ok((key, Certified { pem, facts })) => {
                tracing::info!(name, issuer = facts.issuer, expires = %facts.not_after, "obtained a certificate");
                // With a wrong clock, a new certificate could be due at once, and so could each of its successors.
                let renew_at = facts.default_renewal().max(now.plus_ms(facts.not_after.since_ms(now) / 2));
                let certificate = IssuedCertificate { source, chain: pem.chain, key, facts, renew_at };
                CertificateChange::Issued { name, certificate }
            }
            Err(error) => {
                let record = self.control.local().certificates().records.get(&name).cloned();
                let failure = certificates::failure(record.as_deref(), source, &error.reason, error.retry_after, now);
                tracing::warn!(name, reason = failure.reason, retry = %failure.retry_at, "cannot obtain a certificate");
                // Every third failure drops the order, in case it is stuck at the CA.
                let keep_order = error.kind == ErrorKind::Temporary && !failure.attempts.is_multiple_of(3);
                CertificateChange::Failed { name, failure, keep_order }
            }
        };
        self.store(change).await;
    }

    async fn import(&self, name: &str, path: &PathId, version: Version) -> Result<Certified, Error> {
        let value = self.control.local().secret(path).and_then(|it| it.values.get(&version).cloned());
        let value = value.ok_or_else(|| Error::temporary("the value no longer exists"))?;
        let pem = self.decrypt(path.as_str(), &value.sealed).await?;
        acme::check_pem(&pem, name, self.control.now()).map_err(Error::temporary)
    }

    async fn order(&self, client: &acme::Client, name: &str) -> Result<Certified, Error> {
        let known = self.stored_account(client).map(|it| it.credentials);
        match self.order_with_account(client, name, None).await {
            Err(error) if error.kind == ErrorKind::UnknownAccount && known.is_some() => {
                tracing::warn!(%error, "the ACME account cannot be used; registering a new one");
                self.order_with_account(client, name, known.as_ref()).await
            }
            result => result,
        }
    }

    /// Resumes the stored order, or creates one if there is none or it can no longer succeed.
    async fn order_with_account(
        &self,
        client: &acme::Client,
        name: &str,
        unusable: Option<&Ciphertext>,
    ) -> Result<Certified, Error> {
        let account = self.account(client, unusable).await?;
        let directory = client.config().directory.clone();
        let record = self.control.local().certificates().records.get(name).cloned().unwrap_or_default();
        if let Some(pending) = record.order.as_ref().filter(|it| it.directory == directory)
            && let Ok(key) = self.decrypt(&key_purpose(name), &pending.key).await
        {
            tracing::info!(name, "resuming a certificate order");
            let resumed = async {
                self.complete(account.resume(name, &pending.url, &String::from_utf8_lossy(&key)).await?, name).await
            };
            match resumed.await {
                Err(error) if error.kind == ErrorKind::Rejected => tracing::info!(name, %error, "replacing the order"),
                result => return result,
            }
        }
        let source = CertificateSource::Acme(directory.clone());
        let current = record.valid_at(self.control.now()).filter(|it| it.source == source);
        let order = account.order(name, current.map(|it| it.chain.as_str())).await?;
        let key = self.encrypt(&key_purpose(name), order.key().as_bytes())?;
        let pending = PendingOrder { directory, url: order.url().to_owned(), key };
        self.store(CertificateChange::Ordered { name: name.to_owned(), order: pending }).await;
        self.complete(order, name).await
    }

    async fn complete(&self, order: Order, name: &str) -> Result<Certified, Error> {
        let _published = Published(&self.control, name);
        order.complete(|challenge| self.control.publisher().publish_challenge(name.to_owned(), challenge)).await
    }

    /// Opens the account. Registers one if there is none, or if its credentials are the `unusable` ones.
    async fn account(&self, client: &acme::Client, unusable: Option<&Ciphertext>) -> Result<Account, Error> {
        let (directory, email) = (client.config().directory.clone(), client.config().email.clone());
        let guard = self.registration.lock().await;
        let Some(stored) = self.stored_account(client).filter(|it| Some(&it.credentials) != unusable) else {
            let credentials = client.register().await?;
            let account = AcmeAccount { email, credentials: self.encrypt(&account_purpose(client), &credentials)? };
            tracing::info!(directory, "registered an ACME account");
            self.store(CertificateChange::Account { directory, account }).await;
            return client.account(&credentials).await;
        };
        drop(guard);
        let account = self.open_account(client, &stored).await?;
        if stored.email != email {
            // An outdated address must not stop a renewal.
            match account.update_contact().await {
                Ok(()) => {
                    self.store(CertificateChange::Account { directory, account: AcmeAccount { email, ..stored } })
                        .await;
                }
                Err(error) => tracing::warn!(%error, "cannot change the ACME account's email address"),
            }
        }
        Ok(account)
    }

    pub(super) fn stored_account(&self, client: &acme::Client) -> Option<AcmeAccount> {
        self.control.local().certificates().accounts.get(&client.config().directory).cloned()
    }

    pub(super) async fn open_account(&self, client: &acme::Client, stored: &AcmeAccount) -> Result<Account, Error> {
        let credentials = self.decrypt(&account_purpose(client), &stored.credentials).await;
        client.account(&credentials.map_err(|it| Error { kind: ErrorKind::UnknownAccount, ..it })?).await
    }

    fn encrypt(&self, purpose: &str, value: &[u8]) -> Result<Ciphertext, Error> {
        let encrypted = self.control.hub().vault().encrypt_bytes(purpose, value);
        encrypted.map_err(|it| Error::temporary(format!("the leader cannot encrypt the key: {it}")))
    }

    /// Decrypts a value, giving the other servers time to send a missing key.
    async fn decrypt(&self, purpose: &str, value: &Ciphertext) -> Result<Vec<u8>, Error> {
        let mut attempts = 1;
        loop {
            match self.control.hub().vault().decrypt_bytes(purpose, value) {
                Err(_) if attempts < DECRYPT_ATTEMPTS => attempts += 1,
                result => return result.map_err(|it| Error::temporary(format!("the leader cannot decrypt it: {it}"))),
            }
            sleep(RETRY_DELAY).await;
        }
    }

    pub(super) async fn store(&self, change: CertificateChange) {
        self.submit(Command::ChangeCertificates { change: Box::new(change) }).await;
    }

    /// Submits a command until it is applied or rejected. All of them can be repeated, and the term's end cancels this.
    pub(super) async fn submit(&self, command: Command) {
        loop {
            match self.control.submit(Principal::Leader, command.clone()).await {
                Ok(applied) => {
                    let mut watch = self.control.replica().watch();
                    return drop(watch.wait_for(|it| it.applied >= applied.index).await);
                }
                Err(SubmitError::Rejected(_)) => return,
                Err(error) => tracing::debug!(%error, "cannot store a certificate change; retrying"),
            }
            sleep(RETRY_DELAY).await;
        }
    }
}

fn account_purpose(client: &acme::Client) -> String {
    format!("acme-account:{}", client.config().directory)
}
