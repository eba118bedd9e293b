//! Backing services: the databases and caches that `use` in an app file creates.
//!
//! A service is an ordinary app with a setting that marks it. Its password is a secret next to it, which the server generates. The
//! service applies that password whenever it starts, so a rotation is a new value and a restart.

use crate::{AppId, AppSpec, PathId, Volume};

/// The path of a service's password is the service's ID with this suffix.
pub const PASSWORD_SUFFIX: &str = "-password";

impl AppSpec {
    /// Returns the type and major version, if the app is a backing service.
    pub fn backing_service(&self) -> Option<&str> {
        self.policy.settings.backing_service.text()
    }

    /// Whether the app is a backing service with a persistent volume. Only an explicit command removes such an app.
    pub fn is_service_with_data(&self) -> bool {
        self.backing_service().is_some() && self.run.volumes.iter().any(|it| matches!(it, Volume::Persistent(_)))
    }

    /// Returns the secret that holds the password, if the app is a backing service that has one.
    pub fn service_password(&self) -> Option<&PathId> {
        self.backing_service()?;
        self.run.secrets.values().find(|it| it.as_str().strip_suffix(PASSWORD_SUFFIX) == Some(self.id.as_str()))
    }

    /// Whether the app depends on a backing service or has its password.
    pub fn uses_service(&self, service: &Self) -> bool {
        let has_password = |it: &PathId| self.run.secrets.values().any(|own| own == it);
        let is_dependency = self.policy.dependencies.iter().any(|it| it.as_str() == service.id.as_str());
        self.id != service.id && (is_dependency || service.service_password().is_some_and(has_password))
    }
}

impl PathId {
    /// Returns the ID of the service whose password a secret at this path would be.
    pub fn password_owner(&self) -> Option<AppId> {
        AppId::parse(self.as_str().strip_suffix(PASSWORD_SUFFIX)?).ok()
    }
}
