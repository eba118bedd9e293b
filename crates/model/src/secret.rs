//! Secrets: values that apps have, and that nobody reads.
//!
//! The cluster knows them sealed. Who seals and who opens them has the keys, which are in no log and no snapshot.

use super::{AppId, PathId, RunSpec, Version};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// A value has at most so many bytes: ten times a certificate with its key and its chain.
pub const SECRET_BYTES_MAX: usize = 64 << 10;

/// So many secrets there are at once.
pub const SECRETS_MAX: usize = 10_000;

/// All sealed values have at most so many bytes together: each member has them in memory, and each snapshot.
pub const SEALED_BYTES_MAX: usize = 32 << 20;

/// So many of a secret's values are kept, besides those that apps still have.
pub const SECRET_VERSIONS_KEPT: usize = 5;

/// An app has at most so many: they travel to its agent together.
pub const SECRETS_OF_APP_MAX: usize = 64;

/// A value in clear. It has no way into a log, a file or an answer by accident: it says nothing of itself, and is not
/// serialized but where somebody names the function that does it.
#[derive(Clone, PartialEq, Eq)]
pub struct Clear(Arc<[u8]>);

impl Clear {
    /// Takes a value.
    pub fn new(value: impl Into<Arc<[u8]>>) -> Self {
        Self(value.into())
    }

    /// The value itself: for who seals it, and for who gives it to a container.
    pub fn expose(&self) -> &[u8] {
        &self.0
    }
}

impl fmt::Debug for Clear {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Clear(..)")
    }
}

/// A value that only members can open.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Sealed(#[serde(with = "serde_bytes")] Vec<u8>);

impl Sealed {
    /// Takes what a key has made of a value.
    pub const fn new(bytes: Vec<u8>) -> Self {
        Self(bytes)
    }

    /// What a key can open.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

impl fmt::Debug for Sealed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Sealed({} bytes)", self.0.len())
    }
}

/// A secret with its values.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Secret {
    /// Its path. Who may have it is said by that: see [`Secret::is_for`].
    pub path: PathId,
    /// Its values by when they were set; at least one.
    pub values: OrdMap<Version, Arc<SecretValue>>,
}

/// One value of a secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretValue {
    /// The value.
    pub sealed: Sealed,
    /// Who has set it.
    pub by: String,
}

impl Secret {
    /// Whether apps of this path may have a secret: those in its group, at any depth.
    pub fn is_for(secret: &PathId, app: &AppId) -> bool {
        secret.parent().covers(app.as_str())
    }

    /// The newest value's version.
    pub fn newest(&self) -> Version {
        self.values.get_max().map(|it| it.0).unwrap_or_default()
    }

    /// The value that the instances of an [`super::AppVersion::run`] have: what there was when that was accepted. So all of
    /// them have the same, also those that start later, and who goes back has the value from before.
    pub fn at(&self, run: Version) -> Option<(Version, &SecretValue)> {
        let value = self.values.get_prev(&run).or_else(|| self.values.iter().next());
        value.map(|(version, it)| (*version, &**it))
    }

    /// So many bytes its values take.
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

/// By what an agent knows the secret for registries among an instance's. No app can give one this name.
pub const LOGIN_NAME: &str = "";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_in_clear_says_nothing_of_itself() {
        let clear = Clear::new(*b"correct horse");
        let told = format!("{clear:?} {:#?}", Some(&clear));
        assert!(!told.contains("horse") && !told.contains("99"), "{told}");
        assert_eq!(format!("{:?}", Sealed::new(vec![99; 7])), "Sealed(7 bytes)");
    }

    #[test]
    fn a_secret_is_for_the_apps_of_its_group_and_of_those_in_it() {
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
