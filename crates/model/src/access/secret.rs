//! Secrets: values that apps can use but users cannot read.
//!
//! The state holds only encrypted values. The keys are never in the log or a snapshot.

use crate::{AppId, PathId, RunSpec, Version};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// Maximum size of a value: ten times a certificate with its key and chain.
pub const SECRET_BYTES_MAX: usize = 64 << 10;

/// Maximum number of secrets.
pub const SECRETS_MAX: usize = 10_000;

/// Maximum total size of encrypted values. Every server's memory and every snapshot holds them all.
pub const CIPHERTEXT_BYTES_MAX: usize = 32 << 20;

/// Values retained per secret, in addition to those in use.
pub const SECRET_VERSIONS_KEPT: usize = 5;

/// Maximum secrets per app. They are sent to the agent in one message, of whose 16 MiB they can take 12.
pub const SECRETS_PER_APP_MAX: usize = 192;

/// A plaintext secret. To prevent leaks, `Debug` hides it and it does not implement `Serialize`.
#[derive(Clone, PartialEq, Eq)]
pub struct Plaintext(Arc<[u8]>);

impl Plaintext {
    /// Wraps a value.
    pub fn new(value: impl Into<Arc<[u8]>>) -> Self {
        Self(value.into())
    }

    /// Returns the value, to encrypt it or pass it to a container.
    pub fn expose(&self) -> &[u8] {
        &self.0
    }
}

impl fmt::Debug for Plaintext {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Plaintext(..)")
    }
}

/// An encrypted secret, which only servers can decrypt.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Ciphertext(#[serde(with = "serde_bytes")] Vec<u8>);

impl Ciphertext {
    /// Wraps encrypted bytes.
    pub const fn new(bytes: Vec<u8>) -> Self {
        Self(bytes)
    }

    /// Returns the encrypted bytes.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

impl fmt::Debug for Ciphertext {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Ciphertext({} bytes)", self.0.len())
    }
}

/// A secret with its values.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Secret {
    /// Its path, which determines the apps that may use it. See [`Secret::is_for`].
    pub path: PathId,
    /// Its values by version. Never empty.
    pub values: OrdMap<Version, Arc<SecretValue>>,
}

/// One value of a secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretValue {
    /// The encrypted value.
    pub sealed: Ciphertext,
    /// The user who set it.
    pub by: String,
}

impl Secret {
    /// Returns whether an app may use a secret: it must be in the secret's group or below.
    pub fn is_for(secret: &PathId, app: &AppId) -> bool {
        secret.parent().covers(app.as_str())
    }

    /// The newest value's version.
    pub fn newest(&self) -> Version {
        self.values.get_max().map(|it| it.0).unwrap_or_default()
    }

    /// Returns the value that was current when an [`crate::AppVersion::run`] was accepted. All its instances thus get
    /// the same value, and a rollback restores the old one.
    pub fn at(&self, run: Version) -> Option<(Version, &SecretValue)> {
        let value = self.values.get_prev(&run).or_else(|| self.values.iter().next());
        value.map(|(version, it)| (*version, &**it))
    }

    /// Returns the total size of its values.
    pub fn bytes(&self) -> usize {
        self.values.values().map(|it| it.sealed.0.len()).sum()
    }
}

impl RunSpec {
    /// Whether it has any secret.
    pub fn has_secrets(&self) -> bool {
        !self.secrets.is_empty()
    }
}

/// The name under which an agent receives the registry credentials. No app secret can have this name.
pub const LOGIN_NAME: &str = "";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_hides_plaintext() {
        let clear = Plaintext::new(*b"correct horse");
        let reported = format!("{clear:?} {:#?}", Some(&clear));
        assert!(!reported.contains("horse") && !reported.contains("99"), "{reported}");
        assert_eq!(format!("{:?}", Ciphertext::new(vec![99; 7])), "Ciphertext(7 bytes)");
    }

    #[test]
    fn secret_is_scoped_to_its_group_and_subgroups() {
        for (secret, app, expect) in [
            ("/pay/db", "/pay/api", true),
            ("/pay/db", "/pay/eu/api", true),
            ("/pay/db", "/payroll/api", false),
            ("/pay/api/key", "/pay/api", true),
            ("/pay/api/key", "/pay/web", false),
            ("/db", "/pay/api", true),
            ("/pay/eu/db", "/pay/api", false),
        ] {
            let (path, id) = (PathId::parse(secret).unwrap(), AppId::parse(app).unwrap());
            assert_eq!(Secret::is_for(&path, &id), expect, "{secret} for {app}");
        }
    }
}
