//! Decrypts the certificates' keys for the edge gateways.

use crate::vault::Vault;
use cluster::gateway::{IssuedCertificate, TlsCertificate};
use imbl::OrdMap;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long other servers have to send a missing encryption key before a certificate is replaced.
const KEY_WAIT: Duration = Duration::from_mins(5);

/// Returns the label that ties an encrypted private key to its name. No secret's path looks like it.
pub(crate) fn key_purpose(name: &str) -> String {
    format!("certificate:{name}")
}

/// The certificates as edges receive them.
#[derive(Default)]
pub(super) struct EdgeCertificates {
    certificates: OrdMap<String, Arc<TlsCertificate>>,
    /// The names whose keys cannot be decrypted, each with the time to give up. `None` once that has passed.
    unreadable: BTreeMap<String, Option<Instant>>,
}

impl EdgeCertificates {
    /// Decrypts new keys. One that cannot be decrypted is left empty, which makes edges keep the certificate that they
    /// have. Returns the names that have just run out of time, and need a new certificate.
    pub(super) fn update(&mut self, served: &BTreeMap<&str, &IssuedCertificate>, vault: &Vault) -> Vec<String> {
        let removed: Vec<_> =
            self.certificates.keys().filter(|it| !served.contains_key(it.as_str())).cloned().collect();
        for name in removed {
            self.certificates.remove(&name);
            self.unreadable.remove(&name);
        }
        let mut lost = Vec::new();
        for (&name, issued) in served {
            if self.certificates.get(name).is_some_and(|it| it.chain == issued.chain && !it.key.is_empty()) {
                continue;
            }
            let key = match vault.decrypt_bytes(&key_purpose(name), &issued.key) {
                Ok(key) => {
                    self.unreadable.remove(name);
                    String::from_utf8_lossy(&key).into_owned()
                }
                Err(error) => {
                    let deadline = self.unreadable.entry(name.to_owned()).or_insert_with(|| {
                        tracing::warn!(name, error, "cannot decrypt a certificate's key; edges keep their copy");
                        Some(Instant::now() + KEY_WAIT)
                    });
                    lost.extend(deadline.take_if(|it| *it <= Instant::now()).map(|_| name.to_owned()));
                    String::new()
                }
            };
            self.certificates.insert(name.to_owned(), Arc::new(TlsCertificate { chain: issued.chain.clone(), key }));
        }
        lost
    }

    pub(super) fn certificates(&self) -> OrdMap<String, Arc<TlsCertificate>> {
        self.certificates.clone()
    }

    /// Returns whether no key is still expected to become readable.
    pub(super) fn is_complete(&self) -> bool {
        self.unreadable.values().all(Option::is_none)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::Timestamp;
    use cluster::gateway::{CertificateFacts, CertificateSource};
    use identity::{Ca, Identity, Keyring, Role, Subject};
    use std::time::SystemTime;

    fn vault(dir: &std::path::Path) -> Vault {
        let subject = Subject { cluster: "test".to_owned(), role: Role::Member(1), since: 0 };
        let now = SystemTime::now();
        let credentials = Ca::generate("test", now).unwrap().issue_credentials(&subject, now).unwrap();
        Vault::load(&Identity::save(credentials, dir).unwrap())
    }

    #[tokio::test(start_paused = true)]
    async fn unreadable_key_is_kept_on_edges_until_it_arrives_and_replaced_only_once() {
        let dirs = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
        let [previous, leader] = dirs.each_ref().map(|it| vault(it.path()));
        let issued = IssuedCertificate {
            source: CertificateSource::Local(String::new()),
            chain: "chain".to_owned(),
            key: previous.encrypt_bytes(&key_purpose("a.test"), b"key").unwrap(),
            facts: CertificateFacts::default(),
            renew_at: Timestamp(0),
        };
        let (served, mut edges) = (BTreeMap::from([("a.test", &issued)]), EdgeCertificates::default());
        assert!(edges.update(&served, &leader).is_empty());
        assert_eq!((edges.certificates()["a.test"].key.as_str(), edges.is_complete()), ("", false));

        tokio::time::advance(KEY_WAIT).await;
        assert_eq!(edges.update(&served, &leader), ["a.test"]);
        assert!(edges.update(&served, &leader).is_empty());

        leader.merge_keys(&[Keyring::load(dirs[0].path()).unwrap().unwrap().to_text()]).unwrap();
        edges.update(&served, &leader);
        assert_eq!(edges.certificates()["a.test"].key, "key");
        edges.update(&BTreeMap::new(), &leader);
        assert!(edges.certificates().is_empty());
    }
}
